/* Values of ARRAY, MAP and ROW types. Each has one canonical text, so they are compared, grouped,
 * hashed and stored as text. It is JSON without blanks, in which a row has its declared fields in
 * order, a map has sorted keys, and a scalar is written as in an output. Pure, any thread. */
#pragma once

#include "lib/record/scan.h"
#include "lib/sql/record/record.h"

struct nested_conversion {
    const struct json_shape *shapes;
    struct type from;        /* unless it is nested, the JSON is read as a record's */
    struct type to;          /* JSON without a declaration is taken as maps, arrays and scalars */
    bool has_debezium_times; /* a number for a TIMESTAMP must pass debezium_check_time() */
    bool nulls_misfits;      /* an element or a field that does not fit is null */
    /* For time_units_read(). Each field has its own unit. */
    struct time_units *time_units;
    uint64_t time_key;
    /* For an output with its own format of timestamps; else NULL. */
    void (*write_time)(struct json *out, int64_t ms, bool is_instant);
};

/* The part that does not fit. */
struct nested_mismatch {
    struct bytes value;
    struct type type;
    const char *why; /* of a number that is no time; else NULL */
};

/* The canonical text of the value at `json`, borrowed or in the reader's arena. After a failure the
 * reader is within the value. INVALID: it does not fit, or is no JSON. OVERFLOW: it is longer than a
 * STRING. MEMORY. */
enum convert nested_read(const struct nested_conversion *conversion, struct json_reader *json,
                         struct bytes *out, struct nested_mismatch *mismatch);

/* Orders two canonical texts of one type, element by element. Null is the least. */
int nested_compare(struct bytes a, struct bytes b, struct arena *arena);

/* Appends the canonical text of a value. */
void nested_write(struct type type, union cell cell, struct json *out);
