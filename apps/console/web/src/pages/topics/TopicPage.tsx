import { health } from "@/api/live";
import type { Subscription } from "@/api/types";
import { SLOW, useApi } from "@/api/useApi";
import { atLeast, count, rate } from "@/lib/format";
import { here, useParam } from "@/lib/router";
import { useStore } from "@/lib/store";
import { visible } from "@/lib/text";
import { useClock } from "@/lib/time";
import { Action } from "@/ui/Action";
import { Field, Filter } from "@/ui/Field";
import { type HistoryChart, HistoryCharts } from "@/ui/History";
import { Card, Empty, Facts, Page } from "@/ui/Layout";
import { Loaded } from "@/ui/Loaded";
import { Outcomes } from "@/ui/Outcomes";
import { Panel } from "@/ui/Overlay";
import { Pager, useListing } from "@/ui/Paging";
import { Code } from "@/ui/Payload";
import { Notice, Status } from "@/ui/Status";
import { type Column, Table } from "@/ui/Table";
import { Ago } from "@/ui/Time";
import { ChangeSubscription, DeleteTopic, Subscribe, Unsubscribe } from "./actions";
import { endpointName, Publish } from "./Publish";

function State({ of }: { of: Subscription }) {
  const { id, pending, replay, catching_up, last_error, behind_messages: behind } = of;
  const findings = useStore(health)?.findings ?? [];
  const noWorker = findings.some(({ code }) => code === "topics_without_worker");
  if (pending) return <Status tone="idle">Unconfirmed</Status>;
  if (behind === null) return <Status tone="idle">Unknown</Status>;
  if (behind && noWorker) return <Status tone="problem">No worker</Status>;
  if (catching_up && last_error) return <Status tone="warning">Retrying</Status>;
  if (catching_up || isReplaying(replay))
    return <Status tone="busy">{isReplaying(replay) ? "Replaying" : "Catching up"}</Status>;
  if (findings.some(({ code, what }) => code === "flow_dropping" && what.includes(id)))
    return <Status tone="problem">Data lost</Status>;
  return <Status tone="good">Active</Status>;
}

const isReplaying = (replay: string | null) => /pending|progress|running/i.test(replay ?? "");

const COLUMNS: Column<Subscription>[] = [
  { title: "Subscriber", cell: (row) => endpointName(row.endpoint) },
  { title: "State", width: 132, cell: (row) => <State of={row} /> },
  { title: "Protocol", width: 88, minor: true, cell: (row) => row.protocol },
  { title: "Filter", kind: "data", cell: (row) => row.filter ?? <span className="tag">all messages</span> },
  { title: "Lag", width: 96, kind: "number", cell: (row) => atLeast(row.behind_ms) },
  { title: "Behind", width: 88, kind: "number", cell: (row) => count(row.behind_messages) },
  { title: "Last error", cell: (row) => row.last_error ?? "" },
];

function Replay({ topic, of: { id: subscription, replay } }: { topic: string; of: Subscription }) {
  const clock = useClock();
  if (isReplaying(replay))
    return (
      <Action
        label="Stop replay"
        route="POST /topics/:topic/replay"
        args={() => ({ topic, subscription, cancel: true })}
      />
    );
  return (
    <Action
      label="Replay"
      title="Replay messages to this subscriber"
      route="POST /topics/:topic/replay"
      initial={{ from: "1h", until: "" }}
      args={({ from, until }) => ({ topic, subscription, from: clock.absolute(from), until: clock.absolute(until) })}
    >
      {({ bind }) => (
        <div className="fields">
          <Field label="Published since" required hint="A time, or trim-horizon" {...bind("from")} />
          <Field label="Until" placeholder="now" {...bind("until")} />
        </div>
      )}
    </Action>
  );
}

function SubscriptionPanel({ topic, of, onClose }: { topic: string; of: Subscription; onClose(): void }) {
  return (
    <Panel title="Subscription" onClose={onClose}>
      <Facts
        facts={{
          State: <State of={of} />,
          Endpoint: <code>{visible(of.endpoint)}</code>,
          ID: <code>{of.id}</code>,
          Lag: atLeast(of.behind_ms),
          "Messages behind": count(of.behind_messages),
          Replay: of.replay ?? false,
        }}
      />
      <h3>Messages since its creation</h3>
      <Outcomes counts={of.counts} />
      {of.last_error && (
        <Notice tone="warning">
          <p>
            Last error, <Ago ms={of.last_error_ms} />: <code>{visible(of.last_error)}</code>
          </p>
        </Notice>
      )}
      <div className="row">
        <ChangeSubscription topic={topic} of={of} />
        <Replay topic={topic} of={of} />
        <Unsubscribe topic={topic} of={of} />
      </div>
      {of.filter && (
        <>
          <h3>Filter on {of.filters_body ? "the body" : "attributes"}</h3>
          <Code text={of.filter} />
        </>
      )}
    </Panel>
  );
}

const NONE = (
  <Empty icon="topics" title="No subscriptions yet.">
    <p>Each subscribed queue, URL, function or stream gets a copy of every message.</p>
  </Empty>
);

const CHARTS: HistoryChart[] = [
  { title: "Traffic", format: rate, lines: { Published: "published", Delivered: "delivered" } },
  { title: "Not delivered", format: rate, lines: { Filtered: "filtered", Failed: "failed", Dead: "dead_letters" } },
];

export function TopicPage({ name }: { name: string }) {
  const { filter, page } = useListing();
  const [selected, select] = useParam("subscription");
  const resource = useApi("GET /topics/:topic", { topic: name, ...page }, { ...SLOW, keep: true });
  const topic = resource.data;
  const subscription = topic?.subscriptions.find(({ id }) => id === selected);
  return (
    <Page
      title={name}
      parent="Topics"
      summary={topic && (topic.fifo ? "FIFO" : "Standard")}
      actions={
        <>
          <Filter label="Filter subscriptions" {...filter} />
          {topic && (
            <>
              <Subscribe topic={topic} />
              <DeleteTopic topic={topic} />
            </>
          )}
          {(topic || resource.error?.code === "denied") && <Publish topic={name} />}
        </>
      }
    >
      <Card flush>
        <Loaded of={resource}>
          {(data) => (
            <>
              <Table
                label="Subscriptions"
                columns={COLUMNS}
                rows={data.subscriptions}
                id={({ id }) => id}
                to={({ id }) => here({ subscription: id })}
                selected={selected}
                empty={page.q ? <Empty title="No subscription matches." /> : NONE}
              />
              <Pager page={data} shown={data.subscriptions.length} noun="subscription" />
              {data.unsearched > 0 && (
                <div className="card-bar">
                  {count(data.unsearched)} more were not searched. <code>weirctl topic export</code> writes them all.
                </div>
              )}
            </>
          )}
        </Loaded>
      </Card>
      {topic && <HistoryCharts of={`topic/${name}`} charts={CHARTS} />}
      {subscription && <SubscriptionPanel topic={name} of={subscription} onClose={() => select("")} />}
    </Page>
  );
}
