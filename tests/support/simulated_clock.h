/* Replaces the monotonic clock of a test's thread, also for libuv, so that no timeout expires
 * because the machine is busy. */
#pragma once

#include <stdint.h>

/* The calling thread's time; 0: the machine's. The test advances it, but never beyond the
 * machine's, to which it returns in the end. */
extern _Thread_local uint64_t simulated_us;
