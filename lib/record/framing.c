#include "lib/record/framing.h"

#include <stdio.h>

enum { CONFLUENT_HEADER_BYTES = 5 };
enum { GLUE_MAGIC = 3, GLUE_PLAIN = 0, GLUE_ZLIB = 5, GLUE_HEADER_BYTES = 2 + UUID_BYTES };

/* 0: it has no such header. An ID of 2^24 or more does not count, since UTF-16 begins like that. */
static unsigned confluent_schema_id(struct bytes data)
{
    const uint8_t *at = data.data;
    return data.size >= CONFLUENT_HEADER_BYTES && at[0] == 0 && at[1] == 0
               ? (unsigned)at[2] << 16 | (unsigned)at[3] << 8 | at[4]
               : 0;
}

bool framing_read(struct bytes data, struct framing *out)
{
    unsigned id = confluent_schema_id(data);
    if (id != 0) {
        *out = (struct framing){.kind = FRAMING_CONFLUENT,
                                .schema_id = id,
                                .payload = bytes_of(data.data + CONFLUENT_HEADER_BYTES,
                                                    data.size - CONFLUENT_HEADER_BYTES)};
        return true;
    }
    if (data.size < GLUE_HEADER_BYTES || data.data[0] != GLUE_MAGIC ||
        (data.data[1] != GLUE_PLAIN && data.data[1] != GLUE_ZLIB)) {
        return false;
    }
    *out = (struct framing){
        .kind = FRAMING_GLUE,
        .is_compressed = data.data[1] == GLUE_ZLIB,
        .payload = bytes_of(data.data + GLUE_HEADER_BYTES, data.size - GLUE_HEADER_BYTES)};
    memcpy(out->version_id, data.data + 2, UUID_BYTES);
    return true;
}

bool framing_describe(struct bytes data, char out[FRAMING_TEXT_BYTES])
{
    struct framing framing;
    char uuid[UUID_TEXT_BYTES];
    if (!framing_read(data, &framing)) {
        return false;
    }
    if (framing.kind == FRAMING_CONFLUENT) {
        (void)snprintf(out, FRAMING_TEXT_BYTES,
                       "in Confluent's schema registry framing, with schema ID %u",
                       framing.schema_id);
    } else {
        uuid_write(framing.version_id, uuid);
        (void)snprintf(out, FRAMING_TEXT_BYTES,
                       "in AWS Glue's schema registry framing, with schema version ID %s", uuid);
    }
    return true;
}
