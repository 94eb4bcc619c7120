/** Finds out beforehand which buttons would be denied. This is a courtesy: the cluster decides every request. */
import { useEffect, useState } from "react";
import { useStore } from "@/lib/store";
import { call, type Route, session } from "./client";
import { identityOf } from "./grants";
import type { Permission } from "./types";

const OPERATE = "weir:OperateCluster *";

/** Action and resource; :name stands for an argument. */
const NEEDS: Partial<Record<Route, string>> = {
  "POST /brokers/:broker/drain": OPERATE,
  "POST /brokers/:broker/undrain": OPERATE,
  "POST /brokers/:broker/replace": OPERATE,
  "POST /rebalance": OPERATE,
  "DELETE /rebalance": OPERATE,
  "POST /cluster/balance-leaders": OPERATE,
  "POST /cluster/consent-failover": OPERATE,
  "POST /streams/:stream/move-leader": OPERATE,
  "POST /streams": "kinesis:CreateStream stream/:name",
  "DELETE /streams/:stream": "kinesis:DeleteStream stream/:stream",
  "PUT /streams/:stream/kafka": "kinesis:UpdateStreamMode stream/:stream",
  "PUT /streams/:stream/tags": "kinesis:AddTagsToStream stream/:stream",
  "DELETE /streams/:stream/tags": "kinesis:RemoveTagsFromStream stream/:stream",
  "POST /streams/:stream/reshard": "kinesis:UpdateShardCount stream/:stream",
  "POST /streams/:stream/split": "kinesis:SplitShard stream/:stream",
  "POST /streams/:stream/merge": "kinesis:MergeShards stream/:stream",
  "POST /streams/:stream/records": "kinesis:PutRecords stream/:stream",
  "POST /apps/:app/reset": "weir:ResetApplication app/:app",
  "POST /apps/:app/skip": "weir:ResetApplication app/:app",
  "POST /apps/:app/undo": "weir:ResetApplication app/:app",
  "DELETE /apps/:app/streams/:stream": "weir:ResetApplication app/:app",
  "DELETE /apps/:app": "weir:DeleteApplication app/:app",
  "POST /deliveries": "firehose:CreateDeliveryStream delivery/:name",
  "PUT /deliveries/:name": "firehose:UpdateDestination delivery/:name",
  "POST /deliveries/:name/pause": "firehose:UpdateDestination delivery/:name",
  "POST /deliveries/:name/resume": "firehose:UpdateDestination delivery/:name",
  "POST /deliveries/:name/rewind": "firehose:UpdateDestination delivery/:name",
  "DELETE /deliveries/:name": "firehose:DeleteDeliveryStream delivery/:name",
  "POST /deliveries/:name/test": "firehose:UpdateDestination delivery/:name",
  "POST /deliveries/:name/redrive": "firehose:UpdateDestination delivery/:name",
  "POST /targets": "weir:CreateTarget target/:name",
  "PUT /targets/:name": "weir:UpdateTarget target/:name",
  "DELETE /targets/:name": "weir:DeleteTarget target/:name",
  "POST /sql/apps": "kinesisanalytics:CreateApplication sql/:name",
  "PUT /sql/apps/:name": "kinesisanalytics:UpdateApplication sql/:name",
  "POST /sql/apps/:name/stop": "kinesisanalytics:StopApplication sql/:name",
  "POST /sql/apps/:name/start": "kinesisanalytics:StartApplication sql/:name",
  "DELETE /sql/apps/:name": "kinesisanalytics:DeleteApplication sql/:name",
  "POST /queues": "sqs:CreateQueue queue/:name",
  "PUT /queues/:queue": "sqs:SetQueueAttributes queue/:queue",
  "POST /queues/:queue/messages": "sqs:SendMessage queue/:queue",
  "POST /queues/:queue/redrive": "sqs:StartMessageMoveTask queue/:queue",
  "DELETE /queues/:queue/redrive": "sqs:CancelMessageMoveTask queue/:queue",
  "POST /queues/:queue/replay": "sqs:ReceiveMessage queue/:queue",
  "POST /queues/:queue/purge": "sqs:PurgeQueue queue/:queue",
  "DELETE /queues/:queue": "sqs:DeleteQueue queue/:queue",
  "POST /topics/:topic/publish": "sns:Publish topic/:topic",
  "POST /topics": "sns:CreateTopic topic/:name",
  "PUT /topics/:topic/subscriptions/:id": "sns:SetSubscriptionAttributes topic/:topic",
  "DELETE /topics/:topic/subscriptions/:id": "sns:Unsubscribe topic/:topic",
  "DELETE /topics/:topic": "sns:DeleteTopic topic/:topic",
};

