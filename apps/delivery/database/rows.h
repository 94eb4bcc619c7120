/* Records as the rows of a COPY in PostgreSQL's text format. Private to this folder. Pure. */
#pragma once

#include "apps/delivery/database/pg_type.h"
#include "apps/delivery/parcel/parcel.h"
#include "apps/delivery/record/decoded.h"
#include "lib/record/unmatched.h"

/* What the database says of a column, as far as it changes the text of values. */
struct rows_column {
    bool is_array;    /* lists are written as arrays; the next four then describe the elements */
    bool is_integer;  /* 5.0 is written as 5 */
    bool is_json;     /* a string stays a string, unless it holds an object or a list */
    bool is_time;     /* a date or timestamp: the server must not guess the order of a string */
    bool drops_zone;  /* a timestamp without time zone: a string's offset is applied first */
    bool has_default; /* a missing member leaves a gap */
    /* Debezium sends the text of a JSON column, so "5" is a number there, and "null" is JSON's null. */
    bool gets_json_text;
    struct pg_type type;
};

/* The null of a missing member, which a default is to replace. */
struct rows_gap {
    size_t at; /* in rows.text */
    size_t column;
};

/* A zeroed struct is empty. */
struct rows {
    /* May be set before rows_make(); borrowed. */
    const struct rows_column *table; /* one for each column of the definition */
    struct unmatched *unmatched;     /* counts the members without a column */
    const bool *is_key;              /* as in struct row_reader */
    struct decoder
        decoder; /* only its `documents`. It reads the records whose items have a writer */

    struct buf text;
    size_t *ends; /* of each row in `text` */
    struct bytes *records;
    const struct item **items;
    bool *is_deletion; /* such a row has values only for its key */
    size_t count, capacity, deletion_count;
    size_t rounded;        /* values that the table stores with fewer digits */
    struct rows_gap *gaps; /* in the order of `text` */
    size_t gap_count, gap_capacity;
};

/* What does not fit the columns goes to the receipt. NO_MEMORY. */
NODISCARD enum status rows_make(const struct parcel *parcel, struct rows *out,
                                struct receipt *receipt);
/* Puts a value into each gap; one whose `data` is NULL leaves the null. NO_MEMORY. */
NODISCARD enum status rows_fill_gaps(struct rows *rows, const struct bytes *values);
void rows_release(struct rows *rows);

static inline struct bytes rows_text(const struct rows *rows, size_t first, size_t count)
{
    size_t from = first == 0 ? 0 : rows->ends[first - 1];
    return bytes_of(rows->text.data + from, count == 0 ? 0 : rows->ends[first + count - 1] - from);
}

/* Appends ("a", "b"): the columns that the rows have. NO_MEMORY. */
NODISCARD enum status rows_columns(const struct columns *columns, struct buf *out);
/* Appends a table's name, "schema"."table": in lower case unless it was quoted. NO_MEMORY. */
NODISCARD enum status rows_table(const char *name, struct buf *out);
