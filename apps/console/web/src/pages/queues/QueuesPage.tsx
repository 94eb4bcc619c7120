import { pageOf } from "@/api/subjects";
import type { QueueRow } from "@/api/types";
import { useApi } from "@/api/useApi";
import { count, duration, mark } from "@/lib/format";
import { serverNow } from "@/lib/time";
import { Filter } from "@/ui/Field";
import { Card, Empty, Page } from "@/ui/Layout";
import { Loaded } from "@/ui/Loaded";
import { Pager, useListing } from "@/ui/Paging";
import { type Column, Table } from "@/ui/Table";
import { CreateQueue } from "./settings";

export const QUEUE_KINDS = { standard: "Standard", fifo: "FIFO", stream: "Over a stream" };

export const oldestAge = ({ oldest_ms }: QueueRow) =>
  oldest_ms === 0 ? "None" : duration(oldest_ms && Math.max(serverNow() - oldest_ms, 0));

export const countOf = (queue: QueueRow | undefined, figure: "visible" | "delayed" | "dead") =>
  mark(figure === "visible" && queue?.visible_is_upper_bound, queue?.counts_are_estimates) + count(queue?.[figure]);

const COLUMNS: Column<QueueRow>[] = [
  { title: "Name", cell: (queue) => queue.name },
  { title: "Kind", width: 120, minor: true, cell: (queue) => QUEUE_KINDS[queue.kind] },
  { title: "Ready", width: 104, kind: "number", cell: (queue) => countOf(queue, "visible") },
  { title: "In flight", width: 96, kind: "number", cell: (queue) => count(queue.in_flight) },
  { title: "Delayed", width: 96, kind: "number", cell: (queue) => countOf(queue, "delayed") },
  { title: "Dead", width: 88, kind: "number", cell: (queue) => countOf(queue, "dead") },
  { title: "Oldest", width: 112, kind: "number", cell: oldestAge },
  { title: "Dead-letter queue", width: 208, cell: (queue) => queue.dead_letter_queue ?? "" },
];

export function QueuesPage() {
  const { filter, page } = useListing();
  const queues = useApi("GET /queues", page, { keep: true });
  const empty = page.q ? (
    <Empty title="No queue matches." />
  ) : (
    <Empty icon="queues" title="No queues yet.">
      <p>A queue hands each message to one worker, and again if that worker does not finish.</p>
    </Empty>
  );
  return (
    <Page
      title="Queues"
      actions={
        <>
          <Filter label="Filter queues" {...filter} />
          <CreateQueue />
        </>
      }
    >
      <Card flush>
        <Loaded of={queues}>
          {(data) => (
            <>
              <Table
                label="Queues"
                columns={COLUMNS}
                rows={data.queues}
                id={({ name }) => name}
                to={({ name }) => pageOf("queue", name)}
                empty={empty}
              />
              <Pager page={data} shown={data.queues.length} noun="queue" />
            </>
          )}
        </Loaded>
      </Card>
    </Page>
  );
}
