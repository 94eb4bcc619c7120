/* How far fan-out consumers and moving replicas are behind. Only brokers know either. */
#include <math.h>

#include <weir/monitor.h>
#include <weir/moves.h>

#include "base/cleanup.h"
#include "base/minmax.h"
#include "client/admin/admin.h"
#include "client/handle/result.h"
#include "proto/schema/data.pb-c.h"
#include "proto/schema/history.pb-c.h"
#include "proto/schema/monitor.pb-c.h"

/* ---- enhanced fan-out ---- */

enum { MINUTE_MS = 60 * 1000, RECENT_MS = 15 * 1000, QUERIES_MAX = 500 /* of one GetHistory */ };

struct lag_request {
    struct broker_calls calls;
    size_t count; /* consumers, each with a query and a lag */
    Weir__HistoryQuery **queries;
    struct weir_fan_out_lag *lags;
};

void weir_fan_out_lags_free(struct weir_fan_out_lags *lags)
{
    result_free(lags);
}

/* False: out of memory. */
static bool list_consumers(struct lag_request *r, const struct route *route)
{
    struct arena *arena = r->calls.arena;
    const uint32_t minute = (uint32_t)((net_wall_ms() - RECENT_MS) / MINUTE_MS);
    size_t room = 1;
    for (uint32_t i = 0; i < route_stream_count(route); i++) {
        room += route_stream_at(route, i)->attributes->n_consumers;
    }
    Weir__HistoryQuery *queries = arena_take(arena, room * sizeof(*queries));
    r->queries = arena_take(arena, room * sizeof(Weir__HistoryQuery *));
    r->lags = arena_take(arena, room * sizeof(*r->lags));
    for (uint32_t i = 0; !arena->failed && i < route_stream_count(route); i++) {
        const struct route_stream *stream = route_stream_at(route, i);
        for (size_t k = 0; k < stream->attributes->n_consumers; k++, r->count++) {
            Weir__HistoryQuery *query = r->queries[r->count] = &queries[r->count];
            weir__history_query__init(query);
            query->metric = WEIR__TRAFFIC_METRIC__FAN_OUT_BEHIND;
            query->resource = stream->id;
            query->detail = stream->attributes->consumers[k]->created_s;
            query->period_minutes = 2;
            query->start_minute = minute;
            query->end_minute = minute + query->period_minutes;
            r->lags[r->count] =
                (struct weir_fan_out_lag){.stream = stream->id, .created_ms = query->detail * 1000};
        }
    }
    return !arena->failed;
}

static enum status prepare_lags(struct broker_calls *all, const struct cluster *cluster,
                                const struct route_stream *stream, struct error *error)
{
    struct lag_request *r = CONTAINER_OF(all, struct lag_request, calls);
    const struct route *route = cluster_metadata(cluster);
    (void)stream;
    bool is_listed = list_consumers(r, route);
    size_t batches = (r->count + QUERIES_MAX - 1) / QUERIES_MAX;
    Weir__GetHistory *bodies = arena_take(all->arena, (batches + 1) * sizeof(*bodies));
    if (!is_listed || bodies == NULL ||
        broker_calls_make(all, batches * route_broker_count(route)) != STATUS_OK) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    for (size_t i = 0; i < batches; i++) {
        weir__get_history__init(&bodies[i]);
        bodies[i].queries = &r->queries[i * QUERIES_MAX];
        bodies[i].n_queries = min_u64(QUERIES_MAX, r->count - i * QUERIES_MAX);
        for (uint32_t k = 0; k < route_broker_count(route); k++) {
            const struct route_broker *broker = route_broker_at(route, k);
            if (broker->port != 0) { /* else it was removed */
                all->calls[all->count++] =
                    (struct broker_call){.broker = broker->id, .body = &bodies[i].base};
            }
        }
    }
    return STATUS_OK;
}

