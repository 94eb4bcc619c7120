#include "lib/record/time_units.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "base/date.h"
#include "lib/record/numeral.h"

enum { UNIT_BUCKETS = 64, LAST_DAYS_S = 3 * DAY_S };

static const int64_t YEAR_1_S = -62135596800, YEAR_10000_S = 253402300800;
static const int64_t YEAR_2106_S = 4300000000, YEAR_2286_S = 10000000000;
static const int64_t YEAR_1973_MS = 100000000000, YEAR_2001_S = 1000000000;

static const char failed[] = "the unit of its column cannot be looked up";
static const char in_doubt[] = "the unit of this Unix time is in doubt";
static const char *const other_unit[] = {
    [TIME_UNIT_SECONDS] = "the column's times are in seconds, and this one may not be",
    [TIME_UNIT_MILLIS] = "the column's times are in milliseconds, and this one may not be",
    [TIME_UNIT_MICROS] = "the column's times are in microseconds, and this one may not be",
    [TIME_UNIT_NANOS] = "the column's times are in nanoseconds, and this one may not be",
    [TIME_UNIT_DIGITS] = "the column's numbers spell a date and a time, and this one does not",
};

/* Never changed, so readers need no lock. A newer one of the same column comes first in its bucket. */
struct decided {
    uint64_t column;
    struct time_decision decision;
    struct decided *next;
};

struct time_units {
    atomic_uint references;
    pthread_mutex_t lock; /* for deciding */
    time_settle_fn *settle;
    void *context;
    struct decided *_Atomic buckets[UNIT_BUCKETS];
};

struct time_units time_units_none;

struct time_units *time_units_new(void)
{
    struct time_units *units = calloc(1, sizeof(*units));
    if (units != NULL) {
        atomic_init(&units->references, 1);
        (void)pthread_mutex_init(&units->lock, NULL);
    }
    return units;
}

bool time_units_use_store(struct time_units *units, time_settle_fn *settle, const void *context,
                          size_t size)
{
    free(units->context);
    units->context = malloc(size);
    units->settle = units->context != NULL ? settle : NULL;
    return units->context != NULL && memcpy(units->context, context, size) != NULL;
}

struct time_units *time_units_keep(struct time_units *units)
{
    if (units != NULL) {
        atomic_fetch_add(&units->references, 1);
    }
    return units;
}

void time_units_drop(struct time_units *units)
{
    if (units == NULL || atomic_fetch_sub(&units->references, 1) > 1) {
        return;
    }
    for (size_t i = 0; i < UNIT_BUCKETS; i++) {
        for (struct decided *one = units->buckets[i], *next = NULL; one != NULL; one = next) {
            next = one->next;
            free(one);
        }
    }
    (void)pthread_mutex_destroy(&units->lock);
    free(units->context);
    free(units);
}

uint64_t time_column_key(uint64_t key, struct bytes path)
{
    for (size_t i = 0; i < path.size; i++) { /* FNV-1a */
        uint8_t c = path.data[i];
        key = (key ^ (c >= 'A' && c <= 'Z' ? c | 0x20U : c)) * UINT64_C(0x100000001b3);
    }
    return key;
}

/* ---- what a number shows ---- */

struct evidence {
    enum time_unit unit; /* NONE: it is in doubt */
    unsigned possible;   /* then: a bit for each unit in which it is read */
};

/* Programs write the first or the last day that they know for "always" and "never". */
static bool is_end_of_time(int128 value, int128 per_second)
{
    return value == YEAR_1_S * per_second || (value >= (YEAR_10000_S - LAST_DAYS_S) * per_second &&
                                              value < YEAR_10000_S * per_second);
}

/* In the next finer unit, the same number is within 50 days of 1970-01-01. That is likely for the first
 * hours of a clock that was never set, and for a midnight, unless it is otherwise from 2001 to 2038. */
static struct evidence shown_in(enum time_unit unit, int128 value, int128 per_second)
{
    const int128 seconds = value / per_second, size = seconds < 0 ? -seconds : seconds;
    const bool is_midnight = size < YEAR_2106_S && value % (per_second * 1000 * DAY_S) == 0;
    return size < YEAR_1973_MS / 1000 ||
                   (is_midnight && (seconds < YEAR_2001_S || seconds > INT32_MAX))
               ? (struct evidence){.possible = 3U << unit}
               : (struct evidence){.unit = unit};
}

static struct evidence weigh_count(int128 value)
{
    const int128 size = value < 0 ? -value : value;
    if (value == YEAR_10000_S - 1) { /* as milliseconds it is in 1978 */
        return (struct evidence){.possible = 1U << TIME_UNIT_SECONDS | 1U << TIME_UNIT_MILLIS};
    }
    if (size < YEAR_2106_S || value == YEAR_1_S) {
        return shown_in(TIME_UNIT_SECONDS, value, 1);
    }
    if (size < YEAR_1973_MS) {
        return (struct evidence){.possible = (size < YEAR_2286_S ? 1U << TIME_UNIT_SECONDS : 0) |
                                             1U << TIME_UNIT_MILLIS};
    }
    int128 per_second = 1000;
    for (enum time_unit unit = TIME_UNIT_MILLIS; unit < TIME_UNIT_NANOS; unit++) {
        if (size < YEAR_2106_S * per_second || is_end_of_time(value, per_second)) {
            return shown_in(unit, value, per_second);
        }
        if (size < YEAR_10000_S * per_second) {
            return (struct evidence){.possible = 3U << unit}; /* or the 1970s in the next unit */
        }
        per_second *= 1000;
    }
    return (struct evidence){.unit = TIME_UNIT_NANOS};
}

