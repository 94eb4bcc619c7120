/* Files of cases: policies, and what they are expected to decide (docs/operating/security.md). Pure. */
#pragma once

#include "base/bytes.h"

struct iam_tally {
    uint32_t cases, wrong; /* wrong: other than the file expects */
};

/* Appends a line for each case to *out: ID DECISION WHY. INVALID with *error: the file cannot be
 * understood; the lines before it are there. */
NODISCARD enum status iam_run_cases(struct bytes file, struct buf *out, struct iam_tally *tally,
                                    struct error *error);
