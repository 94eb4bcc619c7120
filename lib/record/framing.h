/* Finds the ID of the schema that a registry's serializer has written a key or a value with. It is in a
 * prefix of the data, or in a header of Kafka's record. Pure, any thread.
 *
 *   Confluent   a zero and an ID of four bytes, as a prefix or in __value_schema_id; in that header also a
 *               one and a GUID
 *   AWS Glue    the prefix of a three, a byte for the compression, and the UUID of a schema's version
 *   Apicurio    eight bytes in apicurio.value.globalId or apicurio.value.contentId */
#pragma once

#include <stdbool.h>

#include "base/bytes.h"
#include "proto/wire/schema_id.h"

enum { FRAMING_TEXT_BYTES = 128 };

/* How the bytes are laid out. That matters for Protobuf, where it says which message they are. */
enum framing_kind { FRAMING_CONFLUENT, FRAMING_GLUE, FRAMING_APICURIO };

/* A decimal number or a UUID. */
void schema_id_write(const struct schema_id *id, char out[UUID_TEXT_BYTES]);

/* Everything is borrowed. */
struct framing {
    enum framing_kind kind;
    struct schema_id id;
    bool is_compressed;   /* with zlib */
    struct bytes payload; /* the data without a prefix; it can be empty */
    const char *header;   /* the name of the header with the ID; NULL: it is in a prefix */
    struct bytes message; /* with `header`: Confluent's indexes of a message, or Apicurio's name */
    const char *problem; /* with `header`: why the data cannot be read, so `id` is empty; or NULL */
};

enum framing_part { FRAMING_VALUE, FRAMING_KEY };

/* Whether the data begins with a prefix. Only then *out is set. */
bool framing_read(struct bytes data, struct framing *out);

/* The same, but `headers` (as for headers_next(); may be empty) come first. Null has no `data.data`, and
 * no framing. */
bool framing_find(struct bytes data, struct bytes headers, enum framing_part part,
                  struct framing *out);

/* Words that can follow "it is", such as "in Confluent's schema registry framing, with schema ID 7". */
void framing_write(const struct framing *framing, char out[FRAMING_TEXT_BYTES]);

/* framing_read(), and if that is true, framing_write(). */
bool framing_describe(struct bytes data, char out[FRAMING_TEXT_BYTES]);
