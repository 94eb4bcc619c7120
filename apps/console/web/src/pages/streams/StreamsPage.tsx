import { useApi } from "@/api/useApi";
import { Filter } from "@/ui/Field";
import { Card, Page } from "@/ui/Layout";
import { Loaded } from "@/ui/Loaded";
import { Pager, useListing, useListParam } from "@/ui/Paging";
import { CreateStream, FirstStream } from "./CreateStream";
import { StreamTable } from "./StreamTable";

export function StreamsPage() {
  const { filter, page } = useListing();
  const order = useListParam("sort", "name");
  const streams = useApi("GET /streams", { ...page, sort: order.value }, { keep: true });
  const none = streams.data?.total === 0 && !page.q && !streams.previous;
  return (
    <Page
      title="Streams"
      actions={
        !none && (
          <>
            <Filter label="Filter streams" {...filter} />
            {streams.data || streams.error ? <CreateStream /> : null}
          </>
        )
      }
    >
      <Card flush>
        <Loaded of={streams}>
          {(data) =>
            none ? (
              <FirstStream />
            ) : (
              <>
                <StreamTable streams={data.streams} order={order} />
                <Pager page={data} shown={data.streams.length} noun="stream" />
              </>
            )
          }
        </Loaded>
      </Card>
    </Page>
  );
}
