import { useMemo } from "react";
import { pageOf, pageOfRecord } from "@/api/subjects";
import type { Done, Rejected } from "@/api/types";
import { useApi } from "@/api/useApi";
import { fromBase64, utf8 } from "@/lib/bytes";
import { plural } from "@/lib/format";
import { useDebounced } from "@/lib/hooks";
import { here, useAddress, useParam } from "@/lib/router";
import { visible } from "@/lib/text";
import { Action } from "@/ui/Action";
import { Field } from "@/ui/Field";
import { Card, Empty, Facts, Page } from "@/ui/Layout";
import { Link } from "@/ui/Link";
import { Loaded } from "@/ui/Loaded";
import { Panel } from "@/ui/Overlay";
import { WholePayload } from "@/ui/Payload";
import { type Column, Table } from "@/ui/Table";
import { Ago, Time } from "@/ui/Time";
import "./rejected.css";

const SHOWN = 100;
/** A search reads every rejected record of its flows. */
const REFRESH = { every: 15000, keep: true };
const OWNERS = { delivery: "Delivery", sql: "SQL application", stream: "Stream", queue: "Queue" } as const;

type Owner = keyof typeof OWNERS;
type Choice = Partial<Record<Owner | "where" | "match" | "id", string>>;

const COLUMNS: Column<Rejected>[] = [
  { title: "Rejected", width: 112, cell: (row) => <Ago ms={row.rejected_ms} /> },
  { title: "By", width: 160, minor: true, cell: ({ flow }) => flow },
  { title: "Reason", cell: ({ reason }) => reason },
  { title: "Data", kind: "data", cell: ({ data }) => data?.slice(0, 256) ?? <span className="tag">binary</span> },
];

const receiptOf =
  (total: string, done: string) =>
  ({ result }: Done) => ({ text: `${plural((result as Record<string, number>)[total] ?? 0, "record")} ${done}.` });

/** `which` is a word for the chosen records: "all", "matching" or "record". */
function Actions({ choice, which, onDone }: { choice: Choice; which: string; onDone?(): void }) {
  const shared = { args: () => choice, onDone };
  return (
    <>
      <Action
        {...shared}
        label={`Retry ${which}`}
        route="POST /rejected/retry"
        receipt={receiptOf("accepted", "accepted")}
      >
        <p>The flow tries again with its present settings. What it rejects again stays here.</p>
      </Action>
      <Action
        {...shared}
        label={`Dismiss ${which}`}
        route="POST /rejected/dismiss"
        confirm="dismiss"
        receipt={receiptOf("dismissed", "dismissed")}
      >
        <p>This cannot be undone. The source itself is not changed.</p>
      </Action>
    </>
  );
}

function Position({ row: { stream, shard, sequence_number, offset, queue = "", message_id } }: { row: Rejected }) {
  if (!stream || !shard || !sequence_number)
    return <Link to={pageOf("queue", queue)}>{`${queue}, message ${message_id}`}</Link>;
  const number = Number(shard.replace("shardId-", ""));
  return (
    <Link to={pageOfRecord(stream, number, sequence_number)}>{`${stream}, shard ${number}, offset ${offset}`}</Link>
  );
}

function Details({ row, onDone }: { row: Rejected; onDone(): void }) {
  const { data, data_base64 = "" } = row;
  const bytes = useMemo(() => (data === undefined ? fromBase64(data_base64) : utf8(data)), [data, data_base64]);
  return (
    <>
      <Facts
        facts={{
          [OWNERS[row.kind]]: <Link to={pageOf(row.kind, row.flow)}>{row.flow}</Link>,
          Reason: row.reason,
          Code: <code>{visible(row.code)}</code>,
          Rejected: <Time ms={row.rejected_ms} to="exact" />,
          Position: <Position row={row} />,
          Arrived: <Time ms={row.arrival_ms} to="exact" />,
          Key: row.partition_key ?? row.group ?? false,
          "Not decoded": row.decoding_problem ?? false,
        }}
      />
      <WholePayload key={row.id} data={bytes} />
      <div className="row">
        <Actions choice={{ id: row.id }} which="record" onDone={onDone} />
      </div>
    </>
  );
}

export function RejectedPage() {
  const { searchParams } = useAddress();
  const [where, setWhere] = useParam("where");
  const [match, setMatch] = useParam("match");
  const [id, select] = useParam("record");
  const owner = (Object.keys(OWNERS) as Owner[]).find((kind) => searchParams.get(kind));
  const name = (owner && searchParams.get(owner)) ?? "";
  const choice = { ...(owner && { [owner]: name }), where: useDebounced(where, 400), match: useDebounced(match, 400) };
  const found = useApi("GET /rejected", { ...choice, count: SHOWN }, REFRESH);
  const row = found.data?.items.find((item) => item.id === id);
  const hasCondition = Boolean(choice.where || choice.match);
  // The buttons must act on the records that the table shows.
  const isCurrent = !found.previous && !found.error && where === choice.where && match === choice.match;
  const canChange = owner && isCurrent && Boolean(found.data?.items.length);
  const empty = (
    <Empty icon="search" title={hasCondition ? "No rejected record matches." : "There are no rejected records."}>
      {choice.where && <p>A condition matches only JSON. Search other records by their text.</p>}
    </Empty>
  );
  return (
    <Page
      title="Rejected records"
      summary={owner && <Link to={pageOf(owner, name)}>{`${OWNERS[owner]} ${visible(name)}`}</Link>}
      actions={canChange && <Actions choice={choice} which={hasCondition ? "matching" : "all"} />}
    >
      <Card title="Records" aside={<small>The first {SHOWN}. They are kept for 14 days.</small>} flush>
        <div className="fields rejected-filters">
          <Field label="Condition" placeholder="id = 17 and total > 10" value={where} onChange={setWhere} />
          <Field label="Text matches" placeholder="a regular expression" value={match} onChange={setMatch} />
        </div>
        <Loaded of={found}>
          {({ items }) => (
            <Table
              label="Rejected records"
              columns={COLUMNS}
              rows={items}
              id={(item) => item.id}
              to={(item) => here({ record: item.id })}
              selected={id}
              empty={empty}
            />
          )}
        </Loaded>
        {row && (
          <Panel title="Rejected record" onClose={() => select("")}>
            <Details row={row} onDone={() => select("")} />
          </Panel>
        )}
      </Card>
    </Page>
  );
}
