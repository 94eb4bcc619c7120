#include "apps/analytics/live/known_errors.h"

#include <stdlib.h>

#include "apps/analytics/live/inputs.h"
#include "apps/analytics/live/shape.h"
#include "base/array.h"
#include "base/crc32c.h"

/* Names of errors are hashed to so many slots. A collision only adds doubt. */
enum { NAME_SLOTS = 64 };

/* An error without the texts that change with the SQL, such as its line and the row's columns. */
struct error_key {
    int64_t time, data_time;
    uint32_t place, sum, name_slot;
};

/* Bits for the names of the errors that only one of the two tasks has raised. */
struct unmatched {
    uint64_t all;
    uint64_t delayed; /* the row had waited for event time */
};

struct known_errors {
    const struct course *course;
    struct known_errors_options options;
    size_t inputs[PLAN_INPUTS_MAX];     /* the new one for each old one */
    uint16_t feeds[PLAN_OPERATORS_MAX]; /* by op.number: bits of the new plan's outputs */
    bool follows_window[PLAN_OPERATORS_MAX];
    bool is_added[PLAN_OPERATORS_MAX]; /* see mark_added() */
    /* A step is a record or a move of time. */
    struct error_key
        *keys; /* of the old task's errors in this step that the new one lacks so far */
    size_t count, capacity;
    uint64_t step_names;                /* of the new task's unmatched errors in this step */
    int64_t silent_surplus[NAME_SLOTS]; /* of the old task's delayed errors, before the rewind */
    struct unmatched before, after;
    uint64_t new_names; /* whose latest error was new */
    bool is_in_doubt;
    bool is_finishing; /* see known_errors_may_repeat() */
};

/* Whether the inputs that the update removes have any operator in common with the others. */
static bool needs_removed_input(const struct plan *old, const struct plan *plan)
{
    bool removed[PLAN_OPERATORS_MAX] = {0}, remaining[PLAN_OPERATORS_MAX] = {0}, needs = false;
    for (size_t i = 0; i < old->input_count; i++) {
        drain_mark_downstream(old->streams[old->inputs[i].stream].op,
                              input_in_other(old, i, plan) < plan->input_count ? remaining
                                                                               : removed);
    }
    for (size_t i = 0; i < old->operator_count; i++) {
        needs |= removed[i] && remaining[i];
    }
    return needs;
}

bool known_errors_can_compare(const struct task *task, const struct plan *old,
                              const struct plan *plan)
{
    return task_wants_errors(task) && !needs_removed_input(old, plan) &&
           (!old->needs_sequence_numbers || plan->needs_sequence_numbers) &&
           (!task_needs_ranges(task) ||
            (shape_find(plan, shape_is_watermark) && plan->rules >= SQL_RULES_2));
}

static bool has_pump(const struct plan *plan, const char *pump)
{
    for (size_t i = 0; plan && i < plan->operator_count; i++) {
        if (plan->operators[i]->pump && strcmp(plan->operators[i]->pump, pump) == 0) {
            return true;
        }
    }
    return false;
}

/* A pump that the `other` plan lacks may have been renamed. */
static struct error_key key_of(const struct error_row *row, const struct plan *other)
{
    const uint32_t name = crc32c(0, row->name, strlen(row->name));
    uint32_t sum = has_pump(other, row->pump) ? crc32c(name, row->pump, strlen(row->pump)) : name;
    if (!row->data.data) { /* it may only say how many were left out */
        sum = crc32c(sum, row->message.data, row->message.size);
    }
    return (struct error_key){row->time, row->data_time, row->place, sum, name % NAME_SLOTS};
}

static bool is_delayed(struct error_key key)
{
    return key.time != key.data_time;
}

static void note_unmatched(struct unmatched *unmatched, struct error_key key)
{
    unmatched->all |= (uint64_t)1 << key.name_slot;
    unmatched->delayed |= (uint64_t)is_delayed(key) << key.name_slot;
}

