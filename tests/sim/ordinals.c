/* Ordinals (docs/internals/replication.md). Nothing here draws, so it changes a seed's world only
 * by trimming. */
#include "base/minmax.h"
#include "tests/sim/world.h"

static bool has_topic(const struct world *w)
{
    return w->plan.topic_epoch != 0 && !w->version.mixed;
}

static bool grant_has_ordinals(const struct world *w, uint32_t epoch)
{
    return has_topic(w) && epoch >= w->plan.topic_epoch &&
           epoch - w->plan.topic_epoch < w->plan.topic_epochs;
}

/* As with aggregates: more than its offsets, or none. */
static uint32_t user_records(const struct batch *batch)
{
    bool is_control = (batch->core.flags & REPLICA_BATCH_CONTROL) != 0;
    return is_control ? 0 : batch->core.count * (uint32_t)(batch->id % 4);
}

/* In no order. */
static uint64_t created_ms(const struct batch *batch)
{
    return user_records(batch) == 0 ? 0 : batch->append_ms + batch->id * 7919 % 1000;
}

/* The simulated log keeps what is trimmed, but a broker cannot read that. */
static struct batch_tally readable_tally(struct world *w, const struct replica_shell *r)
{
    const struct replica_outline view = replica_outline(r->core);
    if (view.end == view.log_start) {
        return (struct batch_tally){0};
    }
    const struct batch *last = &r->live.batch[r->live.count - 1];
    SEEN_IF(w, TOPIC_LED_FROM_ONE,
            !view.open && last->tally.has_ordinals && view.log_start > 0 &&
                last->core.base == view.log_start);
    return last->tally;
}

void ordinals_assign(struct world *w, const struct broker *b, uint32_t shard, struct batch *batch)
{
    if (!has_topic(w)) {
        return;
    }
    const struct replica_shell *r = &b->replica[shard];
    struct batch_slot slot = {.before = readable_tally(w, r),
                              .ordinals = user_records(batch),
                              .created_ms = created_ms(batch)};
    bool is_granted = grant_has_ordinals(w, batch->core.epoch);
    if (batch->core.epoch != log_last(&r->live).epoch) {
        SEEN_IF(w, TOPIC_BEGAN, is_granted && !slot.before.has_ordinals && r->live.count > 10);
        SEEN_IF(w, TOPIC_ENDED, !is_granted && slot.before.has_ordinals);
        if (is_granted && !slot.before.has_ordinals) {
            slot.before = batch_tally_begin(0);
        } else if (!is_granted && MUTANT(ORDINALS_ONLY_BY_GRANT)) {
            slot.before = (struct batch_tally){0};
        }
    }
    uint8_t header[BATCH_HEADER_BYTES] = {0};
    struct batch_header h;
    batch_assign(header, &slot, &h);
    batch->tally = batch_tally_of(&h);
    batch->core.flags |= h.has_ordinals ? REPLICA_BATCH_ORDINALS : 0;
}

/* What is committed never changes (I3), so dense ordinals there have one content each. */
void ordinals_check(struct world *w, uint32_t shard)
{
    const struct log *truth = &w->truth[shard].log;
    const struct batch *batch = &truth->batch[truth->count - 1];
    const struct batch_tally before = truth->count > 1 ? batch[-1].tally : (struct batch_tally){0};
    struct batch_tally right = {0};
    if (before.has_ordinals || grant_has_ordinals(w, batch->core.epoch)) {
        right.has_ordinals = true;
        right.ordinal_end = before.ordinal_end + user_records(batch);
        right.created_max_ms = max_u64(before.created_max_ms, created_ms(batch));
    }
    if (batch->tally.has_ordinals != right.has_ordinals ||
        batch->tally.ordinal_end != right.ordinal_end ||
        batch->tally.created_max_ms != right.created_max_ms) {
        violated(
            w,
            "I19: the batch at %llu of shard %u ends at ordinal %llu, not %llu, or has a wrong time",
            (unsigned long long)batch->core.base, shard,
            (unsigned long long)batch->tally.ordinal_end, (unsigned long long)right.ordinal_end);
    }
}

void ordinals_trim_all(struct world *w, struct broker *b, uint32_t shard)
{
    const struct replica_shell *r = &b->replica[shard];
    if (!has_topic(w) || !w->plan.fault[FAULT_RETAIN] || w->plan.keep_ms != 0 || r->core == NULL) {
        return;
    }
    struct replica_view view;
    replica_view(r->core, &view);
    bool may_trim = view.open && view.durable_end >= view.commit;
    for (uint32_t i = 0; i < view.member_count && !w->plan.moves; i++) {
        may_trim = may_trim && view.member[i].match >= view.commit; /* as broker_retain() */
    }
    if (!may_trim) {
        return;
    }
    struct replica_input in = {.type = REPLICA_RETAIN, .offset = view.commit};
    if (broker_step(w, b, shard, &in, NULL) == STATUS_BUSY) {
        in.offset = log_batch_ending(&r->live, view.commit)->core.base;
        SEEN_IF(w, TOPIC_TRIMMED, broker_step(w, b, shard, &in, NULL) == STATUS_OK);
    }
}
