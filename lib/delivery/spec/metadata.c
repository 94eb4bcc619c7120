#include "lib/delivery/spec/metadata.h"

#include <string.h>

#include "base/check.h"
#include "base/cleanup.h"
#include "base/date.h"
#include "base/hex.h"
#include "base/text.h"
#include "lib/record/change.h"
#include "lib/record/columns.h"
#include "lib/record/framing.h"
#include "lib/record/key.h"
#include "lib/record/names.h"
#include "lib/record/scan.h"
#include "lib/record/times.h"
#include "proto/wire/details.h"

/* A name follows a word that ends with a dot. */
static const struct {
    const char *word, *type;
} metadata_sources[METADATA_SOURCES] = {
    [METADATA_KEY] = {"key", NULL},
    [METADATA_KEY_FIELD] = {"key.", NULL},
    [METADATA_KEY_BYTES] = {"key-bytes", "binary"},
    [METADATA_HEADER] = {"header.", "string"},
    [METADATA_HEADER_BYTES] = {"header-bytes.", "binary"},
    [METADATA_HEADERS] = {"headers", "array<struct<name:string,value:string>>"},
    [METADATA_CREATE_TIME] = {"create-time", "timestamp"},
    [METADATA_ARRIVAL_TIME] = {"arrival-time", "timestamp"},
    [METADATA_PARTITION] = {"partition", "int"},
    [METADATA_OFFSET] = {"offset", "bigint"},
};

/* ---- the option ---- */

static struct bytes text_between(const char *begin, const char *end)
{
    while (begin < end && *begin == ' ') {
        begin++;
    }
    while (end > begin && end[-1] == ' ') {
        end--;
    }
    return bytes_of(begin, (size_t)(end - begin));
}

static bool parse_metadata_source(struct bytes text, struct metadata_column *out)
{
    for (int source = 0; source < METADATA_SOURCES; source++) {
        const char *word = metadata_sources[source].word;
        size_t length = strlen(word);
        if ((word[length - 1] == '.' ? text.size > length : text.size == length) &&
            memcmp(text.data, word, length) == 0) {
            out->source = (enum metadata_source)source;
            out->argument = bytes_of(text.data + length, text.size - length);
            return true;
        }
    }
    return false;
}

const struct metadata_column *metadata_find(const struct metadata_columns *columns,
                                            struct bytes name)
{
    for (size_t i = 0; i < columns->count; i++) {
        if (names_match(columns->column[i].name, name)) {
            return &columns->column[i];
        }
    }
    return NULL;
}

enum status metadata_parse(const char *text, struct metadata_columns *out, struct error *error)
{
    for (out->count = 0; *text != '\0';) {
        const char *end = text + strcspn(text, ","), *equals = text + strcspn(text, ",=");
        struct metadata_column column = {.name = text_between(text, equals)};
        if (*equals != '=' || column.name.size == 0 || column.name.size >= COLUMN_NAME_BYTES ||
            json_has_controls(column.name) || !utf8_is_valid(column.name) ||
            names_match(column.name, bytes_of_string(CHANGE_DELETED)) ||
            !parse_metadata_source(text_between(equals + 1, end), &column)) {
            return error_set(error, STATUS_INVALID,
                             "--metadata: '%.*s' is not COLUMN=SOURCE. The sources are key, "
                             "key.FIELD, key-bytes, header.NAME, header-bytes.NAME, headers, "
                             "create-time, arrival-time, partition and offset",
                             (int)utf8_cut(text_between(text, end), 60).size,
                             (const char *)text_between(text, end).data);
        }
        if (out->count == METADATA_COLUMNS_MAX || metadata_find(out, column.name) != NULL) {
            return error_set(error, STATUS_INVALID,
                             "--metadata takes up to %d columns, with different names",
                             METADATA_COLUMNS_MAX);
        }
        out->column[out->count++] = column;
        text = end + (*end == ',');
    }
    return STATUS_OK;
}

