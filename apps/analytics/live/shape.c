#include "apps/analytics/live/shape.h"

#include "base/crc32c.h"
#include "lib/sql/operator/lineage.h"
#include "lib/sql/operator/temporal.h"

/* Where an operator is, as flags by op.number. */
enum {
    FEEDS_OUTPUT = 1,
    FEEDS_CLOCK = 2,
    FEEDS_GATE = 4,  /* its rows reach a window of is_gate() */
    STEERS_GATE = 8, /* and their values, not only their times, may decide when that closes */
    FEEDS_UNION = 16,
};

struct search {
    uint8_t *flags;
    uint8_t found;
    const struct lineage *lineages; /* NULL: FEEDS_UNION is not needed */
};

static bool is_kind(const struct op *op, const char *name)
{
    return strcmp(op->kind->name, name) == 0;
}

bool shape_is_join(const struct op *op)
{
    return is_kind(op, "join");
}

bool shape_is_stagger(const struct op *op)
{
    return is_kind(op, "stagger window");
}

bool shape_is_session(const struct op *op)
{
    return is_kind(op, "session window") || shape_is_stagger(op);
}

bool shape_is_window(const struct op *op)
{
    return shape_is_session(op) || is_kind(op, "window") || is_kind(op, "hopping window");
}

static bool is_clock(const struct op *op)
{
    return op->sets_time && !op->gives_window_starts;
}

static bool holds_rows(const struct op *op)
{
    return (op->kind->finish || op->kind->next_time) && !operator_is_temporal(op);
}

/* A window whose end depends on the rows that reach it, and not on arrival time alone. */
static bool is_gate(const struct op *op)
{
    return holds_rows(op) && !op->sets_time &&
           (op->own_time || op->is_open_ended || shape_is_session(op));
}

/* The windows of all keys end together. */
static bool is_aligned(const struct op *op)
{
    return is_kind(op, "window") || is_kind(op, "ORDER BY") || is_kind(op, "hopping window") ||
           is_kind(op, "top of a window");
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
        op->filter.text != 0 || (is_gate(op) && (op->is_open_ended || !is_aligned(op)));
    return flags | ((flags & FEEDS_GATE) && reads_values ? STEERS_GATE : 0);
}

static void take_flags(struct op *reader, void *context)
{
    struct search *search = context;
    search->found |= input_flags(reader, search->flags[reader->number]);
    if (search->flags[reader->number] != 0 && search->lineages &&
        search->lineages[reader->number].in[0].parts) {
        search->found |= FEEDS_UNION;
    }
}

static void find_feeders(struct plan *plan, const struct lineage *lineages, const struct op *output,
                         uint8_t *flags)
{
    flags[output->number] = FEEDS_OUTPUT;
    for (bool has_news = true; has_news;) {
        has_news = false;
        for (size_t i = plan->operator_count; i-- > 0;) {
            struct search search = {flags, flags[i], lineages};
            operator_each_reader(plan->operators[i], take_flags, &search);
            has_news |= search.found != flags[i];
            flags[i] = search.found;
        }
    }
}

void shape_mark_feeders(struct plan *plan, const struct plan_output *output, uint16_t bit,
                        uint16_t *marks)
{
    uint8_t flags[PLAN_OPERATORS_MAX] = {0};
    find_feeders(plan, NULL, plan->streams[output->stream].op, flags);
    for (size_t i = 0; i < plan->operator_count; i++) {
        if (flags[i] != 0) {
            marks[i] |= bit;
        }
    }
}

void shape_mark_all_feeders(struct plan *plan, uint16_t *marks)
{
    for (size_t i = 0; i < plan->output_count; i++) {
        shape_mark_feeders(plan, &plan->outputs[i], (uint16_t)(1U << i), marks);
    }
}

struct op *shape_find(const struct plan *plan, bool (*is_wanted)(const struct op *op))
{
    for (size_t i = 0; i < plan->operator_count; i++) {
        if (is_wanted(plan->operators[i])) {
            return plan->operators[i];
        }
    }
    return NULL;
}

