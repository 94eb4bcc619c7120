import type { ReactNode } from "react";
import { session, UNREACHABLE } from "@/api/client";
import { grantCommand, whoOf } from "@/api/grants";
import type { ApiError, Envelope } from "@/api/types";
import type { Resource } from "@/api/useApi";
import { list, sentence, visible } from "@/lib/text";
import { Command } from "./Copy";
import { Empty, IsPartial } from "./Layout";
import { Notice } from "./Status";
import { Time } from "./Time";

function Reason({ error: { message, what_to_do, needs } }: { error: ApiError }) {
  if (!needs)
    return (
      <p>
        {message.split("\n").filter(Boolean).map(sentence).join(" ")} {what_to_do && sentence(what_to_do)}
      </p>
    );
  return (
    <>
      <p>
        You need <code>{needs.action}</code> on <code>{visible(needs.resource)}</code>. An administrator can grant it:
      </p>
      <Command text={grantCommand(whoOf(session.get()?.arn ?? ""), needs)} />
    </>
  );
}

/** Why an action failed, in the cluster's words. */
export function Failure({ error }: { error?: ApiError | null }) {
  if (!error) return null;
  const uncertain = error.code === "uncertain";
  return (
    <Notice tone={uncertain ? "warning" : "problem"} role="alert">
      {uncertain && <b>The outcome is unknown: the change may have been made.</b>}
      <Reason error={error} />
    </Notice>
  );
}

/** In the place of data that cannot be read. */
export function Unreadable({ error }: { error: ApiError }) {
  const reason = <Reason error={error} />;
  if (error.code === "denied")
    return (
      <Empty icon="lock" title="Not allowed">
        {reason}
      </Empty>
    );
  if (error.code === "not_found")
    return (
      <Empty icon="search" title="Not found">
        {reason}
      </Empty>
    );
  return (
    <Empty icon="warning" title={error.code === "invalid" ? "Invalid request" : "Not available"}>
      {reason}
    </Empty>
  );
}

export const Skeleton = () => (
  <div className="skeleton" aria-busy="true">
    <i />
    <i />
  </div>
);

interface Props<T> {
  of: Resource<T>;
  children(data: T): ReactNode;
}

/** The data when it is there; otherwise grey blocks, or the reason. Data that cannot be refreshed says its age. */
export function Loaded<T extends Envelope>({ of: { data, error, lacks }, children }: Props<T>) {
  if (!data) return error ? <Unreadable error={error} /> : <Skeleton />;
  const shownByShell = error === UNREACHABLE || error?.code === "unauthenticated";
  return (
    <>
      {error && !shownByShell && (
        <Notice tone="warning">
          <p>
            As of <Time ms={data.as_of_ms} />. {sentence(error.message)}
          </p>
        </Notice>
      )}
      <IsPartial.Provider value={Boolean(lacks)}>{children(data)}</IsPartial.Provider>
      {lacks && (
        <p className="card-bar">
          This list has only what you may see. <code>{lacks}</code> on <code>*</code> shows all.
        </p>
      )}
    </>
  );
}

/** "without broker-3", for totals that lack a broker's share. */
export function without(reply?: Envelope): string {
  const brokers = reply?.missing.filter((name) => name.startsWith("broker")) ?? [];
  if (brokers.length > 2) return `without ${brokers.length} brokers`;
  return brokers.length ? `without ${list(brokers)}` : "";
}
