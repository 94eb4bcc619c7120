import type { Shard, ShardRow } from "@/api/types";
import { isKnown, type Maybe } from "@/lib/format";
import { Action } from "@/ui/Action";
import { Field } from "@/ui/Field";

export function Reshard({ stream, shards, isTopic }: { stream: string; shards: number | null; isTopic: boolean }) {
  const outcome = isTopic ? "A topic can only get more partitions." : "They get equal hash ranges.";
  return (
    <Action
      label="Reshard"
      title={`Reshard ${stream}`}
      route="POST /streams/:stream/reshard"
      initial={{ shards: String(shards ?? "") }}
      args={(values) => ({ stream, shards: Number(values.shards) })}
    >
      {({ bind }) => (
        <Field
          label={isTopic ? "Partitions" : "Shards"}
          type="number"
          min={isTopic ? (shards ?? 1) : 1}
          required
          hint={`${outcome} Writes continue meanwhile.`}
          {...bind("shards")}
        />
      )}
    </Action>
  );
}

interface Props {
  stream: string;
  shard: Shard;
}

/** `at` is the hash key that halves the load, if it is known. */
export function Split({
  stream,
  shard: { shard, partition },
  at,
  onDone,
}: Props & { at: Maybe<string>; onDone(): void }) {
  return (
    <Action
      label={at ? "Split by load" : "Split"}
      title={`Split shard ${shard}`}
      route="POST /streams/:stream/split"
      initial={{ at: at ?? "" }}
      args={(values) => ({ stream, shard, ...values })}
      onDone={onDone}
    >
      {({ bind }) => (
        <>
          <p>Closes the shard and opens two in its place. Its records stay readable.</p>
          {isKnown(partition) && (
            <p>
              The first continues partition {partition}, and the second is a new one. Keys may then go to other
              partitions, and a topic cannot merge again.
            </p>
          )}
          <Field
            label="First hash key of the second shard"
            placeholder="the middle of the range"
            hint={at ? "Proposed: the point that divides the sampled load most evenly" : undefined}
            {...bind("at")}
          />
        </>
      )}
    </Action>
  );
}

export function Merge({ stream, shard, shards, onDone }: Props & { shards: ShardRow[]; onDone(): void }) {
  const before = String(BigInt(shard.hash_first) - 1n);
  const after = String(BigInt(shard.hash_last) + 1n);
  const neighbours = shards
    .filter((other) => other.open && (other.hash_last === before || other.hash_first === after))
    .map((other) => String(other.shard));
  if (!neighbours[0]) return null;
  return (
    <Action
      label="Merge"
      title={`Merge shard ${shard.shard}`}
      route="POST /streams/:stream/merge"
      initial={{ neighbour: neighbours[0] }}
      args={({ neighbour }) => ({ stream, shard: shard.shard, neighbour: Number(neighbour) })}
      onDone={onDone}
    >
      {({ bind }) => (
        <Field
          label="With shard"
          options={neighbours}
          hint="Both close, and one new shard takes their hash ranges"
          {...bind("neighbour")}
        />
      )}
    </Action>
  );
}

export function MoveLeader({ stream, shard: { shard, replicas } }: Props) {
  const followers = replicas.filter(({ leader, alive }) => alive && !leader).map(({ broker }) => broker);
  if (!followers[0]) return null;
  return (
    <Action
      label="Move leader"
      route="POST /streams/:stream/move-leader"
      initial={{ broker: followers[0] }}
      args={({ broker }) => ({ stream, shard, broker })}
    >
      {({ bind }) => (
        <Field label="New leader" options={followers} hint="Writes pause for a few milliseconds" {...bind("broker")} />
      )}
    </Action>
  );
}
