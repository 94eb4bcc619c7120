import type { ComponentProps } from "react";
import { read } from "@/api/client";
import type { Target } from "@/api/types";
import { contains } from "@/lib/json";
import { Action } from "@/ui/Action";
import { Field, type Form } from "@/ui/Field";
import { Empty } from "@/ui/Layout";
import { type Column, Table } from "@/ui/Table";
import type { Values } from "./Options";

const TYPES: Record<string, string> = {
  folder: "Directory",
  s3: "S3-compatible store",
  postgres: "PostgreSQL",
  redshift: "Redshift",
  iceberg: "Iceberg catalog",
  weir: "Another Weir cluster",
  queue: "Queue",
  topic: "Topic",
  search: "Elasticsearch or OpenSearch",
  splunk: "Splunk",
  http: "HTTP endpoint",
  function: "Function",
  registry: "Schema registry",
};

export const typeOf = ({ target }: Target) => target.type ?? "folder";

type Row = Pick<
  ComponentProps<typeof Field>,
  "label" | "hint" | "placeholder" | "required" | "options" | "type" | "rows"
>;

const ADDRESSES: Record<string, Row> = {
  folder: { label: "Path", hint: "On the machines of the delivery workers" },
  iceberg: { label: "URL or path", hint: "A REST catalog, or a directory of the delivery workers" },
  weir: { label: "Controllers", placeholder: "HOST:PORT,HOST:PORT" },
  queue: { label: "Queue" },
  topic: { label: "Topic" },
};
const ENCRYPTIONS = { "": "The bucket's default", AES256: "SSE-S3", "aws:kms": "SSE-KMS", "aws:kms:dsse": "DSSE-KMS" };
const AUTHENTICATIONS = { "": "None", bearer: "Bearer token", oauth2: "OAuth2", sigv4: "AWS Signature Version 4" };
const LOGINS: Record<string, string[]> = {
  weir: ["Access key ID", "Secret access key"],
  oauth2: ["Client ID", "Client secret"],
  bearer: ["", "Token"],
};
const SECRET = { type: "password", hint: "Can be replaced, but never read" };

/** The fields that apply, by parameter, as in apps/cli/delivery/target_options.c. No others are sent. */
function rowsOf(values: Values): [string, Row][] {
  const { type = "", region, worker_credentials, sse, iceberg } = values;
  const is = (...types: string[]) => types.includes(type);
  const isRest = is("iceberg") && !iceberg?.startsWith("/");
  const auth = isRest && values.auth;
  const isServer = isRest || !is("folder", "iceberg", "queue", "topic");
  const signs = is("s3") || (is("search", "registry") && Boolean(region));
  const mayBorrow = signs && !is("search");
  const hasKeys = signs && !(mayBorrow && worker_credentials);
  const hasSecret = isRest ? auth === "bearer" || auth === "oauth2" : isServer && !signs;
  const [user = "User", secret = "Password or token"] = LOGINS[auth || type] ?? [];
  const rows: Record<string, Row | false | undefined> = {
    [type]: { label: "URL", required: true, ...ADDRESSES[type] },
    region: is("s3", "search", "registry") && { label: "Region", placeholder: is("s3") ? "us-east-1" : "only for AWS" },
    path_style: is("s3") && { label: "Bucket name", options: { "": "In the host name", true: "In the path" } },
    sse: is("s3") && { label: "Encryption", options: ENCRYPTIONS },
    sse_kms_key_id: is("s3") && sse?.startsWith("aws:kms") && { label: "KMS key" },
    max_connections: is("postgres", "redshift") && {
      label: "Connections of each worker",
      type: "number",
      placeholder: "8",
    },
    store: isRest && { label: "Store", required: true, hint: "The target that has the tables' files" },
    warehouse: isRest && { label: "Warehouse" },
    location: isRest && { label: "Location of new tables", placeholder: "the catalog decides" },
    auth: isRest && { label: "Authentication", options: AUTHENTICATIONS },
    signing_name: auth === "sigv4" && { label: "Signing name", required: true, hint: "Such as glue or s3tables" },
    oauth_url: auth === "oauth2" && { label: "Token endpoint", placeholder: "the catalog's" },
    oauth_scope: auth === "oauth2" && { label: "Scope", placeholder: "catalog" },
    worker_credentials: mayBorrow && {
      label: "Credentials",
      options: { "": "An access key", true: "The workers' own" },
    },
    access_key_id: hasKeys && { label: "Access key ID" },
    secret_access_key: hasKeys && { label: "Secret access key", ...SECRET },
    user: hasSecret && auth !== "bearer" && !is("http", "splunk") && { label: user },
    password: hasSecret && { label: secret, ...SECRET },
    ca_file: isServer && { label: "CA certificate", rows: 2, required: is("weir"), placeholder: "in PEM form" },
  };
  return Object.entries(rows).flatMap(([name, row]) => (row ? [[name, row] as [string, Row]] : []));
}

/** An update keeps all that it is not given, so it names the options whose fields were emptied. */
function argsOf(values: Values, before?: Values) {
  const names = rowsOf(values).map(([name]) => name);
  const typed = (name: string, text = "") =>
    name === "max_connections" ? Number(text) : /^(path_style|worker_cred)/.test(name) || text;
  const { ca_file: ca, ...given } = Object.fromEntries(
    names.filter((name) => values[name]).map((name) => [name, typed(name, values[name])]),
  );
  const emptied = names.filter((name) => before?.[name] && !values[name] && name !== "access_key_id");
  return {
    name: values.name ?? "",
    ...given,
    ...(ca && ca !== before?.ca_file ? ({ ca_file: "-", ca: String(ca) } as const) : {}),
    ...(before && { unset: emptied.join(",").replaceAll("_", "-") }),
  };
}

function Fields({ form: { values, bind } }: { form: Form<string> }) {
  const fields = rowsOf(values).map(([name, row]) => (
    <Field
      key={name}
      autoComplete={row.type === "password" ? "new-password" : "off"}
      {...row}
      {...bind(name)}
      value={values[name] ?? ""}
    />
  ));
  return <div className="stack">{fields}</div>;
}

export function CreateTarget() {
  return (
    <Action
      label="Create target"
      route="POST /targets"
      initial={{ name: "", type: "folder" } as Values}
      args={(values) => argsOf(values)}
    >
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

function TargetActions({ row }: { row: Target }) {
  const { name, target } = row;
  const stored = {
    ...target,
    name,
    type: typeOf(row),
    [typeOf(row)]: target.url ?? target.path,
    [target.region ? "access_key_id" : "user"]: target.access_key,
    sse_kms_key_id: target.sse_kms_key,
    ca_file: target.authority,
  };
  const initial: Values = Object.fromEntries(Object.entries(stored).map(([key, value]) => [key, String(value || "")]));
  const action = (label: string) => ({ label, kind: "quiet", title: `${label} ${name}` }) as const;
  return (
    <>
      <Action
        {...action("Replace")}
        route="PUT /targets/:name"
        initial={initial}
        args={(values) => argsOf(values, initial)}
        isCurrent={async () => contains((await read("GET /targets", {})).targets, row)}
      >
        {(form) => (
          <>
            <p>Its other settings stay. If it has a secret, enter that again with any change.</p>
            <Fields form={form} />
          </>
        )}
      </Action>
      <Action {...action("Delete")} route="DELETE /targets/:name" args={() => ({ name })} confirm={name}>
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
