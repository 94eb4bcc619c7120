/* SITE_LOST: compares the logs of a replaced cluster with where its successor has resumed them
 * (docs/internals/archive.md, A43). */
#include "base/array.h"
#include "base/cleanup.h"
#include "base/stream_name.h"
#include "controller/active/cluster/cluster.h"
#include "controller/active/queues/queues.h"
#include "controller/active/site/internal.h"
#include "controller/core/lag/lag.h"
#include "proto/schema/archive_rules.h"

enum {
    LOST_QUEUES_MAX = 1000, /* that one request reads */
    LOST_SETTLE_MS =
        1000, /* until the fence has reached the brokers, and their last puts are committed */
    LOST_PATIENCE_MS = 12000, /* with leaders that have not reported since */
};

/* NULL: its leader has not reported since the fence was raised. */
static const struct lag_shard *lost_final_size(const struct controller *c, uint64_t shard)
{
    const struct lag_shard *size = lag_find(sizes_lag(c), shard);
    return size != NULL && size->reported_ms >= site_fenced_ms(c) + LOST_SETTLE_MS ? size : NULL;
}

static bool lost_awaits_reports(const struct controller *c)
{
    size_t count = 0;
    const struct db_shard *const *shards = watch_shards(c->watch, &count);
    for (size_t i = 0; i < count && controller_now(c) < site_fenced_ms(c) + LOST_PATIENCE_MS; i++) {
        if (shards[i]->phase != DB_SHARD_DELETED && lost_final_size(c, shards[i]->id) == NULL) {
            return true;
        }
    }
    return false;
}

/* False: the successor has all of its records. */
static bool lost_count_shard(const struct controller *c, uint64_t shard, Weir__SiteLost__Shard *out)
{
    const struct db_shard *row = watch_shard(c->watch, shard);
    weir__site_lost__shard__init(out);
    if (row == NULL || row->phase == DB_SHARD_DELETED) {
        return false;
    }
    const Weir__StreamAttributes *a = watch_attributes(c->watch, (uint32_t)(shard >> 32));
    const struct lag_shard *size = lost_final_size(c, shard);
    ARRAY_SEARCH(size_t, at, a->n_resumed, a->resumed[at]->shard < shard);
    uint64_t end = at < a->n_resumed && a->resumed[at]->shard == shard ? a->resumed[at]->end : 0;
    out->number = (uint32_t)shard;
    out->created_s = row->created_s;
    out->records = UINT64_MAX;
    out->offset = end;
    if (size != NULL) {
        /* The successor also resumes beyond the last record if a SEAL or a new leader's batch follows
         * that record. Then it lacks nothing. */
        bool began_empty = end > size->end && end % (UINT64_C(1) << ARCHIVE_EMPTY_SHIFT) == 0;
        out->offset = began_empty ? 0 : end;
        out->records = lag_behind_records(size, out->offset);
        out->is_upper_bound = lag_is_upper_bound(size, out->offset, false);
    }
    return out->records > 0;
}

/* NULL: the successor has all of its records, or the arena has failed. */
static Weir__SiteLost__Stream *lost_count_stream(const struct controller *c,
                                                 const struct db_stream *stream,
                                                 struct arena *arena)
{
    Weir__SiteLost__Stream *out = arena_take(arena, sizeof(*out));
    Weir__SiteLost__Shard *shards = arena_take(arena, (stream->shard_count + 1) * sizeof(*shards));
    void *list = arena_take(arena, (stream->shard_count + 1) * sizeof(Weir__SiteLost__Shard *));
    if (arena->failed) {
        return NULL;
    }
    weir__site_lost__stream__init(out);
    out->name = (char *)(uintptr_t)stream->name;
    out->shards = list;
    for (uint32_t number = 0; number < stream->shard_count; number++) {
        if (lost_count_shard(c, db_shard_id(stream->id, number), &shards[number])) {
            out->shards[out->n_shards++] = &shards[number];
        }
    }
    return out->n_shards > 0 ? out : NULL;
}

