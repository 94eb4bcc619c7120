/* How much of a core an event loop has used lately, for weirctl health. Pure. */
#pragma once

#include <stdatomic.h>
#include <stdint.h>

enum { BUSY_SAMPLES = 10 };

/* Zeroed at first. It belongs to its loop, but any thread may read `permille`. */
struct busy {
    _Atomic uint32_t permille; /* over the last BUSY_SAMPLES periods; 0 until there were so many */
    uint64_t count;
    struct busy_sample {
        uint64_t at_us, cpu_us;
    } samples[BUSY_SAMPLES];
};

/* Once a second: a steady clock, and the CPU time of the loop's thread. */
static inline void busy_note(struct busy *busy, struct busy_sample now)
{
    struct busy_sample *oldest = &busy->samples[busy->count % BUSY_SAMPLES];
    if (busy->count >= BUSY_SAMPLES && now.at_us > oldest->at_us) {
        busy->permille =
            (uint32_t)((now.cpu_us - oldest->cpu_us) * 1000 / (now.at_us - oldest->at_us));
    }
    *oldest = now;
    busy->count++;
}
