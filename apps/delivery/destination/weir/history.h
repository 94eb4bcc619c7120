/* What a shard has sent to the other cluster under which identity, so that any later owner can send again
 * what that cluster loses. It is stored as the lease's memo, which a child shard inherits. Pure. */
#pragma once

#include <weir/producer.h>

#include "client/consumer/memo.h"

enum { HISTORY_SPANS_MAX = 8 };

/* The records that one lease has sent. */
struct sent_span {
    uint32_t shard, tag; /* with the delivery, they make the identity */
    struct weir_mark first, last;
    uint64_t sent_s; /* Unix: of the last */
};

/* A zeroed struct is empty. */
struct sent_history {
    uint32_t run;        /* of the delivery */
    uint32_t stream;     /* a checksum of the other stream's name and age */
    uint64_t recoveries; /* of that stream, when it last had all these records */
    bool is_cut;         /* earlier spans have been dropped */
    size_t count;
    struct sent_span spans[HISTORY_SPANS_MAX]; /* the oldest first */
};

/* Below 0, 0 or above 0. */
int sent_mark_compare(struct weir_mark a, struct weir_mark b);

/* Extends the last span if it has the same shard and tag. May drop the oldest. */
void history_add(struct sent_history *history, const struct sent_span *span);

/* Leaves out the oldest spans that do not fit. A later `now_ms` gives a memo that sorts later. */
struct lease_memo history_write(const struct sent_history *history, uint64_t now_ms);
/* Empty if the memo is of another run or of another kind of destination. */
struct sent_history history_read(const struct lease_memo *memo, uint32_t run);
