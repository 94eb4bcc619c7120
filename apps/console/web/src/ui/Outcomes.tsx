import type { FlowCounts } from "@/api/types";
import { count, mark } from "@/lib/format";
import { visible } from "@/lib/text";
import { Facts } from "./Layout";

/** What became of the records of a delivery, an SQL application or a subscription. */
export function Outcomes({ counts }: { counts: FlowCounts | null }) {
  if (!counts) return <small>The counts are unknown.</small>;
  return (
    <Facts
      facts={{
        Read: about(counts) + count(counts.read),
        Delivered: count(counts.delivered),
        Filtered: count(counts.filtered),
        Rejected: count(counts.rejected),
        "Given up": count(counts.given_up),
        Pending: about(counts) + count(counts.pending),
        "Last reason": counts.reason ? <code>{visible(counts.reason)}</code> : false,
      }}
    />
  );
}

/** Goes before a number that includes the pending records. */
export const about = (counts: FlowCounts | null) => mark(false, counts?.pending_is_inexact);