/* False: the unit does not matter, because it is no Unix time, is rejected in any unit, or is 0, -1 or 1, which
 * programs write for "none". */
static bool weigh(struct bytes text, bool is_quoted, bool is_date, struct evidence *out)
{
    enum { DATE_DIGITS = 8, MINUTE_DIGITS = 12 };
    struct numeral n;
    int128 value = 0;
    int64_t us = 0;
    if ((text.size > 4 && text.data[4] == '-') || !numeral_read(text, &n) ||
        !numeral_scale(&n, 0, &value, &(bool){false}) || (value >= -1 && value <= 1) ||
        value > INT64_MAX || value < -INT64_MAX) {
        return false;
    }
    size_t digits = n.whole.size;
    if (times_spelled_by_digits(&n, &us)) {
        *out = digits == MINUTE_DIGITS ? (struct evidence){.possible = 1U << TIME_UNIT_MILLIS}
                                       : (struct evidence){.unit = TIME_UNIT_DIGITS};
        return digits > DATE_DIGITS;
    }
    *out = weigh_count(value);
    return (digits > DATE_DIGITS && *text.data != '0') ||
           (is_date ? times_read_local(text, &us) : times_read_timestamp(text, is_quoted, &us)) ==
               NULL;
}

/* ---- decisions ---- */

static struct time_decision find_decision(struct time_units *units, uint64_t column)
{
    const struct decided *one = atomic_load(&units->buckets[column % UNIT_BUCKETS]);
    while (one != NULL && one->column != column) {
        one = one->next;
    }
    return one != NULL ? one->decision : (struct time_decision){0};
}

static enum status ask_leader(void *context, uint64_t column, struct time_decision *decision)
{
    *decision = find_decision(*(struct time_units **)context, column);
    return decision->unit != TIME_UNIT_NONE ? STATUS_OK : STATUS_UNAVAILABLE;
}

struct time_units *time_units_follow(struct time_units *leader)
{
    struct time_units *units = time_units_new();
    if (units != NULL &&
        !time_units_use_store(units, ask_leader, &leader, sizeof(struct time_units *))) {
        time_units_drop(units);
        return NULL;
    }
    return units;
}

static enum status propose(struct time_units *units, uint64_t column,
                           struct time_decision *decision)
{
    struct decided *one = malloc(sizeof(*one));
    if (one == NULL) {
        return STATUS_NO_MEMORY;
    }
    (void)pthread_mutex_lock(&units->lock);
    const struct time_decision known = find_decision(units, column);
    *decision = time_decision_merge(known, *decision);
    enum status status = units->settle != NULL && known.unit == TIME_UNIT_NONE
                             ? units->settle(units->context, column, decision)
                             : STATUS_OK;
    if (status == STATUS_OK) {
        *one = (struct decided){column, *decision, units->buckets[column % UNIT_BUCKETS]};
        atomic_store(&units->buckets[column % UNIT_BUCKETS], one);
    } else {
        free(one);
    }
    (void)pthread_mutex_unlock(&units->lock);
    return status;
}

const char *time_units_read(struct time_units *units, uint64_t column, struct bytes text,
                            bool is_quoted, bool is_date, int64_t *out_us)
{
    struct evidence shown = {0};
    enum status status = STATUS_UNSUPPORTED;
    struct time_decision decision = {0};
    if (units != NULL && weigh(text, is_quoted, is_date, &shown)) {
        const struct time_decision proposed = {shown.unit, shown.unit == TIME_UNIT_NONE};
        decision = units == &time_units_none ? proposed : find_decision(units, column);
        status = STATUS_OK;
        if (decision.unit == TIME_UNIT_NONE &&
            !(decision.rejects_doubtful && proposed.rejects_doubtful)) {
            decision = proposed;
            status = propose(units, column, &decision);
        }
    }
    if (status != STATUS_OK) {
        return status != STATUS_UNSUPPORTED ? failed
               : is_date                    ? times_read_local(text, out_us)
                                            : times_read_timestamp(text, is_quoted, out_us);
    }
    if (shown.unit == TIME_UNIT_NONE && decision.rejects_doubtful) {
        return in_doubt;
    }
    return shown.unit == decision.unit || (shown.possible & 1U << decision.unit) != 0
               ? times_read_in(decision.unit, text, out_us)
               : other_unit[decision.unit];
}

bool time_units_has_rejected(const char *why)
{
    bool has = why == in_doubt;
    for (enum time_unit unit = TIME_UNIT_SECONDS; unit <= TIME_UNIT_DIGITS; unit++) {
        has |= why == other_unit[unit];
    }
    return has;
}

bool time_units_has_failed(const char *why)
{
    return why == failed;
}
