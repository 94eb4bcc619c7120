/* Reads a sample of a stream, to infer columns or to check the declared ones. */
#include <stdio.h>
#include <string.h>

#include "apps/analytics/stated/stated.h"
#include "apps/cli/common/args.h"
#include "apps/cli/common/print.h"
#include "apps/cli/delivery/delivery.h"
#include "apps/registry/registry.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/json_reader.h"
#include "lib/delivery/spec/metadata.h"
#include "lib/gzip/gzip.h"
#include "lib/record/change.h"
#include "lib/record/columns.h"
#include "lib/record/debezium.h"
#include "lib/record/evolve.h"
#include "lib/record/moment.h"
#include "lib/record/scan.h"
#include "lib/record/spelling.h"
#include "lib/serde/table.h"

enum {
    SAMPLE_RECORDS = 1000,
    AUTO_RECORDS = 100000,
    AUTO_BYTES = 64 * 1024 * 1024,
    SAMPLE_RECORDS_MAX = 1000000
};

struct sample {
    const char *stream;
    const char *unique_keys, *partition_by; /* as in struct evolve_sample */
    struct bytes adopted;                   /* ditto */
    struct metadata_columns metadata;
    struct metadata_values values; /* of the present record */
    enum input_format format;
    uint8_t delimiter;
    const struct spec *spec; /* whose keys hold no fractions; may be NULL */
    bool has_keys;           /* deletions are applied, so their marker is no column */
    uint64_t unreadable;     /* parts of records */
    struct weir_reader_options from;
    uint64_t wanted, records;
    uint64_t bytes, bytes_max; /* of rows; the last record may exceed it; 0: no limit */
    const char *registry_name; /* NULL or "": none */
    struct registry *registry; /* while the stream is read */
    struct error undecoded;    /* of the last record that a schema has not decoded */
    struct infer *infer;
    struct spelling *spelling;    /* in its place */
    bool is_partial;              /* a shard may have had more */
    struct buf schemas;           /* of Debezium's events */
    struct serde_writers writers; /* of Avro and Protobuf, while the registry is open */
    struct evolution *evolution;  /* follows them; may be NULL */
    bool is_stated;               /* the present record is of one of them */
    struct infer_counts counts;
    bool failed; /* out of memory */
    bool has_gzip, has_arrays, has_debezium;
};

static enum status sample_add(struct sample *sample, struct bytes object)
{
    if (sample->spelling == NULL) {
        return infer_add(sample->infer, object);
    }
    if (sample->is_stated) { /* a schema's aliases may fill a column of another name */
        *sample->spelling = (struct spelling){0};
    }
    spelling_add_objects(sample->spelling, object);
    return STATUS_OK;
}

/* A deletion may have placeholders for its values. */
static enum status sample_object(void *context, struct bytes object)
{
    struct sample *sample = context;
    bool is_skipped =
        (sample->has_keys || sample->format == INPUT_DEBEZIUM) && change_is_deletion(object);
    sample->bytes += object.size;
    sample->has_debezium |= debezium_is_event(object);
    object = sample->is_stated ? bytes_of_string("{}") : object;
    if (is_skipped || sample->metadata.count == 0) {
        return is_skipped ? STATUS_OK : sample_add(sample, object);
    }
    AUTO(buf_release) struct buf extended = {0};
    enum status status = metadata_add(&sample->metadata, &sample->values, object, &extended, NULL);
    return status == STATUS_NO_MEMORY
               ? status
               : sample_add(sample, status == STATUS_OK ? buf_bytes(&extended) : object);
}

static enum status count_unreadable(void *context, struct bytes part, const char *why)
{
    struct sample *sample = context;
    (void)why;
    sample->bytes += part.size;
    sample->unreadable++;
    return STATUS_OK;
}

static void sample_record(struct sample *sample, struct bytes record)
{
    const struct object_sink sink = {sample_object, count_unreadable, sample};
    struct json_reader json = scan_of(scan_trimmed(record), NULL);
    bool is_gzip = gzip_is_packed(record),
         is_array = json_take(&json, '[') && json_take(&json, '{');
    enum input_format format =
        sample->format == INPUT_RAW && (is_gzip || is_array) ? INPUT_JSON : sample->format;
    const struct input_options input = {.format = format,
                                        .delimiter = sample->delimiter,
                                        .finds_types = true,
                                        .debezium.reads_flattened =
                                            sample->has_keys || format == INPUT_DEBEZIUM,
                                        .debezium.schemas = &sample->schemas};
    sample->failed |= record_objects(record, input, &sink) != STATUS_OK;
    sample->has_gzip |= is_gzip;
    sample->has_arrays |= is_array;
    sample->records++;
}

