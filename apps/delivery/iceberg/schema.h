/* An Iceberg schema as columns, and the names by which users refer to them. Pure. Private to this
 * folder. */
#pragma once

#include "base/json_tree.h"
#include "lib/delivery/spec/spec.h"
#include "lib/record/columns.h"

/* Positions among the top-level columns, ascending. */
struct schema_keys {
    size_t at[SPEC_UNIQUE_KEYS_MAX];
    size_t count;
};

struct schema_choice {
    const struct schema_keys *only; /* NULL: all columns */
    const char *extra;              /* the name of a further string column at the end, or NULL */
};

/* The caller releases *out in any case. UNSUPPORTED or CORRUPT with a reason; NO_MEMORY. */
NODISCARD enum status schema_read(const struct node *schema, struct schema_choice choice,
                                  const struct column_options *options, struct columns *out,
                                  struct error *error);

/* By its path, such as "user.id", in any case and with or without quotes. NULL: there is none. */
const struct column *schema_find(const struct columns *columns, struct bytes path);
/* Whether a row has exactly one value of it: it is not nested, and in no list or map. */
bool schema_is_single(const struct column *column);

/* From "a,b", "" or NULL. INVALID with a reason. */
NODISCARD enum status schema_find_keys(const struct columns *columns, const char *names,
                                       struct schema_keys *out, struct error *error);
bool schema_is_key(const struct schema_keys *keys, size_t position);

/* N of "NAME[N]", from 1 to INT32_MAX; 0: the text is anything else. */
uint32_t schema_parameter(struct bytes text, const char *name);
