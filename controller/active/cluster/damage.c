#include "base/minmax.h"
#include "controller/active/cluster/cluster.h"
#include "controller/active/cluster/copies.h"
#include "proto/schema/skipped.h"

bool damage_next(const struct controller *c, const struct db_shard *row, Weir__ShardRange *out)
{
    /* While a replica is replaced, the one that leaves may be sound too. */
    uint32_t current = row->cfg.voter_count, all = current + row->prev_cfg.voter_count;
    uint64_t begin = out->end, end = 0;
    while (begin >= end) {
        end = UINT64_MAX;
        uint32_t asked = 0;
        for (uint32_t v = 0; v < all; v++) {
            const struct db_replica voter =
                v < current ? row->cfg.voter[v] : row->prev_cfg.voter[v - current];
            if (copies_cannot_repair(c, row, voter)) {
                continue;
            }
            const Weir__ShardRange *range = copies_next_damage(c, voter, row->id, begin);
            if (range == NULL) {
                return false;
            }
            begin = max_u64(begin, range->begin);
            end = min_u64(end, range->end);
            asked++;
        }
        if (asked == 0) {
            return false;
        }
    }
    out->shard = row->id;
    out->begin = begin;
    out->end = end;
    return true;
}

uint64_t damage_count(const struct controller *c, const struct db_shard *row, uint64_t offset)
{
    uint64_t count = 0;
    for (Weir__ShardRange range = {.end = offset}; damage_next(c, row, &range);) {
        const Weir__StreamAttributes *attributes =
            watch_attributes(c->watch, (uint32_t)(row->id >> 32));
        uint64_t from = max_u64(range.begin, skipped_end(attributes, row->id, range.begin));
        count += range.end - min_u64(from, range.end);
    }
    return count;
}
