import { session } from "@/api/client";
import { ONCE, useApi } from "@/api/useApi";
import { count, plural } from "@/lib/format";
import { useDebounced } from "@/lib/hooks";
import { sentence, shell, visible } from "@/lib/text";
import { attributesOf, awsAttributes, BLANK_MESSAGE, checkAttributes, MessageFields } from "@/pages/queues/attributes";
import { Action } from "@/ui/Action";
import { Field } from "@/ui/Field";
import { Notice, Status } from "@/ui/Status";

const MATCHES_SHOWN = 6;

/** The name of a queue or stream instead of its ARN. */
export const endpointName = (endpoint: string) => endpoint.replace(/^arn:([^:]*:){4}/, "");

/** Keeps a number's digits through JSON.stringify(). Older browsers lack it. */
const { rawJSON } = JSON as { rawJSON?(text: string): unknown };

const exactly = (_: string, value: unknown, context?: { source: string }) =>
  typeof value === "number" && rawJSON && context ? rawJSON(context.source) : value;

const checkNumbers = ({ attributes }: typeof BLANK_MESSAGE) =>
  !rawJSON && /[=[,]\s*-?[\d.]{16}/.test(attributes)
    ? "This browser would round a number with so many digits."
    : undefined;

/** A number, an array or a quoted string if the text is one; otherwise the text. */
function typedValue(text: string): unknown {
  try {
    return /^(["[]|-?[\d.]+$)/.test(text) ? JSON.parse(text, exactly) : text;
  } catch {
    return text;
  }
}

const typedAttributes = (text: string) =>
  attributesOf(text).map(([name, value]): [string, unknown] => [name, typedValue(value)]);

const contentOf = ({ body, attributes }: typeof BLANK_MESSAGE) => ({
  message: body,
  attributes: Object.fromEntries(typedAttributes(attributes)),
});

function Matches({ topic, values }: { topic: string; values: typeof BLANK_MESSAGE }) {
  const content = contentOf(useDebounced(values, 300));
  const { data, error } = useApi("POST /topics/:topic/match", content.message ? { topic, ...content } : null, {
    ...ONCE,
    keep: true,
  });
  if (!data) return error ? <Notice tone="idle">{sentence(error.message)}</Notice> : null;
  return (
    <Notice tone="info">
      <b>
        It would reach {count(data.passed)} of {plural(data.total, "confirmed subscription")}.
        {data.unsearched > 0 && ` ${count(data.unsearched)} more were not tried.`}
      </b>
      {data.subscriptions.slice(0, MATCHES_SHOWN).map(({ id, endpoint, passes }) => (
        <Status key={id} tone={passes ? "good" : "idle"}>
          {visible(endpointName(endpoint))}: {passes ? "passes" : "filtered out"}
        </Status>
      ))}
    </Notice>
  );
}

/** Needs only the name, because who may publish often may not list the subscriptions. */
export function Publish({ topic }: { topic: string }) {
  const fifo = topic.endsWith(".fifo");
  const arn = `arn:aws:sns:${session.get()?.region}:${session.get()?.account}:${topic}`;
  return (
    <Action
      label="Publish"
      title={`Publish to ${topic}`}
      kind="primary"
      icon="plus"
      route="POST /topics/:topic/publish"
      initial={{ ...BLANK_MESSAGE, subject: "" }}
      check={(values) => checkAttributes(values) ?? checkNumbers(values)}
      args={(values, id) => ({
        topic,
        ...contentOf(values),
        subject: values.subject,
        group: values.group,
        deduplication_id: fifo ? id : "",
      })}
      command={({ body, subject, group, attributes }, id) =>
        shell`aws sns publish --endpoint-url "$AWS_ENDPOINT_URL" ${{
          "topic-arn": arn,
          message: body || "MESSAGE",
          subject,
          "message-group-id": group,
          "message-deduplication-id": fifo && id,
          "message-attributes": awsAttributes(typedAttributes(attributes)),
        }}`
      }
    >
      {({ values, bind }) => (
        <>
          <MessageFields
            bind={bind}
            fifo={fifo}
            hint={'One per line. 12 is a number, "12" a string, ["a", "b"] an array.'}
          />
          <Field label="Subject" placeholder="none" {...bind("subject")} />
          <Matches topic={topic} values={values} />
        </>
      )}
    </Action>
  );
}
