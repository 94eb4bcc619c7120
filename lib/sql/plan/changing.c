/* Tables that change: relations in which a row replaces the earlier one of its key. */
#include <stdio.h>

#include "lib/sql/operator/table.h"
#include "lib/sql/operator/temporal.h"
#include "lib/sql/plan/final.h"

/* ---- PRIMARY KEY ---- */

/* NULL: an error was added. */
static struct visible *read_column(struct planner *planner, struct relation *rows,
                                   const struct node *name)
{
    const struct binder binder = {.planner = planner, .relation = rows};
    const struct visible *column = name_resolve(&binder, name, false);
    if (!column) {
        return NULL;
    }
    column_note_read(planner, column);
    return &rows->columns[column - rows->columns];
}

static struct node *made_name(struct planner *planner, struct place place, const char *name)
{
    return made_node(
        planner, (struct node){.kind = NODE_NAME, .place = place, .name = bytes_of_string(name)});
}

static struct node *made_deletion(struct planner *planner, struct place place,
                                  const struct relation *rows)
{
    size_t i = 0;
    while (rows->columns[i].index != rows->retraction) {
        i++;
    }
    return made_column(planner, place, rows, i);
}

/* The first column called DELETED_FIELD from `at` on. At least rows->count: there is none. */
static size_t next_deletion_column(const struct relation *rows, size_t at)
{
    while (at < rows->count &&
           !is_same_in_any_case(rows->columns[at].name, bytes_of_string(DELETED_FIELD))) {
        at++;
    }
    return at;
}

/* The last column, which was just added, gives its values to column `at`. */
static void replace_by_last(struct relation *rows, size_t at)
{
    rows->count--;
    rows->columns[at].index = rows->columns[rows->count].index;
    rows->columns[at].type = rows->columns[rows->count].type;
}

/* The computed column `at` becomes true also where the record's own `field` is. */
static bool merge_deletions(struct planner *planner, struct place place, struct relation *rows,
                            size_t at, size_t field)
{
    const struct node *yes = rows->columns[at].type.kind == TYPE_BOOLEAN
                                 ? made_literal(planner, place, TYPE_BOOLEAN, 1)
                                 : made_text(planner, place, bytes_of_string("true"));
    const struct node *by_record =
        made_call(planner, place, "CASE", made_column(planner, place, rows, field), yes);
    const struct item item = {.value = made_call(planner, place, "COALESCE", by_record,
                                                 made_column(planner, place, rows, at))};
    if (!relation_extend(planner, rows, &item)) {
        return false;
    }
    replace_by_last(rows, at);
    return true;
}

/* Sets rows.retraction. Text is read as a boolean, as in change_is_deletion(). */
static bool find_deletions(struct planner *planner, const struct statement *table,
                           struct relation *rows)
{
    struct place place = table->name_place;
    size_t at = next_deletion_column(rows, 0), field = next_deletion_column(rows, at + 1);
    bool has_field = field < rows->count && rows->columns[field].type.kind == TYPE_BOOLEAN;
    if (has_field) {
        struct visible *column = &rows->columns[field];
        column_note_read(planner, column);
        column->is_hidden = true;
        column->name.size = column->spelling.size = 0; /* queries mean the computed one */
    }
    if (at == rows->count || !type_marks_deletions(rows->columns[at].type)) {
        if (table->format.is_debezium) {
            plan_error(planner, place, "declare it BOOLEAN or STRING",
                       "the column " DELETED_FIELD " cannot hold Debezium's deletions");
            return false;
        }
        plan_refuse_new(planner, place, "declare it BOOLEAN or STRING",
                        "the column " DELETED_FIELD " of this table deletes no row");
        rows->retraction = has_field ? rows->columns[field].index : rows->retraction;
        return true;
    }
    column_note_read(planner, &rows->columns[at]);
    rows->columns[at].is_hidden = !table->declares_deletion;
    if (has_field && !merge_deletions(planner, place, rows, at, field)) {
        return false;
    }
    if (rows->columns[at].type.kind != TYPE_BOOLEAN) {
        struct node *truth =
            made_call(planner, place, "TRY CAST", made_column(planner, place, rows, at), NULL);
        truth->type = type_of(TYPE_BOOLEAN);
        const struct item item = {.value = truth};
        if (!relation_extend(planner, rows, &item)) {
            return false;
        }
        at = rows->count - 1;
        rows->columns[at].is_hidden = true;
    }
    rows->retraction = rows->columns[at].index;
    return true;
}

