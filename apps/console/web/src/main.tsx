import "@/styles/tokens.css";
import "@/styles/base.css";
import "@/styles/controls.css";
import "@/styles/surfaces.css";
import "@/styles/data.css";
import "@/styles/editor.css";
import { createRoot } from "react-dom/client";
import { beginSession, call, resumeSession } from "@/api/client";
import { navigate } from "@/lib/router";
import { App } from "@/shell/App";

const root = createRoot(document.getElementById("root") as HTMLElement);

/** Trades the code of a sign-in link for a session, and removes it from the address. */
async function start() {
  const code = new URLSearchParams(location.hash.slice(1)).get("login");
  if (code) navigate(location.pathname + location.search, { replace: true });
  const byLink = code ? await call("POST /session", { code }) : undefined;
  if (byLink?.data) beginSession(byLink.data);
  else await resumeSession();
  root.render(<App linkError={byLink?.error} />);
}

addEventListener("hashchange", start);
start();
