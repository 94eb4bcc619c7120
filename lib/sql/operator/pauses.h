/* Each stagger window of a key may begin where the one before it ended, so a rebuild that lacks earlier rows
 * may place them elsewhere. That ends once the key has paused for a window's length. This module follows the
 * keys that have not. All times are those of the window's rows. Pure. */
#pragma once

#include "base/hash_index.h"
#include "lib/sql/operator/operator.h"

/* Zeroed, it follows no key. */
struct pauses {
    /* The owner's: */
    bool is_active;
    bool may_be_shifted; /* some state may hold results of such windows */
    /* No row is missing from this time on. TIME_NEVER: it is not known. */
    int64_t complete_ms;
    /* If not 0, the next row raises complete_ms to its own time, and then adds so much. */
    int64_t margin_ms;

    int64_t clock_ms;
    int64_t shifted_until_ms; /* no window that may be placed elsewhere ends later */
    struct hash_index keys;   /* those with equal hashes count as one */
    int64_t *ends_ms;         /* of each: its last row's time, plus the length */
    size_t capacity;
};

void pauses_start(struct pauses *p, int64_t complete_ms);
/* With too many keys, or out of memory, none counts as paused. */
void pauses_add_row(struct pauses *p, struct bytes key, int64_t time_ms, int64_t length_ms);
void pauses_release(struct pauses *p); /* zeroes it */

/* Of a stagger window, which owns it. */
struct pauses *stagger_pauses(struct op *op);
