import { useState } from "react";
import { call } from "@/api/client";
import type { ApiError, Session } from "@/api/types";
import { useStore } from "@/lib/store";
import { themeChoice } from "@/lib/theme";
import { timeZone } from "@/lib/time";
import { beginDraft } from "@/pages/sql/draft";
import { Button, Segmented } from "@/ui/Button";
import { Facts } from "@/ui/Layout";
import { Failure } from "@/ui/Loaded";
import { Dialog } from "@/ui/Overlay";
import { Ago } from "@/ui/Time";

const THEMES = { system: "System", light: "Light", dark: "Dark" };
const ZONES = { local: "Local time", utc: "UTC" };

export function Account({ current }: { current: Session }) {
  const [open, setOpen] = useState(false);
  const [error, setError] = useState<ApiError>();
  const theme = useStore(themeChoice);
  const zone = useStore(timeZone);
  const signOut = async () => {
    const reply = await call("DELETE /session", {});
    if (reply.error && reply.error.code !== "unauthenticated") return setError(reply.error);
    beginDraft("");
    location.assign(current.sign_out_url ?? "/");
  };
  return (
    <>
      <Button
        kind="quiet"
        className="account"
        icon="user"
        title="Account and preferences"
        onClick={() => setOpen(true)}
      >
        <span>{current.user}</span>
      </Button>
      {open && (
        <Dialog title="Account and preferences" onClose={() => setOpen(false)}>
          <Facts
            facts={{
              "Signed in as": <code>{current.arn}</code>,
              "Session ends": <Ago ms={current.expires_ms} />,
              Theme: <Segmented label="Theme" options={THEMES} value={theme} onChange={themeChoice.set} />,
              Times: <Segmented label="Times" options={ZONES} value={zone} onChange={timeZone.set} />,
            }}
          />
          <Failure error={error} />
          <div className="row">
            <small>
              On any page, <kbd>?</kbd> lists the keyboard shortcuts.
            </small>
            <Button className="end" onClick={signOut}>
              Sign out
            </Button>
          </div>
        </Dialog>
      )}
    </>
  );
}
