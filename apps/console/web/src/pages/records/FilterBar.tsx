import { type FormEvent, useId, useState } from "react";
import { useShortcut } from "@/lib/hooks";
import { navigate, withQuery } from "@/lib/router";
import type { Clock } from "@/lib/time";
import { optionalNumber } from "@/ui/Action";
import { Button } from "@/ui/Button";
import { Field } from "@/ui/Field";
import { TimeField } from "@/ui/Time";
import type { Selection } from "./useRecords";

const NUMBER = { inputMode: "numeric", pattern: "\\d+" } as const;
const NAMES = ["match", "key", "where", "shard", "partition", "offset", "from", "to", "fields"] as const;
type Filters = Record<(typeof NAMES)[number], string>;

export const filtersOf = (address: URL) =>
  Object.fromEntries(NAMES.map((name) => [name, address.searchParams.get(name) ?? ""])) as Filters;

export const needsSearch = ({ match, key, where, offset, from, to }: Filters) =>
  Boolean(match || key || where || offset || from || to);

export function selectionOf(stream: string, filters: Filters, clock: Clock): Selection {
  const { shard, partition, offset, from, to, ...texts } = filters;
  return {
    stream,
    ...texts,
    shard: optionalNumber(shard.replace("shardId-", "")),
    partition: optionalNumber(partition),
    from_offset: optionalNumber(offset),
    from_ms: clock.parse(from),
    to_ms: clock.parse(to),
  };
}

export function FilterBar({ filters, isTopic }: { filters: Filters; isTopic: boolean }) {
  const id = useId();
  const [edits, setEdits] = useState<Partial<Filters>>({});
  useShortcut("/", () => document.getElementById(id)?.querySelector("input")?.focus());
  const bind = (name: keyof Filters) => ({
    value: edits[name] ?? filters[name],
    onChange: (value: string) => setEdits({ ...edits, [name]: value }),
  });
  const apply = (next: Partial<Filters>) => {
    navigate(withQuery(location.pathname, next));
    setEdits({});
  };
  const onSubmit = (event: FormEvent) => {
    event.preventDefault();
    apply({ ...filters, ...edits });
  };
  return (
    <form id={id} className="toolbar record-filters" aria-label="Filters" onSubmit={onSubmit}>
      <Field label="Data" placeholder="regular expression" {...bind("match")} />
      <Field label="JSON" placeholder="user.country = DE and total > 10" {...bind("where")} />
      <Field label="Columns" placeholder="user.id, total" {...bind("fields")} />
      <Field label="Key" placeholder="any" title="Text, or bytes such as 0x00ff" {...bind("key")} />
      {isTopic && <Field label="Partition" placeholder="all" {...NUMBER} {...bind("partition")} />}
      {isTopic && <Field label="From offset" placeholder="oldest" {...NUMBER} {...bind("offset")} />}
      {(!isTopic || filters.shard) && (
        <Field
          label="Shard"
          placeholder="all"
          inputMode="numeric"
          pattern="(shardId-)?\d+"
          title="The number or ID of a shard"
          {...bind("shard")}
        />
      )}
      <TimeField label="From" placeholder="oldest" {...bind("from")} />
      <TimeField label="Until" placeholder="now" {...bind("to")} />
      <Button type="submit" icon="search">
        Search
      </Button>
      {NAMES.some((name) => filters[name]) && (
        <Button kind="quiet" onClick={() => apply({})}>
          Clear
        </Button>
      )}
    </form>
  );
}
