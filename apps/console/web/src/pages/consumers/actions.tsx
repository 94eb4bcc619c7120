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

function ResetPreview({ args }: { args: { app: string; from: string; stream: string; shard?: number } }) {
  const from = useDebounced(args.from, 400);
  const { data, error } = useApi("GET /apps/:app/reset", from && from === args.from ? args : null, ONCE);
  if (!data) return <Notice tone="idle">{error ? sentence(error.message) : "Counting the records…"}</Notice>;
  const upTo = (records: number | null) => (data.is_upper_bound && records ? "up to " : "");
  return (
    <Notice tone={data.skipped ? "warning" : "info"}>
      <p>
        In {plural(data.shards, "shard")}, {upTo(data.repeated) + plural(data.repeated, "record")} will be read again
        and {upTo(data.skipped) + count(data.skipped)} skipped.
      </p>
      {/^\d{4}-/.test(from) && Date.parse(from) > serverNow() && <b>This time is in the future.</b>}
    </Notice>
  );
}

export function Reset({ app: { application: app, streams } }: { app: App }) {
  const clock = useClock();
  const initial = { from: "trim-horizon", stream: streams.length === 1 ? (streams[0] ?? "") : "", shard: "" };
  const args = ({ from, stream, shard }: typeof initial) => ({
    app,
    stream,
    from: clock.absolute(from),
    shard: optionalNumber(shard),
  });
  return (
    <Action
      label="Reset"
      title={`Reset ${app}`}
      route="POST /apps/:app/reset"
      initial={initial}
      args={args}
      confirm={app}
    >
      {({ values, bind }) => (
        <>
          <Field
            label="Continue from"
            required
            hint={`${POSITION_HINT}; in one shard also offset N, or a sequence number`}
            {...bind("from")}
          />
          <div className="fields">
            <Field label="Stream" placeholder="all" suggestions={streams} {...bind("stream")} />
            <Field label="Shard" type="number" min={0} placeholder="all" {...bind("shard")} />
          </div>
          <ResetPreview args={args(values)} />
        </>
      )}
    </Action>
  );
}

export function Undo({ app: { application: app } }: { app: App }) {
  return (
    <Action label="Undo" title={`Undo the last change of ${app}`} route="POST /apps/:app/undo" args={() => ({ app })}>
      <p>The checkpoints return to where they were before the last reset, skip, removal of a stream or undo.</p>
    </Action>
  );
}

export function Skip({ app, lease: { stream, shard } }: { app: string; lease: Lease }) {
  return (
    <Action
      label="Skip"
      kind="quiet"
      title={`Skip one record of shard ${shard}`}
      route="POST /apps/:app/skip"
      args={() => ({ app, stream: stream ?? undefined, shard })}
    >
      <p>The application will never process the first unread record of this shard.</p>
      <p>
        If the worker fails on a batch, that record may be good, and the bad one a later one. Run the worker with one
        record per batch first, until it fails again.
      </p>
    </Action>
  );
}

export function RemoveStream({ app: { application: app, streams } }: { app: App }) {
  return (
    <Action
      label="Remove stream"
      title={`Remove a stream from ${app}`}
      route="DELETE /apps/:app/streams/:stream"
      initial={{ stream: "" }}
      args={({ stream }) => ({ app, stream })}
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

export function Delete({ app: { application: app, leases } }: { app: App }) {
  return (
    <Action
      label="Delete"
      title={`Delete ${app}`}
      route="DELETE /apps/:app"
      args={() => ({ app })}
      confirm={app}
      onDone={() => navigate("/consumers")}
    >
      <p>
        This deletes <b>{plural(leases.length, "checkpoint")}</b>. The records stay, and a new worker starts over.
      </p>
    </Action>
  );
}
