#include "lib/sql/operator/lineage.h"

#include "base/hash.h"
#include "base/minmax.h"
#include "lib/sql/operator/arrays.h"
#include "lib/sql/operator/expiry.h"
#include "lib/sql/operator/table.h"

/* ---- hashes ---- */

uint64_t lineage_mix(uint64_t hash, uint64_t number)
{
    return hash_end(hash_word(hash_word(hash_begin(), hash), number));
}

uint64_t lineage_mix_text(uint64_t hash, struct bytes text)
{
    return lineage_mix(hash, hash_name(text));
}

uint64_t lineage_mix_type(uint64_t hash, struct type type)
{
    enum type_kind kind = type_is_integer(type) ? TYPE_BIGINT
                          : type_is_text(type)  ? TYPE_VARCHAR
                                                : type.kind;
    return lineage_mix(lineage_mix(hash, kind), 2U * type.scale + type_is_json(type));
}

static struct column_lineage column_at(const struct row_lineage *rows, size_t i)
{
    if (i < rows->count) {
        return rows->columns[i];
    }
    i -= rows->count;
    return (struct column_lineage){.hash = lineage_mix(rows->maker, i),
                                   .key = i < rows->key_width ? lineage_mix(rows->window, i) : 0};
}

uint64_t lineage_read(const struct row_lineage *rows, size_t column)
{
    const struct column_lineage value = column_at(rows, column);
    for (struct stored_column *at = value.stored; at && !at->is_read; at = at->value.stored) {
        at->is_read = true;
    }
    return value.hash + value.shape;
}

/* Without its arguments. */
static uint64_t call_hash(const struct expression *e)
{
    uint64_t hash = lineage_mix((uintptr_t)e->run, (uintptr_t)e->scalar);
    hash = lineage_mix_type(lineage_mix(hash, (uint64_t)e->parameter), e->type);
    if (expression_converts(e) && !type_is_json(e->type)) {
        const struct type from = e->arguments[0]->type;
        hash = lineage_mix(hash + e->type.kind, (uint64_t)e->type.length << 8 | e->type.precision);
        hash += type_is_double(from) && type_is_integer(e->type) ? from.length : 0;
    } else if (e->argument_count == 0 && !e->own.nulls[0]) {
        const union cell value = e->own.cells[0];
        hash = type_has_bytes(e->type) ? lineage_mix_text(hash, value.text)
                                       : lineage_mix(hash, (uint64_t)value.integer);
        hash += e->type.kind == TYPE_NUMBER ? (uint64_t)value.exact.rest : 0;
    }
    return hash;
}

/* Whether it takes a nested argument as a whole. */
static bool reads_shape(const struct expression *e)
{
    return expression_converts(e) || e->scalar == scalar_nested_convert || e->run == run_compare ||
           e->run == run_distinct;
}

static struct column_lineage evaluate(const struct lineage *l, const struct row_lineage *rows,
                                      const struct expression *e)
{
    if (!e) {
        return (struct column_lineage){0};
    }
    if (!e->run) {
        struct column_lineage value = column_at(rows, e->index);
        value.hash = lineage_read(rows, e->index);
        return value;
    }
    struct column_lineage value = {.hash = call_hash(e), .is_literal = true};
    uint64_t key = value.hash;
    value.hash += type_is_nested(e->type) ? l->plan->shapes[e->type.precision] : 0;
    for (size_t i = 0; i < e->argument_count; i++) {
        const struct column_lineage argument = evaluate(l, rows, e->arguments[i]);
        value.hash = lineage_mix(value.hash, argument.hash - (reads_shape(e) ? 0 : argument.shape));
        value.is_from_table |= argument.is_from_table;
        value.is_literal &= argument.is_literal;
        value.is_tag |= argument.is_tag;
        value.key += argument.key;
        key = lineage_mix(key, argument.is_literal ? argument.hash : argument.key);
    }
    value.key = value.key == 0 || e->run == run_and ? value.key : key;
    return value;
}

/* ---- signatures ---- */

static void sign(struct lineage *l, uint64_t hash)
{
    l->signature = lineage_mix(l->signature, hash);
    l->own = lineage_mix(l->own, hash);
}

void lineage_number(struct lineage *l, int64_t number)
{
    sign(l, (uint64_t)number);
}

