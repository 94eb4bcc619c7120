import { type SyntheticEvent, useState } from "react";
import { type Maybe, UNKNOWN } from "@/lib/format";
import { ago, useClock, useNow } from "@/lib/time";
import { type Binding, Field } from "./Field";

/** "4 min ago", with the exact time on pointing. */
export function Ago({ ms }: { ms: Maybe<number> }) {
  const clock = useClock();
  const now = useNow();
  return ms ? <time title={clock.exact(ms)}>{ago(ms, now)}</time> : <span>{UNKNOWN}</span>;
}

export function Time({
  ms,
  to = "second",
}: {
  ms: Maybe<number>;
  to?: "date" | "minute" | "second" | "millisecond" | "exact";
}) {
  const clock = useClock();
  return ms ? <time title={clock.exact(ms)}>{clock[to](ms)}</time> : <span>{UNKNOWN}</span>;
}

const TIME_FORMS = "Use a time such as 2h (ago), 14:00, yesterday or 2026-12-23 14:00.";

/** A point in time. Reports it on Enter or when the focus leaves, in a form that means the same in every zone. */
export function TimeField({ value, onChange, ...rest }: Binding & { label: string; placeholder?: string }) {
  const clock = useClock();
  const [typed, setTyped] = useState<string>();
  const text = typed ?? clock.editable(value);
  const valid = !text.trim() || clock.parse(text) !== undefined;
  const commit = (event: SyntheticEvent) => {
    const input = event.currentTarget as HTMLInputElement;
    input.setCustomValidity(valid ? "" : TIME_FORMS);
    if (event.type === "keydown") input.reportValidity();
    if (!valid || typed === undefined) return;
    onChange(clock.absolute(text));
    setTyped(undefined);
  };
  return (
    <Field
      {...rest}
      value={text}
      title={TIME_FORMS}
      aria-invalid={!valid}
      onChange={setTyped}
      onBlur={commit}
      onKeyDown={(event) => event.key === "Enter" && commit(event)}
    />
  );
}
