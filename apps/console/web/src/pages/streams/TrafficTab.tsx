import type { History, Stream } from "@/api/types";
import { SLOW, useApi } from "@/api/useApi";
import { byteRate, bytes, duration, isKnown, plural, rate } from "@/lib/format";
import { Chart } from "@/ui/Chart";
import { chartOf, RangeChoice, useHistory } from "@/ui/History";
import { Loaded } from "@/ui/Loaded";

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
            <Chart
              title="Bytes"
              format={byteRate}
              events={events}
              limit={ofAllShards(stream.limits.write_bytes)}
              {...chartOf(data, ["in_bytes_per_s", "In", "accent"], ["out_bytes_per_s", "Out", "violet"])}
            />
            <Chart
              title="Records"
              format={rate}
              events={events}
              limit={ofAllShards(stream.limits.write_records)}
              {...chartOf(data, ["in_records_per_s", "In", "accent"], ["out_records_per_s", "Out", "violet"])}
            />
            <Chart
              title="Iterator age"
              format={duration}
              events={events}
              {...chartOf(data, ["iterator_age_ms", "Greatest", "blue"])}
            />
            <Chart
              title="Throttles"
              format={rate}
              events={events}
              {...chartOf(data, ["throttles_per_s", "Rejected", "blue"])}
            />
          </div>
        )}
      </Loaded>
    </>
  );
}
