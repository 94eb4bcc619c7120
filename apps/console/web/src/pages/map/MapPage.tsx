import { pageOf } from "@/api/subjects";
import { useParam } from "@/lib/router";
import { classes, visible } from "@/lib/text";
import { Filter } from "@/ui/Field";
import { Icon, type IconName } from "@/ui/Icon";
import { Card, Empty, Page } from "@/ui/Layout";
import { Link } from "@/ui/Link";
import { Notice } from "@/ui/Status";
import { type Column, Table } from "@/ui/Table";
import { type Arrow, type Box, graphOf, type Kind } from "./graph";
import { useResources } from "./useResources";
import "./map.css";

const KINDS: Record<Kind, [IconName, string]> = {
  stream: ["streams", "Stream"],
  queue: ["queues", "Queue"],
  topic: ["topics", "Topic"],
  app: ["consumers", "Consumer"],
  group: ["consumers", "Kafka group"],
  delivery: ["deliveries", "Delivery"],
  sql: ["sql", "SQL"],
  target: ["cluster", "Target"],
  endpoints: ["consumers", "Endpoints of"],
};

const [WIDTH, HEIGHT, GAP_X, GAP_Y] = [148, 48, 92, 16];
const left = ({ column }: Box) => column * (WIDTH + GAP_X);
const top = ({ row }: Box) => row * (HEIGHT + GAP_Y);
const title = ({ kind, name }: Box) => `${KINDS[kind][1]} ${name}`;

function pageOfBox({ kind, name, page }: Box) {
  if (kind === "target") return "/deliveries";
  return page ?? pageOf(kind === "endpoints" ? "topic" : kind, name);
}

function Line({ arrow: { from, to, lag } }: { arrow: Arrow }) {
  const [x1, y1, x2, y2] = [left(from) + WIDTH, top(from) + HEIGHT / 2, left(to) - 2, top(to) + HEIGHT / 2];
  const bend = x1 + GAP_X / 4;
  return (
    <g>
      <path d={`M${x1} ${y1}C${bend} ${y1} ${x1} ${y2} ${bend} ${y2}H${x2}m-5 -4l5 4l-5 4`} />
      <text x={x2 - 6} y={y2 - 6}>
        {lag}
      </text>
    </g>
  );
}

const arrowId = ({ from, to }: Arrow) => `${from.id} ${to.id}`;

function Drawing({ boxes, arrows, q }: { boxes: Box[]; arrows: Arrow[]; q: string }) {
  const width = Math.max(...boxes.map(left)) + WIDTH;
  const height = Math.max(...boxes.map(top)) + HEIGHT;
  return (
    <div className="map">
      <div style={{ width, height }}>
        <svg width={width} height={height} aria-hidden="true">
          {arrows.map((arrow) => (
            <Line key={arrowId(arrow)} arrow={arrow} />
          ))}
        </svg>
        {boxes.map((box) => (
          <Link
            key={box.id}
            to={pageOfBox(box)}
            title={visible(title(box))}
            className={classes("map-box", box.troubled && "warning", Boolean(q) && box.name.includes(q) && "found")}
            style={{ left: left(box), top: top(box), width: WIDTH, height: HEIGHT }}
          >
            <Icon name={KINDS[box.kind][0]} />
            <small>{KINDS[box.kind][1]}</small>
            <span>{visible(box.name)}</span>
          </Link>
        ))}
      </div>
    </div>
  );
}

const COLUMNS: Column<Arrow>[] = [
  { title: "From", cell: ({ from }) => title(from) },
  { title: "To", cell: ({ to }) => title(to) },
  { title: "Lag", width: 140, kind: "number", cell: ({ lag }) => lag },
];

export function MapPage() {
  const [q, setQ] = useParam("q");
  const { resources, isPartial } = useResources();
  const graph = resources && graphOf(resources);
  return (
    <Page title="Map" actions={<Filter label="Find on the map" value={q} onChange={setQ} />}>
      {isPartial && (
        <Notice tone="info">
          <p>The map is incomplete: some resources are too many, are hidden from you, or could not be read.</p>
        </Notice>
      )}
      {graph?.arrows.length === 0 && (
        <Empty icon="map" title="Nothing is connected yet.">
          <p>Consumers, SQL applications, deliveries and subscriptions appear here, with what they read and write.</p>
        </Empty>
      )}
      {graph && graph.arrows.length > 0 && (
        <>
          <Card title="Flow of data">
            <Drawing {...graph} q={q} />
          </Card>
          <Card title="Connections" flush>
            <Table
              label="Connections"
              columns={COLUMNS}
              rows={graph.arrows.filter(({ from, to }) => from.name.includes(q) || to.name.includes(q))}
              id={arrowId}
              to={({ to }) => pageOfBox(to)}
              empty={<Empty title="No connection matches." />}
            />
          </Card>
        </>
      )}
    </Page>
  );
}
