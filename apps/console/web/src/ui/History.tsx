import type { History, Series } from "@/api/types";
import { useApi } from "@/api/useApi";
import { isKnown } from "@/lib/format";
import { useParam } from "@/lib/router";
import { Segmented } from "./Button";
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

const STEPS_MIN = 30;

/** Where a young history begins. The time before it would only be blank. */
export function firstStep({ series }: History): number {
  const starts = Object.values(series).map((values) => Math.min(values.findIndex(isKnown), values.length - STEPS_MIN));
  const known = starts.filter((start) => start >= 0);
  return known.length ? Math.min(...known) : 0;
}

/** The props of a Chart for a metric. A value that lacks a broker's share would look like a drop, so it is shaded. */
export function chartOf(history: History, metric: keyof Series, color: SeriesColor) {
  const first = firstStep(history);
  const values = history.series[metric]?.slice(first) ?? [];
  const shaded = history.incomplete.map((step) => step - first).filter((step) => step >= 0);
  return {
    series: [{ label: "", color, values }],
    times: values.map((_, i) => history.from_ms + (first + i) * history.step_ms),
    shaded,
    note: shaded.length ? "Shaded: a broker's share is missing." : undefined,
  };
}
