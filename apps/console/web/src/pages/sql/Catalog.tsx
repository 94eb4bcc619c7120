import { useEffect, useState } from "react";
import type { Columns, Envelope } from "@/api/types";
import { ONCE, type Resource, useApi } from "@/api/useApi";
import { count } from "@/lib/format";
import { useDebounced } from "@/lib/hooks";
import { sentence, visible } from "@/lib/text";
import { Button } from "@/ui/Button";
import { Filter } from "@/ui/Field";
import { Icon } from "@/ui/Icon";
import { Card } from "@/ui/Layout";
import { Loaded, Skeleton } from "@/ui/Loaded";
import { draft, selectAll } from "./draft";

function append(statement: string) {
  const before = draft.get().trimEnd();
  draft.set(before ? `${before.replace(/;$/, "")};\n\n${statement}` : statement);
}

function ColumnList({ stream, of: { data, error } }: { stream: string; of: Resource<Envelope & Columns> }) {
  if (!data) return error ? <small className="catalog-columns">{sentence(error.message)}</small> : <Skeleton />;
  return (
    <div className="catalog-columns">
      {data.columns.map(({ name, type }) => (
        <p key={name}>
          <code>{visible(name)}</code>
          <small>{type.toLowerCase()}</small>
        </p>
      ))}
      <div>
        <Button kind="quiet" onClick={() => append(selectAll(stream))}>
          Select all
        </Button>
        <Button kind="quiet" onClick={() => append(data.sql)}>
          Declare input
        </Button>
      </div>
    </div>
  );
}

/** Streams, and the columns that the records of one suggest. Reports all these names for completion. */
export function Catalog({ onDiscover }: { onDiscover(tables: Record<string, string[]>): void }) {
  const [q, setQ] = useState("");
  const [open, setOpen] = useState("");
  const streams = useApi("GET /streams", { q: useDebounced(q), limit: 20 }, { ...ONCE, keep: true });
  const columns = useApi("GET /streams/:stream/columns", open ? { stream: open } : null, ONCE);

  useEffect(() => {
    const names = columns.data?.columns.map(({ name }) => name) ?? [];
    onDiscover(Object.fromEntries(streams.data?.streams.map(({ name }) => [name, name === open ? names : []]) ?? []));
  }, [streams.data, columns.data, open, onDiscover]);

  return (
    <Card title="Streams">
      <Filter label="Filter streams" value={q} onChange={setQ} />
      <Loaded of={streams}>
        {({ streams: rows, total }) => (
          <>
            <ul className="catalog">
              {rows.map(({ name }) => (
                <li key={name}>
                  <button
                    type="button"
                    aria-expanded={name === open}
                    onClick={() => setOpen(name === open ? "" : name)}
                  >
                    <Icon name={name === open ? "down" : "right"} />
                    {name}
                  </button>
                  {name === open && <ColumnList stream={name} of={columns} />}
                </li>
              ))}
            </ul>
            {total > rows.length && <small>and {count(total - rows.length)} more</small>}
            {!total && <small>No streams.</small>}
          </>
        )}
      </Loaded>
    </Card>
  );
}
