#include "controller/state/command/lease_start.h"

#include "base/minmax.h"
#include "controller/core/lease/mutant.h"

enum {
    SKEW_MS = 600, /* a broker keeps the arrival times of records within 500 ms of cluster time */
    LAG_MS = 50,   /* cluster time comes from heartbeats: what was put just now may seem newer */
};

static bool is_latest(const Weir__LeaseStream *stream)
{
    return stream->initial != NULL &&
           stream->initial->type == WEIR__LEASE_POSITION_TYPE__LEASE_LATEST;
}

Weir__CmdLeaseJoin lease_start_join(struct db *db, Weir__LeaseSync *in, uint64_t now_ms)
{
    struct db_application application;
    Weir__CmdLeaseJoin join = WEIR__CMD_LEASE_JOIN__INIT;
    join.application = in->application;
    join.streams = in->streams;
    join.n_streams = in->n_streams;
    join.lenient =
        (!in->join || in->rejoin) && db_application_find(db, in->application, &application);
    for (size_t i = 0; i < in->n_streams; i++) {
        if (is_latest(in->streams[i]) && !LEASE_MUTANT(CONSUMER_MUTANT_LATEST_AT_ASSIGNMENT)) {
            Weir__LeasePosition *initial = in->streams[i]->initial;
            initial->type = WEIR__LEASE_POSITION_TYPE__LEASE_AT_TIMESTAMP;
            /* A stream that is new to a running worker was created after its open. */
            initial->timestamp_ms = join.lenient ? application.created_ms : now_ms + LAG_MS;
        }
    }
    return join;
}

uint64_t lease_start_latest_in_ms(struct db *db, uint64_t application, const Weir__LeaseSync *in,
                                  uint64_t now_ms)
{
    uint64_t until_ms = now_ms;
    struct db_stream stream;
    struct db_lease_stream row;
    for (size_t i = 0; i < in->n_streams && in->n_shards == 0; i++) {
        if (is_latest(in->streams[i]) && db_stream_find(db, in->streams[i]->name, &stream) &&
            db_lease_stream_get(db, application, stream.id, &row) &&
            row.initial.type == DB_AT_TIMESTAMP && row.initial.timestamp_ms < now_ms + SKEW_MS) {
            until_ms = max_u64(until_ms, row.initial.timestamp_ms + SKEW_MS);
        }
    }
    return LEASE_MUTANT(CONSUMER_MUTANT_TRUSTS_CLOCKS) ? 0 : until_ms - now_ms;
}

/* The first and the last offset of a closed shard hold no records. Those that changes of leader took
 * are not known here, so an idle shard may be reported too. */
static bool has_unread(const struct db_lease *lease, const struct db_lineage *lineage)
{
    const struct db_position *at = &lease->checkpoint;
    if (at->type == DB_AT_TIMESTAMP && at->timestamp_ms > lineage->closed_ms) {
        return false;
    }
    return max_u64(at->type == DB_AT_OFFSET ? at->offset : lease->origin, 1) + 1 <
           lineage->final_offset;
}

static uint32_t gaps_at_end(struct db *db, uint64_t application, uint64_t id)
{
    struct db_lease lease;
    struct db_shard shard;
    if (!db_lease_get(db, application, id, &lease)) {
        return 0;
    }
    bool has_expired = lease.checkpoint.type != DB_SHARD_END && db_shard_get(db, id, &shard) &&
                       shard.phase == DB_SHARD_DELETED;
    if (has_expired && has_unread(&lease, &shard.lineage)) {
        lease.flags |= WEIR__LEASE_GAP__LEASE_GAP_EXPIRED;
    }
    return has_expired || lease.checkpoint.type == DB_SHARD_END ? lease.flags & DB_LEASE_GAPS : 0;
}

uint32_t lease_start_gaps(struct db *db, const struct db_lease *lease)
{
    struct db_shard shard;
    if (lease->checkpoint.type >= DB_AT_OFFSET || !db_shard_get(db, lease->shard, &shard) ||
        LEASE_MUTANT(CONSUMER_MUTANT_FORGETS_PARENTS_GAPS)) {
        return 0;
    }
    uint32_t gaps = lease->flags & DB_LEASE_GAPS;
    for (uint32_t i = 0; i < shard.lineage.parent_count; i++) {
        gaps |= gaps_at_end(db, lease->application,
                            db_shard_id((uint32_t)(shard.id >> 32), shard.lineage.parent[i]));
    }
    return gaps;
}

void lease_start_describe(struct db *db, const struct db_lease *lease, uint64_t now_ms,
                          Weir__LeaseAssigned *out)
{
    const struct db_position *at = &lease->checkpoint;
    out->from_first = (lease->flags & DB_LEASE_FROM_FIRST) != 0;
    if (out->from_first) {
        out->checkpoint->offset = lease->origin;
    }
    out->gaps = lease_start_gaps(db, lease);
    if (at->type == DB_AT_TIMESTAMP && at->timestamp_ms + SKEW_MS > now_ms &&
        !LEASE_MUTANT(CONSUMER_MUTANT_FUTURE_IS_NOW)) {
        out->begins_in_ms = at->timestamp_ms + SKEW_MS - now_ms;
    }
}
