import type { Envelope, Overview, Series } from "@/api/types";
import { SLOW, useApi } from "@/api/useApi";
import { atLeast, byteRate, decimal, duration, isKnown, type Maybe, plural } from "@/lib/format";
import { visible } from "@/lib/text";
import { Zones } from "@/pages/cluster/Zones";
import { EventList } from "@/pages/events/EventList";
import { FirstStream } from "@/pages/streams/CreateStream";
import { STREAM_COLUMNS, StreamTable } from "@/pages/streams/StreamTable";
import { Figure, Sparkline } from "@/ui/Figure";
import { firstStep } from "@/ui/History";
import { Card } from "@/ui/Layout";
import { Link } from "@/ui/Link";
import { Loaded, without } from "@/ui/Loaded";
import { Verdict } from "./Verdict";
import "./overview.css";

const { name, trend, bytesIn, lag } = STREAM_COLUMNS;

/** The last 5 minutes, like the sparklines of streams. */
const SPARK_MS = 5 * 60_000;

function Figures({ totals }: { totals?: Envelope & Overview }) {
  const history = useApi("GET /history", { of: "cluster" }).data;
  const recent = (metric: keyof Series) =>
    history?.series[metric]?.slice(firstStep(history)).slice(-SPARK_MS / history.step_ms);
  const records = (perSecond: Maybe<number>) =>
    without(totals) || (isKnown(perSecond) && `${decimal(perSecond)} records/s`);
  const lagging = totals?.unknown_lags ? `unknown for ${plural(totals.unknown_lags, "consumer")}` : totals?.lag_app;
  return (
    <div className="figures">
      <Figure label="In" value={byteRate(totals?.in_bytes_per_s)} note={records(totals?.in_records_per_s)}>
        <Sparkline values={recent("in_bytes_per_s")} />
      </Figure>
      <Figure label="Out" value={byteRate(totals?.out_bytes_per_s)} note={records(totals?.out_records_per_s)}>
        <Sparkline values={recent("out_bytes_per_s")} color="violet" />
      </Figure>
      <Figure
        label="Commit p99"
        value={duration(totals?.commit_p99_ms)}
        note={without(totals) || "synced by a majority"}
      >
        <Sparkline values={recent("commit_p99_ms")} color="blue" />
      </Figure>
      <Figure
        label="Greatest lag"
        value={atLeast(totals?.lag_ms)}
        note={lagging ? <Link to="/consumers?sort=-lag_ms">{visible(lagging)}</Link> : ""}
      >
        <Sparkline values={recent("lag_ms")} color="blue" />
      </Figure>
    </div>
  );
}

export function OverviewPage() {
  const totals = useApi("GET /overview", {});
  const cluster = useApi("GET /cluster", {});
  const events = useApi("GET /events", { limit: 50 }, SLOW);
  const empty = totals.data?.streams === 0;
  return (
    <>
      <Verdict cluster={cluster.data} />
      {empty ? (
        <Card flush>
          <Loaded of={totals}>{() => <FirstStream />}</Loaded>
        </Card>
      ) : (
        <Figures totals={totals.data} />
      )}
      {cluster.error?.code !== "denied" && <Loaded of={cluster}>{(data) => <Zones cluster={data} />}</Loaded>}
      <div className="columns">
        {!empty && (
          <Card title="Busiest streams" aside={<Link to="/streams">All streams</Link>} flush>
            <Loaded of={totals}>
              {({ busiest }) => <StreamTable streams={busiest} columns={[name, trend, bytesIn, lag]} />}
            </Loaded>
          </Card>
        )}
        <Card title="What happened" aside={<Link to="/events">All events</Link>} flush>
          <Loaded of={events}>{(data) => <EventList events={data.events} brief />}</Loaded>
        </Card>
      </div>
    </>
  );
}
