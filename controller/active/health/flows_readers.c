/* The flows of those who read shards under leases. */
#include <stdio.h>

#include "base/cleanup.h"
#include "base/crc32c.h"
#include "base/minmax.h"
#include "base/stream_name.h"
#include "base/text.h"
#include "controller/active/cluster/cluster.h"
#include "controller/active/consumers/consumers.h"
#include "controller/active/health/flows.h"
#include "controller/active/health/health.h"
#include "controller/context/flows.h"
#include "lib/delivery/spec/spec.h"
#include "lib/kafka_topic/consumer.h"

enum {
    SIZE_VALID_MS = 20 * 1000,
    TURN_MS = 3, /* more for each replica of the leader */
    APP_HOLD_MS = 10 * 1000,
    KAFKA_HOLD_MS = 60 * 1000, /* Connect's interval between commits */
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

/* Records are taken to be of equal size. */
static void add_size(const struct controller *c, const struct db_shard *row,
                     const struct lag_shard *size, uint64_t records, struct flow_lane *lane)
{
    const Weir__StreamAttributes *a = watch_attributes(c->watch, (uint32_t)(row->id >> 32));
    if (a != NULL && a->retention_mib != 0 && row->lineage.state != DB_SHARD_CLOSED &&
        records > 0) {
        lane->share_of_size = (double)lane->waiting / (double)records * (double)size->bytes /
                              (double)((uint64_t)a->retention_mib << 20);
    }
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
    add_size(c, row, size, size->records, &lane);
    if (lane.has_work) {
        lane.oldest_ms = lag_behind_ms(sizes_lag(c), shard, next, all->clock_ms);
        lane.retention_ms = (uint64_t)stream->retention_hours * HOUR_MS;
    }
    return lane;
}

/* Hidden streams are left out: their readers report their own gaps. */
static struct flow_lane consumer_lane(const struct flows *all, uint64_t shard,
                                      const struct db_position *checkpoint)
{
    const struct lag_shard *size = lag_find(sizes_lag(all->c), shard);
    struct flow_lane lane = flows_shard_lane(all, shard, checkpoint);
    lane.place.is_known = checkpoint->type == DB_AT_OFFSET && lane.source != NULL;
    lane.place.next = checkpoint->offset + (checkpoint->sub_sequence > 0);
    if (size != NULL) {
        lane.place.is_reported = true;
        lane.place.removed = size->removed_end;
        lane.place.refused = size->refused_offset.end;
        lane.place.refused_ms = controller_now(all->c) - size->refused_offset.at_ms;
    }
    return lane;
}

/* ---- native leases ---- */

struct lease_walk {
    struct flows *all;
    struct lease_lanes options;
    bool has_workers;
    struct db_lease_worker worker; /* the last that was looked up */
    char error[ERROR_TEXT_BYTES];
};

static void note_abandoned(struct flows *all, struct flow *flow, const char *stream)
{
    if (flow != NULL && stream != NULL && flow->facts.abandoned[0] == '\0') {
        struct bytes name = arena_copy(&all->arena, bytes_of_string(stream));
        flow->facts.abandoned =
            name.data != NULL ? (char *)(uintptr_t)name.data : flow->facts.abandoned;
    }
}

/* Of a user's application: deliveries and topics have reports of their own. */
static void add_workers_word(struct lease_walk *walk, const struct db_lease *lease,
                             const struct lease_view *view, struct flow_lane *lane)
{
    const Weir__LeaseFailure *failure = lease_failure_of(walk->all->c, lease);
    /* A worker that ends at its first exception never says that it is failing. */
    bool has_failed = failure != NULL && failure->error[0] != '\0' && lane->has_work;
    lane->is_queued = view->queued;
    lane->is_failing = view->failing || has_failed;
    if (lane->is_failing) {
        char detail[LEASE_FAILURE_TEXT_BYTES], text[2 * LEASE_FAILURE_TEXT_BYTES];
        lease_failure_text(failure, detail);
        (void)snprintf(text, sizeof(text), "its callback fails in shard %u of %.128s%s",
                       (unsigned)lease->shard, lane->source != NULL ? lane->source : "its stream",
                       detail);
        const struct bytes shown = utf8_cut(bytes_of_string(text), sizeof(walk->error) - 1);
        (void)snprintf(walk->error, sizeof(walk->error), "%.*s", (int)shown.size, text);
        lane->error = walk->error;
    }
    if (walk->has_workers && lane->has_work && !view->may_be_named) {
        note_abandoned(walk->all, walk->options.flow, lane->source);
    }
}

static bool add_lease(const struct db_lease *lease, void *context)
{
    struct lease_walk *walk = context;
    struct controller *c = walk->all->c;
    const struct db_shard *shard = watch_shard(c->watch, lease->shard);
    struct lease_view view = {0};
    if (lease->checkpoint.type == DB_SHARD_END) {
        return true;
    }
    struct flow_lane lane = consumer_lane(walk->all, lease->shard, &lease->checkpoint);
    lane.id = flows_lease_lane(lease->application, lease->shard);
    if (walk->options.has_memos && lane.has_work) {
        uint8_t memo[DB_LEASE_NOTE_BYTES];
        size_t size =
            db_lease_note_get(c->db, lease->application, lease->shard | DB_LEASE_MEMO, memo);
        lane.position += crc32c(0, memo, size);
    }
    lane.hold_ms = walk->options.hold_ms;
    lane.has_own_pace = walk->options.has_own_pace;
    lane.tenure = lease->counter;
    lane.is_unattended = lease->worker == 0;
    bool is_viewed = walk->has_workers && (lane.is_unattended || lane.has_own_pace) &&
                     lease_view(leases_core(c), controller_now(c), lease->application, lease->shard,
                                &view) == STATUS_OK;
    bool waits_for_parents = lane.is_unattended && view.waits_for_parents;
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
    if ((is_viewed || !walk->has_workers) && lane.has_own_pace) {
        add_workers_word(walk, lease, &view, &lane);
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
    struct db_stream only;
    if (options.stream == NULL) {
        db_lease_each(db, row.id, 0, INT64_MAX, add_lease, &walk);
    } else if (db_stream_find(db, options.stream, &only)) {
        db_lease_each(db, row.id, db_shard_id(only.id, 0), db_shard_id(only.id + 1, 0), add_lease,
                      &walk);
    }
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

/* Returns whether records wait in a shard that has no worker. */
static bool add_kcl_lease(struct flows *all, struct flow *flow, const Weir__LeaseInfo *lease)
{
    const struct db_position checkpoint = kcl_checkpoint(lease);
    if (checkpoint.type == DB_SHARD_END) {
        return false;
    }
    struct flow_lane lane = consumer_lane(all, lease->shard, &checkpoint);
    lane.runner = lease->worker;
    lane.has_own_pace = true;
    lane.is_unattended = kcl_is_unattended(lease);
    lane.is_unreported |=
        lane.is_unattended && lease->shard >> 32 == 0 && checkpoint.type != DB_LATEST;
    if (lane.has_work && !lane.is_unattended) {
        /* Most checkpoint only when records arrive, so the last ones before a pause stay open. */
        uint64_t newest_ms = lag_find(sizes_lag(all->c), lease->shard)->written_ms;
        lane.has_work = newest_ms + lane.oldest_ms > all->clock_ms + KCL_HOLD_MS;
    }
    flow_track_lane(&all->tracker, flow, &lane);
    return lane.has_work && lane.is_unattended;
}

static void add_kcl(struct flows *all, const Weir__AppReply *app)
{
    struct flow *flow = flow_track(&all->tracker, FLOW_KIND(KCL), app->applications[0]->name, "");
    uint64_t checked = 0; /* a stream */
    for (size_t i = 0; i < app->n_leases; i++) {
        const Weir__LeaseInfo *lease = app->leases[i];
        if (add_kcl_lease(all, flow, lease) && lease->shard >> 32 != checked) {
            checked = lease->shard >> 32;
            note_abandoned(all, flow, kcl_has_abandoned(app, lease->stream) ? lease->stream : NULL);
        }
    }
}

void flows_sample_applications(struct flows *all)
{
    AUTO(arena_release) struct arena arena = {0};
    size_t count = 0;
    db_application_each(all->c->db, add_native, all);
    const Weir__AppReply *apps = kcl_describe_all(all->c, &arena, &count);
    for (size_t i = 0; i < count; i++) {
        add_kcl(all, &apps[i]);
    }
    all->tracker.is_incomplete |= arena.failed;
}

/* ---- Kafka's groups ---- */

static struct flow_place partition_place(const struct flows *all,
                                         const Weir__KafkaPositions__Partition *at)
{
    /* A forced recovery skips offsets that never had records. */
    const bool has_lost = kafka_records_between((uint64_t)at->offset, at->first) > 0;
    return (struct flow_place){.is_known = at->offset >= 0,
                               .next = (uint64_t)at->offset,
                               .still_ms = all->clock_ms - min_u64(all->clock_ms, at->committed_ms),
                               .removed = has_lost ? at->first : 0,
                               .refused = at->refused,
                               .refused_ms = at->refused_ms,
                               .is_reported = !at->is_unreported};
}

static struct flow_lane partition_lane(const struct flows *all,
                                       const Weir__KafkaPositions__Topic *topic,
                                       const Weir__KafkaPositions__Partition *at)
{
    const struct controller *c = all->c;
    const uint64_t shard = db_shard_id(topic->stream_id, at->shard);
    const struct db_shard *row = watch_shard(c->watch, shard);
    const struct lag_shard *size = lag_find(sizes_lag(c), shard);
    struct flow_lane lane = {.id = db_shard_id(topic->stream_id, at->first_shard),
                             .position = (uint64_t)at->offset,
                             .source = topic->stream,
                             .runner = at->owner[0] != '\0' ? at->owner : NULL,
                             .hold_ms = KAFKA_HOLD_MS,
                             .has_own_pace = true,
                             .is_unattended = at->is_unattended,
                             .is_unreported = at->is_unreported,
                             .place = partition_place(all, at)};
    if ((at->offset < 0 && at->records == 0) || at->is_unreported || row == NULL) {
        return lane;
    }
    lane.is_unreported = controller_now(c) > size->reported_ms + valid_ms(c, row);
    lane.first = at->offset < 0 ? at->first : max_u64(lane.position, at->first);
    lane.end = lane.first + at->records;
    lane.waiting = at->records;
    lane.has_work = at->records > 0;
    add_size(c, row, size,
             max_u64(size->records, kafka_records_between(size->first_ordinal, size->next_ordinal)),
             &lane);
    if (lane.has_work) {
        lane.oldest_ms = at->ms;
        lane.retention_ms =
            (uint64_t)watch_stream(c->watch, topic->stream_id)->retention_hours * HOUR_MS;
    }
    return lane;
}

/* Of a group that is not watched, only a loss is a finding. */
static void add_passing_group(struct flows *all, struct flow *flow,
                              const Weir__KafkaPositions *positions)
{
    for (size_t t = 0; t < positions->n_topics; t++) {
        const Weir__KafkaPositions__Topic *topic = positions->topics[t];
        for (size_t p = 0; p < topic->n_partitions; p++) {
            const struct flow_lane whole = partition_lane(all, topic, topic->partitions[p]);
            const struct flow_lane lane = {.id = whole.id,
                                           .position = whole.position,
                                           .source = whole.source,
                                           .place = whole.place};
            flow_track_lane(&all->tracker, flow, &lane);
        }
    }
}

static bool add_kafka_group(Weir__KafkaPositions *positions, void *context)
{
    struct flows *all = context;
    const Weir__KafkaGroup *group = positions->group;
    struct flow *flow = flow_track(&all->tracker, FLOW_KIND(KAFKA), group->name, "");
    if (flow == NULL) {
        return false;
    }
    if (!positions->is_watched) {
        add_passing_group(all, flow, positions);
        return true;
    }
    flow_track_generation(&all->tracker, flow, (uint64_t)group->generation);
    for (size_t t = 0; t < positions->n_topics; t++) {
        const Weir__KafkaPositions__Topic *topic = positions->topics[t];
        bool is_abandoned = group->member_count > 0 && topic->records > 0;
        for (size_t p = 0; p < topic->n_partitions; p++) {
            const struct flow_lane lane = partition_lane(all, topic, topic->partitions[p]);
            flow_track_lane(&all->tracker, flow, &lane);
            is_abandoned &= lane.is_unattended;
        }
        note_abandoned(all, flow, is_abandoned ? topic->stream : NULL);
    }
    return true;
}

void flows_sample_kafka_groups(struct flows *all)
{
    if (!kafka_positions_each(all->c, KAFKA_RECENT, add_kafka_group, all)) {
        all->tracker.is_incomplete = true;
    }
}
