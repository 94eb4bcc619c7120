/* Schemas: the columns that conversions of the Firehose interface name, as Glue has them on AWS. */
#include <stdio.h>
#include <string.h>

#include "apps/cli/common/args.h"
#include "apps/cli/delivery/delivery.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/json_reader.h"
#include "lib/record/columns.h"
#include "lib/record/infer.h"
#include "lib/record/moment.h"

enum { SAMPLE_RECORDS = 1000, SAMPLE_RECORDS_MAX = 1000000 };

static int define(struct program *program, const char *name, enum weir_define what)
{
    const char *columns = program->delivery.columns;
    struct error why = {0};
    struct json body = {.compact = true};
    if (columns == NULL) {
        return program_fail(program, WEIR_INVALID, "a schema needs --columns 'ts timestamp, ...'");
    }
    if (strlen(columns) >= SPEC_COLUMNS_BYTES) {
        return program_fail(program, WEIR_INVALID, "--columns has %zu bytes; the limit is %d",
                            strlen(columns), SPEC_COLUMNS_BYTES - 1);
    }
    if (columns_parse(columns, NULL, &why) != STATUS_OK) {
        return program_fail(program, WEIR_INVALID, "%s", why.text);
    }
    json_object_begin(&body, NULL);
    json_string(&body, "columns", columns);
    json_object_end(&body);
    const struct weir_define_options options = {.what = what,
                                                .definition = {.kind = SPEC_SCHEMA_KIND,
                                                               .name = name,
                                                               .body = body.out.data,
                                                               .body_size = body.out.size}};
    int code = body.failed ? program_fail(program, WEIR_NO_MEMORY, "out of memory")
                           : delivery_change(program, &options);
    json_release(&body);
    return code;
}

int run_delivery_schema_create(struct program *program, const char *const *words)
{
    return define(program, words[0], WEIR_DEFINE_CREATE);
}

/* Whether the Firehose configuration in a delivery's definition names the schema DATABASE.TABLE. */
static bool uses_schema(struct bytes body, const char *schema, struct arena *arena)
{
    static const char key[] = "\"SchemaConfiguration\":";
    const uint8_t *at = body.size == 0 ? NULL : memmem(body.data, body.size, key, strlen(key));
    if (at == NULL) {
        return false;
    }
    struct json_reader json = {.at = at + strlen(key),
                               .end = body.data + body.size,
                               .arena = arena,
                               .depth_max = JSON_DEPTH_MAX};
    struct bytes name, database = bytes_of("", 0), table = database;
    for (bool more = json_take(&json, '{'); more && json_read_name(&json, &name) == STATUS_OK;) {
        struct bytes *value = bytes_equal(name, bytes_of_string("DatabaseName")) ? &database
                              : bytes_equal(name, bytes_of_string("TableName"))  ? &table
                                                                                 : NULL;
        bool is_wanted = json_peek(&json) == '"' && value != NULL;
        more = (is_wanted ? json_read_string(&json, value) : json_skip(&json)) == STATUS_OK &&
               json_take(&json, ',');
    }
    return bytes_equal(bytes_of_string(schema),
                       arena_format(arena, "%.*s.%.*s", (int)database.size,
                                    (const char *)database.data, (int)table.size,
                                    (const char *)table.data));
}

