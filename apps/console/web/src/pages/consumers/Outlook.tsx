import { health } from "@/api/live";
import type { AppRow } from "@/api/types";
import { duration, isKnown } from "@/lib/format";
import { useStore } from "@/lib/store";
import { HOUR } from "@/lib/time";
import { Status } from "@/ui/Status";

const KINDS = { weir: "Native", kcl: "KCL", kafka: "Kafka", "fan-out": "Fan-out" };
const LIBRARIES: Record<string, string> = { nifi: "NiFi", spring: "Spring" };

export const kindOf = ({ kind, library }: AppRow) => LIBRARIES[library ?? ""] ?? KINDS[kind];

/** The warnings of health that a forecast would contradict. */
const WARNINGS: Record<string, string> = {
  flow_failing: "Failing",
  flow_stalled: "Stuck",
  group_rebalancing: "Keeps rebalancing",
};

/** Checkpoints trail the records that are being processed, so this much lag is normal. */
const CHECKPOINT_SLACK_MS = 15_000;

/** Where a consumer is heading. Expiry also shrinks a backlog, so a problem in health goes before the forecast. */
export function Outlook({ app }: { app: AppRow }) {
  const kind = app.kind === "kafka" ? "group" : "app";
  const findings = (useStore(health)?.findings ?? []).filter(
    ({ subject }) => app.kind !== "fan-out" && subject.kind === kind && subject.name === app.application,
  );
  const problem = findings.find(({ severity }) => severity === "problem");
  const warning = findings.map(({ code }) => WARNINGS[code]).find(Boolean);
  if (!problem) return warning ? <Status tone="warning">{warning}</Status> : <Forecast app={app} />;
  return <Status tone="problem">{problem.code === "records_expiring" ? "Records expire" : "See the overview"}</Status>;
}

function Forecast({ app }: { app: AppRow }) {
  const { loses_records_in_ms: loss, caught_up_in_ms: caughtUp, lag_ms: lag } = app;
  if (app.reading === false) return <Status tone="idle">Not reading</Status>;
  if (app.lag_records === 0 && app.workers === 0) return <Status tone="idle">Caught up, no worker</Status>;
  if (app.lag_records === 0) return <Status tone="good">Caught up</Status>;
  if (isKnown(lag) && lag < CHECKPOINT_SLACK_MS && app.workers !== 0) return <Status tone="good">Keeping up</Status>;
  if (isKnown(loss)) {
    return (
      <Status tone={loss < 6 * HOUR ? "problem" : "warning"}>
        {loss > 0 ? `Loss within ${duration(loss)}` : "Losing records"}
      </Status>
    );
  }
  if (app.workers === 0) return <Status tone="warning">No worker</Status>;
  if (caughtUp) return <Status tone="busy">Caught up in {duration(caughtUp)}</Status>;
  if (!isKnown(lag)) return <Status tone="idle">Unknown</Status>;
  return (app.trend_records_per_s ?? 0) > 0 ? (
    <Status tone="warning">Falling behind</Status>
  ) : (
    <Status tone="idle">Behind</Status>
  );
}
