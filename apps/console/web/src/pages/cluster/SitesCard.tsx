import type { Standby } from "@/api/types";
import { SLOW, useApi } from "@/api/useApi";
import { duration, isKnown } from "@/lib/format";
import { Card, Empty } from "@/ui/Layout";
import { Status } from "@/ui/Status";
import { type Column, Table } from "@/ui/Table";
import { Ago } from "@/ui/Time";
import { lossText } from "./ArchiveCard";

function Readiness({ site }: { site: Standby }) {
  if (site.role !== "standby") return <Status tone="busy">{site.role}</Status>;
  return site.trouble ? (
    <Status tone="problem">standby, but {site.trouble}</Status>
  ) : (
    <Status tone="good">standby</Status>
  );
}

function LastDrill({ site: { drill } }: { site: Standby }) {
  if (!drill) return <>never</>;
  return (
    <>
      <Status tone={drill.failure ? "problem" : "good"}>
        {drill.failure ? `failed: ${drill.failure}` : `passed in ${duration(drill.took_ms)}`}
      </Status>{" "}
      <Ago ms={drill.time_ms} />
    </>
  );
}

const siteColumns = (rest: string): Column<Standby>[] => [
  { title: "Site", width: 160, cell: (site) => `${site.name}${site.is_this_site ? " (this one)" : ""}` },
  { title: "Role", cell: (site) => <Readiness site={site} /> },
  {
    title: "A takeover would lose",
    cell: (site) => (isKnown(site.behind_ms) ? `${lossText(site.behind_ms)}${rest}` : null),
  },
  { title: "Seen", width: 120, minor: true, cell: (site) => <Ago ms={site.seen_ms} /> },
  { title: "Release", width: 100, minor: true, cell: (site) => site.release },
  { title: "Last drill", cell: (site) => <LastDrill site={site} /> },
];

/** A primary without a standby has no such card. */
export function SitesCard() {
  const archive = useApi("GET /archive", {}, SLOW).data;
  if (!archive || (archive.role === "primary" && !archive.standbys.length)) return null;
  return (
    <Card
      title="Sites"
      aside={<Status tone={archive.role === "primary" ? "good" : "info"}>This site: {archive.role}</Status>}
      flush
    >
      <Table
        label="Standbys"
        columns={siteColumns(archive.unprotected ? `, and ${archive.unprotected}` : "")}
        rows={archive.standbys}
        id={(site) => `${site.name} ${site.is_this_site}`}
        empty={<Empty title="No standby follows the archive." />}
      />
    </Card>
  );
}
