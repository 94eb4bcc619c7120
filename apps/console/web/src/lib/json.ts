/** JSON as tokens. Records never go through JSON.parse, which rounds 64-bit numbers and reorders members. */
export interface Token {
  kind: "name" | "string" | "literal" | "punctuation";
  text: string;
}

const TOKEN =
  /[ \t\r\n]*(?:("[^"\\\n]*(?:\\.[^"\\\n]*)*")|(-?\d+(?:\.\d+)?(?:[eE][+-]?\d+)?|true|false|null)|([{}[\]:,]))/gy;
const DEPTH_MAX = 64;

const opens = (token?: Token) => token?.text === "{" || token?.text === "[";
const closes = (token?: Token) => token?.text === "}" || token?.text === "]";

/** Whether `token` may follow `last` in a container that `closer` ends. */
function mayFollow(last: Token | undefined, token: Token, closer: string | undefined): boolean {
  if (!last) return opens(token);
  if (!closer) return false;
  if (last.kind === "name") return token.text === ":";
  if (last.kind !== "punctuation" || closes(last)) return token.text === "," || token.text === closer;
  if (token.text === closer) return opens(last);
  if (closer === "}" && last.text !== ":") return token.kind === "name";
  return token.kind !== "punctuation" || opens(token);
}

/** The tokens of an object or array, or null for anything else. With `partial`, the text may end anywhere. */
export function tokenize(text: string, partial = false): Token[] | null {
  const tokens: Token[] = [];
  const closers: string[] = [];
  let end = 0;
  for (const [match = "", string, literal] of text.matchAll(TOKEN)) {
    const last = tokens.at(-1);
    const token: Token = { kind: literal ? "literal" : "punctuation", text: match.trimStart() };
    if (string) token.kind = closers.at(-1) === "}" && last?.text !== ":" ? "name" : "string";
    if (!mayFollow(last, token, closers.at(-1)) || closers.length > DEPTH_MAX) return null;
    if (opens(token)) closers.push(token.text === "{" ? "}" : "]");
    if (closes(token)) closers.pop();
    tokens.push(token);
    end += match.length;
  }
  const rest = text.slice(end).trimStart();
  if (closers.length) return partial ? [...tokens, { kind: "string", text: rest }] : null;
  return tokens.length && !rest ? tokens : null;
}

/** Adds line breaks and indentation to the punctuation. */
export function indent(tokens: Token[]): Token[] {
  let depth = 0;
  const newline = () => `\n${"  ".repeat(depth)}`;
  return tokens.map((token, i) => {
    depth += Number(opens(token)) - Number(closes(token));
    if (token.text === "," || (opens(token) && !closes(tokens[i + 1])))
      return { ...token, text: token.text + newline() };
    if (closes(token) && !opens(tokens[i - 1])) return { ...token, text: newline() + token.text };
    return token.text === ":" ? { ...token, text: ": " } : token;
  });
}

/** Undoes the escapes that encoders write for characters beyond ASCII. */
export const readable = (json: string) =>
  json.replace(/\\(?:u(?!00[0-7])([\da-fA-F]{4})|.)/g, (all, hex) =>
    hex ? String.fromCharCode(Number.parseInt(hex, 16)) : all,
  );

export const textOf = (tokens: Token[]) => tokens.map((token) => token.text).join("");

export const pretty = (json: string) => textOf(indent(tokenize(json) ?? [])) || json;

/** Whether a list of one reply has an equal of `item`, which is from another reply of the same route. */
export const contains = <T>(list: T[], item: T) => list.some((one) => JSON.stringify(one) === JSON.stringify(item));