/* ksqlDB has the key only in the partition key, and so has a tombstone whose key is plain text. */
static bool fall_back_on_partition_key(struct planner *planner, const struct node *name,
                                       struct relation *rows)
{
    const struct visible *column = read_column(planner, rows, name);
    if (!column) {
        return false;
    }
    size_t at = (size_t)(column - rows->columns);
    struct place place = name->place;
    struct node *key =
        made_call(planner, place, "CAST", made_name(planner, place, "PARTITION_KEY"), NULL);
    key->type = column->type;
    if (!planner->script->is_ksqldb) {
        key = made_call(planner, place, "CASE", made_deletion(planner, place, rows), key);
    }
    const struct item item = {.value = made_call(planner, place, "COALESCE", name, key)};
    if (!relation_extend(planner, rows, &item)) {
        return false;
    }
    project_completes_key(rows->feed, rows->columns[at].index);
    replace_by_last(rows, at);
    return true;
}

/* `select` may be NULL. */
static bool names_deletions(const struct select *select, bool counts_star)
{
    struct bytes name = bytes_of_string(DELETED_FIELD);
    bool names = select && mentions_name(select->where, name);
    for (const struct item *item = select ? select->items : NULL; item; item = item->next) {
        names |=
            (counts_star && item->value->kind == NODE_STAR) || mentions_name(item->value, name);
    }
    return names;
}

/* A query that selects or tests a declared DELETED_FIELD handles the deletions by itself. */
static bool selects_deletions(const struct planner *planner, const struct statement *table)
{
    const struct select *reader = planner->demand.reader;
    return table->declares_deletion && !planner->demand.retractions &&
           names_deletions(reader, names_deletions(planner->outermost, true));
}

static void drop_deleted(struct planner *planner, const struct statement *table,
                         struct relation *rows)
{
    if (rows->retraction && !selects_deletions(planner, table) &&
        relation_extend(planner, rows, NULL)) {
        struct place place = table->name_place;
        const struct node *is_deleted =
            made_call(planner, place, "IS TRUE", made_deletion(planner, place, rows), NULL);
        rows->feed->where = bind_node(&(struct binder){.planner = planner, .relation = rows},
                                      made_call(planner, place, "NOT", is_deleted, NULL));
    }
}

