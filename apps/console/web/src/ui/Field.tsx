import { type ChangeEvent, type InputHTMLAttributes, useId, useRef, useState } from "react";
import { useShortcut } from "@/lib/hooks";
import { visible } from "@/lib/text";
import { Icon } from "./Icon";

export interface Binding {
  value: string;
  onChange(value: string): void;
  /** By this, an error finds the label of its field. */
  "data-name"?: string;
}

export interface Form<Name extends string> {
  values: Record<Name, string>;
  /** Random, and new after every change. */
  id: string;
  /** The props that connect a Field to a value. */
  bind(name: Name): Binding;
}

function withId<T>(values: T) {
  return { values, id: crypto.getRandomValues(new Uint32Array(3)).join("-") };
}

export function useForm<Name extends string>(initial: Record<Name, string>): Form<Name> {
  const [state, setState] = useState(() => withId(initial));
  return {
    ...state,
    bind: (name) => ({
      value: state.values[name],
      "data-name": name,
      onChange: (value) => setState(({ values }) => withId({ ...values, [name]: value })),
    }),
  };
}

interface FieldProps extends Binding, Omit<InputHTMLAttributes<HTMLElement>, keyof Binding> {
  label: string;
  hint?: string;
  /** Makes it a choice: values, or labels by value. */
  options?: string[] | Record<string, string>;
  /** Offered while the user types. */
  suggestions?: string[];
  /** Makes it a text area. */
  rows?: number;
}

export function Field({ label, hint, options, suggestions, rows, onChange, ...rest }: FieldProps) {
  const id = useId();
  const control = {
    id,
    autoComplete: "off",
    spellCheck: false,
    "aria-describedby": hint && `${id}hint`,
    onChange: (event: ChangeEvent<{ value: string }>) => onChange(event.target.value),
    ...rest,
  };
  return (
    <div className="field">
      <label htmlFor={id}>{label}</label>
      {options && (
        <select {...control}>
          <Options options={options} />
        </select>
      )}
      {rows && <textarea rows={rows} {...control} />}
      {!options && !rows && <input list={suggestions && `${id}list`} {...control} />}
      {suggestions && (
        <datalist id={`${id}list`}>
          <Options options={suggestions} />
        </datalist>
      )}
      {hint && <small id={`${id}hint`}>{hint}</small>}
    </div>
  );
}

function Options({ options }: { options: string[] | Record<string, string> }) {
  const entries = Array.isArray(options) ? options.map((value) => [value, value] as const) : Object.entries(options);
  return (
    <>
      {entries.map(([value, label]) => (
        <option key={value} value={value}>
          {visible(label)}
        </option>
      ))}
    </>
  );
}

/** The page's filter. The key "/" moves the focus to it. */
export function Filter({ label, value, onChange }: Binding & { label: string }) {
  const input = useRef<HTMLInputElement>(null);
  useShortcut("/", () => input.current?.focus());
  return (
    <div className="filter">
      <Icon name="search" />
      <input
        ref={input}
        aria-label={label}
        placeholder={label}
        spellCheck={false}
        value={value}
        onChange={(event) => onChange(event.target.value)}
      />
      <kbd>/</kbd>
    </div>
  );
}
