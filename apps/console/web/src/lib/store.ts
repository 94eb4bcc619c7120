import { useSyncExternalStore } from "react";

/** A value outside React that components can follow with useStore(). */
export interface Store<T> {
  get(): T;
  set(value: T): void;
  subscribe(onChange: () => void): () => void;
}

export function createStore<T>(initial: T): Store<T> {
  let current = initial;
  const listeners = new Set<() => void>();
  return {
    get: () => current,
    set(value) {
      if (value === current) return;
      current = value;
      for (const listener of [...listeners]) listener();
    },
    subscribe(onChange) {
      listeners.add(onChange);
      return () => void listeners.delete(onChange);
    },
  };
}

/** A store that survives a reload, if the browser allows storage. Never for secrets. */
export function savedStore(storage: "localStorage" | "sessionStorage", key: string, initial: string): Store<string> {
  const store = createStore(initial);
  const attempt = (access: (storage: Storage) => void) => {
    try {
      access(window[storage]);
    } catch {
      // Storage is disabled or full: the value lasts as long as the page.
    }
  };
  attempt((saved) => store.set(saved.getItem(key) ?? initial));
  store.subscribe(() => attempt((saved) => saved.setItem(key, store.get())));
  return store;
}

export function useStore<T>(store: Store<T>): T {
  return useSyncExternalStore(store.subscribe, store.get);
}
