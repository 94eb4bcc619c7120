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
import { ApplicationField, VERBS } from "./Allow";

const POLICIES = {
  "": "None",
  WeirViewer: "WeirViewer: figures, but no records",
  WeirOperator: "WeirOperator: operate the cluster",
  WeirFullAccess: "WeirFullAccess: all data",
  AdministratorAccess: "AdministratorAccess: everything",
};

const GRANTS = { "": "None", ...VERBS };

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
      initial={{ name: "", verb: "", resource: "", app: "", policy: "" }}
      args={({ name, verb, resource, app, policy }) => ({
        name,
        allow: verb && `${verb}:${resource}`,
        app: verb === "read" ? app : "",
        policy,
      })}
      result={showSecret}
    >
      {({ values, bind }) => (
        <>
          <Field label="User" required hint="A new user may do only what is granted to it" {...bind("name")} />
          <div className="fields">
            <Field label="Permission" options={GRANTS} {...bind("verb")} />
            {values.verb && <Field label="Resource name" required hint="* is a wildcard" {...bind("resource")} />}
          </div>
          {values.verb === "read" && <ApplicationField {...bind("app")} />}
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
