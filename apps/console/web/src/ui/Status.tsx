import type { ReactNode } from "react";
import { Icon } from "./Icon";

export type Tone = "good" | "warning" | "problem" | "busy" | "live" | "idle" | "info";

interface Props {
  tone: Tone;
  children: ReactNode;
}

/** A state as a colour, a shape and a word. */
export function Status({ tone, children }: Props) {
  return (
    <span className={`status ${tone}`}>
      <Icon name={tone} size={14} />
      {children}
    </span>
  );
}

export function Notice({ tone, role, children }: Props & { role?: "alert" | "status" }) {
  return (
    <div className={`notice ${tone}`} role={role}>
      <Icon name={tone} />
      <div className="stack tight">{children}</div>
    </div>
  );
}
