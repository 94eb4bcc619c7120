/** Typed requests to the routes of api.def. */
import { type Query, withQuery } from "@/lib/router";
import { createStore } from "@/lib/store";
import { noteServerTime } from "@/lib/time";
import { isOperand } from "./command";
import type { ApiError, Routes, Session } from "./types";

export type Route = keyof Routes;
/** The :names of the path and the parameters, in one object. An empty string leaves an option out, except `data`. */
export type Args<R extends Route> = Routes[R]["path"] & Routes[R]["params"];
export type Reply<R extends Route> = Routes[R]["reply"];
export type Result<R extends Route> = { data: Reply<R>; error?: undefined } | { data?: undefined; error: ApiError };

/** The last session. It outlives its end, so that the page can stay behind the sign-in form. */
export const session = createStore<Session | null>(null);
export const sessionEnded = createStore(false);

export function localError(code: ApiError["code"], message: string): ApiError {
  return { code, message, what_to_do: null, needs: null };
}

export const UNREACHABLE = localError("unavailable", "The console does not respond.");
const LOST = localError("uncertain", "The connection to the console was lost.");
const TOO_LARGE = localError("invalid", "The request is too large for the console, or for a proxy in front of it.");

function prepare(route: Route, args: object) {
  const [method, pattern = ""] = route.split(" ");
  const values = new Map(
    Object.entries(args).filter(([name, value]) => value !== "" || name === "data" || isOperand(route, name)),
  );
  const pathname = pattern.replace(/:(\w+)/g, (_, name) => {
    const value = values.get(name);
    values.delete(name);
    return encodeURIComponent(value);
  });
  const params: Query = Object.fromEntries(values);
  const url = `/api/v1${pathname}`;
  return method === "GET" ? { method, url: withQuery(url, params) } : { method, url, body: JSON.stringify(params) };
}

export const urlOf = <R extends Route>(route: R, args: Args<R>) => prepare(route, args).url;

/** Never rejects. */
export async function call<R extends Route>(route: R, args: Args<R>): Promise<Result<R>> {
  const { method, url, body } = prepare(route, args);
  const sentIn = session.get();
  const headers = body ? { "Content-Type": "application/json", "X-Weir-Csrf": sentIn?.csrf ?? "" } : undefined;
  const changesNothing = method === "GET" || route === "POST /session" || route === "POST /sso";
  const noReply = { error: changesNothing ? UNREACHABLE : LOST };
  try {
    const response = await fetch(url, { method, headers, body });
    if (response.status === 413) return { error: TOO_LARGE };
    const reply = response.status === 204 ? {} : await response.json();
    noteServerTime(response.headers.get("Date"));
    if (response.status === 401 && route !== "POST /session" && sentIn === session.get()) sessionEnded.set(true);
    if (response.ok) return { data: reply };
    return reply.code && reply.message ? { error: reply } : noReply;
  } catch {
    return noReply;
  }
}

/** As call(), but rejects with the error's message. */
export async function read<R extends Route>(route: R, args: Args<R>): Promise<Reply<R>> {
  const result = await call(route, args);
  if (result.error) throw new Error(result.error.message);
  return result.data;
}

export function beginSession(next: Session) {
  session.set(next);
  sessionEnded.set(false);
}

/** Adopts the session of the cookie, which another tab may have renewed. */
export async function resumeSession(): Promise<boolean> {
  const { data } = await call("GET /session", { optional: true });
  if (data?.user) beginSession(data);
  else if (data) sessionEnded.set(true);
  return Boolean(data?.user);
}
