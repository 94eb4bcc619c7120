import { createElement, type ReactNode, useMemo, useState } from "react";
import { decode, hexDump } from "@/lib/bytes";
import { indent, type Token, tokenize } from "@/lib/json";
import { visibleLines } from "@/lib/text";
import { Segmented } from "./Button";
import { Copy } from "./Copy";

/** Later tokens are laid out but not coloured, which bounds the number of elements. */
const COLORED_TOKENS_MAX = 2000;

function Tokens({ tokens }: { tokens: Token[] }) {
  const laidOut = indent(tokens);
  const color = ({ kind, text }: Token) => kind === "punctuation" ? text : <span className={`json-${kind}`}>{visibleLines(text)}</span>;
  const rest = laidOut.slice(COLORED_TOKENS_MAX).map((token) => token.text);
  return createElement("pre", null, ...laidOut.slice(0, COLORED_TOKENS_MAX).map(color), visibleLines(rest.join("")));
}

/** Text in a box, laid out if it is JSON. */
export function Code({ text }: { text: string }) {
  const tokens = useMemo(() => tokenize(text), [text]);
  return tokens ? <Tokens tokens={tokens} /> : <pre>{visibleLines(text)}</pre>;
}

interface Props {
  data: Uint8Array;
  /** Where `data` begins in a payload of `size` bytes. */
  offset?: number;
  size?: number;
  actions?: ReactNode;
}

/** A payload, or a part of one, as JSON, text or hex. It opens in the first of these that fits. */
export function Payload({ data, offset = 0, size = data.length, actions }: Props) {
  const [choice, setChoice] = useState("");
  const partial = data.length < size;
  const { text, tokens } = useMemo(() => {
    const firstCharacter = offset ? data.subarray(0, 4).findIndex((byte) => byte >> 6 !== 0b10) : 0;
    const text = decode(data.subarray(Math.max(firstCharacter, 0)), partial);
    return { text, tokens: text && !offset ? tokenize(text, partial) : null };
  }, [data, offset, partial]);
  const views = { ...(tokens && { json: "JSON" }), text: "Text", hex: "Hex" };
  const best = (tokens && "json") || (text === null ? "hex" : "text");
  const view = choice in views ? choice : best;
  return (
    <section className="stack tight" aria-label="Data">
      <div className="row">
        <Segmented label="View" options={views} value={view} onChange={setChoice} />
        <div className="row end">
          {actions}
          {text !== null && !partial && <Copy text={text} what="data" />}
        </div>
      </div>
      {view === "json" && tokens && <Tokens tokens={tokens} />}
      {view === "text" && <pre>{visibleLines(text ?? new TextDecoder().decode(data))}</pre>}
      {view === "hex" && <pre>{hexDump(data, offset)}</pre>}
    </section>
  );
}
