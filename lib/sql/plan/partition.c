#include "lib/sql/plan/partition.h"

#include <stdlib.h>

#include "lib/sql/operator/standard.h"
#include "lib/sql/operator/temporal.h"

enum { MARKS = PARTITION_COLUMNS, KEY_COLUMNS_MAX = SPLIT_COLUMNS_MAX, OPERATORS_MAX = 256 };

struct walk {
    struct plan *plan;
    size_t columns[PLAN_INPUTS_MAX]; /* the candidate of each input */
    struct op *order[OPERATORS_MAX]; /* each after all that give it rows */
    size_t ordered;
    const struct op *giver; /* whose rows have the marks `out` */
    bool out[MARKS];
    bool mixes_clocks; /* an operator gets rows both by event time and by arrival time */
    struct partition_marks marks[]; /* by op.number */
};

struct sorting {
    struct op **order;
    size_t count;
    uint32_t writers[PLAN_OPERATORS_MAX]; /* of each operator, that are not in `order` yet */
};

static void count_writer(struct op *reader, void *context)
{
    struct sorting *sorting = context;
    sorting->writers[reader->number]++;
}

static void drop_writer(struct op *reader, void *context)
{
    struct sorting *sorting = context;
    if (--sorting->writers[reader->number] == 0) {
        sorting->order[sorting->count++] = reader;
    }
}

size_t plan_sort_operators(const struct plan *plan, struct op **out)
{
    struct sorting sorting = {.order = out};
    for (size_t i = 0; i < plan->operator_count; i++) {
        operator_each_reader(plan->operators[i], count_writer, &sorting);
    }
    for (size_t i = 0; i < plan->operator_count; i++) {
        if (sorting.writers[i] == 0) {
            out[sorting.count++] = plan->operators[i];
        }
    }
    for (size_t i = 0; i < sorting.count; i++) {
        operator_each_reader(out[i], drop_writer, &sorting);
    }
    return sorting.count;
}

/* Where several give rows to one reader, all must have the value in the same column. */
static void pass_marks(struct op *reader, unsigned side, void *context)
{
    struct walk *walk = context;
    const struct watermark_side *through = watermark_side_at(reader, side);
    struct partition_marks *marks = &walk->marks[through ? through->next->number : reader->number];
    side = through ? 0 : side;
    bool is_table = operator_is_temporal(reader) && side == TEMPORAL_TABLE;
    walk->mixes_clocks |= !is_table && reader->follows_watermark != walk->giver->follows_watermark;
    for (size_t i = 0; i < MARKS; i++) {
        marks->sides[side][i] = walk->out[i] && (marks->sides[side][i] || !marks->is_fed[side]);
    }
    marks->is_fed[side] = true;
}

static bool keeps_key_order(const struct walk *walk, const struct plan_output *output)
{
    const bool *marks = walk->marks[walk->plan->streams[output->stream].op->number].sides[0];
    bool has_value = output->key_count == 0 && marks[COLUMN_KEY];
    for (size_t i = 0; i < output->key_count; i++) {
        has_value |= marks[COLUMN_FIRST + output->key[i]];
    }
    return has_value && output->format.partitioner == PARTITIONER_ROW;
}

static bool is_partition(struct walk *walk)
{
    const struct plan *plan = walk->plan;
    bool is_good = walk->ordered == plan->operator_count;
    memset(walk->marks, 0, plan->operator_count * sizeof(struct partition_marks));
    for (size_t i = 0; i < plan->input_count; i++) {
        struct partition_marks *marks =
            &walk->marks[plan->streams[plan->inputs[i].stream].op->number];
        marks->sides[0][COLUMN_FIRST + walk->columns[i]] = marks->is_fed[0] = true;
    }
    for (size_t i = 0; is_good && i < plan->operator_count; i++) {
        struct op *op = walk->order[i];
        const struct partition_marks *marks = &walk->marks[op->number];
        const bool *const in[2] = {marks->sides[0], marks->sides[1]};
        if (watermark_side_at(op, 0)) { /* pass_marks() has gone through it */
            continue;
        }
        walk->giver = op;
        memset(walk->out, 0, sizeof(walk->out));
        is_good = op->kind->partition ? op->kind->partition(op, in, walk->out)
                                      : op->kind->takes_any_order;
        operator_each_edge(op, pass_marks, walk);
    }
    for (size_t i = 0; is_good && i < plan->output_count; i++) {
        is_good = keeps_key_order(walk, &plan->outputs[i]);
    }
    return is_good && !walk->mixes_clocks;
}

