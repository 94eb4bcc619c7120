#include "broker/stream/compaction/plan.h"

#include "base/minmax.h"
#include "broker/stream/compaction/mutant.h"

enum { GUESSED_RECORD_BYTES = 100 };

bool compaction_is_settled(const struct compaction_facts *facts)
{
    return facts->is_replicated || facts->base.cut <= facts->log_start ||
           COMPACTION_MUTANT(TRIMS_UNSETTLED);
}

uint64_t compaction_log_start(const struct compaction_facts *facts)
{
    if (COMPACTION_MUTANT(TRIMS_TO_NEXT_CUT) && facts->base.next_cut != 0) {
        return facts->base.next_cut;
    }
    const uint64_t start = COMPACTION_MUTANT(TRIMS_UNARCHIVED) ? facts->segment_below_cut
                                                               : facts->segment_below_archived;
    return compaction_is_settled(facts) ? max_u64(start, facts->log_start) : facts->log_start;
}

static uint64_t age_ms(const struct compaction_facts *facts, uint64_t since_ms)
{
    return facts->now_ms - min_u64(since_ms, facts->now_ms);
}

bool compaction_drops_aged(const struct compaction_facts *facts)
{
    /* A replica that is away may yet serve the values that they replace. */
    return facts->summary.aging_end != 0 && facts->is_replicated &&
           age_ms(facts, facts->summary.aging_ms) >= facts->settings.delete_retention_ms;
}

uint64_t compaction_overdue_ms(const struct compaction_facts *facts)
{
    const uint64_t since_ms =
        max_u64(facts->summary.clean_ms, facts->base.next_cut_s * UINT64_C(1000));
    const uint64_t age = facts->dirty_records > 0 ? age_ms(facts, since_ms) : 0;
    return facts->settings.is_on ? age - min_u64(facts->settings.max_lag_ms, age) : 0;
}

static bool has_share(uint64_t part, uint64_t rest, double ratio)
{
    return (double)part >= ratio * ((double)part + (double)rest);
}

bool compaction_has_gain(const struct kafka_compaction *settings, uint64_t kept, uint64_t removed)
{
    return removed > 0 &&
           (settings->max_lag_ms != INT64_MAX || has_share(removed, kept, settings->dirty_ratio));
}

/* No new record is older than the last cut, so a pass may come earlier than in Kafka, but not later. */
static bool is_due(const struct compaction_facts *facts)
{
    const struct kafka_compaction *settings = &facts->settings;
    const struct base_summary *clean = &facts->summary;
    if (facts->has_gain || (compaction_drops_aged(facts) && !facts->keeps_tombstones)) {
        return true;
    }
    if (facts->dirty_records == 0) {
        return false;
    }
    const uint64_t age = age_ms(facts, clean->clean_ms);
    if (settings->max_lag_ms != INT64_MAX && age + settings->min_lag_ms >= settings->max_lag_ms) {
        return true;
    }
    const uint64_t plain = max_u64(clean->clean_bytes + clean->other_bytes, 1);
    const uint64_t clean_bytes =
        (uint64_t)((double)clean->stored_bytes * (double)clean->clean_bytes / (double)plain);
    uint64_t bytes = facts->log_bytes - min_u64(clean_bytes, facts->log_bytes);
    if (facts->log_start >
        max_u64(facts->base.cut, facts->first)) { /* the archive has the others */
        const uint64_t each = clean->clean_records > 0 ? clean_bytes / clean->clean_records + 1
                                                       : GUESSED_RECORD_BYTES;
        bytes = max_u64(bytes, min_u64(facts->dirty_records, UINT32_MAX) * each);
    }
    const bool is_ripe = facts->is_closed || age >= settings->segment_ms ||
                         bytes >= min_u64(settings->segment_bytes, COMPACTION_DIRTY_BYTES);
    return is_ripe && has_share(bytes, clean_bytes, settings->dirty_ratio);
}

enum compaction_step compaction_next_step(const struct compaction_facts *facts)
{
    const struct kafka_compaction *settings = &facts->settings;
    if (settings->is_on && facts->base.next_cut != 0) {
        const uint64_t cut_ms = facts->base.next_cut_s * UINT64_C(1000);
        if (age_ms(facts, cut_ms) < settings->min_lag_ms && !COMPACTION_MUTANT(IGNORES_MIN_LAG)) {
            return COMPACTION_AWAIT_AGE;
        }
        return facts->readers_end >= facts->base.next_cut || COMPACTION_MUTANT(PASSES_READERS)
                   ? COMPACTION_RUN
                   : COMPACTION_AWAIT_READERS; /* C7 */
    }
    /* Further passes would only fill the disks. */
    if (!compaction_is_settled(facts)) {
        return COMPACTION_AWAIT_REPLICAS;
    }
    if (facts->segment_below_archived < facts->segment_below_cut) {
        return COMPACTION_AWAIT_ARCHIVE;
    }
    return settings->is_on && is_due(facts) ? COMPACTION_BEGIN : COMPACTION_IDLE;
}
