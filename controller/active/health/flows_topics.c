/* The flows of topics, and the errors that workers report of subscribers (TOPIC_REPORT). A subscription
 * is a flow of its own only while it has a cursor or trouble, or has its counts in the metrics: the
 * others are as far as the fan-out of their stream. */
#include <stdio.h>

#include "base/cleanup.h"
#include "base/hex.h"
#include "base/minmax.h"
#include "base/text.h"
#include "controller/active/health/flows.h"
#include "controller/active/health/health.h"
#include "controller/state/db/flows.h"
#include "lib/flow/totals.h"
#include "proto/schema/cursor_state.h"

enum {
    ERROR_SETS = 1024,
    ERROR_WAYS = 4,
    ERRORS_MAX = ERROR_SETS * ERROR_WAYS,
    ERROR_BYTES = 512,
    CURSORS_MAX = 4000, /* in a round */
    LATE_MS = 5 * 60 * 1000,
    HOUR_MS = 3600 * 1000,
};

/* ---- errors ---- */

struct subscriber_error {
    uint8_t subscription[DB_SUBSCRIPTION_ID_BYTES];
    uint64_t topic, dropped;
    uint64_t time_ms;                    /* Unix, by the worker's clock */
    uint64_t reported_ms, dropped_at_ms; /* controller_now() */
    char text[ERROR_BYTES];
};

static bool is_of(const struct subscriber_error *error, const uint8_t *id)
{
    return memcmp(error->subscription, id, DB_SUBSCRIPTION_ID_BYTES) == 0;
}

/* The subscription's own, or else the oldest among those whose place it may take. */
static struct subscriber_error *error_slot(const struct flows *all, const uint8_t *id)
{
    struct subscriber_error *set = &all->errors[get_u64(id) % ERROR_SETS * ERROR_WAYS],
                            *oldest = set;
    for (size_t i = 0; i < ERROR_WAYS; i++) {
        if (is_of(&set[i], id)) {
            return &set[i];
        }
        oldest = set[i].reported_ms < oldest->reported_ms ? &set[i] : oldest;
    }
    return oldest;
}

char *topics_last_error(const struct controller *c, const uint8_t *subscription, uint64_t *out_ms)
{
    const struct flows *all = duty_state(c, DUTY_FLOWS);
    struct subscriber_error *error = all->errors == NULL ? NULL : error_slot(all, subscription);
    if (error == NULL || !is_of(error, subscription)) {
        return NULL;
    }
    *out_ms = error->time_ms;
    return error->text;
}

void handle_topic_report(struct controller *c, struct session_call *call, Weir__TopicReport *in)
{
    struct flows *all = duty_state(c, DUTY_FLOWS);
    if (all->errors == NULL && in->n_troubles > 0) {
        all->errors = calloc(ERRORS_MAX, sizeof(*all->errors));
    }
    for (size_t i = 0; i < in->n_troubles && all->errors != NULL; i++) {
        const Weir__TopicReport__Trouble *from = in->troubles[i];
        struct bytes text = utf8_cut(bytes_of_string(from->text), ERROR_BYTES - 1);
        if (from->subscription.len != DB_SUBSCRIPTION_ID_BYTES) {
            continue;
        }
        struct subscriber_error *to = error_slot(all, from->subscription.data);
        if (!is_of(to, from->subscription.data)) {
            *to = (struct subscriber_error){0};
            memcpy(to->subscription, from->subscription.data, DB_SUBSCRIPTION_ID_BYTES);
        }
        (void)snprintf(to->text, sizeof(to->text), "%.*s", (int)text.size, from->text);
        to->time_ms = from->time_ms;
        to->reported_ms = controller_now(c);
        if (from->dropped > 0) {
            to->topic = from->topic;
            to->dropped += from->dropped;
            to->dropped_at_ms = to->reported_ms;
        }
    }
    reply_empty(call);
}

/* ---- flows ---- */

/* An empty id stands for all subscriptions in a slice. NULL if it has ended: nothing is owed to it. */
static struct flow *track_subscriber(struct flows *all, uint64_t topic_id, struct bytes id)
{
    AUTO(arena_release) struct arena arena = {0};
    char uuid[UUID_TEXT_BYTES] = "";
    const Weir__TopicRow *topic = db_topic_find(all->c->db, topic_id, "", &arena);
    if (topic == NULL) {
        return NULL;
    }
    if (id.size == UUID_BYTES) {
        const Weir__SubscriptionRow *row = db_subscription_get(all->c->db, topic_id, id, &arena);
        if (row == NULL || row->pending || row->until != 0) {
            return NULL;
        }
        uuid_write(id.data, uuid);
    }
    struct flow *flow = flow_track(&all->tracker, FLOW_KIND(SUBSCRIPTION), topic->name, uuid);
    if (flow != NULL) {
        flow->facts.late_ms = LATE_MS;
    }
    return flow;
}

static void add_subscriber_lane(struct flows *all, uint64_t topic_id, struct bytes id,
                                struct flow_lane lane)
{
    if (id.size == UUID_BYTES) {
        lane.error = topics_last_error(all->c, id.data, &(uint64_t){0});
    }
    flow_track_lane(&all->tracker, track_subscriber(all, topic_id, id), &lane);
}

static void add_subscribers_counts(struct flows *all, void *const *rows, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        Weir__FlowCounts *totals = db_flow_add_bucket(all->c->db, rows[i]);
        struct bytes id = bytes_of(totals->subscription.data, totals->subscription.len);
        flows_add_counts(all, track_subscriber(all, totals->owner, id), totals);
    }
}

