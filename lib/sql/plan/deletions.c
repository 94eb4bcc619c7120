/* Outputs with a key, which delete the rows that leave their query's result. */
#include "base/crc32c.h"
#include "base/split.h"
#include "lib/sql/operator/lineage.h"
#include "lib/sql/operator/upsert.h"
#include "lib/sql/plan/internal.h"

const struct statement *deleting_table_find(const struct planner *planner, struct bytes name)
{
    const struct statement *s = planner->statements;
    while (s && !(s->deletions == DELETIONS_WRITTEN && is_same_name(planner, s->name, name))) {
        s = s->next;
    }
    return s;
}

bool stream_has_key_column(const struct plan_stream *stream, size_t place)
{
    bool has = false;
    for (size_t i = 0; i < stream->key_count; i++) {
        has |= stream->key[i] == place;
    }
    return has;
}

static void check_deleting_table(struct planner *planner, const struct statement *table,
                                 const struct plan_stream *stream)
{
    const size_t *partition = places_of(planner, stream, &table->partition);
    bool keeps_order = table->format.partitioner == PARTITIONER_ROW;
    for (size_t i = 0; partition && i < table->partition.count; i++) {
        keeps_order &= stream_has_key_column(stream, partition[i]);
    }
    if (stream->key_count == 0 || stream->key_count > GROUP_KEYS_MAX) {
        plan_error(planner, table->name_place,
                   "INSERT INTO a table with PRIMARY KEY (k) NOT ENFORCED",
                   "an output with deletions needs a key of 1 to %d columns", GROUP_KEYS_MAX);
    } else if (table->format.kind != RECORD_JSON &&
               (!table->format.writes_tombstones ||
                (table->format.omits_key && stream->count < stream->key_count + 2))) {
        /* In CSV, a single NULL would be as empty as a tombstone. */
        plan_error(planner, table->name_place, "write 'format' = 'json'",
                   "only JSON can carry deletions");
    } else if (table->format.writes_tombstones && partition && table->partition.count > 0 &&
               table->partition.count != stream->key_count) {
        plan_error(planner, table->name_place, "make that key the whole PRIMARY KEY",
                   "a tombstone has only the record's key, which does not name its row");
    } else if (!keeps_order) {
        plan_error(planner, table->name_place, "partition it only by columns of its key",
                   "the changes of a key would go to different shards, and lose their order");
    }
    for (const struct statement *s = planner->statements; s != table; s = s->next) {
        if (s->kind == STATEMENT_OUTPUT && s->deletions == DELETIONS_WRITTEN &&
            bytes_equal(s->target, table->target)) {
            plan_error(planner, table->target_place, "insert into one table",
                       "\"%.*s\" writes deletions to this stream, too", NAME_ARGUMENTS(s->name));
        }
    }
}

void stream_take_query_key(struct planner *planner, const struct relation *rows,
                           struct plan_stream *stream)
{
    stream->key = plan_take(planner, (rows->key_count + 1) * sizeof(size_t));
    for (size_t part = 1; stream->key && rows->has_key && part <= rows->key_count; part++) {
        size_t i = 0;
        while (i < stream->count && rows->columns[i].key_part != part) {
            i++;
        }
        if (i == stream->count) {
            stream->key_count = 0;
            return;
        }
        stream->key[stream->key_count++] = i;
    }
}

bool stream_allow_deletions(struct planner *planner, const struct statement *table,
                            const struct relation *rows, struct plan_stream *stream)
{
    size_t errors = planner->errors->count;
    stream->key = places_of(planner, stream, &table->names);
    stream->key_count = table->names.count;
    if (rows && stream->key_count == 0) {
        stream_take_query_key(planner, rows, stream);
    }
    size_t flag = COLUMN_FIRST + stream->count;
    struct type *types = plan_take(planner, (flag + 1) * sizeof(*types));
    stream->reads_time = plan_take(planner, (flag + 1) * sizeof(bool));
    stream->has_event_time = plan_take(planner, (flag + 1) * sizeof(bool));
    if (!types || !stream->key || !stream->reads_time || !stream->has_event_time) {
        return false;
    }
    for (size_t i = 0; rows && i < stream->count && i < rows->count; i++) {
        stream->has_event_time[COLUMN_FIRST + i] =
            rows->columns[i].copies_event_time && !stream_has_key_column(stream, i);
    }
    check_deleting_table(planner, table, stream);
    if (planner->errors->count > errors || stream->key_count > GROUP_KEYS_MAX) {
        return false;
    }
    stream->types = memcpy(types, stream->types, flag * sizeof(*types));
    types[flag] = type_of(TYPE_BOOLEAN);
    stream->width = flag + 1;
    stream->deletion = flag;
    stream->retraction = 0;
    return true;
}

static struct op *upsert_of(struct planner *planner, const struct plan_stream *stream)
{
    struct arena *arena = &planner->plan->arena;
    struct upsert_options options = {
        .types = stream->types,
        .width = stream->width,
        .keys = plan_take(planner, stream->key_count * sizeof(struct expression *)),
        .key_count = stream->key_count,
        .reads_time = stream->reads_time,
        .has_event_time = stream->has_event_time,
        .identity = lineage_mix_text(0, deleting_table_find(planner, stream->name)->target)};
    for (size_t i = 0; options.keys && i < stream->key_count; i++) {
        const struct record_column *column = &stream->columns[stream->key[i]];
        options.keys[i] = expression_column(arena, column->type, COLUMN_FIRST + stream->key[i]);
        options.identity = lineage_mix_text(options.identity, column->name);
    }
    for (const struct record_column *c = stream->columns; c < stream->columns + stream->count;
         c++) {
        char type[TYPE_TEXT_BYTES];
        type_print(c->type, type);
        options.columns_sum = crc32c(options.columns_sum, c->name.data, c->name.size);
        options.columns_sum =
            crc32c(options.columns_sum, type, strlen(type) + type_is_json(c->type));
    }
    return arena->failed ? NULL : upsert_new(arena, &options);
}