enum status metadata_state_types(const struct metadata_columns *columns, struct buf *out)
{
    bool ok = true;
    for (size_t i = 0; i < columns->count && ok; i++) {
        const char *type = metadata_sources[columns->column[i].source].type;
        ok = type == NULL || ((out->size == 0 || buf_append(out, ", ", 2) == STATUS_OK) &&
                              column_write_name(columns->column[i].name, '\0', out) == STATUS_OK &&
                              buf_append(out, " ", 1) == STATUS_OK &&
                              buf_append(out, type, strlen(type)) == STATUS_OK);
    }
    return ok ? STATUS_OK : STATUS_NO_MEMORY;
}

/* ---- values ---- */

/* Bytes are written as X'3F', which a binary column reads. So is text that is not UTF-8. */
static void write_metadata_bytes(struct json *out, const char *name, struct bytes value,
                                 bool is_text)
{
    if (value.data == NULL) {
        json_null(out, name);
        return;
    }
    if (is_text && utf8_is_valid(value)) {
        json_text(out, name, value);
        return;
    }
    AUTO(free_pointer) char *text = malloc(2 * value.size + sizeof("X''"));
    out->failed |= text == NULL;
    if (text != NULL) {
        hex_write_upper(value.data, value.size, text + 2);
        text[0] = 'X';
        text[1] = text[2 + 2 * value.size] = '\'';
        json_text(out, name, bytes_of(text, 2 * value.size + 3));
    }
}

/* A producer may send any number as the create time. One after the year 9999 is null. */
static void write_metadata_time(struct json *out, int64_t unix_ms)
{
    char text[TIMES_ISO_BYTES];
    if (unix_ms < 0 || unix_ms / 1000 / DAY_S >= date_days(10000, 1, 1)) {
        json_null(out, NULL);
        return;
    }
    const struct iso_time time = {
        .has_date = true, .has_clock = true, .has_zone = true, .local_us = unix_ms * 1000};
    json_string(out, NULL, times_write_iso(&time, text));
}

static void write_metadata_headers(struct json *out, struct bytes headers)
{
    struct bytes name, value;
    json_array_begin(out, NULL);
    while (headers.size > 0 && headers_next(&headers, &name, &value)) {
        json_object_begin(out, NULL);
        write_metadata_bytes(out, "name", name, true);
        write_metadata_bytes(out, "value", value, true);
        json_object_end(out);
    }
    json_array_end(out);
}

static enum status write_metadata_key(const struct metadata_column *column, struct bytes key,
                                      struct json *out, struct error *error)
{
    AUTO(arena_release) struct arena arena = {0};
    bool is_field = column->source == METADATA_KEY_FIELD;
    struct key_column read = {.name = is_field ? column->argument : column->name,
                              .fallback = is_field ? KEY_NEEDS_OBJECT : KEY_TAKES_WHOLE};
    struct error why;
    if (key.size == 0) {
        write_metadata_bytes(out, NULL, is_field ? (struct bytes){0} : key, true);
        return STATUS_OK;
    }
    enum status status = record_key_read((struct record_key){key, false}, &read, 1, &arena, &why);
    if (status == STATUS_VALIDATION) {
        return error_set(error, status, "The column %.*s has no value, because %.150s. %s",
                         (int)utf8_cut(column->name, 40).size, (const char *)column->name.data,
                         why.text, "key-bytes takes any key");
    }
    if (status == STATUS_OK) {
        (read.is_json ? json_raw : json_text)(out, NULL, read.value);
    }
    return status;
}

static enum status write_metadata_value(const struct metadata_column *column,
                                        const struct metadata_values *values, struct json *out,
                                        struct error *error)
{
    const struct weir_record_details *details = &values->details;
    struct bytes headers = bytes_of(details->headers, details->headers_size), value = {0};
    switch (column->source) {
    case METADATA_KEY:
    case METADATA_KEY_FIELD:
        return write_metadata_key(column, values->key, out, error);
    case METADATA_KEY_BYTES:
        write_metadata_bytes(out, NULL, details_key(details), false);
        break;
    case METADATA_HEADER:
    case METADATA_HEADER_BYTES:
        (void)(headers.size > 0 && headers_find(headers, column->argument, &value));
        write_metadata_bytes(out, NULL, value, column->source == METADATA_HEADER);
        break;
    case METADATA_HEADERS:
        write_metadata_headers(out, headers);
        break;
    case METADATA_CREATE_TIME:
        write_metadata_time(out, details->created_ms);
        break;
    case METADATA_ARRIVAL_TIME:
        write_metadata_time(out, (int64_t)values->arrival_ms);
        break;
    case METADATA_PARTITION:
        details_write_number(out, NULL, details->partition);
        break;
    case METADATA_OFFSET:
        details_write_number(out, NULL, details->offset);
        break;
    case METADATA_SOURCES:
    default:
        UNREACHABLE();
    }
    return STATUS_OK;
}

