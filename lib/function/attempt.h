/* What the end of an invocation says about its records, for topics, streams and queues alike
 * (docs/using/functions.md#failures). Pure. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

enum invocation_result {
    INVOCATION_NOT_STARTED, /* an outage or throttling: the function has not got the event */
    INVOCATION_DECLINED,    /* most likely the same, but the response may be about this event */
    INVOCATION_UNAVAILABLE, /* the function, or what it needs for this event, is down */
    INVOCATION_UNCERTAIN,   /* an outage behind a proxy, or the event has crashed the function */
    INVOCATION_FAILED,      /* the function reports an error, or has timed out */
    INVOCATION_SUCCEEDED,   /* but for the records that it lists */
};

/* For this long, uncertain results are taken for a deployment whose instances come and go. */
enum { INVOCATION_GRACE_MS = 30000 };

/* Of a response whose headers and body report no error of the function. */
enum invocation_result invocation_result_of_status(long status);

static inline bool invocation_has_run(enum invocation_result result)
{
    return result == INVOCATION_FAILED || result == INVOCATION_SUCCEEDED;
}

static inline bool invocation_is_declined(enum invocation_result result)
{
    return result == INVOCATION_DECLINED || result == INVOCATION_UNAVAILABLE;
}

/* Whether records that were not processed have used one of their attempts. `uncertain_ms`: for how long
 * they have had uncertain results. `is_up`: the function has just responded to another event. */
bool invocation_uses_attempt(enum invocation_result result, uint64_t uncertain_ms, bool is_up);

/* Declined records that hold up others, as in a shard or a FIFO group, cannot wait for ever. They have a
 * count of declines, 0 at first. From SUSPECT on, the caller finds out whether the function is up. Only if
 * it is, each time, does the count reach PROVEN, from where a decline uses an attempt. UNAVAILABLE never
 * gets there: other events may succeed only because they do not need what is down. */
enum { INVOCATION_DECLINES_SUSPECT = 10, INVOCATION_DECLINES_PROVEN = 13 };

/* Returns the count after this result. */
uint32_t invocation_count_declines(uint32_t declines, enum invocation_result result, bool is_up);

/* Whether records with that count have long been waiting for something that is down. */
static inline bool invocation_is_held(uint32_t declines, enum invocation_result result)
{
    return result == INVOCATION_UNAVAILABLE && declines >= INVOCATION_DECLINES_SUSPECT;
}
