#include "apps/delivery/iceberg/manifest.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>

#include "apps/delivery/iceberg/value.h"
#include "base/array.h"
#include "base/cleanup.h"
#include "base/crc32c.h"
#include "base/text.h"

enum {
    METRICS_COLUMNS_MAX = 100, /* as Iceberg's own writers have it */
    TEXT_BOUND_BYTES = 40,
    POSITION_DELETES = 1,
    EQUALITY_DELETES = 2,
};

/* ---- the schema of entries ---- */

/* clang-format off */
#define BY_COLUMN(key, value, type)                             \
    "{\"type\":\"array\",\"logicalType\":\"map\",\"items\":"    \
    AVRO_RECORD_OF("k" #key "_v" #value,                        \
        AVRO_FIELD(key, "key", AVRO_TYPE(int)) ","              \
        AVRO_FIELD(value, "value", AVRO_TYPE(type))) "}"

static const char entry_format[] = AVRO_RECORD_OF("manifest_entry",
    AVRO_FIELD(0, "status", AVRO_TYPE(int)) ","
    AVRO_OPTIONAL(1, "snapshot_id", AVRO_TYPE(long)) ","
    AVRO_OPTIONAL(3, "sequence_number", AVRO_TYPE(long)) ","
    AVRO_OPTIONAL(4, "file_sequence_number", AVRO_TYPE(long)) ","
    AVRO_FIELD(2, "data_file", AVRO_RECORD_OF("r2",
        AVRO_FIELD(134, "content", AVRO_TYPE(int)) ","
        AVRO_FIELD(100, "file_path", AVRO_TYPE(string)) ","
        AVRO_FIELD(101, "file_format", AVRO_TYPE(string)) ","
        AVRO_FIELD(102, "partition", AVRO_RECORD_OF("r102", "%.*s")) ","
        AVRO_FIELD(103, "record_count", AVRO_TYPE(long)) ","
        AVRO_FIELD(104, "file_size_in_bytes", AVRO_TYPE(long)) ","
        AVRO_OPTIONAL(109, "value_counts", BY_COLUMN(119, 120, long)) ","
        AVRO_OPTIONAL(110, "null_value_counts", BY_COLUMN(121, 122, long)) ","
        AVRO_OPTIONAL(137, "nan_value_counts", BY_COLUMN(138, 139, long)) ","
        AVRO_OPTIONAL(125, "lower_bounds", BY_COLUMN(126, 127, bytes)) ","
        AVRO_OPTIONAL(128, "upper_bounds", BY_COLUMN(129, 130, bytes)) ","
        AVRO_OPTIONAL(135, "equality_ids", AVRO_LIST_OF(136, AVRO_TYPE(int))))));
/* clang-format on */

/* 0: Avro does not have it as a fixed. */
static size_t fixed_size(const struct column *column)
{
    uint8_t room[ICEBERG_VALUE_BYTES];
    if (column->type != COLUMN_DECIMAL) {
        return column->length;
    }
    const struct cell largest = {.decimal = numeral_power(column->precision) - 1};
    return value_serialize(column, &largest, room).size;
}

static void write_avro_type(const struct column *column, struct json *json)
{
    static const char *const stored[COLUMN_TYPES] = {
        [COLUMN_BOOLEAN] = "boolean", [COLUMN_INT] = "int",       [COLUMN_BIGINT] = "long",
        [COLUMN_FLOAT] = "float",     [COLUMN_DOUBLE] = "double", [COLUMN_STRING] = "string",
        [COLUMN_BINARY] = "bytes",    [COLUMN_DATE] = "int",      [COLUMN_TIMESTAMP] = "long"};
    static const char *const meanings[COLUMN_TYPES] = {[COLUMN_DATE] = "date",
                                                       [COLUMN_TIMESTAMP] = "timestamp-micros",
                                                       [COLUMN_DECIMAL] = "decimal"};
    const char *meaning = column->variant == COLUMN_TIME   ? "time-micros"
                          : column->variant == COLUMN_UUID ? "uuid"
                                                           : meanings[column->type];
    size_t size = fixed_size(column);
    if (meaning == NULL && size == 0) {
        json_string(json, NULL, stored[column->type]);
        return;
    }
    json_object_begin(json, NULL);
    json_string(json, "type", size > 0 ? "fixed" : stored[column->type]);
    if (size > 0) {
        char name[24];
        (void)snprintf(name, sizeof(name), "fixed_%d", column->field_id);
        json_string(json, "name", name);
        json_number(json, "size", size);
    }
    if (meaning != NULL) {
        json_string(json, "logicalType", meaning);
    }
    if (column->type == COLUMN_DECIMAL) {
        json_number(json, "precision", column->precision);
        json_number(json, "scale", column->scale);
    } else if (column->type == COLUMN_TIMESTAMP) {
        json_bool(json, "adjust-to-utc", column->variant == COLUMN_PLAIN);
    }
    json_object_end(json);
}

