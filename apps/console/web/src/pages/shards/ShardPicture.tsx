import { useEffect, useMemo, useRef } from "react";
import type { ShardRow } from "@/api/types";
import { byteRate, isKnown, plural } from "@/lib/format";
import { type Position, useBrush, useWidth } from "@/lib/hooks";
import { here, navigate, useParam } from "@/lib/router";
import { useStore } from "@/lib/store";
import { classes, visible } from "@/lib/text";
import { palette } from "@/lib/theme";
import { MINUTE, useClock } from "@/lib/time";
import { Time } from "@/ui/Time";
import { heightOf, type Lineage, layOut, rowTop, shardAt, shareOf, type View } from "./lineage";
import type { Measure } from "./measures";
import { NARROWEST, paint } from "./paint";

/** A key to point at, below the picture. */
export interface Pin {
  hashKey: string;
  text: string;
}

interface Props {
  shards: ShardRow[];
  measure: Measure;
  /** Shards to outline. */
  marked: number[];
  pin?: Pin;
}

export const rangePercent = (share: number, span: number) =>
  `${Number((share * 100).toFixed(Math.min(Math.max(Math.ceil(-Math.log10(span)) - 1, 2), 12)))}%`;

function useView(): View {
  const [zoom] = useParam("zoom");
  return useMemo(() => {
    const [left = 0, right = 1] = zoom.split("_").map(Number);
    return left >= 0 && left < right && right <= 1 ? [left, right] : [0, 1];
  }, [zoom]);
}

function TimeAxis({ lineage, full }: { lineage: Lineage; full: string }) {
  const every = Math.ceil(lineage.rows.length / 12);
  const labels = lineage.rows.map((ms, row) => ({ ms, row })).filter(({ row }) => row % every === 0);
  const minutes = new Set(labels.map(({ ms }) => Math.floor(ms / MINUTE)));
  return (
    <div className="picture-times">
      {labels.map(({ ms, row }) => (
        <small key={row} style={{ top: rowTop(lineage, row) + 7 }}>
          <Time ms={ms} to={minutes.size < labels.length ? "second" : "minute"} />
        </small>
      ))}
      <small style={{ top: rowTop(lineage, Infinity) - 8 }}>{full}</small>
      <small style={{ bottom: 0 }}>
        <b>Now</b>
      </small>
    </div>
  );
}

function PinLabel({ pin, view: [left, right] }: { pin: Pin; view: View }) {
  const x = Math.min(Math.max((shareOf(pin.hashKey) - left) / (right - left), 0), 1);
  const style = x > 0.5 ? { marginRight: `${(1 - x) * 100}%` } : { marginLeft: `${x * 100}%` };
  return (
    <p className={classes("pin", x > 0.5 && "leftwards")} style={style}>
      {visible(pin.text)}
    </p>
  );
}

function describe(shard: ShardRow, measure: Measure): string {
  const facts = shard.open
    ? [measure.read(shard).label(), `${byteRate(shard.in_bytes_per_s)} in`, shard.leader]
    : ["closed"];
  const partition = isKnown(shard.partition) && `partition ${shard.partition}`;
  return [`Shard ${shard.shard}`, ...new Set([partition, ...facts].filter(Boolean))].join(" · ");
}

export function ShardPicture({ shards, measure, marked, pin }: Props) {
  const canvas = useRef<HTMLCanvasElement>(null);
  const width = useWidth(canvas);
  const color = useStore(palette);
  const clock = useClock();
  const lineage = useMemo(() => layOut(shards), [shards]);
  const view = useView();
  const [left, right] = view;
  const span = right - left;

  useEffect(() => {
    if (canvas.current && width) paint(canvas.current, { lineage, view, width, measure, marked, color, clock });
  }, [lineage, view, width, measure, marked, color, clock]);

  const under = ({ x, y }: Position) => shardAt(lineage, left + x * span, y, (NARROWEST / width) * span);
  const { handlers, pointer, brush } = useBrush(
    (from, to) => navigate(here({ zoom: `${left + from * span}_${Math.min(left + to * span, 1)}` })),
    (at) => navigate(here({ shard: under(at)?.shard })),
  );
  const pointed = pointer && under(pointer);
  return (
    <div className="picture">
      <small className="axis">
        <span>{left ? rangePercent(left, span) : "0"}</span>
        {pointed ? <b>{describe(pointed, measure)}</b> : "Hash keys"}
        <span>{right < 1 ? rangePercent(right, span) : "2¹²⁸"}</span>
      </small>
      <TimeAxis lineage={lineage} full={measure.full} />
      <div className="picture-canvas" {...handlers}>
        <canvas
          ref={canvas}
          style={{ height: heightOf(lineage) }}
          role="img"
          aria-label={`Lineage and hash ranges of ${plural(shards.length, "shard")}, as in the table below`}
        />
        {brush && <div className="brush" style={brush} />}
      </div>
      {pin && <PinLabel pin={pin} view={view} />}
    </div>
  );
}
