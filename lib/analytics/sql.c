/* A configuration as Weir's SQL: declarations of inputs and tables, the code, then the outputs. */
#include <ctype.h>

#include "base/crc32c.h"
#include "lib/analytics/configuration.h"
#include "lib/aws/api_error.h"

struct writer {
    struct arena *arena;
    struct buf out;
    const char *problem; /* NULL: none so far */
};

static void add_bytes(struct writer *w, struct bytes text)
{
    w->arena->failed |= buf_append(&w->out, text.data, text.size) != STATUS_OK;
}

static void add(struct writer *w, const char *text)
{
    add_bytes(w, bytes_of_string(text));
}

static void add_quoted(struct writer *w, const char *before, const char *quote, struct bytes text)
{
    add(w, before);
    add(w, quote);
    for (size_t i = 0; i < text.size; i++) {
        add_bytes(w, bytes_of(text.data + i, 1));
        add(w, text.data[i] == (uint8_t)quote[0] ? quote : "");
    }
    add(w, quote);
}

static void add_name(struct writer *w, const char *before, struct bytes name)
{
    add_quoted(w, before, "\"", name);
}

/* Nothing if the text is empty. */
static void add_clause(struct writer *w, const char *keywords, struct bytes text)
{
    if (text.size > 0) {
        add_quoted(w, keywords, "'", text);
    }
}

/* Words, and then perhaps numbers in parentheses: the only text that is not quoted. */
static bool is_type(struct bytes type)
{
    bool is_inside = false;
    for (size_t i = 0; i < type.size; i++) {
        uint8_t c = type.data[i];
        if (c == (is_inside ? ')' : '(')) {
            is_inside = !is_inside;
        } else if (!isalnum(c) && c != ' ' && !(is_inside && c == ',')) {
            return false;
        }
    }
    return !is_inside;
}

static void add_columns(struct writer *w, const struct value *schema)
{
    bool is_json = value_is(value_get(schema, "RecordFormat"), "RecordFormatType", "JSON");
    add(w, " (\n");
    VALUE_FOR_EACH(column, value_get(schema, "RecordColumns"))
    {
        struct bytes type = value_bytes(column, "SqlType");
        w->problem = is_type(type) ? w->problem : "A SqlType must be a type, such as VARCHAR(16).";
        add_name(w, "    ", value_bytes(column, "Name"));
        add(w, " ");
        add_bytes(w, type);
        add_clause(w, " MAPPING ", is_json ? value_bytes(column, "Mapping") : (struct bytes){0});
        add(w, column->next != NULL ? ",\n" : "\n)");
    }
}

static void add_format(struct writer *w, const struct value *format)
{
    const struct value *mapping = value_get(format, "MappingParameters");
    const struct value *json = value_get(mapping, "JSONMappingParameters");
    const struct value *csv = value_get(mapping, "CSVMappingParameters");
    if (value_is(format, "RecordFormatType", "JSON")) {
        add(w, " FORMAT JSON");
        if (!value_is(json, "RecordRowPath", "$")) {
            add_clause(w, " ROW PATH ", value_bytes(json, "RecordRowPath"));
        }
    } else {
        add(w, " FORMAT CSV");
        add_clause(w, " COLUMN DELIMITER ", value_bytes(csv, "RecordColumnDelimiter"));
        if (!value_is(csv, "RecordRowDelimiter", "\n")) {
            add_clause(w, " ROW DELIMITER ", value_bytes(csv, "RecordRowDelimiter"));
        }
    }
    add(w, ";\n");
}

static void add_stream(struct writer *w, const char *keywords, const struct value *kinesis,
                       const struct value *firehose)
{
    struct bytes stream = configuration_stream(
        w->arena, value_bytes(kinesis != NULL ? kinesis : firehose, "ResourceARN"));
    if (stream.size == 0 || (kinesis != NULL && firehose != NULL)) {
        w->problem =
            "Each input and output needs the ResourceARN of one Kinesis or Firehose stream.";
    }
    add_clause(w, keywords, stream);
}

/* Code may not rely on which of the parallel streams gets a record. Here the first gets all. */
static void add_input(struct writer *w, const struct value *input)
{
    const struct value *schema = value_get(input, "InputSchema");
    struct bytes prefix = value_bytes(input, "NamePrefix");
    struct bytes first = arena_format(w->arena, "%.*s_001", PRINT_BYTES(prefix));
    add_name(w, "CREATE INPUT ", first);
    add_columns(w, schema);
    add_stream(w, " FROM STREAM ", value_get(input, "KinesisStreamsInput"),
               value_get(input, "KinesisFirehoseInput"));
    add_format(w, value_get(schema, "RecordFormat"));
    for (int i = 2; i <= value_int(value_get(input, "InputParallelism"), "Count", 1); i++) {
        add_name(w, "CREATE VIEW ", arena_format(w->arena, "%.*s_%03d", PRINT_BYTES(prefix), i));
        add_name(w, " AS SELECT STREAM * FROM ", first);
        add(w, " WHERE FALSE;\n");
    }
}

