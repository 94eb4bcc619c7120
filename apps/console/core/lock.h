/* LOCKED(&mutex) holds a mutex until the end of the enclosing block. */
#pragma once

#include <pthread.h>

#include "base/cleanup.h"

#define LOCKED(mutex) AUTO(lock_release) pthread_mutex_t *held_ = lock_take(mutex)

static inline pthread_mutex_t *lock_take(pthread_mutex_t *mutex)
{
    (void)pthread_mutex_lock(mutex);
    return mutex;
}

static inline void lock_release(pthread_mutex_t *const *mutex)
{
    (void)pthread_mutex_unlock(*mutex);
}
