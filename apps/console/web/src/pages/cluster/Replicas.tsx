import type { Broker, PlacedShard, Placement } from "@/api/types";
import { count, isKnown } from "@/lib/format";
import { path } from "@/lib/router";
import { createStore, useStore } from "@/lib/store";
import { classes } from "@/lib/text";
import { Meter } from "@/ui/Figure";
import { Link } from "@/ui/Link";

const SQUARES_MAX = 200;
const SHARDS_MAX = 600;

/** The shard under the pointer, which every broker marks. */
const pointed = createStore("");
const nameOf = ({ stream, shard }: PlacedShard) => `${stream}, shard ${shard}`;

/** A square for each replica of a broker, or a bar if they are too many. */
export function Replicas({ broker, placement }: { broker: Broker; placement: Placement }) {
  const marked = useStore(pointed);
  const { name, leaders, replicas } = broker;
  const shards = placement.shards.filter((shard) => shard.replicas.includes(name));
  if (!placement.complete || placement.shards.length > SHARDS_MAX || shards.length > SQUARES_MAX) {
    const share = replicas && isKnown(leaders) ? leaders / replicas : null;
    return (
      <small className="metered">
        Leads
        <Meter label="Shards led" share={share} />
        <span>{count(leaders)}</span>
      </small>
    );
  }
  return (
    <div className="replicas" onPointerLeave={() => pointed.set("")}>
      {shards.map((shard) => (
        <Link
          key={nameOf(shard)}
          to={path`/streams/${shard.stream}/shards?shard=${shard.shard}`}
          tabIndex={-1}
          aria-label={nameOf(shard)}
          className={classes(
            "replica",
            shard.leader === name && "leads",
            !shard.has_majority && "stopped",
            nameOf(shard) === marked && "marked",
          )}
          onPointerEnter={() => pointed.set(nameOf(shard))}
        />
      ))}
    </div>
  );
}

export function ReplicaLegend() {
  return (
    <div className="card-bar">
      <ul className="legend">
        <li>
          <i className="replica leads" />
          Leader
        </li>
        <li>
          <i className="replica" />
          Follower
        </li>
        <li>
          <i className="replica stopped" />
          No majority
        </li>
      </ul>
      <small className="end">
        {useStore(pointed) || "Open shards of streams. Point at one to find its other replicas."}
      </small>
    </div>
  );
}
