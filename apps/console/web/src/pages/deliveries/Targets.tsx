import { read } from "@/api/client";
import type { Target } from "@/api/types";
import { contains } from "@/lib/json";
import { Action } from "@/ui/Action";
import { Field, type Form } from "@/ui/Field";
import { Empty } from "@/ui/Layout";
import { type Column, Table } from "@/ui/Table";

const TYPES: Record<string, string> = {
  folder: "Directory",
  s3: "S3-compatible store",
  postgres: "PostgreSQL",
  redshift: "Redshift",
  iceberg: "Iceberg catalog",
  search: "Elasticsearch or OpenSearch",
  splunk: "Splunk",
  http: "HTTP endpoint",
  function: "Function",
  registry: "Schema registry",
};

export const typeOf = ({ target }: Target) => target.type ?? "folder";

const BLANK = {
  name: "",
  type: "folder",
  location: "",
  region: "",
  addressing: "",
  user: "",
  secret: "",
  store: "",
  warehouse: "",
  tables: "",
  sse: "none",
  sse_kms_key_id: "",
  connections: "",
  auth: "",
  oauth_url: "",
  oauth_scope: "",
  signing_name: "",
};
const WITH_USER = ["postgres", "redshift", "search", "registry"];
const DATABASES = ["postgres", "redshift"];
const ENCRYPTIONS = {
  none: "The bucket's default",
  AES256: "SSE-S3",
  "aws:kms": "SSE-KMS",
  "aws:kms:dsse": "DSSE-KMS",
};
const AUTHENTICATIONS = { "": "None", bearer: "Bearer token", oauth2: "OAuth2", sigv4: "AWS Signature Version 4" };

const usesKms = (sse: string) => sse.startsWith("aws:kms");
const isDirectory = (location: string) => location.startsWith("/");

function restCatalogArgs(values: typeof BLANK) {
  const { store, warehouse, auth, user, secret, oauth_url, oauth_scope, signing_name } = values;
  return {
    store,
    warehouse,
    location: values.tables,
    auth,
    ...(auth === "bearer" && { password: secret }),
    ...(auth === "oauth2" && { user, password: secret, oauth_url, oauth_scope }),
    ...(auth === "sigv4" && { signing_name }),
  };
}

function argsOf(values: typeof BLANK) {
  const { name, type, location, region, addressing, user, secret, sse, sse_kms_key_id, connections } = values;
  if (type === "iceberg") return { name, iceberg: location, ...(!isDirectory(location) && restCatalogArgs(values)) };
  if (type === "folder") return { name, folder: location };
  if (type === "s3")
    return {
      name,
      s3: location,
      region,
      path_style: Boolean(addressing),
      sse,
      ...(usesKms(sse) && { sse_kms_key_id }),
      access_key_id: user,
      secret_access_key: secret,
    };
  return {
    name,
    [type]: location,
    user: WITH_USER.includes(type) ? user : "",
    password: secret,
    ...(DATABASES.includes(type) && connections && { max_connections: Number(connections) }),
  };
}

type FormProps = { form: Form<keyof typeof BLANK> };

function SecretField({ form, label }: FormProps & { label: string }) {
  return (
    <Field
      label={label}
      type="password"
      autoComplete="new-password"
      hint="Can be replaced, but never read"
      {...form.bind("secret")}
    />
  );
}

function RestCatalogFields({ form }: FormProps) {
  const { values, bind } = form;
  return (
    <>
      <div className="fields">
        <Field label="Store" required hint="The target that has the tables' files" {...bind("store")} />
        <Field label="Warehouse" {...bind("warehouse")} />
      </div>
      <Field label="Location of new tables" placeholder="the catalog decides" {...bind("tables")} />
      <Field label="Authentication" options={AUTHENTICATIONS} {...bind("auth")} />
      {values.auth === "bearer" && <SecretField form={form} label="Token" />}
      {values.auth === "sigv4" && (
        <Field label="Signing name" required hint="Such as glue or s3tables" {...bind("signing_name")} />
      )}
      {values.auth === "oauth2" && (
        <>
          <div className="fields">
            <Field label="Client ID" required {...bind("user")} />
            <SecretField form={form} label="Client secret" />
          </div>
          <div className="fields">
            <Field label="Token endpoint" placeholder="the catalog's" {...bind("oauth_url")} />
            <Field label="Scope" placeholder="catalog" {...bind("oauth_scope")} />
          </div>
        </>
      )}
    </>
  );
}

