import type { Archive } from "@/api/types";
import { SLOW, useApi } from "@/api/useApi";
import { bytes, count, duration, isKnown, plural } from "@/lib/format";
import { Card, Facts } from "@/ui/Layout";
import { Loaded } from "@/ui/Loaded";
import { Status } from "@/ui/Status";

/** Rounded up to seconds, since it is a bound. */
export const lossText = (ms: number) => `at most the last ${duration(Math.max(1, Math.ceil(ms / 1000)) * 1000)}`;

function Workers({ archive: { workers, failing_workers } }: { archive: Archive }) {
  if (!workers) return <Status tone="problem">No worker</Status>;
  if (!failing_workers) return <Status tone="good">{plural(workers, "worker")}</Status>;
  return (
    <Status tone="problem">
      The store fails for {count(failing_workers)} of {plural(workers, "worker")}
    </Status>
  );
}

function restoreLoss({ role, loss_ms, unprotected }: Archive): string {
  if (role === "replaced") return "unknown here: the site that has replaced this one keeps the archive";
  if (!isKnown(loss_ms)) return "everything: no copy of the cluster's state is known to be in the store";
  return `${lossText(loss_ms)}${unprotected ? `, and all that is in ${unprotected}` : ""}`;
}

function Details({ archive }: { archive: Archive }) {
  if (!archive.target)
    return (
      <p>
        None, so records cannot be restored if the whole cluster is lost. <code>weirctl archive set</code> sets one up.
      </p>
    );
  return (
    <Facts
      facts={{
        "A restore would lose": restoreLoss(archive),
        "Without the store": isKnown(archive.disks_last_ms)
          ? `the disk of ${archive.fullest_broker} is full in ${duration(archive.disks_last_ms)}`
          : "no disk is known to fill",
        Archived: `${plural(archive.streams, "stream")}, ${bytes(archive.bytes)} in target ${archive.target}`,
        Pending:
          archive.pending_bytes > 0 &&
          `${bytes(archive.pending_bytes)} of recent records, which brokers cannot drop yet`,
        Bucket: archive.bucket ?? false,
        Prefix: archive.prefix ?? false,
        "The store's error": archive.store_error ?? false,
      }}
    />
  );
}

export function ArchiveCard() {
  const archive = useApi("GET /archive", {}, SLOW);
  return (
    <Card title="Archive" aside={archive.data?.target && !archive.error && <Workers archive={archive.data} />}>
      <Loaded of={archive}>{(data) => <Details archive={data} />}</Loaded>
    </Card>
  );
}
