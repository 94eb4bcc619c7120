/** What an ad hoc query lacks to be an application: declared inputs, and an output. */
import { call, read } from "@/api/client";

const COMMENT_OR_QUOTED = /--.*|\/\*[\s\S]*?\*\/|'[^']*'|"[^"]*"/g;

/** The SQL at the same length, with comments as spaces and quoted text as underscores. */
const skeleton = (sql: string) =>
  sql.replace(COMMENT_OR_QUOTED, (text) => (/^['"]/.test(text) ? "_" : " ").repeat(text.length));

/** Makes the query at the end write its rows to a stream. Null if the SQL does not end with a query. */
export function withOutput(sql: string, stream: string, dialect = "standard"): string | null {
  const code = skeleton(sql).replace(/[\s;]+$/, "");
  const start = code.length - code.slice(code.lastIndexOf(";") + 1).trimStart().length;
  if (!/^(select|with)\b/i.test(code.slice(start))) return null;
  // A view is standard SQL, which would give a query of the Kinesis dialect other names and values.
  const [view, name] = dialect === "kinesis" ? ["", '"SELECT"'] : ["CREATE VIEW query_rows AS\n", "query_rows"];
  const output = `CREATE OUTPUT FROM ${name} TO STREAM '${stream.replaceAll("'", "''")}' FORMAT JSON;`;
  return `${sql.slice(0, start)}${view}${sql.slice(start, code.length)};\n${output}`;
}

export async function dialectOf(sql: string): Promise<"kinesis" | "standard"> {
  if (!withOutput(sql, "")) return "standard";
  const data = await read("POST /sql/check", { sql });
  return data.is_kinesis_select ? "kinesis" : "standard";
}

/** The names, as written, that the first group of `pattern` matches at its end. */
function namesAfter(pattern: RegExp, sql: string): string[] {
  return [...skeleton(sql).matchAll(pattern)].map(({ 0: match = "", 1: name = "", index = 0 }) =>
    sql.slice(index, index + match.length).slice(-name.length),
  );
}

/** The discovered columns of the stream that the query calls `written`, or "" if that is no stream. */
async function declaration(written: string): Promise<string> {
  const q = written.replaceAll('"', "");
  const streams = (await call("GET /streams", { q })).data?.streams.map(({ name }) => name) ?? [];
  const stream = streams.includes(q) ? q : streams.find((name) => name.toUpperCase() === written.toUpperCase());
  if (!stream) return "";
  const data = await read("GET /streams/:stream/columns", { stream });
  return `${data.sql.trim().replace(/(INPUT )"[^"]*"/, (_, create) => create + written)}\n`;
}

/** Declarations for the streams that the SQL reads without declaring them. */
export async function missingInputs(sql: string): Promise<string> {
  const canonical = (name: string) => (name.startsWith('"') ? name.slice(1, -1) : name.toUpperCase());
  const sources = namesAfter(/\b(?:FROM|JOIN|TABLE)\s+(?!STREAM\b)(\w+)/gi, sql);
  const missing = new Map(sources.map((name) => [canonical(name), name]));
  for (const name of namesAfter(/\bCREATE\s+(?:OR\s+REPLACE\s+)?\w+\s+(\w+)/gi, sql)) missing.delete(canonical(name));
  return (await Promise.all([...missing.values()].map(declaration))).join("");
}
