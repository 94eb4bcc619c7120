/* The report of weirctl usage, and its three forms. */
#pragma once

#include "apps/cli/common/program.h"
#include "lib/usage/prices.h"

struct usage_line {
    const char *team;        /* "": none */
    const char *kind, *name; /* of a resource */
    uint64_t from_ms, until_ms;
    uint64_t amounts[USAGE_UNITS];
    double cost;
};

struct usage_report {
    bool by_team, has_steps;
    const struct prices *prices; /* NULL: it has no costs */
    unsigned unpriced;           /* as of prices_cost() */
    uint64_t recorded_from_ms, recorded_until_ms;
    struct usage_line *lines, total; /* the total has the report's period */
    size_t count;
};

/* Each returns the exit code. */
int usage_print_table(const struct program *program, const struct usage_report *report);
int usage_print_csv(const struct program *program, const struct usage_report *report);
int usage_print_json(const struct program *program, const struct usage_report *report);
