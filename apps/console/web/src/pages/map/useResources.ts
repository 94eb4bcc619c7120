import { useEffect, useState } from "react";
import { call } from "@/api/client";
import type { SqlText, Topic } from "@/api/types";
import { SLOW, useApi } from "@/api/useApi";
import type { Resources } from "./graph";

/** SQL applications and topics each take a request of their own. */
const DETAILS_MAX = 100;
const DETAILS_EVERY_MS = 15000;
const LIST = { limit: 200 };

interface Details {
  texts: Map<string, SqlText>;
  topics: Topic[];
}

/** One request at a time, so that the map leaves the session's other tabs their share. */
async function readDetails(sql: string[], topics: string[], isWanted: () => boolean): Promise<Details> {
  const details: Details = { texts: new Map(), topics: [] };
  for (const name of sql) {
    const { data } = isWanted() ? await call("GET /sql/apps/:name/text", { name }) : { data: undefined };
    if (data) details.texts.set(name, data);
  }
  for (const topic of topics) {
    const { data } = isWanted() ? await call("GET /topics/:topic", { topic, ...LIST }) : { data: undefined };
    if (data) details.topics.push(data);
  }
  return details;
}

const namesOf = (rows: { name: string }[] = []) => rows.slice(0, DETAILS_MAX).map(({ name }) => name);

/** All that the user may see. `isPartial`: a list was too long, was denied, or could not be read. */
export function useResources(): { resources?: Resources; isPartial: boolean } {
  const apps = useApi("GET /apps", LIST, SLOW);
  const deliveries = useApi("GET /deliveries", {}, SLOW);
  const queues = useApi("GET /queues", LIST, SLOW);
  const sql = useApi("GET /sql/apps", {}, SLOW);
  const topics = useApi("GET /topics", LIST, SLOW);
  const lists = [apps, deliveries, queues, sql, topics];
  const hasLists = lists.every(({ data, error }) => data || error);
  const wanted = hasLists && JSON.stringify([namesOf(sql.data?.applications), namesOf(topics.data?.topics)]);
  const [details, setDetails] = useState<Details>();

  useEffect(() => {
    if (!wanted) return;
    const [sqlNames, topicNames] = JSON.parse(wanted);
    let isWanted = true;
    let timer: number | undefined;
    const load = async (isFirst: boolean) => {
      const read = isFirst || !document.hidden ? await readDetails(sqlNames, topicNames, () => isWanted) : undefined;
      if (!isWanted) return;
      if (read) setDetails(read);
      timer = window.setTimeout(() => load(false), DETAILS_EVERY_MS);
    };
    load(true);
    return () => {
      isWanted = false;
      clearTimeout(timer);
    };
  }, [wanted]);

  if (!details) return { isPartial: false };
  const applications = sql.data?.applications ?? [];
  const resources: Resources = {
    apps: apps.data?.applications ?? [],
    deliveries: deliveries.data?.deliveries ?? [],
    queues: queues.data?.queues ?? [],
    sql: applications.flatMap((application) => {
      const text = details.texts.get(application.name);
      return text ? [{ ...application, ...text }] : [];
    }),
    topics: details.topics,
  };
  const isPartial =
    lists.some(({ error, lacks }) => error || lacks) ||
    [apps.data, queues.data, topics.data, ...details.topics].some((page) => page?.cursor) ||
    resources.sql.length < applications.length ||
    details.topics.length < (topics.data?.topics.length ?? 0);
  return { resources, isPartial };
}
