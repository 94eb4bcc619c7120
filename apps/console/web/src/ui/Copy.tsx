import { createElement, useState } from "react";
import { type Maybe, UNKNOWN } from "@/lib/format";
import { visibleLines } from "@/lib/text";
import { IconButton } from "./Button";

export function Copy({ text, what }: { text: string; what: string }) {
  const [outcome, setOutcome] = useState<"copy" | "check" | "warning">("copy");
  const labels = { copy: `Copy ${what}`, check: "Copied", warning: "The browser does not allow copying" };
  const copy = async () => {
    try {
      await navigator.clipboard.writeText(text);
      setOutcome("check");
    } catch {
      setOutcome("warning");
    }
    setTimeout(() => setOutcome("copy"), 1500);
  };
  return <IconButton icon={outcome} label={labels[outcome]} onClick={copy} />;
}

/** A browser would break a line within "--stream-name". */
function withWholeOptions(command: string) {
  const keepWhole = (part: string, i: number) => (i % 2 ? <span>{part}</span> : part);
  return command.split(/(--[a-z-]{1,24})/).map(keepWhole);
}

export function Command({ text, what = "command" }: { text: string; what?: string }) {
  return (
    <div className="command">
      {createElement("code", null, ...withWholeOptions(visibleLines(text)))}
      <Copy text={text} what={what} />
    </div>
  );
}

export const shorten = (id: string) => (id.length > 21 ? `${id.slice(0, 8)}…${id.slice(-12)}` : id);

/** A sequence number or hash key: cut in the middle, copied whole. */
export function LongId({ id, what }: { id: Maybe<string>; what: string }) {
  if (!id) return <>{UNKNOWN}</>;
  return (
    <span className="long-id">
      <code title={id}>{shorten(id)}</code>
      <Copy text={id} what={what} />
    </span>
  );
}
