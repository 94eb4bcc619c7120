/* Columns of a table, as a definition has them: "ts timestamp, user string, n bigint". Types are
 * Hive's: boolean, tinyint, smallint, int, bigint, float, double, string, binary, date, timestamp.
 * Pure. */
#pragma once

#include <stdbool.h>

#include "base/bytes.h"

enum { COLUMNS_MAX = 500, COLUMN_NAME_BYTES = 129 };

enum column_type {
    COLUMN_BOOLEAN,
    COLUMN_TINYINT,
    COLUMN_SMALLINT,
    COLUMN_INT,
    COLUMN_BIGINT,
    COLUMN_FLOAT,
    COLUMN_DOUBLE,
    COLUMN_STRING,
    COLUMN_BINARY,
    COLUMN_DATE,      /* days since 1970 */
    COLUMN_TIMESTAMP, /* milliseconds since 1970, UTC */
    COLUMN_TYPES,
};

struct column {
    char name[COLUMN_NAME_BYTES]; /* in lower case */
    enum column_type type;
};

struct columns {
    struct column *column;
    size_t count;
};

/* INVALID with a sentence; NO_MEMORY. `out` may be NULL: then it is only checked. */
NODISCARD enum status columns_parse(const char *text, struct columns *out, struct error *error);
void columns_release(struct columns *columns);

/* ---- the values of a record ---- */

struct cell {
    bool is_set; /* else null */
    union {
        int64_t number; /* also of booleans */
        double real;
        struct bytes bytes; /* of strings and binaries: borrowed from the record or the arena */
    };
};

struct arena;

/* Fills a cell for each column from a JSON object: names are matched without case, members that no
 * column has are passed over, and columns that the record lacks are null. Numbers may stand in
 * strings; a string column takes whatever stands there.
 *
 * INVALID    the record is no JSON object
 * VALIDATION a value does not fit its column; *error names both
 * NO_MEMORY */
NODISCARD enum status columns_read(const struct columns *columns, struct bytes record,
                                   struct arena *arena, struct cell *cells, struct error *error);
