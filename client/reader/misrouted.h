/* Counts of aggregated user records that were left out because their keys belong to other shards, and
 * that nobody will put again (docs/decisions/0109-misrouted-aggregates.md). For Weir's own programs. */
#pragma once

#include <weir/consumer.h>

#define MISROUTED_TEXT \
    "aggregated records with keys of other shards were left out: give an aggregate and its records one explicit hash key"

/* Since the reader's previous result. */
uint64_t records_misrouted(const struct weir_records *records);
/* Since the previous call. Any thread. */
uint64_t consumer_take_misrouted(struct weir_consumer *consumer);
