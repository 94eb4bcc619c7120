import "@/styles/tokens.css";
import "@/styles/base.css";
import "@/styles/controls.css";
import "@/styles/surfaces.css";
import "@/styles/data.css";
import "@/styles/editor.css";
import { createRoot } from "react-dom/client";
import { beginSession, call, resumeSession } from "@/api/client";
import { CALLBACK, returnFromProvider } from "@/api/sso";
import { navigate } from "@/lib/router";
import { App } from "@/shell/App";

const root = createRoot(document.getElementById("root") as HTMLElement);

/** Trades the code of a sign-in link or of the provider for a session, and removes it from the address. */
function redeem() {
  if (location.pathname === CALLBACK) return returnFromProvider();
  const code = new URLSearchParams(location.hash.slice(1)).get("login");
  if (!code) return undefined;
  navigate(location.pathname + location.search, { replace: true });
  return call("POST /session", { code });
}

async function start() {
  const byCode = await redeem();
  if (byCode?.data) beginSession(byCode.data);
  else await resumeSession();
  root.render(<App codeError={byCode?.error} />);
}

addEventListener("hashchange", start);
start();
