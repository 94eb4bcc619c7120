#include "apps/delivery/record/record.h"

#include <string.h>

#include "apps/delivery/record/failure.h"
#include "apps/delivery/record/origin.h"
#include "apps/delivery/record/route.h"
#include "apps/delivery/record/tombstone.h"
#include "apps/delivery/record/unpack.h"
#include "base/cleanup.h"
#include "base/json_reader.h"
#include "base/sha256.h"
#include "base/text.h"
#include "lib/delivery/filter/filter.h"
#include "lib/delivery/spec/path.h"
#include "lib/gzip/gzip.h"
#include "lib/record/columns.h"
#include "lib/record/scan.h"
#include "lib/serde/serde.h"

/* A record on its way, and what is known of it. */
struct arrival {
    const struct spec *spec;
    const struct columns *columns;
    const struct item *item;
    struct bytes partition_key;
    struct record_key key;
    const struct record_keys *keys;
    struct bundle *bundle;
    struct bytes encoded; /* what is stored of an item with a writer */
};

enum status record_fail(struct bytes data, const struct item *item, const char *code,
                        const char *text, const char *function, struct bundle *bundle)
{
    struct group *group = bundle_group(bundle, FAILED_PROCESSING, NULL, 0, item->arrival_ms);
    struct buf line = {0};
    const struct failure failure = {.type = FAILED_PROCESSING,
                                    .code = code,
                                    .text = text,
                                    .record = data,
                                    .attempts = 1,
                                    .item = *item,
                                    .ended_ms = item->arrival_ms,
                                    .origin = origin_of(buf_bytes(&bundle->origins), item),
                                    .function = function};
    enum status status = group == NULL ? STATUS_NO_MEMORY : failure_write(&failure, &line);
    if (status == STATUS_OK) {
        group->has_function_failures |= strncmp(code, "Lambda.", strlen("Lambda.")) == 0;
        status = bundle_add(bundle, group, buf_bytes(&line), (struct bytes){0}, item);
    }
    buf_release(&line);
    return status;
}

static enum status fail(const struct arrival *a, struct bytes data, const char *code,
                        const char *text)
{
    return record_fail(data, a->item, code, text, NULL, a->bundle);
}

static struct bytes delimiter_behind(const struct spec *spec, struct bytes data)
{
    struct bytes delimiter = bytes_of_string(spec->delimiter);
    bool there = data.size >= delimiter.size && memcmp(data.data + data.size - delimiter.size,
                                                       delimiter.data, delimiter.size) == 0;
    bool wanted =
        spec->delimit == SPEC_DELIMIT_ALWAYS || (spec->delimit == SPEC_DELIMIT_MISSING && !there);
    return wanted ? delimiter : bytes_of("", 0);
}

/* ---- partition keys ---- */

static enum status find_given(const struct record_keys *keys, const char *name, struct bytes *out)
{
    for (size_t i = 0; keys != NULL && i < keys->count; i++) {
        if (strcmp(keys->keys[i].name, name) == 0 && keys->keys[i].value.size > 0) {
            *out = keys->keys[i].value;
            return STATUS_OK;
        }
    }
    return STATUS_NOT_FOUND;
}

#define EXTRACTION_FAILED "DynamicPartitioning.MetadataExtractionFailed"
#define NO_JSON           "Non JSON record provided"

static enum status add_passing(const struct arrival *a, struct bytes data)
{
    struct group *group = bundle_group(a->bundle, GROUP_PASSING, NULL, 0, a->item->arrival_ms);
    enum status status = group == NULL
                             ? STATUS_NO_MEMORY
                             : bundle_add(a->bundle, group, data, (struct bytes){0}, a->item);
    return status == STATUS_OK && a->spec->function[0] != '\0'
               ? bundle_add_partition_key(a->bundle, group, a->partition_key)
               : status;
}

static enum status fail_key(const struct arrival *a, struct bytes data, enum status why)
{
    return fail(a, data, EXTRACTION_FAILED,
                why == STATUS_NOT_FOUND ? "partitionKeys values must not be null or empty"
                : why == STATUS_VALIDATION
                    ? "strftime needs a Unix time, or a time such as 2026-02-01 10:00:00"
                    : NO_JSON);
}

