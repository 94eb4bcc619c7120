/** Draws a lineage on a canvas. */
import type { ShardRow } from "@/api/types";
import type { Palette } from "@/lib/theme";
import type { Clock } from "@/lib/time";
import { bottomOf, GAUGE_HEIGHT, heightOf, type Lineage, rowTop, type View } from "./lineage";
import { fillOf, type Measure, type Reading } from "./measures";

export interface Scene {
  lineage: Lineage;
  view: View;
  width: number;
  measure: Measure;
  marked: number[];
  color: Palette;
  clock: Clock;
}

/** Narrower shards are drawn together, as the most alarming of them. */
export const NARROWEST = 3;

interface Cell {
  shard: ShardRow;
  x: number;
  y: number;
  width: number;
  height: number;
  reading?: Reading;
  marked: boolean;
}

const urgency = (reading?: Reading) => (reading ? reading.level + Number(reading.color === "problem") : -1);

/** In the order of painting: what matters most comes last. */
function cellsOf({ lineage, view: [left, right], width, measure, marked }: Scene): Cell[] {
  const pixel = (share: number) => Math.round(Math.min(Math.max((share - left) / (right - left), 0), 1) * width);
  const cells = new Map<number, Cell>();
  for (const box of lineage.boxes) {
    if (box.right <= left || box.left >= right) continue;
    const { shard } = box;
    const start = pixel(box.left);
    const span = pixel(box.right) - start;
    const narrow = span < NARROWEST;
    const gap = Number(span > 4) + Number(span > 24);
    const x = narrow ? Math.min(start - (start % NARROWEST), width - NARROWEST) : start;
    const y = rowTop(lineage, box.firstRow);
    const reading = shard.open ? measure.read(shard) : undefined;
    const isMarked = marked.includes(shard.shard);
    const place = narrow && !isMarked ? y * width + x : -1 - shard.shard;
    const other = cells.get(place);
    if (other && urgency(reading) <= urgency(other.reading)) continue;
    const height = Math.max(bottomOf(lineage, box) - y - (shard.open ? 0 : 2), 1);
    cells.set(place, { shard, x, y, height, width: Math.max(span - gap, NARROWEST), reading, marked: isMarked });
  }
  return [...cells.values()].sort((a, b) => urgency(a.reading) - urgency(b.reading));
}

type Context = CanvasRenderingContext2D;

function outline(ctx: Context, { x, y, width, height }: Cell, inset = 0) {
  ctx.beginPath();
  ctx.roundRect(x + inset, y + inset, width - 2 * inset, height - 2 * inset, width > 24 ? 4 - inset : 0);
}

function paintGauge(ctx: Context, { x, y, width, height }: Cell, reading: Reading, color: Palette) {
  const filled = reading.level && Math.max(Math.round(reading.level * GAUGE_HEIGHT), 2);
  const top = y + height - filled;
  ctx.fillStyle = color(fillOf(reading.color));
  ctx.globalAlpha = width > 24 ? 0.25 + 0.3 * reading.level : 0.4 + 0.6 * reading.level;
  ctx.fillRect(x, top, width, filled);
  ctx.globalAlpha = 1;
  ctx.fillStyle = color(reading.color);
  ctx.fillRect(x, top, width, Math.min(filled, 2));
  if (reading.color !== "problem" || width <= 24) return;
  ctx.beginPath();
  for (let start = x - filled; start < x + width; start += 8) {
    ctx.moveTo(start, top + filled);
    ctx.lineTo(start + filled, top);
  }
  ctx.strokeStyle = color("problem");
  ctx.stroke();
}

function paintLabels(ctx: Context, { shard, x, y, width, height, reading }: Cell, { color, clock }: Scene) {
  const margin = width > 56 ? 10 : 4;
  const firstThatFits = (texts: string[], font: string, token: string, baseline: number) => {
    ctx.font = `${font} Inter, system-ui, sans-serif`;
    ctx.fillStyle = color(token);
    ctx.fillText(texts.find((text) => ctx.measureText(text).width <= width - margin - 2) ?? "", x + margin, baseline);
  };
  const names = [`Shard ${shard.shard}`, `${shard.shard}`];
  if (reading) {
    const label = reading.label();
    const gaugeTop = y + height - GAUGE_HEIGHT;
    firstThatFits(names, "12px", "muted", gaugeTop - 32);
    firstThatFits(
      [label],
      width > 60 && label.length * 10 < width - margin ? "600 16px" : "600 12px",
      troubleOf(reading) ?? "text",
      gaugeTop - 12,
    );
  } else if (height >= 14) {
    const closed = shard.closed_ms ? [`${names[0]} · closed ${clock.minute(shard.closed_ms)}`] : [];
    firstThatFits([...closed, ...names], "12px", "muted", y + Math.min(height, 30) / 2 + 4);
  }
}

const troubleOf = ({ color }: Reading) => (color === "warning" || color === "problem" ? color : undefined);

function paintCell(ctx: Context, cell: Cell, scene: Scene) {
  const roomy = cell.width > 24;
  ctx.fillStyle = scene.color(cell.reading ? `${troubleOf(cell.reading) ?? "accent"}-tint` : "raised");
  if (roomy) {
    ctx.save();
    outline(ctx, cell);
    ctx.fill();
    ctx.clip();
  } else {
    ctx.fillRect(cell.x, cell.y, cell.width, cell.height);
  }
  if (cell.reading) paintGauge(ctx, cell, cell.reading, scene.color);
  if (!roomy) return;
  paintLabels(ctx, cell, scene);
  ctx.restore();
}

export function paint(canvas: HTMLCanvasElement, scene: Scene) {
  canvas.width = scene.width * devicePixelRatio;
  canvas.height = heightOf(scene.lineage) * devicePixelRatio;
  const ctx = canvas.getContext("2d");
  if (!ctx) return;
  ctx.scale(devicePixelRatio, devicePixelRatio);
  const cells = cellsOf(scene);
  for (const cell of cells) paintCell(ctx, cell, scene);

  ctx.fillStyle = scene.color("control");
  for (let x = 0; scene.measure.full && x < scene.width; x += 8) ctx.fillRect(x, rowTop(scene.lineage, Infinity), 3, 1);

  ctx.strokeStyle = scene.color("text");
  ctx.lineWidth = 1.5;
  for (const cell of cells.filter(({ marked }) => marked)) {
    outline(ctx, cell, 0.75);
    ctx.stroke();
  }
}
