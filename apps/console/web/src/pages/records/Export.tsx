import { useState } from "react";
import { urlOf } from "@/api/client";
import { isKnown } from "@/lib/format";
import { shell } from "@/lib/text";
import { optionalNumber } from "@/ui/Action";
import { Button } from "@/ui/Button";
import { Command } from "@/ui/Copy";
import { Field, useForm } from "@/ui/Field";
import { Dialog } from "@/ui/Overlay";
import type { Selection } from "./useRecords";

export function Export({ selection }: { selection: Selection }) {
  const [open, setOpen] = useState(false);
  const { values, bind } = useForm({ format: "jsonl", limit: "10000" });
  const { fields: _fields, ...filter } = selection;
  const { stream, shard, partition, from_offset, key, match, where, from_ms: from, to_ms: until } = filter;
  const format = values.format === "csv" ? "csv" : "jsonl";
  const url = urlOf("GET /streams/:stream/export", { ...filter, format, limit: optionalNumber(values.limit) });
  return (
    <>
      <Button kind="quiet" icon="download" onClick={() => setOpen(true)}>
        Export
      </Button>
      {open && (
        <Dialog title="Export records" onClose={() => setOpen(false)}>
          <p>The whole records that match the filters, from the oldest on, in order within each shard.</p>
          <div className="fields">
            <Field label="Format" options={{ jsonl: "JSON lines", csv: "CSV" }} {...bind("format")} />
            <Field label="At most" type="number" min={1} placeholder="all" {...bind("limit")} />
          </div>
          {format === "jsonl" && !isKnown(partition ?? from_offset) && (
            <Command
              text={shell`weir get ${stream} --details --deaggregate ${{ shard, key, match, where, from, until, count: values.limit }}`}
            />
          )}
          <a className="button primary end" href={url} download>
            Download
          </a>
        </Dialog>
      )}
    </>
  );
}
