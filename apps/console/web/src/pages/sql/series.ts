/** Rows of a query as the lines of a chart. */
import type { SqlRow } from "@/api/types";
import type { Series } from "@/ui/Chart";

const COLORS = ["accent", "violet", "blue"] as const;

export const isNumber = (json = "") => /^-?\d/.test(json);
const isLabel = (json: string) => json.startsWith('"') && !/^"\d{4}-\d\d-\d\d/.test(json);

/** A string without its quotes; any other value as its JSON text, so that numbers stay exact. */
export const textOf = (json = ""): string => (json.startsWith('"') ? JSON.parse(json) : json);

export const timeOf = (row: SqlRow) => Date.parse(`${row.rowtime.replace(" ", "T")}Z`);

/** One numeric column over time, with a line for each combination of the text columns. */
export function seriesOf(rows: SqlRow[], column: number) {
  const groups = new Map<string, Map<number, number>>();
  for (const row of rows.filter(({ values }) => isNumber(values[column]))) {
    const label = row.values.filter(isLabel).map(textOf).join(", ") || (row.columns[column] ?? "");
    groups.set(label, (groups.get(label) ?? new Map()).set(timeOf(row), Number(row.values[column])));
  }
  const times = [...new Set(rows.map(timeOf))].sort((a, b) => a - b);
  const series = [...groups].flatMap(([label, points], i): Series[] => {
    const color = COLORS[i];
    return color ? [{ label, color, values: times.map((time) => points.get(time) ?? null) }] : [];
  });
  return {
    times,
    series,
    note: groups.size > series.length ? `The first ${series.length} of ${groups.size} groups.` : undefined,
  };
}
