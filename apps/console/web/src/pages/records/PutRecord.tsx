import { type ChangeEvent, useId } from "react";
import { pageOfRecord } from "@/api/subjects";
import type { RecordPart } from "@/api/types";
import { decode, toBase64 } from "@/lib/bytes";
import { bytes, isKnown } from "@/lib/format";
import { shell } from "@/lib/text";
import { Action } from "@/ui/Action";
import type { ButtonProps } from "@/ui/Button";
import { Field, type Form } from "@/ui/Field";

const RECORD_BYTES_MAX = 10 * 1024 * 1024;
const EDITABLE_BYTES_MAX = 64 * 1024;

/** With a `file` name, the data is in `base64` and has `size` bytes; otherwise it is `text`. */
const BLANK = { key: "", text: "", file: "", base64: "", size: "" };
type Values = typeof BLANK;

/** A text area would change carriage returns, so only other text is offered for editing. */
function valuesOf(key: string, data: Uint8Array): Values {
  const text = data.length <= EDITABLE_BYTES_MAX ? decode(data) : null;
  if (text !== null && !text.includes("\r")) return { ...BLANK, key, text };
  return { ...BLANK, key, file: "record.bin", base64: toBase64(data), size: String(data.length) };
}

/** `weir put` makes a record of each line, so other data needs the AWS CLI. */
function commandFor(stream: string, { key, text, file }: Values): string {
  const print = `printf %s ${shell`${text}`} | `;
  if (!file && !text.includes("\n")) return print + shell`weir put ${stream} --key ${key || "KEY"}`;
  const options = { "stream-name": stream, "partition-key": key || "KEY", data: `fileb://${file || "/dev/stdin"}` };
  return (file ? "" : print) + shell`aws kinesis put-record --endpoint-url "$AWS_ENDPOINT_URL" ${options}`;
}

interface Original {
  record: RecordPart;
  /** Of its data. */
  url: string;
  isTopic: boolean;
}

/** Whether it may have what only Kafka's producers can write, and no command can. */
function isKafkas({ record: { details, partition_key, arrival_ms }, isTopic }: Original): boolean {
  if (isTopic || !details) return isTopic;
  return (
    details.key !== partition_key ||
    details.headers.length > 0 ||
    details.tombstone ||
    details.created_ms !== arrival_ms
  );
}

function Fields({ form: { values, bind }, original }: { form: Form<keyof Values>; original?: Original }) {
  const id = useId();
  const onFileChange = async (event: ChangeEvent<HTMLInputElement>) => {
    const file = event.target.files?.[0];
    const fits = file && file.size <= RECORD_BYTES_MAX;
    bind("base64").onChange(fits ? toBase64(new Uint8Array(await file.arrayBuffer())) : "");
    bind("size").onChange(String(file?.size ?? ""));
    bind("file").onChange(file?.name ?? "");
  };
  return (
    <>
      {original && isKafkas(original) ? (
        <p>It keeps its key, headers and create time. What a Kafka producer wrote also stays in its partition.</p>
      ) : (
        <Field label="Partition key" required hint="Records with the same key stay in order" {...bind("key")} />
      )}
      {values.file ? (
        <p>{bytes(Number(values.size))} of data, byte for byte.</p>
      ) : (
        <Field
          label="Data"
          rows={5}
          hint={original?.record.details?.tombstone ? "Without data, it stays a tombstone" : undefined}
          {...bind("text")}
        />
      )}
      <div className="field">
        <label htmlFor={id}>Or a file</label>
        <input id={id} type="file" onChange={onFileChange} />
      </div>
    </>
  );
}

interface Props extends Pick<ButtonProps, "kind" | "icon"> {
  stream: string;
  label?: string;
  /** A record to fill the form with. */
  original?: Original;
}

export function PutRecord({ stream, label = "Put record", original, ...button }: Props) {
  const loadOriginal =
    original &&
    (async () => {
      const response = await fetch(original.url);
      if (!response.ok) throw new Error((await response.json()).message);
      return valuesOf(original.record.partition_key, new Uint8Array(await response.arrayBuffer()));
    });
  const from = original?.record;
  return (
    <Action
      {...button}
      label={label}
      title={`Put a record into ${stream}`}
      route="POST /streams/:stream/records"
      initial={BLANK}
      load={loadOriginal}
      args={({ key, text, file, base64 }, id) => ({
        stream,
        id,
        shard: from?.shard,
        sequence: from?.sequence_number,
        sub_sequence: from?.sub_sequence ?? undefined,
        partition_key: key === from?.partition_key ? undefined : key,
        ...(file ? { data_base64: base64 } : { data: from?.details?.tombstone && !text ? undefined : text }),
      })}
      command={(values) => (original && isKafkas(original) ? "" : commandFor(stream, values))}
      check={({ size }) => (Number(size) > RECORD_BYTES_MAX ? "A record can have at most 10 MiB." : undefined)}
      receipt={({ shard, partition, sequence_number }) => ({
        text: isKnown(partition) ? `Stored in partition ${partition}.` : `Stored in shard ${shard}.`,
        to: pageOfRecord(stream, shard, sequence_number),
      })}
    >
      {(form) => <Fields form={form} original={original} />}
    </Action>
  );
}
