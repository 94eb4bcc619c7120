import { SLOW, useApi } from "@/api/useApi";
import { plural, sum } from "@/lib/format";
import { useBrush } from "@/lib/hooks";
import { here, navigate } from "@/lib/router";
import { sentence } from "@/lib/text";
import { Bars } from "@/ui/Figure";
import { Time } from "@/ui/Time";
import type { Selection } from "./useRecords";

/** Records over time. Dragging across it sets the filters From and To. */
export function Timeline({ selection: { stream, shard, partition, from_ms, to_ms } }: { selection: Selection }) {
  const { data, error } = useApi("GET /streams/:stream/timeline", { stream, shard, partition, from_ms, to_ms }, SLOW);
  const counts = data?.counts ?? [];
  const barAt = (x: number) => Math.min(Math.floor(x * counts.length), counts.length - 1);
  const startOf = (bar: number) => (data ? data.from_ms + bar * data.step_ms : 0);
  const choose = (left: number, right: number) => {
    const [from, to] = [barAt(left), barAt(right) + 1].map((bar) => new Date(startOf(bar)).toISOString());
    if (counts.length) navigate(here({ from, to, follow: null }));
  };
  const { handlers, pointer, brush } = useBrush(choose, ({ x }) => choose(x, x));
  const nothingCounted = data && !data.complete && !sum(counts);
  if (error?.code === "denied" || nothingCounted) return null;

  const pointed = pointer ? barAt(pointer.x) : -1;
  const records = `${data?.complete ? "" : "About "}${plural(counts[pointed] ?? sum(counts), "record")}`;

  return (
    <div className="timeline">
      <Bars label="Records over time" values={counts} pointed={pointed} {...handlers}>
        {brush && <div className="brush" style={brush} />}
      </Bars>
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
