import { useMemo } from "react";
import { pageOf } from "@/api/subjects";
import type { Message } from "@/api/types";
import { SLOW, useApi } from "@/api/useApi";
import { fromBase64, utf8 } from "@/lib/bytes";
import { count, plural } from "@/lib/format";
import { useDebounced } from "@/lib/hooks";
import { here, useParam } from "@/lib/router";
import { humanize } from "@/lib/text";
import { Segmented } from "@/ui/Button";
import { Field, Filter } from "@/ui/Field";
import { Card, Empty, Facts } from "@/ui/Layout";
import { Link } from "@/ui/Link";
import { Loaded } from "@/ui/Loaded";
import { Panel } from "@/ui/Overlay";
import { WholePayload } from "@/ui/Payload";
import { type Column, Table } from "@/ui/Table";
import { Ago, Time } from "@/ui/Time";

const PEEK_COUNT = 50;
const STATES = ["ready", "in-flight", "delayed", "dead"] as const;

/** Only a queue over a stream, STREAM/NAME, keeps its own dead letters. */
function stateOptions(queue: string) {
  const states = STATES.filter((state) => state !== "dead" || queue.includes("/"));
  return { "": "All", ...Object.fromEntries(states.map((state) => [state, humanize(state)])) };
}

const COLUMNS: Column<Message>[] = [
  { title: "Sent", width: 112, cell: (message) => <Ago ms={message.sent_ms} /> },
  { title: "State", width: 80, cell: ({ state }) => state && humanize(state) },
  { title: "Receives", width: 76, kind: "number", minor: true, cell: (message) => count(message.receive_count) },
  { title: "Body", kind: "data", cell: ({ body }) => body?.slice(0, 256) ?? <span className="tag">binary</span> },
];

const SOURCE: Column<Message> = {
  title: "Dead letter of",
  width: 140,
  cell: ({ source_queue: name }) => name && <Link to={pageOf("queue", name)}>{name}</Link>,
};

const columnsFor = (messages: Message[]) =>
  messages.some((message) => message.source_queue) ? [...COLUMNS.slice(0, -1), SOURCE, ...COLUMNS.slice(-1)] : COLUMNS;

function MessageDetails({ message }: { message: Message }) {
  const { body, body_base64 = "", state = "" } = message;
  const data = useMemo(() => (body === undefined ? fromBase64(body_base64) : utf8(body)), [body, body_base64]);
  const attributes = Object.entries(message.attributes).map(([name, { type, value, value_base64 }]) => [
    name,
    value === undefined ? `${value_base64} (${type}, in base64)` : `${value} (${type})`,
  ]);
  return (
    <>
      <Facts
        facts={{
          ID: <code>{message.id}</code>,
          Sent: <Time ms={message.sent_ms} to="exact" />,
          Sender: message.sender ?? false,
          "Dead letter of": message.source_queue ?? false,
          Received: plural(message.receive_count, "time"),
          State: humanize(state),
          "Hidden until": ["in-flight", "delayed"].includes(state) && <Time ms={message.state_ms} />,
          Group: message.group ?? false,
          "Deduplication ID": message.deduplication_id ?? false,
        }}
      />
      <WholePayload key={message.id} data={data} />
      {attributes.length > 0 && (
        <>
          <h3>Attributes</h3>
          <Facts facts={Object.fromEntries(attributes)} />
        </>
      )}
    </>
  );
}

export function Messages({ queue }: { queue: string }) {
  const [state, setState] = useParam("state");
  const [match, setMatch] = useParam("match");
  const [group, setGroup] = useParam("group");
  const [id, select] = useParam("message");
  const filters = {
    state: STATES.find((known) => known === state),
    match: useDebounced(match, 400),
    group: useDebounced(group, 400),
  };
  const messages = useApi(
    "GET /queues/:queue/messages",
    { queue, count: PEEK_COUNT, ...filters },
    { ...SLOW, keep: true },
  );
  const message = useApi("GET /queues/:queue/messages/:id", id ? { queue, id } : null, SLOW);
  return (
    <Card title="Messages" aside={<small>The first {PEEK_COUNT}. Looking does not count as a receive.</small>} flush>
      <div className="toolbar message-filters">
        <Segmented label="State" options={stateOptions(queue)} value={state} onChange={setState} />
        <Filter label="Body matches" value={match} onChange={setMatch} />
        <Field label="Group" placeholder="any" value={group} onChange={setGroup} />
      </div>
      <Loaded of={messages}>
        {({ items }) => (
          <Table
            label="Messages"
            columns={columnsFor(items)}
            rows={items}
            id={(row) => row.id}
            to={(row) => here({ message: row.id })}
            selected={id}
            empty={
              <Empty icon="queues" title={state || match || group ? "No message matches." : "The queue is empty."} />
            }
          />
        )}
      </Loaded>
      {id && (
        <Panel title="Message" onClose={() => select("")}>
          <Loaded of={message}>{(data) => <MessageDetails message={data} />}</Loaded>
        </Panel>
      )}
    </Card>
  );
}
