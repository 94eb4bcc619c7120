/* This machine's clocks, for shells: pure cores are told the time. Any thread; all but the waits are
 * safe in a signal handler. */
#pragma once

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>
#include <time.h>

static inline uint64_t clock_read_us(clockid_t which)
{
    struct timespec now = {0};
    (void)clock_gettime(which, &now);
    return (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000;
}

/* Since some moment; never set, so never going back. */
static inline uint64_t clock_steady_us(void)
{
    return clock_read_us(CLOCK_MONOTONIC);
}

static inline uint64_t clock_steady_ms(void)
{
    return clock_steady_us() / 1000;
}

/* Since 1970; it jumps when it is set. */
static inline uint64_t clock_unix_ms(void)
{
    return clock_read_us(CLOCK_REALTIME) / 1000;
}

static inline struct timespec clock_timespec(uint64_t us)
{
    return (struct timespec){(time_t)(us / 1000000), (long)(us % 1000000) * 1000};
}

/* A signal ends it early. */
static inline void clock_sleep_ms(uint64_t ms)
{
    const struct timespec span = clock_timespec(ms * 1000);
    (void)nanosleep(&span, NULL);
}

/* The moment in so many milliseconds, for clock_wait(). */
static inline struct timespec clock_after_ms(uint64_t ms)
{
    return clock_timespec(clock_steady_us() + ms * 1000);
}

/* As pthread_cond_wait(), whatever the time of day is set to meanwhile. False: `until` has come. */
static inline bool clock_wait(pthread_cond_t *news, pthread_mutex_t *lock, struct timespec until)
{
    return pthread_cond_clockwait(news, lock, CLOCK_MONOTONIC, &until) == 0;
}
