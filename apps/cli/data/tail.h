/* weir get --tail: finds the last records of a stream. */
#pragma once

#include "apps/cli/common/program.h"
#include "apps/cli/data/pick.h"

struct tail_record {
    struct weir_read_record record; /* its key begins the allocation that has all of its bytes */
    struct weir_record_details details;
    bool has_details;
};

struct tail {
    const struct program *program;
    const struct weir_stream *stream; /* described with its leaders' offsets */
    struct pick *pick;
    size_t wanted;

    /* The newest matching records of the shards read so far, oldest first; at most `wanted`. */
    struct tail_record *records;
    size_t count, capacity;
};

/* Describes the stream once the leaders of all shards, or of *only, have reported their offsets.
 * Returns the exit code. */
int tail_describe(const struct program *program, const char *name, const uint32_t *only,
                  struct weir_stream **out);

/* Adds a shard's records, up to its commit offset in `stream`. Returns the exit code. */
int tail_read_shard(struct tail *tail, uint32_t number);
void tail_release(struct tail *tail);

/* A sequence number that starts a reader at this offset. */
void tail_sequence_number(const struct weir_shard *shard, uint64_t offset,
                          char out[WEIR_SEQUENCE_NUMBER_BYTES]);
