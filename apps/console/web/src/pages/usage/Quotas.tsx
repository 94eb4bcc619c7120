import type { Team, TeamQuota } from "@/api/types";
import { useApi } from "@/api/useApi";
import { byteRate, bytes, count, type Format, isKnown } from "@/lib/format";
import { Card } from "@/ui/Layout";
import { Status } from "@/ui/Status";
import { type Column, Table } from "@/ui/Table";

/** From this share of a quota on, health warns. */
const NEARLY_FULL = 0.8;

function Share({ of: { used, quota }, format }: { of: TeamQuota; format: Format }) {
  if (!isKnown(quota)) return <>{format(used)}</>;
  const text = `${format(used)} of ${format(quota)}`;
  if (used < quota * NEARLY_FULL) return <>{text}</>;
  return <Status tone={used >= quota ? "problem" : "warning"}>{text}</Status>;
}

const COLUMNS: Column<Team>[] = [
  { title: "Team", cell: ({ name }) => name },
  { title: "Stored", width: 200, kind: "number", cell: (team) => <Share of={team.stored_bytes} format={bytes} /> },
  { title: "Shards", width: 120, kind: "number", cell: (team) => <Share of={team.shards} format={count} /> },
  {
    title: "Written",
    width: 220,
    kind: "number",
    minor: true,
    cell: (team) => <Share of={team.write_bytes} format={byteRate} />,
  },
  { title: "Rejected writes", width: 130, kind: "number", minor: true, cell: (team) => count(team.rejected_writes) },
];

/** Shows nothing to a user who sees no team. */
export function Quotas({ team }: { team: string }) {
  const { data } = useApi("GET /teams", {}, { every: 10_000 });
  const rows = data?.teams.filter(({ name }) => !team || name === team) ?? [];
  if (!rows.length) return null;
  return (
    <Card title="Quotas" flush>
      <Table label="Quotas" columns={COLUMNS} rows={rows} id={({ name }) => name} dense />
    </Card>
  );
}
