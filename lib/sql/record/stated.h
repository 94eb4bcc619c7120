/* The columns that a registry's schemas state for the records of a sample, with SQL's types. Pure. */
#pragma once

#include "lib/sql/record/record.h"

enum { STATED_EXAMPLES = 3 };

struct stated_column {
    struct stated_column *next;
    struct bytes name, type; /* the type as SQL writes it */
    bool is_in_key;
};

/* Zeroed, it is empty. All its texts are in the sample's arena. */
struct stated_sample {
    size_t records;
    struct stated_column *columns; /* of Debezium's events: those of their rows */
    struct stated_column *whole;   /* of such events as they are */
    struct bytes examples[STATED_EXAMPLES];
    bool is_debezium;
    bool lacks_types; /* some records are JSON objects whose columns no schema states */
    const struct serde_stated *last_value, *last_key; /* only compared */
};

/* A later schema adds its new columns, and sets the types of those that it shares with earlier ones. */
void stated_add(struct stated_sample *sample, const struct decoded_record *record,
                struct arena *arena);
/* Adds a column that no schema has stated. */
void stated_add_inferred(struct stated_sample *sample, struct bytes name, struct bytes type,
                         struct arena *arena);

/* As statement.column_text. Debezium's events are read as they are, unless `unwraps`. */
struct bytes stated_column_text(const struct stated_sample *sample, bool unwraps,
                                struct arena *arena);
/* CREATE TABLE …, behind some decoded records as comments. `registry` may be "". */
void stated_print(const struct stated_sample *sample, const char *stream, const char *registry,
                  struct buf *out);