/* The records of one partition key are in one group, which a function gets in order. */
static struct group *group_of_partition_key(const struct arrival *a)
{
    uint8_t digest[SHA256_BYTES];
    sha256_of(a->partition_key, digest);
    const uint8_t number = (uint8_t)(get_u32(digest) % a->spec->parallelization);
    const struct bytes value = bytes_of(&number, 1);
    return bundle_group(a->bundle, NULL, &value, 1, a->item->arrival_ms);
}

/* `table` is one of the definition's. */
static enum status add_to_table(const struct arrival *a, struct bytes table, struct bytes data)
{
    size_t count = spec_has_several_tables(a->spec) ? 1 : 0;
    struct group *group = bundle_group(a->bundle, NULL, &table, count, a->item->arrival_ms);
    return group == NULL ? STATUS_NO_MEMORY
                         : bundle_add(a->bundle, group, data, bytes_of("", 0), a->item);
}

/* The records of a table stay in one group, in their order. The function's value of a key beats the query's. */
static enum status add_routed(const struct arrival *a, struct bytes data, struct arena *arena)
{
    AUTO(buf_release) struct buf deletion = {0};
    struct bytes values[SPEC_KEYS_MAX] = {0}, table;
    struct error why;
    for (size_t i = 0; i < a->spec->key_count; i++) {
        const struct spec_key *key = &a->spec->keys[i];
        struct bytes value;
        enum status status = find_given(a->keys, key->name, &value);
        if (status != STATUS_OK && key->path[0] != '\0' && !key->is_expression) {
            status = path_find(key->path, scan_trimmed(data), arena, &value);
        }
        if (status == STATUS_OK) {
            values[i] = value;
        } else if (status != STATUS_NOT_FOUND) {
            return status == STATUS_NO_MEMORY ? status : fail_key(a, data, status);
        }
    }
    enum status status = route_record(a->spec, values, data, &table, &deletion, &why);
    if (status != STATUS_OK) {
        return status == STATUS_INVALID ? fail(a, data, ROUTE_FAILED, why.text) : status;
    }
    return add_to_table(a, table, deletion.size > 0 ? buf_bytes(&deletion) : data);
}

enum status record_add_to_table(const struct spec *spec, struct bytes table, struct bytes data,
                                const struct item *item, struct bundle *bundle)
{
    const struct arrival a = {.spec = spec, .item = item, .bundle = bundle};
    if (table.size == 0) {
        return fail(
            &a, data, ROUTE_FAILED,
            "The row is one of several that a function has made of a record, and its table is not known any more: put it again");
    }
    return route_has_table(spec, table) ? add_to_table(&a, table, data)
                                        : fail(&a, data, ROUTE_FAILED, ROUTE_NOT_LISTED);
}

/* Into the group of its keys; with expressions it waits for their values first. */
static enum status add_sorted(const struct arrival *a, struct bytes data)
{
    AUTO(arena_release) struct arena arena = {.limit = ARENA_REQUEST_LIMIT};
    const struct spec *spec = a->spec;
    struct bytes values[SPEC_KEYS_MAX];
    if (spec->has_expressions && a->keys == NULL) {
        return add_passing(a, data);
    }
    if (spec->routes && spec->key_count > 0) {
        return add_routed(a, data, &arena);
    }
    for (size_t i = 0; i < spec->key_count; i++) {
        const struct spec_key *key = &spec->keys[i];
        bool is_given = key->path[0] == '\0' || key->is_expression;
        enum status status = is_given
                                 ? find_given(a->keys, key->name, &values[i])
                                 : path_find(key->path, scan_trimmed(data), &arena, &values[i]);
        if (status != STATUS_OK) {
            return status == STATUS_NO_MEMORY ? status : fail_key(a, data, status);
        }
    }
    struct group *group =
        spec->invokes && spec->parallelization > 1
            ? group_of_partition_key(a)
            : bundle_group(a->bundle, NULL, values, spec->key_count, a->item->arrival_ms);
    enum status status =
        group == NULL ? STATUS_NO_MEMORY
                      : bundle_add(a->bundle, group, a->item->writer != 0 ? a->encoded : data,
                                   delimiter_behind(spec, data), a->item);
    return status == STATUS_OK && (spec->invokes || spec_keeps_keys(spec))
               ? bundle_add_partition_key(a->bundle, group, a->partition_key)
               : status;
}

