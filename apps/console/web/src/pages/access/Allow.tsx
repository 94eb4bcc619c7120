import { ONCE, useApi } from "@/api/useApi";
import { Action } from "@/ui/Action";
import { type Binding, Field, type Form } from "@/ui/Field";

export const VERBS = {
  read: "Read a stream",
  put: "Put into a stream",
  manage: "Manage a stream",
  send: "Send to a queue",
  receive: "Receive from a queue",
  "manage-queue": "Manage a queue",
  publish: "Publish to a topic",
  subscribe: "Subscribe to a topic",
  "manage-topic": "Manage a topic",
  team: "Everything of a team",
};

export function WhoField(binding: Binding) {
  const identities = useApi("GET /identities", {}, ONCE).data?.identities ?? [];
  const suggestions = identities
    .map(({ who }) => who)
    .filter((who) => who.includes(binding.value))
    .slice(0, 20);
  return (
    <Field label="Who" required placeholder="user, group/NAME or role/NAME" suggestions={suggestions} {...binding} />
  );
}

export function ApplicationField(binding: Binding) {
  const hint = "Also grants what its workers need for checkpoints";
  return <Field label="Consumer application" placeholder="none" hint={hint} {...binding} />;
}

function GrantFields({ bind }: Pick<Form<"who" | "verb" | "resource">, "bind">) {
  return (
    <>
      <WhoField {...bind("who")} />
      <div className="fields">
        <Field label="Permission" options={VERBS} {...bind("verb")} />
        <Field label="Resource name" required hint="* is a wildcard" {...bind("resource")} />
      </div>
    </>
  );
}

interface Props {
  who?: string;
  resource?: string;
}

export function Allow({ who = "", resource = "" }: Props) {
  return (
    <Action
      label="Grant access"
      route="POST /identities/:who/allow"
      initial={{ who, verb: "read", resource, app: "" }}
      args={(values) => ({ ...values, app: values.verb === "read" ? values.app : "" })}
    >
      {({ values, bind }) => (
        <>
          <GrantFields bind={bind} />
          {values.verb === "read" && <ApplicationField {...bind("app")} />}
        </>
      )}
    </Action>
  );
}

export function Revoke({ who = "", resource = "" }: Props) {
  return (
    <Action
      label="Revoke"
      title="Revoke access"
      route="POST /identities/:who/revoke"
      initial={{ who, verb: "read", resource }}
      args={(values) => values}
    >
      {({ bind }) => (
        <>
          <p>Undoes a grant. Other policies may still allow the same.</p>
          <GrantFields bind={bind} />
        </>
      )}
    </Action>
  );
}
