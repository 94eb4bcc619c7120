#include "tests/support/simulated_clock.h"

#include <sys/syscall.h>
#include <unistd.h>

#include "base/clock.h"

_Thread_local uint64_t simulated_us;

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): libc's are reserved */
__attribute__((visibility("default"))) int clock_gettime(clockid_t which, struct timespec *out)
{
    which = which == CLOCK_MONOTONIC_COARSE ? CLOCK_MONOTONIC : which;
    if (which != CLOCK_MONOTONIC || simulated_us == 0) {
        return (int)syscall(SYS_clock_gettime, which, out);
    }
    *out = clock_timespec(simulated_us);
    return 0;
}
