/* The join of a stream with a table that changes. The rules of operator.h apply. */
#pragma once

#include "lib/sql/operator/operator.h"

enum { TEMPORAL_STREAM, TEMPORAL_TABLE }; /* its sides */

struct temporal_options {
    struct join_side sides[2]; /* `keys` are the whole key of the table */
    size_t key_count;
    struct expression *on; /* over the joined columns; NULL: true */
    bool is_declared;      /* with a PRIMARY KEY, so each deletion is a record */
    size_t deletion;       /* the table's column that is true where a row is deleted; 0: none */
    /* The time as of which a row reads the table, and that from which a version holds. Both NULL:
     * the table keeps only the rows that came last. */
    struct expression *times[2];
    int64_t lag_ms; /* by which the former may be behind the operator's time */
    /* If the times are of arrival: the watermark in which the stream's rows wait. Else NULL. */
    struct op *watermark;
};

/* Emits at most one row for each of the stream, at once, with the columns of join_new(). The options
 * are copied; what they point to is borrowed. */
struct op *temporal_new(struct arena *arena, const struct temporal_options *options);
const int64_t *temporal_horizon(struct op *op); /* for table_add_reader() */
bool operator_is_temporal(const struct op *op);

/* Before a drain, whose rows are ahead of the watermark: they end no version of the table, and make
 * none late. This is not stored. */
void temporal_freeze(struct op *op);

/* Says of a projection of a table's rows that its last column is their key: `column`, unless that is
 * NULL. Rows where it is go to all tasks (plan/partition.h), so both count as one value. */
void project_completes_key(struct op *op, size_t column);
/* Rejects the rows in which this column is NULL, unless the column `deletion` (0: none) is true. */
void project_requires_key(struct op *op, size_t column, size_t deletion);
