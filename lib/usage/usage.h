/* The units of usage, and a sheet that adds up rows of them. Pure, one thread at a time. */
#pragma once

#include "base/billing.h"
#include "base/idmap.h"
#include "proto/schema/usage.pb-c.h"

/* Their numbers are stored and sent, so a new one goes at the end. */
enum usage_unit {
    USAGE_SHARD_MS,
    USAGE_PUT_BYTES,
    USAGE_PUT_RECORDS,
    USAGE_READ_BYTES,
    USAGE_STORED_BYTE_HOURS,
    USAGE_REQUESTS,
    USAGE_DELIVERED_BYTES,
    USAGE_CONVERTED_BYTES,
    USAGE_TASK_MS,
    USAGE_FIRST_UNITS, /* release 1.2 has those above */
    USAGE_PAYLOAD_UNITS = USAGE_FIRST_UNITS,
    USAGE_CONSUMER_SHARD_MS,
    USAGE_ON_DEMAND_MS,
    USAGE_NOTIFICATIONS,
    USAGE_HTTP_NOTIFICATIONS,
    USAGE_NOTIFIED_BYTES,
    USAGE_UNITS
};

#define USAGE_KIND(name) WEIR__USAGE_ROW__KIND__##name

enum {
    USAGE_KINDS = USAGE_KIND(SQL) + 1,
    USAGE_HOUR_MS = 3600 * 1000,
    USAGE_DAY_HOURS = 24,
    USAGE_MONTH_HOURS = 730, /* of a GB-month */
    USAGE_REPORT_ROWS_MAX = 1000,
};

extern const struct usage_definition {
    const char *column; /* of CSV and JSON */
    bool is_time;       /* counted in milliseconds, and shown in hours */
    const char *item;   /* of a price list */
    double per_item;    /* so much is counted for each time that its price is due */
} usage_definitions[USAGE_UNITS];

/* "stream", "queue"...; "unknown" for a kind of a later release. */
const char *usage_kind_name(Weir__UsageRow__Kind kind);

/* How many requests a call with this payload counts for: one for each 64 KiB begun, as in SQS and SNS. */
static inline uint64_t usage_requests(uint64_t bytes)
{
    return billed_steps(bytes, BILLED_MESSAGE_BYTES);
}

static inline uint64_t usage_amount(const Weir__UsageRow *row, enum usage_unit unit)
{
    return (size_t)unit < row->n_amounts ? row->amounts[unit] : 0;
}

/* One row for each kind, name, team and hour, in the order of their arrival. A zeroed struct is empty. */
struct usage_sheet {
    Weir__UsageRow **rows; /* each has USAGE_UNITS amounts */
    size_t count, capacity;
    struct idmap index;
};

/* Adds the amounts of `row` to the sheet's row for it, and returns that. It stays in its place until
 * the sheet is released. NULL: out of memory. */
Weir__UsageRow *usage_sheet_add(struct usage_sheet *sheet, const Weir__UsageRow *row);
void usage_sheet_release(struct usage_sheet *sheet); /* leaves it empty */
