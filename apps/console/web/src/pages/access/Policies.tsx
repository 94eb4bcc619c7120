import { call, read } from "@/api/client";
import { identityOf } from "@/api/grants";
import { iamPermission } from "@/api/permissions";
import type { Policy, PolicyFinding } from "@/api/types";
import { ONCE, useApi } from "@/api/useApi";
import { contains, pretty } from "@/lib/json";
import { sentence, shell, visible } from "@/lib/text";
import { Action } from "@/ui/Action";
import { Field } from "@/ui/Field";
import { Loaded } from "@/ui/Loaded";
import { Code } from "@/ui/Payload";
import { Notice } from "@/ui/Status";

const EXAMPLE = JSON.stringify({
  Version: "2012-10-17",
  Statement: [{ Effect: "Allow", Action: "kinesis:PutRecords", Resource: "arn:aws:kinesis:*:*:stream/NAME" }],
});

const UNLISTED =
  "Nothing was saved, because you may not list the inline policies, and one of this name would be replaced. " +
  "Ask for that permission, or run the command to write it anyway.";

/** An IAM request about an identity. "*" in the operation stands for its kind. */
function request(who: string, operation: string, parameters: Record<string, string> = {}) {
  const { name, kind } = identityOf(who);
  return { operation: operation.replace("*", kind), parameters: { [`${kind}Name`]: name, ...parameters } };
}

function awsCommand({ operation, parameters }: ReturnType<typeof request>): string {
  const dashed = (name: string) => name.replace(/\B[A-Z]/g, "-$&").toLowerCase();
  const options = Object.entries(parameters).map(([name, value]) => [dashed(name), value.replace(/\n\s*/g, "")]);
  return shell`aws iam ${dashed(operation)} --endpoint-url "$AWS_ENDPOINT_URL" ${Object.fromEntries(options)}`;
}

function syntaxError(document: string): string | undefined {
  try {
    JSON.parse(document);
    return undefined;
  } catch (error) {
    return sentence((error as SyntaxError).message);
  }
}

export function EditPolicy({ who, policy }: { who: string; policy?: Policy }) {
  const put = (values: Policy) => request(who, "Put*Policy", values);
  const isCurrent = async ({ PolicyName }: Policy) => {
    if (policy) return contains((await read("GET /identities/:who", { who })).Policies, policy);
    const reply = await call("POST /iam/:operation", request(who, "List*Policies", { MaxItems: "1000" }));
    if (reply.error?.code === "denied") throw new Error(UNLISTED);
    if (reply.error) throw new Error(reply.error.message);
    const { PolicyNames } = reply.data.result as { PolicyNames?: string[] };
    return !(PolicyNames || []).some((name) => name.toLowerCase() === PolicyName.toLowerCase());
  };
  return (
    <Action
      label={policy ? "Edit" : "Write policy"}
      kind={policy && "quiet"}
      title={`Inline policy of ${who}`}
      verb="Save"
      route="POST /iam/:operation"
      initial={{ PolicyName: policy?.PolicyName ?? "", PolicyDocument: pretty(policy?.PolicyDocument ?? EXAMPLE) }}
      needs={iamPermission("Put*Policy", who)}
      args={put}
      isCurrent={isCurrent}
      outdated={policy ? undefined : "a policy has this name already. Choose another name, or edit that policy."}
      command={(values) => awsCommand(put(values))}
      check={({ PolicyDocument }) => syntaxError(PolicyDocument)}
    >
      {({ bind }) => (
        <>
          <Field label="Name" required readOnly={Boolean(policy)} {...bind("PolicyName")} />
          <Field label="Document" rows={13} {...bind("PolicyDocument")} />
        </>
      )}
    </Action>
  );
}

function InlineActions({ who, policy }: { who: string; policy: Policy }) {
  const { PolicyName } = policy;
  const removal = request(who, "Delete*Policy", { PolicyName });
  return (
    <>
      <EditPolicy who={who} policy={policy} />
      <Action
        label="Remove"
        kind="quiet"
        title={`Remove ${PolicyName}`}
        route="POST /iam/:operation"
        needs={iamPermission("Delete*Policy", who)}
        args={() => removal}
        command={() => awsCommand(removal)}
        confirm={PolicyName}
      />
    </>
  );
}

export function PolicyList({ who }: { who: string }) {
  const policies = useApi("GET /identities/:who", { who }, ONCE);
  const inline = useApi("POST /iam/:operation", request(who, "List*Policies"), ONCE).data?.result as
    | { PolicyNames?: string[] }
    | undefined;
  const actions = (policy: Policy) =>
    inline?.PolicyNames?.includes(policy.PolicyName) ? (
      <InlineActions who={who} policy={policy} />
    ) : (
      <Action
        label="Detach"
        kind="quiet"
        title={`Detach ${policy.PolicyName}`}
        route="POST /identities/:who/detach"
        args={() => ({ who, policy: policy.PolicyName })}
      />
    );
  return (
    <Loaded of={policies}>
      {({ Policies }) =>
        Policies.length ? (
          Policies.map((policy) => (
            <section key={policy.PolicyName} className="stack tight" aria-label={policy.PolicyName}>
              <h3 className="row">
                {visible(policy.PolicyName)}
                <span className="end">{inline && actions(policy)}</span>
              </h3>
              <Code text={policy.PolicyDocument} />
            </section>
          ))
        ) : (
          <p className="muted">No policies.</p>
        )
      }
    </Loaded>
  );
}

export function Findings({ findings }: { findings: PolicyFinding[] }) {
  if (!findings.length) return null;
  return (
    <div className="stack tight">
      {findings.map(({ Where, Finding, Statement }) => (
        <Notice key={Where + Finding + Statement} tone="warning">
          <p>
            <b>{visible(Where)}:</b> {visible(Finding)}
          </p>
        </Notice>
      ))}
    </div>
  );
}
