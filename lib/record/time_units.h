/* The unit in which each column's numbers count time since 1970.
 *
 * Most numbers show their unit, because only one gives a year from 1834 to 2106: 486432000000 must be
 * milliseconds. The first such number decides for its column, and those of other units are then rejected.
 * Other numbers are in doubt: 47260800000 is 1971 in milliseconds, and 3467 in seconds. They are read in
 * the column's unit. But if one comes before the decision, that column rejects them for good. So a value
 * has the same outcome whenever it is read again, as a recovery needs.
 *
 * Pure but for the `settle` of a store. Any number of threads at once. */
#pragma once

#include "lib/record/times.h"

/* What is decided about a column. Zeroed, it is nothing. */
struct time_decision {
    enum time_unit unit;
    bool rejects_doubtful;
};

/* Nothing changes once there is a unit. */
static inline struct time_decision time_decision_merge(struct time_decision old,
                                                       struct time_decision proposed)
{
    proposed.rejects_doubtful |= old.rejects_doubtful;
    return old.unit != TIME_UNIT_NONE ? old : proposed;
}

/* Merges *decision into what a store has for the column, atomically, and replaces it by the result. It may
 * block, and is called by one thread at a time. UNSUPPORTED: the store keeps no units yet, so the number is
 * read without one. After any other failure the reading fails. */
typedef enum status time_settle_fn(void *context, uint64_t column, struct time_decision *decision);

struct time_units;

/* With one reference. It remembers in memory. NULL: out of memory. */
struct time_units *time_units_new(void);
/* Before the first reading. The context is copied. False: out of memory. */
NODISCARD bool time_units_use_store(struct time_units *units, time_settle_fn *settle,
                                    const void *context, size_t size);
/* Units that decide nothing: a reading fails until `leader`, which is borrowed, has its column's unit. */
struct time_units *time_units_follow(struct time_units *leader);
struct time_units *time_units_keep(struct time_units *units); /* NULL is fine */
void time_units_drop(struct time_units *units);               /* ditto */

/* For values without a column: it remembers nothing, and rejects every number in doubt. */
extern struct time_units time_units_none;

/* Names a column by its path, in any case. The path can come in pieces: `key` is that of the pieces
 * before, or 0. Stores keep the result, so it must never change. */
uint64_t time_column_key(uint64_t key, struct bytes path);

/* As times_read_timestamp(), or with `is_date` as times_read_local(). `units` may be NULL: then each number
 * is read in the unit that its size suggests. */
const char *time_units_read(struct time_units *units, uint64_t column, struct bytes text,
                            bool is_quoted, bool is_date, int64_t *out_us);

/* Whether `why` rejects a number for its unit. */
bool time_units_has_rejected(const char *why);
/* Whether it says that the store or memory has failed. The value must then be read again later. */
bool time_units_has_failed(const char *why);
