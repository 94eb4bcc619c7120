const CIRCLE = "M8 1.75a6.25 6.25 0 1 0 0 12.5a6.25 6.25 0 0 0 0-12.5z";

/** Strokes on a grid of 16 by 16. */
const PATHS = {
  mark: "M1.5 3h7.5l2.5 2.5h3M1.5 6.75h5.75l2.5 2.5h4.75M1.5 10.5h4l2.5 2.5h6.5",
  overview: "M1.5 8.5h3l2-5.5l3 10l2-4.5h3",
  map: "M1.5 6h4v4h-4zM10.5 2h4v4h-4zM10.5 10h4v4h-4zM5.5 8H8M10.5 4H8v8h2.5",
  manual: "M8 4c-1.5-1.25-3.5-1.5-6-1v9.5c2.5-.5 4.5-.25 6 1c1.5-1.25 3.5-1.5 6-1V3c-2.5-.5-4.5-.25-6 1v9.5",
  streams: "M2 4h8M12.5 4H14M2 8h2M6.5 8H14M2 12h6M10.5 12H14",
  queues: "M2 9l2-6h8l2 6v4H2zM2 9h3.5l1 1.5h3l1-1.5H14",
  topics: "M2 8h12M5 8c4 0 2-4.5 6-4.5h3M5 8c4 0 2 4.5 6 4.5h3",
  consumers: "M9.5 2.5h4v11h-4M2 8h8M7 5l3 3l-3 3",
  deliveries: "M8 1.75l5.5 3v6.5l-5.5 3l-5.5-3v-6.5zM2.5 4.75l5.5 3l5.5-3M8 7.75v6.5",
  sql: "M2.5 4l4 4l-4 4M8.5 12.5h5",
  cluster: "M2 2.5h12v4.5H2zM2 9h12v4.5H2zM4.5 4.75h.1M4.5 11.25h.1",
  access: "M8 1.75l5.25 2v4c0 3-2 5.25-5.25 6.5c-3.25-1.25-5.25-3.5-5.25-6.5v-4z",
  events: `${CIRCLE}M8 4.5V8l2.25 1.5`,
  usage: "M2 13.5h12M4 11V8M8 11V2.5M12 11V5.5",
  good: `${CIRCLE}M5.5 8.25l1.75 1.75l3.25-3.75`,
  warning: "M8 2l6.5 11.5h-13zM8 6.5v3M8 11.5v.05",
  problem: "M5.4 1.75h5.2l3.65 3.65v5.2l-3.65 3.65H5.4L1.75 10.6V5.4zM6 6l4 4M10 6l-4 4",
  idle: `${CIRCLE}M5.5 8h5`,
  busy: "M14.25 8A6.25 6.25 0 1 1 8 1.75M11 2.5v.05M13.4 4.9v.05",
  live: `${CIRCLE}M8 6a2 2 0 1 0 0 4a2 2 0 0 0 0-4zM8 7.3a.7.7 0 1 0 0 1.4a.7.7 0 0 0 0-1.4z`,
  info: `${CIRCLE}M8 7.5V11M8 5.1v.05`,
  search: "M7 2.5a4.5 4.5 0 1 0 0 9a4.5 4.5 0 0 0 0-9zM10.5 10.5L14 14",
  plus: "M8 3v10M3 8h10",
  close: "M4 4l8 8M12 4l-8 8",
  check: "M3 8.5l3.25 3.25L13 4.5",
  copy: "M5.5 5.5h8v8h-8zM10.5 3v-.5h-8v8H3",
  download: "M8 2v8M5 7l3 3l3-3M2.5 11v2.5h11V11",
  play: "M4.5 3l8 5l-8 5z",
  pause: "M5.5 3.5v9M10.5 3.5v9",
  stop: "M4 4h8v8H4z",
  left: "M10 4L6 8l4 4",
  right: "M6 4l4 4l-4 4",
  up: "M4.5 9.75L8 6.25l3.5 3.5",
  down: "M4.5 6.25L8 9.75l3.5-3.5",
  arrow: "M2 8h12M10 4l4 4l-4 4",
  menu: "M2.5 4h11M2.5 8h11M2.5 12h11",
  lock: "M3.5 7h9v6.5h-9zM5.5 7V4.75a2.5 2.5 0 0 1 5 0V7",
  user: "M8 2.25a2.75 2.75 0 1 0 0 5.5a2.75 2.75 0 0 0 0-5.5zM2.75 13.75c1-4.5 9.5-4.5 10.5 0",
};

export type IconName = keyof typeof PATHS;

/** Decoration only: the text beside it, or its button's label, carries the meaning. */
export function Icon({ name, size = 16 }: { name: IconName; size?: number }) {
  return (
    <svg className="icon" width={size} height={size} viewBox="0 0 16 16" aria-hidden="true">
      <path d={PATHS[name]} />
    </svg>
  );
}
