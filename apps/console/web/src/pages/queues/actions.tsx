import type { Queue } from "@/api/types";
import { ONCE, useApi } from "@/api/useApi";
import { plural } from "@/lib/format";
import { useDebounced } from "@/lib/hooks";
import { here, navigate } from "@/lib/router";
import { sentence, shell, visible } from "@/lib/text";
import { useClock } from "@/lib/time";
import { Action, optionalNumber } from "@/ui/Action";
import { Field } from "@/ui/Field";
import { Notice } from "@/ui/Status";
import { attributesOf, awsAttributes, BLANK_MESSAGE, checkAttributes, MessageFields } from "./attributes";

interface Props {
  queue: Queue;
}

export function Send({ queue: { name: queue, kind } }: Props) {
  const fifo = kind === "fifo";
  return (
    <Action
      label="Send message"
      kind="primary"
      icon="plus"
      route="POST /queues/:queue/messages"
      initial={{ ...BLANK_MESSAGE, delay: "" }}
      check={checkAttributes}
      args={({ body, group, attributes, delay }, id) => ({
        queue,
        body,
        group,
        deduplication_id: fifo ? id : "",
        delay_s: optionalNumber(delay),
        attributes: Object.fromEntries(attributesOf(attributes)),
      })}
      command={({ body, group, attributes, delay }, id) =>
        shell`aws sqs send-message --endpoint-url "$AWS_ENDPOINT_URL" ${{
          "queue-url": queue,
          "message-body": body || "MESSAGE",
          "message-group-id": group,
          "message-deduplication-id": fifo && id,
          "delay-seconds": delay,
          "message-attributes": awsAttributes(attributesOf(attributes)),
        }}`
      }
      receipt={({ id }) => ({ text: "The message was sent.", to: here({ message: id }) })}
    >
      {({ bind }) => (
        <>
          <MessageFields bind={bind} fifo={fifo} hint="One per line" />
          {!fifo && (
            <Field label="Delay in seconds" type="number" min={0} placeholder="the queue's" {...bind("delay")} />
          )}
        </>
      )}
    </Action>
  );
}

export function Redrive({ queue: { name: queue, kind, redrives } }: Props) {
  const isTask = kind !== "stream";
  if (redrives[0]?.state === "RUNNING")
    return <Action label="Stop redrive" route="DELETE /queues/:queue/redrive" args={() => ({ queue })} />;
  return (
    <Action
      label="Redrive"
      title={`Redrive ${queue}`}
      route="POST /queues/:queue/redrive"
      initial={{ to: "", rate: "" }}
      args={({ to, rate }) => ({ queue, to, rate: optionalNumber(rate), no_wait: isTask })}
    >
      {({ bind }) => (
        <>
          <p>Moves all dead letters of this queue back, whatever the list's filter shows.</p>
          {isTask && (
            <div className="fields">
              <Field label="To queue" placeholder="where each came from" {...bind("to")} />
              <Field
                label="Messages per second"
                type="number"
                min={1}
                max={500}
                placeholder="no limit"
                {...bind("rate")}
              />
            </div>
          )}
        </>
      )}
    </Action>
  );
}

function DryRun(args: { queue: string; from: string; until: string; match: string }) {
  const settled = useDebounced(JSON.stringify(args), 400) === JSON.stringify(args);
  const { data, error } = useApi("GET /queues/:queue/replay", settled && args.from ? args : null, ONCE);
  if (!data) return <Notice tone="idle">{error ? sentence(error.message) : "Dry run…"}</Notice>;
  return (
    <Notice tone="info">
      <b>Dry run: {plural(data.total, "message")} would be sent again.</b>
      {data.items.slice(0, 3).map(({ id, body }) => (
        <p key={id}>
          <code>{visible(body?.slice(0, 100) ?? id)}</code>
        </p>
      ))}
    </Notice>
  );
}

export function Replay({ queue: { name: queue } }: Props) {
  const clock = useClock();
  const initial = { from: "30m", until: "", match: "", to: "" };
  const selection = ({ from, until, match }: typeof initial) => ({
    queue,
    from: clock.absolute(from),
    until: clock.absolute(until),
    match,
  });
  return (
    <Action
      label="Replay"
      title="Replay deleted messages"
      route="POST /queues/:queue/replay"
      initial={initial}
      args={(values) => ({ ...selection(values), to: values.to })}
    >
      {({ values, bind }) => (
        <>
          <div className="fields">
            <Field label="Deleted since" required {...bind("from")} />
            <Field label="Until" placeholder="now" {...bind("until")} />
          </div>
          <div className="fields">
            <Field label="Body matches" placeholder="regular expression" {...bind("match")} />
            <Field label="To queue" placeholder={queue} {...bind("to")} />
          </div>
          <DryRun {...selection(values)} />
        </>
      )}
    </Action>
  );
}

export function PurgeAndDelete({ queue: { name: queue, kind } }: Props) {
  const action = (label: string) => ({ label, title: `${label} ${queue}`, args: () => ({ queue }), confirm: queue });
  return (
    <>
      {kind !== "stream" && <Action {...action("Purge")} route="POST /queues/:queue/purge" />}
      <Action {...action("Delete")} route="DELETE /queues/:queue" onDone={() => navigate("/queues")} />
    </>
  );
}
