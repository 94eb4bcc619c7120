import { path, withQuery } from "@/lib/router";
import type { Stream, Subject } from "./types";

/** The page of a resource; without a name, the list of its kind. */
export function pageOf(kind: Subject["kind"], name: string): string {
  return {
    cluster: "/cluster",
    broker: withQuery("/cluster", { process: name }),
    controller: withQuery("/cluster", { process: name }),
    stream: path`/streams/${name}`,
    app: path`/consumers/${name}`,
    group: withQuery(path`/consumers/${name}`, { kind: name && "kafka" }),
    delivery: path`/deliveries/${name}`,
    sql: withQuery("/sql/apps", { app: name }),
    queue: path`/queues/${name}`,
    topic: path`/topics/${name}`,
  }[kind];
}

export const isKafkaTopic = ({ kafka }: Stream) => kafka === "on" || kafka === "compact";

export const pageOfRecord = (stream: string, shard: number, sequence: string) =>
  withQuery(pageOf("stream", stream), { record: `${shard}.${sequence}` });
