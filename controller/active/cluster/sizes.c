/* What leaders say of their shards' sizes, and what follows from it: how large streams are, and how far
 * applications are behind. For metrics, SIZES and the history of lags. */
#include "controller/active/cluster/sizes.h"

#include <stdio.h>

#include "base/array.h"
#include "base/cleanup.h"
#include "base/idmap.h"
#include "base/metrics.h"
#include "base/minmax.h"
#include "base/stream_name.h"
#include "controller/active/archive/archive.h"
#include "controller/active/consumers/kafka_positions.h"
#include "controller/active/consumers/kcl.h"
#include "controller/active/consumers/leases.h"
#include "controller/active/consumers/trends.h"
#include "controller/active/health/flows.h"
#include "controller/context/rights.h"
#include "controller/core/lag/lag.h"

enum { LEASES_SHOWN_MAX = 1000 /* of an application */, FIRST_REPORT_S = 5 };

struct sizes {
    struct lag *lag;
    struct idmap trends; /* trends.c */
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
                                        .written_ms = from->written_ms,
                                        .gaps = from->gaps,
                                        .gap_values = from->n_gaps,
                                        .local_start = from->local_start,
                                        .reported_ms = controller_now(c),
                                        .has_ordinals = from->has_ordinals,
                                        .first_ordinal = from->first_ordinal,
                                        .next_ordinal = from->next_ordinal,
                                        .removed_end = from->removed_end,
                                        .refused_offset = from->refused_offset,
                                        .refused_ordinal = from->refused_ordinal,
                                        .refused_ms = from->refused_ms};
        if (row != NULL && row->leader.broker == broker) {
            status_ignore(lag_report(lag_of(c), &shard), "the next report follows soon");
            lag_report_arrivals(lag_of(c), from->shard, from->arrivals, from->n_arrivals);
            archive_disks_report(c, row, from->bytes);
        }
    }
}

/* No leader of the shard has reported to this controller. A new shard counts as empty until its
 * first report is due. */
static bool is_unreported(const struct controller *c, uint64_t shard)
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

