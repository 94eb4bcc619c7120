/* Shards that have been closed for longer than their streams keep records: they go. So do those
 * whose descendants have reached the size by which their stream is retained. */
#include <stdlib.h>

#include "base/cleanup.h"
#include "base/trace.h"
#include "controller/active/archive/archive.h"
#include "controller/active/cluster/cluster.h"
#include "controller/active/duty.h"
#include "controller/core/lag/lag.h"
#include "proto/schema/stream_expiry.h"

enum {
    EVERY_MS = 60 * 1000,
    AT_ONCE_MAX = 1000,
};

static bool has_expired(const struct controller *c, const struct db_shard *shard, uint64_t wall_ms)
{
    const struct db_stream *stream = watch_stream(c->watch, (uint32_t)(shard->id >> 32));
    return stream != NULL && shard->lineage.state == DB_SHARD_CLOSED &&
           shard->phase != DB_SHARD_DELETED && !controller_awaits_escrow(c) &&
           shard->lineage.closed_ms + (uint64_t)archive_hours(c, stream, wall_ms) * 3600 * 1000 <
               wall_ms;
}

static void expire(struct controller *c)
{
    uint64_t shards[AT_ONCE_MAX], wall_ms = controller_clock_ms(c);
    size_t count = 0, total = 0;
    const struct db_shard *const *rows = watch_shards_in(c->watch, WATCH_NOT_OPEN, &total);
    for (size_t i = 0; i < total && count < AT_ONCE_MAX; i++) {
        if (has_expired(c, rows[i], wall_ms)) {
            shards[count++] = rows[i]->id;
        }
    }
    if (count == 0 || !expiry_clock_is_confirmed(c, wall_ms)) {
        return;
    }
    trace(TRACE_INFO, "reshard", "%zu closed shards are older than their streams keep records",
          count);
    Weir__CmdExpireShards expired = WEIR__CMD_EXPIRE_SHARDS__INIT;
    expired.n_shards = count;
    expired.shards = shards;
    command_of_ours(c, &COMMAND(EXPIRE_SHARDS, expire_shards, &expired), (uint32_t)count);
}

/* A full shard has dropped its oldest records, and those of its ancestors are older still. */
static void add_outgrown(const struct controller *c, const struct db_stream *stream, uint64_t bytes,
                         Weir__CmdExpireShards *out)
{
    AUTO(free_pointer) bool *is_outgrown = calloc(stream->shard_count + 1, sizeof(bool));
    for (uint32_t i = stream->shard_count; is_outgrown != NULL && i-- > 0;) { /* children first */
        const struct db_shard *row = watch_shard(c->watch, db_shard_id(stream->id, i));
        const struct lag_shard *size = lag_find(sizes_lag(c), db_shard_id(stream->id, i));
        if (row == NULL || row->phase == DB_SHARD_DELETED) {
            continue;
        }
        for (uint32_t k = 0; k < row->lineage.parent_count; k++) {
            is_outgrown[row->lineage.parent[k]] |=
                is_outgrown[i] || (size != NULL && size->start > 0 && size->bytes >= bytes);
        }
        if (is_outgrown[i] && row->lineage.state == DB_SHARD_CLOSED &&
            out->n_shards < AT_ONCE_MAX) {
            out->shards[out->n_shards++] = row->id;
        }
    }
}

static void expire_outgrown(struct controller *c)
{
    uint64_t shards[AT_ONCE_MAX];
    Weir__CmdExpireShards command = WEIR__CMD_EXPIRE_SHARDS__INIT;
    command.shards = shards;
    command.by_size = true;
    size_t total = 0;
    const struct db_stream *const *streams = watch_streams(c->watch, &total);
    for (size_t i = 0; i < total && !controller_awaits_escrow(c); i++) {
        const Weir__StreamAttributes *a = watch_attributes(c->watch, streams[i]->id);
        if (a != NULL && a->retention_mib != 0 &&
            (a->archive_local_s == 0 || a->archive_is_implied)) {
            add_outgrown(c, streams[i], (uint64_t)a->retention_mib << 20, &command);
        }
    }
    if (command.n_shards > 0) {
        trace(TRACE_INFO, "reshard",
              "%zu closed shards are beyond the size that their streams keep", command.n_shards);
        command_of_ours(c, &COMMAND(EXPIRE_SHARDS, expire_shards, &command),
                        (uint32_t)command.n_shards);
    }
}

/* Brokers ignore such a raise only until their clocks reach it. Only command 6 dates raises. */
static void clear_misdated_raises(struct controller *c)
{
    uint32_t ids[AT_ONCE_MAX];
    uint64_t wall_ms = controller_clock_ms(c);
    size_t count = 0, total = 0;
    const struct db_stream *const *streams = watch_streams(c->watch, &total);
    for (size_t i = 0; i < total && count < AT_ONCE_MAX; i++) {
        const Weir__StreamAttributes *a = watch_attributes(c->watch, streams[i]->id);
        if (a != NULL && stream_raise_is_misdated(a, wall_ms)) {
            ids[count++] = streams[i]->id;
        }
    }
    if (count == 0 || !expiry_clock_is_confirmed(c, wall_ms)) {
        return;
    }
    trace(TRACE_INFO, "retention", "%zu retentions were raised by a clock that was ahead", count);
    Weir__CmdExpireShards command = WEIR__CMD_EXPIRE_SHARDS__INIT;
    command.n_misdated_streams = count;
    command.misdated_streams = ids;
    command_of_ours(c, &COMMAND(EXPIRE_SHARDS, expire_shards, &command), (uint32_t)count);
}

static uint64_t tick(struct controller *c)
{
    clear_misdated_raises(c);
    expire(c);
    expire_outgrown(c);
    return controller_now(c) + EVERY_MS;
}

static uint64_t begin(struct controller *c)
{
    return controller_now(c) + EVERY_MS;
}

const struct duty expiry_duty = {.begin = begin, .tick = tick};
