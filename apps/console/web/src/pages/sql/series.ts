/** Rows of a query as the lines of a chart. */
import type { SqlRow } from "@/api/types";
import type { Series } from "@/ui/Chart";

const COLORS = ["accent", "violet", "blue"] as const;

export const isNumber = (json = "") => /^-?\d/.test(json);
const isLabel = (json: string) => json.startsWith('"') && !/^"\d{4}-\d\d-\d\d/.test(json);

/** A string without its quotes; any other value as its JSON text, so that numbers stay exact. */
export const textOf = (json = ""): string => (json.startsWith('"') ? JSON.parse(json) : json);

export const timeOf = (row: SqlRow) => Date.parse(`${row.rowtime.replace(" ", "T")}Z`);

/** The least and the greatest value of each time. */
type Ranges = Map<number, [number, number]>;

/** One line; or two where rows of one time differ, as they do when a query groups by a number. */
function linesOf(label: string, ranges: Ranges, times: number[]) {
  const values = (end: 0 | 1) => times.map((time) => ranges.get(time)?.[end] ?? null);
  if ([...ranges.values()].every(([least, greatest]) => least === greatest)) return [{ label, values: values(0) }];
  return [
    { label: `${label} (greatest)`, values: values(1) },
    { label: `${label} (least)`, values: values(0) },
  ];
}

/** One numeric column over time, with a line for each combination of the text columns. */
export function seriesOf(rows: SqlRow[], column: number) {
  const groups = new Map<string, Ranges>();
  for (const row of rows.filter(({ values }) => isNumber(values[column]))) {
    const label = row.values.filter(isLabel).map(textOf).join(", ") || (row.columns[column] ?? "");
    const ranges: Ranges = groups.get(label) ?? new Map();
    const values = [Number(row.values[column]), ...(ranges.get(timeOf(row)) ?? [])];
    groups.set(label, ranges.set(timeOf(row), [Math.min(...values), Math.max(...values)]));
  }
  const times = [...new Set(rows.map(timeOf))].sort((a, b) => a - b);
  const lines = [...groups].flatMap(([label, ranges]) => linesOf(label, ranges, times));
  const series = lines.flatMap((line, i): Series[] => {
    const color = COLORS[i];
    return color ? [{ ...line, color }] : [];
  });
  return {
    times,
    series,
    note: lines.length > series.length ? `The first ${series.length} of ${lines.length} lines.` : undefined,
  };
}