bool relation_write(struct planner *planner, struct relation *rows, struct plan_stream *stream)
{
    if (stream->deletion && stream->writers > 1 && !rows->retraction != !stream->upsert) {
        plan_error(planner, stream->place,
                   "give the latter's input a PRIMARY KEY, or select the latest row of each key",
                   "\"%.*s\" gets rows that are updated later, and also rows that are final",
                   NAME_ARGUMENTS(stream->name));
        return false;
    }
    if (stream->deletion && rows->retraction) {
        if (!stream->upsert &&
            !plan_add(planner, stream->upsert = upsert_of(planner, stream), false)) {
            return false;
        }
        stream->upsert->own_time |= rows->own_time;
        (void)relation_connect(planner, rows, stream->upsert, 0);
        rows->feed = stream->upsert;
    } else if (stream->deletion && rows->is_updating) {
        plan_error(planner, stream->place,
                   "define the table in between by CREATE VIEW instead of INSERT INTO",
                   "the query of \"%.*s\" reads updates without deletions",
                   NAME_ARGUMENTS(stream->name));
        return false;
    } else if (stream->deletion) {
        const struct item never = {.value = made_literal(planner, stream->place, TYPE_BOOLEAN, 0)};
        if (!relation_extend(planner, rows, &never)) {
            return false;
        }
    }
    return relation_connect(planner, rows, stream->op, 0);
}

void connect_upserts(struct planner *planner)
{
    struct plan *plan = planner->plan;
    for (size_t i = 0; i < plan->stream_count; i++) {
        struct op *op = plan->streams[i].upsert;
        planner->failed |=
            op && !upsert_find_sources(&plan->arena, op, plan->operators, plan->operator_count);
    }
}

/* ---- which outputs have deletions, and in which form ---- */

static enum deletion_form stored_form(const struct planner *planner, struct bytes target)
{
    for (struct bytes rest = planner->given ? planner->given->forms : bytes_of("", 0);
         rest.size > 0;) {
        const struct bytes entry = bytes_split(&rest, ',');
        if (entry.size > 0 && bytes_equal(bytes_of(entry.data + 1, entry.size - 1), target)) {
            return (enum deletion_form)entry.data[0];
        }
    }
    return FORM_OPEN;
}

void choose_deletions(struct planner *planner, struct statement *table)
{
    const enum deletion_form stored = stored_form(planner, table->target);
    for (size_t i = 0; i < planner->attempt->deleting_count; i++) {
        if (planner->attempt->deleting[i].offset == table->name_place.offset) {
            table->deletions = DELETIONS_WRITTEN;
        }
    }
    if (table->deletions != DELETIONS_WRITTEN) {
        table->form = table->states_deletions ? FORM_OPEN : stored;
    } else if (table->form == FORM_OPEN) {
        table->form = stored == FORM_ROWS || stored == FORM_TOMBSTONES         ? stored
                      : table->is_topic && planner->plan->rules >= SQL_RULES_9 ? FORM_TOMBSTONES
                                                                               : FORM_ROWS;
    }
    table->format.writes_tombstones =
        table->deletions == DELETIONS_WRITTEN && table->form == FORM_TOMBSTONES;
}

/* A column called DELETED_FIELD carries the deletions that the query computes itself. */
static bool is_keyed_result(const struct planner *planner, const struct statement *s,
                            const struct plan_stream *stream)
{
    bool is = s->format.has_options && stream->is_standard &&
              (keyed_table_find(planner, s->name) || stream->key_count > 0);
    for (size_t i = 0; i < stream->count; i++) {
        is &= !bytes_equal(stream->columns[i].name, bytes_of_string(DELETED_FIELD));
    }
    return is;
}

void settle_deletions(struct planner *planner, const struct statement *s,
                      struct plan_output *output)
{
    const struct plan_stream *stream = &planner->plan->streams[output->stream];
    struct plan_attempt *attempt = planner->attempt;
    output->states_deletions = s->states_deletions;
    output->form = stream->deletion ? s->form : FORM_OPEN;
    if (s->states_deletions || !is_keyed_result(planner, s, stream)) {
        return;
    }
    const bool is_old = planner->plan->rules < SQL_RULES_9;
    if (stream->deletion) { /* Kafka's consumers take a row with DELETED_FIELD for a row */
        output->may_keep_stale_rows =
            !is_old && stream->loses_rows && s->is_topic && s->form == FORM_ROWS;
    } else if (is_old || s->form == FORM_NONE) {
        output->form = FORM_NONE;
        output->may_keep_stale_rows = !is_old && stream->loses_rows;
    } else if ((stream->loses_rows || s->form != FORM_OPEN) &&
               attempt->deleting_count < PLAN_INPUTS_MAX) {
        attempt->deleting[attempt->deleting_count++] = s->name_place;
    }
}

struct bytes plan_forms(const struct plan *plan, struct arena *arena)
{
    struct bytes forms = bytes_of("", 0);
    for (const struct plan_output *o = plan->outputs; o < plan->outputs + plan->output_count; o++) {
        if (o->form != FORM_OPEN) {
            forms = arena_format(arena, "%.*s%c%.*s,", (int)forms.size, (const char *)forms.data,
                                 (int)o->form, (int)o->target.size, (const char *)o->target.data);
        }
    }
    return forms;
}
