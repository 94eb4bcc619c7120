import type { History, Stream } from "@/api/types";
import { SLOW, useApi } from "@/api/useApi";
import { byteRate, bytes, duration, isKnown, plural, rate } from "@/lib/format";
import { Chart } from "@/ui/Chart";
import { chartOf, RangeChoice, useHistory } from "@/ui/History";
import { Loaded } from "@/ui/Loaded";

const CHARTS = [
  { title: "Bytes in", metric: "in_bytes_per_s", format: byteRate, color: "accent", limit: "write_bytes" },
  { title: "Bytes out", metric: "out_bytes_per_s", format: byteRate, color: "violet", limit: "read_bytes" },
  { title: "Records in", metric: "in_records_per_s", format: rate, color: "accent", limit: "write_records" },
  { title: "Records out", metric: "out_records_per_s", format: rate, color: "violet", limit: null },
  { title: "Throttles", metric: "throttles_per_s", format: rate, color: "blue", limit: null },
  { title: "Iterator age", metric: "iterator_age_ms", format: duration, color: "blue", limit: null },
] as const;

/** The area under a series, or null if none of it is known. */
function total(history: History, metric: "in_records_per_s" | "in_bytes_per_s"): number | null {
  const rates = history.series[metric]?.filter(isKnown);
  return rates?.length ? (rates.reduce((a, b) => a + b) * history.step_ms) / 1000 : null;
}

export function TrafficTab({ stream }: { stream: Stream }) {
  const history = useHistory(`stream/${stream.name}`);
  const changes = useApi("GET /events", { stream: stream.name, limit: 200 }, SLOW).data?.events;
  const events = changes?.map(({ time_ms, what }) => ({ at: time_ms, text: what }));
  const ofAllShards = (limit: number | null) => (limit && stream.shard_count ? limit * stream.shard_count : null);
  return (
    <>
      <div className="toolbar">
        <RangeChoice />
        {history.data && (
          <small className="end">
            Charted: {plural(total(history.data, "in_records_per_s"), "record")} and{" "}
            {bytes(total(history.data, "in_bytes_per_s"))} in. Ticks below an axis are events.
          </small>
        )}
      </div>
      <Loaded of={history}>
        {(data) => (
          <div className="columns">
            {CHARTS.map(({ metric, color, limit, ...chart }) => (
              <Chart
                key={metric}
                {...chart}
                {...chartOf(data, metric, color)}
                events={events}
                limit={limit && ofAllShards(stream.limits[limit])}
              />
            ))}
          </div>
        )}
      </Loaded>
    </>
  );
}