bool shape_is_watermark(const struct op *op)
{
    return watermark_side_at(op, 0) != NULL;
}

uint32_t shape_outputs_to(const struct plan *plan, struct bytes target)
{
    uint32_t outputs = 0;
    for (size_t i = 0; i < plan->output_count; i++) {
        outputs |= (uint32_t)bytes_equal(plan->outputs[i].target, target) << i;
    }
    return outputs;
}

static uint32_t format_sum(const struct record_format *format)
{
    uint32_t sum = record_format_number(format) + 16U * format->has_gzip;
    sum = crc32c(sum, format->row_path.data, format->row_path.size);
    sum = crc32c(sum, format->delimiter.data, format->delimiter.size);
    return crc32c(sum, format->row_delimiter.data, format->row_delimiter.size);
}

uint32_t shape_columns_sum(uint32_t sum, const struct record_column *columns, size_t count)
{
    for (const struct record_column *c = columns; c < columns + count; c++) {
        const uint32_t type[] = {c->type.kind, c->type.precision, c->type.scale, c->type.length,
                                 c->not_null};
        sum = crc32c(crc32c(sum, type, sizeof(type)), c->name.data, c->name.size);
        sum = crc32c(sum + c->part, c->path.data, c->path.size);
        sum = crc32c(sum, c->part_name.data, c->part_name.size);
    }
    return sum;
}

struct shape_side shape_side_of(struct plan *plan, const struct definition_body *body,
                                int64_t now_ms)
{
    struct shape_side side = {.plan = plan, .now_ms = now_ms};
    for (size_t i = 0; body && i < body->table_count && i < plan->table_count; i++) {
        const struct plan_table *table = &plan->tables[i];
        uint32_t contents = definition_table_sum(body, i);
        side.tables[i] =
            shape_columns_sum(contents + format_sum(&table->format), table->columns, table->count);
    }
    return side;
}

static uint32_t with_tables(const struct shape_side *side, struct op_sum sum)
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

static bool is_delayer(const struct op *op)
{
    return is_kind(op, "ORDER BY") ||
           (op->own_time && is_kind(op, "wait for rows of the same time"));
}

/* A walk from the inputs that ends where rows are combined into results. */
struct row_walk {
    bool is_delayed;
    bool reached[2][PLAN_OPERATORS_MAX]; /* by is_delayed and op.number */
};

static void follow_rows(struct op *op, void *context)
{
    struct row_walk *walk = context;
    bool was_delayed = walk->is_delayed;
    bool delays = is_delayer(op) || watermark_side_at(op, 0) || shape_is_join(op);
    bool passes = delays || !holds_rows(op) || is_kind(op, "wait for rows of the same time") ||
                  is_kind(op, "wait for the other side of the join") ||
                  is_kind(op, "wait for the join's last pairs");
    walk->is_delayed |= delays;
    if (passes && !walk->reached[walk->is_delayed][op->number]) {
        walk->reached[walk->is_delayed][op->number] = true;
        operator_each_reader(op, follow_rows, walk);
    }
    walk->is_delayed = was_delayed;
}

static void add_holder(struct shape *shape, struct op *op)
{
    bool is_keyed = shape_is_session(op) || shape_is_join(op);
    shape->has_rising |= op->is_open_ended && !is_keyed;
    shape->has_rising_term |= op->has_moving_ends && !is_keyed;
    shape->has_row_driven |= shape->has_rising || (op->own_time && !op->follows_watermark);
    shape->has_gates |= shape->has_row_driven || shape_is_session(op);
    shape->has_join |= shape_is_join(op);
    shape->has_sort |= is_kind(op, "ORDER BY");
    shape->delayers += is_delayer(op);
    shape->has_stagger |= shape_is_stagger(op);
    if (shape_is_stagger(op) || (is_kind(op, "window") && op->is_open_ended)) {
        shape->opener = op;
    }
    if (is_keyed && shape->keyed_count++ < SHAPE_KEYED_MAX) {
        shape->keyed[shape->keyed_count - 1] = op;
    }
}

