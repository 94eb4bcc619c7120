/* Which target a role, a bucket or a function in an AWS call means. A target stands for its own name,
 * and for those that its patterns match: a list with commas, in which * is any text. Pure. */
#pragma once

#include "lib/delivery/spec/target.h"

struct target_query {
    const char *name;   /* of a role or a function */
    const char *bucket; /* NULL for a function */
};

/* The best of the targets seen so far. Zeroed at first. */
struct target_choice {
    const char *name; /* borrowed; NULL: none fits */
    size_t rank;
};

/* Makes this target the choice if it fits better: its name beats a pattern, a pattern with more
 * literal characters beats one with fewer, and among equals the first name wins. */
void target_consider(const struct target *target, const char *name, struct target_query query,
                     struct target_choice *choice);

/* Replaces {name} in the URL of a target with patterns of functions. False, with no change: the
 * target, which is called `name`, does not stand for this function. */
NODISCARD bool target_bind_function(struct target *target, const char *name, const char *function);

/* Its patterns leave out some buckets. Workers then use its credentials for nothing but the others. */
bool target_is_confined(const struct target *target);
/* DENIED with a message: it is confined, and not to this bucket. */
NODISCARD enum status target_check_bucket(const struct target *target, const char *bucket,
                                          struct error *error);
/* DENIED with a message: it is confined, so Redshift must not get its credentials. */
NODISCARD enum status target_check_staging(const struct target *target, struct error *error);

bool target_has_patterns(const struct target *target);
/* Part of target_check(). INVALID with a message. */
NODISCARD enum status target_check_patterns(const struct target *target, struct error *error);