void lineage_delay(struct lineage *l, int64_t number)
{
    lineage_number(l, l->plan->counts_delays ? number : 0);
}

void lineage_columns(struct lineage *l, const size_t *places, size_t count)
{
    sign(l, count);
    for (size_t i = 0; i < count; i++) {
        sign(l, lineage_read(&l->in[0], places ? places[i] : i));
    }
}

void lineage_expressions(struct lineage *l, unsigned side, struct expression *const *list,
                         size_t count)
{
    sign(l, count);
    for (size_t i = 0; i < count; i++) {
        sign(l, evaluate(l, &l->in[side], list[i]).hash);
    }
}

void lineage_clock(struct lineage *l, unsigned side, const struct expression *time)
{
    const struct column_lineage value = evaluate(l, &l->in[side], time);
    l->times[side] =
        value.hash + l->plan->clock_resets + (value.is_from_table ? l->in[side].tables : 0);
    sign(l, l->times[side]);
}

void lineage_terms(struct lineage *l, const struct terms *terms)
{
    for (size_t i = 0; i < terms->count; i++) {
        l->terms = lineage_mix(l->terms, evaluate(l, &l->in[0], terms->list[i]).hash);
    }
    sign(l, l->terms);
    for (size_t i = 0; terms->kinds && i < terms->count; i++) {
        sign(l, terms->kinds[i]);
    }
    sign(l, 2U * terms->keeps_time + terms->includes_end);
}

void lineage_sort_terms(struct lineage *l, const struct sort_term *terms, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        lineage_expressions(l, 0, &terms[i].value, 1);
        sign(l, 2U * terms[i].is_null_least + terms[i].descending);
    }
}

void lineage_aggregates(struct lineage *l, const struct aggregate *aggregates, size_t count)
{
    l->aggregates = arena_take(l->plan->arena, (count + 1) * sizeof(*l->aggregates));
    l->aggregate_count = l->aggregates ? count : 0;
    for (size_t i = 0; i < l->aggregate_count; i++) {
        const struct aggregate *a = &aggregates[i];
        uint64_t hash =
            lineage_mix_text(4U * a->kind + 2U * a->distinct + a->ignores_nulls, a->separator);
        hash = lineage_mix(hash, evaluate(l, &l->in[0], a->argument).hash);
        hash = lineage_mix(hash, evaluate(l, &l->in[0], a->otherwise).hash);
        hash = lineage_mix(hash, lineage_mix_type((uint64_t)a->parameter, a->type));
        l->aggregates[i] = lineage_mix(hash, (uint64_t)(union cell){.number = a->fraction}.integer);
        sign(l, l->aggregates[i]);
    }
}

void lineage_condition(struct lineage *l, const struct expression *condition)
{
    sign(l, evaluate(l, &l->out, condition).hash);
}

void lineage_store(struct lineage *l, unsigned side, const struct type *types, size_t width)
{
    struct stored_column *stored = arena_take(l->plan->arena, width * sizeof(*stored));
    struct column_lineage *columns = arena_take(l->plan->arena, width * sizeof(*columns));
    if (!stored || !columns) {
        return;
    }
    for (size_t i = 0; i < width; i++) {
        columns[i] = stored[i].value = column_at(&l->in[side], i);
        columns[i].stored = &stored[i];
    }
    l->in[side].columns = columns;
    l->in[side].count = width;
    l->stored[side] = (struct stored_rows){types, stored, width};
    (void)lineage_read(&l->in[side], COLUMN_TIME);
    (void)lineage_read(&l->in[side], COLUMN_KEY);
}

void lineage_hold(struct lineage *l, unsigned side, const struct table_options *table)
{
    const struct row_lineage *in = &l->in[side];
    struct held_lineage *held = &l->held;
    *held = (struct held_lineage){
        .identity = in->hash + (table->deletion ? lineage_read(in, table->deletion) : 0),
        .time = table->time ? lineage_mix(1, lineage_read(in, table->time->index)) : 0,
        .time_column = table->time ? table->time->index : COLUMN_TIME,
        .columns = arena_take(l->plan->arena, table->width * sizeof(*held->columns)),
        .side = side};
    for (size_t i = 0; i < table->key_count; i++) {
        held->identity = lineage_mix(held->identity, evaluate(l, in, table->keys[i]).hash);
    }
    for (; held->columns && held->width < table->width; held->width++) {
        struct column_lineage column = column_at(in, held->width);
        column.hash = lineage_mix_type(column.hash + column.shape, table->types[held->width]);
        held->columns[held->width] = column;
        held->all_columns = lineage_mix(held->all_columns, column.hash + column.is_absent);
    }
}