/* Turns the changes into an updating result, or into the final rows. */
static bool keep_latest(struct planner *planner, const struct statement *table,
                        struct relation *rows)
{
    struct arena *arena = &planner->plan->arena;
    struct expression **keys = plan_take(planner, rows->key_count * sizeof(struct expression *));
    struct table_options *held = plan_take(planner, sizeof(*held));
    for (size_t i = 0; i < rows->key_count; i++) {
        const struct visible *column = read_column(planner, rows, table->names.list[i]);
        if (!column || !keys) {
            return false;
        }
        keys[i] = expression_column(arena, column->type, column->index);
    }
    if (planner->is_final) {
        const struct top_options last = {
            .keys = keys, .key_count = rows->key_count, .limit = 1, .prefers_later = true};
        if (arena->failed || !relation_rank(planner, rows, last)) {
            return false;
        }
        drop_deleted(planner, table, rows);
        rows->retraction = 0;
        return !planner->failed;
    }
    const struct top_options top = {.types = rows->types,
                                    .width = rows->width,
                                    .keys = keys,
                                    .key_count = rows->key_count,
                                    .limit = 1,
                                    .prefers_later = true,
                                    .changes.event_time = relation_event_time(rows),
                                    .changes.retracts = planner->demand.retractions,
                                    .table = held};
    struct op *op = arena->failed ? NULL : top_new(arena, &top);
    size_t count = rows->count;
    if (!op || !held) {
        return false;
    }
    *held = (struct table_options){rows->types,     rows->width,      keys,
                                   rows->key_count, rows->retraction, NULL};
    if (!relation_connect_table(planner, rows, op, 0) || !plan_add(planner, op, rows->own_time)) {
        return false;
    }
    rows->feed = op;
    rows->is_stream = false;
    rows->stream = SIZE_MAX;
    for (size_t i = 0; i < table->names.count; i++) {
        rows->feed->filter.text =
            node_checksum(planner, rows->feed->filter.text, table->names.list[i]);
    }
    if (!relation_append(planner, rows, type_of(TYPE_BIGINT)) ||
        !relation_append(planner, rows, type_of(TYPE_BOOLEAN))) {
        return false;
    }
    rows->count = count;
    for (size_t i = 0; i < count; i++) {
        column_set_offset(planner, &rows->columns[i], (struct time_offset){0});
        rows->columns[i].may_change = rows->columns[i].key_part == 0;
    }
    planner->loses_rows = rows->retraction != 0;
    drop_deleted(planner, table, rows);
    rows->retraction = top.changes.retracts ? rows->width - 1 : 0;
    rows->is_updating = planner->plan->has_unbounded = true;
    return !planner->failed;
}

const struct statement *keyed_table_find(const struct planner *planner, struct bytes name)
{
    const struct statement *s = planner->statements;
    while (s && !(s->has_primary_key && is_same_name(planner, s->name, name))) {
        s = s->next;
    }
    return s;
}

static void mark_key_column(struct plan *plan, const struct visible *column)
{
    for (size_t i = 0; i < plan->input_count; i++) {
        struct plan_stream *stream = &plan->streams[plan->inputs[i].stream];
        for (size_t k = 0; k < stream->count; k++) {
            if (stream->columns[k].name.data != column->name.data) {
                continue;
            }
            stream->columns[k].is_key = true;
            plan->lacks_correction |= plan->rules < SQL_RULES_9 && !stream->columns[k].not_null;
            if (plan->rules >= SQL_RULES_9 && plan->inputs[i].reader) {
                record_reader_require_key(plan->inputs[i].reader, plan->inputs[i].source);
            }
        }
    }
}

/* The reader cannot reject a row whose key is computed. The partition key has its own form for NULL. */
static bool require_computed_key(struct planner *planner, const struct statement *table,
                                 const struct visible *column, struct relation *rows)
{
    const struct definition *d = table->columns;
    while (d && d->name.data != column->name.data) {
        d = d->next;
    }
    if (!d || !d->computed || mentions_name(d->computed, bytes_of_string("PARTITION_KEY"))) {
        return true;
    }
    if (planner->plan->rules < SQL_RULES_9) {
        planner->plan->lacks_correction = true;
        return true;
    }
    if (!relation_extend(planner, rows, NULL)) {
        return false;
    }
    project_requires_key(rows->feed, column->index, rows->retraction);
    return true;
}

bool plan_reads_keys(const struct plan *plan)
{
    bool has_keys = false;
    for (size_t i = 0; i < plan->input_count; i++) {
        has_keys |= plan->inputs[i].format.tombstone_keys != TOMBSTONE_KEYS_TEXT;
    }
    return has_keys && !plan->keeps_text_keys;
}

bool plan_input_needs_parts(const struct plan *plan, size_t input)
{
    const struct record_format *format = &plan->inputs[input].format;
    return format->has_parts ||
           (format->tombstone_keys != TOMBSTONE_KEYS_TEXT && !plan->keeps_text_keys);
}

void plan_keep_text_keys(struct plan *plan, bool keeps)
{
    plan->keeps_text_keys = keeps;
    for (size_t i = 0; i < plan->input_count; i++) {
        record_reader_keep_text_keys(plan->inputs[i].reader, keeps);
    }
}

