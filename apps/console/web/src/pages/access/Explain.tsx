import type { FormEvent } from "react";
import { statementFor } from "@/api/grants";
import type { Evaluation } from "@/api/types";
import { ONCE, useApi } from "@/api/useApi";
import { here, navigate, useParam } from "@/lib/router";
import { visible } from "@/lib/text";
import { Button } from "@/ui/Button";
import { Field, useForm } from "@/ui/Field";
import { Card, Empty } from "@/ui/Layout";
import { Loaded } from "@/ui/Loaded";
import { Code } from "@/ui/Payload";
import { Status } from "@/ui/Status";
import { VERBS, WhoField } from "./Allow";

function Decision({
  of: { EvalActionName: action, EvalResourceName: resource, EvalDecision, MatchedStatements = [] },
}: {
  of: Evaluation;
}) {
  const allowed = EvalDecision === "allowed";
  const implicit = EvalDecision === "implicitDeny";
  const statements = implicit
    ? [JSON.stringify(statementFor({ action, resource }))]
    : MatchedStatements.flatMap(({ Statement }) => Statement ?? []);
  return (
    <Card>
      <div className="row">
        <Status tone={allowed ? "good" : "problem"}>
          <b>{allowed ? "Allowed" : "Denied"}</b>
        </Status>
        <p>
          <code>{visible(action)}</code> on <code>{visible(resource)}</code>
        </p>
      </div>
      {statements.length > 0 && (
        <p className="muted">{implicit ? "Nothing allows it. A statement like this is missing:" : "Decided by:"}</p>
      )}
      {statements.map((statement) => (
        <Code key={statement} text={statement} />
      ))}
    </Card>
  );
}

export function Explain() {
  const asked = {
    who: useParam("who")[0],
    verb: useParam("verb")[0],
    resource: useParam("resource")[0],
    from: useParam("from")[0],
  };
  const complete = asked.who && asked.verb && asked.resource;
  const explanation = useApi("GET /identities/:who/explain", complete ? asked : null, ONCE);
  const { values, bind } = useForm(asked);
  const onSubmit = (event: FormEvent) => {
    event.preventDefault();
    navigate(here(values), { replace: true });
  };
  return (
    <>
      <Card>
        <form className="fields" onSubmit={onSubmit}>
          <WhoField {...bind("who")} />
          <Field
            label="Verb or action"
            required
            placeholder="read, or kinesis:PutRecord"
            suggestions={Object.keys(VERBS)}
            {...bind("verb")}
          />
          <Field label="Stream, queue or topic" required {...bind("resource")} />
          <Field label="From IP address" placeholder="not given" {...bind("from")} />
          <Button type="submit">Explain</Button>
        </form>
      </Card>
      {complete ? (
        <Loaded of={explanation}>
          {(data) => data.EvaluationResults.map((result) => <Decision key={result.EvalActionName} of={result} />)}
        </Loaded>
      ) : (
        <Empty title="Ask whether a request would be allowed, and see the statement that decides." />
      )}
    </>
  );
}
