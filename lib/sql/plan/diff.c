#include "lib/sql/plan/diff.h"

#include "lib/sql/operator/lineage.h"
#include "lib/sql/operator/temporal.h"

/* A plan with its lineage. */
struct traced {
    struct diff_side *side;
    const struct plan_diff *diff;
    struct lineage_plan lineage;
    struct op **order; /* each after those that give it rows */
    size_t count;
    size_t *waits; /* by op.number: for so many of them */
    uint64_t outputs[PLAN_INPUTS_MAX];
};

static bool has_state(const struct op *op)
{
    return !op->kind->takes_any_order;
}

static struct lineage *lineage_of(const struct traced *t, const struct op *op)
{
    return &t->lineage.operators[op->number];
}

static struct op_diff *diff_of(const struct traced *t, const struct op *op)
{
    return &t->side->operators[op->number];
}

/* ---- lineage ---- */

/* How the JSON of that type is written; 0: it is none. */
static uint64_t shape_hash(struct traced *t, struct type type)
{
    const struct plan *plan = t->side->plan;
    uint64_t *hash = &t->lineage.shapes[type_is_nested(type) ? type.precision : 0];
    if (*hash == 0 && type_is_nested(type) && plan->rules >= SQL_RULES_2) {
        const struct json_shape *shape = &plan->shapes[type.precision];
        *hash = lineage_mix_type(shape->is_object, shape->key);
        *hash = lineage_mix_type(*hash + shape_hash(t, shape->element), shape->element);
        for (const struct definition *field = shape->fields; field; field = field->next) {
            *hash = lineage_mix_text(*hash + shape_hash(t, field->type), field->spelling);
            *hash = lineage_mix_type(*hash, field->type);
        }
    }
    return *hash;
}

/* `format` is NULL for a reference table, whose columns are known by their names. */
static struct row_lineage source_rows(struct traced *t, uint64_t hash,
                                      const struct record_format *format,
                                      const struct record_column *columns, size_t count)
{
    struct row_lineage rows = {.hash = hash, .maker = hash};
    rows.columns = arena_take(t->lineage.arena, (COLUMN_FIRST + count) * sizeof(*rows.columns));
    for (; rows.columns && rows.count < COLUMN_FIRST + count; rows.count++) {
        uint64_t own = rows.count, shape = 0;
        bool is_unread = false, is_absent = false;
        if (rows.count >= COLUMN_FIRST) {
            const struct record_column *c = &columns[rows.count - COLUMN_FIRST];
            if (c->part != PART_VALUE) {
                own = lineage_mix_text(c->part, c->part_name);
            } else if (!format || format->kind != RECORD_CSV) {
                own = lineage_mix_text(0, format && c->path.size > 0 ? c->path : c->name);
            } else if (format->has_header) { /* by name, but by position if the header lacks it */
                own = lineage_mix_text(own, c->name);
            }
            own = lineage_mix_type(own, c->type);
            shape = shape_hash(t, c->type);
            is_unread = c->is_unused;
            is_absent = column_is_skipped(c);
        }
        rows.columns[rows.count] = (struct column_lineage){.hash = own,
                                                           .shape = shape,
                                                           .is_from_table = !format,
                                                           .is_unread = is_unread,
                                                           .is_absent = is_absent};
    }
    return rows;
}

/* Its index in the plan; else the number of tables. */
static size_t find_table(const struct plan *plan, struct bytes name)
{
    size_t i = 0;
    while (i < plan->table_count && !bytes_equal(plan->tables[i].name, name)) {
        i++;
    }
    return i;
}

/* A reference table is the old one of its name, or else a renamed one with its path or contents. */
static uint64_t table_identity(const struct traced *t, size_t index)
{
    const struct plan *old = t->diff->before.plan, *plan = t->side->plan;
    size_t found = find_table(old, plan->tables[index].name);
    for (size_t i = 0; found == old->table_count && i < old->table_count; i++) {
        if (find_table(plan, old->tables[i].name) == plan->table_count &&
            (bytes_equal(old->tables[i].file, plan->tables[index].file) ||
             t->diff->before.tables[i] == t->side->tables[index])) {
            found = i;
        }
    }
    return found;
}

