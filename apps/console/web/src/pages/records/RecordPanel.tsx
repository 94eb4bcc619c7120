import { useMemo, useState } from "react";
import { urlOf } from "@/api/client";
import { pageOf } from "@/api/subjects";
import type { DecodedPart, RecordDetails, RecordPart } from "@/api/types";
import { ONCE, useApi } from "@/api/useApi";
import { fromBase64, hex } from "@/lib/bytes";
import { bytes } from "@/lib/format";
import { path, withQuery } from "@/lib/router";
import { sentence, visible } from "@/lib/text";
import { optionalNumber } from "@/ui/Action";
import { LongId } from "@/ui/Copy";
import { Icon } from "@/ui/Icon";
import { Facts } from "@/ui/Layout";
import { Link } from "@/ui/Link";
import { Loaded } from "@/ui/Loaded";
import { Panel } from "@/ui/Overlay";
import { Payload } from "@/ui/Payload";
import { Notice } from "@/ui/Status";
import { Time } from "@/ui/Time";
import { PutRecord } from "./PutRecord";

function Data({ part: { data_base64, offset, total }, onSeek }: { part: DecodedPart; onSeek(offset: number): void }) {
  const data = useMemo(() => fromBase64(data_base64), [data_base64]);
  return <Payload data={data} offset={offset} size={total} onSeek={onSeek} />;
}

/** As the filter Key takes it. */
const hexOf = (base64: string) => `0x${hex(fromBase64(base64)).replaceAll(" ", "")}`;

/** A key, or a header's name or value. Only one of the arguments is set, or none for null. */
function Bytes({ text, base64 }: { text?: string | null; base64?: string }) {
  if (base64 !== undefined) return <code>{hexOf(base64)}</code>;
  return typeof text === "string" ? <code>{visible(text)}</code> : <span className="tag">null</span>;
}

function Headers({ headers }: Pick<RecordDetails, "headers">) {
  return (
    <>
      {[...headers.entries()].map(([place, header]) => (
        <div key={place}>
          <Bytes text={header.name} base64={header.name_base64} />:{" "}
          <Bytes text={header.value} base64={header.value_base64} />
        </div>
      ))}
    </>
  );
}

/** Facts that only repeat the partition key or the arrival are left out. */
function detailFacts({ details, decoded_key, partition_key, arrival_ms }: RecordPart, isTopic: boolean) {
  if (!details) return {};
  const { key, key_base64, headers, created_ms, partition, offset, tombstone } = details;
  return {
    Key: decoded_key ? <Bytes text={decoded_key} /> : key !== partition_key && <Bytes text={key} base64={key_base64} />,
    Headers: headers.length > 0 && <Headers headers={headers} />,
    Created: created_ms !== null && created_ms !== arrival_ms && <Time ms={created_ms} to="exact" />,
    Position: isTopic && offset !== null && `Partition ${partition}, offset ${offset}`,
    Value: tombstone && "null (a tombstone)",
  };
}

interface Props {
  stream: string;
  isTopic: boolean;
}

function Head({ stream, isTopic, record }: Props & { record: RecordPart }) {
  const { shard, sequence_number: sequence, sub_sequence, partition_key: key } = record;
  const url = urlOf("GET /streams/:stream/records/:shard/:sequence/download", {
    stream,
    shard,
    sequence,
    sub_sequence: sub_sequence ?? undefined,
  });
  return (
    <>
      <Facts
        facts={{
          "Partition key": Boolean(key) && <code>{visible(key)}</code>,
          ...detailFacts(record, isTopic),
          Arrived: <Time ms={record.arrival_ms} to="exact" />,
          Shard: <Link to={path`/streams/${stream}/shards?shard=${shard}`}>Shard {shard}</Link>,
          "Sequence number": <LongId id={sequence} what="sequence number" />,
          "Within aggregate": sub_sequence ?? false,
          Size: record.gzip ? `${bytes(record.size)} of gzip, ${bytes(record.total)} unpacked` : bytes(record.size),
        }}
      />
      <div className="row">
        <a className="button" href={url} download>
          <Icon name="download" />
          Download
        </a>
        <PutRecord stream={stream} label="Put again" original={{ record, url, isTopic }} />
        {key && (
          <Link className="button" to={withQuery(pageOf("stream", stream), { key })}>
            All with this key
          </Link>
        )}
      </div>
    </>
  );
}

function Details({ stream, isTopic, id }: Props & { id: string }) {
  const [offset, setOffset] = useState(0);
  const [shard = "", sequence = "", sub = ""] = id.split(".");
  const part = useApi(
    "GET /streams/:stream/records/:shard/:sequence",
    { stream, shard: Number(shard), sequence, sub_sequence: optionalNumber(sub), offset },
    { ...ONCE, keep: true },
  );
  return (
    <Loaded of={part}>
      {(record) => (
        <>
          {record.sequence_number !== sequence && (
            <Notice tone="info">This is the first record after the sequence number in the link.</Notice>
          )}
          <Head stream={stream} isTopic={isTopic} record={record} />
          {record.truncated && (
            <Notice tone="warning">Unpacking stopped after {bytes(record.total)}. The download is complete.</Notice>
          )}
          {record.decoding_problem && <Notice tone="warning">{sentence(record.decoding_problem)}</Notice>}
          <Data part={record.decoded ?? record} onSeek={setOffset} />
        </>
      )}
    </Loaded>
  );
}

export function RecordPanel({ onClose, ...props }: Props & { id: string; onClose(): void }) {
  return (
    <Panel title="Record" onClose={onClose}>
      <Details key={props.id} {...props} />
    </Panel>
  );
}
