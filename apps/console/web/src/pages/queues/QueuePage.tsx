import { pageOf } from "@/api/subjects";
import type { Group, Queue, QueueRow } from "@/api/types";
import { ONCE, SLOW, useApi } from "@/api/useApi";
import { bytes, count, duration, isKnown, rate } from "@/lib/format";
import { humanize, sentence } from "@/lib/text";
import { RejectedLink } from "@/pages/rejected/RejectedLink";
import { Figure, Meter } from "@/ui/Figure";
import { type HistoryChart, HistoryCharts } from "@/ui/History";
import { Card, Facts, Page } from "@/ui/Layout";
import { Link } from "@/ui/Link";
import { Loaded } from "@/ui/Loaded";
import { Notice } from "@/ui/Status";
import { type Column, Table } from "@/ui/Table";
import { Ago } from "@/ui/Time";
import { PurgeAndDelete, Redrive, Replay, Send } from "./actions";
import { Messages } from "./Messages";
import { countOf, oldestAge, QUEUE_KINDS } from "./QueuesPage";
import { QueueSettings } from "./settings";
import "./queues.css";

const GROUP_COLUMNS: Column<Group>[] = [
  { title: "Group", kind: "data", cell: ({ group }) => group },
  { title: "Messages", width: 104, kind: "number", cell: ({ messages }) => count(messages) },
];

const SOURCE_COLUMNS: Column<QueueRow>[] = [{ title: "Queue", cell: ({ name }) => name }];

const CHARTS: HistoryChart[] = [
  { title: "Backlog", format: count, lines: { Ready: "visible", "In flight": "in_flight", Delayed: "delayed" } },
  { title: "Traffic", format: rate, lines: { Sent: "sent", Received: "received", Deleted: "deleted" } },
  { title: "Age of the oldest message", format: duration, lines: { "": "oldest_ms" } },
];

function Dead({ queue }: { queue: Queue }) {
  const name = queue.dead_letter_queue;
  const target = useApi("GET /queues/:queue", name ? { queue: name } : null, SLOW).data;
  const note = name && (
    <>
      <Link to={pageOf("queue", name)}>in {name}</Link>, from all its sources
    </>
  );
  const value = name ? countOf(target, "visible") : countOf(queue, "dead");
  return <Figure label="Dead" value={value} note={note} alarm="warning" />;
}

function LastRedrive({
  queue: {
    redrives: [last],
    visible,
  },
}: {
  queue: Queue;
}) {
  if (!last) return null;
  return (
    <Card title="Last redrive">
      {last.state === "RUNNING" && isKnown(visible) && (
        <Meter label="Moved" share={last.moved / (last.moved + visible || 1)} />
      )}
      <Facts
        facts={{
          State: humanize(last.state),
          Reason: last.reason ? sentence(last.reason) : false,
          Started: <Ago ms={last.started_ms} />,
          Moved: count(last.moved),
          To: last.destination || "Their source queues",
        }}
      />
    </Card>
  );
}

function Details({ queue, sources = [] }: { queue: Queue; sources?: QueueRow[] }) {
  return (
    <>
      <div className="figures">
        <Figure label="Ready" value={countOf(queue, "visible")} />
        <Figure label="In flight" value={count(queue.in_flight)} />
        <Figure label="Delayed" value={countOf(queue, "delayed")} />
        <Dead queue={queue} />
        <Figure label="Oldest message" value={oldestAge(queue)} />
      </div>
      {queue.none_ready && (
        <Notice tone="info">
          <p>
            <b>No message is ready.</b> {sentence(queue.none_ready)}
          </p>
        </Notice>
      )}
      <div className="queue">
        <Messages queue={queue.name} />
        <div className="stack">
          <LastRedrive queue={queue} />
          {sources.length > 0 && (
            <Card title="Takes dead letters from" flush>
              <Table
                label="Source queues"
                columns={SOURCE_COLUMNS}
                rows={sources}
                id={({ name }) => name}
                to={({ name }) => pageOf("queue", name)}
              />
            </Card>
          )}
          {queue.groups.length > 0 && (
            <Card title="Longest groups" flush>
              <Table label="Longest groups" columns={GROUP_COLUMNS} rows={queue.groups} id={({ group }) => group} />
            </Card>
          )}
          <QueueSettings queue={queue} />
        </div>
      </div>
      <HistoryCharts of={`queue/${queue.name}`} charts={CHARTS} />
    </>
  );
}

export function QueuePage({ name }: { name: string }) {
  const resource = useApi("GET /queues/:queue", { queue: name }, SLOW);
  const queue = resource.data;
  const sources = useApi("GET /queues", { dead_letter_queue: name }, ONCE).data?.queues;
  const actions = queue && (
    <>
      {(queue.kind === "stream" || sources?.length !== 0 || queue.redrives.length > 0) && <Redrive queue={queue} />}
      {queue.kind !== "stream" && <RejectedLink of="queue" name={name} />}
      {queue.kind !== "stream" && <Replay queue={queue} />}
      <PurgeAndDelete queue={queue} />
      {queue.kind !== "stream" && <Send queue={queue} />}
    </>
  );
  return (
    <Page
      title={name}
      parent="Queues"
      summary={queue && `${QUEUE_KINDS[queue.kind]} · ${bytes(queue.bytes)}`}
      actions={actions}
    >
      <Loaded of={resource}>{(data) => <Details queue={data} sources={sources} />}</Loaded>
    </Page>
  );
}
