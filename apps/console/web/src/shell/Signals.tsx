/** What every page says about the cluster and about the age of its own data. */
import { useEffect, useState } from "react";
import { sessionEnded } from "@/api/client";
import { health, offline } from "@/api/live";
import healthyIcon from "@/icons/healthy.svg";
import problemIcon from "@/icons/problem.svg";
import unknownIcon from "@/icons/unknown.svg";
import warningIcon from "@/icons/warning.svg";
import { plural } from "@/lib/format";
import { segments, useAddress } from "@/lib/router";
import { useStore } from "@/lib/store";
import { sentence, visible } from "@/lib/text";
import { useClock, useNow } from "@/lib/time";
import { VERDICT_TONES } from "@/pages/overview/Verdict";
import { lastReceipt } from "@/ui/Action";
import { Button } from "@/ui/Button";
import { Link } from "@/ui/Link";
import { Dialog } from "@/ui/Overlay";
import { Notice, Status } from "@/ui/Status";
import { Time } from "@/ui/Time";
import { SECTIONS } from "./Menu";
import { SignIn } from "./SignIn";

const ICONS = { healthy: healthyIcon, warning: warningIcon, problem: problemIcon, unknown: unknownIcon };

/** The verdict in the top bar, in the tab's title and icon, and for screen readers. */
export function VerdictBadge({ stale }: { stale: boolean }) {
  const report = useStore(health);
  const [section = "", name] = segments(useAddress());
  const verdict = stale || !report ? "unknown" : report.verdict;
  const findings = plural(report?.findings.filter(({ severity }) => severity === verdict).length, verdict);
  const word = { healthy: "Healthy", warning: findings, problem: findings, unknown: stale ? "Not connected" : "" }[
    verdict
  ];
  const page = SECTIONS.find(({ to }) => to === `/${section}`)?.label;

  useEffect(() => {
    document.title = visible([word, name, page, "Weir"].filter(Boolean).join(" · "));
  }, [word, name, page]);
  useEffect(() => document.querySelector("link[rel=icon]")?.setAttribute("href", ICONS[verdict]), [verdict]);

  return (
    <div className="verdict-badge" aria-live="polite" aria-atomic="true">
      {word && (
        <Link to="/" className={VERDICT_TONES[verdict]}>
          <Status tone={VERDICT_TONES[verdict]}>{word}</Status>
        </Link>
      )}
    </div>
  );
}

export function Freshness({ stale }: { stale: boolean }) {
  const at = useStore(health)?.as_of_ms;
  const now = useNow();
  const clock = useClock();
  if (!at) return null;
  return (
    <small className="freshness">
      {stale || now - at > 10_000 ? "As of" : "Live,"} <Time ms={at} /> {clock.zone(at)}
    </small>
  );
}

function SessionEnded({ asOf }: { asOf?: number }) {
  const [open, setOpen] = useState(true);
  return (
    <Notice tone="warning" role="alert">
      <p>
        <b>Your session has ended.</b> This page is as of <Time ms={asOf} />.{" "}
        <Button kind="quiet" onClick={() => setOpen(true)}>
          Sign in again
        </Button>
      </p>
      {open && (
        <Dialog title="Your session has ended" onClose={() => setOpen(false)}>
          <SignIn />
        </Dialog>
      )}
    </Notice>
  );
}

export function Bands() {
  const report = useStore(health);
  const ended = useStore(sessionEnded);
  const gone = useStore(offline);
  const inHeadline = useAddress().pathname === "/" && report?.verdict === "problem";
  if (ended) return <SessionEnded asOf={report?.as_of_ms} />;
  if (gone) {
    return (
      <Notice tone="warning" role="alert">
        <p>
          <b>The console does not respond.</b> This page is as of <Time ms={report?.as_of_ms} />. Reconnecting…
        </p>
      </Notice>
    );
  }
  if (!report || inHeadline) return null;
  if (!report.no_controller_since_ms) {
    const outage = report.findings.find(({ stops_records }) => stops_records);
    return outage ? (
      <Notice tone="problem">
        <p>
          <b>{sentence(outage.what)}</b> <Link to="/">What to do</Link>
        </p>
      </Notice>
    ) : null;
  }
  return (
    <Notice tone="problem" role="alert">
      <p>
        <b>
          No controller since <Time ms={report.no_controller_since_ms} to="minute" />.
        </b>{" "}
        Brokers that are up still take records from running clients and by the Kinesis API. Nothing can be changed.
      </p>
    </Notice>
  );
}

export function Toast() {
  const change = useStore(lastReceipt);
  const needsAttention = Boolean(change?.to || change?.failed || change?.warnings);
  const success = change?.warnings ? "warning" : "good";
  useEffect(() => {
    if (!change || needsAttention) return;
    const timer = setTimeout(() => lastReceipt.set(null), 4000);
    return () => clearTimeout(timer);
  }, [change, needsAttention]);
  return (
    <output className="toast">
      {change && (
        <Status tone={change.failed ? "problem" : success}>
          {visible(change.text)} {change.warnings} {change.to && <Link to={change.to}>Show it</Link>}{" "}
          {needsAttention && (
            <Button kind="quiet" onClick={() => lastReceipt.set(null)}>
              Dismiss
            </Button>
          )}
        </Status>
      )}
    </output>
  );
}