static enum error_way on_old_error(void *context, const struct error_row *row)
{
    struct known_errors *known = context;
    const struct error_key key = key_of(row, known->course->options.plan);
    if (known->course->is_silent) {
        known->silent_surplus[key.name_slot] += is_delayed(key);
    } else if (ARRAY_ROOM(known->keys, known->count, known->capacity)) {
        known->keys[known->count++] = key;
    } else {
        known->is_in_doubt = true;
    }
    return ERROR_USUAL;
}

/* The list is short, because of ERRORS_A_SECOND. */
static bool take_old_error(struct known_errors *known, struct error_key key)
{
    for (struct error_key *old = known->keys; old && old < known->keys + known->count; old++) {
        if (old->time == key.time && old->data_time == key.data_time && old->place == key.place &&
            old->sum == key.sum) {
            *old = known->keys[--known->count];
            return true;
        }
    }
    return false;
}

/* Of several outputs, the greatest counts. */
enum failed_row {
    FAILED_CLOSED,  /* no output would have got it */
    FAILED_RESULT,  /* a result that only the new version computes */
    FAILED_PENDING, /* the old version may have held it, or rejected it too */
};

static const struct closed_output *find_closed(const struct closed_results *closed, size_t stream)
{
    for (size_t i = 0; i < closed->count; i++) {
        if (closed->outputs[i].stream == stream) {
            return &closed->outputs[i];
        }
    }
    return NULL;
}

static bool is_of_result(const struct known_errors *known, const struct error_row *row)
{
    return row->is_result || (row->at && known->follows_window[row->at->number]);
}

static enum failed_row classify_for(const struct known_errors *known, const struct error_row *row,
                                    size_t output)
{
    const struct plan *plan = known->course->options.plan;
    const size_t stream = plan->outputs[output].stream;
    const struct closed_output *o = find_closed(&known->course->closed, stream);
    const enum failed_row if_compared = known->options.task ? FAILED_PENDING : FAILED_CLOSED;
    if (!o || o->is_drained) {
        return o ? FAILED_CLOSED : if_compared;
    }
    bool is_open = o->regroups && row->data_time > o->until_ms && row->data_time > o->held_after_ms;
    if (row->is_overdue || is_of_result(known, row)) {
        return row->is_overdue || is_open ? FAILED_RESULT : FAILED_CLOSED;
    }
    if (known->follows_window[plan->streams[stream].op->number]) {
        return if_compared; /* its window may be open */
    }
    return is_open && (known->options.unwindowed >> output & 1) ? FAILED_PENDING : FAILED_CLOSED;
}

static enum failed_row classify(const struct known_errors *known, const struct error_row *row,
                                struct error_key key)
{
    const uint32_t feeds = row->at ? known->feeds[row->at->number] : 0;
    if (known->is_finishing && is_of_result(known, row)) {
        return FAILED_CLOSED; /* its window was not complete */
    }
    const struct op *source = row->at ? row->at : row->input;
    if (source && known->is_added[source->number]) {
        return FAILED_RESULT;
    }
    if ((feeds != 0 ? feeds : UINT32_MAX) & known->options.rejecting) {
        return FAILED_PENDING;
    }
    if (!row->data.data) { /* the number of those that were left out */
        return known->new_names >> key.name_slot & 1 ? FAILED_RESULT : FAILED_CLOSED;
    }
    enum failed_row failed = FAILED_CLOSED;
    for (size_t i = 0; i < known->course->options.plan->output_count; i++) {
        enum failed_row own = feeds >> i & 1 ? classify_for(known, row, i) : FAILED_CLOSED;
        failed = own > failed ? own : failed;
    }
    return failed;
}

