/* What leaders say of their shards' sizes, and what follows from it: how large streams are, and how far
 * applications are behind. For metrics. */
#include <stdio.h>

#include "base/metrics.h"
#include "controller/active/duty.h"
#include "controller/lag/lag.h"

enum { LEASES_SHOWN_MAX = 1000 /* of an application */ };

struct sizes {
    struct lag *lag;
};

static struct lag *lag_of(const struct controller *c)
{
    const struct sizes *own = duty_state(c, DUTY_SIZES);
    return own->lag;
}

void sizes_report(struct controller *c, uint32_t broker, const Weir__BrokerLoad *in)
{
    for (size_t i = 0; i < in->n_sizes; i++) {
        const Weir__ShardSize *from = in->sizes[i];
        const struct db_shard *row = watch_shard(c->watch, from->shard);
        const struct lag_shard shard = {.shard = from->shard,
                                        .start = from->start,
                                        .end = from->end,
                                        .records = from->records,
                                        .bytes = from->bytes,
                                        .written_ms = from->written_ms};
        if (row != NULL && row->leader.broker == broker) {
            status_ignore(lag_report(lag_of(c), &shard), "the next report follows soon");
        }
    }
}

/* ---- streams ---- */

struct stream_size {
    uint64_t bytes, records, written_ms;
};

static struct stream_size size_of(const struct controller *c, const struct db_stream *stream)
{
    struct stream_size size = {0};
    for (uint32_t i = 0; i < stream->shard_count; i++) {
        const struct lag_shard *shard = lag_find(lag_of(c), db_shard_id(stream->id, i));
        const struct db_shard *row = watch_shard(c->watch, db_shard_id(stream->id, i));
        if (shard != NULL && row != NULL && row->phase != DB_SHARD_DELETED) {
            size.bytes += shard->bytes;
            size.records += shard->records;
            if (shard->records > 0 && shard->written_ms > size.written_ms) {
                size.written_ms = shard->written_ms;
            }
        }
    }
    return size;
}

static void write_streams(const struct controller *c, struct metrics *m)
{
    static const struct {
        const char *name, *help;
    } families[] = {
        {"weir_stream_bytes", "What a stream takes on one disk: of each record there are three."},
        {"weir_stream_records", "How many records a stream has."},
        {"weir_stream_written_seconds",
         "When its newest record arrived, in Unix seconds; 0: it has none."},
        {"weir_stream_retention_seconds", "For how long it keeps its records."},
    };
    size_t count = 0;
    const struct db_stream *streams = watch_streams(c->watch, &count);
    for (size_t f = 0; f < 4; f++) {
        metrics_family(m, families[f].name, METRIC_GAUGE, families[f].help);
        for (size_t i = 0; c->active && i < count; i++) {
            struct stream_size size = size_of(c, &streams[i]);
            double value = f == 0   ? (double)size.bytes
                           : f == 1 ? (double)size.records
                           : f == 2 ? (double)size.written_ms / 1000
                                    : (double)streams[i].retention_hours * 3600;
            metrics_put(m, value, "stream", streams[i].name, NULL);
        }
    }
}

/* ---- applications ---- */

struct app_lag {
    const struct controller *c;
    struct metrics *m;
    const char *application;
    uint64_t now_ms, records, ms, leases;
    bool of_time; /* which of both is written */
};

static bool add_lease(const struct db_lease *lease, void *context)
{
    struct app_lag *app = context;
    const struct lag_shard *shard = lag_find(lag_of(app->c), lease->shard);
    const struct db_stream *stream = watch_stream(app->c->watch, (uint32_t)(lease->shard >> 32));
    if (shard == NULL || stream == NULL || lease->checkpoint.type == DB_SHARD_END ||
        lease->checkpoint.type == DB_LATEST || lease->checkpoint.type == DB_AT_TIMESTAMP) {
        return true; /* finished, or nobody knows where it begins */
    }
    uint64_t next = lease->checkpoint.type == DB_AT_OFFSET ? lease->checkpoint.offset : 0;
    next = next < shard->start ? shard->start : next;
    uint64_t records = shard->end > next ? shard->end - next : 0;
    uint64_t ms = lag_behind_ms(lag_of(app->c), lease->shard, next, app->now_ms);
    app->records += records;
    app->ms = ms > app->ms ? ms : app->ms;
    if (app->m != NULL && app->leases++ < LEASES_SHOWN_MAX) {
        char id[32];
        (void)snprintf(id, sizeof(id), "shardId-%012u", (unsigned)lease->shard);
        metrics_put(app->m, app->of_time ? (double)ms / 1000 : (double)records, "application",
                    app->application, "stream", stream->name, "shard", id, NULL);
    }
    return true;
}

struct apps_lag {
    const struct controller *c;
    struct metrics *m;
    bool of_time, by_shard;
};

static void add_application(const struct db_application *row, void *context)
{
    const struct apps_lag *all = context;
    struct app_lag app = {.c = all->c,
                          .m = all->by_shard ? all->m : NULL,
                          .application = row->name,
                          .now_ms = controller_clock_ms(all->c),
                          .of_time = all->of_time};
    db_lease_each(all->c->db, row->id, 0, INT64_MAX, add_lease, &app);
    if (!all->by_shard) {
        metrics_put(all->m, all->of_time ? (double)app.ms / 1000 : (double)app.records,
                    "application", row->name, NULL);
    }
}

static void write_applications(const struct controller *c, struct metrics *m)
{
    static const struct {
        const char *name, *help;
        bool of_time, by_shard;
    } families[] = {
        {"weir_application_behind_records", "Records that it has not checkpointed, of all shards.",
         false, false},
        {"weir_application_behind_seconds",
         "For how long its oldest record that is not checkpointed has waited, at least.", true,
         false},
        {"weir_lease_behind_records", "The same of each shard, of up to 1,000.", false, true},
        {"weir_lease_behind_seconds", "The same of each shard, of up to 1,000.", true, true},
    };
    for (size_t f = 0; f < 4; f++) {
        struct apps_lag all = {c, m, families[f].of_time, families[f].by_shard};
        metrics_family(m, families[f].name, METRIC_GAUGE, families[f].help);
        if (c->active) {
            db_application_each(c->db, add_application, &all);
        }
    }
}

void sizes_metrics(const struct controller *c, struct metrics *m)
{
    write_streams(c, m);
    write_applications(c, m);
}

/* ---- life ---- */

static bool make(struct controller *c)
{
    struct sizes *own = duty_state(c, DUTY_SIZES);
    own->lag = lag_new();
    return own->lag != NULL;
}

static void release(struct controller *c)
{
    lag_free(lag_of(c));
}

static void end(struct controller *c)
{
    lag_clear(lag_of(c));
}

const struct duty sizes_duty = {.state_bytes = sizeof(struct sizes),
                                .make = make,
                                .release = release,
                                .end = end};
