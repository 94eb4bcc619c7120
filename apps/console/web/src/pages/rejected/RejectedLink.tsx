import { withQuery } from "@/lib/router";
import { Link } from "@/ui/Link";

/** Leads to the rejected records of a flow, or of all flows of a source. */
export function RejectedLink({ of, name }: { of: "delivery" | "sql" | "stream" | "queue"; name: string }) {
  return (
    <Link className="button" to={withQuery("/rejected", { [of]: name })}>
      Rejected records
    </Link>
  );
}
