/* What PostgreSQL's built-in types can store. Other types are left to the server. Private to this
 * directory. Pure. */
#pragma once

#include "lib/record/cells.h"

/* Of the catalog pg_type; they never change. */
enum {
    OID_BOOL = 16,
    OID_BYTEA = 17,
    OID_INT8 = 20,
    OID_INT2 = 21,
    OID_INT4 = 23,
    OID_TEXT = 25,
    OID_JSON = 114,
    OID_FLOAT4 = 700,
    OID_FLOAT8 = 701,
    OID_INET = 869,
    OID_BPCHAR = 1042,
    OID_VARCHAR = 1043,
    OID_DATE = 1082,
    OID_TIMESTAMP = 1114,
    OID_TIMESTAMPTZ = 1184,
    OID_INTERVAL = 1186,
    OID_NUMERIC = 1700,
    OID_UUID = 2950,
    OID_JSONB = 3802,
};

/* The type of a column, or of the elements of an array column. Zeroed: unknown. */
struct pg_type {
    uint32_t oid;
    int32_t modifier; /* atttypmod; negative: none */
};

/* False if the server would reject the values of this column of a definition because of their type. */
bool pg_type_accepts(struct pg_type type, bool is_array, const struct column *column);

/* Whether the server would store the value with fewer digits, which it does without an error. */
bool pg_type_rounds(struct pg_type type, const struct column *column, const struct cell *cell);

/* Whether it is a type for text that can store this text. */
bool pg_type_holds_text(struct pg_type type, struct bytes text);
