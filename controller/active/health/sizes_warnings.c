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
#include "lib/delivery/spec/spec.h"
#include "lib/kafka_topic/settings.h"
#include "proto/schema/command_version.h"

/* ---- streams that grow without a bound ---- */

enum growth { GROWTH_BOUNDED, GROWTH_UNCOMPACTED, GROWTH_UNBOUNDED };

/* The disks keep only the newest records of a stream that was archived by name. */
static enum growth growth_of(const struct controller *c, const struct db_stream *stream)
{
    const Weir__StreamAttributes *a = watch_attributes(c->watch, stream->id);
    if (stream->state == DB_STREAM_DELETING || stream_is_internal(stream->name)) {
        return GROWTH_BOUNDED;
    }
    if (a->kafka != NULL && a->kafka->compacts) {
        return GROWTH_BOUNDED;
    }
    if (kafka_compaction_is_withheld(a->kafka)) {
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
                   "Size of a compact Kafka topic of an earlier release, which is not compacted.");
    write_growing(c, m, GROWTH_UNCOMPACTED);
    metrics_family(m, "weir_compaction_available", METRIC_GAUGE,
                   "1: the upgrade is finished, so such topics can be compacted.");
    if (c->active) {
        metrics_put(m, watch_settings(c->watch)->command_version >= COMMAND_VERSION_9, NULL);
    }
    metrics_family(m, "weir_stream_unbounded_bytes", METRIC_GAUGE,
                   "Size of any other stream whose disks keep every record for ever.");
    write_growing(c, m, GROWTH_UNBOUNDED);
}

/* ---- the lags that are nearest to their streams' retention ---- */

struct stream_lag {
    const char *application, *kind, *stream; /* `kind` is NULL for a native application */
    uint64_t ms;
    double share; /* of the retention, in ms for each hour */
    bool may_miss_tombstones;
};

struct stream_lags {
    const struct controller *c;
    struct arena names;
    struct stream_lag *at;
    size_t count, capacity;
};

/* Compaction waits for deliveries. Every reader lags for moments. */
static bool may_miss_tombstones(const struct controller *c, const char *application,
                                uint32_t stream, uint64_t ms)
{
    enum { LAG_MIN_MS = 30 * 1000 };
    const Weir__KafkaTopic *topic = watch_attributes(c->watch, stream)->kafka;
    return topic != NULL && topic->compacts && topic->n_closed == 0 &&
           ms > max_u64(kafka_compaction_of(topic).delete_retention_ms, LAG_MIN_MS) &&
           strncmp(application, SPEC_APPLICATION, strlen(SPEC_APPLICATION)) != 0;
}

static void stream_lags_add(struct stream_lags *all, const char *application, const char *kind,
                            uint32_t id, uint64_t ms)
{
    const struct db_stream *stream = watch_stream(all->c->watch, id);
    if (stream == NULL || ms == 0 || stream_is_hidden(stream->name)) {
        return;
    }
    const char *name = (const char *)arena_copy(&all->names, bytes_of_string(application)).data;
    if (name != NULL && ARRAY_ROOM(all->at, all->count, all->capacity)) {
        all->at[all->count++] =
            (struct stream_lag){name,
                                kind,
                                stream->name,
                                ms,
                                (double)ms / (double)max_u64(stream->retention_hours, 1),
                                may_miss_tombstones(all->c, name, id, ms)};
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

static void stream_lags_put(const struct stream_lags *all, struct metrics *m, bool of_tombstones)
{
    for (size_t i = 0; i < all->count; i++) {
        const struct stream_lag *one = &all->at[i];
        if (one->may_miss_tombstones || !of_tombstones) {
            metrics_put(m, (double)one->ms / 1000, "application", one->application, "stream",
                        one->stream, one->kind == NULL ? NULL : "kind", one->kind, NULL);
        }
    }
}

static void write_stream_lags(const struct controller *c, struct metrics *m)
{
    struct stream_lags all = {.c = c};
    if (c->active) {
        lags_each(c, stream_lags_add_application, &all);
        (void)kafka_positions_each(c, KAFKA_WATCHED, stream_lags_add_group, &all);
    }
    if (all.count > 0) {
        qsort(all.at, all.count, sizeof(*all.at), compare_stream_lags);
    }
    metrics_family(m, "weir_application_stream_behind_seconds", METRIC_GAUGE,
                   "Its lag in each stream in which it is behind; the nearest to expiry first.");
    stream_lags_put(&all, m, false);
    metrics_family(m, "weir_application_past_tombstones_seconds", METRIC_GAUGE,
                   "The same where that exceeds a compacted topic's delete.retention.ms.");
    stream_lags_put(&all, m, true);
    free(all.at);
    arena_release(&all.names);
}

void sizes_write_warnings(const struct controller *c, struct metrics *m)
{
    write_growth(c, m);
    write_stream_lags(c, m);
}