static void add_branches(struct shape *shape, const struct lineage *lineage, uint8_t flags)
{
    if (lineage->filter.is_tag) {
        shape->tag_filters += lineage->filter.key;
    } else if (flags & FEEDS_UNION) {
        shape->key_filters += lineage->filter.key;
    }
    for (const struct union_part *part = lineage->in[0].parts; part; part = part->next) {
        if (shape->part_count++ < SHAPE_PARTS_MAX) {
            shape->parts[shape->part_count - 1] = part;
        }
    }
}

static void add_operator(struct shape *shape, const struct shape_side *side, struct op *op,
                         uint8_t flags)
{
    const char *name = op->kind->name;
    int64_t reach = operator_reach(op, side->now_ms);
    uint32_t sum = crc32c(
        crc32c(op->time_sum + (op->sets_time ? op->flow->clock_resets : 0), name, strlen(name)),
        &reach, sizeof(reach));
    bool holds = holds_rows(op);
    shape->has_union |= op->is_union;
    add_branches(shape, &side->lineages[op->number], flags);
    add_values(shape, flags, with_tables(side, op->columns));
    add_feeder(shape, input_flags(op, flags), with_tables(side, op->filter));
    shape->holds_open |= holds && (op->own_time || op->is_open_ended);
    if (is_clock(op)) {
        const struct lineage *lineage = &side->lineages[op->number];
        shape->clock_rows += lineage->signature + lineage->out.tables;
        shape->clock = op;
    }
    if (op->sets_time) {
        shape->clocks += op->time_sum + op->flow->clock_resets;
        shape->clock_count += is_clock(op);
        shape->withins += sum;
        shape->within_ms += reach;
        shape->has_window_starts |= op->gives_window_starts;
    } else if (holds) {
        int64_t first_end_ms = op->kind->first_end ? op->kind->first_end(op) : 0;
        sum = crc32c(sum, &first_end_ms, sizeof(first_end_ms));
        shape->first_end_ms += first_end_ms;
        shape->holders += sum;
        shape->holder = op;
        shape->holder_order = lineage_mix(shape->holder_order, sum);
        shape->holder_states += side->lineages[op->number].state;
        if (flags & FEEDS_UNION) {
            shape->branches += lineage_mix(side->lineages[op->number].in[0].hash, sum);
        }
        add_holder(shape, op);
        add_feeder(shape, flags, sum);
        shape->windows++;
        shape->window_ms += reach;
        shape->held_ms += op->own_time ? 0 : reach;
        shape->overtakes |= !is_aligned(op) || (flags & FEEDS_CLOCK);
    } else if (!op->kind->takes_any_order) {
        shape->keepers += sum;
    }
}

struct shape shape_of(const struct shape_side *side, const struct plan_output *output)
{
    struct plan *plan = side->plan;
    uint8_t flags[PLAN_OPERATORS_MAX] = {0};
    struct shape shape = {0};
    struct row_walk walk = {0};
    find_feeders(plan, side->lineages, plan->streams[output->stream].op, flags);
    for (size_t i = 0; i < plan->operator_count; i++) {
        if (flags[i] != 0) {
            add_operator(&shape, side, plan->operators[i], flags[i]);
        }
    }
    for (size_t i = 0; i < plan->stream_count; i++) {
        const struct plan_stream *stream = &plan->streams[i];
        bool feeds = flags[stream->op->number] != 0;
        shape.has_union |= feeds && stream->writers > 1;
        shape.has_errors |= feeds && stream->kind == STREAM_ERRORS;
        if (stream->kind == STREAM_INNER) {
            add_values(&shape, flags[stream->op->number],
                       shape_columns_sum(0, stream->columns, stream->count));
        }
    }
    for (size_t i = 0; i < plan->input_count; i++) {
        const struct plan_input *input = &plan->inputs[i];
        uint8_t own = flags[plan->streams[input->stream].op->number];
        uint32_t sum = crc32c(format_sum(&input->format), input->source.data, input->source.size);
        sum += input->format.tombstone_keys != TOMBSTONE_KEYS_TEXT && !plan->keeps_text_keys;
        add_feeder(&shape, own, sum);
        shape.sources += own != 0 ? sum : 0;
        follow_rows(plan->streams[input->stream].op, &walk);
    }
    shape.delays_rows = walk.reached[true][plan->streams[output->stream].op->number];
    shape.overtakes |= shape.has_union;
    return shape;
}

