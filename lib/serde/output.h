/* The JSON of one record while it is decoded. Private to this folder.
 *
 * Functions return false after a failure. Their callers then stop, and add their field to the path. */
#pragma once

#include "lib/serde/types.h"

enum { OUTPUT_PATH_NAMES = 6 };

struct serde_output {
    struct buf *buf;
    size_t size_max; /* of `buf` */
    size_t end;      /* the lesser of that and its capacity */
    unsigned depth;
    enum status status;
    char *cause;                          /* of ERROR_TEXT_BYTES; it can follow "field x " */
    struct bytes path[OUTPUT_PATH_NAMES]; /* the innermost name first */
    unsigned path_count;                  /* may be above OUTPUT_PATH_NAMES */
};

bool output_fail(struct serde_output *o, enum status status, const char *format, ...)
    __attribute__((format(printf, 3, 4), cold));
bool output_fail_in(struct serde_output *o, const struct serde_field *field);
/* Private to output_room(). */
bool output_grow(struct serde_output *o, size_t more);

static inline bool output_room(struct serde_output *o, size_t more)
{
    return o->buf->size + more <= o->end || output_grow(o, more);
}

/* `text` is not empty. */
static inline bool output_raw(struct serde_output *o, struct bytes text)
{
    if (!output_room(o, text.size)) {
        return false;
    }
    memcpy(o->buf->data + o->buf->size, text.data, text.size);
    o->buf->size += text.size;
    return true;
}

static inline bool output_word(struct serde_output *o, const char *word)
{
    return output_raw(o, bytes_of_string(word));
}

static inline bool output_key(struct serde_output *o, const struct serde_field *field,
                              bool is_first)
{
    return output_raw(o, bytes_of(field->json.data + is_first, field->json.size - is_first));
}

static inline bool output_symbol(struct serde_output *o, const struct serde_field *symbol)
{
    return output_raw(o, bytes_of(symbol->json.data + 1, symbol->json.size - 2));
}

/* Before a nested value. The caller decrements `depth` behind it. */
static inline bool output_descend(struct serde_output *o)
{
    return ++o->depth <= SERDE_DEPTH_MAX ||
           output_fail(o, STATUS_TOO_LARGE, "is nested more than %d deep", SERDE_DEPTH_MAX);
}

bool output_unsigned(struct serde_output *o, uint64_t number);
/* As the type's meaning says: also a date, a time or a duration. */
bool output_integer(struct serde_output *o, const struct serde_type *type, int64_t number);
/* From its IEEE 754 bits: the fewest digits that give it back, always with a point or an exponent. */
bool output_real(struct serde_output *o, uint64_t bits, bool is_float);
bool output_string(struct serde_output *o, struct bytes text);
bool output_hex(struct serde_output *o, struct bytes bytes);
/* From big-endian two's complement. */
bool output_decimal(struct serde_output *o, struct bytes unscaled, int64_t scale);
/* Since 1970, since midnight, or as a duration. `nanos` is 0 to 999,999,999, and counts forwards. */
bool output_time(struct serde_output *o, enum serde_meaning meaning, int64_t seconds,
                 uint32_t nanos);

/* The decoders. Protobuf's reads the message's index too, and sets *out_message. */
bool avro_decode(struct serde_output *o, const struct serde_type *type, enum framing_kind framing,
                 struct bytes payload);
bool protobuf_decode(struct serde_output *o, const struct serde_schema *schema,
                     const struct framing *framing, struct bytes payload,
                     struct serde_type **out_message);
bool json_schema_decode(struct serde_output *o, const struct serde_schema *schema,
                        struct bytes payload);
