/* A delivery's metadata columns: members that it adds to each row, from the record's details.
 *
 * With "id=key,sent=create-time", the record {"price": 5} with the key a becomes
 * {"price": 5,"id":"a","sent":"2026-02-01T10:00:00Z"}. Pure, any thread. */
#pragma once

#include "lib/record/details.h"

enum { METADATA_COLUMNS_MAX = 32, METADATA_RESULT_MAX = 32 * 1024 * 1024 };

enum metadata_source {
    METADATA_KEY,
    METADATA_KEY_FIELD,
    METADATA_KEY_BYTES,
    METADATA_HEADER,
    METADATA_HEADER_BYTES,
    METADATA_HEADERS,
    METADATA_CREATE_TIME,
    METADATA_ARRIVAL_TIME,
    METADATA_PARTITION,
    METADATA_OFFSET,
    METADATA_SOURCES,
};

/* It borrows from the text that was parsed. */
struct metadata_columns {
    struct metadata_column {
        struct bytes name;
        enum metadata_source source;
        struct bytes argument; /* the name of the key's field, or of the header */
    } column[METADATA_COLUMNS_MAX];
    size_t count;
};

/* "COLUMN=SOURCE,...", or "" for no columns. INVALID with a sentence; `error` may be NULL. */
NODISCARD enum status metadata_parse(const char *text, struct metadata_columns *out,
                                     struct error *error);

/* The column of this name, in any case. NULL: there is none. */
const struct metadata_column *metadata_find(const struct metadata_columns *columns,
                                            struct bytes name);

/* Appends "NAME TYPE" for each column to a list for columns_parse(). A column from the key's text is
 * left out, since the key decides its type. NO_MEMORY. */
NODISCARD enum status metadata_state_types(const struct metadata_columns *columns, struct buf *out);

struct metadata_values {
    struct weir_record_details details;
    struct bytes key; /* the details' key, or its JSON if a schema has decoded it */
    uint64_t arrival_ms;
};

/* Appends `data` with the columns in each of its JSON objects, where they replace members of the same
 * names. Blank data and `null` are appended as they are, and so is broken text after the first object.
 * VALIDATION with a sentence: the data is no object, or the key cannot be read. NO_MEMORY. */
NODISCARD enum status metadata_add(const struct metadata_columns *columns,
                                   const struct metadata_values *values, struct bytes data,
                                   struct buf *out, struct error *error);
