/* The rejected records that a command line chooses. Main thread only. */
#pragma once

#include "apps/cli/data/pick.h"
#include "apps/rejected/rejected.h"

enum { REJECTED_ID_BYTES = 32 };

#define REJECTED_ARE_GONE "were lost in a restore or recovery: rewind it, and dismiss them"

/* A record that matches. Everything is borrowed for the call. */
struct found_record {
    const Weir__RejectedStore *store;
    uint64_t id;
    const Weir__RejectedRecord *record;
    struct shown_record shown;
};

struct rejected_search {
    struct program *program;
    struct arena arena;
    Weir__RejectedStore **stores; /* of the chosen flows and sources */
    size_t store_count;
    struct pick pick;
    /* Records that the conditions could not judge, and so did not match. */
    uint64_t undecoded, not_json;
    char first_problem[sizeof(((struct decoder *)0)->problem)];
    bool may_decode_later; /* one of the undecoded */

    struct chosen_id {
        uint32_t store;
        uint64_t id;
        bool is_found;
    } ids[ARGS_GIVEN_MAX];
    size_t id_count;
    struct buf unpacked;
};

/* Reads the options into a zeroed struct, and lists the stores. Returns the exit code. */
int rejected_search_open(struct rejected_search *search, struct program *program);
void rejected_search_close(struct rejected_search *search);

/* False: every record of the stores is chosen. */
bool rejected_search_has_conditions(const struct rejected_search *search);

/* Visits the matching records of a store by rising id, until `visit` returns false. The exit code. */
int rejected_search_store(struct rejected_search *search, const Weir__RejectedStore *store,
                          bool (*visit)(void *context, const struct found_record *found),
                          void *context);

/* After all stores: says which records could not be judged, and fails if an --id was not found or a
 * schema was not available. Returns the exit code. */
int rejected_search_finish(const struct rejected_search *search);

/* As --id takes it: "12-7" is record 7 of store 12. */
void rejected_id_text(uint32_t store, uint64_t id, char out[REJECTED_ID_BYTES]);
