import { lazy, Suspense } from "react";
import type { Binding } from "./Field";

const CodeMirrorEditor = lazy(() => import("./CodeMirrorEditor"));

export interface EditorProps extends Binding {
  label: string;
  /** Where to underline, counting from 1. */
  error?: { line: number; column: number };
  /** For completion: column names by stream. */
  tables?: Record<string, string[]>;
}

/** An editor for SQL. CodeMirror loads when the first one is shown. */
export function Editor(props: EditorProps) {
  return (
    <Suspense fallback={<div className="editor" />}>
      <CodeMirrorEditor {...props} />
    </Suspense>
  );
}