/* For a record that has been decoded. False: its schema states no columns. */
static bool add_writer(struct sample *sample, const struct framing *framing, size_t size)
{
    const struct serde_schema *schema = NULL;
    uint32_t number = 0;
    sample->writers.reads_events = sample->format == INPUT_DEBEZIUM;
    if (sample->registry != NULL &&
        registry_find(sample->registry, framing, 0, &schema, &(struct error){0}) == STATUS_OK) {
        sample->failed |=
            serde_writers_add(&sample->writers, schema, framing, size, &number) != STATUS_OK;
    }
    return number != 0;
}

/* A field that was renamed gets one column, with the name that was met first. */
static void follow_writers(struct sample *sample)
{
    AUTO(serde_history_release) struct serde_history history = {0};
    sample->failed |=
        sample->evolution != NULL &&
        (serde_writers_learn(&sample->writers, &history) != STATUS_OK ||
         serde_writers_follow(&sample->writers, sample->evolution, NULL) != STATUS_OK);
    serde_writers_release(&sample->writers);
}

/* Fails if a schema cannot be had now. */
static enum weir_status sample_framed(const struct program *program, struct sample *sample,
                                      struct bytes record, struct weir_error *error)
{
    AUTO(buf_release) struct buf key = {0};
    AUTO(buf_release) struct buf value = {0};
    const struct serde_stated *stated = NULL;
    struct error why;
    const struct weir_record_details *details = &sample->values.details;
    struct framing framing;
    if (sample->metadata.count > 0 &&
        details_framing(details, sample->values.key, FRAMING_KEY, &framing) &&
        registry_decode(sample->registry, &framing, program_left_ms(program), &key, NULL, &why) ==
            STATUS_OK) {
        sample->values.key = buf_bytes(&key);
    }
    enum status status = details_framing(details, record, FRAMING_VALUE, &framing)
                             ? registry_decode(sample->registry, &framing, program_left_ms(program),
                                               &value, &stated, &why)
                             : STATUS_NOT_FOUND;
    if (status == STATUS_INVALID) {
        sample->undecoded = why;
        sample->unreadable++;
        sample->records++;
    } else if (status == STATUS_OK || status == STATUS_NOT_FOUND) {
        struct bytes fields = serde_fields_of_rows(stated, sample->format == INPUT_DEBEZIUM);
        sample->is_stated = status == STATUS_OK && add_writer(sample, &framing, record.size);
        sample->failed |= !sample->is_stated && fields.size > 0 &&
                          !debezium_collect_schema(&sample->schemas, fields);
        sample_record(sample, status == STATUS_OK ? buf_bytes(&value) : record);
    } else {
        (void)snprintf(error->text, sizeof(error->text), "%s", why.text);
        return error->status = WEIR_UNAVAILABLE;
    }
    return WEIR_OK;
}

static bool sample_has_room(const struct sample *sample, uint64_t records, uint64_t bytes)
{
    return sample->records < records && (sample->bytes_max == 0 || sample->bytes < bytes) &&
           (sample->spelling == NULL || spelling_verdict(sample->spelling) != SPELLING_RIGHT);
}

/* Reads the shard's share of what is still wanted from so many `shards`, or all that it has. */
static enum weir_status sample_shard(const struct program *program, uint32_t shard, uint64_t shards,
                                     struct sample *sample, struct weir_error *error)
{
    uint64_t until = sample->records + (sample->wanted - sample->records + shards - 1) / shards;
    uint64_t until_bytes =
        sample->bytes_max == 0
            ? 0
            : sample->bytes + (sample->bytes_max - sample->bytes + shards - 1) / shards;
    struct weir_reader *reader = NULL;
    enum weir_status status = weir_reader_open_detailed(
        program->client, sample->stream, shard, &sample->from, program->timeout_ms, &reader, error);
    for (bool more = true;
         status == WEIR_OK && more && sample_has_room(sample, until, until_bytes);) {
        struct weir_records *records = NULL;
        status = weir_reader_get(reader, program_left_ms(program), &records, error);
        more = status == WEIR_OK && records->count > 0 && !records->at_tip;
        for (size_t i = 0;
             status == WEIR_OK && i < records->count && sample_has_room(sample, until, until_bytes);
             i++) {
            const struct weir_read_record *record = &records->records[i];
            const struct weir_record_details *details = weir_records_details(records, i);
            sample->values.details = details != NULL ? *details : (struct weir_record_details){0};
            sample->values.key = details_key(&sample->values.details);
            status =
                sample_framed(program, sample, bytes_of(record->data, record->data_size), error);
        }
        weir_records_free(records);
    }
    sample->is_partial |= !sample_has_room(sample, until, until_bytes);
    weir_reader_close(reader);
    return status;
}

