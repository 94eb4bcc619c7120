import type { History, Series as Metrics } from "@/api/types";
import { useApi } from "@/api/useApi";
import { useParam } from "@/lib/router";
import { Segmented } from "./Button";
import type { Series } from "./Chart";
import type { SeriesColor } from "./Figure";

const RANGES = { "15m": "15 minutes", "3h": "3 hours", "24h": "24 hours" };

export function RangeChoice() {
  const [range, setRange] = useParam("range", "15m");
  return <Segmented label="Time range" options={RANGES} value={range} onChange={setRange} />;
}

/** The history for the range that RangeChoice has put into the address. */
export function useHistory(of: string) {
  const [chosen] = useParam("range");
  const range = chosen === "3h" || chosen === "24h" ? chosen : "15m";
  return useApi("GET /history", { of, range }, { keep: true, every: range === "15m" ? undefined : 20_000 });
}

/** The props of a Chart for some metrics. A value that lacks a broker's share would look like a drop, so it is marked. */
export function chartOf(history: History, ...lines: [metric: keyof Metrics, label: string, color: SeriesColor][]) {
  const series: Series[] = lines.map(([metric, label, color]) => ({
    label,
    color,
    values: history.series[metric] ?? [],
  }));
  const times = series[0]?.values.map((_, i) => history.from_ms + i * history.step_ms) ?? [];
  const note = history.incomplete.length ? "Shaded: a broker's share is missing." : undefined;
  return { series, times, shaded: history.incomplete, note };
}
