/* The schemas of a window's records, and what they mean for its columns. */
#include "lib/serde/writers.h"

#include <stdio.h>

#include "base/array.h"
#include "base/clauses.h"
#include "base/cleanup.h"
#include "lib/record/change.h"
#include "lib/record/debezium.h"
#include "lib/record/names.h"
#include "lib/record/widen.h"
#include "lib/serde/output.h"

void serde_writers_release(struct serde_writers *writers)
{
    buf_release(&writers->history);
    free(writers->at);
    arena_release(&writers->arena);
    *writers = (struct serde_writers){0};
}

/* NULL: it is JSON, or names none of its schema's messages. */
static struct serde_type *type_of_record(const struct serde_schema *schema,
                                         const struct framing *record)
{
    if (schema->format != SERDE_PROTOBUF) {
        return schema->format == SERDE_AVRO ? schema->root : NULL;
    }
    AUTO(arena_release) struct arena arena = {0};
    char cause[ERROR_TEXT_BYTES];
    struct serde_output o; /* not zeroed: this is done for each record */
    struct serde_type *type = NULL;
    struct bytes payload;
    o.arena = &arena;
    o.cause = cause;
    return serde_open(&o, schema, record, &type, &payload) ? type : NULL;
}

bool serde_is_row(const struct serde_schema *schema, const struct framing *record)
{
    struct serde_type *type = type_of_record(schema, record);
    const struct serde_stated *stated =
        type != NULL && type->kind == KIND_RECORD ? serde_state(type) : NULL;
    return stated != NULL && stated->whole_fields.size > 0;
}

static bool is_written_by(const struct serde_writer *writer, const struct serde_writer *other)
{
    const struct framing *a = &writer->first, *b = &other->first;
    return writer->type == other->type && writer->prefix == other->prefix && a->kind == b->kind &&
           a->is_compressed == b->is_compressed && a->header == b->header &&
           bytes_equal(a->message, b->message);
}

enum status serde_writers_add(struct serde_writers *w, const struct serde_schema *schema,
                              const struct framing *record, size_t size, uint32_t *out_number)
{
    struct serde_type *type = type_of_record(schema, record);
    struct serde_writer one = {schema, type, *record, size - record->payload.size};
    *out_number = 0;
    for (size_t i = 0, at = w->last; i < w->count; i++, at = at + 1 < w->count ? at + 1 : 0) {
        if (is_written_by(&w->at[at], &one)) {
            w->last = at;
            *out_number = (uint32_t)at + 1;
            return STATUS_OK;
        }
    }
    const struct serde_stated *stated = type != NULL ? serde_state(type) : NULL;
    if (serde_fields_of_rows(stated, w->reads_events).size == 0 ||
        (w->reads_events && !stated->is_envelope)) {
        return type != NULL && stated == NULL ? STATUS_NO_MEMORY : STATUS_OK;
    }
    one.first.payload = arena_copy(&w->arena, record->payload);
    one.first.message = arena_copy(&w->arena, record->message);
    if (w->arena.failed || !ARRAY_ROOM(w->at, w->count, w->capacity)) {
        return STATUS_NO_MEMORY;
    }
    w->at[w->count++] = one;
    *out_number = (uint32_t)w->count;
    return STATUS_OK;
}

/* NULL: out of memory, or the schema is too large for the columns, which then rejects its records. */
static const struct serde_resolution *resolve_writer(struct serde_resolver *resolver,
                                                     const struct serde_writer *writer,
                                                     bool *out_failed)
{
    const struct serde_resolution *resolution = NULL;
    enum status status = resolver == NULL ? STATUS_NO_MEMORY
                                          : serde_resolve(resolver, writer->schema, &writer->first,
                                                          &resolution, &(struct error){0});
    *out_failed |= status == STATUS_NO_MEMORY;
    return status == STATUS_OK ? resolution : NULL;
}

enum status serde_writers_learn(struct serde_writers *writers, struct serde_history *history)
{
    struct serde_resolver *resolver =
        serde_resolver_new(&(struct serde_reader){.history = history});
    bool failed = false;
    for (size_t i = 0; i < writers->count; i++) {
        (void)resolve_writer(resolver, &writers->at[i], &failed);
    }
    serde_resolver_free(resolver);
    writers->history.size = 0;
    return failed ? STATUS_NO_MEMORY : serde_history_write(history, &writers->history);
}

