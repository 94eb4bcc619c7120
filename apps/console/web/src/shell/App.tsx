import { useEffect, useState } from "react";
import { session, sessionEnded } from "@/api/client";
import { connect, offline } from "@/api/live";
import type { ApiError, Session } from "@/api/types";
import { useAddress } from "@/lib/router";
import { useStore } from "@/lib/store";
import { classes } from "@/lib/text";
import { Button, IconButton } from "@/ui/Button";
import { Account } from "./Account";
import { Boundary } from "./Boundary";
import { Brand, Menu } from "./Menu";
import { CurrentPage } from "./routes";
import { Search } from "./Search";
import { Shortcuts } from "./Shortcuts";
import { Bands, Freshness, Toast, VerdictBadge } from "./Signals";
import { SignIn } from "./SignIn";
import "./shell.css";

export function App({ codeError }: { codeError?: ApiError }) {
  const current = useStore(session);
  if (current) return <Frame key={current.arn} current={current} />;
  return (
    <main className="sign-in">
      <Brand />
      <div className="card card-body stack">
        <h1>Sign in</h1>
        <SignIn codeError={codeError} />
      </div>
    </main>
  );
}

function Frame({ current }: { current: Session }) {
  const { pathname } = useAddress();
  const ended = useStore(sessionEnded);
  const stale = useStore(offline) || ended;
  const [menuOpen, setMenuOpen] = useState(false);
  const token = ended ? null : current.csrf;
  useEffect(() => (token ? connect() : undefined), [token]);
  return (
    <div className={classes("frame", stale && "stale")}>
      <Button className="offscreen skip" onClick={() => document.querySelector("main")?.focus()}>
        Skip to content
      </Button>
      <Menu current={current} open={menuOpen} onChoose={() => setMenuOpen(false)} />
      <header className="top-bar">
        <IconButton icon="menu" label="Menu" aria-expanded={menuOpen} onClick={() => setMenuOpen(!menuOpen)} />
        <Search />
        <VerdictBadge stale={stale} />
        <Freshness stale={stale} />
        <Account current={current} />
      </header>
      <Bands />
      <main className="stack" tabIndex={-1}>
        <Boundary resetKey={pathname}>
          <CurrentPage />
        </Boundary>
      </main>
      <Toast />
      <Shortcuts />
    </div>
  );
}