/* ---- columns ---- */

static void emit(struct lineage *l, struct column_lineage column)
{
    struct row_lineage *out = &l->out;
    if (out->count == l->capacity) {
        size_t capacity = 2 * l->capacity + 8;
        struct column_lineage *columns = arena_take(l->plan->arena, capacity * sizeof(*columns));
        if (!columns) {
            return;
        }
        for (size_t i = 0; i < out->count; i++) {
            columns[i] = out->columns[i];
        }
        out->columns = columns;
        l->capacity = capacity;
    }
    out->columns[out->count++] = column;
}

/* `source` tells the two sides of a self-join apart. */
static void emit_all(struct lineage *l, const struct row_lineage *rows, size_t width,
                     uint64_t source)
{
    for (size_t i = 0; i < width; i++) {
        struct column_lineage column = column_at(rows, i);
        column.hash = source != 0 ? lineage_mix(column.hash, source) : column.hash;
        emit(l, column);
    }
}

void lineage_pass(struct lineage *l, unsigned side, size_t width)
{
    emit_all(l, &l->in[side], width, l->out.count > 0 ? l->in[0].hash + side : 0);
}

void lineage_compute(struct lineage *l, const struct expression *e)
{
    emit(l, e->run ? evaluate(l, &l->in[0], e) : column_at(&l->in[0], e->index));
}

void lineage_pass_table(struct lineage *l, const struct reference *table)
{
    const struct table_lineage *found = l->plan->tables;
    while (found->reference != table) {
        found++;
    }
    emit_all(l, &found->rows, found->rows.count, l->in[0].hash);
    sign(l, found->rows.hash);
    l->out.tables += found->rows.tables;
    /* A retraction must find the partners that its row has found. */
    sign(l, l->out.has_retractions ? found->rows.tables : 0);
}

void lineage_mark_keys(struct lineage *l, size_t results, int64_t length_ms)
{
    l->out.key_width = results;
    l->out.window = lineage_mix(l->terms, (uint64_t)length_ms);
    for (size_t i = 0; i < l->out.count; i++) {
        l->out.columns[i].key = lineage_mix(l->out.window, l->out.columns[i].hash);
    }
}

/* ---- the graph ---- */

/* Parts that have the same rows are numbered. Else they could exchange the values of a column. */
static uint64_t part_hash(const struct union_part *part)
{
    uint64_t hash = part->hash;
    for (const struct union_part *other = part->next; other; other = other->next) {
        hash += other->hash == part->hash;
    }
    return hash;
}

static uint64_t tag_of(struct column_lineage column)
{
    return column.is_literal ? column.hash : column.is_tag ? column.key : 0;
}

/* A union, whose hashes do not depend on the order of parts with different rows. */
static void add_rows(struct arena *arena, struct row_lineage *to, const struct row_lineage *rows)
{
    if (to->hash == 0) {
        *to = *rows;
        to->parts = NULL;
        return;
    }
    size_t count = max_u64(to->count, rows->count);
    struct column_lineage *columns = arena_take(arena, (count + 1) * sizeof(*columns));
    struct union_part *parts = arena_take(arena, 2 * sizeof(*parts));
    if (!columns || !parts) {
        return;
    }
    parts[1] = (struct union_part){NULL, to->hash, to->selection};
    parts[0] = (struct union_part){to->parts ? to->parts : &parts[1], rows->hash, rows->selection};
    uint64_t part = part_hash(parts);
    for (size_t i = 0; i < count; i++) {
        uint64_t others = lineage_read(to, i);
        columns[i].hash = (to->parts ? others : lineage_mix(to->hash, others)) +
                          lineage_mix(part, lineage_read(rows, i));
        const struct column_lineage a = column_at(to, i), b = column_at(rows, i);
        columns[i].key = tag_of(a) + tag_of(b);
        columns[i].is_tag = columns[i].key != 0;
        columns[i].is_from_table = a.is_from_table || b.is_from_table;
    }
    *to = (struct row_lineage){.hash = to->hash + rows->hash,
                               .states = to->states + rows->states,
                               .tables = to->tables + rows->tables,
                               .ttls = to->ttls + rows->ttls,
                               .selection.source = to->hash + rows->hash,
                               .parts = parts,
                               .has_retractions = to->has_retractions || rows->has_retractions,
                               .is_partial = to->is_partial || rows->is_partial,
                               .columns = columns,
                               .count = count};
}