/* ---- what cannot be matched ---- */

/* As serde_gap has it, without the elements of lists. */
static bool has_path(const struct column *column, struct bytes path)
{
    for (; column->parent != NULL; column = column->parent) {
        const size_t size = column->spelling.size;
        if (column->parent->type != COLUMN_STRUCT) {
            continue;
        }
        if (path.size < size ||
            !names_match(column->spelling, bytes_of(path.data + path.size - size, size)) ||
            (path.size > size && path.data[path.size - size - 1] != '.')) {
            return false;
        }
        path.size -= size + (path.size > size);
    }
    return path.size == 0;
}

/* NULL: there is none. */
static const struct column *column_at(const struct columns *columns, const char *path)
{
    for (size_t i = 1; i < columns->total; i++) {
        if (has_path(columns->all[i], bytes_of_string(path))) {
            return columns->all[i];
        }
    }
    return NULL;
}

static bool are_siblings(const char *a, const char *b)
{
    const char *dot_a = strrchr(a, '.'), *dot_b = strrchr(b, '.');
    return bytes_equal(bytes_of(a, dot_a != NULL ? (size_t)(dot_a - a) : 0),
                       bytes_of(b, dot_b != NULL ? (size_t)(dot_b - b) : 0));
}

/* The path of a column beside the field that has its type and no field, or NULL. A user may have declared
 * any type for a number. Protobuf's numbers tell a field that was dropped from one that was renamed. */
static const char *former_name(const struct evolution *e, const struct serde_writer *writer,
                               const struct serde_resolution *resolution, const char *path,
                               const struct column *field, bool is_declared)
{
    for (const struct serde_gap *gap = resolution->gaps; gap != NULL; gap = gap->next) {
        bool is_missing = gap->kind == SERDE_GAP_UNKNOWN ||
                          (gap->is_recent && writer->schema->format == SERDE_AVRO);
        const struct column *column =
            is_missing && are_siblings(gap->path, path) ? column_at(e->columns, gap->path) : NULL;
        if (column != NULL &&
            (column->type == field->type ||
             (is_declared && column_is_number(column) && column_is_number(field))) &&
            (column->parent->number != 0 || e->rules.adds == NULL ||
             !e->rules.adds(e->rules.writer, column->spelling))) {
            return gap->path;
        }
    }
    return NULL;
}

/* Of the fields that `e` has no columns for. With `are_added`, it is about to get them. */
static enum status note_unread(const struct evolution *e, const struct serde_writer *writer,
                               const struct serde_resolution *resolution, bool are_added,
                               char outdated[NOTICE_BYTES])
{
    AUTO(columns_release) struct columns stated = {0};
    const struct bytes text = resolution->stated->whole_columns;
    if (resolution->gaps != NULL && text.size > 0 &&
        columns_parse((const char *)text.data, &stated, NULL) == STATUS_NO_MEMORY) {
        return STATUS_NO_MEMORY;
    }
    for (const struct serde_gap *gap = resolution->gaps; gap != NULL; gap = gap->next) {
        const struct column *field =
            gap->kind >= SERDE_GAP_UNREAD ? column_at(&stated, gap->path) : NULL;
        const char *former = field != NULL && strncmp(gap->path, "__", 2) != 0
                                 ? former_name(e, writer, resolution, gap->path, field, !are_added)
                                 : NULL;
        char clause[NOTICE_BYTES] = "";
        if (former != NULL) {
            (void)snprintf(clause, sizeof(clause),
                           "column %.80s may have been renamed to %.80s, which %s", former,
                           gap->path, are_added ? "is null in older rows" : "has no column");
        } else if (are_added && field != NULL && gap->kind == SERDE_GAP_UNREAD_DEFAULT) {
            (void)snprintf(clause, sizeof(clause),
                           "column %.80s was added with a default, but is null in older rows",
                           gap->path);
        }
        clauses_add(outdated, NOTICE_BYTES, clause);
    }
    return STATUS_OK;
}

