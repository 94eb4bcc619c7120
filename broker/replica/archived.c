/* What the archive changes for replication (docs/internals/archive.md). It holds only committed
 * batches, so a log may begin wherever it reaches.
 *
 * A9   A new replica is installed at the archived end. The leader keeps its own log.
 * A21  A leader whose log lacks the archived end is installed there before it writes. */
#include "broker/replica/core.h"

enum status archived_on_input(struct replica *r, const struct replica_input *in,
                              struct replica_effects *out)
{
    if (r->role != REPLICA_LEADING) {
        return STATUS_NOT_LEADER;
    }
    if (in->offset != 0 && in->offset >= r->commit) {
        return STATUS_INVALID;
    }
    if (r->seal_end != 0 && in->offset >= replica_kept_seal_end(r)) {
        return STATUS_SEALED; /* every replica keeps the SEAL */
    }
    /* A new leader may have begun to feed them from far back before it was told. */
    bool is_first = r->archived == 0;
    r->archived = in->offset;
    for (uint32_t i = 0; is_first && i < r->member_count; i++) {
        struct member *m = &r->member[i];
        if (m->is_new && max_u64(m->next, m->match) < r->archived) {
            member_needs_copy(r, m);
            member_wake(r, m, out);
        }
    }
    return STATUS_OK;
}

/* A hole below the point must not end the log, or log and archive would fork. A sole voter cannot
 * have it repaired, and could feed no other replica past it. */
static void keep_resumed(struct replica *r, const struct replica_input *in,
                         struct replica_effects *out)
{
    uint64_t end = in->resume.end;
    if (end > r->commit) {
        replica_commit(r, end, out);
    }
    bool keeps_seal = r->seal_end == 0 || end < replica_kept_seal_end(r);
    if (r->holes.count > 0 && in->config.voter_count == 1 && keeps_seal) {
        holes_drop_below(r, end, out);
    }
}

enum status archived_resume(struct replica *r, const struct replica_input *in,
                            struct replica_effects *out)
{
    const struct log_point *at = &in->resume;
    if (follower_holds(r, at)) {
        keep_resumed(r, in, out);
        return STATUS_OK;
    }
    if (at->epoch == 0 || at->epoch >= in->epoch) {
        return STATUS_INVALID; /* I5: epochs never fall with the offset */
    }
    if (at->end <= r->commit || at->end < r->commit_hint) {
        replica_halt(r, out); /* R12 */
        return STATUS_OK;
    }
    if (durable_reserve(r) != STATUS_OK || history_reserve(&r->history, 1) != STATUS_OK) {
        return STATUS_NO_MEMORY;
    }
    move_install(r, at, out);
    return STATUS_OK;
}
