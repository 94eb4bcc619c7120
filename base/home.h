/* The one thread that may use an object. A check is two loads and a comparison, and stays on in
 * production. */
#pragma once

#include <stddef.h>

#include "base/check.h"

/* Zeroed: any thread. */
struct home {
    const void *thread;
};

static inline struct home home_here(void)
{
    return (struct home){__builtin_thread_pointer()};
}

#define CHECK_HOME(home) CHECK((home).thread == NULL || (home).thread == home_here().thread)
