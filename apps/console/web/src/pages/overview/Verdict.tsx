import { health } from "@/api/live";
import { pageOf } from "@/api/subjects";
import { type Cluster, commands, type Finding } from "@/api/types";
import { plural } from "@/lib/format";
import { useStore } from "@/lib/store";
import { sentence, visible } from "@/lib/text";
import { BalanceLeaders, ConsentFailover, Drain, Rebalance, Replace } from "@/pages/cluster/actions";
import { Command } from "@/ui/Copy";
import { Icon } from "@/ui/Icon";
import { Link } from "@/ui/Link";
import { Skeleton } from "@/ui/Loaded";
import { Time } from "@/ui/Time";

export const VERDICT_TONES = { healthy: "good", warning: "warning", problem: "problem", unknown: "idle" } as const;

/** A button for the commands that the console can run itself. */
function RemedyButton({ command }: { command: string }) {
  const [, verb, broker] = /^weirctl broker (drain|replace) (broker-\d+)$/.exec(command) ?? [];
  if (broker) return verb === "drain" ? <Drain broker={broker} /> : <Replace broker={broker} />;
  if (command === commands["POST /cluster/consent-failover"]) return <ConsentFailover />;
  if (command === commands["POST /cluster/balance-leaders"]) return <BalanceLeaders />;
  return command === "weirctl rebalance" ? <Rebalance /> : null;
}

function Remedy({ finding: { what_to_do, command, subject, since_ms } }: { finding: Finding }) {
  const advice = what_to_do.endsWith(`: ${command}`) ? what_to_do.replace(`: ${command}`, "") : what_to_do;
  return (
    <>
      <p className="muted">
        Seen since <Time ms={since_ms} />. {advice && sentence(advice)}{" "}
        <Link to={pageOf(subject.kind, subject.name)}>Show {visible(subject.name) || "details"}</Link>
      </p>
      {command && (
        <div className="row">
          <Command text={command} />
          <RemedyButton command={command} />
        </div>
      )}
    </>
  );
}

function extent({ brokers, controllers, shards }: Cluster): string {
  const zones = new Set(brokers.map(({ zone }) => zone)).size;
  return `${plural(brokers.length, "broker")} in ${plural(zones, "zone")} · ${plural(controllers.length, "controller")} · ${plural(shards, "shard")}`;
}

/** The first sentence of `weirctl health`, then each further finding, all with their remedies. */
export function Verdict({ cluster }: { cluster?: Cluster }) {
  const report = useStore(health);
  if (!report) return <Skeleton />;
  const [first, ...others] = report.findings;
  const tone = VERDICT_TONES[report.verdict];
  return (
    <section className={`verdict ${tone}`} aria-label="Health">
      <div className="finding">
        <Icon name={tone} size={24} />
        <h1>{sentence(report.summary.replace(/^(healthy|warning|problem): /, ""))}</h1>
        {first ? <Remedy finding={first} /> : <p className="muted">{cluster && extent(cluster)}</p>}
      </div>
      {others.map((finding) => (
        <div
          key={`${finding.code} ${finding.subject.name} ${finding.what_to_do}`}
          className={`finding ${finding.severity}`}
        >
          <Icon name={finding.severity} />
          <h3>
            <span className="offscreen">{finding.severity}: </span>
            {sentence(finding.what)}
          </h3>
          <Remedy finding={finding} />
        </div>
      ))}
    </section>
  );
}
