import { pageOf, pageOfRecord } from "@/api/subjects";
import type { App, AppWorker, Lease } from "@/api/types";
import { useApi } from "@/api/useApi";
import { byteRate, count, decimal, duration, plural, rate } from "@/lib/format";
import { useParam } from "@/lib/router";
import { humanize, visible } from "@/lib/text";
import { Chart } from "@/ui/Chart";
import { LongId } from "@/ui/Copy";
import { Figure } from "@/ui/Figure";
import { chartOf, RangeChoice, useHistory } from "@/ui/History";
import { Card, Empty, Page } from "@/ui/Layout";
import { Link } from "@/ui/Link";
import { Loaded } from "@/ui/Loaded";
import { Status } from "@/ui/Status";
import { type Column, Table } from "@/ui/Table";
import { Ago } from "@/ui/Time";
import { Delete, RemoveStream, Reset, Skip, Undo } from "./actions";
import { recordsBehind } from "./ConsumersPage";
import { kindOf, Outlook } from "./Outlook";

function Owner({ lease: { owner, stuck } }: { lease: Lease }) {
  const text = visible([owner, stuck].filter(Boolean).join(": "));
  return <span title={text}>{stuck ? <Status tone="warning">{text}</Status> : text}</span>;
}

function FirstUnread({ lease: { stream, next_shard, next_sequence_number: next, lag_records } }: { lease: Lease }) {
  return stream && next && lag_records ? (
    <Link className="button quiet" to={pageOfRecord(stream, next_shard, next)}>
      First unread
    </Link>
  ) : null;
}

const canChange = ({ kind }: App) => kind === "weir" || kind === "kafka";
const canSkip = (app: App, lease: Lease) => canChange(app) && Boolean(lease.stuck && lease.lag_records);

/** Kafka's words for Kafka's things. */
const wordsOf = ({ kind }: App) =>
  kind === "kafka" ? { Shard: "Partition", Worker: "Member" } : { Shard: "Shard", Worker: "Worker" };

const CHECKPOINT_COLUMN: Column<Lease> = {
  title: "Checkpoint",
  width: 212,
  cell: ({ checkpoint }) =>
    /^\d/.test(checkpoint) ? <LongId id={checkpoint} what="checkpoint" /> : humanize(checkpoint),
};

const leaseColumns = (app: App): Column<Lease>[] => [
  {
    title: wordsOf(app).Shard,
    width: 144,
    cell: ({ stream, shard, partition }) => `${stream ? `${stream} / ` : ""}${partition ?? shard}`,
  },
  { title: "Owner", cell: (lease) => <Owner lease={lease} /> },
  ...(app.kind === "kafka" ? [] : [CHECKPOINT_COLUMN]),
  {
    title: "Offset",
    width: 112,
    kind: "number",
    minor: app.kind !== "kafka",
    cell: ({ offset }) => String(offset ?? ""),
  },
  { title: "Saved", width: 96, kind: "number", cell: (lease) => <Ago ms={lease.checkpoint_ms} /> },
  { title: "Lag", width: 96, kind: "number", cell: (lease) => duration(lease.lag_ms) },
  { title: "Records behind", width: 116, kind: "number", cell: recordsBehind },
  {
    title: "Actions",
    width: app.leases.some((lease) => canSkip(app, lease)) ? 196 : 128,
    kind: "actions",
    cell: (lease) => (
      <>
        {canSkip(app, lease) && <Skip app={app} lease={lease} />}
        <FirstUnread lease={lease} />
      </>
    ),
  },
];

const WORKER_COLUMNS: Column<AppWorker>[] = [
  { title: "Worker", cell: ({ worker, draining }) => (draining ? `${worker} (leaving)` : worker) },
  { title: "Joined", width: 120, kind: "number", cell: (worker) => <Ago ms={worker.joined_ms} /> },
  { title: "Shards", width: 96, kind: "number", cell: (worker) => count(worker.leases) },
  { title: "Reads", width: 128, kind: "number", cell: (worker) => byteRate(worker.bytes_per_s) },
];

const MEMBER_COLUMNS: Column<AppWorker>[] = [
  { title: "Member", cell: ({ worker }) => visible(worker) },
  { title: "Instance", width: 160, minor: true, cell: ({ instance = "" }) => visible(instance) },
  { title: "Host", width: 160, cell: ({ host }) => host },
  { title: "Partitions", width: 96, kind: "number", cell: (member) => count(member.leases) },
];

const isFinished = ({ checkpoint }: Lease) => /end$/i.test(checkpoint);

function Details({ app }: { app: App }) {
  const history = useHistory(`${app.kind === "weir" ? "app" : app.kind}/${app.application}`);
  const { Shard, Worker } = wordsOf(app);
  const [shard, worker] = [Shard.toLowerCase(), Worker.toLowerCase()];
  const trend = Math.round(app.trend_records_per_s ?? 0);
  const leases = [...app.leases].sort((a, b) => Number(isFinished(a)) - Number(isFinished(b)));
  return (
    <>
      <div className="figures">
        <Figure label="Lag" value={duration(app.lag_ms)} note={`of the slowest ${shard}`} />
        <Figure
          label="Records behind"
          value={recordsBehind(app)}
          note={trend ? `${trend > 0 ? "growing" : "shrinking"} by ${rate(Math.abs(trend))}` : ""}
        />
        <Figure label={`${Worker}s`} value={count(app.workers)} note={app.state ?? undefined} />
        <Figure
          label={`Without a ${worker}`}
          value={count(app.unowned)}
          alarm="warning"
          note={`of ${plural(app.leases.length, shard)}`}
        />
      </div>
      <Loaded of={history}>
        {(data) => (
          <div className="columns">
            <Chart title="Lag, at least" format={duration} {...chartOf(data, "lag_ms", "blue")} />
            <Chart
              title={app.lag_is_upper_bound ? "Lag in records, at most" : "Lag in records"}
              format={decimal}
              {...chartOf(data, "lag_records", "blue")}
            />
          </div>
        )}
      </Loaded>
      <Card title={`${Shard}s`} flush>
        <Table
          label={`${Shard}s`}
          columns={leaseColumns(app)}
          rows={leases}
          id={({ stream, shard }) => `${stream}/${shard}`}
        />
      </Card>
      <Card title={`${Worker}s`} flush>
        <Table
          label={`${Worker}s`}
          columns={app.kind === "kafka" ? MEMBER_COLUMNS : WORKER_COLUMNS}
          rows={app.worker_list}
          id={({ worker }) => worker}
          empty={<Empty title={`No ${worker} is running.`} />}
        />
      </Card>
    </>
  );
}

export function ConsumerPage({ name }: { name: string }) {
  const [kind] = useParam("kind");
  const resource = useApi("GET /apps/:app", { app: name, kind: kind === "kcl" || kind === "kafka" ? kind : undefined });
  const app = resource.data;
  const summary = app && (
    <>
      <Outlook app={app} />
      <span>{kindOf(app)}</span>
      {app.streams.map((stream) => (
        <Link key={stream} to={pageOf("stream", stream)}>
          {stream}
        </Link>
      ))}
    </>
  );
  const actions = app && (
    <>
      <RangeChoice />
      {canChange(app) && (
        <>
          <Reset app={app} />
          <Undo app={app} />
          {app.streams.length > 1 && <RemoveStream app={app} />}
          <Delete app={app} />
        </>
      )}
    </>
  );
  return (
    <Page title={visible(name)} parent="Consumers" summary={summary} actions={actions}>
      <Loaded of={resource}>{(data) => <Details app={data} />}</Loaded>
    </Page>
  );
}
