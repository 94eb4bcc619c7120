import { pageOf } from "@/api/subjects";
import type { AppRow } from "@/api/types";
import { useApi } from "@/api/useApi";
import { atLeast, count, duration, mark } from "@/lib/format";
import { here, navigate, useParam, withQuery } from "@/lib/router";
import { shell, visible } from "@/lib/text";
import { Action } from "@/ui/Action";
import { Command } from "@/ui/Copy";
import { Filter } from "@/ui/Field";
import { Sparkline } from "@/ui/Figure";
import { Card, Empty, Facts, Page } from "@/ui/Layout";
import { Loaded } from "@/ui/Loaded";
import { Panel } from "@/ui/Overlay";
import { Pager, useListing, useListParam } from "@/ui/Paging";
import { type Column, Table } from "@/ui/Table";
import { kindOf, Outlook } from "./Outlook";

export const recordsBehind = (row: Pick<AppRow, "lag_records" | "lag_is_upper_bound">) =>
  mark(row.lag_is_upper_bound) + count(row.lag_records);

const COLUMNS: Column<AppRow>[] = [
  { title: "Name", sort: "application", cell: (app) => visible(app.application) },
  { title: "Outlook", width: 232, cell: (app) => <Outlook app={app} /> },
  { title: "Kind", width: 80, cell: kindOf },
  { title: "Streams", cell: (app) => app.streams.join(", ") },
  { title: "Workers", width: 84, kind: "number", sort: "workers", cell: (app) => count(app.workers) },
  { title: "Lag", width: 104, kind: "number", sort: "lag_ms", cell: (app) => atLeast(app.lag_ms) },
  { title: "Records behind", width: 128, kind: "number", sort: "lag_records", cell: recordsBehind },
  { title: "Last 5 min", width: 132, minor: true, cell: (app) => <Sparkline values={app.spark} color="blue" /> },
];

const idOf = (app: AppRow) => `${app.kind}/${app.streams[0]}/${app.application}`;

function linkOf(app: AppRow): string {
  if (app.kind === "fan-out") return here({ consumer: idOf(app) });
  return withQuery(pageOf("app", app.application), { kind: app.kind !== "weir" && app.kind });
}

function FanOutPanel({
  app: {
    application: name,
    streams: [stream = ""],
    lag_ms,
  },
}: {
  app: AppRow;
}) {
  return (
    <Panel title={name} onClose={() => navigate(here({ consumer: null }))}>
      <p className="muted">
        Brokers push records to an enhanced fan-out consumer. It has no checkpoints of its own, so its lag is known only
        while it reads: the greatest of about the last minute, in the shards that it subscribes to.
      </p>
      <Facts facts={{ Stream: stream, Lag: duration(lag_ms) }} />
      <div>
        <Action
          label="Deregister"
          title={`Deregister ${name}`}
          route="DELETE /streams/:stream/consumers/:name"
          args={() => ({ stream, name })}
          confirm={name}
        >
          <p>Its subscriptions end. No record is deleted.</p>
        </Action>
      </div>
    </Panel>
  );
}

export function ConsumerList({ stream }: { stream?: string }) {
  const { page } = useListing();
  const order = useListParam("sort", "application");
  const [selected] = useParam("consumer");
  const apps = useApi("GET /apps", { ...page, stream, sort: order.value }, { keep: true });
  const fanOut = apps.data?.applications.find((app) => idOf(app) === selected);
  const empty = page.q ? (
    <Empty title="No consumer matches." />
  ) : (
    <Empty icon="consumers" title="No consumers yet.">
      <p>
        Applications of libweir and the KCL, Kafka groups and enhanced fan-out consumers appear here with their lag.
      </p>
      <Command text={shell`weir consume reports ${stream ?? "STREAM"}`} />
    </Empty>
  );
  return (
    <Card flush>
      <Loaded of={apps}>
        {(data) => (
          <>
            <Table
              label="Consumers"
              columns={COLUMNS}
              rows={data.applications}
              id={idOf}
              to={linkOf}
              selected={selected}
              order={order}
              empty={empty}
            />
            <Pager page={data} shown={data.applications.length} noun="consumer" />
          </>
        )}
      </Loaded>
      {fanOut && <FanOutPanel app={fanOut} />}
    </Card>
  );
}

export function ConsumersPage() {
  return (
    <Page title="Consumers" actions={<Filter label="Filter consumers" {...useListParam("q")} />}>
      <ConsumerList />
    </Page>
  );
}
