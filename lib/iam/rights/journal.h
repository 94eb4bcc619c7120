/* What of all decisions goes into the audit log: every change; of equal refusals the first of a
 * minute; of equal uses, such as puts, the first of a day. Those of different access keys or
 * addresses are not equal. One JSON object, with the member names that CloudTrail has, in the order
 * that proto/schema/audit_line.h expects.
 *
 * Pure. One home thread. */
#pragma once

#include "base/json.h"
#include "lib/iam/rights/rights.h"

struct rights_journal;

/* NULL when out of memory. */
struct rights_journal *rights_journal_new(void);
void rights_journal_free(struct rights_journal *journal); /* NULL is fine */

/* Appends the line to *out, without its end. False: there is nothing to write. */
bool rights_journal_take(struct rights_journal *journal, const struct rights_request *request,
                         const struct iam_decision *decision, struct json *out);

/* Whether the action changes something that is not a record or an item. */
bool rights_is_change(const char *action);
