import { useState } from "react";
import type { SqlRow } from "@/api/types";
import { count, decimal, duration, plural } from "@/lib/format";
import { sentence } from "@/lib/text";
import { useNow } from "@/lib/time";
import { Segmented } from "@/ui/Button";
import { Chart } from "@/ui/Chart";
import { Field } from "@/ui/Field";
import { Card, Empty } from "@/ui/Layout";
import { Failure } from "@/ui/Loaded";
import { Notice, Status } from "@/ui/Status";
import { type Column, Table } from "@/ui/Table";
import { Time } from "@/ui/Time";
import { isNumber, seriesOf, textOf, timeOf } from "./series";
import type { NumberedRow, Run } from "./useQuery";

const STATES = {
  running: <Status tone="live">Running</Status>,
  done: <Status tone="good">Complete</Status>,
  limit: <Status tone="warning">Stopped at a limit</Status>,
  stopped: <Status tone="idle">Stopped</Status>,
  error: <Status tone="problem">Failed</Status>,
};

const CHARTS_MAX = 4;

/** Why there is no row yet. */
function Waiting({ run: { progress, end } }: { run: Run }) {
  const now = useNow();
  const read = `${plural(progress?.records, "record")} read`;
  if (end) return end.error ? null : <Empty title="No rows." />;
  if (!progress) return <Empty title="Starting…" />;
  if (!progress.records) return <Empty title="No record has been read yet. Put one, or start further back." />;
  const left = (progress.window_closes_ms ?? 0) - now;
  return (
    <Empty
      title={
        left > 0
          ? `${read}; the window closes in ${duration(Math.ceil(left / 1000) * 1000)}.`
          : `${read}; none has made a row yet.`
      }
    />
  );
}

function columnsOf(rows: NumberedRow[]): Column<NumberedRow>[] {
  return (rows[0]?.columns ?? []).map((title, i) => ({
    title,
    kind: rows.some(({ values }) => isNumber(values[i])) ? "number" : "data",
    cell: ({ values }) => (values[i] === "null" ? <span className="tag">null</span> : textOf(values[i])),
  }));
}

const TIME: Column<NumberedRow> = {
  title: "Row time",
  width: 164,
  cell: (row) => <Time ms={timeOf(row)} to="millisecond" />,
};

function Rows({ run }: { run: Run }) {
  const [view, setView] = useState("table");
  const [chosen, setChosen] = useState("");
  const outputs = [...new Set([...run.rows, ...(run.current?.rows ?? [])].map(({ stream }) => stream ?? ""))];
  const output = outputs.includes(chosen) ? chosen : (outputs[0] ?? "");
  const isChosen = ({ stream }: SqlRow) => (stream ?? "") === output;
  const current = run.rows.some(isChosen) ? undefined : run.current;
  const rows = (current ?? run).rows.filter(isChosen);
  const total = current ? rows.length + current.more : run.total;
  const hidden = current ? current.more : run.total - run.rows.length;
  const isReversed = !run.hasEnd && !current;
  const columns = columnsOf(rows);
  const numeric = columns.flatMap(({ title, kind }, index) => (kind === "number" ? [{ title, index }] : []));
  const points = current?.history.filter(isChosen) ?? rows;
  const charted = view === "chart" ? numeric.slice(0, CHARTS_MAX) : [];
  return (
    <>
      <Card flush>
        <div className="card-bar toolbar">
          {STATES[run.end?.reason ?? "running"]}
          <span>
            · <b>{plural(total, "row")}</b>
            {run.progress?.records ? ` from ${plural(run.progress.records, "record")}` : ""}
            {isReversed && total > 1 && ", newest first"}
            {current && !run.end && ", updated in place"}
            {hidden > 0 && `; ${count(hidden)} not shown`}
          </span>
          {outputs.length > 1 && <Field label="Output" options={outputs} value={output} onChange={setChosen} />}
          {numeric.length > 0 && (
            <div className="end">
              <Segmented label="View" options={{ table: "Table", chart: "Chart" }} value={view} onChange={setView} />
            </div>
          )}
        </div>
        <Failure error={run.end?.error} />
        {run.hasEnd && run.end?.reason === "stopped" && (
          <Notice tone="warning">
            <p>The query was stopped before the end of its period, so the result is incomplete.</p>
          </Notice>
        )}
        {!run.end?.error &&
          run.notes.map((note) => (
            <Notice key={note} tone="warning">
              <p>{sentence(note)}</p>
            </Notice>
          ))}
        {!charted.length && (
          <Table
            dense
            label="Rows"
            columns={[TIME, ...columns]}
            rows={isReversed ? [...rows].reverse() : rows}
            id={({ number }) => String(number)}
            empty={<Waiting run={run} />}
          />
        )}
      </Card>
      {charted.map(({ title, index }) => (
        <Chart key={index} title={title} format={decimal} {...seriesOf(points, index)} />
      ))}
    </>
  );
}

export function Results({ run }: { run?: Run }) {
  if (run) return <Rows run={run} />;
  return (
    <Card flush>
      <Empty icon="sql" title="Query a stream as it flows">
        <p>
          Columns are discovered from the records. <kbd>Ctrl Enter</kbd> runs the query, and <kbd>Esc</kbd> stops it.
        </p>
        <code>SELECT * FROM "orders"</code>
      </Empty>
    </Card>
  );
}
