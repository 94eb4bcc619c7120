import { identityOf } from "@/api/grants";
import type { Identity, PolicyFinding } from "@/api/types";
import { ONCE, useApi } from "@/api/useApi";
import { here, useParam } from "@/lib/router";
import { Action } from "@/ui/Action";
import { Field, Filter } from "@/ui/Field";
import { Card, Empty } from "@/ui/Layout";
import { Loaded } from "@/ui/Loaded";
import { Panel } from "@/ui/Overlay";
import { type Column, Table } from "@/ui/Table";
import { Allow } from "./Allow";
import { EditPolicy, Findings, PolicyList } from "./Policies";

const BUILT_IN = ["WeirViewer", "WeirOperator", "WeirFullAccess", "AdministratorAccess"];

const COLUMNS: Column<Identity>[] = [
  { title: "Name", width: 224, cell: ({ who }) => identityOf(who).name },
  { title: "Kind", width: 96, cell: ({ who }) => identityOf(who).kind },
  { title: "Policies", cell: ({ policies }) => policies.join(", ") },
  { title: "Groups", width: 224, cell: ({ groups }) => groups.join(", ") },
];

function IdentityPanel({ who, findings, onClose }: { who: string; findings: PolicyFinding[]; onClose(): void }) {
  const { name } = identityOf(who);
  return (
    <Panel title={who} onClose={onClose}>
      <div className="row">
        <Allow who={who} />
        <Action
          label="Attach policy"
          route="POST /identities/:who/attach"
          initial={{ policy: "" }}
          args={({ policy }) => ({ who, policy })}
        >
          {({ bind }) => <Field label="Managed policy" required suggestions={BUILT_IN} {...bind("policy")} />}
        </Action>
        <EditPolicy who={who} />
        <Action
          label="Delete"
          title={`Delete ${who}`}
          route="DELETE /identities/:who"
          args={() => ({ who, force: true })}
          confirm={name}
          onDone={onClose}
        >
          <p>This also deletes its inline policies, access keys and memberships.</p>
        </Action>
      </div>
      <Findings findings={findings.filter(({ Where }) => Where.split(/[\s/,:]+/).includes(name))} />
      <PolicyList who={who} />
    </Panel>
  );
}

export function Identities() {
  const [q, setQ] = useParam("q");
  const [selected, select] = useParam("who");
  const identities = useApi("GET /identities", {}, ONCE);
  const findings = useApi("GET /policy-findings", {}, ONCE).data?.Findings ?? [];
  return (
    <>
      <div className="toolbar">
        <Filter label="Filter users and roles" value={q} onChange={setQ} />
      </div>
      <Card flush>
        <Loaded of={identities}>
          {(data) => (
            <Table
              label="Users and roles"
              columns={COLUMNS}
              rows={data.identities.filter(({ who }) => who.includes(q))}
              id={({ who }) => who}
              to={({ who }) => here({ who })}
              selected={selected}
              empty={<Empty title="Nobody matches." />}
            />
          )}
        </Loaded>
      </Card>
      {findings.length > 0 && (
        <Card title="Likely mistakes in policies">
          <Findings findings={findings} />
        </Card>
      )}
      {selected && <IdentityPanel who={selected} findings={findings} onClose={() => select("")} />}
    </>
  );
}