static void trace_sources(struct traced *t)
{
    const struct plan *plan = t->side->plan;
    for (size_t i = 0; i < plan->input_count; i++) {
        const struct plan_input *input = &plan->inputs[i];
        const struct plan_stream *stream = &plan->streams[input->stream];
        const struct record_format *format = &input->format;
        uint64_t hash = lineage_mix_text(record_format_number(format), input->source);
        hash = lineage_mix_text(lineage_mix_text(hash, format->row_path), format->delimiter);
        lineage_of(t, stream->op)->in[0] =
            source_rows(t, lineage_mix_text(hash, format->row_delimiter), format, stream->columns,
                        stream->count);
        lineage_of(t, stream->op)->in[0].is_partial = t->side->expired >> i & 1;
    }
    for (size_t i = 0; i < plan->table_count; i++) {
        const struct plan_table *table = &plan->tables[i];
        t->lineage.tables[i] = (struct table_lineage){
            table->rows, source_rows(t, table_identity(t, i), NULL, table->columns, table->count)};
        t->lineage.tables[i].rows.tables = t->side->tables[i];
    }
    for (size_t i = 0; i < plan->stream_count; i++) {
        const struct plan_stream *stream = &plan->streams[i];
        if (stream->kind == STREAM_ERRORS) {
            lineage_of(t, stream->op)->in[0] =
                source_rows(t, 1, &(struct record_format){0}, stream->columns, stream->count);
            lineage_of(t, stream->op)->in[0].is_partial = t->side->expired != 0;
        }
    }
}

static void trace_outputs(struct traced *t)
{
    const struct plan *plan = t->side->plan;
    for (size_t i = 0; i < plan->output_count; i++) {
        const struct plan_stream *stream = &plan->streams[plan->outputs[i].stream];
        const struct row_lineage *rows = &lineage_of(t, stream->op)->out;
        t->outputs[i] = rows->hash;
        for (size_t k = 0; k < stream->count; k++) {
            t->outputs[i] = lineage_mix_text(t->outputs[i] + lineage_read(rows, COLUMN_FIRST + k),
                                             stream->columns[k].name);
        }
    }
}

static void count_writer(struct op *reader, void *context)
{
    ((struct traced *)context)->waits[reader->number]++;
}

static void on_writer_traced(struct op *reader, void *context)
{
    struct traced *t = context;
    if (--t->waits[reader->number] == 0) {
        t->order[t->count++] = reader;
    }
}

static bool trace(struct traced *t, struct diff_side *side, struct plan_diff *diff,
                  bool counts_delays)
{
    struct arena *arena = &diff->arena;
    const struct plan *plan = side->plan;
    size_t count = plan->operator_count;
    *t = (struct traced){.side = side,
                         .diff = diff,
                         .lineage = {.arena = arena,
                                     .clock_resets = plan->flow.clock_resets,
                                     .counts_delays = counts_delays}};
    side->lineages = t->lineage.operators = arena_take(arena, count * sizeof(struct lineage));
    t->lineage.tables = arena_take(arena, PLAN_INPUTS_MAX * sizeof(struct table_lineage));
    t->order = arena_take(arena, count * sizeof(struct op *));
    t->waits = arena_take(arena, count * sizeof(size_t));
    side->operators = arena_take(arena, count * sizeof(struct op_diff));
    if (arena->failed) {
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        side->operators[i] = (struct op_diff){.op = plan->operators[i], .reach_ms = REACH_NONE};
        t->waits[i] = 1;
    }
    for (size_t i = 0; i < count; i++) {
        operator_each_reader(plan->operators[i], count_writer, t);
    }
    for (size_t i = 0; i < count; i++) {
        on_writer_traced(plan->operators[i], t);
    }
    for (size_t i = 0; i < SQL_SHAPES_MAX; i++) {
        (void)shape_hash(t, type_json((uint8_t)i));
    }
    trace_sources(t);
    for (size_t i = 0; i < t->count; i++) {
        lineage_trace(&t->lineage, t->order[i]);
        operator_each_reader(t->order[i], on_writer_traced, t);
    }
    trace_outputs(t);
    return !arena->failed;
}

/* ---- matching ---- */

static bool is_stored_alike(const struct stored_rows *from, size_t i, const struct stored_rows *to,
                            size_t k)
{
    const struct stored_column *a = &from->columns[i], *b = &to->columns[k];
    return (!b->is_read ||
            (a->is_read && a->value.hash == b->value.hash && a->value.shape == b->value.shape)) &&
           lineage_mix_type(0, from->types[i]) == lineage_mix_type(0, to->types[k]);
}

