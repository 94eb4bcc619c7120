/* What each team stores, and how many shards it has open, by the leaders' reports. */
#include "base/array.h"
#include "base/audit_stream.h"
#include "base/cleanup.h"
#include "base/derived_stream.h"
#include "base/minmax.h"
#include "base/rejected_stream.h"
#include "base/stream_name.h"
#include "controller/active/cluster/cluster.h"
#include "controller/active/queues/queues.h"
#include "controller/active/teams/owners.h"
#include "controller/active/teams/quotas.h"
#include "controller/active/teams/teams.h"
#include "proto/schema/archive_rules.h"

static uint64_t count_open_shards(const struct controller *c, const struct db_stream *stream)
{
    uint64_t count = 0;
    for (uint32_t i = 0; i < stream->shard_count; i++) {
        const struct db_shard *shard = watch_shard(c->watch, db_shard_id(stream->id, i));
        count +=
            shard != NULL && shard->phase != DB_SHARD_DELETED &&
            (shard->lineage.state == DB_SHARD_OPEN || shard->lineage.state == DB_SHARD_SEALING);
    }
    return count;
}

/* A shard that is retained by size drops whole segments, and only further puts end its last one. A
 * full team makes no puts. So what the shard has beyond its usual size does not count. */
static uint64_t excess_bytes(const struct controller *c, const struct db_stream *stream,
                             const Weir__StreamAttributes *attributes)
{
    uint64_t kept = (uint64_t)attributes->retention_mib << 20, excess = 0;
    if (kept == 0 || archive_forbids_size(attributes)) {
        return 0;
    }
    for (uint32_t i = 0; i < stream->shard_count; i++) {
        const struct db_shard *shard = watch_shard(c->watch, db_shard_id(stream->id, i));
        const struct lag_shard *size = lag_find(sizes_lag(c), db_shard_id(stream->id, i));
        if (shard != NULL && shard->phase != DB_SHARD_DELETED && size != NULL) {
            excess += size->bytes - min_u64(size->bytes, kept + kept / 4);
        }
    }
    return excess;
}

static void add_stream(struct controller *c, const struct db_stream *stream)
{
    const Weir__StreamAttributes *attributes = watch_attributes(c->watch, stream->id);
    const Weir__Team *row = team_of_stream(watch_settings(c->watch), stream->name, attributes);
    struct team *team = row == NULL ? NULL : teams_find(c, row->name);
    if (team != NULL) {
        uint64_t bytes = 0;
        team->sums.is_incomplete |= !sizes_of_stream(c, stream, &bytes);
        team->sums.stream_bytes += bytes - excess_bytes(c, stream, attributes);
        team->sums.shards += count_open_shards(c, stream);
    }
}

/* False: the stream is not one of an SQL application or a delivery. */
static bool add_derived(struct controller *c, const struct db_stream *stream)
{
    AUTO(arena_release) struct arena arena = {0};
    const struct owner owner = owners_of_internal_stream(c, stream, &arena);
    struct team *team = owner.team == NULL ? NULL : teams_find(c, owner.team->name);
    if (team == NULL) {
        return owner.kind != ARN_CLUSTER;
    }
    uint64_t bytes = 0;
    (void)sizes_of_stream(c, stream, &bytes); /* new ones come often, and must delay no verdict */
    team->sums.derived_bytes += bytes;
    if (stream_is_exchange(stream->name)) {
        team->sums.derived_shards += count_open_shards(c, stream);
        if (ARRAY_ROOM(team->exchanges.ids, team->exchanges.count, team->exchanges.capacity)) {
            team->exchanges.ids[team->exchanges.count++] = stream->id;
        }
    }
    return true;
}

static void add_topics(struct controller *c, const struct db_stream *stream)
{
    AUTO(arena_release) struct arena arena = {0};
    const Weir__TopicStream *row = db_topic_stream_get(c->db, stream->id, &arena);
    struct team *team = row == NULL ? NULL : teams_find(c, row->team);
    uint64_t bytes = 0, owed = 0;
    if (team == NULL) {
        return;
    }
    team->sums.is_incomplete |=
        !sizes_of_stream(c, stream, &bytes) || !teams_of(c)->archives.is_current;
    if (topic_archives_are_in(&teams_of(c)->archives, stream->id)) {
        team->sums.topic_bytes += bytes;
    } else if (bytes > 0) {
        team->sums.is_incomplete |= !topic_space_owed(c, row, &owed);
        team->sums.topic_bytes += owed;
        team->sums.owed_bytes += owed;
        team->sums.delivered_bytes += bytes - min_u64(bytes, owed);
    }
}

/* False: its leader has not reported what it holds. */
static bool add_ledger(struct controller *c, const struct db_stream *stream)
{
    const Weir__QueueLoads__Ledger *report = ledgers_last_report(c, db_shard_id(stream->id, 0));
    for (size_t i = 0; report != NULL && i < report->n_teams; i++) {
        struct team *team = teams_find(c, report->teams[i]->team);
        if (team != NULL) {
            team->sums.queue_bytes += report->teams[i]->bytes;
        }
    }
    return report != NULL && report->error[0] == '\0';
}

void teams_sum_up(struct controller *c)
{
    struct teams *teams = teams_of(c);
    size_t count = 0;
    const struct db_stream *const *streams = watch_streams(c->watch, &count);
    bool lacks_ledger = false;
    for (size_t i = 0; i < teams->count; i++) {
        teams->all[i].sums = (struct team_sums){0};
        teams->all[i].exchanges.count = 0;
    }
    if (teams->count > 0) {
        topic_archives_follow(c, &teams->archives);
    }
    for (size_t i = 0; teams->count > 0 && i < count; i++) {
        if (streams[i]->state == DB_STREAM_DELETING || stream_is_of_rejected(streams[i]->name) ||
            stream_is_of_audit(streams[i]->name)) {
            continue;
        }
        if (stream_is_ledger(streams[i]->name)) {
            lacks_ledger |= !add_ledger(c, streams[i]);
        } else if (stream_is_of_topics(streams[i]->name)) {
            add_topics(c, streams[i]);
        } else if (!stream_is_internal(streams[i]->name) || !add_derived(c, streams[i])) {
            add_stream(c, streams[i]);
        }
    }
    for (struct team *team = teams->all; team < teams->all + teams->count; team++) {
        team->sums.is_incomplete |= lacks_ledger;
        team->complete_ms = team->sums.is_incomplete ? team->complete_ms : controller_now(c);
    }
}

uint32_t teams_spare_shards(const struct controller *c, const struct db_stream *stream)
{
    const Weir__Team *row = team_of_stream(watch_settings(c->watch), stream->name,
                                           watch_attributes(c->watch, stream->id));
    const struct team *team = row == NULL || row->shards == 0 ? NULL : teams_find(c, row->name);
    return team == NULL
               ? SHARDS_PER_STREAM_MAX
               : (uint32_t)min_u64(
                     row->shards - min_u64(row->shards, team_open_shards(team, row->counts_all)),
                     SHARDS_PER_STREAM_MAX);
}
