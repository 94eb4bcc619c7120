/* What became of the records of a flow, as every tool shows it:
 * read = delivered + filtered + rejected + given up + pending. Pure. */
#pragma once

#include "base/json.h"

enum flow_outcome {
    OUTCOME_DELIVERED,
    OUTCOME_FILTERED, /* left out on purpose */
    OUTCOME_REJECTED, /* handed to an error output */
    OUTCOME_GIVEN_UP, /* lost */
    FLOW_OUTCOMES
};

enum { FLOW_REASON_BYTES = 256, FLOW_COUNTS_TEXT_BYTES = 200 };

struct flow_counts {
    bool is_known, is_pending_inexact;
    uint64_t of[FLOW_OUTCOMES], pending;
    uint64_t errors;                /* of SQL */
    char reason[FLOW_REASON_BYTES]; /* of the last record that was rejected or given up */
};

/* These names are stable: JSON and metrics have them. */
const char *flow_outcome_name(enum flow_outcome outcome);
/* Copies as many whole characters as fit, with blanks for control characters. */
void flow_reason_copy(char out[FLOW_REASON_BYTES], const char *reason);

/* Goes before a number that includes the pending records. */
static inline const char *flow_counts_mark(const struct flow_counts *counts)
{
    return counts->is_pending_inexact ? "~" : "";
}

/* The member "counts"; null if they are unknown. */
void flow_counts_write(const struct flow_counts *counts, struct json *json);
/* "9 read: 7 delivered, 0 filtered, ...", or "?". Returns `out`. */
const char *flow_counts_text(const struct flow_counts *counts, char out[FLOW_COUNTS_TEXT_BYTES]);
