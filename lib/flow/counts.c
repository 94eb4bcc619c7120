#include "lib/flow/counts.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/text.h"

const char *flow_outcome_name(enum flow_outcome outcome)
{
    static const char *const names[FLOW_OUTCOMES] = {"delivered", "filtered", "rejected",
                                                     "given_up"};
    return names[outcome];
}

void flow_reason_copy(char out[FLOW_REASON_BYTES], const char *reason)
{
    struct bytes cut = utf8_cut(bytes_of_string(reason), FLOW_REASON_BYTES - 1);
    memmove(out, cut.data, cut.size);
    out[cut.size] = '\0';
}

static uint64_t records_read(const struct flow_counts *counts)
{
    uint64_t sum = counts->pending;
    for (size_t i = 0; i < FLOW_OUTCOMES; i++) {
        sum += counts->of[i];
    }
    return sum;
}

void flow_counts_write(const struct flow_counts *counts, struct json *json)
{
    if (!counts->is_known) {
        json_null(json, "counts");
        return;
    }
    json_object_begin(json, "counts");
    json_number(json, "read", records_read(counts));
    for (enum flow_outcome i = 0; i < FLOW_OUTCOMES; i++) {
        json_number(json, flow_outcome_name(i), counts->of[i]);
    }
    json_number(json, "pending", counts->pending);
    json_bool(json, "pending_is_inexact", counts->is_pending_inexact);
    json_string(json, "reason", counts->reason);
    json_object_end(json);
}

const char *flow_counts_text(const struct flow_counts *counts, char out[FLOW_COUNTS_TEXT_BYTES])
{
    (void)snprintf(out, FLOW_COUNTS_TEXT_BYTES,
                   counts->is_known ? "%s%" PRIu64 " read: %" PRIu64 " delivered, %" PRIu64
                                      " filtered, %" PRIu64 " rejected, %" PRIu64
                                      " given up, %s%" PRIu64 " pending"
                                    : "?",
                   flow_counts_mark(counts), records_read(counts), counts->of[OUTCOME_DELIVERED],
                   counts->of[OUTCOME_FILTERED], counts->of[OUTCOME_REJECTED],
                   counts->of[OUTCOME_GIVEN_UP], flow_counts_mark(counts), counts->pending);
    return out;
}