/* NULL: the successor has all of its ledgers' records, or the arena has failed. */
static Weir__SiteLost__Queue *lost_describe_queue(const struct controller *c,
                                                  const Weir__QueueRow *row, struct arena *arena)
{
    size_t count = 1;
    for (size_t i = 0; i < row->n_layouts; i++) {
        count += row->layouts[i]->n_parts;
    }
    Weir__SiteLost__Queue *out = arena_take(arena, sizeof(*out));
    Weir__SiteLost__Part *parts = arena_take(arena, count * sizeof(*parts));
    void *list = arena_take(arena, count * sizeof(Weir__SiteLost__Part *));
    if (arena->failed) {
        return NULL;
    }
    weir__site_lost__queue__init(out);
    out->name = row->name;
    out->entrance = row->topic != 0 ? row->id : 0;
    out->parts = list;
    for (size_t i = 0; i < row->n_layouts; i++) {
        for (size_t k = 0; k < row->layouts[i]->n_parts; k++) {
            Weir__SiteLost__Shard ledger;
            if (lost_count_shard(c, row->layouts[i]->parts[k]->ledger, &ledger)) {
                Weir__SiteLost__Part *part = &parts[out->n_parts];
                weir__site_lost__part__init(part);
                part->id = row->layouts[i]->parts[k]->id;
                part->offset = ledger.offset;
                out->parts[out->n_parts++] = part;
            }
        }
    }
    return out->n_parts > 0 ? out : NULL;
}

/* A queue over a stream has no messages of its own. */
static void lost_add_queues(const struct controller *c, const char *after, struct arena *arena,
                            Weir__SiteLost *out)
{
    out->queues = arena_take(arena, LOST_QUEUES_MAX * sizeof(Weir__SiteLost__Queue *));
    db_reads_begin(c->db);
    const Weir__QueueRow *row = db_queue_next(c->db, "", after, arena);
    for (size_t read = 1; row != NULL && !arena->failed; read++) {
        Weir__SiteLost__Queue *queue =
            row->kind == WEIR__QUEUE_ROW__KIND__STREAM ? NULL : lost_describe_queue(c, row, arena);
        if (queue != NULL) {
            out->queues[out->n_queues++] = queue;
        }
        if (read == LOST_QUEUES_MAX) {
            out->next = row->name;
            break;
        }
        row = db_queue_next(c->db, "", row->name, arena);
    }
    db_reads_end(c->db);
}

void handle_site_lost(struct controller *c, struct session_call *call, Weir__GetSiteLost *in)
{
    if (!site_is_replaced(watch_settings(c->watch))) {
        session_reply_error(call, STATUS_INVALID, NULL,
                            "this cluster has not been replaced: run the command at the old site, "
                            "with a weir-archivist that reaches the store");
        return;
    }
    if (watch_settings(c->watch)->site->lacks_ends) {
        session_reply_error(call, STATUS_UNAVAILABLE, NULL,
                            "the new primary has not told yet what it has restored");
        return;
    }
    if (lost_awaits_reports(c)) {
        session_reply_error(call, STATUS_UNAVAILABLE, NULL,
                            "the brokers have not yet reported where their logs end");
        return;
    }
    AUTO(arena_release) struct arena arena = {0};
    size_t count = 0;
    const struct db_stream *const *streams = watch_streams(c->watch, &count);
    Weir__SiteLost reply = WEIR__SITE_LOST__INIT;
    reply.streams = arena_take(&arena, (count + 1) * sizeof(Weir__SiteLost__Stream *));
    for (size_t i = 0; i < count && in->after[0] == '\0' && !arena.failed; i++) {
        Weir__SiteLost__Stream *stream =
            stream_is_ledger(streams[i]->name) ? NULL : lost_count_stream(c, streams[i], &arena);
        if (stream != NULL) {
            reply.streams[reply.n_streams++] = stream;
        }
    }
    lost_add_queues(c, in->after, &arena, &reply);
    if (arena.failed) {
        reply_no_memory(call);
    } else {
        queues_reply(c, call, &reply.base);
    }
}
