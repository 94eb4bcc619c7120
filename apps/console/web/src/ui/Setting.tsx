/** The fields of forms that come from the rows of lib/setting/stream.def and lib/delivery/spec/options.def. */
import type { SettingRow } from "@/api/types";
import { sentence } from "@/lib/text";
import { type Binding, Field } from "./Field";

/** The name of a row as a parameter of the API. */
export const parameterOf = ({ name }: SettingRow) => name.replaceAll("-", "_");

function choicesOf({ type, value }: SettingRow): Record<string, string> | undefined {
  if (type === "FLAG") return { "": "No", true: "Yes" };
  if (type !== "CHOICE") return undefined;
  return { "": "Default", ...Object.fromEntries(value.split("|").map((word) => [word, word])) };
}

interface Props extends Binding {
  row: SettingRow;
  required?: boolean;
  suggestions?: string[];
}

export function SettingField({ row, ...rest }: Props) {
  const words = row.type === "CHOICE" ? [] : row.value.split("|").filter((word) => /^[a-z]+$/.test(word));
  const takes = [row.bounds, ...words].filter(Boolean).join(", or ");
  return (
    <Field
      label={row.label}
      hint={`${sentence(row.help)} ${row.bounds && `From ${takes}.`} ${row.deletes ? "Older records are deleted for good." : ""}`}
      options={choicesOf(row)}
      placeholder={row.fallback || row.value}
      {...rest}
    />
  );
}
