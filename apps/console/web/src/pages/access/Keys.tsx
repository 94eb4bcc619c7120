import { iamPermission } from "@/api/permissions";
import type { Key, NewKey } from "@/api/types";
import { ONCE, useApi } from "@/api/useApi";
import { Action } from "@/ui/Action";
import { Command } from "@/ui/Copy";
import { Field } from "@/ui/Field";
import { Card } from "@/ui/Layout";
import { Loaded } from "@/ui/Loaded";
import { Notice, Status } from "@/ui/Status";
import { type Column, Table } from "@/ui/Table";
import { Ago } from "@/ui/Time";

const POLICIES = {
  "": "None: grant access afterwards",
  WeirViewer: "WeirViewer: figures, but no records",
  WeirOperator: "WeirOperator: operate the cluster",
  WeirFullAccess: "WeirFullAccess: all data",
  AdministratorAccess: "AdministratorAccess: everything",
};

const showSecret = ({ result }: NewKey) => (
  <>
    <Notice tone="info">Save the secret now. It cannot be shown again.</Notice>
    <div className="field">
      <small>Access key ID</small>
      <Command text={result.access_key_id} what="access key ID" />
    </div>
    <div className="field">
      <small>Secret access key</small>
      <Command text={result.secret_access_key} what="secret" />
    </div>
  </>
);

export function CreateKey() {
  return (
    <Action
      label="Create key"
      kind="primary"
      icon="plus"
      route="POST /keys"
      initial={{ name: "", policy: "" }}
      args={(values) => ({ ...values, no_policy: !values.policy })}
      result={showSecret}
    >
      {({ bind }) => (
        <>
          <Field label="User" required hint="Created if it does not exist" {...bind("name")} />
          <Field label="Policy to attach" options={POLICIES} {...bind("policy")} />
        </>
      )}
    </Action>
  );
}

function KeyActions({ of: { access_key_id: key, name, enabled } }: { of: Key }) {
  const action = (label: string) =>
    ({
      label,
      kind: "quiet",
      needs: iamPermission(label === "Delete" ? "DeleteAccessKey" : "UpdateAccessKey", name),
      title: `${label} a key of ${name}`,
      args: () => ({ key }),
    }) as const;
  const effect = <p>Within two seconds, programs and console sessions that use it are rejected.</p>;
  return (
    <>
      {enabled ? (
        <Action {...action("Disable")} route="POST /keys/:key/disable">
          {effect}
        </Action>
      ) : (
        <Action {...action("Enable")} route="POST /keys/:key/enable" />
      )}
      <Action {...action("Delete")} route="DELETE /keys/:key" confirm={name}>
        {effect}
      </Action>
    </>
  );
}

const COLUMNS: Column<Key>[] = [
  { title: "User", cell: (key) => <b>{key.name}</b> },
  { title: "Access key ID", width: 240, kind: "data", cell: (key) => key.access_key_id },
  {
    title: "State",
    width: 144,
    cell: ({ enabled }) => <Status tone={enabled ? "good" : "idle"}>{enabled ? "Enabled" : "Disabled"}</Status>,
  },
  { title: "Created", width: 144, cell: (key) => <Ago ms={key.created_ms} /> },
  { title: "Actions", width: 192, kind: "actions", cell: (key) => <KeyActions of={key} /> },
];

export function Keys() {
  const keys = useApi("GET /keys", {}, ONCE);
  return (
    <Card flush>
      <Loaded of={keys}>
        {(data) => <Table label="Keys" columns={COLUMNS} rows={data.keys} id={(key) => key.access_key_id} />}
      </Loaded>
    </Card>
  );
}
