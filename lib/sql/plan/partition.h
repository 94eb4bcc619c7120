/* Finds the input columns by which a plan's rows can be divided among tasks. Pure.
 *
 * Each task runs the whole plan on the rows with some values of these columns. Together they give
 * the rows of one task if no operator lets different values meet. Each output's partition key must
 * contain the columns too, so that the rows of one partition key keep their order. With a WATERMARK,
 * each task must also be told the event times of the others' rows. */
#pragma once

#include "lib/sql/operator/split.h"
#include "lib/sql/plan/plan.h"

/* `out_keys`: for each input, bits of its first 64 columns. Several inputs have one column each, of
 * one type. False: there are none, or memory is short. */
bool plan_find_partition(struct plan *plan, uint64_t out_keys[PLAN_INPUTS_MAX]);

/* Adds to the state of a task that has had no record that of a former one, as far as it has its keys. `from`
 * is a plan of the same text, whose task was restored, and cannot go on. Call it for each former task in their
 * order, all at one position. The task can then only be saved. An error fails its flow. */
void plan_split(struct plan *plan, struct plan *from, const uint64_t keys[PLAN_INPUTS_MAX],
                struct task_place from_place, struct task_place place);

/* Puts each operator after all that give it rows; in the plan's own order, a union may stand before its
 * second branch. Returns their number, which lacks those in or behind a cycle. */
size_t plan_sort_operators(const struct plan *plan, struct op **out);

/* Whether it joins a table that changes. Then only all of its input rebuilds its state. */
bool plan_joins_table(const struct plan *plan);
/* Whether the input's rows must go to all tasks if their column is NULL: a table then takes its key
 * from the record's partition key. */
bool plan_broadcasts_nulls(const struct plan *plan, size_t input);

enum { EVENT_PATH_MAX = 3 }; /* computed columns, ksqlDB's TIMESTAMP, the arrival time */

/* The way of an input's rows to the watermark. */
struct event_path {
    struct op *watermark; /* NULL: there is none */
    unsigned side;
    struct op *projections[EVENT_PATH_MAX]; /* that add columns on the way, in their order */
    size_t count;
};
struct event_path plan_event_path(const struct plan *plan, size_t input);