static bool do_rows_fit(const struct lineage *from, const struct lineage *to)
{
    bool fit = true;
    for (size_t side = 0; fit && side < WATERMARK_SIDES_MAX; side++) {
        fit = from->stored[side].width == to->stored[side].width;
        for (size_t i = 0; fit && i < to->stored[side].width; i++) {
            fit = is_stored_alike(&from->stored[side], i, &to->stored[side], i);
        }
    }
    return fit;
}

/* False: a column that is read was not stored. */
static bool find_places(struct arena *arena, struct recoding *r)
{
    r->places = arena_take(arena, (r->to->width + 1) * sizeof(size_t));
    r->cells = arena_take(arena, (r->from->width + 1) * sizeof(struct bytes));
    for (size_t k = 0; !arena->failed && k < r->to->width; k++) {
        r->places[k] = SIZE_MAX;
        for (size_t i = 0; r->to->columns[k].is_read && r->places[k] == SIZE_MAX; i++) {
            if (i == r->from->width) {
                return false;
            }
            r->places[k] = is_stored_alike(r->from, i, r->to, k) ? i : SIZE_MAX;
        }
    }
    return !arena->failed;
}

static const struct recoding *find_recoding(struct arena *arena, const struct lineage *from,
                                            const struct lineage *to)
{
    struct recoding *sides = arena_take(arena, WATERMARK_SIDES_MAX * sizeof(*sides));
    for (size_t i = 0; sides && i < WATERMARK_SIDES_MAX; i++) {
        sides[i] = (struct recoding){.from = &from->stored[i], .to = &to->stored[i]};
        bool has_no_reader = from->stored[i].width > 0 && to->stored[i].width == 0;
        if (has_no_reader || !find_places(arena, &sides[i])) {
            return NULL;
        }
    }
    return sides;
}

/* Operators of one lineage can differ by their TTLs and their past, so the best matches come first. */
static const struct likeness {
    bool is_same_pump, has_same_ttls, may_copy;
} likenesses[] = {{.is_same_pump = true, .has_same_ttls = true},
                  {.is_same_pump = true},
                  {.has_same_ttls = true},
                  {0},
                  {.has_same_ttls = true, .may_copy = true}};
enum { LIKENESSES = sizeof(likenesses) / sizeof(likenesses[0]) };

/* Several operators may copy one state, unless it may be recoded. */
static void match(const struct traced *before, const struct traced *after, struct op *op,
                  struct likeness wanted)
{
    struct op_diff *own = diff_of(after, op);
    const struct lineage *to = lineage_of(after, op);
    /* An old client's update goes back to older rules, whose windows cannot read newer state. */
    if (after->side->plan->rules == SQL_RULES_1 && before->side->plan->rules != SQL_RULES_1 &&
        (op->own_time || !op->expiries)) {
        return;
    }
    for (size_t i = 0; !own->other && i < before->count; i++) {
        struct op_diff *old = diff_of(before, before->order[i]);
        const struct lineage *from = lineage_of(before, old->op);
        if (from->state != to->state || !has_state(old->op) ||
            (old->other && (!wanted.may_copy || op->kind->recode)) ||
            (wanted.has_same_ttls && from->out.ttls != to->out.ttls) ||
            (wanted.is_same_pump && strcmp(old->op->pump, op->pump) != 0)) {
            continue;
        }
        bool fits = do_rows_fit(from, to);
        if (!fits && op->kind->recode) {
            own->recoding = find_recoding(after->lineage.arena, from, to);
        }
        if (fits || own->recoding) {
            own->other = old->op;
            own->has_new_table = from->out.tables != to->out.tables;
            old->other = op;
        }
    }
}

/* Returns whether the watermark and all operators behind it keep their state. */
static bool match_all(const struct traced *before, const struct traced *after)
{
    bool keeps_all = true;
    for (size_t i = 0; i < LIKENESSES * after->count; i++) {
        struct op *op = after->order[i % after->count];
        if (has_state(op) && !after->diff->must_rebuild[op->number]) {
            match(before, after, op, likenesses[i / after->count]);
            keeps_all &= i < (LIKENESSES - 1) * after->count || diff_of(after, op)->other ||
                         !(op->own_time || op->sets_time);
        }
    }
    return keeps_all;
}

/* The `states` of a new stream's rows, as the old plan would have them. */
static uint64_t former_states(const struct traced *before, const struct traced *after,
                              const struct op *stream)
{
    const uint64_t states = lineage_of(after, stream)->out.states;
    for (size_t i = 0; i < after->count; i++) {
        const struct op_diff *own = diff_of(after, after->order[i]);
        if (own->is_carried && lineage_of(after, own->op)->out.states == states) {
            return lineage_of(before, own->other)->out.states;
        }
    }
    return states;
}