/* The trouble of a large topic takes at most half of the metric's room from the smallest ones. */
static void add_counts_by_priority(struct flows *all)
{
    struct db_flow_rows smallest, troubled;
    db_flow_subscriptions(all->c->db, &all->arena, &smallest);
    db_flow_troubled_subscriptions(all->c->db, all->clock_ms - FLOW_REMEMBERED_MS, &all->arena,
                                   &troubled);
    size_t first = min_u64(smallest.count, SUBSCRIPTIONS_IN_METRICS / 2);
    add_subscribers_counts(all, smallest.row, first);
    add_subscribers_counts(all, troubled.row, troubled.count);
    add_subscribers_counts(all, smallest.row + first, smallest.count - first);
}

static void add_cursor(struct flows *all, const Weir__TopicStream *stream, uint32_t slice,
                       const Weir__TopicCursor *cursor)
{
    const struct db_position at = {.type = DB_AT_OFFSET, .offset = cursor->offset};
    struct flow_lane lane = flows_shard_lane(all, cursor->shard, &at);
    char application[DB_LEASE_NAME_BYTES];
    struct db_application row;
    struct db_lease lease;
    struct db_lease_worker worker;
    command_topic_application(stream->stream, slice, application);
    if (db_application_find(all->c->db, application, &row) &&
        db_lease_get(all->c->db, row.id, cursor->shard, &lease) &&
        db_lease_worker_get(all->c->db, lease.worker, &worker)) {
        lane.runner = worker.name;
    }
    lane.id ^= idmap_mix(idmap_mix(cursor->replay) + slice);
    lane.has_work = true;
    const struct cursor_state state = cursor_state_read(cursor);
    lane.waiting = state.retried > 0 ? state.retried : lane.waiting + cursor->n_open;
    lane.first = 0; /* the records may be other topics' */
    lane.position = cursor->offset;
    for (size_t i = 0; i < cursor->n_open; i++) {
        lane.position = min_u64(lane.position, cursor->open[i]);
    }
    bool has_age = cursor->replay == 0 && cursor->oldest_ms != 0;
    lane.oldest_ms = has_age ? all->clock_ms - min_u64(all->clock_ms, cursor->oldest_ms) : 0;
    /* It becomes a finding no sooner than a stall would. */
    lane.is_failing = state.retried > 0 && state.accepts_others &&
                      lane.oldest_ms >= FLOW_STALLED_MS - FLOW_FAILING_MS;
    lane.retention_ms = (uint64_t)stream->retention_hours * HOUR_MS;
    add_subscriber_lane(all, cursor->topic,
                        bytes_of(cursor->subscription.data, cursor->subscription.len), lane);
}

static void add_cursors(struct flows *all, const Weir__TopicStream *stream, uint32_t slice,
                        size_t *count)
{
    AUTO(arena_release) struct arena arena = {0};
    uint8_t key[DB_CURSOR_KEY_BYTES] = {0};
    for (size_t size = 0; *count < CURSORS_MAX; size = sizeof(key), ++*count) {
        const Weir__TopicCursor *cursor =
            db_cursor_next(all->c->db, stream->stream, slice, bytes_of(key, size), &arena);
        if (cursor == NULL) {
            return;
        }
        add_cursor(all, stream, slice, cursor);
        db_cursor_key(cursor, slice, key);
        arena_reuse(&arena);
    }
    all->tracker.is_incomplete = true;
}

static void add_fan_out(struct flows *all, const Weir__TopicStream *stream, struct arena *arena)
{
    const struct db_stream *row = watch_stream(all->c->watch, stream->stream);
    const Weir__TopicRow *topic = db_topic_find(all->c->db, stream->topic, "", arena);
    struct flow *flow = flow_track(&all->tracker, FLOW_KIND(TOPICS), stream->name,
                                   topic == NULL ? "" : topic->name);
    bool all_have_begun = true;
    if (flow == NULL || row == NULL) {
        return;
    }
    flow->facts.late_ms = LATE_MS;
    for (uint32_t slice = 0; slice < stream->slices; slice++) {
        char application[DB_LEASE_NAME_BYTES];
        command_topic_application(stream->stream, slice, application);
        all_have_begun &= flows_add_leases(all, application,
                                           (struct lease_lanes){.flow = flow, .has_memos = true});
    }
    for (uint32_t i = 0; !all_have_begun && i < row->shard_count; i++) {
        struct flow_lane lane = flows_shard_lane(all, db_shard_id(row->id, i),
                                                 &(struct db_position){.type = DB_TRIM_HORIZON});
        lane.is_unattended = true;
        flow_track_lane(&all->tracker, flow, &lane);
    }
    flow->facts.retention_ms = (uint64_t)stream->retention_hours * HOUR_MS;
}

void flows_sample_topics(struct flows *all)
{
    AUTO(arena_release) struct arena arena = {0};
    size_t cursors = 0;
    for (const Weir__TopicStream *stream = db_topic_stream_seek(all->c->db, 0, &arena);
         stream != NULL; stream = db_topic_stream_seek(all->c->db, stream->stream + 1, &arena)) {
        add_fan_out(all, stream, &arena);
        for (uint32_t slice = 0; slice < stream->slices; slice++) {
            add_cursors(all, stream, slice, &cursors);
        }
    }
    for (size_t i = 0; all->errors != NULL && i < ERRORS_MAX; i++) {
        const struct subscriber_error *error = &all->errors[i];
        const struct flow_lane lane = {.dropped = error->dropped,
                                       .dropped_ms = controller_now(all->c) - error->dropped_at_ms};
        if (lane.dropped > 0 && lane.dropped_ms < HOUR_MS) {
            add_subscriber_lane(all, error->topic, bytes_of(error->subscription, UUID_BYTES), lane);
        }
    }
    add_counts_by_priority(all);
}
