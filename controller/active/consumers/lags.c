/* How far applications are behind, by their checkpoints and the sizes of shards. For metrics, and
 * for SIZES, which has the streams' sizes too. */
#include "controller/active/consumers/lags.h"

#include <stdio.h>

#include "base/array.h"
#include "base/cleanup.h"
#include "base/metrics.h"
#include "base/minmax.h"
#include "controller/active/cluster/cluster.h"
#include "controller/active/consumers/kafka_positions.h"
#include "controller/active/consumers/kcl.h"
#include "controller/active/consumers/leases.h"
#include "controller/context/rights.h"

enum { LEASES_SHOWN_MAX = 1000 /* of an application */ };

/* ---- metrics ---- */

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
    const struct lag_shard *shard = lag_find(sizes_lag(c), shard_id);
    const struct db_stream *stream = watch_stream(c->watch, (uint32_t)(shard_id >> 32));
    uint64_t offset = 0;
    if (!sizes_next_offset(c, shard_id, &checkpoint, &offset)) {
        return; /* finished, or nobody knows where it begins */
    }
    app->is_unknown = app->is_unknown || shard_id >> 32 == 0 || sizes_is_unreported(c, shard_id);
    if (shard == NULL || stream == NULL) {
        return;
    }
    uint64_t next = max_u64(offset, shard->start);
    uint64_t records = lag_behind_records(shard, next);
    uint64_t ms = records == 0 ? 0 : lag_behind_ms(sizes_lag(c), shard_id, next, app->now_ms);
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

void lags_metrics(const struct controller *c, struct metrics *m)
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

void lags_release(struct lags *lags)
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

void lags_gather(struct lags *lags)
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
            const struct stream_size size = sizes_sum(c, streams[i]);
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

void lags_each(const struct controller *c,
               void (*visit)(const Weir__Sizes__Lag *lag, void *context), void *context)
{
    AUTO(lags_release) struct lags lags = {.c = c};
    lags_gather(&lags);
    for (size_t i = 0; !lags.arena.failed && i < lags.count; i++) {
        visit(lags.rows[i], context);
    }
}
