import { health } from "@/api/live";
import { pageOf } from "@/api/subjects";
import { type Cluster, commands, type Finding } from "@/api/types";
import { plural } from "@/lib/format";
import { withQuery } from "@/lib/router";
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

function Remedy({ finding: { code, what_to_do, command, subject, since_ms } }: { finding: Finding }) {
  const advice = what_to_do.endsWith(`: ${command}`) ? what_to_do.replace(`: ${command}`, "") : what_to_do;
  return (
    <>
      <p className="muted">
        Seen since <Time ms={since_ms} />. {advice && sentence(advice)}{" "}
        {command?.includes(" rejected list ") ? (
          <Link to={withQuery("/rejected", { [subject.kind]: subject.name })}>Show its rejected records</Link>
        ) : (
          <Link to={code.startsWith("team_") ? "/usage" : pageOf(subject.kind, subject.name)}>
            Show {visible(subject.name) || "details"}
          </Link>
        )}
      </p>
      {command && (
        <div className="row">
          {code === "broker_down" && (
            <>
              <Command text="systemctl start weir-broker" />
              <span className="muted">or, if it is lost:</span>
            </>
          )}
          <Command text={command} />
          <RemedyButton command={command} />
        </div>
      )}
    </>
  );
}

function byRemedy(findings: Finding[]): Map<string, Finding[]> {
  const groups = new Map<string, Finding[]>();
  for (const finding of findings) {
    const key = `${finding.severity} ${finding.code} ${finding.what_to_do} ${finding.command}`;
    groups.set(key, [...(groups.get(key) ?? []), finding]);
  }
  return groups;
}

/** Findings with one remedy. The command of the headline is not repeated. */
function Alike({ findings, shownCommand }: { findings: Finding[]; shownCommand?: string | null }) {
  const [first] = findings;
  if (!first) return null;
  const lines = findings.map(({ what }) => (
    <p key={what}>
      <b>{sentence(what)}</b>
    </p>
  ));
  return (
    <section className={`finding ${first.severity}`} aria-label={first.severity}>
      <Icon name={first.severity} />
      <div>
        {lines[0]}
        {lines.length > 1 && (
          <details className="more">
            <summary>{lines.length - 1} more like this</summary>
            {lines.slice(1)}
          </details>
        )}
      </div>
      <Remedy finding={first.command === shownCommand ? { ...first, command: null } : first} />
    </section>
  );
}

function extent({ brokers, controllers }: Cluster): string {
  const zones = plural(new Set(brokers.map(({ zone }) => zone)).size, "zone");
  return `${plural(brokers.length, "broker")} in ${zones} · ${plural(controllers.length, "controller")}`;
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
      {[...byRemedy(others)].map(([key, alike]) => (
        <Alike key={key} findings={alike} shownCommand={first?.command} />
      ))}
    </section>
  );
}