static bool find_key(struct planner *planner, const struct statement *table, struct relation *rows)
{
    const struct nodes *names = &table->names;
    if (names->count > GROUP_KEYS_MAX) {
        plan_error(planner, table->name_place, NULL, "a key has at most %d columns",
                   GROUP_KEYS_MAX);
        return false;
    }
    if ((table->format.has_tombstones || table->declares_deletion) &&
        !find_deletions(planner, table, rows)) {
        return false;
    }
    if (table->format.has_tombstones && names->count == 1 &&
        !fall_back_on_partition_key(planner, names->list[0], rows)) {
        return false;
    }
    for (size_t i = 0; i < names->count; i++) {
        struct visible *column = read_column(planner, rows, names->list[i]);
        if (!column) {
            return false;
        }
        column->key_part = i + 1;
        if (!planner->script->is_ksqldb || names->count > 1) {
            mark_key_column(planner->plan, column);
        }
        if (!require_computed_key(planner, table, column, rows)) {
            return false;
        }
    }
    rows->has_key = true;
    rows->key_count = names->count;
    return true;
}

/* ---- one table for all readers ---- */

/* As find_key(), but only once for the input. All its columns are read from then on, for later queries. */
static bool share_changes(struct planner *planner, const struct statement *table, size_t input,
                          struct relation *rows)
{
    struct plan *plan = planner->plan;
    struct relation *changes = &planner->inputs[input].changes;
    if (!changes->feed) {
        const struct plan_stream *stream = &plan->streams[plan->inputs[input].stream];
        if (!find_key(planner, table, rows) ||
            (!rows->is_stream &&
             !relation_pipe(planner, rows, stream_op_new(&plan->arena, SIZE_MAX)))) {
            return false;
        }
        rows->is_stream = true;
        *changes = *rows;
        for (size_t i = 0; i < stream->count; i++) {
            stream->columns[i].is_kept = true;
        }
    }
    *rows = *changes;
    rows->columns = plan_take(planner, rows->count * sizeof(*rows->columns));
    if (rows->columns) {
        memcpy(rows->columns, changes->columns, rows->count * sizeof(*rows->columns));
    }
    return rows->columns != NULL;
}

bool relation_apply_key(struct planner *planner, struct bytes name, struct relation *rows)
{
    const struct plan *plan = planner->plan;
    const struct statement *table = keyed_table_find(planner, name);
    if (!table || (!is_changing_table(table) && planner->table_use != TABLE_CHANGES)) {
        return true;
    }
    size_t input = 0;
    while (input < plan->input_count && planner->inputs[input].rows.feed != rows->feed) {
        input++;
    }
    bool is_shared = input < plan->input_count && plan->rules >= SQL_RULES_3 && !planner->is_trial;
    return (is_shared ? share_changes(planner, table, input, rows)
                      : find_key(planner, table, rows)) &&
           (planner->table_use == TABLE_CHANGES || keep_latest(planner, table, rows));
}

/* NULL: the reader needs its own copy, since it has other rows or converts their key. */
static struct op **shared_table_for(const struct planner *planner, const struct relation *rows,
                                    const struct table_options *wanted)
{
    bool may_share = !planner->is_trial;
    for (size_t i = 0; i < wanted->key_count; i++) {
        may_share &= !wanted->keys[i]->run;
    }
    for (size_t i = 0; may_share && i < planner->plan->input_count; i++) {
        if (planner->inputs[i].changes.feed == rows->feed) {
            return &planner->inputs[i]
                        .tables[!wanted->time                        ? VERSIONS_NONE
                                : wanted->time->index == COLUMN_TIME ? VERSIONS_BY_ARRIVAL
                                                                     : VERSIONS_BY_EVENT];
        }
    }
    return NULL;
}

bool relation_connect_table(struct planner *planner, const struct relation *rows, struct op *reader,
                            unsigned side)
{
    struct arena *arena = &planner->plan->arena;
    struct op **table = shared_table_for(planner, rows, reader->held);
    if (!table) {
        return relation_connect(planner, rows, reader, side);
    }
    if (!*table && (!plan_add(planner, *table = table_new(arena, reader->held), false) ||
                    !relation_connect(planner, rows, *table, 0))) {
        return false;
    }
    return table_add_reader(arena, *table, reader, side,
                            operator_is_temporal(reader) ? temporal_horizon(reader) : NULL);
}

