/* The details of a record (<weir/details.h>) as JSON, for commands, the console and functions. Pure,
 * any thread. */
#pragma once

#include <weir/details.h>

#include "base/json.h"
#include "lib/record/framing.h"

/* A null key has no `data`. */
static inline struct bytes details_key(const struct weir_record_details *details)
{
    return (struct bytes){details->key, details->key_size};
}

/* framing_find() for a record's value or key, which is `data`. `details` may be NULL. */
static inline bool details_framing(const struct weir_record_details *details, struct bytes data,
                                   enum framing_part part, struct framing *out)
{
    if (details == NULL || (part == FRAMING_VALUE && details->is_tombstone)) {
        return framing_read(data, out);
    }
    return framing_find(part == FRAMING_VALUE && data.size == 0 ? bytes_of("", 0) : data,
                        bytes_of(details->headers, details->headers_size), part, out);
}

/* Writes the member
 *
 *     "details": {"key": "a", "headers": [{"name": "trace", "value": "t1"}], "created_ms": 1767225600000,
 *                 "partition": 0, "offset": 7, "tombstone": false}
 *
 * A key or value that is not UTF-8 is "key_base64" or "value_base64" instead. What the record lacks is
 * null, and so is the whole member if `details` is NULL. */
void details_write(const struct weir_record_details *details, struct json *out);
/* The same under another name, or as a value if `member` is NULL. */
void details_write_as(const char *member, const struct weir_record_details *details,
                      struct json *out);

/* Writes a number of the details, which is negative if the record lacks it. */
void details_write_number(struct json *out, const char *name, int64_t number);
