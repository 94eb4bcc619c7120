/* Proposes columns for the records of a stream: the narrowest types that take all values it was
 * shown, as a text for columns_parse(). Pure; one thread at a time. */
#pragma once

#include "base/bytes.h"

struct infer;

struct infer_counts {
    uint64_t objects;  /* that were looked at */
    uint64_t rejected; /* records, or parts of them, that are not JSON objects */
    uint64_t left_out; /* top-level members whose names cannot be those of columns */
};

/* NULL when out of memory. */
struct infer *infer_new(void);
void infer_free(struct infer *infer); /* NULL is fine */

/* A record with any number of objects. NO_MEMORY. */
NODISCARD enum status infer_add(struct infer *infer, struct bytes record);
struct infer_counts infer_counts(const struct infer *infer);

/* Appends the columns, in the order in which their members were met; nothing if there were none.
 * NO_MEMORY. */
NODISCARD enum status infer_write(const struct infer *infer, struct buf *out);
