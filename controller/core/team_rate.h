/* Divides a team's quota of bytes a second among the brokers' event loops, by what each has lately
 * taken (docs/internals/quotas.md). Pure. Times are steady milliseconds. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { TEAM_RATE_LIFE_MS = 2500 }; /* of a report */

struct team_load {
    uint64_t loop; /* any number that no other loop has */
    uint64_t at_ms;
    uint64_t write_bytes; /* a second */
    uint64_t owed_bytes;  /* that it has taken ahead of its share */
};

/* The loops at which the team writes. A zeroed one is empty. */
struct team_rate {
    struct team_load *loads;
    size_t count, capacity;
};

void team_rate_release(struct team_rate *rate);

/* Replaces the loop's last report. Without memory it is left out. */
void team_rate_report(struct team_rate *rate, struct team_load load);

/* Bytes a second, of all loops together. */
uint64_t team_rate_total(const struct team_rate *rate, uint64_t now_ms);

/* The loop's part of `quota`, above 0. The parts of `all_loops` loops add up to 1. */
double team_rate_share(const struct team_rate *rate, uint64_t now_ms, uint64_t loop, uint64_t quota,
                       uint32_t all_loops);
