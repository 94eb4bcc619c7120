/** The options of deliveries in forms. */
import { deliveryOptions, type SettingRow, type Target } from "@/api/types";
import type { Form } from "@/ui/Field";
import { parameterOf, SettingField } from "@/ui/Setting";
import { typeOf } from "./Targets";

export type Values = Record<string, string>;

export const storesObjects = (type: string) => type === "folder" || type === "s3";

/** These have fields of their own, cannot change, or are second names. */
const ELSEWHERE = ["stream", "queue", "target", "invoke", "from", "index"];

/** The rows that apply to a type of target, or to "function_from_queue". */
export const optionsOf = (type: string) =>
  deliveryOptions.filter(({ name, to }) => to.includes(type) && !ELSEWHERE.includes(name));

/** The values that are not empty, as parameters. */
export function parametersOf(rows: SettingRow[], values: Values) {
  const typed = ({ type }: SettingRow, text: string) => {
    if (type === "FLAG") return true;
    return type === "NUMBER" && Number.isFinite(Number(text)) ? Number(text) : text;
  };
  return Object.fromEntries(
    rows.filter(({ name }) => values[name]).map((row) => [parameterOf(row), typed(row, values[row.name] ?? "")]),
  );
}

/** Which targets an option can name. */
const NAMES: Record<string, (type: string) => boolean> = {
  through: (type) => type === "function",
  registry: (type) => type === "registry",
  backup: storesObjects,
};

/** What most deliveries need is shown at once. */
function isMain({ name }: SettingRow, type: string) {
  if (name === "bucket") return type === "s3";
  if (name === "columns") return !storesObjects(type);
  return ["table", "into", "unique-keys", "interval"].includes(name);
}

export function OptionFields({ form, type, targets }: { form: Form<string>; type: string; targets: Target[] }) {
  const fields = (main: boolean) =>
    optionsOf(type)
      .filter((row) => isMain(row, type) === main)
      .map((row) => {
        const fits = NAMES[row.name];
        const names = fits && targets.filter((target) => fits(typeOf(target))).map(({ name }) => name);
        return <SettingField key={row.name} row={row} suggestions={names} {...form.bind(row.name)} />;
      });
  return (
    <>
      {fields(true)}
      <details className="more">
        <summary>More settings</summary>
        <div className="stack">{fields(false)}</div>
      </details>
    </>
  );
}

/** A value for every option: the given one, or "". */
export const valuesOf = (given: Values): Values => ({
  ...Object.fromEntries(deliveryOptions.map(({ name }) => [name, ""])),
  ...given,
});
