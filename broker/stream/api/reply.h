/* The reply to a READ, wherever its batches come from: memory, segments or the archive. Private. */
#pragma once

#include "broker/stream/api/internal.h"

/* What is asked for. */
struct wish {
    uint64_t offset;
    uint32_t max_bytes, max_records;
    uint32_t max_plain_bytes; /* of the batches once they are decompressed; 0: no limit */
    bool limited, tip, uncounted;
    bool is_native; /* not for GetRecords or SubscribeToShard */
    bool is_fetch;  /* ARCHIVE_FETCH */
    /* The leadership was confirmed when the read began. Waiting for the disk or for a turn does not
     * undo that: the reply still has all that was committed then. */
    bool is_confirmed;
};

struct read_result {
    const struct bytes *pieces;
    uint32_t piece_count;
    uint64_t next_offset, last_ms; /* append time of the last batch */
    const struct log_read *read;   /* that brought it; NULL: not from segments */
    bool is_confirmed;             /* as in struct wish */
    struct {
        uint64_t end, bytes; /* the archive has so many bytes from next_offset to its end */
        uint64_t gaps;       /* offsets without records from next_offset to the log start */
    } archived;              /* zero unless it came from there */
};

/* Makes `max_bytes` count decompressed bytes, and reads only as many stored ones as that should take. */
void api_wish_plain(const struct shard *shard, struct wish *wish);

/* Whether what is committed here is what is newest, as of a second ago at most. */
bool api_knows_tip(const struct api *api, const struct shard *shard);

/* Replies with the result as it is. */
void api_reply_read(const struct api *api, struct session_call *call, const struct shard *shard,
                    const struct read_result *result);

/* Rejects what has expired, decrypts, counts and replies; a fetch gets the batches as they are.
 * Compressed batches stay so: readers decompress. */
void api_reply_batches(struct api *api, struct session_call *call, struct shard *shard,
                       const struct wish *wish, const struct read_result *result);

/* archived.c: answers a read below the log start, now or later. */
void api_read_trimmed(struct api *api, struct session_call *call, struct shard *shard,
                      const struct wish *wish);
