import { type Maybe, UNKNOWN } from "@/lib/format";
import { ago, useClock, useNow } from "@/lib/time";

/** "4 min ago", with the exact time on pointing. */
export function Ago({ ms }: { ms: Maybe<number> }) {
  const clock = useClock();
  const now = useNow();
  return ms ? <time title={clock.exact(ms)}>{ago(ms, now)}</time> : <>{UNKNOWN}</>;
}

export function Time({ ms, to = "second" }: { ms: Maybe<number>; to?: "date" | "minute" | "second" | "millisecond" | "exact" }) {
  const clock = useClock();
  return ms ? <time title={clock.exact(ms)}>{clock[to](ms)}</time> : <>{UNKNOWN}</>;
}
