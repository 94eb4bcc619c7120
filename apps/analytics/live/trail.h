/* From when records must be read again to rebuild what an application keeps, where the lengths of its
 * windows do not say: behind AS ROWTIME, WITHIN and MONOTONIC a window is open for as long as the
 * records want. Pure; the thread of the plan.
 *
 * Now and then it notes a sample: how far the rows have come at each such operator, and from which of
 * their times on it needs them. The answer is found backwards, from the outputs to the inputs: if an
 * operator's rows must be right from some sample on, its input must be right from an earlier one,
 * before which no row had a time that it needed. Rows before that may lack, or be there although they
 * were late: they have left every state by then. */
#pragma once

#include "lib/sql/plan/plan.h"

/* Of an answer: all records are needed, or older ones than those that were read. */
enum { TRAIL_BEGINNING = 1 };

struct trail;

/* Whether the plan has such an operator. */
bool trail_is_needed(const struct plan *plan);
/* Whether the answers also hold for a rebuild without a snapshot. They leave out state that no window ends,
 * and they rely on an old version for the sessions that were closed and for the time of an idle watermark. */
bool trail_covers_all(const struct plan *plan);

enum trail_scope {
    TRAIL_WINDOWS,
    /* The same for windows that a drain (drain.h) has emptied before the first sample. The answer is the
     * arrival of the oldest record that a rebuild could put into a window that has yet to close. */
    TRAIL_AFTER_DRAIN,
};

/* The plan is borrowed. NULL: out of memory. */
struct trail *trail_new(struct plan *plan, enum trail_scope scope);
void trail_free(struct trail *trail); /* NULL is fine */

/* Whether a sample at this time of arrival would be of use. `has_news`: records came since the last. */
bool trail_is_due(const struct trail *trail, int64_t now_ms, bool has_news);
/* The task was settled at `now_ms`, and has had no record of then or later. Times rise. */
void trail_sample(struct trail *trail, int64_t now_ms);

/* The time of arrival from which such operators need their input, for all rows from `position_ms` on
 * to be the same again. It never falls, nor may the positions. */
int64_t trail_from(struct trail *trail, int64_t position_ms);
/* How long before that the windows in front of them need their records. */
int64_t trail_lead(const struct trail *trail, int64_t position_ms);
