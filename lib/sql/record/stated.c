#include "lib/sql/record/stated.h"

#include "base/cleanup.h"
#include "base/text.h"
#include "lib/record/sql_types.h"

enum { EXAMPLE_BYTES_MAX = 400 };

static void append_bytes(struct buf *out, struct bytes text)
{
    status_ignore(buf_append(out, text.data, text.size), "the text is cut when memory is short");
}

static void append_word(struct buf *out, const char *text)
{
    append_bytes(out, bytes_of_string(text));
}

/* As a name or a literal of SQL. */
static void append_quoted(struct buf *out, struct bytes text, const char *quote)
{
    append_word(out, quote);
    for (size_t i = 0; i < text.size; i++) {
        append_bytes(out, bytes_of(text.data + i, 1));
        append_word(out, text.data[i] == (uint8_t)quote[0] ? quote : "");
    }
    append_word(out, quote);
}

/* ---- columns ---- */

/* Finds it, or adds it without a type. NULL: the arena has failed. */
static struct stated_column *stated_column_named(struct stated_column **list, struct bytes name,
                                                 struct arena *arena)
{
    while (*list && !is_same_in_any_case((*list)->name, name)) {
        list = &(*list)->next;
    }
    if (!*list && (*list = arena_take(arena, sizeof(**list))) != NULL) {
        (*list)->name = arena_copy(arena, name);
    }
    return *list;
}

struct schema_reading {
    struct stated_column **list;
    bool is_key;
    struct arena *arena;
};

static void take_schema_column(void *context, struct bytes name, struct bytes type)
{
    const struct schema_reading *r = context;
    struct stated_column *column = stated_column_named(r->list, name, r->arena);
    if (column && (!r->is_key || column->type.size == 0)) {
        column->type = arena_copy(r->arena, type);
    }
    if (column) {
        column->is_in_key |= r->is_key;
    }
}

static void take_schema_columns(struct stated_column **list, struct bytes text, bool is_key,
                                struct arena *arena)
{
    struct schema_reading reading = {list, is_key, arena};
    arena->failed |=
        text.size > 0 && sql_types_of_columns((const char *)text.data, DECIMAL_DIGITS_MAX,
                                              take_schema_column, &reading) == STATUS_NO_MEMORY;
}

void stated_add(struct stated_sample *sample, const struct decoded_record *record,
                struct arena *arena)
{
    const struct serde_stated *value = record->value_schema, *key = record->key_schema;
    if (sample->records < STATED_EXAMPLES) {
        struct bytes shown = utf8_cut(record->value, EXAMPLE_BYTES_MAX);
        sample->examples[sample->records] =
            arena_format(arena, "%.*s%s", (int)shown.size, (const char *)shown.data,
                         shown.size < record->value.size ? "…" : "");
    }
    sample->records++;
    if (value && value != sample->last_value) {
        sample->last_value = value;
        sample->is_debezium |= value->is_envelope;
        take_schema_columns(&sample->columns, value->columns, false, arena);
        take_schema_columns(&sample->whole, value->whole_columns, false, arena);
    }
    if (key && key != sample->last_key) {
        sample->last_key = key;
        take_schema_columns(&sample->columns, key->columns, true, arena);
    }
}

void stated_add_inferred(struct stated_sample *sample, struct bytes name, struct bytes type,
                         struct arena *arena)
{
    struct stated_column **lists[] = {&sample->columns, &sample->whole};
    for (size_t i = 0; i < sizeof(lists) / sizeof(lists[0]); i++) {
        struct stated_column *column = stated_column_named(lists[i], name, arena);
        if (column && column->type.size == 0) {
            column->type = arena_copy(arena, type);
        }
    }
}

/* ---- text ---- */

static void append_columns(struct buf *out, const struct stated_column *columns,
                           const char *separator)
{
    for (const struct stated_column *column = columns; column; column = column->next) {
        append_word(out, column == columns ? "" : separator);
        append_quoted(out, column->name, "\"");
        append_word(out, " ");
        append_bytes(out, column->type);
    }
}

struct bytes stated_column_text(const struct stated_sample *sample, bool unwraps,
                                struct arena *arena)
{
    AUTO(buf_release) struct buf text = {0};
    append_columns(&text, unwraps ? sample->columns : sample->whole, ", ");
    append_word(&text, text.size == 0 ? "RECORD VARCHAR MAPPING '$'" : "");
    return arena_copy(arena, buf_bytes(&text));
}

static void append_key_names(struct buf *out, const struct stated_sample *sample, bool is_primary)
{
    const char *separator = "";
    for (const struct stated_column *column = sample->columns; column; column = column->next) {
        if (column->is_in_key) {
            append_word(out, separator);
            append_quoted(out, column->name, is_primary ? "\"" : "");
            separator = is_primary ? ", " : ";";
        }
    }
}

/* A line break would end the comment. */
static void append_comment(struct buf *out, struct bytes text)
{
    append_word(out, "-- ");
    for (size_t i = 0; i < text.size; i++) {
        append_bytes(out, text.data[i] < ' ' ? bytes_of(" ", 1) : bytes_of(text.data + i, 1));
    }
    append_word(out, "\n");
}

void stated_print(const struct stated_sample *sample, const char *stream, const char *registry,
                  struct buf *out)
{
    AUTO(buf_release) struct buf key = {0};
    append_key_names(&key, sample, sample->is_debezium);
    for (size_t i = 0; i < sample->records && i < STATED_EXAMPLES; i++) {
        append_comment(out, sample->examples[i]);
    }
    if (sample->is_debezium && key.size == 0) {
        append_word(out, "-- These are Debezium's events: add the PRIMARY KEY of their table.\n");
    }
    append_word(out, "CREATE OR REPLACE TABLE ");
    append_quoted(out, bytes_of_string(stream), "\"");
    append_word(out, " (\n    ");
    append_columns(out, sample->columns, ",\n    ");
    append_word(out, sample->columns ? "" : "RECORD VARCHAR MAPPING '$'");
    if (sample->is_debezium && key.size > 0) {
        append_word(out, ",\n    PRIMARY KEY (");
        append_bytes(out, buf_bytes(&key));
        append_word(out, ") NOT ENFORCED");
    }
    append_word(out, "\n) WITH ('topic' = ");
    append_quoted(out, bytes_of_string(stream), "'");
    append_word(out, registry[0] == '\0'   ? ", 'format' = 'json-registry'"
                     : sample->is_debezium ? ", 'format' = 'debezium-registry', 'registry' = "
                                           : ", 'format' = 'registry', 'registry' = ");
    append_quoted(out, bytes_of_string(registry), registry[0] != '\0' ? "'" : "");
    if (!sample->is_debezium && key.size > 0) {
        append_word(out, ",\n        'key.format' = 'registry', 'key.fields' = ");
        append_quoted(out, buf_bytes(&key), "'");
    }
    append_word(out, ");\n");
}
