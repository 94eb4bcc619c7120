/* Iceberg's partition specs and their transforms. Pure. Private to this folder. */
#pragma once

#include "base/json_tree.h"
#include "lib/record/cells.h"

enum { PARTITION_FIELDS_MAX = 64 };

enum transform {
    TRANSFORM_IDENTITY,
    TRANSFORM_YEAR,
    TRANSFORM_MONTH,
    TRANSFORM_DAY,
    TRANSFORM_HOUR,
    TRANSFORM_BUCKET,
    TRANSFORM_TRUNCATE,
    TRANSFORM_VOID,
    TRANSFORMS,
};
extern const char *const transform_names[TRANSFORMS];

static inline bool transform_has_parameter(enum transform transform)
{
    return transform == TRANSFORM_BUCKET || transform == TRANSFORM_TRUNCATE;
}

bool transform_accepts(enum transform transform, const struct column *source);

struct partition_field {
    enum transform transform;
    uint32_t parameter;
    const struct column *source; /* may be NULL with TRANSFORM_VOID */
    struct column result;        /* its type, name and field ID */
};

struct partition_spec {
    int64_t id;
    struct bytes text; /* the JSON list of its fields */
    struct partition_field *fields;
    size_t count;
};

/* Into the arena; `columns` is borrowed. UNSUPPORTED with a reason; NO_MEMORY. */
NODISCARD enum status partition_spec_read(const struct node *spec, const struct columns *columns,
                                          struct arena *arena, struct partition_spec *out,
                                          struct error *error);

/* Replaces *out by the row's partition values, as a tuple (value.h). VALIDATION with a reason: a
 * truncated number is below the range of its type. NO_MEMORY. */
NODISCARD enum status partition_of_row(const struct partition_spec *spec, const struct cell *row,
                                       struct buf *out, struct error *error);
