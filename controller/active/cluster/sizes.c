/* What leaders say of their shards' sizes, and from that how large streams are. */
#include "base/metrics.h"
#include "base/minmax.h"
#include "base/stream_name.h"
#include "controller/active/cluster/internal.h"
#include "controller/core/lag/lag.h"

enum { FIRST_REPORT_S = 5, SWEEP_MS = 20 * 1000 };

struct sizes {
    struct lag *lag;
};

static struct lag *lag_of(const struct controller *c)
{
    const struct sizes *own = duty_state(c, DUTY_SIZES);
    return own->lag;
}

static void take_refusals(struct controller *c, const Weir__ShardSize *from)
{
    const uint64_t at_ms = controller_now(c) - min_u64(controller_now(c), from->refused_ms);
    lag_report_refusals(lag_of(c), from->shard,
                        (struct lag_refusal){.end = from->refused_offset, .at_ms = at_ms},
                        (struct lag_refusal){.end = from->refused_ordinal, .at_ms = at_ms});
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
                                        .written_ms = from->written_ms,
                                        .gaps = from->gaps,
                                        .gap_values = from->n_gaps,
                                        .local_start = from->local_start,
                                        .reported_ms = controller_now(c),
                                        .has_ordinals = from->has_ordinals,
                                        .first_ordinal = from->first_ordinal,
                                        .next_ordinal = from->next_ordinal,
                                        .removed_end = from->removed_end};
        if (row != NULL && row->leader.broker == broker) {
            status_ignore(lag_report(lag_of(c), &shard), "the next report follows soon");
            lag_report_arrivals(lag_of(c), from->shard, from->arrivals, from->n_arrivals);
            take_refusals(c, from);
            duties_shard_reported(c, row, from->bytes);
        }
    }
    for (size_t i = 0; i < in->n_refusals; i++) {
        take_refusals(c, in->refusals[i]);
    }
}

bool sizes_is_unreported(const struct controller *c, uint64_t shard)
{
    const struct db_shard *row = watch_shard(c->watch, shard);
    return row != NULL && row->phase != DB_SHARD_DELETED && lag_find(lag_of(c), shard) == NULL &&
           controller_clock_ms(c) / 1000 > row->created_s + FIRST_REPORT_S;
}

uint64_t sizes_behind(const struct controller *c, uint64_t shard, uint64_t offset, uint64_t *out_ms)
{
    const struct lag_shard *size = lag_find(lag_of(c), shard);
    uint64_t next = size != NULL && size->start > offset ? size->start : offset;
    uint64_t records = size == NULL ? 0 : lag_behind_records(size, next);
    *out_ms = records == 0 ? 0 : lag_behind_ms(lag_of(c), shard, next, controller_clock_ms(c));
    return records;
}

const struct lag *sizes_lag(const struct controller *c)
{
    return lag_of(c);
}

uint64_t sizes_log_start(const struct controller *c, uint64_t shard)
{
    const struct lag_shard *size = lag_find(lag_of(c), shard);
    return size != NULL ? size->start : 0;
}

bool sizes_next_offset(const struct controller *c, uint64_t shard,
                       const struct db_position *checkpoint, uint64_t *out)
{
    *out = checkpoint->type == DB_AT_OFFSET ? checkpoint->offset
           : checkpoint->type == DB_AT_TIMESTAMP
               ? lag_offset_at(lag_of(c), shard, checkpoint->timestamp_ms)
               : 0;
    return checkpoint->type != DB_SHARD_END && checkpoint->type != DB_LATEST;
}

/* ---- streams ---- */

struct stream_size sizes_sum(const struct controller *c, const struct db_stream *stream)
{
    struct stream_size size = {0};
    for (uint32_t i = 0; i < stream->shard_count; i++) {
        const struct lag_shard *shard = lag_find(lag_of(c), db_shard_id(stream->id, i));
        const struct db_shard *row = watch_shard(c->watch, db_shard_id(stream->id, i));
        size.is_unknown = size.is_unknown || sizes_is_unreported(c, db_shard_id(stream->id, i));
        if (shard != NULL && row != NULL && row->phase != DB_SHARD_DELETED) {
            size.bytes += shard->bytes;
            size.records += shard->records;
            size.upper_bounds += lag_is_upper_bound(shard, 0, false);
            size.written_ms = max_u64(size.written_ms, shard->records > 0 ? shard->written_ms : 0);
        }
    }
    return size;
}

bool sizes_of_stream(const struct controller *c, const struct db_stream *stream,
                     uint64_t *out_bytes)
{
    const struct stream_size size = sizes_sum(c, stream);
    *out_bytes = size.bytes;
    return !size.is_unknown;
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
        {"weir_stream_upper_bound_shards", "Shards whose count of records may be too high."},
    };
    size_t count = 0;
    const struct db_stream *const *streams = watch_streams(c->watch, &count);
    for (size_t f = 0; f < sizeof(families) / sizeof(*families); f++) {
        metrics_family(m, families[f].name, METRIC_GAUGE, families[f].help);
        for (size_t i = 0; c->active && i < count; i++) {
            struct stream_size size = sizes_sum(c, streams[i]);
            double value = f == 0   ? (double)size.bytes
                           : f == 1 ? (double)size.records
                           : f == 2 ? (double)size.written_ms / 1000
                           : f == 3 ? (double)streams[i]->retention_hours * 3600
                                    : (double)size.upper_bounds;
            if ((f == 3 || !size.is_unknown) && (f != 4 || value > 0) &&
                !stream_is_hidden(streams[i]->name)) {
                metrics_put(m, value, "stream", streams[i]->name, NULL);
            }
        }
    }
}

/* ---- the duty ---- */

static uint64_t next_sweep(struct controller *c)
{
    return controller_now(c) + SWEEP_MS;
}

/* The deletion of an archived stream can be undone, and then its sizes tell what is lost. */
static bool is_size_needed(uint64_t shard, void *context)
{
    const struct controller *c = context;
    const struct db_shard *row = watch_shard(c->watch, shard);
    return (row != NULL && row->phase != DB_SHARD_DELETED) ||
           db_deleted_exists(c->db, (uint32_t)(shard >> 32));
}

static uint64_t sweep(struct controller *c)
{
    lag_sweep(lag_of(c), is_size_needed, c);
    return next_sweep(c);
}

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

static void applied(struct controller *c, const struct db_changes *changes)
{
    for (size_t i = 0; i < changes->shards.count; i++) {
        if (!is_size_needed(changes->shards.id[i], c)) {
            lag_forget(lag_of(c), changes->shards.id[i]);
        }
    }
}

static void end(struct controller *c)
{
    lag_clear(lag_of(c));
}

const struct duty sizes_duty = {.state_bytes = sizeof(struct sizes),
                                .make = make,
                                .release = release,
                                .begin = next_sweep,
                                .tick = sweep,
                                .applied = applied,
                                .end = end,
                                .metrics = write_streams};
