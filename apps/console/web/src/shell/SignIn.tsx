import { type FormEvent, useEffect, useState } from "react";
import { beginSession, call, resumeSession } from "@/api/client";
import { leaveForProvider } from "@/api/sso";
import type { ApiError } from "@/api/types";
import { Button } from "@/ui/Button";
import { Command } from "@/ui/Copy";
import { Field, useForm } from "@/ui/Field";
import { Failure, Skeleton } from "@/ui/Loaded";

/** `codeError` is why the code of a link or of the provider gave no session. */
export function SignIn({ codeError }: { codeError?: ApiError }) {
  const [issuer, setIssuer] = useState<string | null>();
  useEffect(() => void call("GET /sso", {}).then(({ data }) => setIssuer(data?.issuer ?? null)), []);

  // A link may have signed in meanwhile, in another tab.
  useEffect(() => {
    addEventListener("focus", resumeSession);
    return () => removeEventListener("focus", resumeSession);
  }, []);

  if (issuer === undefined) return <Skeleton />;
  if (!issuer) return <WithKey codeError={codeError} />;
  return (
    <div className="stack">
      <WithProvider issuer={issuer} codeError={codeError} />
      <details className="more">
        <summary>Use an access key</summary>
        <WithKey />
      </details>
    </div>
  );
}

function WithProvider({ issuer, codeError }: { issuer: string; codeError?: ApiError }) {
  const { values, bind } = useForm({ role: "" });
  const [error, setError] = useState(codeError);
  const leave = async (askAgain: boolean) => setError(await leaveForProvider(values.role.trim(), askAgain));
  const onSubmit = (event: FormEvent) => {
    event.preventDefault();
    leave(false);
  };
  return (
    <form className="stack" onSubmit={onSubmit}>
      <Failure error={error} />
      <Button type="submit" kind="primary">
        Sign in with {issuer.split("/")[2]}
      </Button>
      {error?.code === "denied" && <Button onClick={() => leave(true)}>Sign in as someone else</Button>}
      <details className="more">
        <summary>Choose a role</summary>
        <Field label="Role to sign in with" {...bind("role")} />
      </details>
    </form>
  );
}

function WithKey({ codeError }: { codeError?: ApiError }) {
  const { values, bind } = useForm({ access_key_id: "", secret_access_key: "", session_token: "", role: "" });
  const [error, setError] = useState<ApiError>();
  const [busy, setBusy] = useState(false);

  const onSubmit = async (event: FormEvent) => {
    event.preventDefault();
    setBusy(true);
    const trimmed = Object.entries(values).map(([name, value]) => [name, value.trim()]);
    const reply = await call("POST /session", Object.fromEntries(trimmed));
    setBusy(false);
    setError(reply.error);
    if (reply.data) beginSession(reply.data);
  };
  return (
    <form className="stack" method="post" onSubmit={onSubmit}>
      <Field label="Access key ID" name="username" autoComplete="username" required {...bind("access_key_id")} />
      <Field
        label="Secret access key"
        name="password"
        type="password"
        autoComplete="current-password"
        required
        {...bind("secret_access_key")}
      />
      <details className="more">
        <summary>Session token or role</summary>
        <div className="fields">
          <Field label="Session token" type="password" {...bind("session_token")} />
          <Field label="Role" {...bind("role")} />
        </div>
      </details>
      {!busy && <Failure error={error ?? codeError} />}
      <Button type="submit" kind="primary" disabled={busy}>
        Sign in
      </Button>
      <div className="field">
        <small>Or print a link that signs you in:</small>
        <Command text="weirctl console link" />
      </div>
    </form>
  );
}
