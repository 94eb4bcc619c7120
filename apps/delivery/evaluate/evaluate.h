/* Evaluates a definition's partition keys that are expressions of jq, by libjq, in a process of its
 * own: it has no environment and opens no files, and is ended when a record takes it 5 s of a
 * processor or 256 MiB. One thread at a time. Blocks.
 *
 * Each shard has a process, so they get only 64 MiB, and those of one delivery take turns on the
 * cores. A record that needs more is tried again with the whole limit, two at a time in a worker.
 * Records for which lib/delivery/spec/alternatives.h knows all keys are not sent to it, and of the
 * others it gets only the members that its program can see. */
#pragma once

#include <stdatomic.h>

#include "base/arena.h"
#include "lib/delivery/spec/spec.h"

struct evaluator;

/* OK: jq understands all of them. INVALID with its sentence; UNAVAILABLE: no process can be had;
 * NO_MEMORY. */
NODISCARD enum status evaluator_new(const struct spec *spec, struct evaluator **out,
                                    struct error *error);
void evaluator_free(struct evaluator *evaluator); /* NULL is fine */
/* Whether it is for these expressions. */
bool evaluator_fits(const struct evaluator *evaluator, const struct spec *spec);

struct evaluator_input {
    struct bytes data;
    uint64_t arrival_ms; /* Unix: what `now` gives, so that every worker gets the same keys */
};

/* Of one record, in the arena. */
struct evaluated {
    const char *why;                    /* NULL: evaluated; a null value is empty */
    struct bytes values[SPEC_KEYS_MAX]; /* of the definition's keys; paths are left out */
};

/* As evaluator_new(); CANCELLED when *stop becomes true. A record that the process does not survive
 * fails alone. */
NODISCARD enum status evaluator_run(struct evaluator *evaluator, const char *delivery,
                                    const struct evaluator_input *records, size_t count,
                                    const atomic_bool *stop, struct arena *arena,
                                    struct evaluated *out, struct error *error);

/* The process itself: `weir-delivery --evaluate` is started with a socket as its standard input. */
int evaluator_main(void);
#define EVALUATOR_OPTION "--evaluate"
