import { useMemo } from "react";
import { isKafkaTopic } from "@/api/subjects";
import type { ShardRow, Stream } from "@/api/types";
import { ONCE, useApi } from "@/api/useApi";
import { useDebounced } from "@/lib/hooks";
import { useParam } from "@/lib/router";
import { Button, Segmented } from "@/ui/Button";
import { Filter } from "@/ui/Field";
import { Card } from "@/ui/Layout";
import { Loaded } from "@/ui/Loaded";
import { Reshard } from "./actions";
import { diagnose } from "./HotKeys";
import { busiest } from "./lineage";
import { fillOf, heat, MEASURES, measureOf } from "./measures";
import { ShardPanel } from "./ShardPanel";
import { type Pin, ShardPicture } from "./ShardPicture";
import { ShardTable } from "./ShardTable";
import "./shards.css";

/** The cause of the load on the busiest shard, if that one is hot or stands out. */
function useHotSpot(stream: string, shards: ShardRow[]): Pin | undefined {
  const open = shards.filter((shard) => shard.open);
  const mean = open.reduce((total, { load }) => total + (load ?? 0), 0) / open.length;
  const top = busiest(open);
  const hot = top?.load && (heat(top.load) || top.load > Math.max(2 * mean, 0.02)) ? top : undefined;
  const { data } = useApi("GET /streams/:stream/hot-keys", hot ? { stream, shard: hot.shard } : null);
  return hot && data && diagnose(hot, data);
}

function Shards({ stream, shards, isTopic }: { stream: string; shards: ShardRow[]; isTopic: boolean }) {
  const [by] = useParam("by", "load");
  const [zoom, setZoom] = useParam("zoom");
  const [selected, select] = useParam("shard");
  const key = useDebounced(useParam("key")[0]);
  const located = useApi("GET /streams/:stream/locate", key ? { stream, key } : null, ONCE).data;
  const hotSpot = useHotSpot(stream, shards);
  const measure = useMemo(() => measureOf(by, shards), [by, shards]);
  const marked = useMemo(() => located?.shards ?? (selected ? [Number(selected)] : []), [located, selected]);
  const others = isTopic ? " Kafka's clients choose a partition themselves." : "";
  const pin = located
    ? { hashKey: located.hash_key, text: `"${key}" goes to shard ${located.shards.at(-1)}.${others}` }
    : hotSpot;
  return (
    <>
      <Card flush>
        <ShardPicture shards={shards} measure={measure} marked={marked} pin={pin} />
        <div className="card-bar">
          <ul className="legend">
            {measure.legend.map(([label, color]) => (
              <li key={label}>
                <i className="swatch" style={{ background: `var(--${fillOf(color)})` }} />
                {label}
              </li>
            ))}
            <li>
              <i className="swatch" />
              Closed
            </li>
          </ul>
          {zoom ? (
            <Button kind="quiet" className="end" onClick={() => setZoom("")}>
              Zoom out
            </Button>
          ) : (
            <small className="end">Click a shard, or drag to zoom</small>
          )}
        </div>
      </Card>
      <Card flush>
        <ShardTable
          shards={located && !isTopic ? shards.filter(({ shard }) => marked.includes(shard)) : shards}
          selected={selected}
          isTopic={isTopic}
        />
      </Card>
      {selected && (
        <ShardPanel stream={stream} shard={selected} shards={shards} isTopic={isTopic} onClose={() => select("")} />
      )}
    </>
  );
}

export function ShardsTab({ stream }: { stream: Stream }) {
  const { name, shard_count } = stream;
  const [by, setBy] = useParam("by", "load");
  const [key, setKey] = useParam("key");
  const isTopic = isKafkaTopic(stream);
  const shards = useApi(
    "GET /streams/:stream/shards",
    { stream: name },
    { every: (shard_count ?? 0) > 500 ? 10_000 : undefined },
  );
  return (
    <>
      <div className="toolbar">
        <Filter label="Locate a partition key" value={key} onChange={setKey} />
        <Segmented label="Colour by" options={MEASURES} value={by} onChange={setBy} />
        <div className="end">
          <Reshard stream={name} shards={shard_count} isTopic={isTopic} />
        </div>
      </div>
      <Loaded of={shards}>{(data) => <Shards stream={name} shards={data.shards} isTopic={isTopic} />}</Loaded>
    </>
  );
}
