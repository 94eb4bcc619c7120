/* The records of a run that its plan could not use, until the cluster keeps them
 * (apps/rejected/rejected.h). All on the run's thread.
 *
 * A row knows its record only by its time and origin. So each round lists the records that it puts,
 * and an error is looked up there. A row that has left its record behind, as the result of a window
 * has, is kept by itself. */
#pragma once

#include <weir/details.h>

#include "apps/analytics/exchange/exchange.h"
#include "apps/rejected/rejected.h"

/* RejectedRecord.note of a record that has given no row at all, so that a retry repeats none. */
#define NOTE_NO_ROWS "no rows"

/* Where a record of the round is from. */
struct record_source {
    size_t input;
    uint32_t shard;
    const struct weir_records
        *page;    /* borrowed for the round; NULL: it came through the exchange */
    size_t index; /* in the page */
};

struct round_record;

/* Zeroed but for `plan`, it is empty. */
struct rejections {
    const struct plan *plan;
    struct round_record *round;
    size_t round_count, round_capacity;
    const struct task_record *present; /* the last of the round, while it is put */
    bool has_round_errors;
    struct arena arena; /* of what waits; it also fails when other memory runs out */
    struct rejected_input {
        Weir__RejectedRecord **records;
        size_t count, capacity;
    } inputs[PLAN_INPUTS_MAX];
    size_t bytes; /* that wait, roughly */
    struct {
        uint64_t time_ms;
        uint32_t count;
    } lone; /* numbers the rows without a record that have the same time */
};
void rejections_release(struct rejections *all);

/* Around course_put(). */
void rejections_begin_record(struct rejections *all, const struct task_record *record,
                             struct record_source source);
void rejections_end_record(struct rejections *all);
/* For task_watch_rejections(), with the rejections as its context. */
void rejections_add(void *context, const struct task_rejection *rejection);
/* For lane.on_unreadable. */
void rejections_add_unreadable(void *context, const struct lane_unreadable *record);
/* Rows that an output gets. */
void rejections_note_rows(struct rejections *all, const struct batch *rows);
/* After the task is settled, and before the pages are freed. */
void rejections_end_round(struct rejections *all);

/* Whether so many wait that they should be kept before the next position. */
bool rejections_are_many(const struct rejections *all);
/* All that waited was kept. */
void rejections_clear(struct rejections *all);
