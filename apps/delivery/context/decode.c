#include "apps/delivery/context/decode.h"

#include "apps/delivery/context/worker.h"
#include "apps/delivery/record/tombstone.h"
#include "lib/delivery/spec/metadata.h"
#include "lib/record/details.h"
#include "lib/record/scan.h"

void decoding_release(struct decoding *room)
{
    buf_release(&room->value);
    buf_release(&room->key);
}

static bool has_key_column(const struct spec *spec)
{
    struct metadata_columns columns = {.count = 0};
    bool has = false;
    status_ignore(metadata_parse(spec->metadata, &columns, NULL), "spec_check() has parsed it");
    for (size_t i = 0; i < columns.count; i++) {
        has |= columns.column[i].source == METADATA_KEY ||
               columns.column[i].source == METADATA_KEY_FIELD;
    }
    return has;
}

/* Kafka's LongSerializer writes a number from 2^24 to 2^48 like a schema's ID and three bytes of data. */
static bool may_be_long(const struct framing *key)
{
    return key->header == NULL && key->kind == FRAMING_CONFLUENT && key->payload.size == 3;
}

static size_t count_members(struct bytes text)
{
    struct json_reader json = scan_of(text, NULL);
    struct scan_string name;
    size_t count = 0;
    for (bool more = json_take(&json, '{');
         more && scan_name(&json, &name) && scan_value(&json, NULL); more = json_take(&json, ',')) {
        count++;
    }
    return count;
}

/* As registry_decode(), into an emptied buffer. */
static enum status decode_part(struct registry *registry, const struct framing *framing,
                               uint32_t wait_ms, struct buf *out,
                               const struct serde_stated **out_stated, struct error *error)
{
    out->size = 0;
    enum status status = registry_decode(registry, framing, wait_ms, out, out_stated, error);
    if (status == STATUS_OK && out->size > RECORD_UNPACKED_MAX) {
        return error_set(error, STATUS_INVALID, "as JSON it is larger than 20 MiB");
    }
    return status == STATUS_NO_MEMORY ? STATUS_UNAVAILABLE : status;
}

bool target_resolves_schemas(const struct spec *spec, const struct target *target)
{
    return target_traits(target)->manages_table ||
           (target_has_objects(target->type) && spec->columns[0] != '\0');
}

/* Functions, jq and splitters need JSON. A target that is missing may be a table. */
static bool waits_for_columns(const struct spec *spec, struct decoding *room)
{
    if (room->spec != spec) {
        struct place *place = place_find(room->worker, spec->own_target, spec->target);
        room->spec = spec;
        room->resolves = place == NULL || target_resolves_schemas(spec, &place->target);
        place_drop(place);
    }
    return room->resolves && (spec->columns[0] != '\0' || spec->table[0] != '\0') &&
           spec->function[0] == '\0' && !spec->has_expressions && !spec->routes &&
           spec->split != SPEC_SPLIT_DELIMITER &&
           (spec->input == INPUT_RAW || spec->input == INPUT_JSON || spec->input == INPUT_DEBEZIUM);
}

/* Partition keys, a filter's fields and Debezium's envelope are read from JSON, also if the row is not. */
static enum status decode_value(const struct spec *spec, struct registry *registry,
                                const struct framing *framing, uint32_t wait_ms,
                                struct decoding *room, struct record_decoded *out,
                                struct error *error)
{
    enum status status = STATUS_OK;
    if (registry != NULL && framing->problem == NULL && waits_for_columns(spec, room)) {
        out->framing = *framing;
        status = registry_find(registry, framing, wait_ms, &out->schema, error);
        if (status == STATUS_OK && spec->key_count == 0 && spec->input != INPUT_DEBEZIUM &&
            spec->row_filter == NULL && serde_is_row(out->schema, framing)) {
            out->value = bytes_of_string("{}");
            return STATUS_OK;
        }
    }
    if (status == STATUS_OK) {
        status = decode_part(registry, framing, wait_ms, &room->value, &out->stated, error);
    }
    out->value = status == STATUS_OK ? buf_bytes(&room->value) : out->value;
    return status == STATUS_NO_MEMORY ? STATUS_UNAVAILABLE : status;
}

enum status record_decode(const struct spec *spec, struct registry *registry, uint32_t wait_ms,
                          struct source_record *record, struct decoding *room, struct error *error)
{
    const struct weir_record_details *details = record->details;
    struct framing value, key;
    struct record_decoded decoded = {0};
    const char *part = "value";
    bool has_framed_value = details_framing(details, record->data, FRAMING_VALUE, &value);
    bool has_framed_key = details_framing(
        details, details != NULL ? details_key(details) : record->key.text, FRAMING_KEY, &key);
    if ((!has_framed_key && !has_framed_value) || !spec_decodes(spec)) {
        return STATUS_OK;
    }
    enum status status = has_framed_value
                             ? decode_value(spec, registry, &value, wait_ms, room, &decoded, error)
                             : STATUS_NOT_FOUND;
    bool is_in_doubt = false;
    if ((status == STATUS_OK || status == STATUS_NOT_FOUND) && has_framed_key) {
        size_t named = tombstone_applies(spec, status == STATUS_OK ? decoded.value : record->data)
                           ? tombstone_key_count(spec)
                           : 0;
        if (named > 0 || has_key_column(spec)) {
            part = "key";
            is_in_doubt = may_be_long(&key);
            status = decode_part(registry, &key, wait_ms, &room->key, NULL, error);
            if (status == STATUS_OK && is_in_doubt && named > 0 &&
                count_members(buf_bytes(&room->key)) > named) {
                status = error_set(error, STATUS_INVALID,
                                   "its schema has fields that are no unique keys");
            }
            record->key.text = status == STATUS_OK ? buf_bytes(&room->key) : record->key.text;
        }
    }
    if (registry_must_wait(status)) {
        return status;
    }
    if (status == STATUS_INVALID) {
        (void)error_set(&room->failure, status, "The record's %s cannot be read: %s%s%s", part,
                        error->text, registry == NULL ? " by --registry" : "",
                        is_in_doubt ? ". For LongSerializer's keys, use --metadata COLUMN=key-bytes"
                                    : "");
        decoded.failure = room->failure.text;
    }
    record->decoded = decoded;
    return STATUS_OK;
}