static bool is_readable(const char *state)
{
    return strcmp(state, "DELETED") != 0 && strcmp(state, "WAITING") != 0;
}

/* Each shard gives an equal share of what is still wanted: shards may have different records. */
static enum weir_status sample_stream(const struct program *program, struct sample *sample,
                                      struct weir_error *error)
{
    struct weir_stream *stream = NULL;
    uint64_t shards = 0;
    if (sample->registry_name != NULL && sample->registry_name[0] != '\0') {
        sample->registry = registry_open(program->client, sample->registry_name);
        sample->failed |= sample->registry == NULL;
    }
    enum weir_status status = weir_stream_describe(program->client, sample->stream, false,
                                                   program->timeout_ms, &stream, error);
    for (uint32_t i = 0; status == WEIR_OK && i < stream->shard_count; i++) {
        shards += is_readable(stream->shards[i].state);
    }
    for (uint32_t i = 0; status == WEIR_OK && shards > 0 &&
                         sample_has_room(sample, sample->wanted, sample->bytes_max);
         i++) {
        if (is_readable(stream->shards[i].state)) {
            status = sample_shard(program, i, shards, sample, error);
            shards--;
        }
    }
    weir_stream_free(stream);
    follow_writers(sample);
    registry_close(sample->registry);
    return status;
}

static void hint_at_debezium(const struct sample *sample)
{
    if (sample->has_debezium) {
        (void)fputs(
            "weirctl: these are Debezium's events: --input-format debezium-json gives their rows\n",
            stderr);
    }
}

void delivery_hint_at_input_format(const struct program *program, const struct spec *spec)
{
    struct sample sample = {.stream = spec->source,
                            .from = {.confirm_tip = true, .deaggregate = true, .uncounted = true},
                            .registry_name = spec->registry,
                            .wanted = 1,
                            .infer = infer_new()};
    if (sample.infer != NULL &&
        sample_stream(program, &sample, &(struct weir_error){0}) == WEIR_OK) {
        hint_at_debezium(&sample);
    }
    if (sample.undecoded.status != STATUS_OK) {
        (void)fprintf(stderr, "weirctl: a record cannot be read: %s\n", sample.undecoded.text);
    }
    buf_release(&sample.schemas);
    infer_free(sample.infer);
}

/* False: not all of the stream was read. */
static bool sample_spelling(const struct program *program, const struct spec *spec, uint64_t wanted,
                            struct spelling *check)
{
    struct sample sample = {.stream = spec->source,
                            .registry_name = spec->registry,
                            .format = spec->input,
                            .has_keys = spec->unique_keys[0] != '\0',
                            .from = {.confirm_tip = true, .deaggregate = true, .uncounted = true},
                            .wanted = wanted,
                            .bytes_max = AUTO_BYTES,
                            .spelling = check};
    const bool is_read =
        metadata_parse(spec->metadata, &sample.metadata, &(struct error){0}) == STATUS_OK &&
        sample_stream(program, &sample, &(struct weir_error){0}) == WEIR_OK;
    buf_release(&sample.schemas);
    return is_read && !sample.failed && !sample.is_partial;
}

/* Whether the stream's records are those that the delivery's columns get. */
static bool is_foreseeable(const struct spec *spec)
{
    return spec->source[0] != '\0' && spec->function[0] == '\0' &&
           spec->unpack != SPEC_UNPACK_LOGS && spec->split != SPEC_SPLIT_DELIMITER;
}

