import { savedStore } from "@/lib/store";

/** The text in the editor. It survives a reload and the end of a session, but not signing out. */
export const draft = savedStore("sessionStorage", "sql-draft", "");

export const selectAll = (stream: string) => `SELECT * FROM "${stream}" EMIT CHANGES`;