/* ---- queries ---- */

/* A change that is filtered out would leave the row before it in the table. */
static bool passes_all_changes(const struct query *query)
{
    const struct node *where = query->select->where;
    bool passes = !where;
    for (size_t i = 0; !passes && i < where->arguments.count; i++) {
        const struct node *side = where->arguments.list[i];
        const struct visible *column =
            side->kind == NODE_NAME ? name_resolve(&query->binder, side, true) : NULL;
        passes = column && column->is_rank;
    }
    return passes;
}

static bool value_may_change(const struct query *query, const struct expression *value)
{
    const struct relation *rows = &query->rows;
    bool is_column = !value->run && !value->own.cells, may = false;
    if (is_column && query->is_running) {
        return value->index >= COLUMN_FIRST + query->grouping.terms.count;
    }
    for (size_t i = 0; is_column && !may && i < rows->count; i++) {
        may = rows->columns[i].index == value->index && rows->columns[i].may_change;
    }
    for (size_t i = 0; !may && i < value->argument_count && plan_spend(query->planner, 1); i++) {
        may = value->arguments[i] && value_may_change(query, value->arguments[i]);
    }
    return may;
}

static uint64_t columns_read(struct planner *planner, const struct expression *value)
{
    uint64_t reads = !value->run && !value->own.cells ? UINT64_C(1) << (value->index % 64) : 0;
    for (size_t i = 0; i < value->argument_count && plan_spend(planner, 1); i++) {
        reads |= value->arguments[i] ? columns_read(planner, value->arguments[i]) : 0;
    }
    return reads;
}

void query_pass_key(const struct query *query, struct relation *out)
{
    const struct relation *rows = &query->rows;
    bool keeps_rows = !query->grouped && !query->select->from->left && !query->select->distinct;
    bool filters = !passes_all_changes(query);
    query->planner->loses_rows |= !query->grouped && (filters || query->select->from->left);
    out->has_key =
        !query->select->union_all &&
        (query->is_running ||
         (rows->has_key && keeps_rows && !(filters && query->planner->table_use == TABLE_CHANGES)));
    out->key_count = query->is_running ? query->grouping.terms.count : rows->key_count;
    for (size_t i = 0; i < query->result_count; i++) {
        const struct expression *value = query->results[i].value;
        struct visible *column = &out->columns[i];
        column->copy_of = !value->run && !value->own.cells ? value->index + 1 : 0;
        column->reads = query->select->rank_terms ? columns_read(query->planner, value) : 0;
        column->may_change = out->is_updating && value_may_change(query, value);
        if (query->is_running && column->copy_of > COLUMN_FIRST &&
            column->copy_of <= COLUMN_FIRST + out->key_count) {
            column->key_part = column->copy_of - COLUMN_FIRST;
        }
        for (size_t k = 0; out->has_key && keeps_rows && k < rows->count; k++) {
            if (rows->columns[k].index + 1 == column->copy_of) {
                column->key_part = rows->columns[k].key_part;
                column->is_rank = rows->columns[k].is_rank;
            }
        }
    }
}

void relation_set_key(struct relation *rows, size_t first, size_t count)
{
    rows->has_key = true;
    rows->key_count = count;
    uint64_t key_reads = 0;
    for (size_t k = 0; k < count; k++) {
        key_reads |= rows->columns[first + k].reads;
    }
    for (struct visible *column = rows->columns; column < rows->columns + first; column++) {
        column->key_part = 0;
        for (size_t k = 0; k < count && column->copy_of != 0; k++) {
            if (rows->columns[first + k].copy_of == column->copy_of) {
                column->key_part = k + 1;
            }
        }
        column->may_change =
            column->copy_of != 0 ? column->key_part == 0 : (column->reads & ~key_reads) != 0;
    }
}