static bool is_avro_name(const char *name)
{
    const char *end = name;
    while (isalnum((unsigned char)*end) != 0 || *end == '_') {
        end++;
    }
    return end > name && *end == '\0' && isdigit((unsigned char)*name) == 0;
}

enum status manifest_prepare(struct iceberg_layout *layout, struct arena *arena)
{
    AUTO(json_release) struct json json = {.compact = true};
    for (size_t i = 0; i < layout->spec.count; i++) {
        const struct column *column = &layout->spec.fields[i].result;
        char substitute[24]; /* readers go by the field ID */
        (void)snprintf(substitute, sizeof(substitute), "_field_%d", column->field_id);
        json_object_begin(&json, NULL);
        json_string(&json, "name", is_avro_name(column->name) ? column->name : substitute);
        json_array_begin(&json, "type");
        json_string(&json, NULL, "null");
        write_avro_type(column, &json);
        json_array_end(&json);
        json_null(&json, "default");
        json_signed(&json, "field-id", column->field_id);
        json_object_end(&json);
    }
    layout->entry_schema = arena_format(arena, entry_format, (int)json.out.size,
                                        json.out.size > 0 ? (const char *)json.out.data : "");
    if (json.failed || arena->failed) {
        return STATUS_NO_MEMORY;
    }
    (void)snprintf(layout->tag, sizeof(layout->tag), "%08x",
                   crc32c(0, layout->entry_schema.data, layout->entry_schema.size));
    return STATUS_OK;
}

/* ---- an entry ---- */

static void put_partition_value(struct avro_encoder *to, const struct column *column,
                                struct bytes value)
{
    size_t size = fixed_size(column);
    avro_put_long(to, value.data != NULL);
    if (value.data == NULL) {
        return;
    }
    if (size > 0 || value_is_real(column) || column->type == COLUMN_BOOLEAN) {
        for (; size > value.size; size--) { /* the sign of a decimal */
            avro_put_raw(to, bytes_of(value.data[0] >= 0x80 ? "\xff" : "", 1));
        }
        avro_put_raw(to, value);
    } else if (value_is_text(column)) {
        avro_put_bytes(to, value);
    } else {
        avro_put_long(to, (int64_t)value_to_integer(column, value));
    }
}

/* Null: there is none. UUIDs have none, because readers disagree about their order. */
static struct bytes bound_of(const struct column *column, const struct extremes *e, bool is_upper,
                             uint8_t room[TEXT_BOUND_BYTES])
{
    if (e->values == 0 || e->has_nan || column->variant == COLUMN_UUID ||
        column->length > TEXT_BOUND_BYTES) {
        return (struct bytes){0};
    }
    struct cell cell = extremes_cell(e, column->type, is_upper);
    cell.text = buf_bytes(is_upper ? &e->most_text : &e->least_text);
    /* Whole URIs tell readers which data files a delete file is for. */
    if (cell.text.size <=
        (column->field_id == POSITION_URI ? EXTREMES_TEXT_MAX : TEXT_BOUND_BYTES)) {
        return value_serialize(column, &cell, room);
    }
    if (!is_upper) {
        return utf8_cut(cell.text, TEXT_BOUND_BYTES);
    }
    size_t size = extremes_text_above(cell.text, TEXT_BOUND_BYTES, room);
    return bytes_of(size > 0 ? room : NULL, size);
}

enum file_metric {
    VALUE_COUNTS,
    NULL_COUNTS,
    NAN_COUNTS,
    LOWER_BOUNDS,
    UPPER_BOUNDS,
    FILE_METRICS
};

