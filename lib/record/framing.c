#include "lib/record/framing.h"

#include <stdio.h>

#include "base/hex.h"

enum { CONFLUENT_HEADER_BYTES = 5 };
enum { GLUE_MAGIC = 3, GLUE_PLAIN = 0, GLUE_ZLIB = 5, GLUE_UUID_BYTES = 16 };

/* 0: it has no such header. An ID of 2^24 or more does not count, since UTF-16 begins like that. */
static unsigned confluent_schema_id(struct bytes data)
{
    const uint8_t *at = data.data;
    return data.size >= CONFLUENT_HEADER_BYTES && at[0] == 0 && at[1] == 0
               ? (unsigned)at[2] << 16 | (unsigned)at[3] << 8 | at[4]
               : 0;
}

bool framing_describe(struct bytes data, char out[FRAMING_TEXT_BYTES])
{
    unsigned id = confluent_schema_id(data);
    if (id != 0) {
        (void)snprintf(out, FRAMING_TEXT_BYTES,
                       "in Confluent's schema registry framing, with schema ID %u", id);
        return true;
    }
    if (data.size < 2 + GLUE_UUID_BYTES || data.data[0] != GLUE_MAGIC ||
        (data.data[1] != GLUE_PLAIN && data.data[1] != GLUE_ZLIB)) {
        return false;
    }
    char hex[2 * GLUE_UUID_BYTES + 1];
    hex_write(data.data + 2, GLUE_UUID_BYTES, hex);
    (void)snprintf(
        out, FRAMING_TEXT_BYTES,
        "in AWS Glue's schema registry framing, with schema version ID %.8s-%.4s-%.4s-%.4s-%.12s",
        hex, hex + 8, hex + 12, hex + 16, hex + 20);
    return true;
}