static enum error_way on_new_error(void *context, const struct error_row *row)
{
    struct known_errors *known = context;
    const struct error_key key = key_of(row, known->options.plan);
    if (known->course->is_silent) {
        known->silent_surplus[key.name_slot] -= is_delayed(key);
        return ERROR_USUAL;
    }
    const enum failed_row failed =
        take_old_error(known, key) ? FAILED_CLOSED : classify(known, row, key);
    const uint64_t name = (uint64_t)1 << key.name_slot;
    known->new_names = failed == FAILED_CLOSED ? known->new_names & ~name : known->new_names | name;
    if (failed == FAILED_PENDING) {
        note_unmatched(&known->after, key);
        known->step_names |= name;
        known->is_in_doubt |= !known->options.task || task_failure(known->options.task);
    }
    if (known->is_finishing) {
        return ERROR_DROPPED; /* a window over errors that fails would open the next one for ever */
    }
    return failed == FAILED_CLOSED ? ERROR_USUAL
           : known->options.defers ? ERROR_DEFERRED
                                   : ERROR_OVERDUE;
}

/* Bits of the outputs that have no old one's target, and get the rows of the rewind. */
static uint32_t find_added_outputs(const struct known_errors *known, const struct plan *old)
{
    const struct plan *plan = known->course->options.plan;
    uint32_t added = 0;
    for (size_t i = 0; i < plan->output_count; i++) {
        bool is_added = !find_closed(&known->course->closed, plan->outputs[i].stream) &&
                        shape_outputs_to(old, plan->outputs[i].target) == 0;
        added |= (uint32_t)is_added << i;
    }
    return added;
}

/* The added pumps and inputs of such outputs. Their errors are new without any comparison. */
static void mark_added(struct known_errors *known, const struct plan *old)
{
    const struct plan *plan = known->course->options.plan;
    const uint32_t added = find_added_outputs(known, old);
    bool may_rename = false;
    for (size_t i = 0; i < old->operator_count; i++) {
        may_rename |= old->operators[i]->pump && !has_pump(plan, old->operators[i]->pump);
    }
    for (size_t i = 0; !may_rename && i < plan->operator_count; i++) {
        const char *pump = plan->operators[i]->pump;
        known->is_added[i] =
            known->feeds[i] != 0 && (known->feeds[i] & ~added) == 0 && pump && !has_pump(old, pump);
    }
    for (size_t i = 0; i < plan->input_count; i++) {
        const size_t at = plan->streams[plan->inputs[i].stream].op->number;
        known->is_added[at] =
            (known->feeds[at] & added) != 0 && input_in_other(plan, i, old) == old->input_count;
    }
}

struct known_errors *known_errors_new(struct course *course,
                                      const struct known_errors_options *options)
{
    struct plan *plan = course->options.plan;
    struct known_errors *known = calloc(1, sizeof(*known));
    if (!known) {
        return NULL;
    }
    *known = (struct known_errors){.course = course, .options = *options};
    if (options->task) {
        for (size_t i = 0; i < options->plan->input_count; i++) {
            known->inputs[i] = input_in_other(options->plan, i, plan);
        }
        errors_set_judge(task_errors(options->task), on_old_error, known);
    }
    shape_mark_all_feeders(plan, known->feeds);
    for (size_t i = 0; i < plan->operator_count; i++) {
        if (shape_is_window(plan->operators[i])) {
            operator_each_reader(plan->operators[i], drain_mark_downstream, known->follows_window);
        }
    }
    if (options->before) {
        mark_added(known, options->before);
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
    for (; known->count > 0; known->count--) {
        const struct error_key key = known->keys[known->count - 1];
        known->is_in_doubt |= (known->step_names >> key.name_slot & 1) != 0;
        note_unmatched(&known->before, key);
    }
    known->step_names = 0;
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

bool known_errors_may_repeat(struct known_errors *known)
{
    end_step(known);
    known->is_finishing = true;
    task_finish(known->course->task);
    for (unsigned i = 0; i < NAME_SLOTS; i++) {
        known->before.delayed |= (uint64_t)(known->silent_surplus[i] > 0) << i;
    }
    return known->is_in_doubt || (known->before.delayed & known->after.all) != 0 ||
           (known->before.all & known->after.delayed) != 0;
}
