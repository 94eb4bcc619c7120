/* The schema and the partition spec of a new Iceberg table, and later schemas. Pure. */
#pragma once

#include "apps/delivery/iceberg/metadata.h"
#include "base/json.h"
#include "lib/record/columns.h"

/* A zeroed struct is empty. */
struct iceberg_creation {
    struct json schema; /* {"type": "struct", "schema-id": 0, ...} */
    struct json spec;   /* {"spec-id": 0, "fields": [...]} */
    int64_t last_column_id, last_partition_id;
    bool evolves; /* the caller's: it gets the property CATALOG_EVOLVE_PROPERTY */
};

/* unique_keys  "a,b" or "": these columns become required, and the table's identifier fields
 * partitions   "region, day(ts), bucket(16, id), truncate(4, name)" or ""; also year, month, hour
 *
 * The caller releases *out in any case. With a reason: INVALID, NO_MEMORY. */
NODISCARD enum status iceberg_creation_make(const struct columns *columns, const char *unique_keys,
                                            const char *partitions, struct iceberg_creation *out,
                                            struct error *error);
void iceberg_creation_release(struct iceberg_creation *creation);

/* The caller releases `json`. */
struct iceberg_schema {
    struct json json;
    int64_t id, last_column_id;
};

/* The table's current columns. The caller releases *out in any case. With a reason: UNSUPPORTED, CORRUPT,
 * NO_MEMORY. */
NODISCARD enum status iceberg_columns(const struct iceberg_metadata *table,
                                      const struct column_options *options, struct columns *out,
                                      struct error *error);
/* The schema after the current one. `columns` have evolved from `before`, which are iceberg_columns(). All
 * that they do not say stays as it is, such as comments. */
void iceberg_schema_next(const struct iceberg_metadata *table, const struct columns *before,
                         const struct columns *columns, struct iceberg_schema *out);
