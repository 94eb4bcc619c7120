/* Warns of fields that SELECT * leaves out, because the sample of a stream did not have them. */
#pragma once

#include "apps/cli/sql/sql.h"
#include "lib/record/unmatched.h"

/* Set the first two fields, and zero the rest. */
struct late_fields {
    const struct program *program;
    const struct plan *plan;
    struct arena arena;
    struct sample *samples[PLAN_INPUTS_MAX]; /* the records since the last report */
    struct unmatched reported;
};

void late_fields_add(struct late_fields *late, size_t input, struct bytes record);
/* Names each field once on stderr, up to UNMATCHED_NAMES_MAX of them. Frees all memory. */
void late_fields_report(struct late_fields *late);
