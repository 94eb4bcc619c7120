import { savedStore } from "@/lib/store";

/** The text in the editor. It survives a reload and the end of a session, but not signing out. */
export const draft = savedStore("sessionStorage", "sql-draft", "");

/** The SQL that the draft began as. An update replaces only an application that still has this. */
export const original = savedStore("sessionStorage", "sql-original", "");

export function beginDraft(sql: string) {
  original.set(sql);
  draft.set(sql);
}

export const selectAll = (stream: string) => `SELECT * FROM "${stream}"`;