function Fields({ form }: FormProps) {
  const { bind } = form;
  const { type, location } = form.values;
  if (type === "iceberg")
    return (
      <>
        <Field
          label="URL or path"
          required
          hint="A REST catalog, or a directory of the delivery workers"
          {...bind("location")}
        />
        {!isDirectory(location) && <RestCatalogFields form={form} />}
      </>
    );
  if (type === "folder")
    return <Field label="Path" required hint="On the machines of the delivery workers" {...bind("location")} />;
  const s3 = type === "s3";
  return (
    <>
      <Field label="URL" required {...bind("location")} />
      {s3 && (
        <div className="fields">
          <Field label="Region" placeholder="us-east-1" {...bind("region")} />
          <Field
            label="Bucket name"
            options={{ "": "In the host name", path: "In the path" }}
            {...bind("addressing")}
          />
        </div>
      )}
      {s3 && (
        <div className="fields">
          <Field label="Encryption" options={ENCRYPTIONS} {...bind("sse")} />
          {usesKms(form.values.sse) && <Field label="KMS key" {...bind("sse_kms_key_id")} />}
        </div>
      )}
      {DATABASES.includes(type) && (
        <Field label="Connections of each worker" type="number" placeholder="8" {...bind("connections")} />
      )}
      <div className="fields">
        {(s3 || WITH_USER.includes(type)) && <Field label={s3 ? "Access key ID" : "User"} {...bind("user")} />}
        <SecretField form={form} label={s3 ? "Secret access key" : "Password or token"} />
      </div>
    </>
  );
}

export function CreateTarget() {
  return (
    <Action label="Create target" route="POST /targets" initial={BLANK} args={argsOf}>
      {(form) => (
        <>
          <div className="fields">
            <Field label="Name" required {...form.bind("name")} />
            <Field label="Type" options={TYPES} {...form.bind("type")} />
          </div>
          <Fields form={form} />
        </>
      )}
    </Action>
  );
}

/** The options whose fields were emptied. An update keeps all that it is not given. */
function unsetBy(before: typeof BLANK, after: typeof BLANK, { target }: Target) {
  const options = {
    region: "region",
    addressing: "path-style",
    warehouse: "warehouse",
    tables: "location",
    sse_kms_key_id: "sse-kms-key-id",
    connections: "max-connections",
    auth: "auth",
    oauth_url: "oauth-url",
    oauth_scope: "oauth-scope",
    user: "user",
  };
  const fields = Object.keys(options) as (keyof typeof options)[];
  const emptied = fields.filter((field) => before[field] && !after[field]).map((field) => options[field]);
  const hasOwnKeys = target.worker_credentials && after.secret;
  return [...emptied, ...(hasOwnKeys ? ["worker-credentials"] : [])].join(",");
}

function TargetActions({ row }: { row: Target }) {
  const { name, target } = row;
  const isSignedEndpoint = typeOf(row) !== "s3" && Boolean(target.region);
  const initial = {
    ...BLANK,
    name,
    type: typeOf(row),
    location: target.url ?? target.path ?? "",
    region: target.region ?? "",
    addressing: target.path_style ? "path" : "",
    user: isSignedEndpoint ? "" : (target.access_key ?? ""),
    store: target.store ?? "",
    warehouse: target.warehouse ?? "",
    tables: target.location ?? "",
    sse: target.sse ?? "none",
    sse_kms_key_id: target.sse_kms_key ?? "",
    connections: String(target.max_connections ?? ""),
    auth: target.auth ?? "",
    oauth_url: target.oauth_url ?? "",
    oauth_scope: target.oauth_scope ?? "",
    signing_name: target.signing_name ?? "",
  };
  return (
    <>
      <Action
        label="Replace"
        kind="quiet"
        title={`Replace ${name}`}
        route="PUT /targets/:name"
        initial={initial}
        args={(values) => ({ ...argsOf(values), unset: unsetBy(initial, values, row) })}
        isCurrent={async () => contains((await read("GET /targets", {})).targets, row)}
      >
        {(form) => (
          <>
            <p>Its other settings stay, and so does its secret if you enter none.</p>
            <Fields form={form} />
          </>
        )}
      </Action>
      <Action
        label="Delete"
        kind="quiet"
        title={`Delete ${name}`}
        route="DELETE /targets/:name"
        args={() => ({ name })}
        confirm={name}
      >
        <p>This deletes its address and secret. What was delivered there stays.</p>
      </Action>
    </>
  );
}

const COLUMNS: Column<Target>[] = [
  { title: "Name", width: 200, cell: ({ name }) => <b>{name}</b> },
  { title: "Type", width: 200, cell: (row) => TYPES[typeOf(row)] ?? typeOf(row) },
  { title: "Location", kind: "data", cell: ({ target }) => target.url ?? target.path },
  { title: "Actions", width: 192, kind: "actions", cell: (row) => <TargetActions row={row} /> },
];

export function TargetTable({ targets }: { targets: Target[] }) {
  return (
    <Table
      label="Targets"
      columns={COLUMNS}
      rows={targets}
      id={({ name }) => name}
      empty={<Empty title="No targets yet. A delivery needs one." />}
    />
  );
}
