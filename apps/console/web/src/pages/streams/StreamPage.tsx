import { isKafkaTopic, pageOf } from "@/api/subjects";
import type { Envelope, Stream } from "@/api/types";
import { useApi } from "@/api/useApi";
import { byteRate, bytes, isKnown, mark, plural } from "@/lib/format";
import { withQuery } from "@/lib/router";
import { ConsumerList } from "@/pages/consumers/ConsumersPage";
import { PutRecord } from "@/pages/records/PutRecord";
import { RecordsTab } from "@/pages/records/RecordsTab";
import { RejectedLink } from "@/pages/rejected/RejectedLink";
import { ShardsTab } from "@/pages/shards/ShardsTab";
import { selectAll } from "@/pages/sql/draft";
import { Icon } from "@/ui/Icon";
import { Page, Tabs } from "@/ui/Layout";
import { Link } from "@/ui/Link";
import { Loaded, without } from "@/ui/Loaded";
import { AccessTab } from "./AccessTab";
import { SettingsTab } from "./SettingsTab";
import { StreamState } from "./StreamTable";
import { TrafficTab } from "./TrafficTab";

const TABS = {
  "": "Records",
  traffic: "Traffic",
  shards: "Shards",
  consumers: "Consumers",
  access: "Access",
  settings: "Settings",
};

function Summary({ stream }: { stream: Envelope & Stream }) {
  const figures = [
    isKnown(stream.shard_count) && plural(stream.shard_count, isKafkaTopic(stream) ? "partition" : "shard"),
    isKnown(stream.records) && mark(stream.records_is_upper_bound) + plural(stream.records, "record"),
    isKnown(stream.bytes) && bytes(stream.bytes),
    isKnown(stream.in_bytes_per_s) && `${byteRate(stream.in_bytes_per_s)} in`,
    without(stream),
  ];
  return (
    <>
      <StreamState stream={stream} />
      <span>{figures.filter(Boolean).join(" · ")}</span>
    </>
  );
}

function Tab({ stream, tab }: { stream: Stream; tab: string }) {
  switch (tab) {
    case "traffic":
      return <TrafficTab stream={stream} />;
    case "shards":
      return <ShardsTab stream={stream} />;
    case "consumers":
      return <ConsumerList stream={stream.name} />;
    case "access":
      return <AccessTab stream={stream.name} />;
    case "settings":
      return <SettingsTab stream={stream} />;
    default:
      return <RecordsTab stream={stream.name} isTopic={isKafkaTopic(stream)} />;
  }
}

export function StreamPage({ name, tab }: { name: string; tab: string }) {
  const stream = useApi("GET /streams/:stream", { stream: name });
  const actions = (
    <>
      <RejectedLink of="stream" name={name} />
      <Link className="button" to={withQuery("/sql", { sql: selectAll(name) })}>
        <Icon name="sql" />
        Query
      </Link>
      <PutRecord stream={name} kind="primary" icon="plus" />
    </>
  );
  return (
    <Page
      title={name}
      parent="Streams"
      summary={stream.data && <Summary stream={stream.data} />}
      actions={stream.data && actions}
    >
      <Tabs base={pageOf("stream", name)} tabs={TABS} current={tab} />
      <Loaded of={stream}>{(data) => <Tab stream={data} tab={tab} />}</Loaded>
    </Page>
  );
}
