import type { Cluster, Move } from "@/api/types";
import { useApi } from "@/api/useApi";
import { count, percent } from "@/lib/format";
import { useParam } from "@/lib/router";
import { sentence } from "@/lib/text";
import { Figure, Meter } from "@/ui/Figure";
import { Card, Empty, Page } from "@/ui/Layout";
import { Loaded } from "@/ui/Loaded";
import { type Column, Table } from "@/ui/Table";
import { Ago } from "@/ui/Time";
import { ArchiveCard } from "./ArchiveCard";
import { BalanceLeaders, Rebalance, StopRebalance } from "./actions";
import { BrokerFacts, ProcessPanel } from "./ProcessPanel";
import { ReplicaLegend, Replicas } from "./Replicas";
import { SitesCard } from "./SitesCard";
import { Zones } from "./Zones";

const MOVE_COLUMNS: Column<Move>[] = [
  { title: "Stream", cell: (move) => move.stream ?? <span className="tag">internal or hidden</span> },
  { title: "Shard", width: 80, kind: "number", cell: (move) => move.shard },
  { title: "From", width: 140, cell: (move) => move.from },
  { title: "To", width: 140, cell: (move) => move.to },
  { title: "Started", width: 140, cell: (move) => <Ago ms={move.started_ms} /> },
  {
    title: "Progress",
    cell: ({ progress }) => (
      <span className="metered">
        <Meter label="Copied" share={progress} />
        <span>{percent(progress)}</span>
      </span>
    ),
  },
];

function Details({ cluster }: { cluster: Cluster }) {
  const placement = useApi("GET /cluster/shards", {}).data;
  const [process, setProcess] = useParam("process");
  return (
    <>
      <div className="figures">
        <Figure label="Shards" note="with closed and internal ones" value={count(cluster.shards)} />
        <Figure
          label="Under-replicated"
          note="lack a replica"
          value={count(cluster.shards_under_replicated)}
          alarm="warning"
        />
        <Figure
          label="Without a leader"
          note="none is elected, or it is down"
          value={count(cluster.shards_without_leader)}
          alarm="problem"
        />
        <Figure
          label="Without a majority"
          note="take no records"
          value={count(cluster.shards_without_majority)}
          alarm="problem"
        />
      </div>
      <Zones cluster={cluster} legend={<ReplicaLegend />}>
        {(broker) => (
          <>
            <BrokerFacts broker={broker} />
            {placement && <Replicas broker={broker} placement={placement} />}
          </>
        )}
      </Zones>
      <ArchiveCard />
      <SitesCard />
      <Card title="Replica moves" aside={cluster.waits_for && sentence(cluster.waits_for)} flush>
        <Table
          label="Replica moves"
          columns={MOVE_COLUMNS}
          rows={cluster.moves ?? []}
          id={(move) => `${move.stream} ${move.shard} ${move.started_ms} ${cluster.moves?.indexOf(move)}`}
          empty={
            <Empty title={cluster.moves ? "No replica is being moved." : "Unknown until a controller responds."} />
          }
        />
      </Card>
      {process && <ProcessPanel cluster={cluster} process={process} onClose={() => setProcess("")} />}
    </>
  );
}

export function ClusterPage() {
  const cluster = useApi("GET /cluster", {});
  return (
    <Page
      title="Cluster"
      actions={
        <>
          <BalanceLeaders />
          {cluster.data?.rebalancing ? <StopRebalance /> : <Rebalance />}
        </>
      }
    >
      <Loaded of={cluster}>{(data) => <Details cluster={data} />}</Loaded>
    </Page>
  );
}
