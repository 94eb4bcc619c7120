/** What would grant a permission that somebody lacks. */
import { capitalize, shell } from "@/lib/text";
import type { Permission } from "./types";

/** The verbs of `weirctl iam allow` that grant little more than these actions. Others get a policy of their own. */
const VERBS = Object.entries({
  put: /^kinesis:PutRecord/,
  read: /^kinesis:(GetRecords|GetShardIterator|ListShards|DescribeStream|DescribeStreamSummary)$/,
  send: /^sqs:SendMessage/,
  receive: /^sqs:(ReceiveMessage|DeleteMessage|ChangeMessage)/,
  publish: /^sns:Publish/,
  subscribe: /^sns:Subscribe/,
  deliver: /^firehose:PutRecord/,
});

/** "ann" or "role/loader", as weirctl names the identity of an ARN. */
export function whoOf(arn: string): string {
  const role = /:assumed-role\/([^/]+)/.exec(arn)?.[1];
  return role ? `role/${role}` : arn.replace(/.*[/:]/, "");
}

/** `kind` is "User", "Group" or "Role", as in the names of IAM's operations. */
export function identityOf(who: string) {
  const [name = "", kind = "user"] = who.split("/").reverse();
  return { name, kind: capitalize(kind) };
}

export const statementFor = ({ action, resource }: Permission) => ({
  Effect: "Allow",
  Action: action,
  Resource: resource,
});

export function grantCommand(who: string, needs: Permission): string {
  const verb = VERBS.find(([, actions]) => actions.test(needs.action))?.[0];
  const name = needs.resource.replace(/.*:/, "").replace(/^(stream|queue|topic|deliverystream)\//, "");
  if (verb && name !== "*") return shell`weirctl iam allow ${who} ${verb} ${name}`;
  const kind = who.startsWith("role/") ? "role" : "user";
  return shell`aws iam put-${kind}-policy --endpoint-url "$AWS_ENDPOINT_URL" ${{
    [`${kind}-name`]: who.replace("role/", ""),
    "policy-name": `${needs.action}-${name}`.replace(/\W+/g, "-").replace(/-$/, ""),
    "policy-document": JSON.stringify({ Version: "2012-10-17", Statement: statementFor(needs) }),
  }}`;
}
