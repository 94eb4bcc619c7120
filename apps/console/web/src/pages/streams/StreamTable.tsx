import { pageOf } from "@/api/subjects";
import type { StreamRow } from "@/api/types";
import { atLeast, byteRate, bytes, count, rate } from "@/lib/format";
import { humanize, visible } from "@/lib/text";
import type { Binding } from "@/ui/Field";
import { Sparkline } from "@/ui/Figure";
import { Empty } from "@/ui/Layout";
import { Status } from "@/ui/Status";
import { type Column, Table } from "@/ui/Table";
import { Ago } from "@/ui/Time";

export function StreamState({
  stream: { state, throttles_per_s, unavailable_shards: down, shard_count },
}: {
  stream: StreamRow;
}) {
  if (state.toUpperCase() !== "ACTIVE") return <Status tone="busy">{humanize(state)}</Status>;
  if (down) return <Status tone="problem">{down === shard_count ? "Unavailable" : "Partly down"}</Status>;
  return throttles_per_s ? <Status tone="warning">Throttled</Status> : <Status tone="good">Active</Status>;
}

const column = (definition: Column<StreamRow>) => definition;
const number = (title: string, sort: keyof StreamRow, width: number, cell: Column<StreamRow>["cell"]) =>
  column({ title, sort, width, cell, kind: "number" });

export const STREAM_COLUMNS = {
  name: column({ title: "Name", sort: "name", cell: (row) => row.name }),
  state: column({ title: "State", width: 116, cell: (row) => <StreamState stream={row} /> }),
  shards: number("Shards", "shard_count", 72, (row) => count(row.shard_count)),
  trend: column({ title: "Last 5 min", width: 116, minor: true, cell: (row) => <Sparkline values={row.spark} /> }),
  bytesIn: number("In", "in_bytes_per_s", 96, (row) => byteRate(row.in_bytes_per_s)),
  bytesOut: number("Out", "out_bytes_per_s", 96, (row) => byteRate(row.out_bytes_per_s)),
  throttles: { ...number("Throttles", "throttles_per_s", 86, (row) => rate(row.throttles_per_s)), minor: true },
  size: number("Size", "bytes", 88, (row) => bytes(row.bytes)),
  lastWrite: number("Last write", "last_write_ms", 96, (row) => <Ago ms={row.last_write_ms} />),
  consumers: { ...number("Consumers", "consumers", 98, (row) => count(row.consumers)), minor: true },
  lag: number("Lag", "lag_ms", 100, (row) => <span title={visible(row.lag_app ?? "")}>{atLeast(row.lag_ms)}</span>),
};

interface Props {
  streams: StreamRow[];
  columns?: Column<StreamRow>[];
  order?: Binding;
}

export function StreamTable({ streams, columns = Object.values(STREAM_COLUMNS), order }: Props) {
  return (
    <Table
      label="Streams"
      columns={columns}
      rows={streams}
      id={({ name }) => name}
      to={({ name }) => pageOf("stream", name)}
      order={order}
      empty={<Empty title="No stream matches." />}
    />
  );
}
