import { pageOf } from "@/api/subjects";
import type { Replica, Shard, ShardRow } from "@/api/types";
import { useApi } from "@/api/useApi";
import { count, isKnown, mark } from "@/lib/format";
import { withQuery } from "@/lib/router";
import { shell, visible } from "@/lib/text";
import { Command, LongId } from "@/ui/Copy";
import { Facts } from "@/ui/Layout";
import { Link } from "@/ui/Link";
import { Loaded } from "@/ui/Loaded";
import { Panel } from "@/ui/Overlay";
import { Notice, Status } from "@/ui/Status";
import { Time } from "@/ui/Time";
import { Merge, MoveLeader, Split } from "./actions";
import { HotKeys } from "./HotKeys";
import { ShardState } from "./ShardTable";

function ReplicaState({ replica: { alive, leader, in_sync, lag } }: { replica: Replica }) {
  if (!alive) return <Status tone="problem">Down</Status>;
  if (leader || in_sync) return <Status tone="good">{leader ? "Leader" : "In sync"}</Status>;
  return in_sync === null ? (
    <Status tone="idle">Unknown</Status>
  ) : (
    <Status tone="warning">Behind{lag ? ` by ${count(lag)}` : ""}</Status>
  );
}

function Replicas({ stream, shard }: { stream: string; shard: Shard }) {
  const [survivor, ...others] = shard.replicas.filter(({ alive }) => alive);
  const recovery = { survivor: survivor?.broker, "accept-loss": true };
  return (
    <div className="stack tight">
      {shard.replicas.map((replica) => (
        <div key={replica.broker} className="process">
          <Link to={pageOf("broker", replica.broker)}>{replica.broker}</Link>
          <small>zone {visible(replica.zone)}</small>
          <ReplicaState replica={replica} />
        </div>
      ))}
      {survivor && !others.length && shard.replicas.length > 1 && (
        <Notice tone="problem">
          <p>
            Start one of the other brokers. Only if both their disks are lost for good, force a recovery. It can lose
            acknowledged records.
          </p>
          <Command text={shell`weirctl shard force-recover ${stream} ${shard.shard} ${recovery}`} />
        </Notice>
      )}
    </div>
  );
}

function ShardFacts({ shard }: { shard: Shard }) {
  return (
    <Facts
      facts={{
        ID: <code>{shard.id}</code>,
        Partition: isKnown(shard.partition) && String(shard.partition),
        Created: <Time ms={shard.created_ms} />,
        Closed: !shard.open && <Time ms={shard.closed_ms} />,
        Parents: shard.parents.join(", ") || false,
        Records: mark(shard.records_is_upper_bound) + count(shard.records),
        "First sequence": <LongId id={shard.first_sequence_number} what="first sequence number" />,
        "Next sequence": <LongId id={shard.next_sequence_number} what="next sequence number" />,
        "First hash key": <LongId id={shard.hash_first} what="first hash key" />,
        "Last hash key": <LongId id={shard.hash_last} what="last hash key" />,
      }}
    />
  );
}

interface Props {
  stream: string;
  shard: string;
  shards: ShardRow[];
  isTopic: boolean;
  onClose(): void;
}

export function ShardPanel({ stream, shard, shards, isTopic, onClose }: Props) {
  const details = useApi("GET /streams/:stream/shards/:shard", { stream, shard: Number(shard) });
  const writable = Boolean(details.data?.open && details.data.leader);
  const sample = useApi("GET /streams/:stream/hot-keys", writable ? { stream, shard: Number(shard) } : null);
  return (
    <Panel title={`Shard ${shard}`} onClose={onClose}>
      <Loaded of={details}>
        {(data) => (
          <>
            <ShardState shard={data} />
            <div className="row">
              {data.open && <Split stream={stream} shard={data} at={sample.data?.split_at} onDone={onClose} />}
              {data.open && !isTopic && <Merge stream={stream} shard={data} shards={shards} onDone={onClose} />}
              {writable && <MoveLeader stream={stream} shard={data} />}
              <Link className="button" to={withQuery(pageOf("stream", stream), { shard })}>
                Records
              </Link>
            </div>
            {writable && (
              <>
                <h3>Hottest keys</h3>
                <Loaded of={sample}>{(keys) => <HotKeys shard={data} sample={keys} />}</Loaded>
              </>
            )}
            <h3>Replicas</h3>
            <Replicas stream={stream} shard={data} />
            <h3>Details</h3>
            <ShardFacts shard={data} />
          </>
        )}
      </Loaded>
    </Panel>
  );
}
