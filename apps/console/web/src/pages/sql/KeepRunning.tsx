import { read } from "@/api/client";
import { pageOf } from "@/api/subjects";
import { navigate } from "@/lib/router";
import { useClock } from "@/lib/time";
import { StreamField } from "@/pages/streams/StreamField";
import { Action, POSITION_HINT } from "@/ui/Action";
import { Field } from "@/ui/Field";
import { dialectOf, missingInputs, withOutput } from "./application";
import { original } from "./draft";

const BLANK = { name: "", inputs: "", output: "", from: "", dialect: "", loss: "refuse" };

export function KeepRunning({ sql }: { sql: string }) {
  const clock = useClock();
  return (
    <Action
      label="Keep running"
      title="Create an application"
      route="POST /sql/apps"
      initial={BLANK}
      load={async () => ({ ...BLANK, inputs: await missingInputs(sql), dialect: await dialectOf(sql) })}
      args={({ name, inputs, output, from, dialect, loss }) => ({
        name,
        sql: inputs + (withOutput(sql, output, dialect) ?? sql),
        from: clock.absolute(from),
        accept_loss: loss === "accept",
      })}
      check={() => (sql.trim() ? undefined : "Write a query first.")}
      onDone={({ name }) => navigate(pageOf("sql", name))}
    >
      {({ values, bind }) => (
        <>
          <p>An application runs in the cluster, and stores each of its rows exactly once.</p>
          <div className="fields">
            <Field label="Name" required {...bind("name")} />
            {withOutput(sql, "") && <StreamField label="Existing stream for the rows" required {...bind("output")} />}
          </div>
          {values.inputs && (
            <Field
              label="Inputs"
              rows={5}
              hint="Discovered from the records. Check that later ones will fit."
              {...bind("inputs")}
            />
          )}
          <Field label="Start at" placeholder="latest" hint={POSITION_HINT} {...bind("from")} />
          {/\b(primary\s+key|join)\b/i.test(sql) && (
            <Field
              label="If old rows of a table have expired"
              options={{ refuse: "Do not create", accept: "Start without them" }}
              {...bind("loss")}
            />
          )}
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
      initial={{ loss: "refuse", repeats: "refuse" }}
      args={({ loss, repeats }) => ({
        name,
        sql,
        accept_loss: loss === "accept",
        accept_repeats: repeats === "accept",
      })}
      isCurrent={async () => (await read("GET /sql/apps/:name/text", { name })).sql === original.get()}
      outdated={`${name} does not have the SQL that you began with. Copy your changes, and choose its Edit again.`}
      onDone={() => navigate(pageOf("sql", name))}
    >
      {({ bind }) => (
        <>
          <p>The application continues from its present position with this SQL.</p>
          <Field
            label="If state would be lost"
            options={{ refuse: "Do not update", accept: "Accept the loss" }}
            hint="Totals and windows that change are rebuilt, without the records that have expired."
            {...bind("loss")}
          />
          <Field
            label="If results could be repeated"
            options={{ refuse: "Refuse or wait", accept: "Accept repeats" }}
            hint="This is rare, and mostly follows a failure of the old version."
            {...bind("repeats")}
          />
        </>
      )}
    </Action>
  );
}
