import { useRef, useState, useSyncExternalStore } from "react";
import { connection } from "@/api/live";
import { count, isKnown, plural } from "@/lib/format";
import { useParam } from "@/lib/router";
import { useStore } from "@/lib/store";
import { shell } from "@/lib/text";
import { Button } from "@/ui/Button";
import { Command } from "@/ui/Copy";
import { Empty } from "@/ui/Layout";
import { Failure, Skeleton, Unreadable } from "@/ui/Loaded";
import { Notice, Status } from "@/ui/Status";
import { Export } from "./Export";
import { PutRecord } from "./PutRecord";
import { RecordTable } from "./RecordTable";
import { type Selection, useTail } from "./useRecords";

function subscribeToScroll(onScroll: () => void) {
  addEventListener("scroll", onScroll, { passive: true });
  return () => removeEventListener("scroll", onScroll);
}

/** Whether the user is reading the rows: has scrolled, points at them, or moves through them by keys. */
function useReading() {
  const scrolled = useSyncExternalStore(subscribeToScroll, () => scrollY > 160);
  const [pointing, setPointing] = useState(false);
  const [focused, setFocused] = useState(false);
  const handlers = {
    onPointerMove: () => setPointing(true),
    onPointerLeave: () => setPointing(false),
    onFocus: () => setFocused(Boolean(document.activeElement?.matches(":focus-visible"))),
    onBlur: () => setFocused(false),
  };
  return [scrolled || pointing || focused, handlers] as const;
}

function Waiting({ selection: { stream, shard, partition, key, match, where } }: { selection: Selection }) {
  if (key || match || where || isKnown(shard ?? partition))
    return <Empty icon="search" title="Waiting for a record that matches" />;
  return (
    <Empty icon="streams" title="Waiting for the first record">
      <p>Records appear here as they arrive.</p>
      <PutRecord stream={stream} label="Put a record" />
      <Command text={shell`echo '{"hello": "world"}' | weir put ${stream}`} />
    </Empty>
  );
}

export function LiveRecords({ selection, isTopic }: { selection: Selection; isTopic: boolean }) {
  const { rows, skipped, unreadShards, error } = useTail(selection);
  const connected = useStore(connection) && !error;
  const [paused, setPaused] = useState(false);
  const [reading, handlers] = useReading();
  const [openRecord] = useParam("record");
  const shown = useRef(rows);
  const held = paused || (Boolean(shown.current?.length) && (reading || Boolean(openRecord)));
  if (!held) shown.current = rows;
  if (!shown.current) return error ? <Unreadable error={error} /> : <Skeleton />;

  const pauseLabel = paused ? "Paused" : "Paused while you read";
  return (
    <>
      <div className="card-bar">
        {connected ? (
          <Status tone={held ? "idle" : "live"}>{held ? pauseLabel : "Live, newest first"}</Status>
        ) : (
          <Status tone="warning">Not live</Status>
        )}
        {skipped > 0 && (
          <span title="The live view shows at most 50 records per second">· {count(skipped)} not shown</span>
        )}
        <div className="row end">
          <Button kind="quiet" icon={paused ? "play" : "pause"} onClick={() => setPaused(!paused)}>
            {paused ? "Resume" : "Pause"}
          </Button>
          <Export selection={selection} />
        </div>
      </div>
      <Failure error={error} />
      {unreadShards > 0 && (
        <Notice tone="warning">
          {plural(unreadShards, "shard")} did not respond in time, so their newest records may be missing here.
        </Notice>
      )}
      {shown.current.length ? (
        <div {...handlers}>
          <RecordTable records={shown.current} isTopic={isTopic} />
        </div>
      ) : (
        <Waiting selection={selection} />
      )}
    </>
  );
}