/* False: the broker has not answered. */
static bool add_lags(const struct lag_request *r, const struct broker_call *call)
{
    const Weir__GetHistory *body = (const Weir__GetHistory *)call->body;
    const Weir__History *reply = call->reply;
    struct weir_fan_out_lag *lags = &r->lags[body->queries - r->queries];
    if (reply == NULL || reply->n_series != body->n_queries) {
        return false;
    }
    for (size_t i = 0; i < reply->n_series; i++) {
        if (reply->series[i]->n_max > 0) {
            lags[i].reading = true;
            lags[i].ms = max_u64(lags[i].ms, reply->series[i]->max[0]);
        }
    }
    return true;
}

enum weir_status weir_fan_out_lags_get(struct weir_client *client, uint32_t timeout_ms,
                                       struct weir_fan_out_lags **out, struct weir_error *error)
{
    struct weir_fan_out_lags *result = result_new(sizeof(*result));
    if (result == NULL) {
        return handle_error(error, STATUS_NO_MEMORY, "out of memory");
    }
    struct lag_request r = {.calls = {.prepare = prepare_lags,
                                      .method = RPC_HISTORY,
                                      .reply_type = &weir__history__descriptor,
                                      .arena = result_arena(result)}};
    enum weir_status status = broker_calls_run(client, &r.calls, timeout_ms, error);
    *result = (struct weir_fan_out_lags){.complete = true, .count = r.count, .lags = r.lags};
    for (size_t i = 0; i < r.calls.count; i++) {
        result->complete &= add_lags(&r, &r.calls.calls[i]);
    }
    return result_give(result, status, out, error);
}

/* ---- moves ---- */

struct move_request {
    struct broker_calls calls;
    Weir__ShardStatusRequest body;
};

static enum status prepare_moves(struct broker_calls *all, const struct cluster *cluster,
                                 const struct route_stream *stream, struct error *error)
{
    (void)stream;
    (void)error;
    return broker_calls_to_all(all, cluster,
                               &CONTAINER_OF(all, struct move_request, calls)->body.base);
}

static double share_copied(const struct broker_calls *all, const struct weir_move *move)
{
    const Weir__ShardStatus *leader = NULL, *copy = NULL;
    for (size_t i = 0; i < all->count; i++) {
        const Weir__ShardStatusReply *reply = all->calls[i].reply;
        for (size_t k = 0; reply != NULL && k < reply->n_shards; k++) {
            const Weir__ShardStatus *one = reply->shards[k];
            if (one->shard == move->shard) {
                leader = one->n_members > 0 ? one : leader;
                copy = all->calls[i].broker == move->to ? one : copy;
            }
        }
    }
    if (leader == NULL || copy == NULL) {
        return (double)NAN;
    }
    /* Of an archived stream only what is recent is copied, from where the copy was installed. */
    uint64_t start = max_u64(leader->log_start, max_u64(leader->local_start, copy->local_start));
    uint64_t end = max_u64(copy->durable_end, start);
    return end >= leader->commit ? 1 : (double)(end - start) / (double)(leader->commit - start);
}

enum weir_status weir_moves_progress(struct weir_client *client, const struct weir_move *moves,
                                     size_t count, uint32_t timeout_ms, double *out_shares,
                                     struct weir_error *error)
{
    AUTO(arena_release) struct arena arena = {0};
    struct move_request r = {.calls = {.prepare = prepare_moves,
                                       .method = RPC_SHARD_STATUS,
                                       .reply_type = &weir__shard_status_reply__descriptor,
                                       .arena = &arena},
                             .body = WEIR__SHARD_STATUS_REQUEST__INIT};
    if (count == 0) { /* an empty request would mean all shards */
        return WEIR_OK;
    }
    r.body.shards = arena_take(&arena, count * sizeof(*r.body.shards));
    if (r.body.shards == NULL) {
        return handle_error(error, STATUS_NO_MEMORY, "out of memory");
    }
    for (size_t i = 0; i < count; i++) {
        r.body.shards[r.body.n_shards++] = moves[i].shard;
    }
    enum weir_status status = broker_calls_run(client, &r.calls, timeout_ms, error);
    for (size_t i = 0; i < count; i++) {
        out_shares[i] = moves[i].joining ? 1 : share_copied(&r.calls, &moves[i]);
    }
    return status;
}
