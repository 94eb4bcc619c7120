#include "apps/analytics/live/owners.h"

#include <string.h>

#include "base/check.h"

uint32_t shards_known(const struct weir_stream *stream)
{
    uint32_t known = 0;
    while (known < stream->shard_count && strcmp(stream->shards[known].state, "WAITING") != 0) {
        known++;
    }
    return known;
}

/* Open and closed shards take turns separately, so that both spread evenly. */
void shard_owners(const struct weir_stream *stream, uint32_t known, uint32_t tasks, uint32_t *turn,
                  uint32_t *out)
{
    enum { OPEN, CLOSED };
    CHECK(known <= stream->shard_count && tasks > 0);
    for (uint32_t i = 0; i < known; i++) {
        out[i] = OPEN;
        for (uint32_t k = 0; k < stream->shards[i].parent_count; k++) {
            out[stream->shards[i].parents[k]] = CLOSED;
        }
    }
    for (uint32_t i = 0, closed = 0; i < stream->shard_count; i++) {
        const struct weir_shard *shard = &stream->shards[i];
        if (i < known) {
            out[i] = (out[i] == OPEN ? (*turn)++ : closed++) % tasks;
        } else {
            out[i] = shard->parent_count > 0 ? out[shard->parents[0]] : 0;
        }
    }
}
