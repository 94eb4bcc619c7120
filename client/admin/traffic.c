/* The present figures of all streams: traffic from brokers, sizes and lag from the controller. */
#include <weir/monitor.h>

#include "base/minmax.h"
#include "client/admin/admin.h"
#include "client/handle/result.h"
#include "proto/schema/in_arena.h"
#include "proto/schema/monitor.pb-c.h"

void weir_traffic_free(struct weir_traffic *traffic)
{
    result_free(traffic);
}

struct asking {
    struct broker_calls calls;
    Weir__GetTraffic body;
};

static enum status prepare(struct broker_calls *all, const struct cluster *cluster,
                           const struct route_stream *stream, struct error *error)
{
    (void)error;
    struct asking *a = CONTAINER_OF(all, struct asking, calls);
    a->body.stream = stream == NULL ? 0 : stream->id;
    return broker_calls_to_all(all, cluster, &a->body.base);
}

static int by_id(const void *left, const void *right)
{
    const Weir__Counters__Row *const *a = left, *const *b = right;
    return ((*a)->id > (*b)->id) - ((*a)->id < (*b)->id);
}

/* A broker sends a row for each of its groups. */
static void take_rows(Weir__Counters *reply, struct arena *arena, struct weir_broker_traffic *out)
{
    struct weir_traffic_row *rows = arena_take(arena, (reply->n_rows + 1) * sizeof(*rows));
    if (reply->n_rows > 1) {
        qsort((void *)reply->rows, reply->n_rows, sizeof(Weir__Counters__Row *), by_id);
    }
    for (size_t i = 0; rows != NULL && i < reply->n_rows; i++) {
        const Weir__Counters__Row *from = reply->rows[i];
        if (i == 0 || from->id != reply->rows[i - 1]->id) {
            rows[out->count++].id = from->id;
        }
        struct weir_counters *to = &rows[out->count - 1].counters;
        to->in_bytes += from->in_bytes;
        to->in_records += from->in_records;
        to->out_bytes += from->out_bytes;
        to->out_records += from->out_records;
        to->throttled_records += from->throttled_records;
        to->throttled_reads += from->throttled_reads;
        to->iterator_age_ms = max_u64(to->iterator_age_ms, from->iterator_age_ms);
    }
    out->rows = rows;
    out->answered = true;
    out->boot = reply->boot;
    out->steady_ms = reply->steady_ms;
}

enum weir_status weir_traffic_get(struct weir_client *client, const char *stream,
                                  uint32_t timeout_ms, struct weir_traffic **out,
                                  struct weir_error *error)
{
    struct weir_traffic *result = result_new(sizeof(*result));
    if (result == NULL) {
        return handle_error(error, STATUS_NO_MEMORY, "out of memory");
    }
    struct arena *arena = result_arena(result);
    struct asking a = {{.stream = stream,
                        .prepare = prepare,
                        .method = RPC_TRAFFIC,
                        .reply_type = &weir__counters__descriptor,
                        .arena = arena},
                       WEIR__GET_TRAFFIC__INIT};
    enum weir_status status = broker_calls_run(client, &a.calls, timeout_ms, error);
    struct weir_broker_traffic *brokers = arena_take(arena, (a.calls.count + 1) * sizeof(*brokers));
    for (size_t i = 0; brokers != NULL && i < a.calls.count; i++) {
        Weir__Counters *reply = a.calls.calls[i].reply;
        brokers[i].broker = a.calls.calls[i].broker;
        if (reply != NULL) {
            take_rows(reply, arena, &brokers[i]);
            result->write_bytes_limit = reply->write_bytes_limit;
            result->write_records_limit = reply->write_records_limit;
            result->read_bytes_limit = reply->read_bytes_limit;
        }
    }
    result->brokers = brokers;
    result->count = a.calls.count;
    return result_give(result, status, out, error);
}

/* ---- sizes and lag ---- */

struct whole_sizes {
    struct weir_sizes sizes;
    const Weir__Sizes *reply;
};

void weir_sizes_free(struct weir_sizes *sizes)
{
    result_free(sizes);
}

bool weir_sizes_stream_is_upper_bound(const struct weir_sizes *sizes, size_t index)
{
    const Weir__Sizes *reply = ((const struct whole_sizes *)sizes)->reply;
    return index < reply->n_streams && reply->streams[index]->is_upper_bound;
}

bool weir_sizes_lag_is_upper_bound(const struct weir_sizes *sizes, size_t index)
{
    const Weir__Sizes *reply = ((const struct whole_sizes *)sizes)->reply;
    return index < reply->n_lags && reply->lags[index]->is_upper_bound;
}

static void take_sizes(const Weir__Sizes *reply, struct arena *arena, struct weir_sizes *out)
{
    struct weir_stream_size *streams = in_arena_take(arena, reply->n_streams * sizeof(*streams));
    struct weir_lag *lags = in_arena_take(arena, reply->n_lags * sizeof(*lags));
    for (size_t i = 0; streams != NULL && i < reply->n_streams; i++) {
        const Weir__Sizes__Stream *s = reply->streams[i];
        streams[i] =
            (struct weir_stream_size){s->stream, s->known, s->bytes, s->records, s->written_ms};
    }
    for (size_t i = 0; lags != NULL && i < reply->n_lags; i++) {
        const Weir__Sizes__Lag *l = reply->lags[i];
        lags[i] =
            (struct weir_lag){l->application, l->is_kcl, l->stream, l->known, l->records, l->ms};
    }
    *out = (struct weir_sizes){reply->n_streams, reply->n_lags, streams, lags};
}

enum weir_status weir_sizes_get(struct weir_client *client, uint32_t timeout_ms,
                                struct weir_sizes **out, struct weir_error *error)
{
    struct weir_sizes *result = result_new(sizeof(struct whole_sizes));
    if (result == NULL) {
        return handle_error(error, STATUS_NO_MEMORY, "out of memory");
    }
    Weir__Empty body = WEIR__EMPTY__INIT;
    struct admin_read read = {RPC_SIZES, &body.base, &weir__sizes__descriptor, result_arena(result),
                              NULL};
    enum weir_status status = admin_read(client, &read, timeout_ms, error);
    if (status == WEIR_OK) {
        ((struct whole_sizes *)result)->reply = read.reply;
        take_sizes(read.reply, read.arena, result);
    }
    return result_give(result, status, out, error);
}