/* The next column of an input, from `at` on, that hashes as `first` does. Beyond two inputs it must
 * have the same name too. SIZE_MAX: there is none. */
static size_t find_partner(const struct plan *plan, size_t input, const struct record_column *first,
                           size_t at)
{
    const struct plan_stream *stream = &plan->streams[plan->inputs[input].stream];
    for (; at < stream->count && at < KEY_COLUMNS_MAX; at++) {
        const struct record_column *column = &stream->columns[at];
        if (column->type.kind == first->type.kind && column->type.scale == first->type.scale &&
            (input == 1 || bytes_equal(column->name, first->name))) {
            return at;
        }
    }
    return SIZE_MAX;
}

static bool find_partners(struct walk *walk, const struct record_column *first)
{
    size_t *columns = walk->columns;
    for (size_t i = 1; i < walk->plan->input_count; i++) {
        columns[i] = find_partner(walk->plan, i, first, 0);
        if (columns[i] == SIZE_MAX) {
            return false;
        }
    }
    while (columns[1] != SIZE_MAX && !is_partition(walk)) {
        columns[1] = find_partner(walk->plan, 1, first, columns[1] + 1);
    }
    return columns[1] != SIZE_MAX;
}

bool plan_joins_table(const struct plan *plan)
{
    bool joins = false;
    for (size_t i = 0; i < plan->operator_count; i++) {
        joins |= operator_is_temporal(plan->operators[i]);
    }
    return joins;
}

bool plan_broadcasts_nulls(const struct plan *plan, size_t input)
{
    return plan->inputs[input].format.has_tombstones;
}

/* Rows that all tasks get may reach nothing but the tables of joins. */
static bool would_repeat_rows(const struct plan *plan, size_t input)
{
    bool has_other_use = !plan->inputs[input].is_table;
    for (size_t i = 0; i < plan->output_count; i++) {
        has_other_use |= plan->outputs[i].stream == plan->inputs[input].stream;
    }
    return has_other_use && plan_broadcasts_nulls(plan, input);
}

/* Other kinds of event time, and a watermark with IDLE, cannot be rebuilt for some keys from recent
 * input. With a table, all input is read again anyway. */
static bool has_shared_time(const struct op *op, bool joins_table)
{
    if (!watermark_side_at(op, 0)) {
        return (!op->own_time || op->follows_watermark) && !op->sets_time &&
               (!op->is_open_ended || operator_is_temporal(op) ||
                (op->held && op->kind->partition));
    }
    for (unsigned i = 0; !joins_table && watermark_side_at(op, i); i++) {
        if (watermark_side_at(op, i)->idle_ms > 0) {
            return false;
        }
    }
    return true;
}

/* The error stream depends on the rows of all keys. */
static bool can_be_divided(struct plan *plan)
{
    bool can = plan->input_count > 0 && plan->operator_count <= OPERATORS_MAX;
    bool joins_table = plan_joins_table(plan);
    for (size_t i = 0; i < plan->input_count; i++) {
        can &= !would_repeat_rows(plan, i);
    }
    for (size_t i = 0; i < plan->operator_count; i++) {
        struct op *op = plan->operators[i];
        can &= has_shared_time(op, joins_table) && op->width <= MARKS;
    }
    for (size_t i = 0; i < plan->stream_count; i++) {
        can &= plan->streams[i].kind != STREAM_ERRORS || !plan->streams[i].is_read;
    }
    return can;
}

