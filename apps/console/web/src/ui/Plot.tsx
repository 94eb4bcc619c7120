/** The canvas of a Chart. Only this module uses Chart.js, so only pages with a chart load it. */
import {
  Chart,
  type ChartDataset,
  type ChartOptions,
  Filler,
  LinearScale,
  LineController,
  LineElement,
  PointElement,
} from "chart.js";
import { type PointerEvent, useEffect, useRef } from "react";
import { isKnown } from "@/lib/format";
import { useLatest } from "@/lib/hooks";
import { useStore } from "@/lib/store";
import { type Palette, palette } from "@/lib/theme";
import { type Clock, DAY, MINUTE, useClock } from "@/lib/time";
import { type ChartProps, cursor, gridStep } from "./Chart";

Chart.register(Filler, LinearScale, LineController, LineElement, PointElement);
Chart.defaults.font.family = "Inter, system-ui, sans-serif";

const TICK_SECONDS = [1, 2, 5, 10, 15, 30, 60, 120, 180, 300, 600, 900, 1800, 3600, 7200, 10800, 21600, 43200];

function timeTicks(from: number, to: number, width: number, clock: Clock) {
  const least = (to - from) / Math.max(width / 100, 2);
  const step = TICK_SECONDS.map((seconds) => seconds * 1000).find((ms) => ms >= least) ?? Math.ceil(least / DAY) * DAY;
  const first = Math.ceil((from + clock.offset(from)) / step) * step - clock.offset(from);
  return Array.from({ length: Math.floor((to - first) / step) + 1 }, (_, i) => ({ value: first + i * step }));
}

function timeLabel(ms: number, ticks: { value: number }[], clock: Clock) {
  const all = (unit: number) => ticks.every(({ value }) => (value + clock.offset(value)) % unit === 0);
  return all(DAY) ? clock.date(ms) : clock.tick(ms, !all(MINUTE));
}

function options({ times, series, format, limit }: ChartProps, color: Palette, clock: Clock): ChartOptions<"line"> {
  const values = series.flatMap((one) => one.values).filter(isKnown);
  const peak = Math.max(0, ...values);
  const low = Math.min(0, ...values);
  // A limit far above the values would flatten them. The legend still names it.
  const top = limit && peak > limit / 5 ? Math.max(peak, limit) : peak;
  const step = gridStep(((top - low) * 1.05) / 2 || 1, format);
  return {
    animation: false,
    events: [],
    maintainAspectRatio: false,
    scales: {
      x: {
        type: "linear",
        min: times[0],
        max: times.at(-1),
        grid: { display: false, drawBorder: false },
        ticks: {
          color: color("muted"),
          maxRotation: 0,

          callback: (ms, _, ticks) => timeLabel(Number(ms), ticks, clock),
        },
        afterBuildTicks(axis) {
          axis.ticks = times.length ? timeTicks(axis.min, axis.max, axis.chart.width, clock) : [];
        },
        afterFit(axis) {
          axis.paddingRight = 24;
        },
      },
      y: {
        min: Math.floor(low / step) * step,
        max: 2 * step,
        grid: { color: color("hairline"), drawBorder: false, drawTicks: false },
        ticks: {
          color: color("muted"),
          stepSize: step,
          padding: 8,
          callback: (value) => (values.length && (top > low || !value) ? format(Number(value)) : ""),
        },
        afterFit(axis) {
          axis.width = 76;
        },
      },
    },
  };
}

function datasets({ times, series }: ChartProps, color: Palette): ChartDataset<"line">[] {
  return series.map(({ values, color: token }) => ({
    data: times.map((x, i) => ({ x, y: values[i] ?? Number.NaN })),
    borderColor: color(token),
    backgroundColor: `${color(token)}14`,
    borderWidth: 1.5,
    borderJoinStyle: "round",
    fill: series.length === 1 && "origin",
    clip: 4,
    pointRadius: values.map((_, i) => (isKnown(values[i - 1]) || isKnown(values[i + 1]) ? 0 : 1.5)),
  }));
}

/** Draws the shading, the limit, the events and the cursor. */
function annotate({ ctx, chartArea, scales: { x, y } }: Chart, { times, limit, events = [], shaded = [] }: ChartProps) {
  if (!x || !y) return;
  const { left, right, top, bottom } = chartArea;
  const vertical = (ms: number, from: number, to: number, width: number) => {
    if (ms >= x.min && ms <= x.max) ctx.fillRect(Math.round(x.getPixelForValue(ms)), from, width, to - from);
  };
  const edge = (i: number) => Math.round(Math.min(left + (i * (right - left)) / (times.length - 1), right));
  ctx.fillStyle = `${palette.get()("control")}2e`;
  for (const i of shaded) ctx.fillRect(edge(i), top, edge(i + 1) - edge(i), bottom - top);
  ctx.fillStyle = palette.get()("control");
  if (limit && limit <= y.max) {
    for (let dash = left; dash < right; dash += 8) ctx.fillRect(dash, Math.round(y.getPixelForValue(limit)), 4, 1);
  }
  for (const event of events) vertical(event.at, bottom, bottom + 7, 2);
  vertical(cursor.get() ?? -1, top, bottom, 1);
}

export default function Plot(props: ChartProps) {
  const canvas = useRef<HTMLCanvasElement>(null);
  const chart = useRef<Chart<"line">>();
  const latest = useLatest(props);
  const color = useStore(palette);
  const clock = useClock();

  useEffect(() => {
    if (!canvas.current) return;
    const created = new Chart(canvas.current, {
      type: "line",
      data: { datasets: [] },
      options: { animation: false, maintainAspectRatio: false },
      plugins: [{ id: "annotations", afterDraw: (drawn) => annotate(drawn, latest.current) }],
    });
    chart.current = created;
    const unsubscribe = cursor.subscribe(() => created.draw());
    return () => {
      unsubscribe();
      cursor.set(null);
      created.destroy();
    };
  }, [latest]);

  useEffect(() => {
    if (!chart.current) return;
    chart.current.options = options(props, color, clock);
    chart.current.data.datasets = datasets(props, color);
    chart.current.update();
  }, [props, color, clock]);

  const onPointerMove = (event: PointerEvent) => {
    const at = chart.current?.scales.x?.getValueForPixel(event.nativeEvent.offsetX) ?? 0;
    cursor.set(props.times.find((time, i) => at < (time + (props.times[i + 1] ?? Infinity)) / 2) ?? null);
  };
  return (
    <canvas
      ref={canvas}
      role="img"
      aria-label={`${props.title} over time`}
      onPointerMove={onPointerMove}
      onPointerLeave={() => cursor.set(null)}
    />
  );
}
