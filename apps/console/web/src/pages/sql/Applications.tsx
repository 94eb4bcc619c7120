import { health } from "@/api/live";
import { pageOf } from "@/api/subjects";
import type { SqlApp } from "@/api/types";
import { SLOW, useApi } from "@/api/useApi";
import { count, duration } from "@/lib/format";
import { useParam, withQuery } from "@/lib/router";
import { useStore } from "@/lib/store";
import { humanize, sentence } from "@/lib/text";
import { RejectedLink } from "@/pages/rejected/RejectedLink";
import { Action } from "@/ui/Action";
import { Card, Empty, Facts } from "@/ui/Layout";
import { Link } from "@/ui/Link";
import { Loaded } from "@/ui/Loaded";
import { Outcomes } from "@/ui/Outcomes";
import { Panel } from "@/ui/Overlay";
import { Code } from "@/ui/Payload";
import { Notice, Status, type Tone } from "@/ui/Status";
import { type Column, Table } from "@/ui/Table";

const TONES: Record<string, Tone> = { RUNNING: "good", STOPPED: "idle", BLOCKED: "problem" };

/** Only a worker that runs an application reports its figures. */
const reported = ({ state }: SqlApp, value: number) => (state === "RUNNING" ? value : value || null);

/** A worker that waits for shards still reports that it runs. */
function State({ state }: { state: string }) {
  const inOutage = useStore(health)?.takes_records === false;
  if (state === "RUNNING" && inOutage) return <Status tone="warning">May be stalled</Status>;
  return <Status tone={TONES[state] ?? "busy"}>{humanize(state)}</Status>;
}

export const lagOf = (app: SqlApp) => duration(app.state === "STOPPED" ? null : reported(app, app.behind_s * 1000));

const FIGURES: Column<SqlApp>[] = [
  { title: "State", width: 136, cell: ({ state }) => <State state={state} /> },
  { title: "Lag", width: 104, kind: "number", cell: lagOf },
  { title: "Records read", width: 128, kind: "number", cell: (app) => count(reported(app, app.records)) },
  { title: "Rows written", width: 128, kind: "number", cell: (app) => count(reported(app, app.rows_put)) },
  { title: "Errors", width: 96, kind: "number", cell: (app) => count(reported(app, app.errors)) },
];

const COLUMNS: Column<SqlApp>[] = [
  { title: "Name", cell: (app) => app.name },
  ...FIGURES,
  { title: "Last error", cell: (app) => app.trouble },
];

function ApplicationPanel({ app, onClose }: { app: SqlApp; onClose(): void }) {
  const { name } = app;
  const text = useApi("GET /sql/apps/:name/text", { name }, SLOW);
  const action = (label: string) => ({ label, title: `${label} ${name}`, args: () => ({ name }) });
  return (
    <Panel title={name} onClose={onClose}>
      {app.trouble && (
        <Notice tone="problem">
          <p>{sentence(app.trouble)}</p>
        </Notice>
      )}
      <Facts facts={Object.fromEntries(FIGURES.map(({ title, cell }) => [title, cell(app)]))} />
      <small>Records read and rows written start over when the application restarts or moves.</small>
      <h3>Records since its creation</h3>
      <Outcomes counts={app.counts} />
      <div className="row">
        {app.state === "STOPPED" ? (
          <Action {...action("Start")} route="POST /sql/apps/:name/start">
            <p>It resumes where it stopped.</p>
          </Action>
        ) : (
          <Action {...action("Stop")} route="POST /sql/apps/:name/stop">
            <p>It keeps its position and can be started again.</p>
          </Action>
        )}
        {text.data && (
          <Link className="button" to={withQuery("/sql", { app: name, sql: text.data.sql })}>
            Edit
          </Link>
        )}
        <RejectedLink of="sql" name={name} />
        <Action {...action("Delete")} route="DELETE /sql/apps/:name" confirm={name} onDone={onClose}>
          <p>This deletes its SQL and its position. The rows that it has written stay.</p>
        </Action>
      </div>
      <h3>SQL</h3>
      <Loaded of={text}>{({ sql }) => <Code text={sql} />}</Loaded>
    </Panel>
  );
}

export function Applications() {
  const apps = useApi("GET /sql/apps", {}, SLOW);
  const [selected, select] = useParam("app");
  const app = apps.data?.applications.find(({ name }) => name === selected);
  const empty = (
    <Empty icon="sql" title="No applications yet.">
      <p>
        Write a query in the <Link to="/sql">editor</Link> and choose Keep running. It then runs in the cluster and
        writes its rows to a stream.
      </p>
    </Empty>
  );
  return (
    <Card flush>
      <Loaded of={apps}>
        {({ applications }) => (
          <Table
            label="Applications"
            columns={COLUMNS}
            rows={applications}
            id={({ name }) => name}
            to={({ name }) => pageOf("sql", name)}
            selected={selected}
            empty={empty}
          />
        )}
      </Loaded>
      {app && <ApplicationPanel app={app} onClose={() => select("")} />}
    </Card>
  );
}
