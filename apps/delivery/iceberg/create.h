/* The schema and the partition spec of a new Iceberg table. Pure. */
#pragma once

#include "base/json.h"
#include "lib/record/columns.h"

/* A zeroed struct is empty. */
struct iceberg_creation {
    struct json schema; /* {"type": "struct", "schema-id": 0, ...} */
    struct json spec;   /* {"spec-id": 0, "fields": [...]} */
    int64_t last_column_id, last_partition_id;
};

/* unique_keys  "a,b" or "": these columns become required, and the table's identifier fields
 * partitions   "region, day(ts), bucket(16, id), truncate(4, name)" or ""; also year, month, hour
 *
 * The caller releases *out in any case. With a reason: INVALID, NO_MEMORY. */
NODISCARD enum status iceberg_creation_make(const struct columns *columns, const char *unique_keys,
                                            const char *partitions, struct iceberg_creation *out,
                                            struct error *error);
void iceberg_creation_release(struct iceberg_creation *creation);
