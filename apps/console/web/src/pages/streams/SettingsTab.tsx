import type { ReactNode } from "react";
import { type SettingRow, type Stream, streamSettings, type Tag } from "@/api/types";
import { SLOW, useApi } from "@/api/useApi";
import { bytes, duration, plural } from "@/lib/format";
import { navigate } from "@/lib/router";
import { lossText } from "@/pages/cluster/ArchiveCard";
import { Action } from "@/ui/Action";
import { Copy } from "@/ui/Copy";
import { Field } from "@/ui/Field";
import { Card, display, Empty } from "@/ui/Layout";
import { parameterOf, SettingField } from "@/ui/Setting";
import { Status } from "@/ui/Status";
import { type Column, Table } from "@/ui/Table";
import { Time } from "@/ui/Time";
import { checkRetention } from "./CreateStream";
import "./streams.css";

interface Props {
  stream: Stream;
}

const CHANGE = { label: "Change", kind: "quiet" } as const;

function Setting({ label, value, children }: { label: string; value: ReactNode; children?: ReactNode }) {
  return (
    <section className="setting" aria-label={label}>
      <b>{label}</b>
      <p>{display(value)}</p>
      {children}
    </section>
  );
}

function Row({ stream: { name: stream, settings }, row }: Props & { row: SettingRow }) {
  const now = settings?.[row.name];
  return (
    <Setting label={row.label} value={now}>
      <Action
        {...CHANGE}
        title={`Change ${row.label.toLowerCase()}`}
        route="PUT /streams/:stream"
        needs={`${row.needs[0]} stream/${stream}`}
        initial={{ value: now ?? "" }}
        check={({ value }) => (row.name === "retention" ? checkRetention({ retention: value }) : undefined)}
        args={({ value }) => ({ stream, [parameterOf(row)]: value || row.fallback })}
      >
        {({ bind }) => <SettingField row={row} required={row.deletes} {...bind("value")} data-name={row.name} />}
      </Action>
    </Setting>
  );
}

function Archived({ stream: { name } }: Props) {
  const { data, error } = useApi("GET /archive", { stream: name }, SLOW);
  const archived = data?.stream;
  if (!data || error) return <Setting label="Archive" value={null} />;
  if (!archived) return <Setting label="Archive" value="Off" />;
  const figures = [
    `${bytes(archived.bytes)} archived`,
    `brokers keep ${duration(archived.local_ms)}`,
    `a restore would lose ${lossText(archived.loss_ms)}`,
  ];
  return (
    <Setting label="Archive" value={figures.join(" · ")}>
      {archived.problems > 0 && <Status tone="problem">{plural(archived.problems, "problem")}</Status>}
    </Setting>
  );
}

const KAFKA_STATES = {
  off: "Off",
  on: "A topic, with a partition for each open shard",
  compact: "A topic with cleanup.policy=compact: the newest record of each key is kept forever",
};

function Kafka({ stream: { name: stream, kafka } }: Props) {
  return (
    <Setting label="Kafka" value={kafka && KAFKA_STATES[kafka]}>
      {kafka === "off" && (
        <Action
          {...CHANGE}
          title="Switch Kafka on"
          route="PUT /streams/:stream/kafka"
          args={() => ({ stream, state: "on" }) as const}
        >
          <p>
            Kafka's clients see a topic that begins with the next record. Its shards cannot be merged while it is a
            topic, and no server can go back to release 1.1 afterwards.
          </p>
        </Action>
      )}
      {kafka && kafka !== "off" && (
        <Action
          {...CHANGE}
          title="Switch Kafka off"
          route="PUT /streams/:stream/kafka"
          args={() => ({ stream, state: "off" }) as const}
          confirm={stream}
        >
          <p>This removes the topic and its groups' offsets. The records stay, but are not in a later topic.</p>
        </Action>
      )}
    </Setting>
  );
}

function Tags({ stream: { name: stream, tags } }: Props) {
  const columns: Column<Tag>[] = [
    { title: "Key", width: 216, kind: "data", cell: (tag) => tag.key },
    { title: "Value", kind: "data", cell: (tag) => tag.value },
    {
      title: "Actions",
      width: 112,
      kind: "actions",
      cell: ({ key }) => (
        <Action
          label="Remove"
          kind="quiet"
          title={`Remove tag ${key}`}
          route="DELETE /streams/:stream/tags"
          args={() => ({ stream, key })}
        />
      ),
    },
  ];
  const add = (
    <Action
      label="Add tag"
      route="PUT /streams/:stream/tags"
      initial={{ key: "", value: "" }}
      args={(values) => ({ stream, ...values })}
    >
      {({ bind }) => (
        <div className="fields">
          <Field label="Key" required pattern="[^=]+" title="Without =" {...bind("key")} />
          <Field label="Value" {...bind("value")} />
        </div>
      )}
    </Action>
  );
  return (
    <Card title="Tags" aside={add} flush>
      <Table
        label="Tags"
        columns={columns}
        rows={tags ?? []}
        id={({ key }) => key}
        empty={<Empty title={tags ? "No tags." : "The tags cannot be read."} />}
      />
    </Card>
  );
}

function Delete({ stream: { name: stream, records, consumers } }: Props) {
  return (
    <Setting label="Delete" value="Removes the stream and its records from all brokers.">
      <Action
        label="Delete stream"
        title={`Delete ${stream}`}
        route="DELETE /streams/:stream"
        args={() => ({ stream })}
        confirm={stream}
        onDone={() => navigate("/streams")}
      >
        <p>
          It has <b>{plural(records, "record")}</b> and {plural(consumers, "consumer")}.
        </p>
      </Action>
    </Setting>
  );
}

export function SettingsTab({ stream }: Props) {
  return (
    <>
      <Card flush>
        <Setting label="ARN" value={<code>{stream.arn}</code>}>
          <Copy text={stream.arn} what="ARN" />
        </Setting>
        <Setting label="Created" value={<Time ms={stream.created_ms} to="exact" />} />
        {streamSettings.map((row) => (
          <Row key={row.name} stream={stream} row={row} />
        ))}
        <Archived stream={stream} />
        <Kafka stream={stream} />
      </Card>
      <Tags stream={stream} />
      <Card flush>
        <Delete stream={stream} />
      </Card>
    </>
  );
}
