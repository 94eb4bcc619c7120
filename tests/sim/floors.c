/* The floor of a topic's shard (broker/stream/shard/floor.h). Leaders append FLOORs after some puts,
 * and just before they are fenced, so that many are truncated. The real producer table keeps them. */
#include "broker/stream/shard/producer_table.h"
#include "tests/sim/world.h"

static bool counts_ordinals(const struct replica_shell *r)
{
    return r->core != NULL && r->live.count > 0 &&
           r->live.batch[r->live.count - 1].tally.has_ordinals;
}

/* Of the newest FLOOR that ends at or below `end`; zeros: there is none. */
static struct batch_floor floor_in(const struct log *log, uint64_t end)
{
    for (uint32_t i = log->count; i-- > 0;) {
        if (log->batch[i].floor.ordinal != 0 && log->batch[i].core.base < end) {
            return log->batch[i].floor;
        }
    }
    return (struct batch_floor){0};
}

void floors_propose(struct world *w, struct broker *b, uint32_t shard)
{
    struct replica_shell *r = &b->replica[shard];
    struct replica_slot slot;
    /* The shards of a workload are ledgers, which only their own leader writes. */
    if (w->workload != NULL || !counts_ordinals(r) || !replica_outline(r->core).open ||
        replica_slot(r->core, &slot) != STATUS_OK) {
        return;
    }
    const struct producer_floor newest = producer_table_floor(dedup_table(w, b, shard), UINT64_MAX);
    const struct batch *last = log_batch_ending(&r->live, r->commit);
    const struct batch *deleted = last > r->live.batch && chance(w, 500) ? last - 1 : last;
    if ((newest.end > r->commit && !MUTANT(TWO_FLOORS_UNCOMMITTED)) ||
        deleted->tally.ordinal_end <= newest.at.ordinal) {
        return;
    }
    struct batch batch = {.id = ++w->next_id,
                          .floor = {.offset = deleted->core.base + deleted->core.count,
                                    .ordinal = deleted->tally.ordinal_end}};
    CHECK(broker_propose(w, b, shard, &batch, 1, REPLICA_BATCH_CONTROL, &slot) == STATUS_OK);
}

/* A replica serves nothing below its newest FLOOR. A leader goes by its committed one. */
void floors_check(struct world *w, struct broker *b, uint32_t shard)
{
    const struct replica_shell *r = &b->replica[shard];
    if (!counts_ordinals(r)) {
        return;
    }
    const struct producer_table *table = dedup_table(w, b, shard);
    const struct batch_floor committed = producer_table_floor(table, r->commit).at;
    const struct batch_floor newest = producer_table_floor(table, UINT64_MAX).at;
    const struct batch_floor right = floor_in(&w->truth[shard].log, r->commit);
    bool is_exact = committed.ordinal == right.ordinal && committed.offset == right.offset;
    if (newest.ordinal != floor_in(&r->live, UINT64_MAX).ordinal ||
        newest.ordinal < right.ordinal || committed.ordinal > right.ordinal ||
        committed.offset > r->commit || (replica_outline(r->core).open && !is_exact)) {
        violated(w, "I20: broker %u shard %u has the floors %llu and %llu, but %llu is committed",
                 b->id, shard, (unsigned long long)committed.ordinal,
                 (unsigned long long)newest.ordinal, (unsigned long long)right.ordinal);
    }
}
