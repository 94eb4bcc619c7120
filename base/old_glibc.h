/* What libweir needs and glibc 2.28 lacks. scripts/cmake/old_glibc.cmake includes this in every file
 * of the wheels' module. Where it runs on glibc 2.30 or later, it uses the real functions. Before
 * that, setting the time of day during a wait changes how long it lasts. */
#pragma once

#include <pthread.h>
#include <semaphore.h>
#include <time.h>

#if !__GLIBC_PREREQ(2, 30)

__attribute__((weak)) int pthread_cond_clockwait(pthread_cond_t *cond, pthread_mutex_t *lock,
                                                 clockid_t clock, const struct timespec *until);
__attribute__((weak)) int sem_clockwait(sem_t *semaphore, clockid_t clock,
                                        const struct timespec *until);

static inline struct timespec old_glibc_time_of_day(clockid_t clock, const struct timespec *until)
{
    const long second = 1000000000;
    struct timespec now, day;
    (void)clock_gettime(clock, &now);
    (void)clock_gettime(CLOCK_REALTIME, &day);
    long nanoseconds = second + day.tv_nsec + until->tv_nsec - now.tv_nsec;
    return (struct timespec){day.tv_sec + until->tv_sec - now.tv_sec - 1 + nanoseconds / second,
                             nanoseconds % second};
}

static inline int old_glibc_cond_wait(pthread_cond_t *cond, pthread_mutex_t *lock, clockid_t clock,
                                      const struct timespec *until)
{
    if (pthread_cond_clockwait != NULL) {
        return pthread_cond_clockwait(cond, lock, clock, until);
    }
    const struct timespec end = old_glibc_time_of_day(clock, until);
    return pthread_cond_timedwait(cond, lock, &end);
}

static inline int old_glibc_sem_wait(sem_t *semaphore, clockid_t clock,
                                     const struct timespec *until)
{
    if (sem_clockwait != NULL) {
        return sem_clockwait(semaphore, clock, until);
    }
    const struct timespec end = old_glibc_time_of_day(clock, until);
    return sem_timedwait(semaphore, &end);
}

#    define pthread_cond_clockwait old_glibc_cond_wait
#    define sem_clockwait          old_glibc_sem_wait

#endif
