/* A worker in memory, which runs a chain of versions through the phases that update_step() chooses.
 * The last column of the first output lists the numbers of a row's records, each followed by a space. */
#pragma once

#include "apps/analytics/live/phase.h"
#include "tests/unit/apps/analytics/live/queries.h"

enum { VERSIONS = 5, RECORDS = 130 * VERSIONS, SQL_BYTES = 2048 };

struct sql {
    char text[SQL_BYTES];
};

__attribute__((format(printf, 1, 2))) struct sql sql_of(const char *format, ...);

struct version {
    struct sql sql; /* the test sets it */
    struct definition_body body;
    char generations[16];
    size_t start;      /* its first record */
    unsigned attempts; /* as in course_options */
    uint32_t mismatched;
    bool drains, follows_drain, has_history;
};

/* Zeroed, with the records set. Release `state`. */
struct world {
    struct query_record records[RECORDS + 1];
    struct version versions[VERSIONS];
    size_t count; /* of records that were read */
    struct position position;
    struct update update;
    struct task_status status; /* of the update */
    struct buf state;          /* empty: there is no snapshot */
    bool has_errors, lacks_rows, is_undrained;
    bool has_lost_history; /* so results may be repeated */
    struct rewrite rewrite;
    bool cancels_drains; /* as when they fail */
    struct course course;
    const struct version *writer;
    struct weir_mark marks[VERSIONS + 1], drain_mark, rewrite_mark,
        *mark;                                /* of the producers' identities */
    unsigned rows[RECORDS], writers[RECORDS]; /* a count, and bits by version */
};

/* Up to this record, which must have arrived later than the one before. */
void world_run(struct world *w, const struct version *v, size_t until);
void world_update(struct world *w, struct version *v);
/* Before a world_run(). Drains are not replayed. */
void world_lose_snapshot(struct world *w, const struct version *v);
void world_print(const struct world *w, size_t versions);

/* Runs a chain's first versions, and returns whether the results are right. */
typedef bool chain_fn(uint64_t seed, size_t versions, bool reports);
/* WEIR_TEST_SEED is the first chain, and WEIR_TEST_CHAINS replaces their number. */
uint64_t world_count_failures(chain_fn *is_exact, uint64_t chains);
