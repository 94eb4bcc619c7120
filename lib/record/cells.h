/* Reads the JSON objects of a record into rows: a cell for each column. No value is rounded, cut or
 * guessed; one that does not fit its column rejects the row. docs/using/columns.md has the rules. Pure. */
#pragma once

#include "lib/record/columns.h"
#include "lib/record/numeral.h"
#include "lib/record/unmatched.h"

enum { ROW_CELLS_MAX = 1000000 }; /* nested ones, in one row */

/* Everything that it points to is borrowed from the record or the reader. */
struct cell {
    bool is_set;           /* else it is null */
    bool is_quoted;        /* the record has it as a string */
    const uint8_t *member; /* where the record names it; NULL: the record lacks it */
    struct bytes text;     /* as the record has it; of a string what it means */
    union {
        int64_t number;   /* integers; booleans; days or microseconds since 1970 */
        double real;      /* of a float: a value that a float can hold */
        int128 decimal;   /* times 10^scale */
        uint8_t uuid[16]; /* `text` points here */
        /* Of a struct: an array with a cell for each field. Of an array: a list of `count` elements.
         * Of a map: a list of `count` keys, each followed by its value. */
        struct {
            struct cell *first;
            size_t count;
        };
    };
    struct cell *next; /* in such a list */
};

/* A value that no column takes. */
struct row_stray {
    const struct column *parent;
    const struct column *field; /* the one that cannot take it; NULL: none has its name */
    struct bytes name, value;   /* decoded; JSON */
};

/* Set `columns` in a zeroed struct, and what else is wanted. */
struct row_reader {
    const struct columns *columns;
    struct unmatched *unmatched; /* counts the members that accepted rows leave out; may be NULL */
    bool keeps_nested; /* nested values are stored as JSON, so none of their members is lost */
    /* If records are changes (change.h): for each top-level column, whether it is part of the key,
     * which every row must then have. A placeholder (placeholder.h) then rejects its row. Else NULL. */
    const bool *is_key;
    /* May be set if the columns evolve. A value that does not fit then rejects no row, and the cells of a
     * row with such a value are not fit to be stored. */
    void (*on_stray)(void *context, const struct row_stray *stray);
    void *context;
    struct arena arena;
};
void row_reader_release(struct row_reader *reader);

struct row {
    const struct cell *cells; /* one for each top-level column; valid until the next call */
    struct bytes source;      /* the part of the record that was read or rejected */
    bool is_deletion;         /* only with `is_key`; the other cells are then null */
};

/* The `member` of a cell that was made without JSON. */
#define CELL_GIVEN ((const uint8_t *)"")

/* row_read() for an object that has only the rest of a row. `given` has a cell for each top-level column,
 * which is zeroed if the object is to fill it. It may be NULL. */
NODISCARD enum status row_read_rest(struct row_reader *reader, const struct cell *given,
                                    struct bytes *record, struct row *out, struct error *error);

/* Reads the first object of *record and cuts it off, also when it is rejected.
 *
 * NOT_FOUND   only blanks are left
 * INVALID     it is not a JSON object; *error says where
 * VALIDATION  a value does not fit its column; *error names both
 * NO_MEMORY   also if time_units_has_failed(), since the row must then be read again */
NODISCARD static inline enum status row_read(struct row_reader *reader, struct bytes *record,
                                             struct row *out, struct error *error)
{
    return row_read_rest(reader, NULL, record, out, error);
}

/* Reads cell->text as a value of the column, which is not nested, and sets the cell. An empty text
 * leaves it null, except in a string or binary column. Returns NULL, or why it does not fit (a static
 * text). */
const char *cell_parse_scalar(const struct column *column, struct cell *cell);
/* What row_read() returns for such a reason. */
enum status cell_mismatch(const struct column *column, const char *why, struct error *error);