bool record_take_value(struct bytes *rest, struct bytes *out)
{
    struct bytes text = scan_trimmed(*rest);
    struct json_reader json = scan_of(text, NULL);
    uint8_t first = json_peek(&json);
    bool is_json = (first == '{' || first == '[') && scan_value(&json, NULL);
    size_t used = is_json ? (size_t)(json.at - text.data) : scan_broken_size(text);
    size_t left =
        used == text.size ? 0 : scan_trimmed(bytes_of(text.data + used, text.size - used)).size;
    *out = bytes_of(rest->data, rest->size - left);
    *rest = left == 0 ? (struct bytes){0} : bytes_of(rest->data + out->size, left);
    return is_json;
}

/* Each JSON value goes by its own keys. */
static enum status add_values(const struct arrival *a, struct bytes data)
{
    enum status status = STATUS_OK;
    do {
        struct bytes value;
        status = record_take_value(&data, &value) ? add_sorted(a, value)
                                                  : fail(a, value, EXTRACTION_FAILED, NO_JSON);
    } while (data.size > 0 && status == STATUS_OK);
    return status;
}

static enum status add_row(const struct arrival *a, struct bytes data)
{
    const struct spec *spec = a->spec;
    bool reads_json = false;
    for (size_t i = 0; i < spec->key_count; i++) {
        reads_json = reads_json || spec->routes || spec->keys[i].path[0] != '\0';
    }
    bool is_evaluated = spec->has_expressions && a->keys != NULL; /* jq has read it as one value */
    return reads_json && !is_evaluated ? add_values(a, data) : add_sorted(a, data);
}

/* A redriven row has no origin if its destination has refused it, but then it has its columns. */
static enum status add_with_metadata(const struct arrival *a, struct bytes data)
{
    AUTO(buf_release) struct buf extended = {0};
    struct metadata_columns columns;
    struct metadata_values values;
    struct error why;
    if (!origin_read(origin_of(buf_bytes(&a->bundle->origins), a->item), &values)) {
        return add_row(a, data);
    }
    values.arrival_ms = a->item->arrival_ms;
    enum status status = metadata_parse(a->spec->metadata, &columns, NULL);
    status = status == STATUS_OK ? metadata_add(&columns, &values, data, &extended, &why) : status;
    if (status == STATUS_VALIDATION) {
        return fail(a, data, "DataFormatConversion.MalformedData", why.text);
    }
    return status == STATUS_OK ? add_row(a, extended.size > 0 ? buf_bytes(&extended) : data)
                               : status;
}

static enum status add_one(const struct arrival *a, struct bytes data)
{
    enum row_verdict verdict = ROW_PASSES;
    if (a->keys == NULL && spec_judge_row(a->spec, data, &verdict) != STATUS_OK) {
        return STATUS_NO_MEMORY;
    }
    if (verdict != ROW_PASSES) {
        return verdict == ROW_LEFT_OUT ? STATUS_OK
                                       : fail(a, data, "Filter.ParseError",
                                              "The filter needs a record that is one JSON object");
    }
    if (a->spec->function[0] != '\0' && a->keys == NULL) {
        return add_passing(a, data);
    }
    return a->spec->metadata[0] != '\0' ? add_with_metadata(a, data) : add_row(a, data);
}

/* ---- taken apart ---- */

/* One JSON object after another; what is between them is dropped. A broken line fails alone. */
static enum status split_json(const struct arrival *a, struct bytes data)
{
    enum status status = STATUS_OK;
    for (data = scan_trimmed(data); data.size > 0 && status == STATUS_OK;) {
        struct json_reader json = scan_of(data, NULL);
        struct bytes value;
        if (data.data[0] == '{' && scan_value(&json, &value)) {
            status = add_one(a, value);
        } else {
            value = bytes_of(data.data, scan_broken_size(data));
            status = fail(a, value, "RecordDeAggregation.ParseError", "The record is not JSON");
        }
        data = scan_trimmed(bytes_of(data.data + value.size, data.size - value.size));
    }
    return status;
}

static enum status split_delimiter(const struct arrival *a, struct bytes data)
{
    const char *splitter = a->spec->splitter;
    size_t length = strlen(splitter);
    enum status status = STATUS_OK;
    while (data.size > 0 && status == STATUS_OK) {
        const uint8_t *end = memmem(data.data, data.size, splitter, length);
        size_t size = end == NULL ? data.size : (size_t)(end - data.data);
        if (size > 0) {
            status = add_one(a, bytes_of(data.data, size));
        }
        size_t taken = end == NULL ? size : size + length;
        data = bytes_of(data.data + taken, data.size - taken);
    }
    return status;
}

