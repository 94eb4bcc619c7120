/* Reads Avro and Protobuf into an input's columns, by lib/serde/resolve.h. Pure; one thread at a time. */
#pragma once

#include "lib/serde/resolve.h"
#include "lib/sql/record/record.h"

struct record_resolver;

/* For a reader whose plan is complete, and that reads the stream `source`. With `wants_all`, a column that
 * nobody reads has gaps too. The reader and the history are borrowed. NULL: out of memory. */
struct record_resolver *record_resolver_new(const struct record_reader *reader,
                                            struct serde_history *history, struct bytes source,
                                            bool wants_all);
void record_resolver_free(struct record_resolver *resolver); /* NULL is fine */

/* Before record_read() of each record, for its key and its value. `schema` is NULL if that part has none.
 * Returns the gaps, which live until the next call. A failure becomes the error of the record. */
const struct serde_gap *record_resolve(struct record_resolver *resolver, enum framing_part part,
                                       const struct serde_schema *schema,
                                       const struct framing *framing);
/* Whether the last value's schema was compared with the columns. That of a heartbeat is not. */
bool record_has_row(const struct record_resolver *resolver);
