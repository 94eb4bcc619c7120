/* Chooses the columns of a table, for every kind of destination. A type comes from whoever states it:
 * the user, then the existing table, then the source's schema or the SQL that writes the stream. Values
 * decide only when nobody does.
 *
 * So a caller begins with the columns that exist, and takes the steps below in their order. Columns keep
 * their places, and new ones follow them. With `id bigint, price bigint`, the record
 * {"id": 1, "price": 10.5, "note": "x"} gives `id bigint, price bigint, price__double double, note string`.
 *
 * Pure; one thread at a time. Every step fails only with NO_MEMORY. */
#pragma once

#include "lib/record/cells.h"
#include "lib/record/infer.h"
#include "lib/record/notices.h"

#define EVOLVE_CONFLICT " cannot change from " /* in the text of evolution.conflict */

enum {
    EVOLVE_COLUMNS_MAX = 1000, /* with nested ones. Beyond it, only outgrown values get columns */
    EVOLVE_FIELDS_MAX = 100,   /* of one struct, whose names may be data */
};

/* What a destination can do with its columns. */
enum evolve_target {
    /* It can widen integers, floats and a decimal's precision. Other values get a wider sibling. */
    EVOLVE_TABLE,
    /* The same, but a file does not know the types of earlier ones. So a new integer becomes a double
     * whatever its name, which will also take the next file's 10.5. */
    EVOLVE_FILES,
    /* It can change any type, and a column that is widened to a double or a decimal is to take all
     * numbers. One stray text does not turn them into text, but gets a sibling. */
    EVOLVE_DATABASE,
};

struct evolve_rules {
    enum evolve_target target;
    struct column_options options; /* borrowed */
    const struct bytes *keys;      /* ditto: the names of the unique keys */
    size_t key_count;
    /* Whether a new top-level column cannot have this name. May be NULL. */
    bool (*forbids)(const void *context, struct bytes name);
    const void *context;
    /* Whether the source's schema cannot have this column, because its writer adds it. May be NULL. */
    bool (*adds)(const void *writer, struct bytes name);
    const void *writer;
};

/* What is known of a top-level column. */
enum {
    EVOLVE_IS_NAMED = 1,   /* a record has its member, if only as null */
    EVOLVE_IS_WIDENED = 2, /* it needs another type than it had */
    EVOLVE_IS_FIXED =
        4, /* set by the caller: a database cannot change its type, so it gets siblings */
};

struct evolve_notes;

/* Set `rules` and `columns` in a zeroed struct. */
struct evolution {
    struct evolve_rules rules;
    /* So far. At first they are borrowed, and may be empty; they must have options.evolves for the step
     * with values. */
    const struct columns *columns;
    struct buf text;  /* of `columns` with a zero behind it; empty while nothing has changed */
    unsigned changes; /* steps that have changed them */
    uint8_t facts[COLUMNS_MAX];
    struct error conflict; /* the first stated type that its column cannot get; else STATUS_OK */
    struct column_notices notices; /* they hold once the changes are applied to a table */

    struct columns own;
    struct evolve_notes *notes;
};
void evolution_release(struct evolution *evolution);

/* What the next steps are made of: adds the stated columns that are missing, up to `total_max` in all, and
 * widens the others unless `keeps_types` is set. */
NODISCARD enum status evolution_apply(struct evolution *evolution, const struct columns *stated,
                                      size_t total_max, bool keeps_types);
/* The user's columns, which may be empty. */
NODISCARD enum status evolution_declare(struct evolution *evolution,
                                        const struct columns *declared);
/* The schemas that debezium_read() has collected. */
NODISCARD enum status evolution_follow(struct evolution *evolution, struct bytes schemas);
/* The same for a caller who knows which fields were renamed or have defaults, and makes those notices. */
NODISCARD enum status evolution_follow_resolved(struct evolution *evolution, struct bytes schemas);
/* The columns that the writer of the records declares, as a text for columns_parse() without a zero. Those
 * that are missing are added, and the others keep their types. */
NODISCARD enum status evolution_adopt(struct evolution *evolution, struct bytes columns);

struct evolve_sample {
    struct infer *values; /* is changed */
    struct bytes schemas; /* as for evolution_follow() */
    struct bytes adopted; /* as for evolution_adopt() */
    bool has_keys;        /* deletions are applied, so their marker is no column */
    bool has_deletions;   /* else it is one, although a first snapshot has none */
    /* As in a delivery's definition. With these, a field without a type gets no column yet, unless they
     * name it. Both are NULL if no column can be added later: then such a field is a string. */
    const char *unique_keys, *partition_by;
};
/* All steps for a new table. It gets no columns from a sample without objects. */
NODISCARD enum status evolution_take_sample(struct evolution *evolution,
                                            const struct evolve_sample *sample);

/* For a table that has columns: each record, and then evolution_settle(). */
NODISCARD enum status evolution_see(struct evolution *evolution, struct bytes record);
NODISCARD enum status evolution_settle(struct evolution *evolution);

/* Appends "NAME TYPE" to a list for columns_parse(), after a comma unless that is empty. */
NODISCARD enum status column_write(const struct column *column, struct buf *out);
