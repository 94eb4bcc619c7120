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
import { typeOf } from "./Targets";

const BLANK = {
  name: "",
  stream: "",
  target: "",
  from: "",
  interval: "",
  through: "",
  registry: "",
  backup: "",
  backup_bucket: "",
  bucket: "",
  prefix: "",
  compression: "",
  partition: "",
  columns: "",
  table: "",
  index: "",
  unique_keys: "",
  metadata: "",
  partition_by: "",
};
type Values = typeof BLANK;
type FormProps = { form: Form<keyof Values> };

const COMPRESSIONS = { "": "Default", none: "None", gzip: "gzip", zstd: "zstd", snappy: "Snappy", zip: "ZIP" };

const storesObjects = (type: string) => type === "folder" || type === "s3";
const hasKeys = (type: string) => type === "postgres" || type === "iceberg";

/** The field that names the place within a target of each type. */
const PLACES: Record<string, ["bucket" | "table" | "index", string]> = {
  s3: ["bucket", "Bucket"],
  postgres: ["table", "Table"],
  redshift: ["table", "Table"],
  iceberg: ["table", "Namespace.table"],
  search: ["index", "Index"],
};

/** Only the values that a target of this type takes. */
function argsOf(type: string, values: Values) {
  const {
    name,
    stream,
    from,
    interval,
    target,
    through,
    prefix,
    compression,
    partition,
    columns,
    backup,
    backup_bucket,
  } = values;
  const place = PLACES[type]?.[0];
  return {
    name,
    stream,
    ...(type === "function" ? { invoke: target } : { target, through, registry: values.registry }),
    ...(place && { [place]: values[place] }),
    ...(storesObjects(type) ? { prefix, compression, partition, columns } : { backup, backup_bucket }),
    ...(hasKeys(type) && { columns, unique_keys: values.unique_keys, metadata: values.metadata }),
    ...(type === "iceberg" && { partition_by: values.partition_by }),
    from,
    interval,
  };
}

function ObjectName({ values }: { values: Values }) {
  const { name, stream, prefix, compression, partition, columns } = useDebounced(values, 400);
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

function ObjectFields({ form: { bind } }: FormProps) {
  return (
    <>
      <div className="fields">
        <Field label="Prefix" {...bind("prefix")} />
        <Field label="Compression" options={COMPRESSIONS} {...bind("compression")} />
      </div>
      <Field label="Partition by" placeholder="KEY=PATH,…" {...bind("partition")} />
      <Field label="Parquet columns" placeholder="NAME TYPE, …" {...bind("columns")} />
    </>
  );
}

function TableFields({ form: { bind }, type }: FormProps & { type: string }) {
  const iceberg = type === "iceberg";
  return (
    <>
      <Field
        label="Columns"
        placeholder="NAME TYPE, …"
        hint={iceberg ? "Of a new table. Inferred from the records if empty" : undefined}
        {...bind("columns")}
      />
      <div className="fields">
        <Field
          label="Unique keys"
          placeholder="none"
          hint="Records replace and delete rows by these columns"
          {...bind("unique_keys")}
        />
        {iceberg && <Field label="Partition by" placeholder="day(ts), region" {...bind("partition_by")} />}
      </div>
      <Field
        label="Metadata columns"
        placeholder="id=key, sent=create-time"
        hint="Columns from each record's key, headers, create time or offset"
        {...bind("metadata")}
      />
    </>
  );
}

function Fields({ form, type, targets }: FormProps & { type: string; targets: Target[] }) {
  const { bind } = form;
  const named = (wanted: (type: string) => boolean) =>
    targets.filter((target) => wanted(typeOf(target))).map(({ name }) => name);
  const place = PLACES[type];
  return (
    <>
      <Field label="Name" required {...bind("name")} />
      <div className="fields">
        <StreamField required {...bind("stream")} />
        <Field label="Target" required suggestions={named((other) => other !== "registry")} {...bind("target")} />
        {place && <Field label={place[1]} required {...bind(place[0])} />}
      </div>
      {hasKeys(type) && <TableFields form={form} type={type} />}
      <div className="fields">
        <Field label="Start at" placeholder="trim-horizon" title={POSITION_HINT} {...bind("from")} />
        <Field label="Buffer for at most" placeholder="1m" {...bind("interval")} />
      </div>
      <details className="more">
        <summary>More settings</summary>
        <div className="stack">
          {type !== "function" && (
            <Field
              label="Transform with a function"
              placeholder="none"
              suggestions={named((other) => other === "function")}
              {...bind("through")}
            />
          )}
          {type !== "function" && (
            <Field
              label="Decode with a schema registry"
              placeholder="none"
              suggestions={named((other) => other === "registry")}
              {...bind("registry")}
            />
          )}
          {storesObjects(type) ? (
            <ObjectFields form={form} />
          ) : (
            <div className="fields">
              <Field label="Target for rejected records" suggestions={named(storesObjects)} {...bind("backup")} />
              <Field label="Its bucket" {...bind("backup_bucket")} />
            </div>
          )}
        </div>
      </details>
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
      args={(values) => argsOf(typeFor(values), { ...values, from: clock.absolute(values.from) })}
      check={() => (targets?.length === 0 ? "Create a target first." : undefined)}
      onDone={({ name }) => navigate(pageOf("delivery", name))}
    >
      {(form) => <Fields form={form} type={typeFor(form.values)} targets={targets ?? []} />}
    </Action>
  );
}
