/** Control, bidirectional and invisible characters. The joiners stay, because emoji and some scripts need them. */
const HIDDEN = /(?![\u200c\u200d])[\p{Cc}\p{Cf}\p{Cs}\p{Zl}\p{Zp}]/gu;
const SHORT_ESCAPES: Record<string, string> = { "\n": "\\n", "\r": "\\r", "\t": "\\t" };

function escapeCharacter(character: string): string {
  const unit = (half: string) => `\\u${half.charCodeAt(0).toString(16).padStart(4, "0")}`;
  return SHORT_ESCAPES[character] ?? character.split("").map(unit).join("");
}

/** Users' text on one line, with every character that could hide or reorder others as an escape. */
export const visible = (text: string) => text.replace(HIDDEN, escapeCharacter);

/** As visible(), but keeps line feeds and tabs. */
export const visibleLines = (text: string) => text.replace(/[^\n\t]+/g, visible);

export const capitalize = (text: string) => text.charAt(0).toUpperCase() + text.slice(1);

/** "ON_DEMAND" becomes "On demand". */
export const humanize = (constant: string) => capitalize(constant.toLowerCase().replace(/[_-]/g, " "));

/** A message of the cluster as a sentence. A name at its start keeps its case. */
export function sentence(message: string): string {
  const text = /^[a-z]+[ ,]/.test(message) && !message.startsWith("weir") ? capitalize(message) : message;
  return visible(/[.?!]$/.test(text) ? text : `${text}.`);
}

export const list = (names: string[]) => new Intl.ListFormat("en-GB").format(names);

export const classes = (...names: unknown[]) => names.filter(Boolean).join(" ") || undefined;

/** One word for a shell, safe to paste whatever it contains. */
export function quote(word: string): string {
  if (/^[\w@%+=:,./-]+$/.test(word)) return word;
  if (visibleLines(word) === word) return `'${word.replaceAll("'", "'\\''")}'`;
  return `$'${visible(word.replace(/['\\]/g, "\\$&"))}'`;
}

type Options = Record<string, string | number | boolean | null | undefined>;

function option([name, value]: [string, Options[string]]): string[] {
  if (value === true) return [`--${name}`];
  return value || value === 0 ? [`--${name} ${quote(String(value))}`] : [];
}

/** A template tag for command lines. Quotes its values; an object becomes options, without the empty ones. */
export function shell(parts: TemplateStringsArray, ...values: (string | number | Options)[]): string {
  const words = values.map((value) =>
    typeof value === "object" ? Object.entries(value).flatMap(option).join(" ") : quote(String(value)),
  );
  return String.raw(parts, ...words).trimEnd();
}
