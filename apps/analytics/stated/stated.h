/* The types that SQL applications declare for a stream that they write, as columns of a table. Their JSON
 * does not show those types: a DOUBLE of 10.0 is written as 10. Any thread. */
#pragma once

#include <weir/definitions.h>

#include "base/arena.h"
#include "base/status.h"

struct stated_request {
    struct weir_client *client;
    uint32_t timeout_ms;
    const char *stream;
    /* As in a delivery's definition. A column is left to its values where its declared type might not
     * serve these: Iceberg takes no double as a key, and no day() of a string. */
    const char *unique_keys, *partition_by;
};

/* Appends the columns as columns_parse() reads them, without a zero. It leaves out those of the type JSON,
 * those on which two writers disagree, and applications that the client may not see. Blocks.
 * NO_MEMORY, and errors of weir_define() that may pass, with a message. */
NODISCARD enum status stated_by_sql(const struct stated_request *request, struct buf *out,
                                    struct error *error);