int64_t shape_open_since(const struct shape *shape)
{
    struct op *op = shape->holder;
    int64_t end = op && op->kind->next_time ? op->kind->next_time(op) : TIME_NEVER;
    return end == TIME_NEVER ? end : time_before(end, operator_reach(op, time_before(end, 1)));
}

int64_t shape_holds_since(struct op *op)
{
    if (shape_is_session(op)) {
        return session_oldest_start(op);
    }
    return op->is_open_ended ? operator_since(op, &(struct progress){0})
                             : shape_open_since(&(struct shape){.holder = op});
}

bool shape_have_same_rows(const struct lineage *a, const struct lineage *b)
{
    return a->in[0].hash == b->in[0].hash && a->in[1].hash == b->in[1].hash;
}

void shape_align_keyed(struct shape *a, const struct lineage *before, const struct shape *b,
                       const struct lineage *after)
{
    size_t count =
        a->keyed_count == b->keyed_count && a->keyed_count <= SHAPE_KEYED_MAX ? a->keyed_count : 0;
    for (size_t i = 0; i < count; i++) {
        const struct lineage *wanted = &after[b->keyed[i]->number];
        for (size_t k = 0; k < count && !shape_have_same_rows(&before[a->keyed[i]->number], wanted);
             k++) {
            struct op *op = a->keyed[k];
            if (shape_have_same_rows(&before[op->number], wanted) &&
                !shape_have_same_rows(&before[op->number], &after[b->keyed[k]->number])) {
                a->keyed[k] = a->keyed[i];
                a->keyed[i] = op;
            }
        }
    }
}

bool shape_has_new_mapping(const struct plan *before, const struct plan *after)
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
                    (has_moved || shape_columns_sum(0, x, 1) != shape_columns_sum(0, y, 1))) {
                    return true;
                }
            }
        }
    }
    return false;
}

/* A record can only move if one branch loses it and another gains it. That cannot happen if only one
 * changes, or if all that change get and lose the same conditions. */
static bool keeps_branches(const struct shape *before, const struct shape *after)
{
    size_t changed = 0;
    uint64_t common = 0;
    bool is_alike = true;
    if (before->part_count != after->part_count || before->part_count > SHAPE_PARTS_MAX) {
        return false;
    }
    for (size_t i = 0; i < before->part_count; i++) {
        const struct union_part *a = before->parts[i], *b = after->parts[i];
        if (a->hash != b->hash) {
            uint64_t difference = b->selection.conditions - a->selection.conditions;
            common = changed++ == 0 ? difference : common;
            is_alike &= a->selection.source == b->selection.source && difference == common;
        }
    }
    return changed == 1 || (is_alike && common != 0);
}

bool shape_moves_results(const struct shape *before, const struct shape *after)
{
    /* A first filter behind the same union only removes rows. */
    bool may_switch = (before->tag_filters != 0 && after->tag_filters != 0) ||
                      before->branches != after->branches;
    bool has_new_tags = before->tag_filters != after->tag_filters && may_switch;
    bool has_new_keys = before->key_filters != after->key_filters && !keeps_branches(before, after);
    return before->windows > 0 && (before->branches != 0 || after->branches != 0) &&
           (has_new_tags || has_new_keys);
}

bool shape_changes_branches(const struct shape *before, const struct shape *after)
{
    return shape_moves_results(before, after) ||
           (before->windows > 0 && before->branches != after->branches &&
            before->holder_states != after->holder_states && !keeps_branches(before, after));
}

