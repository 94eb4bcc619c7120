/* How the values of a writer's type become those of a reader's column. Private to this folder. */
#pragma once

#include "lib/serde/known.h"
#include "lib/serde/resolve.h"

enum binding_step {
    BIND_VALUE,    /* it is interpreted, and if it is nested it keeps its writer's shape */
    BIND_CONSTANT, /* the writer lacks it */
    BIND_NUMBER,   /* the integer that was written */
    BIND_MILLIS,   /* Google's Timestamp as milliseconds since 1970 */
    BIND_OTHER_UNIT, /* any value but null is an error: the column's numbers count another unit of time */
    BIND_TEXT,       /* bytes as a string */
    BIND_BYTES,  /* a string as bytes */
    BIND_MISFIT, /* any value but null is an error */
    BIND_ROW,    /* a part for each column */
    BIND_LIST,   /* one part, for the items of an array or the values of a map */
    BIND_SINGLE, /* an array of this one value, which is the only part */
    BIND_UNION,  /* a part for each branch */
};

enum { BIND_ITSELF = UINT32_MAX };

struct binding {
    enum binding_step step;
    uint32_t from; /* of a row's or a union's part: the item that it takes, or BIND_ITSELF */
    struct serde_value constant;
    struct binding *parts;
    uint32_t count;
    struct serde_type *shape; /* of what it gives */
};

struct binder {
    struct known_version version;
    bool keeps_unread, reads_events;
    struct arena *arena;                  /* of the bindings and the gaps; a failure shows here */
    const struct serde_gap **columns_end; /* within the list: behind the gaps of columns */
    const struct serde_gap **gaps_end;    /* NULL: they are not wanted */
};

/* `known` is that of the record in the type. */
void bind_record(struct binder *b, const struct serde_type *type, const struct known_type *known,
                 const struct serde_column *row, struct binding *out);
