/* What the clients of one loop have used, until the controllers have stored it (docs/internals/usage.md).
 *
 * Amounts add up by resource. meter_seal() turns them into numbered reports, and each report is sent
 * until a receipt says that it is stored. No I/O, no clock. One home thread. */
#pragma once

#include "base/bytes.h"
#include "lib/usage/usage.h"

enum { METER_REPORTS_MAX = 128 }; /* beyond that, amounts go on adding up */
/* The gateway gives each Firehose record a partition key, for which nobody is charged. */
enum { METER_FIREHOSE_KEY_BYTES = 32 };

struct meter_options {
    uint64_t sender; /* as in UsageReport */
    /* Sets the kind, name and team of a resource, which are copied. False: nobody is charged for it.
     * Called once for each resource between two seals. */
    bool (*find_owner)(void *context, Weir__UsageRow__Kind kind, uint64_t id, Weir__UsageRow *out);
    void *context;
};

struct meter;
struct meter *meter_new(const struct meter_options *options); /* NULL: out of memory */
void meter_free(struct meter *meter);                         /* NULL is fine */

/* `id` is that of a stream, queue or topic. In all four, `meter` may be NULL. */
void meter_put(struct meter *meter, Weir__UsageRow__Kind kind, uint64_t id, uint64_t bytes,
               uint64_t records);
void meter_payload_units(struct meter *meter, uint32_t stream, uint64_t units);
void meter_read(struct meter *meter, Weir__UsageRow__Kind kind, uint64_t id, uint64_t bytes);
void meter_requests(struct meter *meter, Weir__UsageRow__Kind kind, uint64_t id, uint64_t count);

/* Returns how many rows the new reports have. */
size_t meter_seal(struct meter *meter);
/* False: all reports are stored. Otherwise *out is the next that the controller lacks, or one that
 * only asks for a receipt. It is valid until the next call of any function here. */
bool meter_next(struct meter *meter, Weir__UsageReport *out);
void meter_take_receipt(struct meter *meter, const Weir__UsageReceipt *receipt);
