import type { App, Lease } from "@/api/types";
import { ONCE, useApi } from "@/api/useApi";
import { count, plural } from "@/lib/format";
import { useDebounced } from "@/lib/hooks";
import { navigate } from "@/lib/router";
import { sentence } from "@/lib/text";
import { serverNow, useClock } from "@/lib/time";
import { Action, optionalNumber, POSITION_HINT } from "@/ui/Action";
import { Field } from "@/ui/Field";
import { Notice } from "@/ui/Status";

/** A Kafka group may have the name of an application. */
const subjectOf = ({ application: app, kind }: App) => ({ app, kafka: kind === "kafka" || undefined });

const membersStop = ({ kind, worker_list }: App) =>
  kind === "kafka" && worker_list.length > 0 ? "The group has members. Stop them first." : undefined;

interface ResetArgs {
  app: string;
  from: string;
  stream: string;
  shard?: number;
  partition?: number;
  kafka?: boolean;
}

function ResetPreview({ args: { kafka, ...place } }: { args: ResetArgs }) {
  const args = { ...place, kind: kafka ? ("kafka" as const) : undefined };
  const from = useDebounced(args.from, 400);
  const { data, error } = useApi("GET /apps/:app/reset", from && from === args.from ? args : null, ONCE);
  if (!data) return <Notice tone="idle">{error ? sentence(error.message) : "Counting the records…"}</Notice>;
  const upTo = (records: number | null) => (data.is_upper_bound && records ? "up to " : "");
  return (
    <Notice tone={data.skipped ? "warning" : "info"}>
      <p>
        In {plural(data.shards, kafka ? "partition" : "shard")}, {upTo(data.repeated) + plural(data.repeated, "record")}{" "}
        will be read again and {upTo(data.skipped) + count(data.skipped)} skipped.
      </p>
      {/^\d{4}-/.test(from) && Date.parse(from) > serverNow() && <b>This time is in the future.</b>}
    </Notice>
  );
}

export function Reset({ app: consumer }: { app: App }) {
  const { streams } = consumer;
  const { app, kafka } = subjectOf(consumer);
  const clock = useClock();
  const initial = { from: "trim-horizon", stream: streams.length === 1 ? (streams[0] ?? "") : "", shard: "" };
  const args = ({ from, stream, shard }: typeof initial) => ({
    app,
    stream,
    from: clock.absolute(from),
    kafka,
    ...(kafka ? { partition: optionalNumber(shard) } : { shard: optionalNumber(shard) }),
  });
  return (
    <Action
      label="Reset"
      title={`Reset ${app}`}
      route="POST /apps/:app/reset"
      initial={initial}
      args={args}
      check={() => membersStop(consumer)}
      confirm={app}
    >
      {({ values, bind }) => (
        <>
          <Field
            label="Continue from"
            required
            hint={`${POSITION_HINT}; in one ${kafka ? "partition" : "shard"} also offset N, or a sequence number`}
            {...bind("from")}
          />
          <div className="fields">
            <Field label="Stream" placeholder="all" suggestions={streams} {...bind("stream")} />
            <Field label={kafka ? "Partition" : "Shard"} type="number" min={0} placeholder="all" {...bind("shard")} />
          </div>
          <ResetPreview args={args(values)} />
        </>
      )}
    </Action>
  );
}

export function Undo({ app }: { app: App }) {
  return (
    <Action
      label="Undo"
      title={`Undo the last change of ${app.application}`}
      route="POST /apps/:app/undo"
      args={() => subjectOf(app)}
      check={() => membersStop(app)}
    >
      <p>The checkpoints return to where they were before the last reset, skip, removal of a stream or undo.</p>
    </Action>
  );
}

export function Skip({ app, lease: { stream, shard, partition } }: { app: App; lease: Lease }) {
  const place = partition === null ? { shard } : { partition };
  return (
    <Action
      label="Skip"
      kind="quiet"
      title={`Skip one record of ${partition === null ? `shard ${shard}` : `partition ${partition}`}`}
      route="POST /apps/:app/skip"
      args={() => ({ ...subjectOf(app), stream: stream ?? undefined, ...place })}
      check={() => membersStop(app)}
    >
      <p>The application will never process the first unread record of this shard.</p>
      <p>
        If the worker fails on a batch, that record may be good, and the bad one a later one. Run the worker with one
        record per batch first, until it fails again.
      </p>
    </Action>
  );
}

export function RemoveStream({ app: consumer }: { app: App }) {
  const { application: app, streams } = consumer;
  return (
    <Action
      label="Remove stream"
      title={`Remove a stream from ${app}`}
      route="DELETE /apps/:app/streams/:stream"
      initial={{ stream: "" }}
      args={({ stream }) => ({ ...subjectOf(consumer), stream })}
    >
      {({ bind }) => (
        <Field
          label="Stream"
          required
          hint="one that no worker reads any more"
          suggestions={streams}
          {...bind("stream")}
        />
      )}
    </Action>
  );
}

export function Delete({ app: consumer }: { app: App }) {
  const { application: app, leases } = consumer;
  return (
    <Action
      label="Delete"
      title={`Delete ${app}`}
      route="DELETE /apps/:app"
      args={() => subjectOf(consumer)}
      check={() => membersStop(consumer)}
      confirm={app}
      onDone={() => navigate("/consumers")}
    >
      <p>
        This deletes <b>{plural(leases.length, "checkpoint")}</b>. The records stay, and a new worker starts over.
      </p>
    </Action>
  );
}