static enum status add_input_object(void *context, struct bytes object)
{
    return add_one(context, object);
}

static enum status fail_input(void *context, struct bytes part, const char *why)
{
    return fail(context, part, INPUT_FORMAT_ERROR, why);
}

/* With keys, tombstones must delete, which those of INPUT_DEBEZIUM do not. Without keys or with a function,
 * the wrapper may be what the user wants. */
static bool reads_flattened(const struct spec *spec)
{
    bool has_keys = spec->unique_keys[0] != '\0';
    return spec->input == INPUT_DEBEZIUM ? !has_keys : has_keys && spec->function[0] == '\0';
}

static enum status read_input_format(struct arrival a, struct bytes data)
{
    const struct object_sink sink = {add_input_object, fail_input, &a};
    enum input_format format = a.spec->input;
    bool has_columns =
        (format == INPUT_CSV || format == INPUT_CSV_HEADER) && a.spec->columns[0] != '\0';
    const struct input_options input = {
        .format = format,
        .delimiter = (uint8_t)a.spec->input_delimiter[0],
        .columns = has_columns ? a.columns : NULL,
        .debezium.reads_flattened = reads_flattened(a.spec),
        /* A function may change the types. */
        .debezium.schemas = a.spec->function[0] == '\0' ? &a.bundle->schemas : NULL};
    return record_objects(data, input, &sink);
}

static enum status split(const struct arrival *a, struct bytes data)
{
    if (a->spec->input != INPUT_RAW ||
        (reads_flattened(a->spec) && debezium_flattened(data).size > 0)) {
        return read_input_format(*a, data);
    }
    switch (a->spec->split) {
    case SPEC_SPLIT_JSON:
        return split_json(a, data);
    case SPEC_SPLIT_DELIMITER:
        return split_delimiter(a, data);
    case SPEC_SPLIT_NONE:
    default:
        return add_one(a, data);
    }
}

/* ---- unpacked ---- */

static enum status add_messages(const struct arrival *a, struct bytes packed, struct bytes text)
{
    AUTO(arena_release) struct arena arena = {.limit = ARENA_REQUEST_LIMIT};
    struct log_events events = {.json = {.at = text.data,
                                         .end = text.data + text.size,
                                         .arena = &arena,
                                         .depth_max = JSON_DEPTH_MAX}};
    struct bytes message;
    enum status status = log_events_next(&events, &message);
    while (status == STATUS_OK) {
        status = split(a, message);
        status = status == STATUS_OK ? log_events_next(&events, &message) : status;
    }
    return status == STATUS_NOT_FOUND ? STATUS_OK
           : status == STATUS_INVALID ? fail(a, packed, "CloudWatchLogProcessing.ParseError",
                                             "The record contains no CloudWatch Logs events")
                                      : status;
}

static enum status unpack(const struct arrival *a, struct bytes data)
{
    AUTO(buf_release) struct buf text = {0};
    enum status status = gzip_unpack(data, RECORD_UNPACKED_MAX, &text);
    if (status == STATUS_CORRUPT || status == STATUS_TOO_LARGE) {
        return fail(a, data, "Decompression.Failed",
                    status == STATUS_CORRUPT ? "The record is not gzip"
                                             : "The decompressed record is larger than 20 MiB");
    }
    if (status == STATUS_OK) {
        status = a->spec->unpack == SPEC_UNPACK_LOGS ? add_messages(a, data, buf_bytes(&text))
                                                     : split(a, buf_bytes(&text));
    }
    return status;
}

/* Two deletions for one tombstone stay one record, which counts once. But a function expects one object
 * in each record. */
static enum status add_tombstone(const struct arrival *a, struct bytes data)
{
    AUTO(json_release) struct json json = {.compact = true};
    struct error why;
    if (bytes_equal(a->key.text, a->partition_key) &&
        tombstone_write_verbatim(a->spec, a->key, &json)) {
        json.needs_comma = false;
    }
    size_t verbatim_size = json.out.size, added = 0;
    enum status written = tombstone_write(a->spec, a->key, &json, &why), status = STATUS_OK;
    if (written != STATUS_OK && written != STATUS_VALIDATION) {
        return written;
    }
    if (verbatim_size > 0 && (written != STATUS_OK || a->spec->function[0] != '\0')) {
        added = verbatim_size;
        status = add_one(a, bytes_of(json.out.data, added));
    }
    if (status != STATUS_OK) {
        return status;
    }
    return written == STATUS_OK ? add_one(a, bytes_of(json.out.data + added, json.out.size - added))
                                : fail(a, data, "DataFormatConversion.MalformedData", why.text);
}

