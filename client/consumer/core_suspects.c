/* Narrows a failed batch down to its bad record: see struct suspects. */
#include "base/minmax.h"
#include "client/consumer/core_internal.h"

/* How many of the batch's next records, up to `most`, are before `end`. */
static uint32_t count_before(const struct core_batch *batch, uint32_t most, struct mark end)
{
    uint32_t count = 0;
    while (count < most && batch->taken + count < batch->count &&
           mark_compare(mark_before(&batch->records[batch->taken + count]), end) < 0) {
        count++;
    }
    return count;
}

uint32_t core_narrow(struct core_lease *lease, const struct core_batch *batch, uint32_t most)
{
    CHECK(most > 0 && batch->taken < batch->count);
    struct suspects *suspects = &lease->suspects;
    if (suspects->count == 0) {
        return most;
    }
    /* A program that checkpoints by itself may get earlier records again. */
    uint32_t count = count_before(batch, most, suspects->first);
    if (count == 0) {
        uint32_t half = suspects->count - suspects->count / 2;
        count = count_before(batch, (uint32_t)min_u64(most, half), suspects->end);
    }
    if (count == 0) { /* they have expired, or the program has checkpointed past them */
        *suspects = (struct suspects){0};
        return most;
    }
    return count;
}

bool core_job_has_suspects(const struct core_lease *lease)
{
    return lease->suspects.count > 0 && mark_compare(lease->job_first, lease->suspects.first) >= 0;
}

static uint32_t attempts_so_far(const struct core_lease *lease)
{
    return mark_compare(lease->job_first, lease->suspects.first) == 0 ? lease->suspects.attempts
                                                                      : 0;
}

int64_t core_earlier_attempts(const struct core_lease *lease)
{
    return lease->job == JOB_RECORDS && lease->undo.count == 1 ? (int64_t)attempts_so_far(lease)
                                                               : -1;
}

void core_suspect_job(struct core_lease *lease)
{
    uint32_t attempts = lease->undo.count == 1 ? attempts_so_far(lease) + 1 : 0;
    lease->suspects = (struct suspects){.first = lease->job_first,
                                        .end = lease->delivered,
                                        .count = lease->undo.count,
                                        .attempts = attempts};
}

void core_acquit_job(struct core_lease *lease)
{
    struct suspects *suspects = &lease->suspects;
    if (!core_job_has_suspects(lease)) {
        return;
    }
    if (mark_compare(lease->delivered, suspects->end) >= 0) {
        *suspects = (struct suspects){0};
        return;
    }
    suspects->first = lease->delivered;
    suspects->count = suspects->count > lease->undo.count ? suspects->count - lease->undo.count : 1;
    suspects->attempts = 0;
}

bool core_reports_suspects(const struct core_lease *lease)
{
    bool is_replaying = lease->failures == 0 && mark_compare(lease->delivered, lease->start) > 0 &&
                        mark_compare(lease->delivered, lease->suspects.first) < 0;
    return lease->suspects.count > 0 && lease->phase <= CORE_RELEASED && !is_replaying;
}

void core_assigned_suspects(struct core_lease *lease, struct suspects suspects)
{
    if (suspects.count > 0 && mark_compare(suspects.first, suspects.end) < 0 &&
        mark_compare(lease->stored, suspects.end) < 0) {
        lease->suspects = suspects;
    }
}
