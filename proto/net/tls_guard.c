#include "proto/net/tls_guard.h"

#include <pthread.h>
#include <stdatomic.h>
#include <time.h>

enum { CLOSE_WAIT_S = 2 };

static atomic_bool is_enabled;
static pthread_rwlock_t lock = PTHREAD_RWLOCK_WRITER_NONRECURSIVE_INITIALIZER_NP;
static _Thread_local enum { OUTSIDE, INSIDE, CLOSER } role;

void tls_guard_enable(void)
{
    is_enabled = true;
}

bool tls_guard_enter(void)
{
    if (!atomic_load_explicit(&is_enabled, memory_order_relaxed) || role != OUTSIDE) {
        return false;
    }
    role = INSIDE;
    (void)pthread_rwlock_rdlock(&lock);
    return true;
}

void tls_guard_leave(const bool *entered)
{
    if (*entered && role == INSIDE) {
        (void)pthread_rwlock_unlock(&lock);
        role = OUTSIDE;
    }
}

void tls_guard_close(void)
{
    struct timespec until;
    (void)clock_gettime(CLOCK_REALTIME, &until);
    until.tv_sec += CLOSE_WAIT_S;
    if (role == OUTSIDE && pthread_rwlock_timedwrlock(&lock, &until) == 0) {
        role = CLOSER;
    }
}

void tls_guard_open(void)
{
    if (role == CLOSER) {
        (void)pthread_rwlock_unlock(&lock);
        role = OUTSIDE;
    }
}

void tls_guard_reset(void)
{
    tls_guard_open();
    lock = (pthread_rwlock_t)PTHREAD_RWLOCK_WRITER_NONRECURSIVE_INITIALIZER_NP;
    role = OUTSIDE;
}
