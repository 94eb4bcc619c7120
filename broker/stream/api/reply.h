/* The reply to a READ, wherever its batches come from: memory, segments or the archive. Private. */
#pragma once

#include "broker/stream/api/internal.h"

/* What is asked for. */
struct wish {
    uint64_t offset;
    uint32_t max_bytes, max_records;
    uint32_t max_plain_bytes; /* of the batches once they are decompressed; 0: no limit */
    uint32_t max_sent_bytes;  /* of the batches once Kafka's are converted */
    bool limited, tip, uncounted;
    bool is_native;           /* not for GetRecords or SubscribeToShard */
    bool is_fetch;            /* ARCHIVE_FETCH */
    bool is_encrypted_upload; /* of a fetch: it may have plaintext */
    bool is_stored;           /* for Kafka's readers: batches are decrypted, but not converted */
    bool wants_details, knows_gaps;
    bool wants_parts;   /* with `is_stored`: the chunks and directories of a base, too */
    bool takes_expired; /* it is no reader that has fallen behind */
    /* The leadership was confirmed when the read began. Waiting for the disk or for a turn does not
     * undo that: the reply still has all that was committed then. */
    bool is_confirmed;
    bool may_refer, is_referred;
    Weir__ReadReferral referral; /* if it is; only the numbers are valid */
};

struct read_result {
    const struct bytes *pieces;
    uint32_t piece_count;
    uint64_t next_offset, last_ms; /* append time of the last batch */
    const struct log_read *read;   /* that brought it; NULL: not from segments */
    bool is_confirmed;             /* as in struct wish */
    bool was_encrypted;            /* they come from a chunk that is decrypted already */
    struct {
        uint64_t end, bytes;    /* the archive has so many bytes from next_offset to its end */
        uint64_t gaps;          /* offsets without records from next_offset to the log start */
    } archived;                 /* zero unless it came from there */
    bool has_details, is_topic; /* as in ReadReply */
    uint32_t partition;
};

/* A broker's `max_bytes` counts decompressed bytes: only as many stored ones are read as that should
 * take. libweir decompresses a reply by parts. */
struct wish api_wish_of(const struct session_call *call, const struct shard *shard,
                        const Weir__Read *request);

/* Whether what is committed here is what is newest, as of a second ago at most. */
bool api_knows_tip(const struct api *api, const struct shard *shard);

void api_send_read(const struct api *api, struct session_call *call, const Weir__ReadReply *message,
                   const struct read_result *result);
/* Spends what a limit counts, and counts for the shard's metrics. */
void api_count_read(struct api *api, struct shard *shard, const struct wish *wish,
                    const Weir__ReadTaken *taken);

/* Replies with the result as it is. */
void api_reply_read(const struct api *api, struct session_call *call, const struct shard *shard,
                    const struct read_result *result);

/* Rejects what has expired or is deleted, decrypts, converts, counts and replies; a fetch gets the batches as they are.
 * Compressed batches but Kafka's stay so: readers decompress. */
void api_reply_batches(struct api *api, struct session_call *call, struct shard *shard,
                       const struct wish *wish, const struct read_result *result);

/* convert.c: replaces decrypted batches of format 2 by what the reader knows, in api->converted. The
 * result may then end earlier, also within a stored batch. CORRUPT, NO_MEMORY. BUSY: details are wanted,
 * and this broker does not know the shard's partition yet. */
NODISCARD enum status api_convert(struct api *api, struct shard *shard, const struct wish *wish,
                                  struct read_result *result);

/* read.c: answers a read below the commit, now or later. It checks no limit. */
void api_read_wish(struct api *api, struct session_call *call, struct shard *shard,
                   const struct wish *wish);

/* archived.c: answers a read for which api_is_beside_log(), now or later. */
void api_read_trimmed(struct api *api, struct session_call *call, struct shard *shard,
                      const struct wish *wish);

/* referral.c, at the leader. False: it sends the records itself, and the call is untouched. */
bool api_refer(struct api *api, struct session_call *call, const struct shard *shard,
               const struct wish *wish);
/* At the follower: up to where it may serve the read; 0: not at all. */
uint64_t api_referred_end(const struct shard *shard, const struct wish *wish);
void api_reply_referred(struct api *api, struct session_call *call, const struct wish *wish,
                        const struct read_result *result, Weir__ReadTaken *taken);
