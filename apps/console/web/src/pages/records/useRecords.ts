/** The two sources of records: a tail, which is newest first, and a search, which is oldest first. */
import { startTransition, useCallback, useEffect, useRef, useState } from "react";
import { type Args, call, localError } from "@/api/client";
import { connection, INTERRUPTED, watch } from "@/api/live";
import type { ApiError, End, RecordHead, RecordRow } from "@/api/types";
import { isKnown } from "@/lib/format";
import { useStore } from "@/lib/store";

export const ROWS_MAX = 1000;
const RETRY_MS = 3000;
const NO_RESPONSE = localError("unavailable", "Shards of this stream do not respond. The overview says why.");

/** Must keep its identity between renders. A component that gets another one needs another key. */
export type Selection = Omit<Args<"POST /live/:live/searches">, "live" | "watch" | "limit" | "cursor">;

export const recordId = (record: RecordHead) =>
  [record.shard, record.sequence_number, record.sub_sequence].filter(isKnown).join(".");

/** Merges two lists that are newest first. A record in both appears once. */
function merge(newer: RecordRow[], older: RecordRow[] = []): RecordRow[] {
  const unique = new Map([...newer, ...older].map((record) => [recordId(record), record]));
  return [...unique.values()].sort((a, b) => b.arrival_ms - a.arrival_ms).slice(0, ROWS_MAX);
}

export interface Tail {
  /** Absent until the newest records have been read. */
  rows?: RecordRow[];
  skipped: number;
  unreadShards: number;
  error?: ApiError;
}

/** Follows a stream until the returned function is called. Without a filter, it begins with the newest records. */
function follow(selection: Selection, update: (change: (tail: Tail) => Tail) => void): () => void {
  const { from_ms: _from, to_ms: _to, from_offset: _offset, ...filter } = selection;
  let stop: (() => void) | null = () => {};

  const onError = (error: ApiError | null) => {
    if (!error || error === INTERRUPTED) return;
    update((tail) => ({ ...tail, error }));
    if (!["unavailable", "too_many", "failed", "conflict"].includes(error.code)) return;
    const timer = setTimeout(begin, RETRY_MS);
    stop = () => clearTimeout(timer);
  };

  const begin = async () => {
    const { stream, shard, partition, fields } = filter;
    const filtered = filter.key || filter.match || filter.where;
    const newest = filtered
      ? undefined
      : await call("GET /streams/:stream/records", { stream, shard, partition, fields });
    if (!stop) return;
    if (newest?.error) return onError(newest.error);
    if (newest?.data.unread_shards && !newest.data.records.length) return onError(NO_RESPONSE);
    // Earlier rows go: the records between them and these would be missing without being counted.
    update(() => ({ rows: newest?.data.records ?? [], skipped: 0, unreadShards: newest?.data.unread_shards ?? 0 }));
    stop = watch(
      "POST /live/:live/tails",
      { ...filter, from_ms: newest?.data.as_of_ms },
      {
        records: ({ records, skipped }) =>
          update((tail) => ({
            ...tail,
            rows: merge([...records].reverse(), tail.rows),
            skipped: tail.skipped + skipped,
          })),
        end: ({ error }) => onError(error),
      },
    );
  };

  begin();
  return () => {
    stop?.();
    stop = null;
  };
}

export function useTail(selection: Selection): Tail {
  const live = useStore(connection);
  const [tail, setTail] = useState<Tail>({ skipped: 0, unreadShards: 0 });
  useEffect(
    () => (live ? follow(selection, (change) => startTransition(() => setTail(change))) : undefined),
    [selection, live],
  );
  return tail;
}

export interface Search {
  rows: RecordRow[];
  found: number;
  /** What was read. */
  records: number;
  bytes: number;
  /** Absent while it runs. */
  end?: Omit<End, "watch">;
}

const NEW_SEARCH: Search = { rows: [], found: 0, records: 0, bytes: 0 };

export function useSearch(selection: Selection) {
  const live = useStore(connection);
  const [search, setSearch] = useState(NEW_SEARCH);
  const stopWatch = useRef<() => void>();

  const run = useCallback(
    (before: Search) => {
      setSearch({ ...before, end: undefined });
      stopWatch.current = watch(
        "POST /live/:live/searches",
        { ...selection, cursor: before.end?.cursor ?? undefined },
        {
          records: ({ records }) =>
            setSearch((old) => ({
              ...old,
              rows: [...old.rows, ...records].slice(-ROWS_MAX).sort((a, b) => a.arrival_ms - b.arrival_ms),
              found: old.found + records.length,
            })),
          progress: ({ records, bytes }) =>
            setSearch((old) => ({ ...old, records: before.records + records, bytes: before.bytes + (bytes ?? 0) })),
          end: (end) => setSearch((old) => ({ ...old, end })),
        },
      );
    },
    [selection],
  );

  useEffect(() => {
    if (live && !stopWatch.current) run(NEW_SEARCH);
  }, [live, run]);
  useEffect(() => () => stopWatch.current?.(), []);

  return {
    search,
    goOn: () => run(search),
    restart: () => run(NEW_SEARCH),
    stop() {
      stopWatch.current?.();
      setSearch((old) => ({ ...old, end: { reason: "stopped", cursor: null, error: null } }));
    },
  };
}