static void match_streams(struct plan_diff *diff, const struct traced *before,
                          const struct traced *after)
{
    const struct plan *old = diff->before.plan, *plan = diff->after.plan;
    for (size_t i = 0; i < plan->stream_count; i++) {
        diff->streams[i] = SIZE_MAX;
        bool may_keep = diff->kept > 0 && !diff->must_rebuild[plan->streams[i].op->number];
        const uint64_t states = former_states(before, after, plan->streams[i].op);
        for (size_t k = 0; may_keep && k < old->stream_count; k++) {
            if (bytes_equal(old->streams[k].name, plan->streams[i].name) &&
                lineage_of(before, old->streams[k].op)->out.states == states) {
                diff->streams[i] = k;
            }
        }
    }
    for (size_t i = 0; i < plan->output_count; i++) {
        const struct plan_stream *stream = &plan->streams[plan->outputs[i].stream];
        bool existed = false, is_same = false;
        for (size_t k = 0; k < old->output_count; k++) {
            bool has_target = bytes_equal(old->outputs[k].target, plan->outputs[i].target);
            existed |= has_target;
            is_same |= has_target && before->outputs[k] == after->outputs[i];
        }
        if ((!is_same || diff->must_rebuild[stream->op->number]) &&
            (stream->upsert || (stream->is_updating && existed && plan->rules >= SQL_RULES_2))) {
            diff->restated |= 1U << i;
            diff_of(after, stream->op)->restates = true;
        }
    }
}

/* ---- consequences ---- */

struct edge_walk {
    const struct traced *traced;
    struct op_diff *writer;
};

static void take_needs(struct op *reader, void *context)
{
    const struct edge_walk *walk = context;
    const struct op_diff *next = diff_of(walk->traced, reader);
    walk->writer->refeeds |= has_state(reader) ? !next->other : next->refeeds;
    walk->writer->restates |= !has_state(reader) && next->restates;
}

static void find_restatements(const struct traced *t)
{
    for (size_t i = t->count; i-- > 0;) {
        operator_each_reader(t->order[i], take_needs,
                             &(struct edge_walk){t, diff_of(t, t->order[i])});
    }
    for (size_t i = 0; i < t->side->plan->stream_count; i++) {
        const struct op *upsert = t->side->plan->streams[i].upsert;
        if (upsert) { /* new readers of such an output get its rows when it writes them again */
            diff_of(t, upsert)->restates |= diff_of(t, upsert)->refeeds;
        }
    }
    for (size_t i = 0; i < t->count; i++) {
        struct op_diff *own = diff_of(t, t->order[i]);
        own->refeeds &= op_diff_continues(own) && lineage_of(t, own->op)->retracts;
        own->restates &= lineage_of(t, own->op)->updates;
    }
}

/* Such a table of the old plan does not lengthen the reach of what follows it into the joined stream. For the
 * table's own records, see op_diff.joined_inputs. */
static bool passes_on_table(const struct traced *t, const struct op_diff *own)
{
    return t->side == &t->diff->before && (own->op->held || own->op->table) &&
           op_diff_continues(own);
}

static void pass_reach(struct op *reader, unsigned side, void *context)
{
    const struct edge_walk *walk = context;
    struct op_diff *next = diff_of(walk->traced, reader);
    next->sources |= walk->writer->sources;
    if (operator_is_temporal(reader) && side == TEMPORAL_TABLE) {
        next->joined_inputs |= walk->writer->sources;
    }
    if (op_diff_continues(walk->writer) && lineage_of(walk->traced, walk->writer->op)->retracts) {
        return; /* its current rows rebuild the reader */
    }
    const bool fills_table = reader->held && side == lineage_of(walk->traced, reader)->held.side;
    const bool is_inherited = fills_table && passes_on_table(walk->traced, next);
    const int64_t reach_ms = is_inherited ? 0 : walk->writer->reach_ms;
    next->reach_ms = reach_ms > next->reach_ms ? reach_ms : next->reach_ms;
    next->inputs |= walk->writer->inputs;
    next->joined_inputs |= walk->writer->joined_inputs;
    next->may_be_older |= !is_inherited && walk->writer->may_be_older;
    next->table_inputs |= fills_table ? walk->writer->inputs : 0;
}

