import { useEffect, useState } from "react";
import { createStore } from "@/lib/store";
import { type Args, call, type Reply, type Route } from "./client";
import { health } from "./live";
import { SHOWS_ALL, useDenied } from "./permissions";
import type { ApiError } from "./types";

/** Has neither while it loads, and both if the data is older than a failed refresh. */
export interface Resource<T> {
  data?: T;
  error?: ApiError;
  /** The data is for earlier arguments. */
  previous?: boolean;
  /** The list may be incomplete, because the user lacks this action. */
  lacks?: string;
}

interface Options {
  /** The least time between refreshes, in milliseconds. By default, every tick refreshes. */
  every?: number;
  /** Shows the previous data until the reply for new arguments arrives. */
  keep?: boolean;
}

/** For routes that the console cannot answer from its memory. */
export const SLOW: Options = { every: 5000 };
export const ONCE: Options = { every: Infinity };

/** Counts the user's changes. Each one refreshes everything. */
export const changes = createStore(0);

/** Asking again would not help, and each denial is an entry in the audit log. */
const isFinal = (error?: ApiError) => error?.code === "denied" || error?.code === "invalid";

/** Reads a route and keeps the reply current. Reads nothing while `args` is null. */
export function useApi<R extends Route>(
  route: R,
  args: Args<R> | null,
  { every = 500, keep }: Options = {},
): Resource<Reply<R>> {
  const key = args && JSON.stringify(args);
  const [state, setState] = useState<Resource<Reply<R>> & { key?: string }>({});

  useEffect(() => {
    if (!key) return;
    let newest = 0;
    let due = Infinity;
    const load = async () => {
      const request = ++newest;
      due = Infinity;
      const { data, error } = await call(route, JSON.parse(key));
      if (request !== newest) return;
      if (!isFinal(error)) due = performance.now() + (error ? Math.min(every, 5000) : every);
      const outdated = isFinal(error) || error?.code === "not_found";
      setState((old) => ({ key, error, data: data ?? (old.key === key && !outdated ? old.data : undefined) }));
    };
    load();
    const stopTicks = health.subscribe(() => !document.hidden && performance.now() >= due && load());
    const stopChanges = changes.subscribe(load);
    return () => {
      newest++;
      stopTicks();
      stopChanges();
    };
  }, [route, key, every]);

  const action = SHOWS_ALL[route];
  const lacks = useDenied(action ? `${action} *` : "") ? action : undefined;
  if (state.key === key) return { ...state, lacks };
  return keep && key ? { data: state.data, previous: true, lacks } : {};
}