/* False: the column lacks it, and nothing was put. */
static bool put_metric(struct avro_encoder *to, enum file_metric metric,
                       const struct column *column, const struct extremes *e)
{
    if (metric == LOWER_BOUNDS || metric == UPPER_BOUNDS) {
        uint8_t room[TEXT_BOUND_BYTES];
        struct bytes bound = bound_of(column, e, metric == UPPER_BOUNDS, room);
        if (bound.data != NULL) {
            avro_put_long(to, column->field_id);
            avro_put_bytes(to, bound);
        }
        return bound.data != NULL;
    }
    if (metric == NAN_COUNTS && (!value_is_real(column) || e->has_nan)) {
        return false;
    }
    const uint64_t counts[FILE_METRICS] = {
        [VALUE_COUNTS] = e->values + e->nulls, [NULL_COUNTS] = e->nulls};
    avro_put_long(to, column->field_id);
    avro_put_long(to, (int64_t)counts[metric]);
    return true;
}

static void put_metrics(struct avro_encoder *to, enum file_metric metric,
                        const struct columns *columns, const struct parquet *parquet)
{
    AUTO(buf_release) struct buf encoded = {0};
    struct avro_encoder items = {.out = &encoded};
    int64_t count = 0;
    for (size_t i = 1, seen = 0; i < columns->total && seen < METRICS_COLUMNS_MAX; i++) {
        const struct column *column = columns->all[i];
        if (schema_is_single(column)) {
            count += put_metric(&items, metric, column, parquet_extremes(parquet, column));
            seen++;
        }
    }
    to->failed = to->failed || items.failed;
    avro_put_long(to, 1);
    if (count > 0) {
        avro_put_long(to, count);
        avro_put_raw(to, buf_bytes(&encoded));
    }
    avro_put_long(to, 0);
}

enum status manifest_add_entry(const struct iceberg_layout *layout,
                               const struct manifest_file *file, struct iceberg_entries *entries)
{
    struct avro_encoder to = {.out = &entries->encoded};
    struct reader tuple = reader_of(file->partition);
    bool deletes = layout->content == ICEBERG_DELETES;
    bool has_keys = deletes && layout->columns.column[0].field_id != POSITION_URI;
    avro_put_long(&to, ICEBERG_ADDED);
    avro_put_raw(&to, bytes_of("\0\0\0", 3)); /* inherits the snapshot and sequence numbers */
    avro_put_long(&to, has_keys ? EQUALITY_DELETES : deletes ? POSITION_DELETES : 0);
    avro_put_bytes(&to, file->uri);
    avro_put_bytes(&to, bytes_of_string("PARQUET"));
    for (size_t i = 0; i < layout->spec.count; i++) {
        put_partition_value(&to, &layout->spec.fields[i].result, value_take(&tuple));
    }
    avro_put_long(&to, (int64_t)parquet_rows(file->parquet));
    avro_put_long(&to, (int64_t)file->bytes);
    for (enum file_metric metric = 0; metric < FILE_METRICS; metric++) {
        put_metrics(&to, metric, &layout->columns, file->parquet);
    }
    avro_put_long(&to, has_keys);
    if (has_keys) {
        avro_put_long(&to, (int64_t)layout->columns.count);
        for (size_t i = 0; i < layout->columns.count; i++) {
            avro_put_long(&to, layout->columns.column[i].field_id);
        }
        avro_put_long(&to, 0);
    }
    entries->files++;
    entries->rows += parquet_rows(file->parquet);
    entries->bytes += file->bytes;
    return to.failed ? STATUS_NO_MEMORY
                     : buf_append(&entries->partitions, file->partition.data, file->partition.size);
}

void iceberg_entries_release(struct iceberg_entries *entries)
{
    buf_release(&entries->encoded);
    buf_release(&entries->partitions);
}

bool manifest_has_equality_deletes(const struct avro_value *entry)
{
    return avro_number(avro_field(entry, ENTRY_FILE), FILE_CONTENT, 0) == EQUALITY_DELETES;
}

/* ---- the file ---- */

bool manifest_has_tag(const struct iceberg_layout *layout, const struct iceberg_manifest *m)
{
    const char *slash = strrchr(m->uri, '/');
    return m->content == layout->content && m->spec_id == layout->spec.id &&
           m->files[ICEBERG_DELETED] == 0 && slash != NULL &&
           strncmp(slash + 1, layout->tag, strlen(layout->tag)) == 0;
}

