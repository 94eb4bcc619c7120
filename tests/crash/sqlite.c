#include "tests/crash/sqlite.h"

#include <pthread.h>
#include <sqlite3.h>
#include <stdlib.h>

#include "base/check.h"

enum { STATIC_MUTEXES = 16 };

/* The library's own would be libc's, whose waiters know of no turns. */
struct sqlite3_mutex {
    pthread_mutex_t mutex;
};

static sqlite3_mutex fixed[STATIC_MUTEXES];

static int nothing(void)
{
    return SQLITE_OK;
}

static sqlite3_mutex *mutex_new(int type)
{
    if (type > SQLITE_MUTEX_RECURSIVE) {
        CHECK(type < STATIC_MUTEXES);
        return &fixed[type];
    }
    sqlite3_mutex *m = malloc(sizeof(*m));
    CHECK(m != NULL);
    pthread_mutexattr_t attributes;
    (void)pthread_mutexattr_init(&attributes);
    (void)pthread_mutexattr_settype(&attributes, PTHREAD_MUTEX_RECURSIVE);
    (void)pthread_mutex_init(&m->mutex, &attributes);
    (void)pthread_mutexattr_destroy(&attributes);
    return m;
}

static void mutex_free(sqlite3_mutex *m)
{
    (void)pthread_mutex_destroy(&m->mutex);
    free(m);
}

static void enter(sqlite3_mutex *m)
{
    (void)pthread_mutex_lock(&m->mutex);
}

static int try_to_enter(sqlite3_mutex *m)
{
    return pthread_mutex_trylock(&m->mutex) == 0 ? SQLITE_OK : SQLITE_BUSY;
}

static void leave(sqlite3_mutex *m)
{
    (void)pthread_mutex_unlock(&m->mutex);
}

void sqlite_takes_turns(void)
{
    static const sqlite3_mutex_methods methods = {.xMutexInit = nothing,
                                                  .xMutexEnd = nothing,
                                                  .xMutexAlloc = mutex_new,
                                                  .xMutexFree = mutex_free,
                                                  .xMutexEnter = enter,
                                                  .xMutexTry = try_to_enter,
                                                  .xMutexLeave = leave};
    for (int i = 0; i < STATIC_MUTEXES; i++) {
        (void)pthread_mutex_init(&fixed[i].mutex, NULL);
    }
    CHECK(sqlite3_config(SQLITE_CONFIG_MUTEX, &methods) == SQLITE_OK);
    CHECK(sqlite3_config(SQLITE_CONFIG_MEMSTATUS, 0) == SQLITE_OK); /* as in a controller */
}

void sqlite_seed(uint64_t seed)
{
    /* 0 would mean the system's own randomness. */
    int value = (int)(seed % 0x7fffffff) + 1;
    (void)sqlite3_test_control(SQLITE_TESTCTRL_PRNG_SEED, value, NULL);
}
