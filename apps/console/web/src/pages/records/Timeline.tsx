import { SLOW, useApi } from "@/api/useApi";
import { plural, sum } from "@/lib/format";
import { useBrush } from "@/lib/hooks";
import { here, navigate } from "@/lib/router";
import { classes, sentence } from "@/lib/text";
import { Time } from "@/ui/Time";
import type { Selection } from "./useRecords";

/** Records over time. Dragging across it sets the filters From and To. */
export function Timeline({ selection: { stream, shard, from_ms, to_ms } }: { selection: Selection }) {
  const { data, error } = useApi("GET /streams/:stream/timeline", { stream, shard, from_ms, to_ms }, SLOW);
  const counts = data?.counts ?? [];
  const barAt = (x: number) => Math.min(Math.floor(x * counts.length), counts.length - 1);
  const startOf = (bar: number) => (data ? data.from_ms + bar * data.step_ms : 0);
  const choose = (left: number, right: number) => {
    const [from, to] = [barAt(left), barAt(right) + 1].map((bar) => new Date(startOf(bar)).toISOString());
    if (counts.length) navigate(here({ from, to, follow: null }));
  };
  const { handlers, pointer, brush } = useBrush(choose, ({ x }) => choose(x, x));
  if (error?.code === "denied") return null;

  const top = Math.max(1, ...counts);
  const pointed = pointer ? barAt(pointer.x) : -1;
  const records = `${data?.complete ? "" : "About "}${plural(counts[pointed] ?? sum(counts), "record")}`;
  const bars = counts.map((value, bar) => ({ bar, height: value ? `max(${(100 * value) / top}%, 3px)` : 0 }));
  return (
    <div className="timeline">
      <div className="timeline-bars" role="img" aria-label="Records over time" {...handlers}>
        {bars.map(({ bar, height }) => (
          <i key={bar} className={classes(bar === pointed && "pointed")} style={{ height }} />
        ))}
        {brush && <div className="brush" style={brush} />}
      </div>
      <small className="axis">
        {data ? (
          <>
            <Time ms={startOf(0)} />
            <span>
              {records}
              {pointer && (
                <>
                  {" "}
                  at <Time ms={startOf(pointed)} />. Drag to choose a span.
                </>
              )}
            </span>
            <Time ms={startOf(counts.length)} />
          </>
        ) : (
          error && sentence(error.message)
        )}
      </small>
    </div>
  );
}
