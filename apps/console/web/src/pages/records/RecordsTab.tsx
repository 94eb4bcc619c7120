import { useMemo } from "react";
import { useAddress, useParam } from "@/lib/router";
import { useClock } from "@/lib/time";
import { Card } from "@/ui/Layout";
import { FilterBar, filtersOf, needsSearch, selectionOf } from "./FilterBar";
import { LiveRecords } from "./LiveRecords";
import { RecordPanel } from "./RecordPanel";
import { SearchResults } from "./SearchResults";
import { Timeline } from "./Timeline";
import "./records.css";

export function RecordsTab({ stream, isTopic }: { stream: string; isTopic: boolean }) {
  const clock = useClock();
  const filters = filtersOf(useAddress());
  const [record, setRecord] = useParam("record");
  const [follow] = useParam("follow");
  const key = JSON.stringify(filters);
  const selection = useMemo(() => selectionOf(stream, JSON.parse(key), clock), [stream, key, clock]);
  const Records = needsSearch(filters) && !follow ? SearchResults : LiveRecords;
  return (
    <>
      <FilterBar filters={filters} isTopic={isTopic} />
      <Card flush>
        <Timeline selection={selection} />
        <Records key={key} selection={selection} isTopic={isTopic} />
      </Card>
      {record && <RecordPanel stream={stream} id={record} isTopic={isTopic} onClose={() => setRecord("")} />}
    </>
  );
}
