import { useEffect, useRef, useState } from "react";
import { watch } from "@/api/live";
import type { End, Progress, RowsEvent, SqlRow } from "@/api/types";

const ROWS_MAX = 1000;
const NOTES_MAX = 3;

export interface NumberedRow extends SqlRow {
  number: number;
}

export interface Run {
  /** The last ones, oldest first; of a query with an end, the first ones. */
  rows: NumberedRow[];
  /** With those that were skipped or dropped. */
  total: number;
  /** Of updating results: one row for each key, how many more there are, and earlier rows for charts. */
  current?: { rows: NumberedRow[]; more: number; history: SqlRow[] };
  notes: string[];
  hasEnd: boolean;
  progress?: Progress;
  end?: Pick<End, "reason" | "error">;
}

const numbered = (rows: SqlRow[], first: number) => rows.map((row, i) => ({ ...row, number: first + i }));

function withRows(old: Run, { rows, skipped, is_current }: RowsEvent): Partial<Run> {
  if (is_current) {
    const history = [...(old.current?.history ?? []), ...rows].slice(-ROWS_MAX);
    return { current: { rows: numbered(rows, 0), more: skipped, history } };
  }
  return {
    rows: [...old.rows, ...numbered(rows, old.total)].slice(-ROWS_MAX),
    total: old.total + rows.length + skipped,
  };
}

export function useQuery() {
  const [run, setRun] = useState<Run>();
  const stopWatch = useRef<() => void>();
  const update = (change: (old: Run) => Partial<Run>) => setRun((old) => old && { ...old, ...change(old) });
  useEffect(() => () => stopWatch.current?.(), []);

  /** Without `until`, the query follows the stream. */
  const start = (sql: string, from: string, until: string) => {
    stopWatch.current?.();
    setRun({ rows: [], total: 0, notes: [], hasEnd: until !== "" });
    stopWatch.current = watch(
      "POST /live/:live/queries",
      { sql, from, until, dry_run: true },
      {
        rows: (event) => update((old) => withRows(old, event)),
        progress: (progress) =>
          update((old) => ({ progress, notes: [...new Set([...old.notes, ...progress.notes])].slice(-NOTES_MAX) })),
        end: (end) => update(() => ({ end })),
      },
    );
  };
  const stop = () => {
    stopWatch.current?.();
    update((old) => ({ end: old.end ?? { reason: "stopped", error: null } }));
  };
  return { run, start, stop };
}
