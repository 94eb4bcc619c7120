import { pageOf } from "@/api/subjects";
import { navigate } from "@/lib/router";
import { useClock } from "@/lib/time";
import { StreamField } from "@/pages/streams/StreamField";
import { Action, POSITION_HINT } from "@/ui/Action";
import { Field } from "@/ui/Field";

const COMMENT_OR_QUOTED = /--.*|\/\*[\s\S]*?\*\/|'[^']*'|"[^"]*"/g;

/** The SQL at the same length, with comments as spaces and quoted text as underscores. */
const skeleton = (sql: string) =>
  sql.replace(COMMENT_OR_QUOTED, (text) => (/^['"]/.test(text) ? "_" : " ").repeat(text.length));

/** Makes the query at the end write its rows to a stream. Null if the SQL does not end with a query. */
function withOutput(sql: string, stream: string): string | null {
  const code = skeleton(sql).replace(/[\s;]+$/, "");
  const start = code.length - code.slice(code.lastIndexOf(";") + 1).trimStart().length;
  if (!/^(select|with)\b/i.test(code.slice(start))) return null;
  const view = `CREATE VIEW query_rows AS\n${sql.slice(start, code.length)};`;
  const output = `CREATE OUTPUT FROM query_rows TO STREAM '${stream.replaceAll("'", "''")}' FORMAT JSON;`;
  return `${sql.slice(0, start)}${view}\n${output}`;
}

export function KeepRunning({ sql }: { sql: string }) {
  const clock = useClock();
  return (
    <Action
      label="Keep running"
      title="Create an application"
      route="POST /sql/apps"
      initial={{ name: "", output: "", from: "" }}
      args={({ name, output, from }) => ({ name, sql: withOutput(sql, output) ?? sql, from: clock.absolute(from) })}
      check={() => (sql.trim() ? undefined : "Write a query first.")}
      onDone={({ name }) => navigate(pageOf("sql", name))}
    >
      {({ bind }) => (
        <>
          <p>An application runs in the cluster, and stores each of its rows exactly once.</p>
          <div className="fields">
            <Field label="Name" required {...bind("name")} />
            {withOutput(sql, "") && <StreamField label="Existing stream for the rows" required {...bind("output")} />}
          </div>
          <Field label="Start at" placeholder="latest" hint={POSITION_HINT} {...bind("from")} />
        </>
      )}
    </Action>
  );
}

export function UpdateApplication({ name, sql }: { name: string; sql: string }) {
  return (
    <Action
      label={`Update ${name}`}
      route="PUT /sql/apps/:name"
      args={() => ({ name, sql })}
      onDone={() => navigate(pageOf("sql", name))}
    >
      <p>The application continues from its present position with this SQL.</p>
    </Action>
  );
}
