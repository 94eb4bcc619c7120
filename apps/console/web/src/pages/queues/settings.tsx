import { pageOf } from "@/api/subjects";
import type { Queue } from "@/api/types";
import { bytes, duration, isKnown, plural } from "@/lib/format";
import { navigate } from "@/lib/router";
import { Action, optionalNumber } from "@/ui/Action";
import { Field, type Form } from "@/ui/Field";
import { Card, Facts } from "@/ui/Layout";
import { Link } from "@/ui/Link";

const BLANK = { visibility: "", retention: "", delay: "", dead_letter: "", receives: "" };

const UNITS = "Such as 90s, 5m or 4d";

/** `blank` says what an empty field means. A queue over a stream has the stream's retention, and its own dead letters. */
function Fields({ bind, name, blank }: Pick<Form<keyof typeof BLANK>, "bind"> & { name: string; blank?: string }) {
  const isPlain = !name.includes("/");
  return (
    <>
      <div className="fields">
        <Field label="Visibility timeout" hint={UNITS} placeholder={blank ?? "30s"} {...bind("visibility")} />
        {isPlain && (
          <Field label="Retention" hint="A bare number is seconds" placeholder={blank ?? "4d"} {...bind("retention")} />
        )}
        {isPlain && <Field label="Delay" placeholder={blank ?? "0s"} {...bind("delay")} />}
      </div>
      <div className="fields">
        {isPlain && <Field label="Dead-letter queue" placeholder={blank ?? "none"} {...bind("dead_letter")} />}
        <Field label="After how many receives" type="number" min={1} placeholder={blank} {...bind("receives")} />
      </div>
    </>
  );
}

const argsOf = (name: string, { visibility, receives, retention, delay, dead_letter }: typeof BLANK) => ({
  visibility,
  receives: optionalNumber(receives),
  ...(!name.includes("/") && { retention, delay, dead_letter }),
});

export function CreateQueue() {
  return (
    <Action
      label="Create queue"
      kind="primary"
      icon="plus"
      route="POST /queues"
      initial={{ name: "", ...BLANK }}
      args={(values) => ({ name: values.name, ...argsOf(values.name, values) })}
      onDone={({ name }) => navigate(pageOf("queue", name))}
    >
      {({ bind, values }) => (
        <>
          <Field
            label="Name"
            required
            hint="NAME, NAME.fifo, or STREAM/NAME for a queue over a stream"
            {...bind("name")}
          />
          <Fields bind={bind} name={values.name} />
        </>
      )}
    </Action>
  );
}

export function QueueSettings({ queue }: { queue: Queue }) {
  const seconds = (value?: number) => isKnown(value) && duration(value * 1000);
  const deadLetters = queue.dead_letter_queue;
  const change = (
    <Action
      label="Change"
      kind="quiet"
      title={`Change ${queue.name}`}
      route="PUT /queues/:queue"
      initial={BLANK}
      args={(values) => ({ queue: queue.name, ...argsOf(queue.name, values) })}
    >
      {({ bind }) => <Fields bind={bind} name={queue.name} blank="unchanged" />}
    </Action>
  );
  return (
    <Card title="Settings" aside={change}>
      <Facts
        facts={{
          "Visibility timeout": seconds(queue.visibility_s),
          Retention: seconds(queue.retention_s),
          Delay: seconds(queue.delay_s),
          "Replayable for": seconds(queue.keep_s),
          "Maximum size": isKnown(queue.max_message_bytes) && bytes(queue.max_message_bytes),
          "Dead letters": queue.max_receives ? `After ${plural(queue.max_receives, "receive")}` : "Off",
          "Dead-letter queue": deadLetters ? <Link to={pageOf("queue", deadLetters)}>{deadLetters}</Link> : false,
        }}
      />
    </Card>
  );
}
