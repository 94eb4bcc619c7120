/* The metrics from which health and the alerts warn of growing streams and expiring records. A family
 * has only so much room, so these begin with the samples that need a warning. */
#include <stdlib.h>

#include "base/array.h"
#include "base/metrics.h"
#include "base/minmax.h"
#include "base/stream_name.h"
#include "controller/active/cluster/cluster.h"
#include "controller/active/consumers/consumers.h"
#include "controller/active/health/flows.h"
#include "controller/active/health/health.h"
#include "lib/archive/row.h"

/* ---- streams that grow without a bound ---- */

enum growth { GROWTH_BOUNDED, GROWTH_UNCOMPACTED, GROWTH_UNBOUNDED };

/* The disks keep only the newest records of a stream that was archived by name. */
static enum growth growth_of(const struct controller *c, const struct db_stream *stream)
{
    const Weir__StreamAttributes *a = watch_attributes(c->watch, stream->id);
    if (stream->state == DB_STREAM_DELETING || stream_is_internal(stream->name)) {
        return GROWTH_BOUNDED;
    }
    if (a->kafka != NULL && a->kafka->keeps_all) {
        return GROWTH_UNCOMPACTED;
    }
    return stream->retention_hours >= ARCHIVE_RETENTION_FOREVER && a->retention_mib == 0 &&
                   (a->archive_local_s == 0 || a->archive_is_implied)
               ? GROWTH_UNBOUNDED
               : GROWTH_BOUNDED;
}

static void write_growing(const struct controller *c, struct metrics *m, enum growth growth)
{
    size_t count = 0;
    const struct db_stream *const *streams = watch_streams(c->watch, &count);
    for (int pass = 0; c->active && pass < 2; pass++) {
        for (size_t i = 0; i < count; i++) {
            if (growth_of(c, streams[i]) != growth) {
                continue;
            }
            uint64_t bytes = 0;
            (void)sizes_of_stream(c, streams[i], &bytes);
            if ((bytes >= FLOW_LARGE_STREAM_BYTES) == (pass == 0)) {
                metrics_put(m, (double)bytes, "stream", streams[i]->name, NULL);
            }
        }
    }
}

static void write_growth(const struct controller *c, struct metrics *m)
{
    metrics_family(m, "weir_stream_uncompacted_bytes", METRIC_GAUGE,
                   "Size of a Kafka topic with cleanup.policy=compact, which keeps every record.");
    write_growing(c, m, GROWTH_UNCOMPACTED);
    metrics_family(m, "weir_stream_unbounded_bytes", METRIC_GAUGE,
                   "Size of any other stream whose disks keep every record for ever.");
    write_growing(c, m, GROWTH_UNBOUNDED);
}

/* ---- the lags that are nearest to their streams' retention ---- */

struct stream_lag {
    const char *application, *kind, *stream; /* `kind` is NULL for a native application */
    uint64_t ms;
    double share; /* of the retention, in ms for each hour */
};

struct stream_lags {
    const struct controller *c;
    struct arena names;
    struct stream_lag *at;
    size_t count, capacity;
};

static void stream_lags_add(struct stream_lags *all, const char *application, const char *kind,
                            uint32_t id, uint64_t ms)
{
    const struct db_stream *stream = watch_stream(all->c->watch, id);
    if (stream == NULL || ms == 0 || stream_is_hidden(stream->name)) {
        return;
    }
    const char *name = (const char *)arena_copy(&all->names, bytes_of_string(application)).data;
    if (name != NULL && ARRAY_ROOM(all->at, all->count, all->capacity)) {
        all->at[all->count++] = (struct stream_lag){
            name, kind, stream->name, ms, (double)ms / (double)max_u64(stream->retention_hours, 1)};
    }
}

static void stream_lags_add_application(const Weir__Sizes__Lag *lag, void *context)
{
    stream_lags_add(context, lag->application, lag->is_kcl ? "kcl" : NULL, lag->stream, lag->ms);
}

static bool stream_lags_add_group(Weir__KafkaPositions *positions, void *context)
{
    struct stream_lags *all = context;
    for (size_t t = 0; t < positions->n_topics; t++) {
        const Weir__KafkaPositions__Topic *topic = positions->topics[t];
        uint64_t ms = 0; /* also of partitions without an offset or an owner */
        for (size_t p = 0; p < topic->n_partitions; p++) {
            ms = max_u64(ms, topic->partitions[p]->ms);
        }
        stream_lags_add(all, positions->group->name, "kafka", topic->stream_id, ms);
    }
    return true;
}

static int compare_stream_lags(const void *left, const void *right)
{
    const struct stream_lag *a = left, *b = right;
    return (a->share < b->share) - (a->share > b->share);
}

static void write_stream_lags(const struct controller *c, struct metrics *m)
{
    struct stream_lags all = {.c = c};
    metrics_family(m, "weir_application_stream_behind_seconds", METRIC_GAUGE,
                   "Its lag in each stream in which it is behind; the nearest to expiry first.");
    if (!c->active) {
        return;
    }
    lags_each(c, stream_lags_add_application, &all);
    (void)kafka_positions_each(c, KAFKA_WATCHED, stream_lags_add_group, &all);
    if (all.count > 0) {
        qsort(all.at, all.count, sizeof(*all.at), compare_stream_lags);
    }
    for (size_t i = 0; i < all.count; i++) {
        const struct stream_lag *one = &all.at[i];
        metrics_put(m, (double)one->ms / 1000, "application", one->application, "stream",
                    one->stream, one->kind == NULL ? NULL : "kind", one->kind, NULL);
    }
    free(all.at);
    arena_release(&all.names);
}

void sizes_write_warnings(const struct controller *c, struct metrics *m)
{
    write_growth(c, m);
    write_stream_lags(c, m);
}
