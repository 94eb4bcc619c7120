/* A record that is empty or null becomes the deletion of the row that its key names. */
#include <stdio.h>

#include "base/cleanup.h"
#include "lib/record/key.h"
#include "lib/record/names.h"
#include "lib/sql/record/internal.h"

void record_reader_keep_text_keys(struct record_reader *reader, bool keeps)
{
    reader->keeps_text_keys = keeps;
}

/* The row has no key, so the plan takes the partition key as it is. */
static void delete_by_text(struct record_reader *reader, const struct record_sink *sink)
{
    json_record(reader, bytes_of_string("{\"" DELETED_FIELD "\":true}"), sink);
}

static void delete_by_columns(struct record_reader *reader, const struct key_column *columns,
                              const struct record_sink *sink)
{
    AUTO(json_release) struct json json = {.compact = true};
    record_key_write_deletion(columns, reader->format.key_count, &json);
    struct bytes deletion =
        json.failed ? (struct bytes){0} : arena_copy(sink->arena, buf_bytes(&json.out));
    if (deletion.data) {
        json_record(reader, deletion, sink);
    } else {
        sink->arena->failed = true;
    }
}

/* Whether rows of TOMBSTONE_KEYS_BOTH can have any partition key as their key. */
static bool rows_may_have_text_key(const struct record_reader *reader)
{
    for (size_t i = 0; reader->format.tombstone_keys == TOMBSTONE_KEYS_BOTH && i < reader->count;
         i++) {
        if (names_match(reader->columns[i].name, reader->format.key_names[0])) {
            return type_has_bytes(reader->columns[i].type);
        }
    }
    return false;
}

/* As record_key_read(), but also refuses the keys that would name no row of this table. */
static enum status read_tombstone_key(const struct record_format *format, struct record_key key,
                                      bool is_partition_key, struct key_column *columns,
                                      struct arena *arena, struct error *why)
{
    for (size_t i = 0; i < format->key_count; i++) {
        columns[i].name = format->key_names[i];
    }
    enum status status = record_key_read(key, columns, format->key_count, arena, why);
    if (status != STATUS_OK || (!columns[0].is_json && is_partition_key)) {
        return status;
    }
    if (format->tombstone_keys == TOMBSTONE_KEYS_PLAIN) {
        return error_set(why, STATUS_VALIDATION, "its key is %s, and the PRIMARY KEY is computed",
                         columns[0].is_json ? "JSON" : "too long");
    }
    return format->key_count == 1 && bytes_equal(columns[0].value, bytes_of_string("null"))
               ? error_set(why, STATUS_VALIDATION, "its key's value is null")
               : STATUS_OK;
}

/* The key's own bytes, decoded if they have a registry's header. VALIDATION: `why`. */
static enum status find_tombstone_key(const struct record_reader *reader,
                                      const struct record_sink *sink, struct record_key *out,
                                      struct error *why)
{
    struct error cause;
    struct bytes key = sink->parts ? sink->parts->key : sink->key;
    *out =
        (struct record_key){key, bytes_equal(key, sink->key) && record_key_is_encoded_binary(key)};
    if (sink->parts && parts_framing(sink->parts, key, FRAMING_KEY, &(struct framing){0}) &&
        !framed_key_as_json(reader, sink, &out->text, &cause)) {
        return error_set(why, STATUS_VALIDATION, "of its key: %s", cause.text);
    }
    return STATUS_OK;
}

void tombstone_record(struct record_reader *reader, const struct record_sink *sink)
{
    const struct record_format *format = &reader->format;
    if (format->tombstone_keys == TOMBSTONE_KEYS_TEXT || key_has_stated_format(reader) ||
        (format->has_parts && is_null_partition_key(sink->key))) {
        delete_by_text(reader, sink);
        return;
    }
    AUTO(arena_release) struct arena arena = {0};
    struct key_column *columns = arena_take(&arena, format->key_count * sizeof(*columns));
    struct error why;
    struct record_key key = {0};
    enum status status = columns ? find_tombstone_key(reader, sink, &key, &why) : STATUS_NO_MEMORY;
    bool is_partition_key = bytes_equal(key.text, sink->key);
    status = status == STATUS_OK
                 ? read_tombstone_key(format, key, is_partition_key, columns, &arena, &why)
                 : status;
    if (status == STATUS_NO_MEMORY) {
        sink->arena->failed = true;
        return;
    }
    /* The plan knows only the partition key, which is a digest of a long key. The table itself reports a
     * deletion that lacks some of several columns. */
    bool is_left_to_plan = status == STATUS_OK ? !columns[0].is_json && is_partition_key
                                               : format->key_count > 1 && is_partition_key;
    if (is_left_to_plan || reader->keeps_text_keys) {
        delete_by_text(reader, sink);
        return;
    }
    if (rows_may_have_text_key(reader)) {
        delete_by_text(reader, sink);
    }
    if (status == STATUS_OK) {
        delete_by_columns(reader, columns, sink);
        return;
    }
    struct record_error error = {.name = "MALFORMED_RECORD"};
    (void)snprintf(error.text, sizeof(error.text), "an empty or null record %s, because %.190s",
                   rows_may_have_text_key(reader) ? "may have missed its row"
                                                  : "cannot delete a row",
                   why.text);
    sink->error(sink->context, &error);
}
