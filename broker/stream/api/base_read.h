/* Reads and searches in a shard's base, at its leader (docs/internals/compaction.md). Private. */
#pragma once

#include "broker/stream/api/reply.h"
#include "broker/stream/compaction/base.h"
#include "broker/stream/shard/base.h"

/* Fetches the directory and a chunk, from the log or the archive. All of it is private. */
struct base_request {
    struct api *api;
    uint64_t shard;
    /* `directory` is NULL if no base counts any more. */
    void (*on_ready)(struct base_request *request, struct shard *shard,
                     const struct batch_base *base, const struct base_directory *directory);
    void (*on_failure)(struct base_request *request, const struct error *error, const char *hint);
    struct session_call call;
    uint64_t loading, directory; /* the offset that `call` reads, and the directory it belongs to */
    uint32_t loads;
};

/* The caller sets the first fields and zeroes the others. It keeps the struct until `done`, which may
 * come before base_seek_start() returns. The directory is then kept by the shard. */
struct base_seek {
    struct base_goal goal;
    void (*done)(struct base_seek *seek, const struct error *error, const char *hint);

    bool is_found;
    uint64_t offset;  /* from where to read; the cut if nothing is found, and 0 without a base */
    uint64_t ordinal; /* if it is found: where the records before the offset end */
    bool is_whole;    /* no record of the base is older than the goal's append time */

    struct base_request request;
};
void base_seek_start(struct api *api, uint64_t shard, struct base_seek *seek);

/* Whether the read is one for api_read_base(), or below the log start. */
bool api_is_beside_log(struct shard *shard, const struct wish *wish);
/* Answers a read below the cut or of the base's own chunks, now or later. False: it is neither, and the
 * call is untouched. */
bool api_read_base(struct api *api, struct session_call *call, struct shard *shard,
                   const struct wish *wish);
/* Answers the call if this replica cannot say what there is at the offset. */
bool api_reject_unknown_base(struct api *api, struct session_call *call, struct shard *shard,
                             uint64_t offset);

/* Replaces the batches of compaction, which only its leader may see, by roll batches. Kafka's readers
 * keep a BASE. The result may then borrow from the api. NO_MEMORY. */
NODISCARD enum status api_hide_base(struct api *api, const struct wish *wish,
                                    struct read_result *result);

/* The directory of `base` if the shard keeps it. It is borrowed as by shard_kept_directory(). */
bool base_kept_directory(const struct shard *shard, const struct batch_base *base,
                         struct base_directory *out);