/** Actions on the identity that the arguments name; "*" stands for its kind. */
const IAM_NEEDS: Partial<Record<Route, string>> = {
  "POST /keys": "CreateAccessKey",
  "POST /identities/:who/allow": "Put*Policy",
  "POST /identities/:who/revoke": "Delete*Policy",
  "POST /identities/:who/attach": "Attach*Policy",
  "POST /identities/:who/detach": "Detach*Policy",
  "DELETE /identities/:who": "Delete*",
};

/** The lists that the cluster cuts to what the user may see, and the action that shows all. */
export const SHOWS_ALL: Partial<Record<Route, string>> = {
  "GET /overview": "kinesis:DescribeStream",
  "GET /streams": "kinesis:DescribeStream",
  "GET /queues": "sqs:ListQueues",
  "GET /topics": "sns:ListTopics",
  "GET /apps": "weir:DescribeApplication",
  "GET /deliveries": "firehose:DescribeDeliveryStream",
  "GET /targets": "weir:DescribeTarget",
  "GET /sql/apps": "kinesisanalytics:DescribeApplication",
  "GET /events": "weir:ListEvents",
};

export function iamPermission(action: string, who: string): string {
  const { name, kind } = identityOf(who);
  return (
    name && `iam:${action.replace("*", kind)} arn:aws:iam::${session.get()?.account}:${kind.toLowerCase()}/${name}`
  );
}

const CHECKS_MAX = 64;
const waiting: { check: Permission; onReply(denied: boolean): void }[] = [];

/** Sends the checks of one render together. */
function flush() {
  while (waiting.length) {
    const batch = waiting.splice(0, CHECKS_MAX);
    call("POST /may", { checks: batch.map(({ check }) => check) }).then(({ data }) => {
      for (const [i, { onReply }] of batch.entries()) onReply(data?.allowed[i] === false);
    });
  }
}

/** "ACTION RESOURCE", or "" while the resource has no name. */
export function permissionFor(route: Route, args: object): string {
  const values = new Map(Object.entries(args));
  const iamAction = IAM_NEEDS[route];
  if (iamAction) return iamPermission(iamAction, values.get("who") ?? values.get("name"));
  if (values.get("kafka") === true && route.includes(" /apps/")) {
    return `kafka-cluster:${route === "DELETE /apps/:app" ? "Delete" : "Alter"}Group group/${values.get("app")}`;
  }
  const needs = NEEDS[route]?.replace(/\/:(\w+)$/, (_, name) => `/${values.get(name) ?? ""}`) ?? "";
  return needs.endsWith("/") ? "" : needs;
}

/** Whether the user is known to lack this permission. */
export function useDenied(permission: string): boolean {
  const [denied, setDenied] = useState<string>();
  useEffect(() => {
    const [action, resource] = permission.split(/ (.*)/s);
    if (!action || !resource) return;
    waiting.push({ check: { action, resource }, onReply: (isDenied) => isDenied && setDenied(permission) });
    queueMicrotask(flush);
  }, [permission]);
  return denied === permission;
}

/** Why the user cannot make a change that needs this permission, if that is known. */
export function useObstacle(permission: string): string | undefined {
  const readOnly = useStore(session)?.read_only;
  const isDenied = useDenied(permission);
  if (readOnly) return "This console is read-only.";
  const key = /:(PutRecords|SendMessage|ReceiveMessage|StartMessageMoveTask|Publish) /.test(permission)
    ? ", and permission for its key if it has one"
    : "";
  return isDenied ? `You need ${permission.replace(" ", " on ")}${key}.` : undefined;
}
