/* Tells the errors that an update causes from the others that its rebuild raises. Where only the old plan
 * can tell, that runs beside the rebuild (docs/decisions/0169). Pure. */
#pragma once

#include "apps/analytics/live/course.h"

struct known_errors_options {
    /* A task of the old plan, with its reference tables and no record; borrowed. It must have passed
     * known_errors_can_compare(). NULL: an error that needs it counts as new, and may repeat. */
    struct task *task;
    const struct plan *plan;        /* of `task` */
    const struct plan *before;      /* the old plan, also without a task; NULL: it is unknown */
    uint32_t rejecting, unwindowed; /* as in struct transition, without the drained outputs */
    bool defers; /* new errors go into the snapshot, and not at once to the outputs */
};

/* Whether a course of `plan` reads all that this task of `old` needs. */
bool known_errors_can_compare(const struct task *task, const struct plan *old,
                              const struct plan *plan);

/* Sets course.known, after handover_close() and before any record. NULL: out of memory. */
struct known_errors *known_errors_new(struct course *course,
                                      const struct known_errors_options *options);
void known_errors_free(struct known_errors *known); /* NULL is fine */

/* The course calls these just before their counterparts of its own task. */
void known_errors_put(struct known_errors *known, size_t input, const struct task_record *record);
void known_errors_settle(struct known_errors *known, int64_t now_ms);

/* At the position of the update: whether the new version writes an error, now or for a row that it still
 * holds, that the old one may have written. It finishes the course's task, whose rows must be discarded. */
bool known_errors_may_repeat(struct known_errors *known);
