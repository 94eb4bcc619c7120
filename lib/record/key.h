/* Reads the values of a table's key columns from a record's key, for SQL and for deliveries. Pure,
 * any thread.
 *
 *   a                                     plain text: the value of the only column
 *   "a"                                   a JSON string: likewise
 *   {"id":"a"}                            a JSON object with all columns, in any case
 *   {"schema":…,"payload":…}              Kafka Connect's wrapper around any JSON key
 *
 * Keys that are known not to be a column's text are refused: binary ones, and Struct{id=a}. */
#pragma once

#include "base/arena.h"
#include "base/json.h"
#include "base/status.h"

struct record_key {
    struct bytes text;  /* the key's bytes, or the partition key; empty: the record has none */
    bool is_substitute; /* it only stands for a key of Kafka that is binary or too long */
};

/* How the only column is read from a key that does not name it. */
enum key_fallback {
    KEY_TAKES_SCALAR, /* it takes a key that is not a JSON object */
    KEY_TAKES_WHOLE,  /* it also takes the text of an object that lacks it, and Struct{id=a} */
    KEY_NEEDS_OBJECT, /* such a key is refused */
};

struct key_column {
    struct bytes name; /* given by the caller, like `fallback` */
    enum key_fallback fallback;
    struct bytes value; /* borrowed from the key */
    bool is_json;       /* else `value` is the whole key, as plain text */
};

/* Sets the values of `count` columns, at least one. The arena is for names with escapes.
 * VALIDATION: the error says why, as a clause that can follow "because". NO_MEMORY. */
NODISCARD enum status record_key_read(struct record_key key, struct key_column *columns,
                                      size_t count, struct arena *arena, struct error *error);

/* Writes the change (change.h) that deletes the row with those values. */
void record_key_write_deletion(const struct key_column *columns, size_t count, struct json *out);

/* Whether the text is what kafka_record_convert() makes of a binary key: "base64:" and bytes that are
 * not UTF-8, which is hardly an ordinary key. */
bool record_key_is_encoded_binary(struct bytes text);
