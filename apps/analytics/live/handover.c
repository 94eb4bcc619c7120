#include "apps/analytics/live/handover.h"

#include <stdio.h>

#include "apps/analytics/live/trail.h"
#include "base/crc32c.h"

enum {
    /* For so long after an update, a position may still be the old text's. */
    NOTICE_MS = 5 * MS_MINUTE,
    GENERATION_BYTES = 12,
};

/* What decides when the rows of an output come, and with which times. The checksums are sums over
 * operators, so that the order of the statements does not matter. */
struct shape {
    uint32_t clocks;  /* of the expressions that set the time */
    uint32_t front;   /* of what chooses and computes the rows that reach them */
    uint32_t gates;   /* the same for windows that are opened or closed by rows */
    uint32_t withins; /* of each clock with its WITHIN */
    uint32_t holders; /* of operators that hold rows back, but for WITHIN */
    uint32_t keepers; /* of other operators with state */
    int64_t within_ms, window_ms;
    size_t clock_count;
    size_t windows;  /* of `holders` */
    int64_t held_ms; /* how long rows are held by arrival time */
    bool holds_open; /* or for as long as the records want */
    /* A row that it has given may have a later time than one that it still holds. */
    bool overtakes;
    bool has_window_starts; /* as the times of results */
    bool has_gates;
    bool has_errors; /* it reads the error stream */
};

/* Where an operator is, as flags by op.number. */
enum {
    FEEDS_OUTPUT = 1,
    FEEDS_CLOCK = 2,
    FEEDS_GATE = 4,  /* its rows reach a window of is_gate() */
    STEERS_GATE = 8, /* and their values, not only their times, may decide when that closes */
};

/* The old text or the new one. */
struct side {
    struct plan *plan;
    int64_t now_ms;
    uint32_t tables[OP_SUM_TABLES]; /* checksums of their declarations and contents */
};

struct comparison {
    const struct handover_update *update;
    struct side before, after;
    bool has_new_mapping;
};

struct search {
    uint8_t *flags;
    uint8_t found;
};

static bool is_clock(const struct op *op)
{
    return op->sets_time && !op->gives_window_starts;
}

static bool holds_rows(const struct op *op)
{
    return op->kind->finish || op->kind->next_time;
}

/* A window whose end depends on the rows that reach it, and not on arrival time alone. */
static bool is_gate(const struct op *op)
{
    return holds_rows(op) && !op->sets_time &&
           (op->own_time || op->is_open_ended || strcmp(op->kind->name, "stagger window") == 0);
}

static bool is_tumbling(const struct op *op)
{
    return strcmp(op->kind->name, "window") == 0 || strcmp(op->kind->name, "ORDER BY") == 0;
}

/* The flags of an operator's input, from those of its output. */
static uint8_t input_flags(const struct op *op, uint8_t flags)
{
    if (flags == 0) {
        return 0;
    }
    flags |= is_clock(op) ? FEEDS_CLOCK : 0;
    flags |= is_gate(op) ? FEEDS_GATE : 0;
    bool reads_values =
        op->filter.text != 0 || (is_gate(op) && (op->is_open_ended || !is_tumbling(op)));
    return flags | ((flags & FEEDS_GATE) && reads_values ? STEERS_GATE : 0);
}

static void take_flags(struct op *reader, void *context)
{
    struct search *search = context;
    search->found |= input_flags(reader, search->flags[reader->number]);
}

static void find_feeders(struct plan *plan, const struct op *output, uint8_t *flags)
{
    for (size_t i = 0; i < plan->operator_count; i++) {
        plan->operators[i]->number = i;
    }
    flags[output->number] = FEEDS_OUTPUT;
    for (bool has_news = true; has_news;) {
        has_news = false;
        for (size_t i = plan->operator_count; i-- > 0;) {
            struct search search = {flags, flags[i]};
            operator_each_reader(plan->operators[i], take_flags, &search);
            has_news |= search.found != flags[i];
            flags[i] = search.found;
        }
    }
}

