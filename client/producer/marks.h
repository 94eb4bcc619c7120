/* For Weir's own programs, whose marks may be used again after a rollback of their source. */
#pragma once

#include <weir/producer.h>

/* For a record without an explicit hash key whose put has returned EXISTS: whether all marks that
 * cover it are known to have been stored before that Unix time. Any thread. */
bool marks_are_older(const struct weir_producer *producer, const struct weir_record *record,
                     uint64_t time_ms);

/* The highest mark of its identity in any shard when it was opened; zeroed: there was none. Any thread. */
struct weir_mark marks_highest(const struct weir_producer *producer);

/* The lowest of those marks. Returns whether each shard that takes records had one, or a parent of it. Any
 * thread. */
bool marks_lowest(struct weir_producer *producer, struct weir_mark *out);
