import { useMemo } from "react";
import type { ShardRow } from "@/api/types";
import { byteRate, duration, percent, rate } from "@/lib/format";
import { here, useParam } from "@/lib/router";
import { humanize } from "@/lib/text";
import { Meter } from "@/ui/Figure";
import { Status } from "@/ui/Status";
import { type Column, Table } from "@/ui/Table";
import { shareOf } from "./lineage";
import { heat } from "./measures";
import { rangePercent } from "./ShardPicture";

export function ShardState({ shard: { open, leader, load, state } }: { shard: ShardRow }) {
  const tone = heat(load);
  if (!open) return <Status tone="idle">Closed</Status>;
  if (!leader) return <Status tone="problem">No leader</Status>;
  if (tone) return <Status tone={tone}>{tone === "problem" ? "At its limit" : "Hot"}</Status>;
  return /^(active|open)$/i.test(state) ? (
    <Status tone="good">Open</Status>
  ) : (
    <Status tone="busy">{humanize(state)}</Status>
  );
}

function range(shard: ShardRow): string {
  const left = shareOf(shard.hash_first);
  const right = shareOf(shard.hash_last);
  return `${rangePercent(left, right - left)} – ${rangePercent(right, right - left)}`;
}

const RANGE: Column<ShardRow> = { title: "Hash range", width: 152, sort: "hash_first", minor: true, cell: range };
const PARTITION: Column<ShardRow> = {
  title: "Partition",
  width: 104,
  sort: "partition",
  cell: (row) => String(row.partition ?? ""),
};

const columnsOf = (isTopic: boolean): Column<ShardRow>[] => [
  { title: "Shard", width: 68, sort: "shard", cell: (row) => row.shard },
  { title: "State", width: 112, cell: (row) => <ShardState shard={row} /> },
  isTopic ? PARTITION : RANGE,
  { title: "Parents", width: 80, minor: true, cell: (row) => row.parents.join(", ") },
  { title: "Leader", width: 88, minor: true, cell: (row) => row.leader },
  {
    title: "Load",
    kind: "number",
    sort: "load",
    cell: ({ open, load }) =>
      open && (
        <span className="metered">
          <Meter label="Load" share={load} tone={heat(load)} />
          <span>{percent(load)}</span>
        </span>
      ),
  },
  {
    title: "In",
    width: 96,
    kind: "number",
    sort: "in_bytes_per_s",
    cell: (row) => row.open && byteRate(row.in_bytes_per_s),
  },
  {
    title: "Records",
    width: 84,
    kind: "number",
    sort: "in_records_per_s",
    cell: (row) => row.open && rate(row.in_records_per_s),
  },
  { title: "Out", width: 96, kind: "number", sort: "out_bytes_per_s", cell: (row) => byteRate(row.out_bytes_per_s) },
  { title: "Lag", width: 80, kind: "number", sort: "lag_ms", cell: (row) => duration(row.lag_ms) },
];

/** Compares the digits, which is exact and faster than parsing them. */
const byHashKey = ({ hash_first: a }: ShardRow, { hash_first: b }: ShardRow) =>
  a.length - b.length || (a < b ? -1 : Number(a > b));

/** Open shards come first in any order. */
function sorted(shards: ShardRow[], order: string): ShardRow[] {
  const member = order.replace("-", "") as keyof ShardRow;
  const sign = order.startsWith("-") ? -1 : 1;
  const compare =
    member === "hash_first" ? byHashKey : (a: ShardRow, b: ShardRow) => Number(a[member]) - Number(b[member]);
  return [...shards].sort((a, b) => Number(b.open) - Number(a.open) || sign * compare(a, b));
}

export function ShardTable({ shards, selected, isTopic }: { shards: ShardRow[]; selected: string; isTopic: boolean }) {
  const [value, onChange] = useParam("sort", isTopic ? "partition" : "hash_first");
  const rows = useMemo(() => sorted(shards, value), [shards, value]);
  return (
    <Table
      dense
      label="Shards"
      columns={columnsOf(isTopic)}
      rows={rows}
      id={({ shard }) => String(shard)}
      to={({ shard }) => here({ shard })}
      selected={selected}
      order={{ value, onChange }}
    />
  );
}
