/* The details of a record (<weir/details.h>) as JSON, for commands, the console and functions. Pure,
 * any thread. */
#pragma once

#include <weir/details.h>

#include "base/json.h"

/* A null key has no `data`. */
static inline struct bytes details_key(const struct weir_record_details *details)
{
    return (struct bytes){details->key, details->key_size};
}

/* Writes the member
 *
 *     "details": {"key": "a", "headers": [{"name": "trace", "value": "t1"}], "created_ms": 1767225600000,
 *                 "partition": 0, "offset": 7, "tombstone": false}
 *
 * A key or value that is not UTF-8 is "key_base64" or "value_base64" instead. What the record lacks is
 * null, and so is the whole member if `details` is NULL. */
void details_write(const struct weir_record_details *details, struct json *out);

/* Writes a number of the details, which is negative if the record lacks it. */
void details_write_number(struct json *out, const char *name, int64_t number);