/* The schema has changed whether or not this works, so a failure is only a warning. */
static void warn_of_old_columns(struct program *program, const char *schema)
{
    const struct weir_define_options options = {
        .what = WEIR_DEFINE_LIST, .definition = {.kind = SPEC_KIND}, .bodies = true};
    AUTO(arena_release) struct arena arena = {0};
    struct weir_definitions *list = NULL;
    struct weir_error error;
    struct error why;
    struct spec spec;
    if (weir_define(program->client, &options, program->timeout_ms, &list, &error) != WEIR_OK) {
        (void)fputs("weirctl: delivery streams keep their columns until UpdateDestination is "
                    "called for them\n",
                    stderr);
        return;
    }
    for (size_t i = 0; i < list->count; i++) {
        const struct weir_definition *row = &list->definitions[i];
        struct bytes body = bytes_of(row->body, row->body_size);
        if (uses_schema(body, schema, &arena) && spec_parse(body, &spec, &why) == STATUS_OK &&
            spec.columns[0] != '\0' && strcmp(spec.columns, program->delivery.columns) != 0) {
            (void)fprintf(stderr,
                          "weirctl: delivery stream %s keeps its old columns until "
                          "UpdateDestination is called for it\n",
                          row->name);
        }
    }
    weir_definitions_free(list);
}

int run_delivery_schema_update(struct program *program, const char *const *words)
{
    int code = define(program, words[0], WEIR_DEFINE_UPDATE);
    if (code == EXIT_CODE_OK) {
        warn_of_old_columns(program, words[0]);
    }
    return code;
}

int run_delivery_schema_delete(struct program *program, const char *const *words)
{
    const struct weir_define_options options = {
        .what = WEIR_DEFINE_DELETE, .definition = {.kind = SPEC_SCHEMA_KIND, .name = words[0]}};
    return delivery_change(program, &options);
}