/* ---- rows ---- */

/* Appends the object that `json` stands at, with `members` at its end. INVALID: there is no whole
 * object, and a part of it may have been appended. NO_MEMORY. */
static enum status extend_object(const struct metadata_columns *columns, struct json_reader *json,
                                 struct bytes members, struct buf *out)
{
    if (!json_take(json, '{')) {
        return STATUS_INVALID;
    }
    bool ok = buf_append(out, "{", 1) == STATUS_OK;
    for (bool more = json_peek(json) != '}'; more && ok; more = json_take(json, ',')) {
        const uint8_t *begin = json->at;
        struct scan_string quoted;
        struct bytes name;
        if (!scan_name(json, &quoted) || !scan_value(json, NULL)) {
            return STATUS_INVALID;
        }
        if (scan_decode(json, &quoted, &name) != STATUS_OK ||
            metadata_find(columns, name) == NULL) {
            ok = buf_append(out, begin, (size_t)(json->at - begin)) == STATUS_OK &&
                 buf_append(out, ",", 1) == STATUS_OK;
        }
    }
    if (!ok || json->arena->failed || buf_append(out, members.data, members.size) != STATUS_OK) {
        return STATUS_NO_MEMORY;
    }
    return json_take(json, '}') ? buf_append(out, "}", 1) : STATUS_INVALID;
}

static enum status refuse_without_object(struct bytes data, struct error *error)
{
    char framing[FRAMING_TEXT_BYTES];
    return error_set(error, STATUS_VALIDATION,
                     "Metadata columns need a JSON object, but the record is %s",
                     framing_describe(data, framing) ? framing : "not one");
}

enum status metadata_add(const struct metadata_columns *columns,
                         const struct metadata_values *values, struct bytes data, struct buf *out,
                         struct error *error)
{
    CHECK(columns->count > 0);
    AUTO(arena_release) struct arena arena = {0};
    AUTO(json_release) struct json members = {.compact = true};
    if (scan_trimmed(data).size == 0 || change_is_tombstone(data)) {
        return data.size > 0 ? buf_append(out, data.data, data.size) : STATUS_OK;
    }
    enum status status = STATUS_OK;
    for (size_t i = 0; i < columns->count && status == STATUS_OK; i++) {
        json_key(&members, columns->column[i].name);
        status = write_metadata_value(&columns->column[i], values, &members, error);
    }
    if (status != STATUS_OK || members.failed) {
        return members.failed ? STATUS_NO_MEMORY : status;
    }
    for (struct bytes rest = data; rest.size > 0 && status == STATUS_OK;) {
        struct json_reader json = scan_of(scan_trimmed(rest), &arena);
        size_t blanks = rest.size - scan_trimmed(rest).size, before = out->size;
        status = blanks > 0 ? buf_append(out, rest.data, blanks) : STATUS_OK;
        if (status == STATUS_OK) {
            status = blanks < rest.size
                         ? extend_object(columns, &json, buf_bytes(&members.out), out)
                         : STATUS_INVALID;
        }
        if (status == STATUS_INVALID) {
            out->size = before;
            return rest.data == data.data ? refuse_without_object(data, error)
                                          : buf_append(out, rest.data, rest.size);
        }
        if (out->size > METADATA_RESULT_MAX) {
            return error_set(error, STATUS_VALIDATION,
                             "With its metadata columns, the record is larger than 32 MiB");
        }
        rest = bytes_of(json.at, (size_t)(json.end - json.at));
    }
    return status;
}
