import type { Usage, UsageAmounts, UsageRow } from "@/api/types";
import { useApi } from "@/api/useApi";
import { bytes, count, decimal, type Format, isKnown, sum, UNKNOWN } from "@/lib/format";
import { here, useParam } from "@/lib/router";
import { list } from "@/lib/text";
import { DAY, HOUR, serverNow } from "@/lib/time";
import { Chart } from "@/ui/Chart";
import { Field, Filter } from "@/ui/Field";
import { Card, Empty, Page } from "@/ui/Layout";
import { Loaded } from "@/ui/Loaded";
import { Notice } from "@/ui/Status";
import { type Column, Table } from "@/ui/Table";
import { Time } from "@/ui/Time";
import { Quotas } from "./Quotas";

interface Measure {
  key: keyof UsageAmounts;
  title: string;
  format: Format;
}

const money: Format = (value) => (isKnown(value) && value >= 1 ? value.toFixed(2) : decimal(value));
const byteHours: Format = (value) => (isKnown(value) ? `${bytes(value)}·h` : UNKNOWN);

const MEASURES: Measure[] = [
  { key: "cost", title: "Cost", format: money },
  { key: "shard_hours", title: "Shard hours", format: decimal },
  { key: "put_bytes", title: "Put", format: bytes },
  { key: "put_records", title: "Records", format: count },
  { key: "read_bytes", title: "Read", format: bytes },
  { key: "stored_byte_hours", title: "Stored", format: byteHours },
  { key: "requests", title: "Requests", format: count },
  { key: "delivered_bytes", title: "Delivered", format: bytes },
  { key: "converted_bytes", title: "Converted", format: bytes },
  { key: "task_hours", title: "Task hours", format: decimal },
  { key: "payload_units", title: "Payload units", format: count },
  { key: "consumer_shard_hours", title: "Consumer hours", format: decimal },
  { key: "on_demand_hours", title: "On-demand hours", format: decimal },
  { key: "notifications", title: "Notifications", format: count },
  { key: "http_notifications", title: "By HTTP", format: count },
  { key: "notified_bytes", title: "Notified", format: bytes },
];

/** Each request makes the controllers store what they have gathered. */
const RARELY = { every: 60_000 };
const NO_TEAM = "(none)";
const RECENT = { "24h": "Last 24 hours", "7d": "Last 7 days" };

function periods(): Record<string, string> {
  const now = new Date(serverNow());
  const months = Array.from({ length: 12 }, (_, back) =>
    new Date(Date.UTC(now.getUTCFullYear(), now.getUTCMonth() - back - 1)).toISOString().slice(0, 7),
  );
  return { ...RECENT, this: "This month", ...Object.fromEntries(months.map((month) => [month, month])) };
}

/** Those that have anything to show. */
function measuresOf({ total, currency }: Usage): Measure[] {
  return MEASURES.filter(({ key }) => (key === "cost" ? isKnown(total.cost) : total[key])).map((measure) =>
    measure.key === "cost" && currency ? { ...measure, title: `Cost in ${currency}` } : measure,
  );
}

const totalOf = (rows: UsageRow[], key: Measure["key"]) => sum(rows.map((row) => row[key]));

function Charts({ usage, step }: { usage: Usage; step: number }) {
  const first = Math.floor(Math.max(usage.from_ms, usage.recorded_from_ms) / step) * step;
  const end = Math.min(usage.until_ms, serverNow());
  const times = Array.from({ length: Math.max(Math.ceil((end - first) / step), 2) }, (_, i) => first + i * step);
  const steps = times.map((time) => usage.rows.filter(({ from_ms }) => from_ms >= time && from_ms < time + step));
  return (
    <div className="columns">
      {measuresOf(usage).map(({ key, title, format }) => {
        const values = steps.map((rows, i) => (first + i * step < end ? totalOf(rows, key) : null));
        return (
          <Chart
            key={key}
            title={`${title} per ${step === DAY ? "day" : "hour"}`}
            times={times}
            series={[{ label: "", color: "accent", values }]}
            format={format}
          />
        );
      })}
    </div>
  );
}

/** The rows of one team or resource. */
interface Group {
  name: string;
  rows: UsageRow[];
}

