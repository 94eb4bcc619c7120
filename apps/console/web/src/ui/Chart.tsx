import { lazy, Suspense } from "react";
import { byteRate, bytes, duration, type Format, isKnown, type Maybe } from "@/lib/format";
import { createStore, useStore } from "@/lib/store";
import { visible } from "@/lib/text";
import { DAY, HOUR, MINUTE } from "@/lib/time";
import type { SeriesColor } from "./Figure";
import { Card } from "./Layout";
import { Time } from "./Time";

const Plot = lazy(() => import("./Plot"));

export interface Series {
  label: string;
  color: SeriesColor;
  /** One for each of the chart's times. */
  values: (number | null)[];
}

export interface ChartProps {
  title: string;
  /** Unix milliseconds, ascending. */
  times: number[];
  series: Series[];
  format: Format;
  limit?: Maybe<number>;
  events?: { at: number; text: string }[];
  /** Indexes of values that are not complete. */
  shaded?: number[];
  note?: string;
}

/** The time under the pointer, shared by all charts of the page. */
export const cursor = createStore<number | null>(null);

/** The distance of grid lines: at least `least`, and round in the unit that `format` shows. */
export function gridStep(least: number, format: Format): number {
  let unit = 1;
  if (format === bytes || format === byteRate) unit = 1024 ** Math.floor(Math.log2(Math.max(least * 2, 1)) / 10);
  if (format === duration) unit = [DAY, HOUR, MINUTE].find((length) => least * 2 > length) ?? 1;
  if (format === duration && least < unit && unit > 1) return unit;
  const power = unit * 10 ** Math.floor(Math.log10(least / unit));
  return power * ([1, 1.5, 2, 3, 4, 5, 6, 8].find((factor) => factor * power >= least) ?? 10);
}

function Legend({ times, series, format, limit }: ChartProps) {
  const at = useStore(cursor);
  // The last interval may not be complete yet.
  const value = ({ values }: Series) =>
    at === null ? (values.at(-1) ?? values.at(-2)) : values[times.findIndex((time) => time >= at)];
  return (
    <ul className="legend">
      {series.map((one) => (
        <li key={one.label}>
          {one.label && <i className={`line ${one.color}`} />}
          {visible(one.label)} <b>{format(value(one))}</b>
        </li>
      ))}
      {isKnown(limit) && (
        <li>
          <i className="line dashed" />
          Limit {format(limit)}
        </li>
      )}
    </ul>
  );
}

function Caption({ times, events, note }: ChartProps) {
  const at = useStore(cursor);
  if (at === null) return <small className="caption">{note}</small>;
  const reach = ((times.at(-1) ?? 0) - (times[0] ?? 0)) / 80;
  const event = events?.find((one) => Math.abs(one.at - at) <= reach);
  return (
    <small className="caption">
      <Time ms={at} /> {event && visible(event.text)}
    </small>
  );
}

export function Chart(props: ChartProps) {
  return (
    <Card title={props.title} aside={<Legend {...props} />}>
      <div className="plot">
        <Suspense>
          <Plot {...props} />
        </Suspense>
      </div>
      <Caption {...props} />
    </Card>
  );
}
