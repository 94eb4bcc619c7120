import { duration } from "./format";
import { createStore, savedStore, useStore } from "./store";

export const MINUTE = 60_000;
export const HOUR = 60 * MINUTE;
export const DAY = 24 * HOUR;

/** "local" or "utc". */
export const timeZone = savedStore("localStorage", "time-zone", "local");

let skew = 0;

/** Ages are measured on the console's clock, since the browser's may be wrong. */
export const serverNow = () => Date.now() + skew;

/** Takes the Date header of a response, whose resolution is a second. */
export function noteServerTime(header: string | null) {
  const difference = Date.parse(header ?? "") - Date.now();
  if (!Number.isNaN(difference)) skew = Math.abs(difference) > 5000 ? difference : 0;
}

const second = createStore(0);
setInterval(() => document.hidden || second.set(second.get() + 1), 1000);

/** Renders the component again every second. */
export function useNow(): number {
  useStore(second);
  return serverNow();
}

export function ago(ms: number, now: number): string {
  const age = Math.abs(now - ms);
  if (age < 3000) return "just now";
  const unit = age >= 2 * DAY ? DAY : ([HOUR, MINUTE].find((length) => age >= length) ?? 1000);
  const length = duration(Math.floor(age / unit) * unit);
  return ms < now ? `${length} ago` : `in ${length}`;
}

function createClock(utc: boolean) {
  const offset = (ms: number) => (utc ? 0 : -new Date(ms).getTimezoneOffset() * MINUTE);
  const full = (ms: number) => (new Date(ms + offset(ms)).toJSON() ?? "").replace("T", " ");
  const date = (ms: number) => full(ms).slice(0, 10);
  const cut = (end: number) => (ms: number) => full(ms).slice(date(ms) === date(serverNow()) ? 11 : 5, end);
  return {
    offset,
    date,
    /** These three add month and day unless it is today. */
    minute: cut(16),
    second: cut(19),
    millisecond: cut(23),
    exact: (ms: number) => `${full(ms).slice(0, 23)}${utc ? " UTC" : ""}`,
    tick: (ms: number, seconds: boolean) => full(ms).slice(11, seconds ? 19 : 16),

    /**
     * Makes "14:00" or "2026-12-23 14:00" absolute, because the console's machine may be in another time zone.
     * Leaves other input, such as "2h" or an impossible date, for the console to read or reject.
     */
    absolute(input: string): string {
      const pattern = /^(\d{4}-\d\d-\d\d|today|yesterday)?[ T]?(?:(\d\d?)(:\d\d(?::\d\d(?:\.\d+)?)?))?$/;
      const [match, day = "today", hour = "0", rest = ":00"] = pattern.exec(input.trim()) ?? [];
      if (!match) return input.trim();
      const wanted = day.includes("-") ? day : date(serverNow() - (day === "today" ? 0 : DAY));
      const ms = Date.parse(`${wanted}T${hour.padStart(2, "0")}${rest}${utc ? "Z" : ""}`);
      return date(ms) === wanted ? new Date(ms).toISOString() : input;
    },

    /** The inverse of absolute(), for input fields. */
    editable(input: string): string {
      const text = /^\d{4}-.*Z$/.test(input) && full(Date.parse(input));
      return text ? text.slice(0, 23).replace(/(:00)?\.000$/, "") : input;
    },
  };
}

export type Clock = ReturnType<typeof createClock>;
const LOCAL = createClock(false);
const UTC = createClock(true);

/** Times of day in the zone that the user chose. */
export const useClock = () => (useStore(timeZone) === "utc" ? UTC : LOCAL);
