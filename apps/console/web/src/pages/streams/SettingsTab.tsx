import type { ReactNode } from "react";
import type { Stream, Tag } from "@/api/types";
import { SLOW, useApi } from "@/api/useApi";
import { byteRate, bytes, count, duration, isKnown, plural, UNKNOWN } from "@/lib/format";
import { navigate } from "@/lib/router";
import { humanize, list } from "@/lib/text";
import { HOUR } from "@/lib/time";
import { lossText } from "@/pages/cluster/ArchiveCard";
import { Action } from "@/ui/Action";
import { Copy } from "@/ui/Copy";
import { Field } from "@/ui/Field";
import { Card, display, Empty } from "@/ui/Layout";
import { Status } from "@/ui/Status";
import { type Column, Table } from "@/ui/Table";
import { Time } from "@/ui/Time";
import { checkRetention } from "./CreateStream";
import "./streams.css";

interface Props {
  stream: Stream;
}

const CHANGE = { label: "Change", kind: "quiet" } as const;
/** WEIR_RETENTION_FOREVER */
const FOREVER_HOURS = 876_000;

function Setting({ label, value, children }: { label: string; value: ReactNode; children?: ReactNode }) {
  return (
    <section className="setting" aria-label={label}>
      <b>{label}</b>
      <p>{display(value)}</p>
      {children}
    </section>
  );
}

function Retention({ stream: { name: stream, retention_hours } }: Props) {
  const isForever = retention_hours === FOREVER_HOURS;
  return (
    <Setting label="Retention" value={isForever ? "Forever" : duration(retention_hours * HOUR)}>
      <Action
        {...CHANGE}
        title="Change retention"
        route="PUT /streams/:stream/retention"
        initial={{ retention: isForever ? "forever" : `${retention_hours}h` }}
        check={checkRetention}
        args={(values) => ({ stream, ...values })}
      >
        {({ bind }) => (
          <Field
            label="Retention"
            required
            hint="1h to 365d; if archived or a Kafka topic, up to 10y or forever. Older records are deleted for good."
            {...bind("retention")}
          />
        )}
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

function Mode({ stream: { name: stream, mode } }: Props) {
  const next = mode === "on-demand" ? "provisioned" : "on-demand";
  return (
    <Setting label="Capacity mode" value={mode && humanize(mode)}>
      <Action
        {...CHANGE}
        title={`Switch to ${next}`}
        route="PUT /streams/:stream/mode"
        args={() => ({ stream, mode: next }) as const}
      >
        <p>An on-demand stream splits and merges its shards with the load. A provisioned one keeps those it has.</p>
      </Action>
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

function Limits({ stream: { name: stream, limits } }: Props) {
  const stated = [
    limits.write_bytes && `${byteRate(limits.write_bytes)} in`,
    limits.write_records && `${count(limits.write_records)} records/s in`,
    limits.read_bytes && `${byteRate(limits.read_bytes)} out`,
  ];
  return (
    <Setting label="Limits per shard" value={stated.filter(Boolean).join(" · ") || UNKNOWN}>
      <Action
        {...CHANGE}
        title="Change limits"
        route="PUT /streams/:stream/limits"
        initial={{ write_bytes: "", write_records: "", read_bytes: "" }}
        args={(values) => ({ stream, ...values })}
      >
        {({ bind }) => (
          <>
            <p>Per shard and second: a value such as 4MiB, or none.</p>
            <div className="fields">
              <Field label="Bytes in" placeholder="unchanged" {...bind("write_bytes")} />
              <Field label="Records in" placeholder="unchanged" {...bind("write_records")} />
              <Field label="Bytes out" placeholder="unchanged" {...bind("read_bytes")} />
            </div>
          </>
        )}
      </Action>
    </Setting>
  );
}

function RetentionSize({ stream: { name: stream, retention_bytes } }: Props) {
  return (
    <Setting label="Size limit" value={retention_bytes ? `${bytes(retention_bytes)} in each shard` : "None"}>
      <Action
        {...CHANGE}
        title="Change the size limit"
        route="PUT /streams/:stream/retention-size"
        initial={{ size: "" }}
        args={({ size }) => ({ stream, size })}
      >
        {({ bind }) => (
          <Field
            label="Size"
            required
            hint="10GiB, or none. A shard that holds more deletes its oldest records for good, even unread ones."
            {...bind("size")}
          />
        )}
      </Action>
    </Setting>
  );
}

function RecordSize({ stream: { name: stream, max_record_bytes } }: Props) {
  return (
    <Setting label="Maximum record size" value={bytes(max_record_bytes)}>
      <Action
        {...CHANGE}
        title="Change the maximum record size"
        route="PUT /streams/:stream/record-size"
        initial={{ size: "" }}
        args={({ size }) => ({ stream, size })}
      >
        {({ bind }) => <Field label="Size" required hint="1MiB to 10MiB" {...bind("size")} />}
      </Action>
    </Setting>
  );
}

function Encryption({ stream: { name: stream, encryption_key } }: Props) {
  return (
    <Setting label="Encryption" value={encryption_key || "Off"}>
      {encryption_key ? (
        <Action
          {...CHANGE}
          title="Stop encrypting"
          route="DELETE /streams/:stream/encryption"
          args={() => ({ stream })}
        >
          <p>New records are stored unencrypted. Existing ones stay as they are.</p>
        </Action>
      ) : (
        <Action
          {...CHANGE}
          title="Encrypt new records"
          route="PUT /streams/:stream/encryption"
          initial={{ key: "" }}
          args={({ key }) => ({ stream, key })}
        >
          {({ bind }) => (
            <Field label="Key" placeholder="alias/aws/kinesis" hint="A key ID or an alias" {...bind("key")} />
          )}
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

function Delete({ stream: { name: stream, records, consumers, deliveries } }: Props) {
  const readers = [
    consumers ? plural(consumers, "consumer") : "",
    deliveries?.length ? plural(deliveries.length, "delivery", "deliveries") : "",
  ].filter(Boolean);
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
          This deletes <b>{isKnown(records) ? plural(records, "record") : "all its records"}</b>. Without an
          archive, that cannot be undone.
          {readers.length > 0 && (
            <>
              {" "}
              It is read by <b>{list(readers)}</b>.
            </>
          )}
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
        <Retention stream={stream} />
        <RetentionSize stream={stream} />
        <Archived stream={stream} />
        <Mode stream={stream} />
        <Kafka stream={stream} />
        <Limits stream={stream} />
        <RecordSize stream={stream} />
        <Encryption stream={stream} />
      </Card>
      <Tags stream={stream} />
      <Card flush>
        <Delete stream={stream} />
      </Card>
    </>
  );
}
