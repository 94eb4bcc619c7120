import type { Grant } from "@/api/types";
import { ONCE, useApi } from "@/api/useApi";
import { withQuery } from "@/lib/router";
import { capitalize } from "@/lib/text";
import { Allow, Revoke } from "@/pages/access/Allow";
import { Card, Empty } from "@/ui/Layout";
import { Link } from "@/ui/Link";
import { Loaded } from "@/ui/Loaded";
import { Status } from "@/ui/Status";
import { type Column, Table } from "@/ui/Table";

export function AccessTab({ stream }: { stream: string }) {
  const access = useApi("GET /streams/:stream/access", { stream }, ONCE);
  const verbColumn = (verb: "put" | "read" | "manage"): Column<Grant> => ({
    title: capitalize(verb),
    width: 160,
    cell: (grant) => (
      <Link
        className="plain"
        title="Explain"
        to={withQuery("/access/explain", { who: grant.who, verb, resource: stream })}
      >
        {grant[verb] ? <Status tone="good">Allowed</Status> : <Status tone="idle">No</Status>}
      </Link>
    ),
  });
  const columns: Column<Grant>[] = [
    { title: "User or role", cell: ({ who }) => who },
    verbColumn("put"),
    verbColumn("read"),
    verbColumn("manage"),
  ];
  return (
    <Card
      title="Who may do what"
      aside={
        access.data && (
          <>
            <Revoke resource={stream} />
            <Allow resource={stream} />
          </>
        )
      }
      flush
    >
      <Loaded of={access}>
        {({ identities, complete }) => (
          <>
            <Table
              label="Permissions"
              columns={columns}
              rows={identities}
              id={({ who }) => who}
              to={({ who }) => withQuery("/access", { who })}
              empty={<Empty title="No user or role has access." />}
            />
            {!complete && <p className="card-bar">Not all users and roles were checked.</p>}
          </>
        )}
      </Loaded>
    </Card>
  );
}
