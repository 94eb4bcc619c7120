import type { HotKeys as Sample, ShardRow } from "@/api/types";
import { duration, isKnown, percent, plural } from "@/lib/format";
import { visible } from "@/lib/text";
import { Bars, Meter } from "@/ui/Figure";
import { Notice } from "@/ui/Status";
import type { Pin } from "./ShardPicture";

const KEYS_SHOWN = 10;
const SAMPLE_MIN = 20;

const nameOf = ({ shard, partition }: ShardRow) => (isKnown(partition) ? `partition ${partition}` : `shard ${shard}`);

/** Whether a split would relieve the shard. */
export function diagnose(shard: ShardRow, { keys: [top], split_at, records }: Sample): Pin | undefined {
  if (records < SAMPLE_MIN) return undefined;
  if (top && top.share > 0.6) {
    return {
      hashKey: isKnown(shard.partition) ? shard.hash_first : top.hash_key,
      text: `"${top.key}" is ${percent(top.share)} of ${nameOf(shard)}. Splitting will not help: it is one key.`,
    };
  }
  const even = `No key dominates ${nameOf(shard)}`;
  if (split_at) return { hashKey: split_at, text: `${even}, so a split would spread its load.` };
  return isKnown(shard.partition)
    ? {
        hashKey: shard.hash_first,
        text: `${even}. Kafka's producers choose the partition, and would spread over more.`,
      }
    : undefined;
}

export function HotKeys({ shard, sample }: { shard: ShardRow; sample: Sample }) {
  const diagnosis = diagnose(shard, sample);
  if (!sample.records) return <p className="muted">Sampling. No record has arrived since you began to look.</p>;
  return (
    <>
      {diagnosis && (
        <Notice tone="info">
          <p>{visible(diagnosis.text)}</p>
        </Notice>
      )}
      {(sample.split_at || !isKnown(shard.partition)) && (
        <div className="field">
          <Bars label="Load across the hash range" values={sample.buckets} />
          <small>Load across the shard's hash range</small>
        </div>
      )}
      {!sample.keys.length && <p>The records have no keys.</p>}
      <ol className="hot-keys" aria-label="Hottest keys">
        {sample.keys.slice(0, KEYS_SHOWN).map(({ key, share, hash_key }) => (
          <li key={hash_key + key} className="metered">
            <code title={visible(key)}>{visible(key)}</code>
            <Meter label="Share of the load" share={share} />
            <span>{percent(share)}</span>
          </li>
        ))}
      </ol>
      <small>
        Estimated from about {plural(sample.records, "record")} in {duration(sample.sampled_ms)}.
      </small>
    </>
  );
}
