/* messages.def as tables, by which the decoder and the encoder work. Private. */
#pragma once

#include "broker/kafka/wire/wire.h"

enum field_kind {
    FIELD_BOOL,
    FIELD_INT8,
    FIELD_INT16,
    FIELD_INT32,
    FIELD_INT64,
    FIELD_UUID,
    FIELD_STRING,
    FIELD_RAW_STRING,
    FIELD_BYTES,
    FIELD_PIECES,
    FIELD_INT32S,
    FIELD_STRINGS,
    FIELD_LIST,
};

struct kafka_field {
    const char *name;
    const struct kafka_shape *(*element)(void); /* of a LIST */
    enum field_kind kind;
    int32_t preset; /* a number's default */
    uint16_t offset;
    uint8_t since, before; /* its versions; `before` is 0 if it is in the latest */
    uint8_t null_since;
    bool is_nullable;
};

struct kafka_shape {
    const struct kafka_field *fields;
    size_t count, size;
};

/* Every list has this layout. It is copied in and out, because their types differ. */
struct any_list {
    void *at;
    uint32_t count;
    bool is_null;
};

static inline bool field_is_in(const struct kafka_field *field, int16_t version)
{
    return version >= field->since && (field->before == 0 || version < field->before);
}

static inline bool field_may_be_null(const struct kafka_field *field, int16_t version)
{
    return field->is_nullable && version >= field->null_since;
}

/* Stores a number in a field of that kind, from FIELD_BOOL to FIELD_INT64. */
void field_set_number(enum field_kind kind, void *at, int64_t number);

/* In C and in a frame. */
static inline size_t field_number_bytes(enum field_kind kind)
{
    return kind == FIELD_INT64 ? 8 : kind == FIELD_INT32 ? 4 : kind == FIELD_INT16 ? 2 : 1;
}
