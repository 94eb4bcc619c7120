/** The tab's one event stream: a tick after each collection, and the events of tails, searches and queries. */
import { createStore } from "@/lib/store";
import { type Args, call, localError, resumeSession, sessionEnded, urlOf } from "./client";
import type { ApiError, Envelope, Features, Health, LiveEvents } from "./types";

const RETRY_MS = 2000;
const SILENCE_MAX_MS = 10_000;
const HIDDEN_POLL_MS = 30_000;

export const health = createStore<(Envelope & Health) | null>(null);
export const features = createStore<Features | null>(null);
/** The ID of the open stream. */
export const connection = createStore<string | null>(null);
export const offline = createStore(false);

type WatchRoute = `POST /live/:live/${"tails" | "searches" | "queries"}`;
type Handlers = { [Name in "records" | "rows" | "progress" | "end"]?: (event: LiveEvents[Name]) => void };

const watches = new Map<string, Handlers & { route: WatchRoute }>();
let watchCount = 0;
let source: EventSource | undefined;
let timer: number | undefined;
let wanted = false;

export const INTERRUPTED = localError("unavailable", "The connection to the console was interrupted.");

function schedule(step: () => void, ms: number) {
  clearTimeout(timer);
  if (wanted) timer = setTimeout(step, ms);
}

function finish(event: LiveEvents["end"]) {
  const handlers = watches.get(event.watch);
  watches.delete(event.watch);
  handlers?.end?.(event);
}

const fail = (watch: string, error: ApiError) => finish({ watch, reason: "error", cursor: null, error });

function close() {
  clearTimeout(timer);
  source?.close();
  source = undefined;
  connection.set(null);
  for (const name of [...watches.keys()]) fail(name, INTERRUPTED);
}

function onLost() {
  close();
  offline.set(true);
  schedule(async () => ((await resumeSession()) ? open() : source || onLost()), RETRY_MS);
}

async function pollWhileHidden() {
  schedule(pollWhileHidden, HIDDEN_POLL_MS);
  const { data } = await call("GET /health", {});
  offline.set(!data);
  if (data) health.set(data);
}

/** A hidden tab gives up its stream, unless that would end a search or a query. */
function onTick(tick: LiveEvents["tick"]) {
  health.set(tick);
  features.set(tick.features);
  schedule(onLost, SILENCE_MAX_MS);
  if (document.hidden && [...watches.values()].every(({ route }) => route.endsWith("tails"))) {
    close();
    schedule(pollWhileHidden, HIDDEN_POLL_MS);
  }
}

function on<Name extends keyof LiveEvents>(name: Name, handler: (event: LiveEvents[Name]) => void) {
  source?.addEventListener(name, (event) => handler(JSON.parse(event.data)));
}

function open() {
  if (source || !wanted) return;
  source = new EventSource(urlOf("GET /live", {}));
  source.onerror = onLost;
  schedule(onLost, SILENCE_MAX_MS);
  on("hello", ({ live }) => {
    connection.set(live);
    offline.set(false);
  });
  on("tick", onTick);
  on("records", (event) => watches.get(event.watch)?.records?.(event));
  on("rows", (event) => watches.get(event.watch)?.rows?.(event));
  on("progress", (event) => watches.get(event.watch)?.progress?.(event));
  on("end", finish);
  on("bye", () => sessionEnded.set(true));
}

document.addEventListener("visibilitychange", () => document.hidden || open());
addEventListener("pagehide", close);

/** Keeps the stream open until the returned function is called. */
export function connect(): () => void {
  wanted = true;
  open();
  return () => {
    wanted = false;
    close();
  };
}

/** Starts a watch and returns the function that stops it. Unless it is stopped, its last event is `end`. */
export function watch<R extends WatchRoute>(route: R, args: Omit<Args<R>, "live" | "watch">, handlers: Handlers) {
  const names = { live: connection.get() ?? "", watch: `w${++watchCount}` };
  watches.set(names.watch, { ...handlers, route });
  const started = names.live
    ? call(route, { ...(args as Args<R>), ...names })
    : Promise.resolve({ error: INTERRUPTED });
  started.then(({ error }) => error && fail(names.watch, error));
  return () => {
    if (!watches.delete(names.watch)) return;
    started.then(({ error }) => error || void call("DELETE /live/:live/watches/:watch", names));
  };
}