enum status delivery_check_spelling(const struct program *program, const char *name,
                                    const struct spec *spec, struct error *error)
{
    AUTO(columns_release) struct columns columns = {0};
    AUTO(arena_release) struct arena arena = {0};
    const bool is_json =
        spec->input == INPUT_RAW || spec->input == INPUT_JSON || spec->input == INPUT_DEBEZIUM;
    if (spec->columns[0] == '\0' || spec->from_queue || !is_json || !is_foreseeable(spec)) {
        return STATUS_OK;
    }
    const enum status status = spec_columns(spec, &columns, error);
    if (status != STATUS_OK) {
        return status;
    }
    struct spelling check = spelling_of_columns(&arena, &columns);
    bool is_whole = sample_spelling(program, spec, SAMPLE_RECORDS, &check);
    if (!is_whole && spelling_verdict(&check) == SPELLING_WRONG) { /* it may only be rare */
        is_whole = sample_spelling(program, spec, SAMPLE_RECORDS_MAX, &check);
    }
    if (!is_whole || spelling_verdict(&check) != SPELLING_WRONG) {
        return STATUS_OK;
    }
    char text[sizeof(error->text)];
    spelling_describe(&check, bytes_of_string(name), text, sizeof(text));
    return error_set(error, STATUS_INVALID, "the column %s", text);
}

