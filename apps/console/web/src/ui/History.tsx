import type { History, Series } from "@/api/types";
import { SLOW, useApi } from "@/api/useApi";
import { type Format, isKnown } from "@/lib/format";
import { useParam } from "@/lib/router";
import { Segmented } from "./Button";
import { Chart } from "./Chart";
import type { SeriesColor } from "./Figure";
import { Loaded } from "./Loaded";

const RANGES = { "15m": "15 minutes", "3h": "3 hours", "24h": "24 hours" };

export function RangeChoice() {
  const [range, setRange] = useParam("range", "15m");
  return <Segmented label="Time range" options={RANGES} value={range} onChange={setRange} />;
}

/** The history for the range that RangeChoice has put into the address. */
export function useHistory(of: string, every?: number) {
  const [chosen] = useParam("range");
  const range = chosen === "3h" || chosen === "24h" ? chosen : "15m";
  return useApi("GET /history", { of, range }, { keep: true, every: range === "15m" ? every : 20_000 });
}

const STEPS_MIN = 30;

/** Where a young history begins. The time before it would only be blank. */
export function firstStep({ series }: History): number {
  const starts = Object.values(series).map((values) => Math.min(values.findIndex(isKnown), values.length - STEPS_MIN));
  const known = starts.filter((start) => start >= 0);
  return known.length ? Math.min(...known) : 0;
}

/** The props of a Chart for a metric. A value that lacks a broker's share would look like a drop, so it is shaded. */
export function chartOf(history: History, metric: keyof Series, color: SeriesColor, label = "") {
  const first = firstStep(history);
  const values = history.series[metric]?.slice(first) ?? [];
  const shaded = history.incomplete.map((step) => step - first).filter((step) => step >= 0);
  return {
    series: [{ label, color, values }],
    times: values.map((_, i) => history.from_ms + (first + i) * history.step_ms),
    shaded,
    note: shaded.length ? "Shaded: a broker's share is missing, or a count is not exact." : undefined,
  };
}

export interface HistoryChart {
  title: string;
  format: Format;
  /** Up to three, by label. */
  lines: Record<string, keyof Series>;
}

const COLORS: SeriesColor[] = ["accent", "violet", "blue"];

/** The charts of a queue or topic, with the choice of their range. */
export function HistoryCharts({ of, charts }: { of: string; charts: HistoryChart[] }) {
  const history = useHistory(of, SLOW.every);
  const draw = (data: History, { lines, ...chart }: HistoryChart) => {
    const each = Object.entries(lines).map(([label, metric], i) => chartOf(data, metric, COLORS[i] ?? "accent", label));
    return each[0] && <Chart key={chart.title} {...chart} {...each[0]} series={each.flatMap(({ series }) => series)} />;
  };
  return (
    <>
      <div className="toolbar">
        <RangeChoice />
      </div>
      <Loaded of={history}>
        {(data) => <div className="columns">{charts.map((chart) => draw(data, chart))}</div>}
      </Loaded>
    </>
  );
}