static uint32_t format_sum(const struct record_format *format)
{
    uint32_t sum = 2 * (uint32_t)format->kind + format->has_header;
    sum = crc32c(sum, format->row_path.data, format->row_path.size);
    sum = crc32c(sum, format->delimiter.data, format->delimiter.size);
    return crc32c(sum, format->row_delimiter.data, format->row_delimiter.size);
}

static uint32_t columns_sum(uint32_t sum, const struct record_column *columns, size_t count)
{
    for (const struct record_column *c = columns; c < columns + count; c++) {
        const uint32_t type[] = {c->type.kind, c->type.precision, c->type.scale, c->type.length,
                                 c->not_null};
        sum = crc32c(crc32c(sum, type, sizeof(type)), c->name.data, c->name.size);
        sum = crc32c(sum, c->path.data, c->path.size);
    }
    return sum;
}

static struct side side_of(struct plan *plan, const struct definition_body *body, int64_t now_ms)
{
    struct side side = {.plan = plan, .now_ms = now_ms};
    for (size_t i = 0; body && i < body->table_count && i < plan->table_count; i++) {
        const struct plan_table *table = &plan->tables[i];
        uint32_t contents = definition_table_sum(body, i);
        side.tables[i] =
            columns_sum(contents + format_sum(&table->format), table->columns, table->count);
    }
    return side;
}

static uint32_t with_tables(const struct side *side, struct op_sum sum)
{
    for (size_t i = 0; i < OP_SUM_TABLES; i++) {
        sum.text += sum.tables >> i & 1 ? side->tables[i] : 0;
    }
    return sum.text;
}

/* Something that chooses the rows at a place with these flags. */
static void add_feeder(struct shape *shape, unsigned flags, uint32_t sum)
{
    shape->front += flags & FEEDS_CLOCK ? sum : 0;
    shape->gates += flags & FEEDS_GATE ? sum : 0;
}

/* Something that only computes their values. */
static void add_values(struct shape *shape, unsigned flags, uint32_t sum)
{
    add_feeder(shape, flags & STEERS_GATE ? flags : flags & FEEDS_CLOCK, sum);
}

static void add_operator(struct shape *shape, const struct side *side, struct op *op, uint8_t flags)
{
    const char *name = op->kind->name;
    int64_t reach = operator_reach(op, side->now_ms);
    uint32_t sum = crc32c(crc32c(op->time_sum, name, strlen(name)), &reach, sizeof(reach));
    bool holds = holds_rows(op);
    shape->overtakes |= op->is_union;
    add_values(shape, flags, with_tables(side, op->columns));
    add_feeder(shape, input_flags(op, flags), with_tables(side, op->filter));
    shape->holds_open |= holds && (op->own_time || op->is_open_ended);
    if (op->sets_time) {
        shape->clocks += op->time_sum;
        shape->clock_count += is_clock(op);
        shape->withins += sum;
        shape->within_ms += reach;
        shape->has_window_starts |= op->gives_window_starts;
    } else if (holds) {
        shape->holders += sum;
        shape->has_gates |= is_gate(op);
        add_feeder(shape, flags, sum);
        shape->windows++;
        shape->window_ms += reach;
        shape->held_ms += op->own_time ? 0 : reach;
        shape->overtakes |= !is_tumbling(op) || (flags & FEEDS_CLOCK);
    } else if (!op->kind->takes_any_order) {
        shape->keepers += sum;
    }
}

static struct shape shape_of(const struct side *side, const struct plan_output *output)
{
    struct plan *plan = side->plan;
    uint8_t flags[PLAN_OPERATORS_MAX] = {0};
    struct shape shape = {0};
    find_feeders(plan, plan->streams[output->stream].op, flags);
    for (size_t i = 0; i < plan->operator_count; i++) {
        if (flags[i] != 0) {
            add_operator(&shape, side, plan->operators[i], flags[i]);
        }
    }
    for (size_t i = 0; i < plan->stream_count; i++) {
        const struct plan_stream *stream = &plan->streams[i];
        bool feeds = flags[stream->op->number] != 0;
        shape.overtakes |= feeds && stream->writers > 1;
        shape.has_errors |= feeds && stream->kind == STREAM_ERRORS;
        if (stream->kind == STREAM_INNER) {
            add_values(&shape, flags[stream->op->number],
                       columns_sum(0, stream->columns, stream->count));
        }
    }
    for (size_t i = 0; i < plan->input_count; i++) {
        const struct plan_input *input = &plan->inputs[i];
        add_feeder(&shape, flags[plan->streams[input->stream].op->number],
                   crc32c(format_sum(&input->format), input->source.data, input->source.size));
    }
    return shape;
}

