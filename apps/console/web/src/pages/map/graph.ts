/** What reads from what, and where each box of the map stands. Pure. */
import { pageOf } from "@/api/subjects";
import type { AppRow, Delivery, QueueRow, SqlApp, SqlText, Topic } from "@/api/types";
import { atLeast, count, duration, type Maybe, mark, plural } from "@/lib/format";
import { withQuery } from "@/lib/router";
import { reported } from "@/pages/deliveries/Flow";
import { lagOf } from "@/pages/sql/Applications";

export type Kind = "stream" | "queue" | "topic" | "app" | "group" | "delivery" | "sql" | "target" | "endpoints";

export interface Box {
  id: string;
  kind: Kind;
  name: string;
  troubled?: boolean;
  /** Where its kind and name do not tell it. */
  page?: string;
  column: number;
  row: number;
}

export interface Arrow {
  from: Box;
  to: Box;
  /** How far its reader is behind; empty where data is only written. */
  lag: string;
}

export interface Resources {
  apps: AppRow[];
  deliveries: Delivery[];
  queues: QueueRow[];
  sql: (SqlApp & SqlText)[];
  topics: Topic[];
}

type Name = [Kind, string];

/** "arn:aws:kinesis:REGION:ACCOUNT:stream/orders" is a box. A topic's URLs and functions share one. */
function subscriber(topic: string, endpoint: string): Name {
  const [, service, name = ""] = /^arn:[^:]*:(sqs|kinesis|firehose):[^:]*:[^:]*:(?:\w+\/)?(.*)/.exec(endpoint) ?? [];
  if (service === "sqs") return ["queue", name];
  if (service) return [service === "kinesis" ? "stream" : "delivery", name];
  return ["endpoints", topic];
}

const waiting = ({ visible, visible_is_upper_bound, counts_are_estimates }: QueueRow) =>
  `${mark(visible_is_upper_bound, counts_are_estimates)}${count(visible)} waiting`;

const worst = (lags: Maybe<number>[]) => (lags.includes(null) ? null : Math.max(0, ...lags.map(Number)));

function connect({ apps, deliveries, queues, sql, topics }: Resources) {
  const boxes = new Map<string, Box>();
  const arrows: Arrow[] = [];
  const box = ([kind, name]: Name) => {
    const id = `${kind}/${name}`;
    const found = boxes.get(id) ?? { id, kind, name, column: 0, row: -1 };
    boxes.set(id, found);
    return found;
  };
  const add = (from: Name, to: Name, lag = "") => arrows.push({ from: box(from), to: box(to), lag });

  for (const app of sql) {
    const { name, reads, writes, trouble } = app;
    for (const stream of reads) add(["stream", stream], ["sql", name], lagOf(app));
    for (const stream of writes) add(["sql", name], ["stream", stream]);
    box(["sql", name]).troubled = Boolean(trouble);
  }
  for (const delivery of deliveries) {
    const { name, definition, state } = delivery;
    const lag = reported(delivery, "behind_ms");
    add(
      [definition.from_queue ? "queue" : "stream", definition.source],
      ["delivery", name],
      lag === null ? plural(reported(delivery, "behind_records"), "record") : duration(lag),
    );
    add(["delivery", name], ["target", definition.target]);
    box(["delivery", name]).troubled = state === "waiting" || state === "no worker";
  }
  for (const { application, kind, streams, lag_ms, stream_lags_ms } of apps) {
    const reader: Name = [kind === "kafka" ? "group" : "app", application];
    for (const stream of streams) {
      add(["stream", stream], reader, atLeast(kind === "fan-out" ? lag_ms : stream_lags_ms[stream]));
      if (kind === "fan-out") box(reader).page = withQuery("/consumers", { q: application });
      if (kind === "kcl") box(reader).page = withQuery(pageOf("app", application), { kind });
    }
  }
  for (const { name, subscriptions } of topics) {
    const lags = new Map<Box, Maybe<number>[]>();
    for (const { endpoint, behind_messages } of subscriptions.filter(({ pending }) => !pending)) {
      const to = box(subscriber(name, endpoint));
      lags.set(to, [...(lags.get(to) ?? []), behind_messages]);
    }
    for (const [to, behind] of lags) add(["topic", name], [to.kind, to.name], plural(worst(behind), "message"));
  }
  for (const queue of queues) {
    if (queue.kind === "stream") add(["stream", queue.name.split("/")[0] ?? ""], ["queue", queue.name], waiting(queue));
    if (queue.dead_letter_queue) add(["queue", queue.name], ["queue", queue.dead_letter_queue]);
  }
  return { boxes: [...boxes.values()], arrows };
}

/**
 * A box stands to the right of all that feed it, and in the row of its first feeder if that is free. An arrow that
 * closes a circle, as between two queues that are each other's dead-letter queue, moves nothing.
 */
function place(boxes: Box[], arrows: Arrow[]) {
  const readers = new Map<Box, Box[]>(boxes.map((box) => [box, []]));
  for (const { from, to } of arrows) readers.get(from)?.push(to);
  const fed = new Set(arrows.map(({ to }) => to));
  const finished: Box[] = [];
  let row = 0;
  const visit = (box: Box) => {
    box.row = row;
    let isLeaf = true;
    for (const reader of readers.get(box) ?? []) {
      if (reader.row >= 0) continue;
      isLeaf = false;
      visit(reader);
    }
    row += isLeaf ? 1 : 0;
    finished.push(box);
  };
  for (const box of [...boxes.filter((box) => !fed.has(box)), ...boxes]) if (box.row < 0) visit(box);

  const placed = new Set<Box>();
  for (const box of finished.reverse()) {
    placed.add(box);
    for (const reader of readers.get(box) ?? []) {
      if (!placed.has(reader)) reader.column = Math.max(reader.column, box.column + 1);
    }
  }
}

export function graphOf(resources: Resources) {
  const graph = connect(resources);
  place(graph.boxes, graph.arrows);
  return graph;
}