/* NULL: the plan cannot be divided, or memory is short. */
static struct walk *walk_new(struct plan *plan)
{
    struct walk *walk =
        can_be_divided(plan)
            ? calloc(1, sizeof(*walk) + plan->operator_count * sizeof(struct partition_marks))
            : NULL;
    if (walk) {
        walk->plan = plan;
        walk->ordered = plan_sort_operators(plan, walk->order);
    }
    return walk;
}

bool plan_find_partition(struct plan *plan, uint64_t out_keys[PLAN_INPUTS_MAX])
{
    struct walk *walk = walk_new(plan);
    memset(out_keys, 0, PLAN_INPUTS_MAX * sizeof(*out_keys));
    if (!walk) {
        return false;
    }
    const struct plan_stream *first = &plan->streams[plan->inputs[0].stream];
    for (size_t at = 0; at < first->count && at < KEY_COLUMNS_MAX && out_keys[1] == 0; at++) {
        walk->columns[0] = at;
        bool is_key =
            plan->input_count == 1 ? is_partition(walk) : find_partners(walk, &first->columns[at]);
        for (size_t i = 0; is_key && i < plan->input_count; i++) {
            out_keys[i] |= UINT64_C(1) << walk->columns[i];
        }
    }
    free(walk);
    return out_keys[0] != 0;
}

void plan_split(struct plan *plan, struct plan *from, const uint64_t keys[PLAN_INPUTS_MAX],
                struct task_place from_place, struct task_place place)
{
    struct split split = {.from = from_place, .to = place};
    struct walk *walks[SPLIT_COLUMNS_MAX];
    bool is_good = keys[0] != 0 && from->operator_count == plan->operator_count;
    for (uint64_t left = keys[0]; is_good && left != 0; left &= left - 1) {
        struct walk *walk = walks[split.count] = walk_new(plan);
        for (size_t i = 0; walk && i < plan->input_count; i++) {
            walk->columns[i] = (size_t)__builtin_ctzll(i == 0 || keys[i] == 0 ? left : keys[i]);
        }
        is_good = walk && is_partition(walk);
        split.marks[split.count++] = walk ? walk->marks : NULL;
    }
    for (size_t i = 0; is_good && i < plan->operator_count; i++) {
        struct op *op = plan->operators[i], *other = from->operators[i];
        op->drained_ms = other->drained_ms > op->drained_ms ? other->drained_ms : op->drained_ms;
        if (op->kind->split) {
            op->kind->split(op, other, &split);
        }
        is_good = op->kind->split || op->kind->takes_any_order;
    }
    plan->flow.now = from->flow.now > plan->flow.now ? from->flow.now : plan->flow.now;
    if (from->flow.drained_ms > plan->flow.drained_ms) {
        plan->flow.drained_ms = from->flow.drained_ms;
    }
    if (from->flow.failed || !is_good) {
        flow_fail(&plan->flow, "%s",
                  from->flow.failed ? from->flow.reason : "its state cannot be divided by key");
    }
    while (split.count > 0) {
        free(walks[--split.count]);
    }
}

/* As input.c connects them: directly, or through projections that each feed a stream. */
static void find_path(struct op *reader, unsigned side, void *context)
{
    struct event_path *path = context;
    if (watermark_side_at(reader, side)) {
        path->watermark = reader;
        path->side = side;
    } else if (!path->watermark && reader->next && path->count < EVENT_PATH_MAX) {
        path->projections[path->count++] = reader;
        operator_each_edge(reader->next, find_path, path);
        path->count -= !path->watermark;
    }
}

struct event_path plan_event_path(const struct plan *plan, size_t input)
{
    struct event_path path = {0};
    operator_each_edge(plan->streams[plan->inputs[input].stream].op, find_path, &path);
    return path;
}