void lineage_forward(struct lineage *l, unsigned side, struct op *reader, unsigned reader_side)
{
    struct row_lineage rows = l->in[side];
    rows.hash = rows.states = lineage_mix(l->signature, side);
    rows.selection = (struct selection){.source = rows.hash};
    add_rows(l->plan->arena, &l->plan->operators[reader->number].in[reader_side], &rows);
    l->has_forwarded = true;
}

static void on_reader(struct op *reader, unsigned side, void *context)
{
    const struct lineage *l = context;
    add_rows(l->plan->arena, &l->plan->operators[reader->number].in[side], &l->out);
}

static uint64_t sum_conditions(const struct lineage *l, const struct expression *e)
{
    if (e->run != run_and) {
        return lineage_mix(evaluate(l, &l->in[0], e).hash, 1);
    }
    uint64_t sum = 0;
    for (size_t i = 0; i < e->argument_count; i++) {
        sum += sum_conditions(l, e->arguments[i]);
    }
    return sum;
}

/* Only projections and windows cover exactly the records that reach them. */
static struct selection selection_after(const struct lineage *l)
{
    const struct selection in = l->in[0].selection;
    if (l->out.key_width > 0) {
        return (struct selection){lineage_mix(in.source, l->out.window), in.conditions};
    }
    return l->signature == l->in[0].hash ? in : (struct selection){.source = l->signature};
}

void lineage_trace(const struct lineage_plan *plan, struct op *op)
{
    struct lineage *l = &plan->operators[op->number];
    bool has_state = !op->kind->takes_any_order;
    l->plan = plan;
    if (l->in[0].selection.source == 0) { /* an input */
        l->in[0].selection.source = l->in[0].hash;
    }
    if (op->where) {
        l->in[0].selection.conditions += sum_conditions(l, op->where);
        l->filter = evaluate(l, &l->in[0], op->where);
        l->in[0].hash = lineage_mix(l->in[0].hash, l->filter.hash);
    }
    l->signature = l->in[0].hash;
    l->out = (struct row_lineage){.states = l->in[0].states,
                                  .has_retractions = l->in[0].has_retractions};
    for (const struct row_lineage *in = l->in; in < l->in + WATERMARK_SIDES_MAX; in++) {
        l->out.tables += in->tables;
        l->out.ttls += in->ttls;
        l->out.is_partial |= in->is_partial;
        if (has_state) {
            sign(l,
                 lineage_mix_text(in->hash + in->has_retractions, bytes_of_string(op->kind->name)));
        }
    }
    for (const struct expiry *expiry = op->expiries; expiry; expiry = expiry->next) {
        l->out.ttls = lineage_mix(l->out.ttls, (uint64_t)expiry->ttl_ms);
    }
    l->own = 0;
    if (op->kind->describe) {
        op->kind->describe(op, l);
    } else {
        sign(l, (uintptr_t)op);
    }
    l->state = l->state != 0 ? l->state : l->signature;
    l->out.hash = l->out.maker = l->signature;
    l->out.selection = selection_after(l);
    if (l->is_transparent) {
        l->out = l->in[0];
    } else if (has_state) {
        l->out.states = l->signature;
        l->out.has_retractions = l->retracts;
    }
    if (!l->has_forwarded) {
        operator_each_edge(op, on_reader, l);
    }
}

void row_recode(struct encoder *out, struct bytes row, const struct recoding *recoding)
{
    struct reader in = reader_of(row);
    for (size_t i = 0; i < recoding->from->width; i++) {
        struct bytes rest = in.rest;
        (void)cell_decode(&in, recoding->from->types[i], &(union cell){0});
        recoding->cells[i] = bytes_of(rest.data, rest.size - in.rest.size);
    }
    for (size_t i = 0; i < recoding->to->width; i++) {
        if (recoding->places[i] != SIZE_MAX) {
            raw_encode(out, recoding->cells[recoding->places[i]]);
        } else {
            cell_encode(out, recoding->to->types[i], (union cell){0}, true);
        }
    }
}
