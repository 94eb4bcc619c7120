/** The browser's part of single sign-on: it leaves for the provider, and returns to CALLBACK with a code. */
import { navigate } from "@/lib/router";
import { call, localError, type Result } from "./client";
import type { ApiError } from "./types";

export const CALLBACK = "/sign-in/callback";
const VISIT = "sign-in";

interface Visit {
  flow: string;
  role: string;
  page: string;
}

/** Resolves to an error if the browser stays. */
export async function leaveForProvider(role: string, askAgain: boolean): Promise<ApiError | undefined> {
  const { data, error } = await call("POST /sso", { ask_again: askAgain });
  if (error) return error;
  const visit: Visit = { flow: data.flow, role, page: location.pathname + location.search };
  try {
    sessionStorage.setItem(VISIT, JSON.stringify(visit));
  } catch {
    return localError("failed", "Single sign-on needs the browser's session storage, which is disabled.");
  }
  location.assign(data.url);
}

function takeVisit(): Visit | null {
  try {
    const saved = sessionStorage.getItem(VISIT);
    sessionStorage.removeItem(VISIT);
    return JSON.parse(saved ?? "null");
  } catch {
    return null;
  }
}

/** Trades the code in the address for a session, and goes back to the page on which the sign-in began. */
export async function returnFromProvider(): Promise<Result<"POST /session">> {
  const answer = new URLSearchParams(location.search);
  const visit = takeVisit();
  const code = answer.get("code");
  navigate(visit ? location.origin + visit.page : "/", { replace: true });
  if (!visit) return { error: localError("unauthenticated", "This sign-in did not begin in this tab: try again.") };
  const state = answer.get("state") ?? "";
  if (code) return call("POST /session", { code, state, flow: visit.flow, role: visit.role });
  const why = [answer.get("error") ?? "it sent no code", answer.get("error_description")].filter(Boolean).join(": ");
  return { error: localError("denied", `The provider did not sign you in (${why}).`) };
}
