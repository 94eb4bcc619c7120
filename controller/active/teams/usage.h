/* Usage at the active controller (docs/internals/usage.md): what its files share, and what other
 * duties tell it. On the loop. */
#pragma once

#include "controller/active/duty.h"
#include "lib/usage/usage.h"

/* ---- usage.c: rows on their way into the log ---- */

/* Copies the row, whose hour is set. */
void usage_charge(struct controller *c, const Weir__UsageRow *row);
/* The same for a deleted stream. It is stored soon, without the levels of all other resources. */
void usage_charge_final(struct controller *c, const Weir__UsageRow *row);
/* A level has changed in a way that a successor could not tell from the metadata. */
void usage_store_soon(struct controller *c);

/* ---- usage_levels.c: what is charged by time ---- */

/* A zeroed struct is empty. */
struct usage_levels {
    struct idmap groups;
    uint64_t deleted_ms; /* of the last stream that was deleted */
    uint64_t floor_ms; /* what is found at the first look is charged from then on; 0: before that */
    uint64_t began_ms; /* the time of that look */
    uint64_t accounts;
    bool has_moved; /* stored bytes have changed since the last usage_levels_charge() */
};
struct usage_levels *usage_levels_of(const struct controller *c);

/* Looks at all streams and SQL applications. Returns the milliseconds until the next look. */
uint64_t usage_levels_sample(struct controller *c);
void usage_levels_applied(struct controller *c, const struct db_changes *changes);
/* What a ledger's leader says of the sizes of its queues. */
void usage_levels_note_ledger(struct controller *c, const Weir__QueueLoads__Ledger *report);
/* Passes all that has accrued to usage_charge(). */
void usage_levels_charge(struct controller *c);
void usage_levels_release(struct usage_levels *levels);

/* ---- usage_report.c ---- */

/* Answers USAGE from what is stored. */
void usage_reply(struct controller *c, struct session_call *call, const Weir__GetUsage *in);

static inline uint32_t usage_hour_now(const struct controller *c)
{
    return (uint32_t)(controller_clock_ms(c) / USAGE_HOUR_MS);
}