struct source_record source_record_of(const struct weir_read_record *record,
                                      const struct weir_record_details *details)
{
    const struct bytes partition_key = bytes_of(record->key, record->key_size);
    return (struct source_record){.data = bytes_of(record->data, record->data_size),
                                  .partition_key = partition_key,
                                  .key.text =
                                      details != NULL ? details_key(details) : partition_key,
                                  .details = details};
}

/* A function may change the types. */
static enum status add_decoded(struct arrival a, const struct record_decoded *decoded)
{
    struct item item = *a.item;
    struct serde_writers *writers = &a.bundle->writers;
    uint32_t writer = 0;
    if (tombstone_applies(a.spec, decoded->value)) {
        return add_tombstone(&a, decoded->value);
    }
    writers->reads_events = a.spec->input == INPUT_DEBEZIUM;
    struct bytes fields = serde_fields_of_rows(decoded->stated, writers->reads_events);
    if ((decoded->schema != NULL && decoded->value.data[0] == '{' &&
         serde_writers_add(writers, decoded->schema, &decoded->framing, a.encoded.size, &writer) !=
             STATUS_OK) ||
        (writer == 0 && fields.size > 0 && a.spec->function[0] == '\0' &&
         !debezium_collect_schema(&a.bundle->schemas, fields))) {
        return STATUS_NO_MEMORY;
    }
    item.writer = writer & ((1U << 25) - 1);
    a.item = &item;
    return split(&a, decoded->value);
}

/* Whether its details say more than its partition key and its arrival time. */
static bool has_own_details(const struct source_record *record, const struct item *item)
{
    const struct weir_record_details *d = record->details;
    return d != NULL &&
           (d->is_tombstone || d->header_count > 0 || d->created_ms != (int64_t)item->arrival_ms ||
            (d->key == NULL
                 ? record->partition_key.size > 0
                 : d->key_size == 0 || !bytes_equal(details_key(d), record->partition_key)));
}

enum status record_add(const struct spec *spec, const struct columns *columns,
                       const struct source_record *record, const struct item *place,
                       struct bundle *bundle)
{
    const struct bytes data = record->data;
    struct item own = *place, *item = &own;
    const struct arrival a = {.spec = spec,
                              .columns = columns,
                              .item = item,
                              .partition_key = record->partition_key,
                              .key = record->key,
                              .bundle = bundle,
                              .encoded = data};
    own.writer = 0;
    /* A tombstone that is decoded later, after a correction or in a redrive, needs its key. */
    bool keeps_details = spec_uses_details(spec) || record->decoded.failure != NULL ||
                         record->decoded.framing.header != NULL ||
                         (spec->into[0] != '\0' && has_own_details(record, item));
    enum status status = keeps_details && record->details != NULL
                             ? origin_keep(record->details, record->key.text, bundle, item)
                             : STATUS_OK;
    if (status == STATUS_OK && spec->backup_all) {
        /* A delimiter between gzip members would hide all but the first from readers. */
        struct bytes behind =
            spec->unpack == SPEC_UNPACK_NOTHING ? delimiter_behind(spec, data) : bytes_of("", 0);
        struct group *source = bundle_group(bundle, GROUP_SOURCE, NULL, 0, item->arrival_ms);
        status = source == NULL ? STATUS_NO_MEMORY : bundle_add(bundle, source, data, behind, item);
    }
    if (status == STATUS_OK && record->decoded.failure != NULL) {
        return fail(&a, data, DECODING_ERROR, record->decoded.failure);
    }
    if (status == STATUS_OK && record->decoded.value.size > 0) {
        return add_decoded(a, &record->decoded);
    }
    if (status == STATUS_OK && tombstone_applies(spec, data)) {
        return add_tombstone(&a, data);
    }
    if (status == STATUS_OK) {
        status = spec->unpack == SPEC_UNPACK_NOTHING ? split(&a, data) : unpack(&a, data);
    }
    return status;
}

enum status record_add_passed(const struct spec *spec, struct bytes data, const struct item *item,
                              const struct record_keys *keys, struct bundle *bundle)
{
    const struct arrival a = {.spec = spec, .item = item, .keys = keys, .bundle = bundle};
    return add_one(&a, data);
}