const amountColumns = (usage: Usage): Column<Group>[] =>
  measuresOf(usage).map(({ key, title, format }) => ({
    title,
    width: 100,
    kind: "number",
    minor: key === "put_records",
    cell: ({ rows }) => format(totalOf(rows, key)),
  }));

/** The most expensive first, or without prices those that have put most. */
function largestFirst(groups: Group[]): Group[] {
  const size = ({ rows }: Group) => totalOf(rows, "cost") ?? totalOf(rows, "put_bytes") ?? 0;
  return groups.sort((a, b) => size(b) - size(a));
}

const teamOf = ({ team }: UsageRow) => team ?? NO_TEAM;

function Teams({ usage }: { usage: Usage }) {
  const groups = [...new Set(usage.rows.map(teamOf))].map((name) => ({
    name,
    rows: usage.rows.filter((row) => teamOf(row) === name),
  }));
  return (
    <Card title="Teams" flush>
      <Table
        label="Teams"
        columns={[{ title: "Team", cell: ({ name }) => name }, ...amountColumns(usage)]}
        rows={largestFirst(groups)}
        id={({ name }) => name}
        to={({ name }) => here(name === NO_TEAM ? { q: name } : { team: name })}
        dense
      />
    </Card>
  );
}

function Resources({ usage, filter }: { usage: Usage; filter: string }) {
  const groups = usage.rows
    .map((row) => ({ name: `${row.kind}/${row.name}`, rows: [row] }))
    .filter(({ name, rows }) => name.includes(filter) || rows.map(teamOf).includes(filter));
  const team = ({ rows }: Group) => rows.map(teamOf).join();
  return (
    <Table
      label="Resources"
      columns={[
        { title: "Resource", cell: ({ name }) => name },
        { title: "Team", width: 120, cell: team },
        ...amountColumns(usage),
      ]}
      rows={largestFirst(groups)}
      id={(group) => `${group.name} ${team(group)}`}
      empty={<Empty title="No resource matches." />}
      dense
    />
  );
}

function Gaps({ usage: { from_ms, recorded_from_ms, unpriced } }: { usage: Usage }) {
  const isShort = recorded_from_ms > from_ms;
  if (!isShort && !unpriced.length) return null;
  return (
    <Notice tone="info">
      {isShort && (
        <p>
          Usage before <Time ms={recorded_from_ms} /> is not recorded.
        </p>
      )}
      {unpriced.length > 0 && <p>The costs leave out usage that has no price: {list(unpriced)}.</p>}
    </Notice>
  );
}

export function UsagePage() {
  const [period, setPeriod] = useParam("period", "this");
  const [team, setTeam] = useParam("team");
  const [q, setQ] = useParam("q");
  const isRecent = period in RECENT;
  const span = isRecent ? { from: period } : { month: period };
  const steps = useApi("GET /usage", { ...span, team, by: "team", every: isRecent ? "hour" : "day" }, RARELY);
  const resources = useApi("GET /usage", { ...span, team }, RARELY);
  const teams = [team, ...(steps.data?.rows.map((row) => row.team ?? "") ?? [])].filter(Boolean).sort();
  const teamOptions = { "": "All teams", ...Object.fromEntries(teams.map((name) => [name, name])) };
  return (
    <Page title="Usage" summary="Days and months are in UTC.">
      <div className="toolbar">
        <Field label="Period" options={periods()} value={period} onChange={setPeriod} />
        <Field label="Team" options={teamOptions} value={team} onChange={setTeam} />
      </div>
      <Quotas team={team} />
      <Loaded of={steps}>
        {(usage) => (
          <>
            <Gaps usage={usage} />
            {usage.rows.length ? (
              <>
                <Teams usage={usage} />
                <Charts usage={usage} step={isRecent ? HOUR : DAY} />
                <Card title="Resources" aside={<Filter label="Filter resources" value={q} onChange={setQ} />} flush>
                  <Loaded of={resources}>{(data) => <Resources usage={data} filter={q} />}</Loaded>
                </Card>
              </>
            ) : (
              <Card>
                <Empty icon="usage" title="Nothing was used in this period." />
              </Card>
            )}
          </>
        )}
      </Loaded>
    </Page>
  );
}
