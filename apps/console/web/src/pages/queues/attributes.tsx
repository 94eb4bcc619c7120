/** The fields that messages of queues and topics have in common. */
import { Field, type Form } from "@/ui/Field";

export const BLANK_MESSAGE = { body: "", attributes: "", group: "" };

const linesOf = (text: string) => text.split("\n").filter((line) => line.trim());

/** Reads lines of "name = value". */
export function attributesOf(text: string): [name: string, value: string][] {
  return linesOf(text).flatMap((line) => {
    const [, name, value] = /^\s*([^=\s]+)\s*=\s*(.*\S)/.exec(line) ?? [];
    return name && value ? [[name, value] as [string, string]] : [];
  });
}

export function checkAttributes({ attributes }: typeof BLANK_MESSAGE): string | undefined {
  return attributesOf(attributes).length < linesOf(attributes).length
    ? "Write each attribute as name = value."
    : undefined;
}

export function MessageFields({
  bind,
  fifo,
  hint,
}: Pick<Form<keyof typeof BLANK_MESSAGE>, "bind"> & { fifo: boolean; hint: string }) {
  return (
    <>
      <Field label="Message" rows={4} required {...bind("body")} />
      <Field label="Attributes" rows={2} placeholder="name = value" hint={hint} {...bind("attributes")} />
      {fifo && <Field label="Group" required hint="Messages of a group stay in order" {...bind("group")} />}
    </>
  );
}

/** For the AWS CLI's --message-attributes. */
export function awsAttributes(attributes: [string, unknown][]): string {
  const typed = (value: unknown) =>
    typeof value === "string"
      ? { DataType: "String", StringValue: value }
      : { DataType: Array.isArray(value) ? "String.Array" : "Number", StringValue: JSON.stringify(value) };
  return attributes.length
    ? JSON.stringify(Object.fromEntries(attributes.map(([name, value]) => [name, typed(value)])))
    : "";
}
