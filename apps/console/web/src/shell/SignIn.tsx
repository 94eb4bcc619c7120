import { type FormEvent, useEffect, useState } from "react";
import { beginSession, call, resumeSession } from "@/api/client";
import type { ApiError } from "@/api/types";
import { Button } from "@/ui/Button";
import { Command } from "@/ui/Copy";
import { Field, useForm } from "@/ui/Field";
import { Failure } from "@/ui/Loaded";

export function SignIn({ linkError }: { linkError?: ApiError }) {
  const { values, bind } = useForm({ access_key_id: "", secret_access_key: "", session_token: "", role: "" });
  const [error, setError] = useState<ApiError>();
  const [busy, setBusy] = useState(false);

  // A link may have signed in meanwhile, in another tab.
  useEffect(() => {
    addEventListener("focus", resumeSession);
    return () => removeEventListener("focus", resumeSession);
  }, []);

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
      {!busy && <Failure error={error ?? linkError} />}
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
