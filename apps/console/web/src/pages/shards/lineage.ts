/** The geometry of the shard picture: hash keys across, steps of resharding downwards. */
import type { ShardRow } from "@/api/types";

export interface Box {
  shard: ShardRow;
  /** Shares of the hash range. */
  left: number;
  right: number;
  /** The rows from its creation up to, but without, that of its children. */
  firstRow: number;
  endRow: number;
}

export interface Lineage {
  boxes: Box[];
  /** When each row began. */
  rows: number[];
}

/** The visible part of the hash range, as shares. */
export type View = readonly [left: number, right: number];

/** Shards created closer together than this belong to one step. */
const STEP_GAP_MS = 5000;

export const shareOf = (hashKey: string) => Number(hashKey) / 2 ** 128;

export function layOut(shards: ShardRow[]): Lineage {
  const boxes = new Map<number, Box>();
  const rows: number[] = [];
  let stepRow = 0;
  let lastCreated = 0;
  for (const shard of [...shards].sort((a, b) => a.shard - b.shard)) {
    if (shard.created_ms - lastCreated > STEP_GAP_MS) stepRow = rows.length;
    lastCreated = shard.created_ms;
    let firstRow = stepRow;
    for (const parent of shard.parents) firstRow = Math.max(firstRow, (boxes.get(parent)?.firstRow ?? -1) + 1);
    rows[firstRow] ??= shard.created_ms;
    for (const parent of shard.parents) {
      const box = boxes.get(parent);
      if (box) box.endRow = firstRow;
    }
    boxes.set(shard.shard, {
      shard,
      left: shareOf(shard.hash_first),
      right: shareOf(shard.hash_last),
      firstRow,
      endRow: Infinity,
    });
  }
  return { boxes: [...boxes.values()], rows };
}

/** In pixels. Below the rows, each open shard has a gauge. */
export const GAUGE_HEIGHT = 88;
const LAST_ROW_HEIGHT = 52;

/** The upper edge of a row; beyond the last one, that of the gauges. */
export function rowTop({ rows }: Lineage, row: number): number {
  const earlier = Math.max(rows.length - 1, 0);
  const height = Math.min(32, 256 / Math.max(earlier, 1));
  return Math.round(row > earlier ? earlier * height + LAST_ROW_HEIGHT : row * height);
}

export const heightOf = (lineage: Lineage) => rowTop(lineage, Infinity) + GAUGE_HEIGHT;

export const bottomOf = (lineage: Lineage, box: Box) =>
  box.endRow === Infinity ? heightOf(lineage) : rowTop(lineage, box.endRow);

/** The shard at a point. Of the narrow ones within `reach`, which are drawn together, the busiest. */
export function shardAt(lineage: Lineage, share: number, y: number, reach: number): ShardRow | undefined {
  const hits = lineage.boxes.filter((box) => {
    const slack = box.right - box.left < reach ? reach : 0;
    return (
      share >= box.left - slack &&
      share <= box.right + slack &&
      y >= rowTop(lineage, box.firstRow) &&
      y < bottomOf(lineage, box)
    );
  });
  return busiest(hits.map(({ shard }) => shard));
}

export function busiest(shards: ShardRow[]): ShardRow | undefined {
  return shards.reduce((most, shard) => ((shard.load ?? 0) > (most?.load ?? 0) ? shard : most), shards[0]);
}
