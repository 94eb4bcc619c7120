import { pageOf } from "@/api/subjects";
import type { Subscription, Topic } from "@/api/types";
import { plural } from "@/lib/format";
import { navigate } from "@/lib/router";
import { visible } from "@/lib/text";
import { Action, optionalNumber } from "@/ui/Action";
import { Field, type Form } from "@/ui/Field";
import { endpointName } from "./Publish";

export function CreateTopic() {
  return (
    <Action
      label="Create topic"
      kind="primary"
      icon="plus"
      route="POST /topics"
      initial={{ name: "", archive_days: "" }}
      args={({ name, archive_days }) => ({ name, archive_days: optionalNumber(archive_days) })}
      onDone={({ name }) => navigate(pageOf("topic", name))}
    >
      {({ bind }) => (
        <>
          <Field label="Name" required hint="A name that ends with .fifo makes a FIFO topic." {...bind("name")} />
          <Field
            label="Archive in days"
            type="number"
            min={1}
            max={365}
            placeholder="none"
            hint="For how long messages can be replayed."
            {...bind("archive_days")}
          />
        </>
      )}
    </Action>
  );
}

const SETTINGS = { raw: "", filter: "", filter_body: "", dead_letter: "" };
type Settings = typeof SETTINGS;

function SettingFields({ form: { bind, values }, blank }: { form: Form<keyof Settings>; blank: string }) {
  return (
    <>
      <div className="fields">
        <Field label="Deliver" options={{ "": "In a JSON envelope", on: "Only the message" }} {...bind("raw")} />
        <Field label="Dead-letter queue" placeholder={blank} {...bind("dead_letter")} />
      </div>
      <Field label="Filter policy" rows={3} placeholder="all messages" {...bind("filter")} />
      {values.filter && (
        <Field label="Filter on" options={{ "": "Attributes", on: "The body" }} {...bind("filter_body")} />
      )}
    </>
  );
}

const settingsOf = ({ raw, filter, filter_body, dead_letter }: Settings) => ({
  raw: Boolean(raw),
  filter,
  filter_body: Boolean(filter && filter_body),
  dead_letter: dead_letter === "none" ? "" : dead_letter,
});

export function Subscribe({ topic: { name: topic } }: { topic: Topic }) {
  return (
    <Action
      label="Subscribe"
      title={`Subscribe to ${topic}`}
      route="POST /topics/:topic/subscriptions"
      initial={{ endpoint: "", ...SETTINGS }}
      args={(values) => ({ topic, endpoint: values.endpoint, ...settingsOf(values) })}
    >
      {(form) => (
        <>
          <Field
            label="Subscriber"
            required
            hint="A queue's name, a URL, function:NAME, stream:NAME or delivery:NAME"
            {...form.bind("endpoint")}
          />
          <SettingFields form={form} blank="none" />
        </>
      )}
    </Action>
  );
}

export function ChangeSubscription({ topic, of }: { topic: string; of: Subscription }) {
  const on = (flag: boolean) => (flag ? "on" : "");
  const args = (values: Settings) => {
    const unset = [!values.raw && "raw", !values.filter && "filter", values.dead_letter === "none" && "dead-letter"];
    return { topic, id: of.id, ...settingsOf(values), unset: unset.filter(Boolean).join(",") };
  };
  return (
    <Action
      label="Change"
      title="Change the subscription"
      route="PUT /topics/:topic/subscriptions/:id"
      initial={{ ...SETTINGS, raw: on(of.raw), filter: of.filter ?? "", filter_body: on(of.filters_body) }}
      args={args}
    >
      {(form) => <SettingFields form={form} blank="unchanged; or type none" />}
    </Action>
  );
}

export function Unsubscribe({ topic, of: { id, endpoint } }: { topic: string; of: Subscription }) {
  return (
    <Action label="Unsubscribe" route="DELETE /topics/:topic/subscriptions/:id" args={() => ({ topic, id })}>
      <p>
        <b>{visible(endpointName(endpoint))}</b> will get no further messages of this topic.
      </p>
    </Action>
  );
}

export function DeleteTopic({ topic: { name: topic, confirmed, pending } }: { topic: Topic }) {
  return (
    <Action
      label="Delete"
      title={`Delete ${topic}`}
      route="DELETE /topics/:topic"
      confirm={topic}
      initial={{ archive: "stop" }}
      args={({ archive }) => ({ topic, with_archive: archive === "delete" })}
      onDone={() => navigate("/topics")}
    >
      {({ bind }) => (
        <>
          <p>
            This deletes the topic and <b>{plural(confirmed + pending, "subscription")}</b>.
          </p>
          <Field
            label="If it has an archive"
            options={{ stop: "Delete nothing", delete: "Delete the archive too" }}
            {...bind("archive")}
          />
        </>
      )}
    </Action>
  );
}