/* ---- comparing ---- */

struct change {
    bool rereads, rewinds;
    bool renews;        /* the output's marks would hide rows */
    bool has_new_front; /* event time is computed from other rows or values */
    bool repeats;       /* records of rows that were given may come in further ones */
    bool adds_late_rows;
};

static struct change change_of(const struct shape *a, const struct shape *b, bool has_new_mapping)
{
    bool clocks = a->clocks != b->clocks, holders = a->holders != b->holders;
    bool front = a->front != b->front || (has_new_mapping && b->clock_count > 0);
    bool gates = a->has_gates && (a->gates != b->gates || has_new_mapping);
    /* With several clocks, one WITHIN may be longer although their sum is not. */
    bool withins = b->clock_count > 1 && a->withins != b->withins;
    /* Event time may now be behind the output's mark. */
    bool goes_back = clocks || front || withins || b->within_ms > a->within_ms;
    bool overtakes = a->overtakes || b->overtakes;
    bool is_longer = b->window_ms > a->window_ms;
    /* Then the open window of the old text lies within that of the new one. */
    bool is_multiple = a->windows == 1 && b->windows == 1 && !overtakes && is_longer &&
                       a->window_ms > 0 && b->window_ms % a->window_ms == 0;
    struct change change = {.has_new_front = front && !clocks,
                            .adds_late_rows =
                                clocks || front || withins || b->within_ms < a->within_ms};
    change.rereads =
        goes_back || change.adds_late_rows || holders || gates || a->keepers != b->keepers;
    change.rewinds = (a->within_ms > 0 && change.adds_late_rows) ||
                     (a->windows > 0 &&
                      (goes_back || change.adds_late_rows || gates || (holders && !is_multiple)));
    change.renews = goes_back || (b->has_window_starts && is_longer) ||
                    (change.rewinds && (overtakes || (a->windows > 0 && a->windows != b->windows)));
    change.repeats =
        b->within_ms > a->within_ms ||
        (change.rewinds && (change.renews || gates || (holders && a->has_window_starts)));
    return change;
}

/* Whether a column of an input is taken from another place in the records, or read as another type. */
static bool has_new_mapping(const struct plan *before, const struct plan *after)
{
    for (size_t i = 0; i < after->input_count; i++) {
        const struct plan_stream *b = &after->streams[after->inputs[i].stream];
        for (size_t k = 0; k < before->input_count; k++) {
            const struct plan_stream *a = &before->streams[before->inputs[k].stream];
            for (size_t n = 0; bytes_equal(a->name, b->name) && n < a->count * b->count; n++) {
                const struct record_column *x = &a->columns[n / b->count];
                const struct record_column *y = &b->columns[n % b->count];
                bool has_moved =
                    after->inputs[i].format.kind == RECORD_CSV && n / b->count != n % b->count;
                if (bytes_equal(x->name, y->name) &&
                    (has_moved || columns_sum(0, x, 1) != columns_sum(0, y, 1))) {
                    return true;
                }
            }
        }
    }
    return false;
}

/* The old output that has the identity of this one, or else its target. SIZE_MAX: there is none. */
static size_t find_before(const struct handover_update *update, const struct plan_output *output,
                          bool *out_is_same)
{
    const struct plan *before = update->before;
    size_t found = SIZE_MAX;
    *out_is_same = false;
    for (size_t i = 0; i < before->output_count && !*out_is_same; i++) {
        if (bytes_equal(before->outputs[i].target, output->target)) {
            found = i;
            *out_is_same = bytes_equal(before->streams[before->outputs[i].stream].name,
                                       update->after->streams[output->stream].name);
        }
    }
    return found;
}