int run_delivery_schema_list(struct program *program, const char *const *words)
{
    static const char *const headings[] = {"NAME", "DEFINITION"};
    const struct weir_define_options options = {
        .what = WEIR_DEFINE_LIST, .definition = {.kind = SPEC_SCHEMA_KIND}, .bodies = true};
    struct weir_definitions *list = NULL;
    struct weir_error error;
    struct json json = {0};
    struct table table;
    (void)words;
    if (weir_define(program->client, &options, program->timeout_ms, &list, &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    table_init(&table, headings, 2);
    json_object_begin(&json, NULL);
    json_array_begin(&json, "schemas");
    for (size_t i = 0; i < list->count; i++) {
        const struct weir_definition *row = &list->definitions[i];
        json_object_begin(&json, NULL);
        json_string(&json, "name", row->name);
        json_raw(&json, "schema", bytes_of(row->body, row->body_size));
        json_object_end(&json);
        table_add(&table, TABLE_PLAIN, "%s", row->name);
        table_add(&table, TABLE_PLAIN, "%.*s", (int)row->body_size, (const char *)row->body);
    }
    json_array_end(&json);
    json_object_end(&json);
    weir_definitions_free(list);
    return program_print_either(program, &json, &table);
}

/* ---- infer ---- */

struct sample {
    struct weir_reader_options from;
    uint64_t wanted, records;
    struct infer *infer;
    bool failed; /* out of memory */
    bool has_gzip;
};

/* Reads until the sample has `until` records, or the shard has no more. */
static enum weir_status sample_shard(struct program *program, uint32_t shard, uint64_t until,
                                     struct sample *sample, struct weir_error *error)
{
    struct weir_reader *reader = NULL;
    enum weir_status status = weir_reader_open(program->client, program->stream, shard,
                                               &sample->from, program->timeout_ms, &reader, error);
    for (bool more = true; status == WEIR_OK && more && sample->records < until;) {
        struct weir_records *records = NULL;
        status = weir_reader_get(reader, program_left_ms(program), &records, error);
        more = status == WEIR_OK && records->count > 0 && !records->at_tip;
        for (size_t i = 0; status == WEIR_OK && i < records->count && sample->records < until;
             i++) {
            const struct weir_read_record *record = &records->records[i];
            sample->failed |=
                infer_add(sample->infer, bytes_of(record->data, record->data_size)) != STATUS_OK;
            sample->has_gzip |= record->data_size >= 2 && memcmp(record->data, "\x1f\x8b", 2) == 0;
            sample->records++;
        }
        weir_records_free(records);
    }
    weir_reader_close(reader);
    return status;
}

static bool is_readable(const char *state)
{
    return strcmp(state, "DELETED") != 0 && strcmp(state, "WAITING") != 0;
}

/* Each shard gives an equal share of what is still wanted: shards may have different records. */
static enum weir_status sample_stream(struct program *program, struct sample *sample,
                                      struct weir_error *error)
{
    struct weir_stream *stream = NULL;
    uint64_t shards = 0;
    enum weir_status status = weir_stream_describe(program->client, program->stream, false,
                                                   program->timeout_ms, &stream, error);
    for (uint32_t i = 0; status == WEIR_OK && i < stream->shard_count; i++) {
        shards += is_readable(stream->shards[i].state);
    }
    for (uint32_t i = 0; status == WEIR_OK && shards > 0 && sample->records < sample->wanted; i++) {
        if (is_readable(stream->shards[i].state)) {
            uint64_t share = (sample->wanted - sample->records + shards - 1) / shards;
            status = sample_shard(program, i, sample->records + share, sample, error);
            shards--;
        }
    }
    weir_stream_free(stream);
    return status;
}

static int print_columns(struct program *program, const struct sample *sample)
{
    AUTO(buf_release) struct buf text = {0};
    struct infer_counts counts = infer_counts(sample->infer);
    if (sample->failed || infer_write(sample->infer, &text) != STATUS_OK) {
        return program_fail(program, WEIR_NO_MEMORY, "out of memory");
    }
    if (text.size == 0) {
        return program_fail(
            program, WEIR_INVALID, "stream %s: %s", program->stream,
            sample->records == 0 ? "there are no records to infer columns from"
            : sample->has_gzip
                ? "the records are compressed by gzip; columns are inferred from plain JSON only"
                : "none of the records that were read is a JSON object with fields");
    }
    if (counts.rejected > 0) {
        (void)fprintf(stderr, "weirctl: records that are not JSON objects were left out: %llu\n",
                      (unsigned long long)counts.rejected);
    }
    if (counts.left_out > 0) {
        (void)fprintf(stderr, "weirctl: fields that cannot be columns were left out: %llu\n",
                      (unsigned long long)counts.left_out);
    }
    if (!program->json) {
        (void)printf("%.*s\n", (int)text.size, (const char *)text.data);
        return EXIT_CODE_OK;
    }
    struct json json = {0};
    json_object_begin(&json, NULL);
    json_text(&json, "columns", buf_bytes(&text));
    json_number(&json, "records", sample->records);
    json_number(&json, "objects", counts.objects);
    json_number(&json, "rejected", counts.rejected);
    json_object_end(&json);
    return program_print_json(program, &json);
}

int run_delivery_schema_infer(struct program *program, const char *const *words)
{
    struct sample sample = {.from = {.confirm_tip = true, .deaggregate = true},
                            .wanted = SAMPLE_RECORDS};
    struct weir_error error;
    struct error why;
    enum status status = program->stream == NULL
                             ? error_set(&why, STATUS_INVALID, "--stream is required")
                             : STATUS_OK;
    (void)words;
    if (status == STATUS_OK && program->count != NULL) {
        status =
            args_number(program->count, "--count", 1, SAMPLE_RECORDS_MAX, &sample.wanted, &why);
    }
    if (status == STATUS_OK && program->from != NULL) {
        sample.from.from = WEIR_AT_TIMESTAMP;
        status = moment_read(program->from, clock_unix_ms(), &sample.from.timestamp_ms, &why);
    }
    if (status != STATUS_OK) {
        return program_fail(program, WEIR_INVALID, "%s", why.text);
    }
    sample.infer = infer_new();
    int code = sample.infer == NULL ? program_fail(program, WEIR_NO_MEMORY, "out of memory")
               : sample_stream(program, &sample, &error) != WEIR_OK
                   ? program_error(program, &error)
                   : print_columns(program, &sample);
    infer_free(sample.infer);
    return code;
}
