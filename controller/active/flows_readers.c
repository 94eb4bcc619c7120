/* The flows of those who read shards under leases. */
#include "base/cleanup.h"
#include "base/minmax.h"
#include "base/stream_name.h"
#include "controller/active/flows.h"
#include "controller/active/kcl.h"
#include "controller/active/leases.h"
#include "lib/delivery/spec/spec.h"

enum {
    SIZE_VALID_MS = 20 * 1000,
    TURN_MS = 3, /* more for each replica of the leader */
    APP_HOLD_MS = 10 * 1000,
    KCL_HOLD_MS = 5 * 60 * 1000,
    HOUR_MS = 3600 * 1000,
};

/* A leader reports its idle shards in turn. */
static uint64_t valid_ms(const struct controller *c, const struct db_shard *row)
{
    const struct client *leader =
        row->leader.broker == 0 ? NULL : brokers_client(c, row->leader.broker);
    return SIZE_VALID_MS + (leader == NULL ? 0 : (uint64_t)leader->beat->replicas * TURN_MS);
}

struct flow_lane flows_shard_lane(const struct flows *all, uint64_t shard,
                                  const struct db_position *checkpoint)
{
    const struct controller *c = all->c;
    const struct db_stream *stream = watch_stream(c->watch, (uint32_t)(shard >> 32));
    const struct db_shard *row = watch_shard(c->watch, shard);
    const struct lag_shard *size = lag_find(sizes_lag(c), shard);
    struct flow_lane lane = {
        .id = shard,
        .position = idmap_mix(checkpoint->offset) + checkpoint->sub_sequence +
                    (checkpoint->type == DB_AT_TIMESTAMP ? checkpoint->timestamp_ms : 0)};
    uint64_t next = 0;
    if (stream == NULL || row == NULL || row->phase == DB_SHARD_DELETED) {
        return lane;
    }
    lane.source = stream_is_hidden(stream->name) ? NULL : stream->name;
    lane.is_unreported = size == NULL || controller_now(c) > size->reported_ms + valid_ms(c, row);
    if (size == NULL || !sizes_next_offset(c, shard, checkpoint, &next)) {
        return lane;
    }
    /* A checkpoint within an aggregated record may be at its end. */
    next = max_u64(next + (checkpoint->sub_sequence > 0), size->start);
    lane.first = next;
    lane.end = size->end;
    lane.waiting = lag_behind_records(size, next);
    lane.is_upper_bound = lag_is_upper_bound(size, next, checkpoint->type == DB_AT_TIMESTAMP);
    lane.has_work = lane.waiting > 0;
    if (lane.has_work) {
        lane.oldest_ms = lag_behind_ms(sizes_lag(c), shard, next, all->clock_ms);
        lane.retention_ms = (uint64_t)stream->retention_hours * HOUR_MS;
    }
    return lane;
}

/* ---- native leases ---- */

struct lease_walk {
    struct flows *all;
    struct lease_lanes options;
    bool has_workers;
    struct db_lease_worker worker; /* the last that was looked up */
};

static bool add_lease(const struct db_lease *lease, void *context)
{
    struct lease_walk *walk = context;
    struct controller *c = walk->all->c;
    const struct db_shard *shard = watch_shard(c->watch, lease->shard);
    struct lease_view view = {0};
    if (lease->checkpoint.type == DB_SHARD_END) {
        return true;
    }
    struct flow_lane lane = flows_shard_lane(walk->all, lease->shard, &lease->checkpoint);
    lane.id ^= idmap_mix(lease->application);
    lane.hold_ms = walk->options.hold_ms;
    lane.has_own_pace = walk->options.has_own_pace;
    lane.tenure = lease->counter;
    lane.is_unattended = lease->worker == 0;
    bool waits_for_parents = lane.is_unattended && walk->has_workers &&
                             lease_view(lease_duty(c)->core, controller_now(c), lease->application,
                                        lease->shard, &view) == STATUS_OK &&
                             view.waits_for_parents;
    /* The children of a closed shard wait until it is finished. */
    lane.has_work |=
        !lane.is_unattended && shard != NULL && shard->lineage.state == DB_SHARD_CLOSED;
    if (waits_for_parents || walk->options.is_paused) {
        lane.has_work = lane.is_unreported = false;
    }
    if (lane.has_work && !lane.is_unattended &&
        (walk->worker.id == lease->worker ||
         db_lease_worker_get(c->db, lease->worker, &walk->worker))) {
        lane.runner = walk->worker.name;
    }
    flow_track_lane(&walk->all->tracker, walk->options.flow, &lane);
    return true;
}

