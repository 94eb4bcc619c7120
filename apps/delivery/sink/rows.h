/* Records as the rows of a COPY in PostgreSQL's text format. Private to this folder. Pure. */
#pragma once

#include "apps/delivery/sink/parcel.h"

struct rows {
    struct buf text;
    size_t *ends; /* of each row in `text` */
    struct bytes *records;
    const struct item **items;
    size_t count, capacity;
};

/* What does not fit the columns goes to the receipt. NO_MEMORY. */
NODISCARD enum status rows_make(const struct parcel *parcel, struct rows *out,
                                struct receipt *receipt);
struct bytes rows_text(const struct rows *rows, size_t first, size_t count);
void rows_release(struct rows *rows);

/* Appends ("a", "b"): the columns that the rows have. NO_MEMORY. */
NODISCARD enum status rows_columns(const struct columns *columns, struct buf *out);
/* Appends a table's name, "schema"."table": in lower case unless it was quoted. NO_MEMORY. */
NODISCARD enum status rows_table(const char *name, struct buf *out);
