/* The columns of a table, parsed from the text that a definition has:
 *
 *     ts timestamp, `user` string, total decimal(10,2), items array<struct<sku:string,n:int>>
 *
 * Types and syntax are Hive's. cells.h reads records into these columns. Pure; parsed columns never
 * change, so any thread may use them. */
#pragma once

#include <stdbool.h>

#include "base/arena.h"
#include "lib/record/column_text.h"

enum {
    COLUMNS_MAX = 4000, /* including nested ones */
    COLUMN_NAME_BYTES = 129,
    COLUMN_TYPE_BYTES = 32,
    COLUMN_DECIMAL_DIGITS_MAX = 38,
};

/* A top-level string column of this name takes the members that have no column, as JSON. */
#define COLUMN_REST "_rest"

enum column_type {
    COLUMN_BOOLEAN,
    COLUMN_TINYINT,
    COLUMN_SMALLINT,
    COLUMN_INT,
    COLUMN_BIGINT,
    COLUMN_FLOAT,
    COLUMN_DOUBLE,
    COLUMN_STRING, /* also varchar and char */
    COLUMN_BINARY,
    COLUMN_DATE,
    COLUMN_TIMESTAMP,
    COLUMN_DECIMAL,
    COLUMN_ARRAY,  /* one child: "element" */
    COLUMN_MAP,    /* two children: "key" and "value" */
    COLUMN_STRUCT, /* a child for each field */
    COLUMN_TYPES,
};

/* Variants of the types above. Only an Iceberg table can have those after COLUMN_LOCAL. */
enum column_variant {
    COLUMN_PLAIN,
    COLUMN_LOCAL, /* a timestamp without a zone */
    COLUMN_TIME,  /* a bigint: microseconds since midnight */
    COLUMN_FIXED, /* binary, of exactly `length` bytes */
    COLUMN_UUID,  /* ditto, of 16 */
};

struct column {
    const char *name;          /* in files: lower case unless it was in double quotes */
    const char *database_name; /* lower case unless it was quoted in any way */
    struct bytes spelling;     /* of its member: as it was written, without quotes, or as mapped */
    struct bytes path;         /* for messages: "items.sku"; empty for the root */
    enum column_type type;
    uint32_t
        precision;   /* digits of a decimal; of a timestamp's fraction: 3, 6, or 0 if not given */
    uint32_t scale;  /* digits behind a decimal's point */
    uint32_t length; /* most characters of a string; 0: any number */
    uint32_t number; /* its index in columns.all */
    const char
        *time_formats; /* of a timestamp or a date: as in column_options; NULL: there are none */
    struct time_units *time_units; /* of a timestamp or a date: ditto */
    const struct column *parent;
    struct column *children;
    size_t child_count;
    uint16_t *table; /* of a struct: child index + 1, by the hash of the name */
    size_t table_size;
    const struct column *wider; /* the next sibling for a value that it cannot take, or NULL */
    enum column_variant variant;
    /* Set only for Iceberg. */
    int32_t field_id;
    bool has_field_id;
    bool is_required; /* row_read() does not check it */
};

/* The options of Firehose's deserializers. A zeroed struct has the defaults. */
struct column_options {
    const char *members;      /* lines "COLUMN MEMBER": the field of that name takes that member */
    const char *time_formats; /* lines for times_read_formatted() */
    struct time_units *time_units; /* for time_units_read(); the columns keep a reference */
    /* The columns are inferred, so nobody has chosen to lose a value. One that `price` cannot take, or
     * would round, goes to a sibling such as `price__double` or `price__string`, if there is one. */
    bool evolves;
    bool is_case_sensitive;
    bool converts_dots; /* the member a.b fills the field a_b */
    bool is_debezium;   /* bytes may be base64, and times must pass debezium_check_time() */
    bool encodes_bytes; /* they are in hex or base64, as for Firehose's Iceberg tables */
};

/* A zeroed struct has no columns. */
struct columns {
    struct column *column; /* the top level: the children of all[0] */
    size_t count;
    const struct column *
        *all; /* depth first, parents before children; all[0] is the row's struct */
    size_t total;
    bool evolves;
    const struct column *rest; /* COLUMN_REST; NULL: there is none */
    bool is_case_sensitive, converts_dots, is_debezium, encodes_bytes;
    struct time_units *time_units;
    struct arena arena;
};

/* INVALID with a message; NO_MEMORY. With `out` NULL the text is only checked. */
NODISCARD enum status columns_parse(const char *text, struct columns *out, struct error *error);
/* The same with options, which are copied. */
NODISCARD enum status columns_parse_with(const char *text, const struct column_options *options,
                                         struct columns *out, struct error *error);
void columns_release(struct columns *columns);

static inline bool column_is_nested(const struct column *column)
{
    return column->child_count > 0;
}

/* The field of a struct that takes the member `name`, whatever its case. NULL: there is none. */
const struct column *column_find(const struct column *parent, struct bytes name);

/* "decimal(10,2)"; of a nested type only "array", "map" or "struct". Returns `out`. */
const char *column_type_text(const struct column *column, char out[COLUMN_TYPE_BYTES]);

/* siblings.c */

/* "__double"; NULL: no sibling has this type. */
const char *column_sibling_suffix(enum column_type type);
/* Sets `wider` in all columns. */
void columns_link_siblings(struct columns *columns);
