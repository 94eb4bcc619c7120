import type { Group, Queue } from "@/api/types";
import { SLOW, useApi } from "@/api/useApi";
import { bytes, count, isKnown } from "@/lib/format";
import { humanize, sentence } from "@/lib/text";
import { Figure, Meter } from "@/ui/Figure";
import { Card, Facts, Page } from "@/ui/Layout";
import { Loaded } from "@/ui/Loaded";
import { Notice } from "@/ui/Status";
import { type Column, Table } from "@/ui/Table";
import { Ago } from "@/ui/Time";
import { PurgeAndDelete, Redrive, Replay, Send } from "./actions";
import { Messages } from "./Messages";
import { oldestAge, QUEUE_KINDS } from "./QueuesPage";
import { QueueSettings } from "./settings";
import "./queues.css";

const GROUP_COLUMNS: Column<Group>[] = [
  { title: "Group", kind: "data", cell: ({ group }) => group },
  { title: "Messages", width: 104, kind: "number", cell: ({ messages }) => count(messages) },
];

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
          Started: <Ago ms={last.started_ms} />,
          Moved: count(last.moved),
          To: last.destination || "Their source queues",
        }}
      />
    </Card>
  );
}

function Details({ queue }: { queue: Queue }) {
  return (
    <>
      <div className="figures">
        <Figure label="Ready" value={count(queue.visible)} />
        <Figure label="In flight" value={count(queue.in_flight)} />
        <Figure label="Delayed" value={count(queue.delayed)} />
        <Figure label="Dead" value={count(queue.dead)} alarm="warning" />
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
          {queue.groups.length > 0 && (
            <Card title="Longest groups" flush>
              <Table label="Longest groups" columns={GROUP_COLUMNS} rows={queue.groups} id={({ group }) => group} />
            </Card>
          )}
          <QueueSettings queue={queue} />
        </div>
      </div>
    </>
  );
}

export function QueuePage({ name }: { name: string }) {
  const resource = useApi("GET /queues/:queue", { queue: name }, SLOW);
  const queue = resource.data;
  const actions = queue && (
    <>
      <Redrive queue={queue} />
      <Replay queue={queue} />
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
      <Loaded of={resource}>{(data) => <Details queue={data} />}</Loaded>
    </Page>
  );
}
