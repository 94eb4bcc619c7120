import CodeMirror from "codemirror";
import "codemirror/addon/hint/show-hint";
import "codemirror/mode/sql/sql";
import { useEffect, useRef, useState } from "react";
import { useLatest } from "@/lib/hooks";
import type { EditorProps } from "./Editor";

const KEYWORDS = `all and as asc at between by case cast create current desc distinct else end exists filter following
  from full group having in inner input insert interval into is join left like limit not on or order outer output over
  partition preceding pump range replace right row rows rowtime select start stream table then to unbounded union when
  where window windowed with second minute hour day`.split(/\s+/);

const MODE = {
  name: "sql",
  keywords: Object.fromEntries(KEYWORDS.map((word) => [word, true])),
  support: { doubleQuote: true },
};

function completions(editor: CodeMirror.Editor, tables: Record<string, string[]>) {
  const to = editor.getCursor();
  const typed = /"?\w*$/.exec(editor.getLine(to.line).slice(0, to.ch))?.[0] ?? "";
  const names = Object.entries(tables)
    .flat(2)
    .map((name) => `"${name.replaceAll('"', '""')}"`);
  const bare = (word: string) => word.replace('"', "").toLowerCase();
  const words = [...new Set(names), ...KEYWORDS.map((word) => word.toUpperCase())];
  return {
    list: words.filter((word) => bare(word).startsWith(bare(typed))),
    from: { ...to, ch: to.ch - typed.length },
    to,
  };
}

export default function CodeMirrorEditor(props: EditorProps) {
  const host = useRef<HTMLDivElement>(null);
  const [editor, setEditor] = useState<CodeMirror.Editor>();
  const latest = useLatest(props);
  const { value, error } = props;

  useEffect(() => {
    if (!host.current) return;
    const created: CodeMirror.Editor = CodeMirror(host.current, {
      value: latest.current.value,
      mode: MODE,
      theme: "weir",
      lineNumbers: true,
      lineWrapping: true,
      screenReaderLabel: latest.current.label,
      specialChars: /[^ -~\u00a0-\u061b\u061d-\u200a\u2010-\u2027\u202f-\u205f\u2070-\ufefe\uff00-\uffff]/,
      // Tab leaves the editor, and Escape reaches the page.
      extraKeys: {
        Tab: false,
        "Shift-Tab": false,
        Esc: false,
        "Ctrl-Space": () => created.showHint({ hint: () => completions(created, latest.current.tables ?? {}) }),
      },
    });
    created.on("change", () => latest.current.onChange(created.getValue()));
    setEditor(created);
  }, [latest]);

  useEffect(() => {
    if (editor && editor.getValue() !== latest.current.value) editor.setValue(value);
  }, [editor, value, latest]);

  useEffect(() => {
    if (!editor || !error) return;
    const line = Math.min(error.line, editor.lineCount()) - 1;
    const { start, end } = editor.getTokenAt({ line, ch: error.column }, true);
    const mark = editor.markText({ line, ch: start }, { line, ch: end }, { className: "underlined" });
    return () => mark.clear();
  }, [editor, error]);

  return <div ref={host} className="editor" />;
}
