/* Tables that change: relations in which a row replaces the earlier one of its key. */
#include "lib/sql/operator/temporal.h"
#include "lib/sql/plan/query.h"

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

/* ksqlDB has the key only in the partition key, and so has a tombstone. */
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
        key = made_call(planner, place, "CASE", made_name(planner, place, DELETED_FIELD), key);
    }
    const struct item item = {.value = made_call(planner, place, "COALESCE", name, key)};
    if (!relation_extend(planner, rows, &item)) {
        return false;
    }
    project_completes_key(rows->feed, rows->columns[at].index);
    rows->count--;
    rows->columns[at].index = rows->columns[rows->count].index;
    rows->columns[at].type = rows->columns[rows->count].type;
    return true;
}

/* Turns the changes into an updating result. */
static bool keep_latest(struct planner *planner, const struct statement *table,
                        struct expression **keys, struct relation *rows)
{
    const struct top_options top = {.types = rows->types,
                                    .width = rows->width,
                                    .keys = keys,
                                    .key_count = rows->key_count,
                                    .limit = 1,
                                    .prefers_later = true,
                                    .changes.retracts = planner->demand.retractions};
    size_t count = rows->count;
    if (planner->plan->arena.failed ||
        !relation_pipe(planner, rows, top_new(&planner->plan->arena, &top))) {
        return false;
    }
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
    }
    planner->loses_rows = rows->retraction != 0;
    if (rows->retraction && relation_extend(planner, rows, NULL)) {
        struct place place = table->name_place;
        const struct node *is_deleted =
            made_call(planner, place, "IS TRUE", made_name(planner, place, DELETED_FIELD), NULL);
        rows->feed->where = bind_node(&(struct binder){.planner = planner, .relation = rows},
                                      made_call(planner, place, "NOT", is_deleted, NULL));
    }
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

bool relation_apply_key(struct planner *planner, struct bytes name, struct relation *rows)
{
    const struct statement *table = keyed_table_find(planner, name);
    if (!table || (table->kind != STATEMENT_INPUT && planner->table_use != TABLE_CHANGES)) {
        return true;
    }
    const struct nodes *names = &table->names;
    if (names->count > GROUP_KEYS_MAX) {
        plan_error(planner, table->name_place, NULL, "a key has at most %d columns",
                   GROUP_KEYS_MAX);
        return false;
    }
    if (table->format.has_tombstones) {
        struct visible *deleted =
            read_column(planner, rows, made_name(planner, table->name_place, DELETED_FIELD));
        if (!deleted) {
            return false;
        }
        deleted->is_hidden = true;
        rows->retraction = deleted->index;
        if (names->count == 1 && !fall_back_on_partition_key(planner, names->list[0], rows)) {
            return false;
        }
    }
    struct expression **keys = plan_take(planner, names->count * sizeof(struct expression *));
    for (size_t i = 0; i < names->count; i++) {
        struct visible *column = read_column(planner, rows, names->list[i]);
        if (!column || !keys) {
            return false;
        }
        column->key_part = i + 1;
        keys[i] = expression_column(&planner->plan->arena, column->type, column->index);
    }
    rows->has_key = true;
    rows->key_count = names->count;
    return planner->table_use == TABLE_CHANGES || keep_latest(planner, table, keys, rows);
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
    for (struct visible *column = rows->columns; column < rows->columns + first; column++) {
        column->key_part = 0;
        for (size_t k = 0; k < count && column->copy_of != 0; k++) {
            if (rows->columns[first + k].copy_of == column->copy_of) {
                column->key_part = k + 1;
            }
        }
    }
}
