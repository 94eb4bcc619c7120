/** A change as a command line, from the templates of api.def. */
import { quote, shell } from "@/lib/text";
import { commands } from "./types";

const templates: Record<string, string> = commands;
const SECRET = /\b([A-Z_]+)=\{(\w+)\} /g;

/** Whether the command takes this parameter by position, so that it counts even if it is empty. */
export const isOperand = (route: string, name: string) => templates[route]?.replace(SECRET, "").includes(`{${name}}`);

/** Secrets appear as "...", and operands that are still empty as their names. */
export function commandFor(route: string, args: object): string | undefined {
  const template = templates[route];
  if (!template) return undefined;
  const values = new Map(Object.entries(args));
  const options = [...values]
    .filter(([name]) => !template.includes(`{${name}}`))
    .map(([name, value]) => [name.replaceAll("_", "-"), value]);
  const line = template
    .replace(SECRET, (_, variable, name) => (values.get(name) ? `${variable}=... ` : ""))
    .replace(/ <\{(\w+)\}/, (_, name) => (values.has(name) ? ` <<< {${name}}` : ""))
    .replace(/\{(\w+)\}/g, (_, name) => quote(String(values.get(name) ?? "") || name.toUpperCase()));
  return `${line} ${shell`${Object.fromEntries(options)}`}`.trimEnd();
}

/** A command's message with the labels of the form's fields in place of their options and variables. */
export function inFormsWords(message: string, route: string, form: Element): string {
  const secrets = new Map([...(templates[route] ?? "").matchAll(SECRET)].map(([, variable, name]) => [variable, name]));
  return message.replace(/--([a-z][a-z0-9-]*)(?: [A-Z]+\b)?|\b[A-Z_]{5,}\b/g, (word, option = secrets.get(word)) => {
    const selector = `[data-name="${option}"], [data-name="${option?.replaceAll("-", "_")}"]`;
    const label = form.querySelector<HTMLInputElement>(selector)?.labels?.[0]?.textContent;
    return label ? `“${label}”` : word;
  });
}