/* How far back the records go that an operator adds to its input's. */
static int64_t own_reach(const struct traced *t, const struct op_diff *own)
{
    struct op *op = own->op;
    if (passes_on_table(t, own)) {
        return 0;
    }
    if (op->expiries || operator_is_endless(op)) {
        return TIME_NEVER;
    }
    return stagger_length(op) > 0 ? stagger_length(op) : operator_reach(op, 0);
}

static void find_reaches(const struct traced *t)
{
    const struct plan *plan = t->side->plan;
    for (size_t i = 0; i < plan->stream_count; i++) {
        struct op_diff *own = diff_of(t, plan->streams[i].op);
        for (size_t k = 0; k < plan->input_count; k++) {
            if (plan->inputs[k].stream == i || plan->streams[i].kind == STREAM_ERRORS) {
                own->sources = own->inputs |= 1U << k;
                own->reach_ms = 0;
            }
        }
    }
    for (size_t i = 0; i < t->count; i++) {
        struct op *op = t->order[i];
        struct op_diff *own = diff_of(t, op);
        if (own->reach_ms != REACH_NONE &&
            __builtin_add_overflow(own->reach_ms, own_reach(t, own), &own->reach_ms)) {
            own->reach_ms = TIME_NEVER;
        }
        own->may_be_older |= op->is_open_ended && !operator_is_endless(op);
        operator_each_edge(op, pass_reach, &(struct edge_walk){t, own});
    }
}

/* One that inherits rows and rereads the input counts both ways. */
static size_t count_states(const struct diff_side *side, bool is_kept)
{
    size_t count = 0;
    for (size_t i = 0; i < side->plan->operator_count; i++) {
        const struct op_diff *own = &side->operators[i];
        count += has_state(own->op) && (op_diff_continues(own) == is_kept || own->rereads);
    }
    return count;
}

/* With other delays, a watermark has released other rows. So its state and that of the operators behind
 * it are all kept, or else, by the second round, all rebuilt. */
bool plan_diff(struct plan_diff *diff, bool may_keep)
{
    struct traced before, after;
    for (int round = 0; round < 2; round++) {
        if (!trace(&before, &diff->before, diff, round > 0) ||
            !trace(&after, &diff->after, diff, round > 0)) {
            return false;
        }
        if (!may_keep || match_all(&before, &after)) {
            break;
        }
    }
    if (may_keep) {
        plan_diff_find_heirs(diff);
    }
    const size_t carried = may_keep ? plan_diff_carry(diff) : 0;
    diff->kept = count_states(&diff->after, true);
    diff->rebuilt = count_states(&diff->after, false);
    diff->dropped = count_states(&diff->before, false) + carried;
    match_streams(diff, &before, &after);
    find_restatements(&after);
    find_reaches(&before);
    find_reaches(&after);
    return !diff->arena.failed;
}

bool plan_diff_needs_all_input(const struct plan_diff *diff, bool writes)
{
    bool needs = false;
    for (size_t i = 0; diff->after.operators && i < diff->after.plan->operator_count; i++) {
        const struct op_diff *own = &diff->after.operators[i];
        needs |= own->reach_ms == TIME_NEVER && has_state(own->op) &&
                 (writes || own->rereads || !op_diff_continues(own));
    }
    return needs;
}

void op_diff_convert(const struct op_diff *own)
{
    if (own->other && own->recoding) {
        own->other->kind->recode(own->other, own->recoding);
    } else if (own->other && own->places) {
        own->other->kind->carry(own->other, own->op, own->places);
    }
}

void plan_diff_isolate(const struct plan_diff *diff)
{
    const struct plan *plan = diff->after.plan;
    for (size_t i = 0; i < plan->operator_count; i++) {
        /* A join's table takes the same row twice, and what follows the join needs the history. */
        const struct op *reader = operator_next_with_state(plan->operators[i]);
        if (diff->after.operators[i].refeeds &&
            !(plan->operators[i]->table && reader && reader->held)) {
            plan->operators[i]->next = NULL;
        }
    }
    for (size_t i = 0; i < plan->stream_count; i++) {
        struct op *upsert = plan->streams[i].upsert;
        if (upsert && diff->after.operators[upsert->number].restates) {
            upsert->next = NULL;
        }
        if (diff->streams[i] != SIZE_MAX) {
            stream_op_export(plan->streams[i].op, SIZE_MAX);
        }
    }
}
