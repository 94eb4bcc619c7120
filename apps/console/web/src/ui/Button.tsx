import type { ButtonHTMLAttributes } from "react";
import { classes } from "@/lib/text";
import { Icon, type IconName } from "./Icon";

export interface ButtonProps extends ButtonHTMLAttributes<HTMLButtonElement> {
  kind?: "primary" | "danger" | "quiet";
  icon?: IconName;
}

/** A disabled button stays focusable, so that a keyboard reaches the reason in its title. */
export function Button({ kind, icon, disabled, onClick, className, children, ...rest }: ButtonProps) {
  return (
    <button
      type="button"
      className={classes("button", kind, className)}
      aria-disabled={disabled}
      onClick={disabled ? (event) => event.preventDefault() : onClick}
      {...rest}
    >
      {icon && <Icon name={icon} />}
      {children}
    </button>
  );
}

export function IconButton({ label, ...rest }: ButtonProps & { label: string }) {
  return <Button kind="quiet" className="square" aria-label={label} title={label} {...rest} />;
}

interface SegmentedProps {
  label: string;
  /** Labels by value. */
  options: Record<string, string>;
  value: string;
  onChange(value: string): void;
}

export function Segmented({ label, options, value, onChange }: SegmentedProps) {
  return (
    <fieldset className="segmented" aria-label={label}>
      {Object.entries(options).map(([option, text]) => (
        <button key={option} type="button" aria-pressed={option === value} onClick={() => onChange(option)}>
          {text}
        </button>
      ))}
    </fieldset>
  );
}
