import type { HotKeys as Sample } from "@/api/types";
import { duration, percent, plural } from "@/lib/format";
import { visible } from "@/lib/text";
import { Bars, Meter } from "@/ui/Figure";
import { Notice } from "@/ui/Status";
import type { Pin } from "./ShardPicture";

const KEYS_SHOWN = 10;
const SAMPLE_MIN = 20;

/** Whether a split would relieve the shard. */
export function diagnose(shard: number, { keys: [top], split_at, records }: Sample): Pin | undefined {
  if (!top || records < SAMPLE_MIN) return undefined;
  if (top.share > 0.6) {
    return {
      hashKey: top.hash_key,
      text: `"${top.key}" is ${percent(top.share)} of shard ${shard}. Splitting will not help: it is one key.`,
    };
  }
  return split_at
    ? { hashKey: split_at, text: `No key dominates shard ${shard}, so a split would spread its load.` }
    : undefined;
}

export function HotKeys({ shard, sample }: { shard: number; sample: Sample }) {
  const diagnosis = diagnose(shard, sample);
  if (!sample.keys.length) return <p className="muted">Sampling. No record has arrived since you began to look.</p>;
  return (
    <>
      {diagnosis && (
        <Notice tone="info">
          <p>{visible(diagnosis.text)}</p>
        </Notice>
      )}
      <div className="field">
        <Bars label="Load across the hash range" values={sample.buckets} />
        <small>Load across the shard's hash range</small>
      </div>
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
