/** The address holds the whole state of a view, so a link is a saved search. */
import { createStore, useStore } from "./store";

export type Query = Record<string, string | number | boolean | null | undefined>;

const address = createStore(new URL(location.href));
addEventListener("popstate", () => address.set(new URL(location.href)));

export const useAddress = () => useStore(address);

/** A template tag that escapes its values: path`/streams/${name}`. */
export function path(parts: TemplateStringsArray, ...values: (string | number)[]): string {
  return String.raw(parts, ...values.map(encodeURIComponent));
}

/** Appends the members of `query` that are not empty. */
export function withQuery(pathname: string, query: Query): string {
  const present = Object.entries(query).filter(([, value]) => value || value === 0);
  const search = new URLSearchParams(present.map(([name, value]) => [name, String(value)]));
  return present.length ? `${pathname}?${search}` : pathname;
}

export function segments({ pathname }: URL): string[] {
  const parts = pathname.split("/").filter(Boolean);
  try {
    return parts.map(decodeURIComponent);
  } catch {
    return parts;
  }
}

export function navigate(to: string, { replace = false } = {}) {
  const before = location.pathname;
  history[replace ? "replaceState" : "pushState"](null, "", to);
  address.set(new URL(location.href));
  if (location.pathname !== before) scrollTo(0, 0);
}

/** The present address with some parameters changed. */
export function here(changes: Query): string {
  return withQuery(location.pathname, { ...Object.fromEntries(address.get().searchParams), ...changes });
}

export function useParam(name: string, fallback = ""): [string, (value: string) => void] {
  const value = useAddress().searchParams.get(name) ?? fallback;
  return [value, (next) => navigate(here({ [name]: next === fallback ? null : next }), { replace: true })];
}
