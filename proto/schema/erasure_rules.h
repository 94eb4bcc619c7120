/* What brokers and the archivist read from an erasure (proto/schema/erasure.proto). Pure. */
#pragma once

#include "base/array.h"
#include "proto/schema/erasure.pb-c.h"

/* No copy of the shard may keep a byte below this offset. 0: the erasure does not concern it. */
static inline uint64_t erasure_below(const Weir__Erasure *erasure, uint64_t shard)
{
    for (size_t i = 0; i < erasure->n_streams; i++) {
        const Weir__ErasedStream *stream = erasure->streams[i];
        if (stream->id == shard >> 32 && (uint32_t)shard < stream->shard_count) {
            ARRAY_SEARCH(size_t, at, stream->n_shards, stream->shards[at]->shard < shard);
            return at < stream->n_shards && stream->shards[at]->shard == shard
                       ? stream->shards[at]->below
                       : UINT64_MAX;
        }
    }
    return 0;
}
