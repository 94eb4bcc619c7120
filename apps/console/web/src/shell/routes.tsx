import { segments, useAddress } from "@/lib/router";
import { AccessPage } from "@/pages/access/AccessPage";
import { ClusterPage } from "@/pages/cluster/ClusterPage";
import { ConsumerPage } from "@/pages/consumers/ConsumerPage";
import { ConsumersPage } from "@/pages/consumers/ConsumersPage";
import { DeliveriesPage } from "@/pages/deliveries/DeliveriesPage";
import { DeliveryPage } from "@/pages/deliveries/DeliveryPage";
import { EventsPage } from "@/pages/events/EventsPage";
import { MapPage } from "@/pages/map/MapPage";
import { OverviewPage } from "@/pages/overview/OverviewPage";
import { QueuePage } from "@/pages/queues/QueuePage";
import { QueuesPage } from "@/pages/queues/QueuesPage";
import { RejectedPage } from "@/pages/rejected/RejectedPage";
import { SqlPage } from "@/pages/sql/SqlPage";
import { StreamPage } from "@/pages/streams/StreamPage";
import { StreamsPage } from "@/pages/streams/StreamsPage";
import { TopicPage } from "@/pages/topics/TopicPage";
import { TopicsPage } from "@/pages/topics/TopicsPage";
import { UsagePage } from "@/pages/usage/UsagePage";
import { Empty } from "@/ui/Layout";
import { Link } from "@/ui/Link";

export function CurrentPage() {
  const [section = "", name = "", tab = ""] = segments(useAddress());
  switch (section) {
    case "":
      return <OverviewPage />;
    case "map":
      return <MapPage />;
    case "streams":
      return name ? <StreamPage key={name} name={name} tab={tab} /> : <StreamsPage />;
    case "queues":
      return name ? <QueuePage key={name} name={name} /> : <QueuesPage />;
    case "topics":
      return name ? <TopicPage key={name} name={name} /> : <TopicsPage />;
    case "consumers":
      return name ? <ConsumerPage key={name} name={name} /> : <ConsumersPage />;
    case "deliveries":
      return name ? <DeliveryPage key={name} name={name} /> : <DeliveriesPage />;
    case "rejected":
      return <RejectedPage />;
    case "sql":
      return <SqlPage tab={name} />;
    case "cluster":
      return <ClusterPage />;
    case "access":
      return <AccessPage tab={name} />;
    case "events":
      return <EventsPage />;
    case "usage":
      return <UsagePage />;
    default:
      return (
        <Empty icon="search" title="There is no such page">
          <Link to="/">Go to the overview</Link>
        </Empty>
      );
  }
}