uint64_t sizes_refused_ms(const struct controller *c, const struct lag_shard *size)
{
    return size->refused_ms + (controller_now(c) - size->reported_ms);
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

struct stream_size {
    uint64_t bytes, records, written_ms, upper_bounds;
    bool is_unknown;
};

static struct stream_size size_of(const struct controller *c, const struct db_stream *stream)
{
    struct stream_size size = {0};
    for (uint32_t i = 0; i < stream->shard_count; i++) {
        const struct lag_shard *shard = lag_find(lag_of(c), db_shard_id(stream->id, i));
        const struct db_shard *row = watch_shard(c->watch, db_shard_id(stream->id, i));
        size.is_unknown = size.is_unknown || is_unreported(c, db_shard_id(stream->id, i));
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
    const struct stream_size size = size_of(c, stream);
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
            struct stream_size size = size_of(c, streams[i]);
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

/* ---- applications ---- */

/* One metric family while it is written. */
struct lag_family {
    const struct controller *c;
    struct metrics *m;
    enum lag_figure { OF_RECORDS, OF_TIME, OF_UPPER_BOUNDS } figure;
    bool by_shard;
};

struct app_lag {
    const struct lag_family *family;
    const char *application;
    /* The label that keeps a KCL application apart from a native one of the same name. NULL for a
     * native one, where it ends the list of labels. */
    const char *kind_label;
    uint64_t now_ms, records, ms, leases, upper_bounds;
    bool is_unknown;
};

static void add_checkpoint(struct app_lag *app, uint64_t shard_id, struct db_position checkpoint)
{
    const struct lag_family *family = app->family;
    const struct controller *c = family->c;
    const struct lag_shard *shard = lag_find(lag_of(c), shard_id);
    const struct db_stream *stream = watch_stream(c->watch, (uint32_t)(shard_id >> 32));
    uint64_t offset = 0;
    if (!sizes_next_offset(c, shard_id, &checkpoint, &offset)) {
        return; /* finished, or nobody knows where it begins */
    }
    app->is_unknown = app->is_unknown || shard_id >> 32 == 0 || is_unreported(c, shard_id);
    if (shard == NULL || stream == NULL) {
        return;
    }
    uint64_t next = max_u64(offset, shard->start);
    uint64_t records = lag_behind_records(shard, next);
    uint64_t ms = records == 0 ? 0 : lag_behind_ms(lag_of(c), shard_id, next, app->now_ms);
    app->records += records;
    app->upper_bounds += lag_is_upper_bound(shard, next, checkpoint.type == DB_AT_TIMESTAMP);
    app->ms = ms > app->ms ? ms : app->ms;
    if (family->by_shard && app->leases++ < LEASES_SHOWN_MAX) {
        char id[32];
        (void)snprintf(id, sizeof(id), "shardId-%012u", (unsigned)shard_id);
        metrics_put(family->m, family->figure == OF_TIME ? (double)ms / 1000 : (double)records,
                    "application", app->application, "stream", stream->name, "shard", id,
                    app->kind_label, "kcl", NULL);
    }
}

/* A sum that lacks a shard is left out. */
static void write_sum(const struct app_lag *app)
{
    const struct lag_family *family = app->family;
    if (!family->by_shard && !app->is_unknown) {
        const double figures[] = {(double)app->records, (double)app->ms / 1000,
                                  (double)app->upper_bounds};
        metrics_put(family->m, figures[family->figure], "application", app->application,
                    app->kind_label, "kcl", NULL);
    }
}

static bool add_lease(const struct db_lease *lease, void *context)
{
    add_checkpoint(context, lease->shard, lease->checkpoint);
    return true;
}

static void write_native(const struct db_application *row, void *context)
{
    const struct lag_family *family = context;
    struct app_lag app = {
        .family = family, .application = row->name, .now_ms = controller_clock_ms(family->c)};
    if (!application_is_of_sql(row->name)) {
        db_lease_each(family->c->db, row->id, 0, INT64_MAX, add_lease, &app);
        write_sum(&app);
    }
}

static void write_kcl(const struct lag_family *family, const Weir__AppReply *described)
{
    struct app_lag app = {.family = family,
                          .application = described->applications[0]->name,
                          .kind_label = "kind",
                          .now_ms = controller_clock_ms(family->c)};
    for (size_t i = 0; i < described->n_leases; i++) {
        const Weir__LeaseInfo *lease = described->leases[i];
        add_checkpoint(&app, lease->shard, kcl_checkpoint(lease));
    }
    write_sum(&app);
}

static void write_applications(const struct controller *c, struct metrics *m)
{
    static const struct {
        const char *name, *help;
        enum lag_figure figure;
        bool by_shard;
    } families[] = {
        {"weir_application_behind_records", "Records that it has not checkpointed, of all shards.",
         OF_RECORDS, false},
        {"weir_application_behind_seconds",
         "For how long its oldest record that is not checkpointed has waited, at least.", OF_TIME,
         false},
        {"weir_lease_behind_records", "The same of each shard, of up to 1,000.", OF_RECORDS, true},
        {"weir_lease_behind_seconds", "The same of each shard, of up to 1,000.", OF_TIME, true},
        {"weir_application_upper_bound_shards",
         "Shards in which its lag in records is only an upper bound.", OF_UPPER_BOUNDS, false},
    };
    struct arena arena = {0};
    size_t kcl_count = 0;
    const Weir__AppReply *kcl = c->active ? kcl_describe_all(c, &arena, &kcl_count) : NULL;
    for (size_t f = 0; f < sizeof(families) / sizeof(*families); f++) {
        struct lag_family family = {c, m, families[f].figure, families[f].by_shard};
        metrics_family(m, families[f].name, METRIC_GAUGE, families[f].help);
        if (c->active) {
            db_application_each(c->db, write_native, &family);
        }
        for (size_t i = 0; i < kcl_count; i++) {
            write_kcl(&family, &kcl[i]);
        }
        if (c->active && family.figure != OF_UPPER_BOUNDS) {
            kafka_lags_write(c, m, family.figure == OF_TIME,
                             family.by_shard ? LEASES_SHOWN_MAX : 0);
        }
    }
    arena_release(&arena);
}

/* ---- the lag of each application in each of its streams ---- */

struct lags {
    const struct controller *c;
    struct arena arena;
    Weir__Sizes__Lag **rows; /* those of an application are adjacent, and share its name */
    size_t count, capacity;
    char *application;
    bool is_kcl;
};

static void lags_release(struct lags *lags)
{
    free((void *)lags->rows);
    arena_release(&lags->arena);
}

/* NULL: out of memory. */
static Weir__Sizes__Lag *lag_row(struct lags *lags, uint32_t stream)
{
    for (size_t i = lags->count; i > 0 && lags->rows[i - 1]->application == lags->application;
         i--) {
        if (lags->rows[i - 1]->stream == stream) {
            return lags->rows[i - 1];
        }
    }
    Weir__Sizes__Lag *row = arena_take(&lags->arena, sizeof(*row));
    if (lags->arena.failed || !ARRAY_ROOM(lags->rows, lags->count, lags->capacity)) {
        lags->arena.failed = true;
        return NULL;
    }
    weir__sizes__lag__init(row);
    row->application = lags->application;
    row->is_kcl = lags->is_kcl;
    row->stream = stream;
    row->known = true;
    lags->rows[lags->count++] = row;
    return row;
}

static void lags_add(struct lags *lags, uint64_t shard, struct db_position checkpoint)
{
    const struct lag_family sums = {.c = lags->c};
    struct app_lag one = {.family = &sums, .now_ms = controller_clock_ms(lags->c)};
    Weir__Sizes__Lag *row = lag_row(lags, (uint32_t)(shard >> 32));
    add_checkpoint(&one, shard, checkpoint);
    if (row != NULL) {
        row->known = row->known && !one.is_unknown;
        row->records += one.records;
        row->is_upper_bound |= one.upper_bounds > 0;
        row->ms = max_u64(row->ms, one.ms);
    }
}

static bool lags_add_lease(const struct db_lease *lease, void *context)
{
    lags_add(context, lease->shard, lease->checkpoint);
    return true;
}

static void lags_add_native(const struct db_application *row, void *context)
{
    struct lags *lags = context;
    if (application_is_of_sql(row->name)) {
        return;
    }
    lags->application =
        (char *)(uintptr_t)arena_copy(&lags->arena, bytes_of_string(row->name)).data;
    db_lease_each(lags->c->db, row->id, 0, INT64_MAX, lags_add_lease, lags);
}

/* Out of memory, the arena has failed. */
static void lags_gather(struct lags *lags)
{
    size_t count = 0;
    db_application_each(lags->c->db, lags_add_native, lags);
    const Weir__AppReply *kcl = kcl_describe_all(lags->c, &lags->arena, &count);
    lags->is_kcl = true;
    for (size_t i = 0; i < count; i++) {
        lags->application = kcl[i].applications[0]->name;
        for (size_t k = 0; k < kcl[i].n_leases; k++) {
            const Weir__LeaseInfo *lease = kcl[i].leases[k];
            lags_add(lags, lease->shard, kcl_checkpoint(lease));
        }
    }
}

static bool shows_stream(struct controller *c, const struct session_call *call, uint32_t id)
{
    const struct db_stream *stream = watch_stream(c->watch, id);
    return stream != NULL && rights_see(c, call, stream->name, watch_attributes(c->watch, id));
}

void handle_sizes(struct controller *c, struct session_call *call, Weir__Empty *in)
{
    (void)in;
    AUTO(lags_release) struct lags lags = {.c = c};
    Weir__Sizes reply = WEIR__SIZES__INIT;
    size_t count = 0;
    const struct db_stream *const *streams = watch_streams(c->watch, &count);
    Weir__Sizes__Stream *rows = arena_take(&lags.arena, (count + 1) * sizeof(*rows));
    reply.streams = arena_take(&lags.arena, (count + 1) * sizeof(Weir__Sizes__Stream *));
    lags_gather(&lags);
    if (lags.arena.failed) {
        reply_no_memory(call);
        return;
    }
    for (size_t i = 0; i < count; i++) {
        if (shows_stream(c, call, streams[i]->id)) {
            const struct stream_size size = size_of(c, streams[i]);
            weir__sizes__stream__init(&rows[i]);
            rows[i].stream = streams[i]->id;
            rows[i].known = !size.is_unknown;
            rows[i].bytes = size.bytes;
            rows[i].records = size.records;
            rows[i].is_upper_bound = size.upper_bounds > 0;
            rows[i].written_ms = size.written_ms;
            reply.streams[reply.n_streams++] = &rows[i];
        }
    }
    reply.lags = lags.rows;
    for (size_t i = 0; i < lags.count; i++) {
        if (shows_stream(c, call, lags.rows[i]->stream) &&
            rights_see_application(c, call, lags.rows[i]->application)) {
            reply.lags[reply.n_lags++] = lags.rows[i];
        }
    }
    reply_message(call, &reply.base);
}

void sizes_each_lag(const struct controller *c,
                    void (*visit)(const Weir__Sizes__Lag *lag, void *context), void *context)
{
    AUTO(lags_release) struct lags lags = {.c = c};
    lags_gather(&lags);
    for (size_t i = 0; !lags.arena.failed && i < lags.count; i++) {
        visit(lags.rows[i], context);
    }
}

void sizes_metrics(const struct controller *c, struct metrics *m)
{
    write_streams(c, m);
    write_applications(c, m);
    sizes_write_warnings(c, m);
}

/* ---- its history ---- */

enum { SAMPLE_MS = 20 * 1000, MINUTE_MS = 60 * 1000 };

struct idmap *sizes_trends(const struct controller *c)
{
    return &((struct sizes *)duty_state(c, DUTY_SIZES))->trends;
}

static uint64_t next_sample(struct controller *c)
{
    return controller_now(c) + SAMPLE_MS;
}

/* The deletion of an archived stream can be undone, and then its sizes tell what is lost. */
static bool is_size_needed(uint64_t shard, void *context)
{
    const struct controller *c = context;
    const struct db_shard *row = watch_shard(c->watch, shard);
    return (row != NULL && row->phase != DB_SHARD_DELETED) ||
           db_deleted_exists(c->db, (uint32_t)(shard >> 32));
}

static bool sample_kafka_group(Weir__KafkaPositions *positions, void *context)
{
    struct controller *c = context;
    const struct trend_point sum = {.minute = (uint32_t)(controller_clock_ms(c) / MINUTE_MS),
                                    .records = positions->records,
                                    .ms = positions->ms};
    if (positions->n_topics > 0) {
        trends_record(c, FLOW_KIND(KAFKA), positions->group->name,
                      positions->is_known ? &sum : NULL);
    }
    return true;
}

static uint64_t sample(struct controller *c)
{
    lag_sweep(lag_of(c), is_size_needed, c);
    AUTO(lags_release) struct lags lags = {.c = c};
    lags_gather(&lags);
    if (lags.arena.failed) {
        return next_sample(c);
    }
    for (size_t i = 0; i < lags.count;) {
        const Weir__Sizes__Lag *first = lags.rows[i];
        struct trend_point sum = {.minute = (uint32_t)(controller_clock_ms(c) / MINUTE_MS)};
        bool is_known = true;
        for (; i < lags.count && lags.rows[i]->application == first->application; i++) {
            is_known = is_known && lags.rows[i]->known;
            sum.records += lags.rows[i]->records;
            sum.is_upper_bound |= lags.rows[i]->is_upper_bound;
            sum.ms = max_u64(sum.ms, lags.rows[i]->ms);
        }
        trends_record(c, first->is_kcl ? FLOW_KIND(KCL) : FLOW_KIND(APP), first->application,
                      is_known ? &sum : NULL);
    }
    (void)kafka_positions_each(c, KAFKA_WATCHED, sample_kafka_group, c);
    trends_sweep(c);
    return next_sample(c);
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
    trends_sweep(c);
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
                                .begin = next_sample,
                                .tick = sample,
                                .applied = applied,
                                .end = end};
