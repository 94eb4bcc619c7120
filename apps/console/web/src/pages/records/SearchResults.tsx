import { bytes, count, plural } from "@/lib/format";
import { here } from "@/lib/router";
import { useClock } from "@/lib/time";
import { Button } from "@/ui/Button";
import { Empty } from "@/ui/Layout";
import { Link } from "@/ui/Link";
import { Failure } from "@/ui/Loaded";
import { Notice, Status } from "@/ui/Status";
import { Export } from "./Export";
import { RecordTable } from "./RecordTable";
import { ROWS_MAX, type Selection, useSearch } from "./useRecords";

const STATES = {
  running: <Status tone="busy">Searching</Status>,
  done: <Status tone="good">Complete</Status>,
  limit: <Status tone="idle">There may be more</Status>,
  stopped: <Status tone="idle">Stopped</Status>,
  error: <Status tone="problem">Incomplete</Status>,
};

export function SearchResults({ selection, isTopic }: { selection: Selection; isTopic: boolean }) {
  const clock = useClock();
  const { search, stop, goOn, restart } = useSearch(selection);
  const { rows, found, end } = search;
  const read = plural(search.records, "record");
  const since = selection.from_ms ? ` since ${clock.minute(selection.from_ms)}` : "";
  return (
    <>
      <div className="card-bar">
        {STATES[end?.reason ?? "running"]}
        <span>
          · <b>{plural(found, "match", "matches")}</b> in {read} ({bytes(search.bytes)}){found > 1 && ", oldest first"}
          {found > ROWS_MAX && `; the last ${count(ROWS_MAX)} are shown`}
        </span>
        <div className="row end">
          {!end && (
            <Button kind="quiet" icon="stop" onClick={stop}>
              Stop
            </Button>
          )}
          {end && (
            <Button kind="quiet" onClick={end.cursor ? goOn : restart}>
              {end.cursor ? "Go on" : "Search again"}
            </Button>
          )}
          <Link className="button quiet" to={here({ follow: true, from: null, to: null, offset: null })}>
            Follow live
          </Link>
          <Export selection={selection} />
        </div>
      </div>
      <Failure error={end?.error} />
      {rows.some((row) => row.sub_sequence !== null) && (
        <Notice tone="idle">
          Aggregated records are unpacked as consumers get them: parts whose key belongs to another shard are left out.
        </Notice>
      )}
      {rows.length > 0 && <RecordTable records={rows} isTopic={isTopic} />}
      {!rows.length && end && !end.error && (
        <Empty icon="search" title={`No match in ${read}${since}.`}>
          {since && (
            <Link className="button" to={here({ from: null })}>
              Search further back
            </Link>
          )}
        </Empty>
      )}
    </>
  );
}