static void warn(struct sql_errors *warnings, const struct plan_output *output,
                 const struct change *change)
{
    static const char hint[] =
        "filters and joins that come after the SELECT that sets event time cannot move it";
    if (change->repeats) {
        sql_error_add(warnings, output->target_place, change->has_new_front ? hint : NULL,
                      "warning: the update may change this output's times or windows; to lose no "
                      "record, the most recent ones may be in rows of both versions");
    }
}

/* Returns the output's generation. *out_adds_late_rows is only ever set. */
static uint32_t plan_output(const struct comparison *c, const struct plan_output *output,
                            struct handover *handover, struct sql_errors *warnings,
                            bool *out_adds_late_rows)
{
    const struct handover_update *update = c->update;
    bool is_same;
    size_t old = find_before(update, output, &is_same);
    const struct shape b = shape_of(&c->after, output);
    const struct shape a =
        old == SIZE_MAX ? (struct shape){0} : shape_of(&c->before, &update->before->outputs[old]);
    struct change change = change_of(&a, &b, c->has_new_mapping);
    change.renews |= update->restated >> (output - update->after->outputs) & 1;
    change.repeats |= change.rewinds && !is_same;
    change.repeats &= old != SIZE_MAX;
    warn(warnings, output, &change);
    handover->reread_ms = change.rereads ? update->now_ms : handover->reread_ms;
    if (change.rewinds) { /* no worker may have taken the last update yet: that one's need stays */
        handover->rewind_ms = update->now_ms;
        handover->held_ms = a.held_ms > handover->held_ms ? a.held_ms : handover->held_ms;
        handover->holds_open |= a.holds_open;
        *out_adds_late_rows |= change.adds_late_rows;
    }
    return !is_same        ? 0
           : change.renews ? update->version
                           : handover_generation(handover->generations, old);
}

bool handover_plan(const struct handover_update *update, struct handover *handover,
                   struct sql_errors *warnings)
{
    struct plan *plan = update->after;
    const struct comparison c = {.update = update,
                                 .before =
                                     side_of(update->before, update->body_before, update->now_ms),
                                 .after = side_of(plan, update->body_after, update->now_ms),
                                 .has_new_mapping = has_new_mapping(update->before, plan)};
    uint32_t *generations = arena_take(&plan->arena, (plan->output_count + 1) * sizeof(uint32_t));
    char *text = arena_take(&plan->arena, (plan->output_count + 1) * GENERATION_BYTES);
    bool adds_late_rows = false;
    size_t size = 0;
    if (!generations || !text) {
        return false;
    }
    for (size_t i = 0; i < plan->output_count; i++) {
        generations[i] = plan_output(&c, &plan->outputs[i], handover, warnings, &adds_late_rows);
    }
    for (size_t i = 0; i < plan->output_count; i++) {
        const struct plan_output *output = &plan->outputs[i];
        if (adds_late_rows && shape_of(&c.after, output).has_errors) {
            generations[i] = update->version;
            sql_error_add(
                warnings, output->target_place, NULL,
                "warning: rows buffered by the old version may be late for the new one; to report each of them, errors from shortly before the update may be repeated");
        }
        size += (size_t)snprintf(text + size, GENERATION_BYTES, "%u,", generations[i]);
    }
    handover->generations = bytes_of(text, size);
    return true;
}

/* ---- for workers ---- */

struct position handover_position(const struct handover *handover, struct position stored)
{
    struct position position = stored;
    if (stored.time_ms == 0) {
        return stored;
    }
    if (handover->rewind_ms != 0 && stored.time_ms < handover->rewind_ms + NOTICE_MS) {
        int64_t held = (handover->holds_open ? stored.from_ms : stored.time_ms) - handover->held_ms;
        position.time_ms = held > TRAIL_BEGINNING ? held : TRAIL_BEGINNING;
    }
    if (handover->reread_ms != 0 && stored.time_ms < handover->reread_ms + NOTICE_MS) {
        position.from_ms = 0;
    }
    return position;
}

uint32_t handover_generation(struct bytes generations, size_t output)
{
    uint32_t number = 0;
    for (size_t i = 0, at = 0; i < generations.size && at <= output; i++) {
        if (generations.data[i] == ',') {
            at++;
        } else if (at == output) {
            number = number * 10 + (uint32_t)(generations.data[i] - '0');
        }
    }
    return number;
}
