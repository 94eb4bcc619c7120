/* SKIP_DAMAGE: which records of a shard an administrator may give up. */
#include "base/stream_name.h"
#include "controller/active/cluster/cluster.h"
#include "controller/rpc/internal.h"
#include "proto/schema/risk.pb-c.h"
#include "proto/schema/skipped.h"

/* NULL: its damage may be given up, from *out_from on. The archive has what is damaged before. */
static const char *why_not_skip(const struct controller *c, const char *stream,
                                const struct db_shard *row, uint64_t *out_from)
{
    Weir__ShardRange first = WEIR__SHARD_RANGE__INIT;
    struct archive_row archived;
    if (stream_is_ledger(stream)) {
        return "this is a ledger of queues: use weirctl queue give-up LEDGER --damage";
    }
    if (!damage_next(c, row, &first)) {
        return "no records are known to be damaged on all replicas of the shard. Start those of "
               "its brokers that are down: they may have sound copies. If one is lost for good, run weirctl broker replace";
    }
    bool is_archived =
        db_archive_get(c->db, row->id, &archived) && archived.state != ARCHIVE_DROPPED;
    /* Damage to the last archived batch stops the uploads too. */
    while (is_archived && first.end < archived.tip.end) {
        if (!damage_next(c, row, &first)) {
            return "the archive has the damaged records, and serves them once the brokers have dropped "
                   "theirs: shorten that time with weirctl stream archive STREAM --local TIME";
        }
    }
    *out_from = first.begin;
    return NULL;
}

static void reply_skipped(struct controller *c, struct session_call *call, struct bytes body)
{
    (void)c;
    reply_result(call, body, &weir__skipped_damage__descriptor);
}

static void propose_skip(struct controller *c, struct session_call *call,
                         const struct db_shard *row, uint64_t from, uint64_t records)
{
    /* With one more than fit, the command fails and names the limit. */
    Weir__ShardRange range[SKIPPED_RANGES_MAX + 1], *ranges[SKIPPED_RANGES_MAX + 1];
    Weir__CmdSkipDamage skip = WEIR__CMD_SKIP_DAMAGE__INIT;
    skip.shard = row->id;
    skip.records = records;
    skip.ranges = ranges;
    Weir__ShardRange next = WEIR__SHARD_RANGE__INIT;
    for (next.end = from; skip.n_ranges <= SKIPPED_RANGES_MAX && damage_next(c, row, &next);
         skip.n_ranges++) {
        range[skip.n_ranges] = next;
        ranges[skip.n_ranges] = &range[skip.n_ranges];
    }
    command_for_call(c, call, &COMMAND(SKIP_DAMAGE, skip_damage, &skip), 1, reply_skipped);
}

void handle_skip_damage(struct controller *c, struct session_call *call, Weir__SkipDamage *in)
{
    const struct db_shard *row = shard_for_call(c, call, in->stream, in->shard);
    if (row == NULL) {
        return;
    }
    uint64_t from = 0;
    const char *why = why_not_skip(c, in->stream, row, &from);
    Weir__SkippedDamage reply = WEIR__SKIPPED_DAMAGE__INIT;
    reply.records = damage_count(c, row, from);
    if (why != NULL) {
        session_reply_error(call, STATUS_INVALID, NULL, "%s", why);
    } else if (in->accept_loss && reply.records > 0) {
        propose_skip(c, call, row, from, reply.records);
    } else {
        reply_message(call, &reply.base);
    }
}
