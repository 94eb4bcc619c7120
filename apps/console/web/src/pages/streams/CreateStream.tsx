import { useState } from "react";
import { session } from "@/api/client";
import { pageOf } from "@/api/subjects";
import { ONCE, useApi } from "@/api/useApi";
import { navigate } from "@/lib/router";
import { Action } from "@/ui/Action";
import { Segmented } from "@/ui/Button";
import { Command } from "@/ui/Copy";
import { type Binding, Field } from "@/ui/Field";
import { Empty } from "@/ui/Layout";

const PLACEMENTS = { "": "Require three zones", shared: "Allow replicas in the same zone" };

/** Only a cluster with fewer than three zones has this choice. */
function PlacementField(binding: Binding) {
  const brokers = useApi("GET /cluster", {}, ONCE).data?.brokers;
  if (!brokers || new Set(brokers.map(({ zone }) => zone)).size >= 3) return null;
  return <Field label="Placement" options={PLACEMENTS} {...binding} />;
}

/** Pages show days, but the command would take a bare number as hours. */
export const checkRetention = ({ retention }: { retention: string }) =>
  Number(retention) ? "Add a unit to the retention: h for hours, or d for days." : undefined;

export function CreateStream() {
  return (
    <Action
      label="Create stream"
      kind="primary"
      icon="plus"
      route="POST /streams"
      initial={{ name: "", shards: "1", retention: "24h", placement: "" }}
      args={({ name, shards, retention, placement }) => ({
        name,
        shards: Number(shards),
        retention,
        allow_fewer_zones: Boolean(placement),
      })}
      check={checkRetention}
      onDone={({ name }) => navigate(pageOf("stream", name))}
    >
      {({ bind }) => (
        <>
          <Field label="Name" required hint="Up to 128 letters, digits, _ . and -" {...bind("name")} />
          <div className="fields">
            <Field
              label="Shards"
              type="number"
              min={1}
              required
              hint="You can split and merge them later"
              {...bind("shards")}
            />
            <Field label="Retention" hint="1h to 365d" {...bind("retention")} />
          </div>
          <PlacementField {...bind("placement")} />
        </>
      )}
    </Action>
  );
}

export function FirstStream() {
  const [client, setClient] = useState("weir");
  const endpoint = session.get()?.endpoint ?? "ENDPOINT";
  const examples: Record<string, string> = {
    weir: "weir stream create orders --shards 2",
    aws: `aws kinesis create-stream --endpoint-url ${endpoint} \\\n  --stream-name orders --shard-count 2`,
    boto3: [
      `kinesis = boto3.client("kinesis", endpoint_url="${endpoint}")`,
      'kinesis.create_stream(StreamName="orders", ShardCount=2)',
    ].join("\n"),
  };
  return (
    <Empty icon="streams" title="No streams yet.">
      <p>A stream is an ordered, replicated log of records. Create one here, or from your own tools.</p>
      <CreateStream />
      <div className="examples">
        <Segmented
          label="Client"
          options={{ weir: "weir", aws: "AWS CLI", boto3: "boto3" }}
          value={client}
          onChange={setClient}
        />
        <Command text={examples[client] ?? ""} />
      </div>
    </Empty>
  );
}