bool manifest_is_own(const char *uri, struct bytes schema)
{
    const char *slash = strrchr(uri, '/');
    char tag[9];
    (void)snprintf(tag, sizeof(tag), "%08x", crc32c(0, schema.data, schema.size));
    return slash != NULL && strncmp(slash + 1, tag, strlen(tag)) == 0;
}

void manifest_begin(struct manifest_draft *draft, const struct iceberg_snapshot *snapshot)
{
    const struct iceberg_layout *layout = draft->layout;
    char schema_id[24], spec_id[24];
    (void)snprintf(schema_id, sizeof(schema_id), "%" PRId64, draft->writer->schema_id);
    (void)snprintf(spec_id, sizeof(spec_id), "%" PRId64, layout->spec.id);
    const struct avro_property properties[] = {
        {"schema", draft->writer->schema},
        {"schema-id", bytes_of_string(schema_id)},
        {"partition-spec", layout->spec.text},
        {"partition-spec-id", bytes_of_string(spec_id)},
        {"format-version", bytes_of_string("2")},
        {"content", bytes_of_string(layout->content == ICEBERG_DATA ? "data" : "deletes")}};
    draft->io->random(draft->io->context, draft->avro.marker, AVRO_MARKER_BYTES);
    avro_writer_begin(&draft->avro, layout->entry_schema, properties,
                      sizeof(properties) / sizeof(properties[0]));
    draft->listed = (struct iceberg_manifest){.spec_id = layout->spec.id,
                                              .content = layout->content,
                                              .sequence_number = snapshot->sequence_number,
                                              .min_sequence_number = snapshot->sequence_number,
                                              .snapshot_id = snapshot->id};
    for (size_t i = 0; i < layout->spec.count; i++) {
        draft->lacks_ranges |= layout->spec.fields[i].result.variant == COLUMN_UUID;
    }
}

static void copy_ranges(struct manifest_draft *draft, struct arena *arena)
{
    struct iceberg_manifest *listed = &draft->listed;
    listed->range_count = draft->layout->spec.count;
    listed->ranges = arena_take(arena, listed->range_count * sizeof(*listed->ranges));
    for (size_t i = 0; listed->ranges != NULL && i < listed->range_count; i++) {
        struct iceberg_range *range = &listed->ranges[i];
        *range = draft->ranges[i];
        range->knows_nan = true;
        if (range->lower.data != NULL) {
            range->lower = arena_copy(arena, range->lower);
            range->upper = arena_copy(arena, range->upper);
        }
    }
}

enum status manifest_finish(struct manifest_draft *draft, struct iceberg_list *list,
                            struct error *error)
{
    const char *tag = draft->layout->tag;
    char uuid[UUID_TEXT_BYTES];
    iceberg_random_uuid(draft->io, uuid);
    draft->listed.uri =
        (const char *)arena_format(&list->arena, "%s/%s%s-m0.avro", draft->writer->metadata_path,
                                   tag, uuid + strlen(tag))
            .data;
    if (!draft->lacks_ranges) {
        copy_ranges(draft, &list->arena);
    }
    if (list->arena.failed || avro_writer_finish(&draft->avro) != STATUS_OK ||
        !ARRAY_ROOM(list->manifests, list->count, list->capacity)) {
        return STATUS_NO_MEMORY;
    }
    draft->listed.bytes = (int64_t)draft->avro.file.size;
    list->manifests[list->count++] = draft->listed;
    list->added_bytes += draft->added_bytes;
    return draft->io->put(draft->io->context, draft->listed.uri, buf_bytes(&draft->avro.file),
                          error);
}

void manifest_draft_release(struct manifest_draft *draft)
{
    avro_writer_release(&draft->avro);
}

enum status manifest_unreadable(enum status why, const char *uri, const struct avro_reader *reader,
                                struct error *error)
{
    const char *slash = strrchr(uri, '/'), *name = slash == NULL ? uri : slash + 1;
    if (why == STATUS_UNSUPPORTED) {
        return error_set(
            error, why,
            "the table's file %.100s has the Avro codec %.*s; Weir reads deflate, snappy and zstandard",
            name, (int)utf8_valid(utf8_cut(reader->codec, 20)), (const char *)reader->codec.data);
    }
    return iceberg_result(
        error_set(error, why,
                  "the table's file %.100s is damaged, or lacks what format version 2 requires",
                  name),
        error);
}
