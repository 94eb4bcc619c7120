/* The groups of a window for which its hash table has no memory. Private to groups.c.
 *
 * Their rows are appended to partitions, so that the scratch file is not accessed for each row. When
 * the window ends, one partition after another is aggregated, and the groups are emitted in the order
 * of their first rows: as if memory had no limit. */
#pragma once

#include "lib/sql/operator/aggregation.h"

struct overflow {
    struct aggregation *aggregation;
    struct map log;     /* partition, number: 0 and a row's terms and arguments, or 1 and a group */
    struct map groups;  /* of one partition, by key */
    struct map results; /* by partition and the number of the first row */
    struct batch *row;
    const struct column **columns; /* of `row` */
};

bool overflow_init(struct overflow *overflow, struct aggregation *aggregation, struct arena *arena);
void overflow_add_row(struct overflow *overflow, size_t row);
/* A group that has no row here yet. */
void overflow_add_group(struct overflow *overflow, const struct group *group);
/* For operator_kind.split. Afterwards all new groups must come here. */
void overflow_split(struct overflow *overflow, struct overflow *from, const struct split *split);
/* Emits and forgets all. */
void overflow_emit(struct overflow *overflow, int64_t time);
