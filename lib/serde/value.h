/* A value of an Avro or Protobuf record, with its type. resolve.h gives such values. Pure, any thread. */
#pragma once

#include "base/arena.h"
#include "lib/record/numeral.h"
#include "lib/serde/serde.h"

enum serde_value_kind {
    SERDE_NULL,
    SERDE_BOOLEAN,   /* `integer` is 0 or 1 */
    SERDE_INTEGER,   /* `integer` */
    SERDE_FLOAT,     /* `real`, which a float can hold; it may be infinite or NaN */
    SERDE_DOUBLE,    /* `real`, ditto */
    SERDE_STRING,    /* `bytes`, valid UTF-8; also an enum's symbol */
    SERDE_BYTES,     /* `bytes` */
    SERDE_DECIMAL,   /* for serde_value_decimal() */
    SERDE_DATE,      /* `seconds` since 1970, within the years 1 to 9999 */
    SERDE_TIMESTAMP, /* the same with `nanos`; with or without a zone */
    SERDE_OTHER,     /* `bytes` is the text of a time of day, a duration, a UUID or "infinity" */
    SERDE_DEFAULT,   /* `bytes` is JSON: the default of a field that the record's schema lacks */
    SERDE_ARRAY,     /* `count` items */
    SERDE_MAP,       /* `count` items: each key is followed by its value */
    SERDE_ROW,       /* `count` items, one for each field */
    SERDE_UNREAD,    /* a nested value in its writer's shape, which has only its JSON */
};

struct serde_type;

/* What it points to is borrowed from the record, its schema, the resolver, and the arena of serde_read(). */
struct serde_value {
    enum serde_value_kind kind;
    union {
        int32_t scale;  /* of a decimal: digits behind the point; it may be negative */
        bool is_absent; /* of a null: its column has neither a field nor a default */
    };
    const struct serde_type *type;
    union {
        int64_t integer;
        double real;
        struct bytes bytes;
        struct {
            int64_t seconds;
            uint32_t nanos; /* 0 to 999,999,999, forwards */
        };
        struct {
            const struct serde_value *items;
            size_t count;
        };
    };
};

/* *out is the decimal times 10^scale. False: it takes more than 128 bits. */
bool serde_value_decimal(const struct serde_value *value, int128 *out);

/* The shortest decimal that gives the float or double back, as in its JSON: 0.1f is *out = 1 with one place.
 * Returns the places, or 0 for zero and for a number that is very small, very large or not finite. */
unsigned serde_shortest_digits(double number, bool is_float, int64_t *out);

/* Appends any value as serde_decode() would, with its failures. A row has the names of the reader's columns,
 * and leaves out what is_absent. It serves each pair of a value and a column that has no shortcut. */
NODISCARD enum status serde_value_json(const struct serde_value *value, struct buf *out,
                                       struct error *error);
