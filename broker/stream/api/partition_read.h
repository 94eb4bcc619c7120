/* What Fetch and LOCATE share: a partition as its leader sees it, and a search in its log and its
 * archive with the reads that follow. Private. */
#pragma once

#include "broker/stream/api/base_read.h"
#include "broker/stream/api/partition.h"
#include "broker/stream/shard/ordinals.h"
#include "proto/route/kafka.h"

struct partition {
    struct shard *shard;
    struct kafka_link link; /* all else here counts in the shard's own ordinals and epochs */
    struct hash_range range;
    uint32_t topic_epoch; /* batches of earlier epochs are not in the topic */
    bool uses_append_time;
    struct batch_tally committed;
};

/* Errors as of struct fetch_item. */
NODISCARD enum status partition_open(const struct api *api, uint64_t shard, int32_t epoch,
                                     struct partition *out);
struct partition_bounds partition_bounds(struct api *api, const struct partition *p);

/* Whole, checked and decrypted batches. Borrowed. */
struct stored_batches {
    struct bytes first;
    const struct bytes *more;
    uint32_t more_count;
};

/* Takes the next one. False: there is none. */
bool stored_batches_next(struct stored_batches *batches, struct batch_header *out,
                         struct bytes *out_payload);
size_t stored_batches_size(const struct stored_batches *batches);

/* The caller sets the first fields and zeroes the others. It keeps the struct until `on_batches`
 * returns false or `on_end` is called; both may free it, and may come before the start returns.
 *
 * It begins at or before the first batch that meets all conditions. Batches from before the topic
 * may come, and so may those that have expired since. It skips the batches below the floor. */
struct partition_read {
    struct api *api;
    uint64_t shard;
    uint64_t ordinal_end, created_ms, offset; /* 0: no condition. At most one is set */
    bool skips_expired;
    uint32_t max_bytes; /* for each call of `on_batches`, but one batch at least */
    uint64_t
        deadline_ms; /* until then it waits out what is busy, and a key that is being fetched */
    /* True: it reads on. */
    bool (*on_batches)(struct partition_read *read, const struct partition *p,
                       struct stored_batches batches);
    /* OK: it has reached the commit. EXPIRED: `ordinal_end` lies below all that is kept, or what it
     * was to read has gone. */
    void (*on_end)(struct partition_read *read, enum status status, const char *text);

    bool is_slow;     /* it has gone to the archive, or has had to pause */
    bool is_archived; /* the search has ended there, perhaps at the archive's first batch */
    /* It has searched a base of which nothing has expired. So the shard's first ordinal is this one, even
     * if that record is removed. */
    bool is_base_whole;
    uint64_t first_ordinal;

    /* Private. */
    enum { READ_FIND, READ_FIND_FIRST, READ_FIND_IN_BASE, READ_FIND_ARCHIVED, READ_BATCHES } step;
    uint64_t local_start;
    struct shard_lookup lookup;
    struct base_seek seek;
    struct session_call call;
    struct net_timer timer;
    struct list node; /* on api->partitions.pausing */
};

void partition_read_start(struct partition_read *read);
/* After `on_end` with OK: goes on with what has been committed since. */
void partition_read_resume(struct partition_read *read);
/* After `on_batches` has returned false: reads nothing more, and calls `on_end` after so long. */
void partition_read_wait(struct partition_read *read, uint64_t ms);

/* For api_close(). */
void partition_reads_close(struct api *api);
