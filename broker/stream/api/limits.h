/* What a shard takes and gives in a second, by token buckets: bytes and records written, bytes read
 * and calls that read. A bucket holds a second's worth. Private, pure.
 *
 * A reply larger than its bucket leaves a debt: 10 MiB read at 2 MiB/s block the shard for 5 s. A
 * record larger than its bucket uses burst capacity instead, which is refilled only by what smaller
 * records leave unused. So those go on, and the rate holds over time. */
#pragma once

#include <stdint.h>

#include "base/bytes.h"
#include "broker/stream/api/api.h"

struct limits;

/* NULL when out of memory. Every call below is told the rates of the shard's stream; when they
 * change, so do the buckets. */
struct limits *limits_new(void);
void limits_free(struct limits *limits); /* NULL is fine */

struct limits_cost {
    uint64_t bytes, records;
    uint64_t burst_bytes; /* of large records, which `bytes` does not include */
    uint32_t hold_ms;     /* until it will be paid: whoever waits so long keeps to the rate */
};

enum {
    LIMITS_RECORDS_MAX = 512, /* of a limited batch */
    LIMITS_HOLD_MS = 100,
    LIMITS_BURST_S = 10, /* burst capacity, in seconds of the rate; any one record fits it */
};

/* How many of the first `count` records of a checked payload may come, and what they cost. After one
 * that is over a limit none comes: records of one key stay in order when the rest is sent again.
 * Nothing is spent yet.
 *
 * What would fit within LIMITS_HOLD_MS comes as a whole now, in debt: many clients send all of a
 * batch again when a part of it was refused. */
uint32_t limits_judge(struct limits *limits, const struct api_limits *rates, uint64_t shard,
                      uint64_t now_ms, struct bytes payload, uint32_t count,
                      struct limits_cost *out_cost);
void limits_spend(struct limits *limits, const struct api_limits *rates, uint64_t shard,
                  uint64_t now_ms, const struct limits_cost *cost);

/* For writers that cannot leave out records, and wait instead: takes the bytes, of which there may be
 * none, whatever the bucket has. Returns how long it will then be in debt. */
uint64_t limits_borrow_write(struct limits *limits, const struct api_limits *rates, uint64_t shard,
                             uint64_t now_ms, uint64_t bytes);

/* False: over a limit. Counts the call unless it continues one. */
bool limits_may_read(struct limits *limits, const struct api_limits *rates, uint64_t shard,
                     uint64_t now_ms, bool is_new_call);
void limits_spend_read(struct limits *limits, const struct api_limits *rates, uint64_t shard,
                       uint64_t now_ms, uint64_t bytes);
/* For how long the shard would be in debt after a read of so many bytes. Nothing is spent. */
uint64_t limits_read_debt_ms(struct limits *limits, const struct api_limits *rates, uint64_t shard,
                             uint64_t now_ms, uint64_t bytes);
/* One GetShardIterator. */
bool limits_may_iterate(struct limits *limits, const struct api_limits *rates, uint64_t shard,
                        uint64_t now_ms);
