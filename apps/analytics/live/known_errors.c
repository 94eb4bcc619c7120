#include "apps/analytics/live/known_errors.h"

#include <stdlib.h>

#include "base/array.h"
#include "base/crc32c.h"
#include "lib/sql/operator/standard.h"

/* An error without the texts that change with the SQL, such as its line and the row's columns. */
struct error_key {
    int64_t time, data_time;
    uint32_t place, sum;
};

/* Of the errors that only one of the two tasks has raised. */
struct unmatched {
    bool exist;
    bool are_delayed; /* some row had waited for event time */
};

struct known_errors {
    const struct course *course;
    struct known_errors_options options;
    size_t inputs[PLAN_INPUTS_MAX]; /* the new one for each old one */
    /* A step is a record or a move of time. */
    struct error_key
        *keys; /* of the old task's errors in this step that the new one lacks so far */
    size_t count, capacity;
    bool step_has_new;
    struct unmatched before, after;
    bool is_in_doubt;
};

/* The new input that reads the same stream as this old one; input_count: none does. */
static size_t find_input(const struct plan *old, size_t input, const struct plan *plan)
{
    for (size_t i = 0; i < plan->input_count; i++) {
        size_t at = (input + i) % plan->input_count; /* its own place first */
        if (bytes_equal(plan->inputs[at].source, old->inputs[input].source)) {
            return at;
        }
    }
    return plan->input_count;
}

static bool has_watermark(const struct plan *plan)
{
    bool has = false;
    for (size_t i = 0; i < plan->operator_count; i++) {
        has |= watermark_side_at(plan->operators[i], 0) != NULL;
    }
    return has;
}

bool known_errors_can_compare(const struct task *task, const struct plan *old,
                              const struct plan *plan)
{
    bool can = task_wants_errors(task) &&
               (!old->needs_sequence_numbers || plan->needs_sequence_numbers) &&
               (!task_needs_ranges(task) || (has_watermark(plan) && plan->rules >= SQL_RULES_2));
    for (size_t i = 0; i < old->input_count; i++) {
        can &= find_input(old, i, plan) < plan->input_count;
    }
    return can;
}

static struct error_key key_of(const struct error_row *row)
{
    uint32_t sum = crc32c(crc32c(0, row->name, strlen(row->name)), row->pump, strlen(row->pump));
    if (!row->data.data) { /* it may only say how many were left out */
        sum = crc32c(sum, row->message.data, row->message.size);
    }
    return (struct error_key){row->time, row->data_time, row->place, sum};
}

static void note_unmatched(struct unmatched *unmatched, struct error_key key)
{
    unmatched->exist = true;
    unmatched->are_delayed |= key.time != key.data_time;
}

static enum error_way on_old_error(void *context, const struct error_row *row)
{
    struct known_errors *known = context;
    if (known->course->is_silent) {
        return ERROR_USUAL;
    }
    if (ARRAY_ROOM(known->keys, known->count, known->capacity)) {
        known->keys[known->count++] = key_of(row);
    } else {
        known->is_in_doubt = true;
    }
    return ERROR_USUAL;
}

static enum error_way on_new_error(void *context, const struct error_row *row)
{
    struct known_errors *known = context;
    if (known->course->is_silent) {
        return ERROR_USUAL;
    }
    const struct error_key key = key_of(row);
    for (struct error_key *old = known->keys; old && old < known->keys + known->count; old++) {
        if (old->time == key.time && old->data_time == key.data_time && old->place == key.place &&
            old->sum == key.sum) {
            *old = known->keys[--known->count];
            return ERROR_USUAL;
        }
    }
    note_unmatched(&known->after, key);
    known->step_has_new = true;
    known->is_in_doubt |= known->options.task && task_failure(known->options.task);
    return known->options.defers ? ERROR_DEFERRED : ERROR_OVERDUE;
}

struct known_errors *known_errors_new(struct course *course,
                                      const struct known_errors_options *options)
{
    const struct plan *plan = course->options.plan;
    struct closed_results *closed = &course->closed;
    struct known_errors *known = calloc(1, sizeof(*known));
    if (!known) {
        return NULL;
    }
    *known = (struct known_errors){.course = course, .options = *options};
    if (options->task) {
        for (size_t i = 0; i < options->plan->input_count; i++) {
            known->inputs[i] = find_input(options->plan, i, plan);
        }
        errors_set_judge(task_errors(options->task), on_old_error, known);
    }
    for (size_t i = 0; i < plan->output_count; i++) {
        if ((options->outputs >> i & 1) && closed->count < PLAN_INPUTS_MAX) {
            closed->outputs[closed->count++] =
                (struct closed_output){.stream = plan->outputs[i].stream, .until_ms = TIME_NEVER};
        }
    }
    errors_set_judge(task_errors(course->task), on_new_error, known);
    course->known = known;
    return known;
}

void known_errors_free(struct known_errors *known)
{
    if (known) {
        free(known->keys);
        free(known);
    }
}

static void end_step(struct known_errors *known)
{
    known->is_in_doubt |= known->step_has_new && known->count > 0;
    for (; known->count > 0; known->count--) {
        note_unmatched(&known->before, known->keys[known->count - 1]);
    }
    known->step_has_new = false;
}

void known_errors_put(struct known_errors *known, size_t input, const struct task_record *record)
{
    struct task *task = known->options.task;
    struct task_record own = *record;
    end_step(known);
    own.range = task && task_needs_ranges(task) ? own.range : (struct shard_range){0};
    bool is_read = false;
    for (size_t i = 0; task && i < known->options.plan->input_count; i++) {
        if (known->inputs[i] == input) {
            task_put(task, i, &own);
            is_read = true;
        }
    }
    if (task && !is_read) {
        task_settle(task, record->time_ms);
    }
}

void known_errors_settle(struct known_errors *known, int64_t now_ms)
{
    end_step(known);
    if (known->options.task) {
        task_settle(known->options.task, now_ms);
    }
}

bool known_errors_may_repeat(const struct known_errors *known)
{
    struct known_errors ended = *known;
    end_step(&ended);
    return ended.is_in_doubt || (ended.before.exist && ended.after.exist &&
                                 (ended.before.are_delayed || ended.after.are_delayed));
}
