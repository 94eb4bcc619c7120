/* Recognizes the header that a schema registry's serializers put before a key or a value. Confluent's
 * is a zero and a schema's ID of four bytes. AWS Glue's is a three, a byte for the compression, and
 * the UUID of a schema's version. Pure, any thread. */
#pragma once

#include <stdbool.h>

#include "base/bytes.h"
#include "base/hex.h"

enum { FRAMING_TEXT_BYTES = 128 };

enum framing_kind { FRAMING_CONFLUENT, FRAMING_GLUE };

struct framing {
    enum framing_kind kind;
    uint32_t schema_id;             /* Confluent's; otherwise 0 */
    uint8_t version_id[UUID_BYTES]; /* Glue's; otherwise zeros */
    bool is_compressed;             /* with zlib */
    struct bytes payload;           /* what follows the header; borrowed */
};

/* Whether the data begins with such a header. Only then *out is set. */
bool framing_read(struct bytes data, struct framing *out);

/* Whether the data begins with such a header. Only then `out` gets words that can follow "it is",
 * such as "in Confluent's schema registry framing, with schema ID 7". */
bool framing_describe(struct bytes data, char out[FRAMING_TEXT_BYTES]);