bool flows_add_leases(struct flows *all, const char *application, struct lease_lanes options)
{
    struct db *db = all->c->db;
    struct db_application row;
    if (!db_application_find(db, application, &row)) {
        return false;
    }
    struct lease_walk walk = {
        .all = all, .options = options, .has_workers = db_lease_worker_count(db, row.id) > 0};
    db_lease_each(db, row.id, 0, INT64_MAX, add_lease, &walk);
    return true;
}

/* Deliveries are sampled first. */
static bool belongs_to_delivery(const struct flows *all, const char *application)
{
    char id[FLOW_ID_BYTES];
    if (strncmp(application, SPEC_APPLICATION, strlen(SPEC_APPLICATION)) != 0) {
        return false;
    }
    flow_id(FLOW_KIND(DELIVERY), application + strlen(SPEC_APPLICATION), "", id);
    return flow_tracker_find(&all->tracker, id) != NULL;
}

static void add_native(const struct db_application *row, void *context)
{
    struct flows *all = context;
    if (!stream_is_of_topics(row->name) && !application_is_of_sql(row->name) &&
        !belongs_to_delivery(all, row->name)) {
        const struct lease_lanes options = {
            .flow = flow_track(&all->tracker, FLOW_KIND(APP), row->name, ""),
            .hold_ms = APP_HOLD_MS,
            .has_own_pace = true};
        (void)flows_add_leases(all, row->name, options);
    }
}

/* ---- KCL ---- */

static void add_kcl_lease(struct flows *all, struct flow *flow, const Weir__LeaseInfo *lease)
{
    const struct db_position checkpoint = kcl_checkpoint(lease);
    if (checkpoint.type == DB_SHARD_END) {
        return;
    }
    struct flow_lane lane = flows_shard_lane(all, lease->shard, &checkpoint);
    lane.runner = lease->worker;
    lane.has_own_pace = true;
    /* KCL leaves the name of a dead worker in its leases. */
    lane.is_unattended = lease->worker[0] == '\0' || lease->stuck[0] != '\0';
    lane.is_unreported |=
        lane.is_unattended && lease->shard >> 32 == 0 && checkpoint.type != DB_LATEST;
    if (lane.has_work && !lane.is_unattended) {
        /* Most checkpoint only when records arrive, so the last ones before a pause stay open. */
        uint64_t newest_ms = lag_find(sizes_lag(all->c), lease->shard)->written_ms;
        lane.has_work = newest_ms + lane.oldest_ms > all->clock_ms + KCL_HOLD_MS;
    }
    flow_track_lane(&all->tracker, flow, &lane);
}

void flows_sample_applications(struct flows *all)
{
    AUTO(arena_release) struct arena names = {0};
    Weir__AppInfo **apps = NULL;
    size_t count = 0;
    db_application_each(all->c->db, add_native, all);
    kcl_list(all->c, &names, &apps, &count);
    for (size_t i = 0; i < count && !names.failed; i++) {
        AUTO(arena_release) struct arena arena = {0};
        Weir__AppReply app = WEIR__APP_REPLY__INIT;
        struct flow *flow = flow_track(&all->tracker, FLOW_KIND(KCL), apps[i]->name, "");
        (void)kcl_describe(all->c, apps[i]->name, &arena, &app);
        for (size_t k = 0; k < app.n_leases && !arena.failed; k++) {
            add_kcl_lease(all, flow, app.leases[k]);
        }
        all->tracker.is_incomplete |= arena.failed;
    }
    all->tracker.is_incomplete |= names.failed;
}