/* Appends the columns to `text`, and prints warnings. */
static enum status infer_from_stream(const struct program *program, struct sample *sample,
                                     struct buf *text, struct error *error)
{
    struct weir_error why = {0};
    if (sample->format == INPUT_CSV) {
        return error_set(error, STATUS_INVALID, "CSV without a header has no names to infer");
    }
    sample->infer = infer_new();
    if (sample->infer == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    AUTO(evolution_release)
    struct evolution e = {.rules.key_count = sample->has_keys, .columns = &(struct columns){0}};
    sample->evolution = &e;
    enum weir_status status = sample_stream(program, sample, &why);
    sample->evolution = NULL;
    struct infer_counts counts = infer_counts(sample->infer);
    counts.rejected += sample->unreadable;
    sample->counts = counts;
    if (sample->spec != NULL) {
        infer_mark_keys(sample->infer, sample->spec->unique_keys, sample->spec->partition_by);
    }
    const struct evolve_sample taken = {.values = sample->infer,
                                        .adopted = sample->adopted,
                                        .schemas = buf_bytes(&sample->schemas),
                                        .unique_keys = sample->unique_keys,
                                        .partition_by = sample->partition_by,
                                        .has_keys = sample->has_keys,
                                        .has_deletions = sample->format == INPUT_DEBEZIUM};
    sample->failed |=
        evolution_take_sample(&e, &taken) != STATUS_OK ||
        (e.changes > 0 && buf_append(text, e.text.data, e.text.size - 1) != STATUS_OK);
    infer_free(sample->infer);
    buf_release(&sample->schemas);
    if (status != WEIR_OK) {
        return error_set(error, (enum status)status, "%s", why.text);
    }
    if (sample->failed) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    if (text->size == 0 && sample->undecoded.status != STATUS_OK) {
        return error_set(error, STATUS_INVALID, "stream %s: a record cannot be read: %s",
                         sample->stream, sample->undecoded.text);
    }
    if (text->size == 0) {
        return error_set(
            error, STATUS_INVALID, "stream %s: %s", sample->stream,
            sample->records == 0
                ? "there are no records to infer columns from"
                : "none of the records that were read is a JSON object with fields: check --input-format, or put the file with weir put --rows");
    }
    hint_at_debezium(sample);
    if (e.notices.outdated[0] != '\0') {
        (void)fprintf(stderr, "weirctl: at the source, %s\n", e.notices.outdated);
    }
    if (counts.rejected > 0) {
        (void)fprintf(stderr, "weirctl: records that are not JSON objects were left out: %llu\n",
                      (unsigned long long)counts.rejected);
    }
    if (counts.left_out > 0) {
        (void)fprintf(stderr, "weirctl: fields that cannot be columns were left out: %llu\n",
                      (unsigned long long)counts.left_out);
    }
    return STATUS_OK;
}

/* Whether a field that the list leaves out is sure to be stored once it has a value. */
static bool adds_unlisted_columns(const struct program *program, const struct spec *spec)
{
    const struct weir_define_options get = {
        .what = WEIR_DEFINE_GET, .definition = {.kind = TARGET_KIND, .name = spec->target}};
    struct weir_definitions *list = NULL;
    struct target target;
    bool is_known =
        weir_define(program->client, &get, program->timeout_ms, &list, NULL) == WEIR_OK &&
        target_parse(bytes_of(list->definitions->body, list->definitions->body_size), &target,
                     &(struct error){0}) == STATUS_OK;
    weir_definitions_free(list);
    return is_known && (target_traits(&target)->adds_columns == TARGET_ADDS_COLUMNS ||
                        (target_traits(&target)->adds_columns == TARGET_ADDS_COLUMNS_WITHOUT_KEYS &&
                         spec->unique_keys[0] == '\0'));
}

enum status delivery_infer_columns(const struct program *program, struct spec *spec,
                                   struct error *error)
{
    AUTO(buf_release) struct buf text = {0};
    struct sample sample = {.stream = spec->source,
                            .registry_name = spec->registry,
                            .format = spec->input,
                            .delimiter = (uint8_t)spec->input_delimiter[0],
                            .spec = spec,
                            .has_keys = spec->unique_keys[0] != '\0',
                            .from = {.confirm_tip = true, .deaggregate = true},
                            .wanted = AUTO_RECORDS,
                            .bytes_max = AUTO_BYTES};
    if (!is_foreseeable(spec)) {
        return error_set(
            error, STATUS_INVALID,
            "--columns auto needs --stream, and cannot foresee the results of --through, --split TEXT or --unpack cloudwatch-logs");
    }
    if (adds_unlisted_columns(program, spec)) {
        sample.unique_keys = spec->unique_keys;
        sample.partition_by = spec->partition_by;
    }
    AUTO(buf_release) struct buf adopted = {0};
    const struct stated_request request = {.client = program->client,
                                           .timeout_ms = program->timeout_ms,
                                           .stream = spec->source,
                                           .unique_keys = spec->unique_keys,
                                           .partition_by = spec->partition_by};
    enum status status =
        spec_keeps_objects(spec) ? stated_by_sql(&request, &adopted, error) : STATUS_OK;
    status = status == STATUS_OK ? metadata_parse(spec->metadata, &sample.metadata, error) : status;
    if (status == STATUS_OK && metadata_state_types(&sample.metadata, &adopted) != STATUS_OK) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    sample.adopted = buf_bytes(&adopted);
    status = status == STATUS_OK ? infer_from_stream(program, &sample, &text, error) : status;
    if (status != STATUS_OK) {
        return status;
    }
    if (text.size >= sizeof(spec->columns)) {
        return error_set(error, STATUS_INVALID,
                         "the records have too many fields for --columns auto");
    }
    (void)snprintf(spec->columns, sizeof(spec->columns), "%.*s", (int)text.size,
                   (const char *)text.data);
    if (spec->input == INPUT_RAW && (sample.has_gzip || sample.has_arrays)) {
        spec->input = INPUT_JSON;
        spec->split = SPEC_SPLIT_NONE;
    }
    (void)fprintf(stderr, "weirctl: the columns are %s\n", spec->columns);
    return STATUS_OK;
}

static int print_columns(struct program *program, struct sample *sample)
{
    AUTO(buf_release) struct buf text = {0};
    struct error why;
    enum status status = infer_from_stream(program, sample, &text, &why);
    if (status != STATUS_OK) {
        return program_fail(program, (enum weir_status)status, "%s", why.text);
    }
    if (sample->format == INPUT_RAW && (sample->has_gzip || sample->has_arrays)) {
        (void)fputs(
            "weirctl: some records are arrays or gzip: deliver them with --input-format json\n",
            stderr);
    }
    if (!program->json) {
        (void)print_data(bytes_of(text.data, text.size));
        (void)putchar('\n');
        return EXIT_CODE_OK;
    }
    struct json json = {0};
    json_object_begin(&json, NULL);
    json_text(&json, "columns", buf_bytes(&text));
    json_number(&json, "records", sample->records);
    json_number(&json, "objects", sample->counts.objects);
    json_number(&json, "rejected", sample->counts.rejected);
    json_object_end(&json);
    return program_print_json(program, &json);
}

int run_delivery_schema_infer(struct program *program, const char *const *words)
{
    struct sample sample = {.stream = program->stream,
                            .registry_name = args_given(&program->args, "--registry", 0),
                            .from = {.confirm_tip = true, .deaggregate = true},
                            .wanted = SAMPLE_RECORDS};
    struct error why;
    enum status status = program->stream == NULL
                             ? error_set(&why, STATUS_INVALID, "--stream is required")
                             : delivery_take_input_format(program, &sample.format, &why);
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
    return print_columns(program, &sample);
}