/* Whether rows that passed at once now wait for a sort or their peers. A rebuild would hold written ones. */
static bool starts_delaying(const struct shape *before, const struct shape *after)
{
    return before->windows == 0 && after->windows > 0 && after->delayers == after->windows;
}

bool shape_shortens_within(const struct shape *before, const struct shape *after)
{
    return before->clock_count == 1 && after->clock_count == 1 && !after->has_errors &&
           is_kind(before->clock, "ORDER BY") && before->clock->kind == after->clock->kind &&
           before->clock->is_open_ended && before->clocks == after->clocks &&
           before->front == after->front &&
           operator_reach(after->clock, 0) < operator_reach(before->clock, 0);
}

bool shape_regroups(const struct shape *a, const struct shape *b)
{
    return shape_changes_branches(a, b) || starts_delaying(a, b) ||
           (a->windows > 0 && a->holders != b->holders &&
            (a->windows > 1 || b->windows > 1 || a->has_sort || a->has_rising_term));
}

/* Whether one clock, which no filter moves, closes all its windows. Another version's open windows then
 * begin about as long ago, and a rebuild notices if it has read too little. */
static bool is_paced(const struct shape *s)
{
    bool has_watermark = s->clock_count == 1 && watermark_side_at(s->clock, 0) && s->held_ms == 0;
    return (has_watermark || (!s->clock && s->windows == 1)) && !s->has_row_driven &&
           !s->has_rising_term && !s->has_stagger;
}

struct shape_change shape_change_of(const struct shape *a, const struct shape *b,
                                    bool has_new_mapping, bool rekeys)
{
    bool clocks = a->clocks != b->clocks,
         holders = a->holders != b->holders || shape_changes_branches(a, b);
    bool has_new_rows = a->front != b->front || (has_new_mapping && b->clock_count > 0);
    bool front = has_new_rows && a->clock_rows != b->clock_rows;
    bool gates = a->has_gates && (a->gates != b->gates || has_new_mapping || rekeys);
    /* With several clocks, one WITHIN may be longer although their sum is not. */
    bool withins = b->clock_count > 1 && a->withins != b->withins;
    /* Event time may now be behind the output's mark. */
    bool goes_back = clocks || front || withins || b->within_ms > a->within_ms;
    bool overtakes = a->overtakes || b->overtakes;
    bool is_longer = b->window_ms > a->window_ms;
    /* Then the open window of the old text lies within that of the new one. */
    bool is_multiple = a->windows == 1 && b->windows == 1 && !overtakes && is_longer &&
                       a->window_ms > 0 && b->window_ms % a->window_ms == 0 &&
                       (b->first_end_ms - a->first_end_ms) % a->window_ms == 0;
    struct shape_change change = {.has_new_front = front && !clocks,
                                  .adds_late_rows =
                                      clocks || front || withins || b->within_ms < a->within_ms};
    bool has_new_state = holders || gates || a->gates != b->gates || a->keepers != b->keepers;
    change.rereads = goes_back || change.adds_late_rows || has_new_rows ||
                     (has_new_state && !(a->sources == b->sources && is_paced(a) && is_paced(b)));
    change.rewinds = (a->within_ms > 0 && change.adds_late_rows) ||
                     (a->windows > 0 &&
                      (goes_back || change.adds_late_rows || gates || (holders && !is_multiple)));
    /* Held records may then be in results that are earlier than the last written one. */
    bool reorders = overtakes || shape_regroups(a, b) || a->has_rising_term ||
                    (a->windows > 0 && a->windows != b->windows);
    change.renews = goes_back || (b->has_window_starts && (is_longer || shape_regroups(a, b))) ||
                    (change.rewinds && reorders);
    change.repeats =
        shape_regroups(a, b) || b->within_ms > a->within_ms ||
        (change.rewinds && (change.renews || gates || (holders && a->has_window_starts)));
    return change;
}
