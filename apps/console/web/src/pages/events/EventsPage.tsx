import { useMemo } from "react";
import { SLOW, useApi } from "@/api/useApi";
import { useDebounced } from "@/lib/hooks";
import { useClock } from "@/lib/time";
import { StreamField } from "@/pages/streams/StreamField";
import { Field, Filter } from "@/ui/Field";
import { Card, Page } from "@/ui/Layout";
import { Loaded } from "@/ui/Loaded";
import { Pager, useListing, useListParam } from "@/ui/Paging";
import { TimeField } from "@/ui/Time";
import { EventList, TOPICS } from "./EventList";

const TOPIC_OPTIONS = {
  "": "Everything",
  ...Object.fromEntries(Object.entries(TOPICS).map(([topic, [label]]) => [topic, label])),
};

export function EventsPage() {
  const clock = useClock();
  const { filter, page } = useListing();
  const stream = useListParam("stream");
  const topic = useListParam("topic");
  const from = useListParam("from", "3d");
  const to = useListParam("to");
  const span = useMemo(
    () => ({ from_ms: clock.parse(from.value), to_ms: clock.parse(to.value) }),
    [clock, from.value, to.value],
  );
  const filters = { ...page, ...span, stream: useDebounced(stream.value, 400), topic: topic.value, limit: 200 };
  const events = useApi("GET /events", filters, { ...SLOW, keep: true });
  return (
    <Page title="Events">
      <div className="toolbar">
        <Filter label="Filter events" {...filter} />
        <Field label="About" options={TOPIC_OPTIONS} {...topic} />
        <StreamField placeholder="any" {...stream} />
        <TimeField label="From" {...from} />
        <TimeField label="To" placeholder="now" {...to} />
      </div>
      <Card flush>
        <Loaded of={events}>
          {(data) => (
            <>
              <EventList events={data.events} />
              <Pager page={data} shown={data.events.length} noun="event" />
            </>
          )}
        </Loaded>
      </Card>
    </Page>
  );
}
