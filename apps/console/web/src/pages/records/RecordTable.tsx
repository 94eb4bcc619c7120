import { memo } from "react";
import type { RecordRow } from "@/api/types";
import { decode, fromBase64, hex } from "@/lib/bytes";
import { bytes } from "@/lib/format";
import { here, useParam } from "@/lib/router";
import { visible } from "@/lib/text";
import { serverNow, useClock } from "@/lib/time";
import { type Column, Table } from "@/ui/Table";
import { recordId } from "./useRecords";

const PREVIEW_BYTES = 256;

const Preview = memo(({ record }: { record: RecordRow }) => {
  const data = fromBase64(record.preview_base64);
  const text = record.decoded_preview ?? decode(data, data.length >= PREVIEW_BYTES);
  const tags = [
    record.gzip && "gzip",
    record.decoded_preview && "decoded",
    text === null && "binary",
    text === "" && (record.tombstone ? "tombstone" : "empty"),
  ].filter(Boolean);
  return (
    <>
      {tags.length > 0 && <span className="tag">{tags.join(", ")}</span>}
      {text === null ? hex(data) : visible(text)}
    </>
  );
});

const IN_STREAM: Column<RecordRow>[] = [
  { title: "Shard", width: 56, kind: "number", minor: true, cell: (record) => record.shard },
];

const IN_TOPIC: Column<RecordRow>[] = [
  { title: "Partition", width: 80, kind: "number", minor: true, cell: (record) => String(record.partition ?? "") },
  { title: "Offset", width: 104, kind: "number", minor: true, cell: (record) => String(record.partition_offset ?? "") },
];

const COLUMNS: Column<RecordRow>[] = [
  {
    title: "Key",
    width: 168,
    kind: "data",
    minor: true,
    cell: (record) => record.decoded_key ?? record.key_preview ?? record.partition_key,
  },
  { title: "Size", width: 80, kind: "number", minor: true, cell: (record) => bytes(record.size) },
];

/** The chosen fields take the place of the data. */
function dataColumns(first?: RecordRow): Column<RecordRow>[] {
  if (!first?.fields) return [{ title: "Data", kind: "data", cell: (record) => <Preview record={record} /> }];
  return first.fields.map(({ path }, i) => ({
    title: path,
    kind: "data",
    cell: (record) => record.fields?.[i]?.value ?? <span className="tag">none</span>,
  }));
}

export const RecordTable = memo(({ records, isTopic }: { records: RecordRow[]; isTopic: boolean }) => {
  const clock = useClock();
  const [selected] = useParam("record");
  const today = [records[0], records.at(-1)].every(
    (record) => record && clock.date(record.arrival_ms) === clock.date(serverNow()),
  );
  const time: Column<RecordRow> = {
    title: "Time",
    width: today ? 120 : 164,
    cell: (record) => <time>{clock.millisecond(record.arrival_ms)}</time>,
  };
  return (
    <Table
      label="Records"
      columns={[time, ...(isTopic ? IN_TOPIC : IN_STREAM), ...COLUMNS, ...dataColumns(records[0])]}
      rows={records}
      id={recordId}
      selected={selected}
      to={(record) => here({ record: recordId(record) })}
    />
  );
});
