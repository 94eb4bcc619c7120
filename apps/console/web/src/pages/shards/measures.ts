/** What the gauges of open shards show. */
import type { ShardRow } from "@/api/types";
import { duration, isKnown, type Maybe, percent } from "@/lib/format";

export interface Reading {
  /** From 0 to 1. */
  level: number;
  /** The name of a colour in tokens.css. */
  color: string;
  /** Made on demand: few of many shards have room for it. */
  label(): string;
}

export interface Measure {
  read(shard: ShardRow): Reading;
  /** What a full gauge stands for. */
  full: string;
  legend: [label: string, color: string][];
}

/** The amber of text is too dark for an area. */
export const fillOf = (color: string) => (color === "warning" ? "warning-fill" : color);

export const MEASURES = { load: "Load", lag: "Lag", leader: "Leader" };

export function heat(load: Maybe<number>): "warning" | "problem" | undefined {
  if (!load || load <= 0.7) return undefined;
  return load > 0.95 ? "problem" : "warning";
}

const LOAD: Measure = {
  read: ({ load }) => ({ level: Math.min(load ?? 0, 1), color: heat(load) ?? "accent", label: () => percent(load) }),
  full: "Limit",
  legend: [
    ["Up to 70% of the write limit", "accent"],
    ["To 95%", "warning"],
    ["Above", "problem"],
  ],
};

function byLag(open: ShardRow[]): Measure {
  const greatest = Math.max(1000, ...open.map(({ lag_ms }) => lag_ms ?? 0));
  return {
    read: ({ lag_ms }) => ({ level: (lag_ms ?? 0) / greatest, color: "blue", label: () => duration(lag_ms) }),
    full: duration(greatest),
    legend: [["Iterator age of the latest read", "blue"]],
  };
}

const LEADER_COLORS = ["accent", "violet", "control", "blue", "good", "text"];

function byLeader(open: ShardRow[]): Measure {
  const brokers = [...new Set(open.map(({ leader }) => leader).filter(isKnown))].sort();
  const colors = new Map(brokers.map((broker, i) => [broker, LEADER_COLORS[i % LEADER_COLORS.length] ?? "accent"]));
  return {
    read: ({ leader }) => ({ level: 1, color: colors.get(leader ?? "") ?? "problem", label: () => leader ?? "" }),
    full: "",
    legend: [...colors],
  };
}

/** Whatever is measured, a shard without a leader shows as that. */
export function measureOf(name: string, shards: ShardRow[]): Measure {
  const open = shards.filter((shard) => shard.open);
  const measure = (name === "lag" && byLag(open)) || (name === "leader" && byLeader(open)) || LOAD;
  const leaderless = { level: 0, color: "problem", label: () => "No leader" };
  return { ...measure, read: (shard) => (shard.leader ? measure.read(shard) : leaderless) };
}
