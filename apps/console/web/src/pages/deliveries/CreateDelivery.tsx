import { pageOf } from "@/api/subjects";
import type { Target } from "@/api/types";
import { ONCE, useApi } from "@/api/useApi";
import { useDebounced } from "@/lib/hooks";
import { navigate } from "@/lib/router";
import { sentence, visible } from "@/lib/text";
import { useClock } from "@/lib/time";
import { StreamField } from "@/pages/streams/StreamField";
import { Action, POSITION_HINT } from "@/ui/Action";
import { Field, type Form } from "@/ui/Field";
import { Notice } from "@/ui/Status";
import { OptionFields, optionsOf, parametersOf, storesObjects, type Values, valuesOf } from "./Options";
import { typeOf } from "./Targets";

const BLANK = valuesOf({ name: "" });

/** Only the values that a target of this type takes. */
function argsOf(type: string, values: Values) {
  const { name = "", stream, from, target } = values;
  const destination = type === "function" ? { invoke: target } : { target };
  return { name, stream, ...destination, ...parametersOf(optionsOf(type), values), from };
}

function ObjectName({ values }: { values: Values }) {
  const { name = "", stream = "", prefix, compression, partition, columns } = useDebounced(values, 400);
  const exists = useApi("GET /streams", { q: stream }, ONCE).data?.streams.some((row) => row.name === stream);
  const args = { name, stream, prefix, compression, partition, columns_as: columns && "parquet" };
  const { data, error } = useApi("GET /streams/:stream/object-name", name && exists ? args : null, {
    ...ONCE,
    keep: true,
  });
  if (error) return <Notice tone="warning">{sentence(error.message)}</Notice>;
  return data ? (
    <Notice tone="info">
      <p>
        {data.from_record ? "The newest record" : "A record"} would go to <code>{visible(data.object)}</code>
      </p>
    </Notice>
  ) : null;
}

function Fields({ form, type, targets }: { form: Form<string>; type: string; targets: Target[] }) {
  const { bind } = form;
  const names = targets.filter((target) => typeOf(target) !== "registry").map(({ name }) => name);
  return (
    <>
      <Field label="Name" required {...bind("name")} />
      <div className="fields">
        <StreamField required {...bind("stream")} />
        <Field label="Target" required suggestions={names} {...bind("target")} />
        <Field label="Start at" placeholder="trim-horizon" title={POSITION_HINT} {...bind("from")} />
      </div>
      <OptionFields form={form} type={type} targets={targets} />
      {storesObjects(type) && <ObjectName values={form.values} />}
    </>
  );
}

export function CreateDelivery({ targets }: { targets?: Target[] }) {
  const clock = useClock();
  const typeFor = ({ target }: Values) => targets?.find(({ name }) => name === target)?.target.type ?? "folder";
  return (
    <Action
      label="Create delivery"
      kind="primary"
      icon="plus"
      route="POST /deliveries"
      initial={BLANK}
      args={(values) => argsOf(typeFor(values), { ...values, from: clock.absolute(values.from ?? "") })}
      check={() => (targets?.length === 0 ? "Create a target first." : undefined)}
      onDone={({ name = "" }) => navigate(pageOf("delivery", name))}
    >
      {(form) => <Fields form={form} type={typeFor(form.values)} targets={targets ?? []} />}
    </Action>
  );
}
