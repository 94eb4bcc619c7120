import { pageOf } from "@/api/subjects";
import type { Delivery } from "@/api/types";
import { ONCE, SLOW, useApi } from "@/api/useApi";
import { count, duration } from "@/lib/format";
import { useParam } from "@/lib/router";
import { Filter } from "@/ui/Field";
import { Card, Empty, Page } from "@/ui/Layout";
import { Loaded } from "@/ui/Loaded";
import { about } from "@/ui/Outcomes";
import { type Column, Table } from "@/ui/Table";
import { CreateDelivery } from "./CreateDelivery";
import { DeliveryState, reported } from "./Flow";
import { CreateTarget, TargetTable } from "./Targets";

const COLUMNS: Column<Delivery>[] = [
  { title: "Name", width: 200, cell: ({ name }) => name },
  { title: "State", width: 128, cell: (row) => <DeliveryState delivery={row} /> },
  {
    title: "Route",
    cell: ({ definition }) => [definition.source, definition.function, definition.target].filter(Boolean).join(" → "),
  },
  { title: "Read lag", width: 96, kind: "number", cell: (row) => duration(reported(row, "behind_ms")) },
  {
    title: "Records behind",
    width: 124,
    kind: "number",
    cell: (row) => about(row.counts) + count(reported(row, "behind_records")),
  },
  { title: "Last error", cell: ({ report }) => report.trouble ?? "" },
];

export function DeliveriesPage() {
  const [q, setQ] = useParam("q");
  const deliveries = useApi("GET /deliveries", {}, SLOW);
  const targets = useApi("GET /targets", {}, ONCE);
  const empty = q ? (
    <Empty title="No delivery matches." />
  ) : (
    <Empty icon="deliveries" title="No deliveries yet.">
      <p>A delivery continuously copies a stream to a target: a directory, an S3 bucket, a database or a function.</p>
    </Empty>
  );
  return (
    <Page
      title="Deliveries"
      actions={
        <>
          <Filter label="Filter deliveries" value={q} onChange={setQ} />
          <CreateDelivery targets={targets.data?.targets} />
        </>
      }
    >
      <Card flush>
        <Loaded of={deliveries}>
          {(data) => (
            <Table
              label="Deliveries"
              columns={COLUMNS}
              rows={data.deliveries.filter(({ name }) => name.includes(q))}
              id={({ name }) => name}
              to={({ name }) => pageOf("delivery", name)}
              empty={empty}
            />
          )}
        </Loaded>
      </Card>
      <Card title="Targets" aside={<CreateTarget />} flush>
        <Loaded of={targets}>{(data) => <TargetTable targets={data.targets} />}</Loaded>
      </Card>
    </Page>
  );
}
