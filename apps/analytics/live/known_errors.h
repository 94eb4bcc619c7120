/* Tells the errors that an update causes from those that the old version has reported, by running the old
 * plan beside the rebuild (docs/decisions/0169). Pure. */
#pragma once

#include "apps/analytics/live/course.h"

struct known_errors_options {
    /* A task of the old plan, with its reference tables and no record; borrowed. It must have passed
     * known_errors_can_compare(). NULL: every error counts as new. */
    struct task *task;
    const struct plan *plan; /* of `task` */
    uint32_t outputs;        /* bits of the new plan's outputs that get only the new errors */
    bool defers;             /* those go into the snapshot, since state must get them too */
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

/* Between records: whether an error that counted as new may be one that the old task has raised at
 * another time or place. */
bool known_errors_may_repeat(const struct known_errors *known);