/* Avro's rules refuse such a record. Here it becomes a row. */
static void note_missing_defaults(const struct serde_resolution *resolution,
                                  char outdated[NOTICE_BYTES])
{
    for (const struct serde_gap *gap = resolution->gaps; gap != NULL; gap = gap->next) {
        char clause[NOTICE_BYTES];
        if (gap->kind == SERDE_GAP_NO_DEFAULT) {
            (void)snprintf(clause, sizeof(clause),
                           "column %.80s has no default, and is null in rows of an earlier schema",
                           gap->path);
            clauses_add(outdated, NOTICE_BYTES, clause);
        }
    }
}

enum status serde_writers_check(const struct serde_writers *writers,
                                const struct evolution *unchanged, struct column_notices *notices)
{
    AUTO(serde_table_drop)
    struct serde_table *table = serde_table_new(writers, unchanged->columns, NULL);
    bool failed = table == NULL;
    for (size_t i = 0; !failed && i < writers->count; i++) {
        const struct serde_writer *writer = &writers->at[i];
        const struct serde_resolution *resolution =
            resolve_writer(table->resolver, writer, &failed);
        if (resolution != NULL && resolution->stated != NULL) {
            note_missing_defaults(resolution, notices->outdated);
            failed =
                note_unread(unchanged, writer, resolution, false, notices->outdated) != STATUS_OK;
        }
    }
    return failed ? STATUS_NO_MEMORY : STATUS_OK;
}

/* ---- new columns ---- */

/* Without keys, the marker of a deletion is a column like any other. */
static enum status keep_marker(struct evolution *e, struct bytes columns)
{
    AUTO(columns_release) struct columns stated = {0};
    AUTO(buf_release) struct buf text = {0};
    if (e->rules.key_count > 0 || strcasestr((const char *)columns.data, CHANGE_DELETED) == NULL) {
        return STATUS_OK;
    }
    enum status status = columns_parse((const char *)columns.data, &stated, NULL);
    const struct column *marker =
        status == STATUS_OK ? column_find(stated.all[0], bytes_of_string(CHANGE_DELETED)) : NULL;
    if (status == STATUS_NO_MEMORY ||
        (marker != NULL && column_write(marker, &text) != STATUS_OK)) {
        return STATUS_NO_MEMORY;
    }
    return evolution_adopt(e, buf_bytes(&text));
}

static enum status follow_writer(const struct serde_writers *writers,
                                 const struct serde_writer *writer, struct evolution *e,
                                 struct buf *schemas)
{
    AUTO(serde_table_drop) struct serde_table *table = serde_table_new(writers, e->columns, NULL);
    char outdated[NOTICE_BYTES] = "";
    bool failed = table == NULL;
    const struct serde_resolution *resolution =
        failed ? NULL : resolve_writer(table->resolver, writer, &failed);
    if (resolution == NULL || resolution->stated == NULL) {
        return failed ? STATUS_NO_MEMORY : STATUS_OK;
    }
    const struct bytes fields = resolution->stated->whole_fields;
    const size_t total = e->columns->total;
    note_missing_defaults(resolution, e->notices.outdated);
    /* A file has no earlier rows. */
    if ((total > 0 && e->rules.target != EVOLVE_FILES &&
         note_unread(e, writer, resolution, true, outdated) != STATUS_OK) ||
        (schemas != NULL && fields.size > 0 && !debezium_collect_schema(schemas, fields))) {
        return STATUS_NO_MEMORY;
    }
    enum status status = evolution_follow_resolved(e, fields);
    status = status == STATUS_OK ? keep_marker(e, resolution->stated->whole_columns) : status;
    clauses_add(e->notices.outdated, NOTICE_BYTES, e->columns->total > total ? outdated : "");
    return status;
}

enum status serde_writers_follow(const struct serde_writers *writers, struct evolution *evolution,
                                 struct buf *schemas)
{
    enum status status = STATUS_OK;
    for (size_t i = 0; status == STATUS_OK && i < writers->count; i++) {
        status = follow_writer(writers, &writers->at[i], evolution, schemas);
    }
    return status;
}
