import { useEffect, useState } from "react";
import type { SqlMessage } from "@/api/types";
import { ONCE, useApi } from "@/api/useApi";
import { useDebounced, useShortcut } from "@/lib/hooks";
import { here, useParam } from "@/lib/router";
import { useStore } from "@/lib/store";
import { sentence } from "@/lib/text";
import { Button } from "@/ui/Button";
import { Copy } from "@/ui/Copy";
import { Editor } from "@/ui/Editor";
import { type Binding, Field } from "@/ui/Field";
import { Card } from "@/ui/Layout";
import { Notice } from "@/ui/Status";
import { TimeField } from "@/ui/Time";
import { Catalog } from "./Catalog";
import { beginDraft, draft } from "./draft";
import { KeepRunning, UpdateApplication } from "./KeepRunning";
import { Results } from "./Results";
import { useQuery } from "./useQuery";

const STARTS = {
  "5m": "5 minutes ago",
  "1h": "1 hour ago",
  "trim-horizon": "the oldest record",
  now: "now, or START AT",
};
const ENDS = { "": "stopped", now: "now" };

interface PlaceProps extends Binding {
  label: string;
  options: Record<string, string>;
  /** What the field for a time begins with. */
  example: string;
}

/** One of `options`, or a time that is typed beside them. */
function Place({ label, options, example, value, onChange }: PlaceProps) {
  const isTime = !Object.hasOwn(options, value);
  return (
    <>
      <Field
        label={label}
        options={{ ...options, time: "a time" }}
        value={isTime ? "time" : value}
        onChange={(chosen) => onChange(chosen === "time" ? example : chosen)}
      />
      {isTime && <TimeField label={`${label} time`} value={value} onChange={onChange} />}
    </>
  );
}

function Message({ message: { severity, line, message, hint } }: { message: SqlMessage }) {
  return (
    <Notice tone={severity === "error" ? "problem" : "warning"}>
      <p>
        {line > 0 && <b>Line {line}: </b>}
        {sentence(message)} {hint && sentence(hint)}
      </p>
    </Notice>
  );
}

/** The draft. A link can bring SQL along, which is put into the editor but never run. */
function useDraft(): string {
  const [linked, setLinked] = useParam("sql");
  useEffect(() => {
    if (!linked) return;
    beginDraft(linked);
    setLinked("");
  });
  return useStore(draft);
}

export function Workbench() {
  const sql = useDraft();
  const [from, setFrom] = useParam("from", "1h");
  const [until, setUntil] = useParam("until");
  const [edited] = useParam("app");
  const [tables, setTables] = useState<Record<string, string[]>>({});
  const settled = useDebounced(sql, 500);
  const checked = sql.trim() && settled === sql ? { sql, until_now: until !== "" } : null;
  const check = useApi("POST /sql/check", checked, ONCE).data;
  const { run, start, stop } = useQuery();
  const running = run && !run.end;
  const execute = () => sql.trim() && start(sql, from === "now" && !until ? "" : from, until);
  useShortcut("Ctrl+Enter", execute);
  useShortcut("Escape", stop);
  return (
    <div className="workbench">
      <div className="stack">
        <Card flush>
          <Editor
            label="SQL"
            value={sql}
            onChange={draft.set}
            tables={tables}
            error={check?.messages.find(({ severity }) => severity === "error")}
          />
          <div className="card-bar toolbar">
            <Button
              kind="primary"
              icon={running ? "stop" : "play"}
              title={running ? "Esc" : "Ctrl+Enter"}
              disabled={!running && !sql.trim()}
              onClick={running ? stop : execute}
            >
              {running ? "Stop" : "Run"}
            </Button>
            <Place label="From" options={STARTS} example="1d" value={from} onChange={setFrom} />
            <Place label="Until" options={ENDS} example="10m" value={until} onChange={setUntil} />
            <div className="row end">
              <Copy text={location.origin + here({ sql, app: null })} what="a link to this query" />
              {edited ? <UpdateApplication name={edited} sql={sql} /> : <KeepRunning sql={sql} />}
            </div>
          </div>
          {check?.has_output && (
            <Notice tone="info">Run only shows the rows. An application writes them to streams.</Notice>
          )}
          {check?.messages.slice(0, 3).map((message) => (
            <Message key={`${message.line} ${message.column} ${message.message}`} message={message} />
          ))}
        </Card>
        <Results run={run} />
      </div>
      <Catalog onDiscover={setTables} />
    </div>
  );
}
