#include "lib/record/framing.h"

#include <inttypes.h>
#include <stdio.h>

#include "proto/wire/details.h"

enum { CONFLUENT_PREFIX_BYTES = 1 + SCHEMA_ID_NUMBER, CONFLUENT_GUID_MAGIC = 1 };
enum { GLUE_MAGIC = 3, GLUE_PLAIN = 0, GLUE_ZLIB = 5, GLUE_PREFIX_BYTES = 2 + UUID_BYTES };

static const struct header_names {
    const char *confluent, *global_id, *content_id, *encoding, *message;
} header_names[] = {
    [FRAMING_VALUE] = {"__value_schema_id", "apicurio.value.globalId", "apicurio.value.contentId",
                       "apicurio.value.encoding", "apicurio.value.msgType"},
    [FRAMING_KEY] = {"__key_schema_id", "apicurio.key.globalId", "apicurio.key.contentId",
                     "apicurio.key.encoding", "apicurio.key.msgType"},
};

static const char no_id[] = "it has no schema ID";

static struct schema_id id_at(const uint8_t *at, uint8_t size)
{
    struct schema_id id = {.size = size};
    memcpy(id.bytes, at, size);
    return id;
}

static struct bytes behind(struct bytes data, size_t size)
{
    return bytes_of(data.data + size, data.size - size);
}

void schema_id_write(const struct schema_id *id, char out[UUID_TEXT_BYTES])
{
    uint64_t number = 0;
    if (id->size >= UUID_BYTES) {
        uuid_write(id->bytes + id->size - UUID_BYTES, out);
        return;
    }
    for (size_t i = 0; i < id->size; i++) {
        number = number << 8 | id->bytes[i];
    }
    (void)snprintf(out, UUID_TEXT_BYTES, "%" PRIu64, number);
}

/* An ID of 2^24 or more does not count, since UTF-16 begins like that. Nor does the ID 0. */
static bool has_confluent_prefix(struct bytes data)
{
    const uint8_t *at = data.data;
    return data.size >= CONFLUENT_PREFIX_BYTES && at[0] == 0 && at[1] == 0 &&
           (at[2] | at[3] | at[4]) != 0;
}

bool framing_read(struct bytes data, struct framing *out)
{
    if (has_confluent_prefix(data)) {
        *out = (struct framing){.kind = FRAMING_CONFLUENT,
                                .id = id_at(data.data + 1, SCHEMA_ID_NUMBER),
                                .payload = behind(data, CONFLUENT_PREFIX_BYTES)};
        return true;
    }
    if (data.size < GLUE_PREFIX_BYTES || data.data[0] != GLUE_MAGIC ||
        (data.data[1] != GLUE_PLAIN && data.data[1] != GLUE_ZLIB)) {
        return false;
    }
    *out = (struct framing){.kind = FRAMING_GLUE,
                            .id = id_at(data.data + 2, SCHEMA_ID_GLUE),
                            .is_compressed = data.data[1] == GLUE_ZLIB,
                            .payload = behind(data, GLUE_PREFIX_BYTES)};
    return true;
}

/* A header whose value is null counts as missing. */
static bool find_header(struct bytes headers, const char *name, struct bytes *out)
{
    return headers_find(headers, bytes_of_string(name), out) && out->data != NULL;
}

static void read_confluent_header(struct bytes value, struct framing *out)
{
    if (value.size >= SCHEMA_ID_GUID && value.data[0] == CONFLUENT_GUID_MAGIC) {
        out->id = id_at(value.data, SCHEMA_ID_GUID);
        out->message = behind(value, SCHEMA_ID_GUID);
    } else if (value.size >= CONFLUENT_PREFIX_BYTES && value.data[0] == 0) {
        out->id = id_at(value.data + 1, SCHEMA_ID_NUMBER);
        out->message = behind(value, CONFLUENT_PREFIX_BYTES);
    } else {
        out->problem = no_id;
    }
}

static void read_apicurio_header(struct bytes value, struct bytes headers,
                                 const struct header_names *names, struct framing *out)
{
    bool is_global = out->header == names->global_id;
    uint8_t size = is_global ? SCHEMA_ID_GLOBAL : SCHEMA_ID_NUMBER;
    struct bytes encoding;
    (void)find_header(headers, names->message, &out->message);
    if (value.size != sizeof(uint64_t) || (!is_global && get_u32(value.data) != 0)) {
        out->problem = no_id;
    } else if (find_header(headers, names->encoding, &encoding) &&
               !bytes_equal(encoding, bytes_of_string("BINARY"))) {
        out->problem =
            "the record is in Avro's JSON encoding: set apicurio.registry.avro.encoding=BINARY";
    } else {
        out->id = id_at(value.data + value.size - size, size);
    }
}

bool framing_find(struct bytes data, struct bytes headers, enum framing_part part,
                  struct framing *out)
{
    const struct header_names *names = &header_names[part];
    struct bytes value;
    if (headers.size == 0 || data.data == NULL) {
        return framing_read(data, out);
    }
    if (find_header(headers, names->confluent, &value)) {
        *out = (struct framing){
            .kind = FRAMING_CONFLUENT, .payload = data, .header = names->confluent};
        read_confluent_header(value, out);
        return true;
    }
    const char *name = find_header(headers, names->global_id, &value)    ? names->global_id
                       : find_header(headers, names->content_id, &value) ? names->content_id
                                                                         : NULL;
    if (name == NULL) {
        return framing_read(data, out);
    }
    *out = (struct framing){.kind = FRAMING_APICURIO, .payload = data, .header = name};
    read_apicurio_header(value, headers, names, out);
    return true;
}

void framing_write(const struct framing *framing, char out[FRAMING_TEXT_BYTES])
{
    char id[UUID_TEXT_BYTES];
    bool is_glue = framing->kind == FRAMING_GLUE;
    schema_id_write(&framing->id, id);
    if (framing->problem != NULL) {
        (void)snprintf(out, FRAMING_TEXT_BYTES, "marked by the header %s", framing->header);
    } else if (framing->header != NULL) {
        (void)snprintf(out, FRAMING_TEXT_BYTES, "written with schema ID %s of the header %s", id,
                       framing->header);
    } else {
        (void)snprintf(out, FRAMING_TEXT_BYTES,
                       "in %s's schema registry framing, with schema %sID %s",
                       is_glue ? "AWS Glue" : "Confluent", is_glue ? "version " : "", id);
    }
}

bool framing_describe(struct bytes data, char out[FRAMING_TEXT_BYTES])
{
    struct framing framing;
    bool is_framed = framing_read(data, &framing);
    if (is_framed) {
        framing_write(&framing, out);
    }
    return is_framed;
}
