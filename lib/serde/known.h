/* The inside of a history. Private to this folder. */
#pragma once

#include "lib/serde/resolve.h"
#include "lib/serde/types.h"

/* What a field has been in some version. */
enum {
    KNOWN_PLAIN = 1,    /* no union of several types */
    KNOWN_SCALAR = 2,   /* the same, and a scalar */
    KNOWN_OF_ITEMS = 4, /* these two are shifted so far for the items of an array or a map */
    KNOWN_TEXT = 4,     /* this and the next: also as an item or a branch */
    KNOWN_BYTES = 8,
};

#define KNOWN_NEVER UINT32_MAX

/* One name of a field. Versions are ranked by their IDs, which rise; UUIDs as they were met. */
struct known_field {
    struct known_field *next;
    struct known_field *same; /* another name of the field, or NULL: see known_identity() */
    struct bytes name;
    uint32_t tag;   /* Protobuf's number and wire type; otherwise 0 */
    uint32_t since; /* the first version with this name; KNOWN_NEVER: it is only an alias */
    /* Of the identity: */
    uint32_t first; /* version with any of its names */
    uint32_t gone;  /* the first later version without it; 0: there is none */
    uint32_t met;   /* the version that was last learned with it; this is not stored */
    unsigned kinds;
    unsigned unit;           /* type_time_unit() of the version that was first learned with one */
    struct bytes fallback;   /* its default as serde_decode() writes values, or empty */
    struct known_type *type; /* of the records in it, even if their type is renamed; or NULL */
};

/* A record or a message. */
struct known_type {
    struct known_type *next;
    struct bytes name; /* with the scope */
    struct known_field *fields, **end;
    bool has_positions; /* its numbers do not identify its fields */
    bool is_root;       /* whole records have had this type */
};

/* The same for all names of a field. */
static inline struct known_field *known_identity(struct known_field *field)
{
    while (field != NULL && field->same != NULL) {
        field = field->same;
    }
    return field;
}

static inline const struct serde_type *type_without_null(const struct serde_type *type)
{
    return type->kind == KIND_NULLABLE ? type->item : type;
}

/* Whether its values are neither lists nor objects. */
static inline bool type_is_scalar(const struct serde_type *type)
{
    return type->kind < KIND_ARRAY ||
           (type->kind == KIND_RECORD && type->meaning != MEANS_ITSELF &&
            (type->meaning != MEANS_ITS_FIELD || type->logical->column == NULL));
}

/* Of an integer that counts time: 1 for days, 4 for milliseconds, 7 for microseconds. Otherwise 0. */
static inline unsigned type_time_unit(const struct serde_type *type)
{
    return (type->kind == KIND_INT32 || type->kind == KIND_INT64) && type->meaning != MEANS_ITSELF
               ? type->logical->digits + 1
               : 0;
}

/* A record's type that is learned, and what resolves it. */
struct known_version {
    struct serde_history *history;
    struct bytes scope;
    enum serde_format format;
    uint32_t rank;
};

/* Sets version->rank. False: out of memory. */
bool known_learn(struct known_version *version, const struct framing *record,
                 const struct serde_type *root);

/* Each is NULL if it has not been learned. */
struct known_type *known_root(const struct known_version *version, const struct serde_type *root);
struct known_type *known_branch(const struct known_version *version, const struct serde_type *type);
/* Whether the message's fields have moved to other numbers, so that only their names count. */
bool known_is_renumbered(const struct known_type *type, const struct serde_type *message);
/* These two return the identity. */
struct known_field *known_of_field(const struct known_type *type, const struct serde_field *field);
struct known_field *known_of_column(const struct known_version *version,
                                    const struct known_type *type, struct bytes name,
                                    bool is_exact);

/* roots.c */

/* Whether the record may lack a column because another type of the topic's records has it, as `Shipped` lacks
 * the `amount` of `Placed`. `type` is the record's own, and `row` has the column. */
bool known_in_other_root(const struct known_version *version, const struct known_type *type,
                         const struct serde_column *row, const struct serde_column *column);
/* Whether this is the earliest version of a type in a topic that has other types. */
bool known_is_new_root(const struct known_version *version, const struct known_type *type);
