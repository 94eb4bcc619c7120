/** Numbers for people. Every formatter shows an unknown value as a dash, never as 0. */
export type Maybe<T> = T | null | undefined;
export type Format = (value: Maybe<number>) => string;

export const UNKNOWN = "–";

const known =
  (format: (value: number) => string): Format =>
  (value) =>
    typeof value === "number" && Number.isFinite(value) ? format(value) : UNKNOWN;

// Without Intl.NumberFormat, whose first use loads locale data and so delays the first page.
function whole(value: number): string {
  const digits = String(BigInt(Math.round(Math.abs(value))));
  return `${value <= -0.5 ? "-" : ""}${digits.replace(/\B(?=(\d{3})+$)/g, ",")}`;
}

function significant(value: number): string {
  const exponent = Number(value.toExponential(2).split("e")[1]);
  const text = value.toFixed(Math.min(Math.max(2 - exponent, 0), 20));
  return text.includes(".") ? text.replace(/\.?0+$/, "") : text;
}

export const count = known(whole);

/** Goes before a count. */
export function mark(isUpperBound?: boolean, isEstimate?: boolean) {
  if (isEstimate) return "~";
  return isUpperBound ? "≤" : "";
}

/** Three significant digits, but every digit before the point. */
export const decimal = known((value) => (Math.abs(value) >= 100 ? whole : significant)(value));

export const bytes = known((value) => {
  const units = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];
  const power = Math.min(Math.floor(Math.log2(Math.max(value, 1)) / 10), units.length - 1);
  const scaled = value / 1024 ** power;
  const round = scaled >= 100 || Number.isInteger(scaled * 2);
  return `${round ? decimal(scaled) : scaled.toPrecision(3)} ${units[power]}`;
});

export const byteRate = known((value) => `${bytes(value)}/s`);
export const rate = known((value) => `${decimal(value)}/s`);

/** Of a share between 0 and 1. */
export const percent = known((share) => (share > 0 && share < 0.005 ? "<1%" : `${count(share * 100)}%`));

/** Of milliseconds. */
export const duration = known((ms) => {
  if (ms > 0 && ms < 999.5) return `${decimal(ms)} ms`;
  if (ms < 9_950) return `${decimal(Math.round(ms / 100) / 10)} s`;
  const split = (total: number, base: number, large: string, small: string) =>
    `${count(Math.floor(total / base))} ${large}${total % base ? ` ${total % base} ${small}` : ""}`;
  const seconds = Math.round(ms / 1000);
  const minutes = Math.round(seconds / 60);
  if (seconds < 60) return `${seconds} s`;
  if (minutes < 10) return split(seconds, 60, "min", "s");
  if (minutes < 60) return `${minutes} min`;
  if (minutes < 48 * 60) return split(minutes, 60, "h", "min");
  return split(Math.round(minutes / 60), 24, "d", "h");
});

/** Of milliseconds that are a lower bound, as the lags are that the controller estimates. */
export const atLeast = known((ms) => `${ms > 0 ? "≥" : ""}${duration(ms)}`);

export function plural(value: Maybe<number>, one: string, many = `${one}s`): string {
  return `${count(value)} ${value === 1 ? one : many}`;
}

/** A sum with an unknown term is unknown. */
export function sum(values: Maybe<number>[]): number | null {
  return values.every(isKnown) ? values.reduce((total, value) => total + value, 0) : null;
}

export function isKnown<T>(value: Maybe<T>): value is T {
  return value !== null && value !== undefined;
}