static void add_table(struct writer *w, const struct value *reference)
{
    const struct value *schema = value_get(reference, "ReferenceSchema");
    struct bytes key = value_bytes(value_get(reference, "S3ReferenceDataSource"), "FileKey");
    size_t start = key.size;
    while (start > 0 && key.data[start - 1] != '/') {
        start--;
    }
    add_name(w, "CREATE REFERENCE TABLE ", value_bytes(reference, "TableName"));
    add_columns(w, schema);
    add_quoted(w, " FROM FILE ", "'", bytes_of(key.data + start, key.size - start));
    add_format(w, value_get(schema, "RecordFormat"));
}

static void add_output(struct writer *w, const struct value *output)
{
    add_name(w, "CREATE OUTPUT FROM ", value_bytes(output, "Name"));
    add_stream(w, " TO STREAM ", value_get(output, "KinesisStreamsOutput"),
               value_get(output, "KinesisFirehoseOutput"));
    add_format(w, value_get(output, "DestinationSchema"));
}

enum status configuration_to_sql(struct arena *arena, const struct value *configuration,
                                 struct configuration_sql *out, struct error *error)
{
    struct writer w = {.arena = arena};
    VALUE_FOR_EACH(input, value_get(configuration, "Inputs"))
    {
        add_input(&w, input);
    }
    VALUE_FOR_EACH(reference, value_get(configuration, "ReferenceDataSources"))
    {
        add_table(&w, reference);
    }
    out->code_offset = w.out.size;
    add_bytes(&w, value_bytes(configuration, "ApplicationCode"));
    const struct value *outputs = value_get(configuration, "Outputs");
    add(&w,
        value_count(outputs) > 0 ? "\n;\n" : ""); /* the code may end in a comment, or without ; */
    VALUE_FOR_EACH(output, outputs)
    {
        add_output(&w, output);
    }
    out->text = arena_copy(arena, buf_bytes(&w.out));
    buf_release(&w.out);
    return w.problem == NULL ? STATUS_OK : error_set(error, STATUS_INVALID, "%s", w.problem);
}

/* The code is stored once, as a range of the SQL. */
struct bytes configuration_save(struct arena *arena, const struct value *configuration,
                                struct configuration_sql sql)
{
    struct value *saved = configuration_normalize(arena, configuration);
    if (sql.text.size > 0) {
        value_add_int(arena, saved, "code_offset", (int64_t)sql.code_offset);
        value_add_int(arena, saved, "code_size",
                      (int64_t)value_bytes(saved, "ApplicationCode").size);
        value_add_int(arena, saved, "sql_checksum", crc32c(0, sql.text.data, sql.text.size));
        value_remove(saved, "ApplicationCode");
    }
    return tree_text(arena, saved);
}

struct value *configuration_load(struct arena *arena, struct bytes api, struct bytes sql)
{
    const struct value *saved = NULL;
    struct value *loaded = api.size > 0 && tree_read(arena, api, &saved) == STATUS_OK
                               ? configuration_normalize(arena, saved)
                               : NULL;
    loaded = loaded != NULL ? loaded : value_new(arena, VALUE_STRUCT);
    if (sql.size == 0) {
        return loaded;
    }
    size_t offset = (size_t)value_int(loaded, "code_offset", 0),
           size = (size_t)value_int(loaded, "code_size", 0);
    if (value_int(loaded, "sql_checksum", -1) == crc32c(0, sql.data, sql.size) &&
        offset <= sql.size && size <= sql.size - offset) {
        value_add_bytes(arena, loaded, "ApplicationCode", bytes_of(sql.data + offset, size));
        return loaded;
    }
    value_add_bytes(arena, loaded, "ApplicationCode", sql);
    value_add_int(arena, loaded, "ApplicationVersionId",
                  (uint32_t)value_int(loaded, "ApplicationVersionId", 0) + 1);
    value_remove(loaded, "code_offset");
    value_remove(loaded, "Inputs");
    value_remove(loaded, "Outputs");
    value_remove(loaded, "ReferenceDataSources");
    return loaded;
}
