/* Subscriptions. A change ends one version and begins the next at the same revision, so every message
 * has at most one. */
#include <stdio.h>

#include "base/hex.h"
#include "base/minmax.h"
#include "controller/state/command/teams.h"
#include "controller/state/command/topics.h"
#include "proto/schema/command_version.h"
#include "proto/schema/topic_settings.h"

enum {
    ENDPOINT_BYTES_MAX = 2048,
    PENDING_MAX = 5000,
    SHARED_MAX = 10000,   /* subscriptions of a topic in a shared stream */
    ISOLATE_EVERY = 1000, /* further subscriptions, between two attempts to leave it */
};

/* ---- versions ---- */

static uint64_t next_revision(const struct queue_change *c)
{
    return db_queue_totals(c->db)->version + 1;
}

static void record_event(struct queue_change *c, const Weir__TopicRow *topic,
                         const Weir__SubscriptionRow *row, const char *what)
{
    char id[UUID_TEXT_BYTES];
    uuid_write(row->id.data, id);
    topic_event(c, topic, what, id);
}

static void begin_version(struct queue_change *c, const Weir__TopicRow *topic,
                          Weir__SubscriptionRow *row, bool replays)
{
    row->since = next_revision(c);
    row->until = 0;
    row->unsubscribed = false;
    row->expires_ms = row->pending ? c->now_ms + TOPIC_CONFIRMATION_HOURS * HOUR_MS : 0;
    row->replay = replays ? row->since : row->replay;
    db_subscription_put(c->db, row);
    subscription_adjust_counts(c, row);
    if (replays && !row->pending) {
        topic_replay(c, topic, row);
    }
}

/* Unless it is the last, begin_version() has to follow. */
static void end_version(struct queue_change *c, const Weir__TopicRow *topic,
                        Weir__SubscriptionRow row, bool is_last)
{
    row.until = next_revision(c) + !is_last;
    row.unsubscribed = is_last;
    /* No message needs a pending one, and a confirmation is sent soon or is asked for again. */
    row.expires_ms = row.pending ? c->now_ms + HOUR_MS : topic_expiry_ms(c, topic, c->now_ms);
    db_subscription_put(c->db, &row);
    subscription_adjust_counts(c, &row);
    if (is_last) {
        db_cursors_drop(c->db, &row, true);
    }
}

void subscription_expire(struct queue_change *c, Weir__SubscriptionRow *row)
{
    const Weir__TopicRow *topic = db_topic_find(c->db, row->topic, "", &c->arena);
    if (row->until == 0 && topic != NULL) {
        end_version(c, topic, *row, true);
        return;
    }
    db_subscription_forget(c->db, row);
    if (db_subscription_get(c->db, row->topic, bytes_of(row->id.data, row->id.len), &c->arena) ==
        NULL) {
        db_cursors_drop(c->db, row, false);
    }
}

/* ---- rules ---- */

static bool is_fifo(const char *name)
{
    const char *dot = strrchr(name, '.');
    return dot != NULL && strcmp(dot, ".fifo") == 0;
}

static bool fits(struct queue_change *c, const Weir__TopicRow *topic,
                 const Weir__SubscriptionRow *row)
{
    const Weir__SubscriptionSettings *s = row->settings;
    bool is_queue = row->protocol == WEIR__SUBSCRIPTION_ROW__PROTOCOL__SQS;
    bool is_fifo_queue = is_queue && is_fifo(row->endpoint);
    uint64_t skew_ms = s->replay_from_ms != 0 && command_has_reached(c->db, COMMAND_VERSION_5)
                           ? (uint64_t)CLIENT_CLOCK_MS
                           : COMMAND_QUEUE_CLOCK_MS;
    const char *problem = NULL;
    if (row->endpoint[0] == '\0' || strlen(row->endpoint) > ENDPOINT_BYTES_MAX) {
        problem = "Endpoint must have 1 to 2048 bytes";
    } else if (topic->entrance != 0 && !is_queue) {
        problem = "Invalid protocol type: only queues subscribe to a FIFO topic";
    } else if (topic->entrance == 0 && is_fifo_queue) {
        problem = "Endpoint: a FIFO queue cannot subscribe to a standard topic";
    } else if (s->dead_letter_queue[0] != '\0' && is_fifo(s->dead_letter_queue) != is_fifo_queue) {
        problem =
            "RedrivePolicy: the subscriptions of FIFO queues, and no others, have FIFO dead-letter queues";
    } else if (s->replay_from_ms > c->now_ms + skew_ms ||
               (s->replay_until_ms != 0 && s->replay_until_ms < s->replay_from_ms)) {
        problem = "ReplayPolicy: the start is in the future, or after the end";
    }
    return problem != NULL ? QUEUE_REJECT(c, STATUS_INVALID, "%s", problem)
                           : topic_has_room(c, &row->base, 0);
}

static bool may_add(struct queue_change *c, const Weir__SubscriptionRow *row)
{
    const struct db_topic_totals *totals = db_topic_totals(c->db);
    if (totals->subscriptions >= c->command->topic->subscriptions_max) {
        return QUEUE_REJECT(c, STATUS_LIMIT,
                            "The cluster has its limit of %u subscriptions: "
                            "raise subscriptions-max in the controllers' configuration.",
                            c->command->topic->subscriptions_max);
    }
    return !row->pending || totals->pending < PENDING_MAX ||
           QUEUE_REJECT(
               c, STATUS_LIMIT,
               "The cluster has its limit of %d subscriptions that wait for their confirmation.",
               PENDING_MAX);
}

/* `topics-bytes` is usually reached first, so this is how many of the present size it has room for. */
static uint64_t subscriptions_limit(const struct queue_change *c)
{
    const struct db_topic_totals *totals = db_topic_totals(c->db);
    const Weir__CmdTopic *limits = c->command->topic;
    uint64_t row_bytes = 1 + totals->bytes / (1 + totals->subscriptions + totals->topics);
    uint64_t free_bytes = limits->bytes_max - min_u64(limits->bytes_max, totals->bytes);
    return min_u64(limits->subscriptions_max, totals->subscriptions + free_bytes / row_bytes);
}

/* Whether the topic's team may have so many more. */
static bool is_within_share(struct queue_change *c, const Weir__TopicRow *topic, uint64_t more,
                            bool are_pending)
{
    const struct db_topic_totals *totals = db_topic_totals(c->db);
    const struct share_claim all = {SHARED_SUBSCRIPTIONS, totals->subscriptions, more,
                                    subscriptions_limit(c), .name = topic->name};
    const struct share_claim pending = {SHARED_PENDING, totals->pending, more, PENDING_MAX,
                                        .name = topic->name};
    return teams_allow_share(c->db, all, c->result) &&
           (!are_pending || teams_allow_share(c->db, pending, c->result));
}

/* Gives the row its own copy of its settings, with those of the command. Returns whether they differ. */
static bool take_settings(struct queue_change *c, Weir__SubscriptionRow *row, uint32_t given)
{
    const Weir__SubscriptionSettings *from = topic_control(c)->subscription->settings;
    Weir__SubscriptionSettings *copy = queue_message(c, &weir__subscription_settings__descriptor);
    from = from != NULL ? from : queue_message(c, &weir__subscription_settings__descriptor);
    *copy = row->settings != NULL ? *row->settings : *copy;
    row->settings = copy;
    return topic_copy_settings(&copy->base, &from->base, given);
}

/* The current version with this protocol, endpoint and password. */
static Weir__SubscriptionRow *find_equal(struct queue_change *c, uint64_t topic,
                                         uint64_t fingerprint)
{
    Weir__SubscriptionRow *row = db_subscription_seek(c->db, topic, fingerprint, &c->arena);
    return row != NULL && row->fingerprint == fingerprint ? row : NULL;
}

/* ---- actions ---- */

static void isolate_if_large(struct queue_change *c, Weir__TopicRow *topic, uint32_t added)
{
    Weir__TopicInfo counts;
    db_topic_counts(c->db, topic->id, &counts);
    uint32_t count = counts.confirmed + counts.pending;
    if (count <= SHARED_MAX || (count - 1) % ISOLATE_EVERY >= added) {
        return;
    }
    const Weir__TopicStream *stream =
        db_topic_stream_get(c->db, topic->places[topic->n_places - 1]->stream, &c->arena);
    if (stream != NULL && stream->topic == 0 && topic_place(c, topic, TOPIC_SLICES, false)) {
        topic_store(c, topic);
        topic_event(c, topic, "has its own stream", ", for its many subscriptions");
    }
    queue_forget_rejection(c);
}

/* A pending one gets another two days, as does its new token. A permission that the first subscriber
 * lacked is added. */
static void subscribe_again(struct queue_change *c, const Weir__TopicRow *topic,
                            const Weir__SubscriptionRow *old)
{
    const Weir__TopicControl *in = topic_control(c);
    Weir__SubscriptionRow row = *old;
    row.may_send |= in->subscription->may_send;
    if (take_settings(c, &row, in->given & ~SUBSCRIPTION_GIVEN(MAY_SEND_DEAD_LETTERS))) {
        command_refuse(c->result, STATUS_EXISTS,
                       "Subscription already exists with different attributes");
    } else if ((row.pending || row.may_send != old->may_send) && topic_has_room(c, &row.base, 0)) {
        end_version(c, topic, *old, false);
        begin_version(c, topic, &row, false);
    }
}

/* The active controller has chosen the id, which is a secret, and computed the fingerprint. */
static void subscribe(struct queue_change *c, Weir__TopicRow *topic, Weir__QueueResult *out)
{
    Weir__SubscriptionRow row = *topic_control(c)->subscription;
    const Weir__SubscriptionRow *old = find_equal(c, topic->id, row.fingerprint);
    if (old != NULL) {
        out->existed = true;
        out->subscription = old->id;
        subscribe_again(c, topic, old);
        return;
    }
    out->subscription = row.id;
    row.topic = topic->id;
    row.created_ms = c->now_ms;
    row.replay = 0;
    (void)take_settings(c, &row, 0);
    if (fits(c, topic, &row) && may_add(c, &row) && is_within_share(c, topic, 1, row.pending)) {
        begin_version(c, topic, &row, row.settings->replay_from_ms != 0);
        record_event(c, topic, &row, "has the new subscription ");
        isolate_if_large(c, topic, 1);
    }
}

static void confirm(struct queue_change *c, const Weir__TopicRow *topic,
                    const Weir__SubscriptionRow *old, Weir__QueueResult *out)
{
    Weir__SubscriptionRow row = *old;
    const Weir__SubscriptionRow *current = find_equal(c, topic->id, old->fingerprint);
    row.pending = false;
    row.authenticated |= topic_control(c)->subscription->authenticated;
    if (old->until != 0 && current != NULL) {
        out->subscription = current->id; /* its endpoint has subscribed again */
    } else if (old->until != 0) {
        if (may_add(c, &row) && is_within_share(c, topic, 1, row.pending) &&
            topic_has_room(c, &row.base, 0)) {
            begin_version(c, topic, &row, false);
            record_event(c, topic, &row, "has the restored subscription ");
        }
    } else if (old->pending || row.authenticated != old->authenticated) {
        end_version(c, topic, *old, false);
        begin_version(c, topic, &row, old->pending && row.settings->replay_from_ms != 0);
    }
}

static void set(struct queue_change *c, const Weir__TopicRow *topic,
                const Weir__SubscriptionRow *old)
{
    const Weir__TopicControl *in = topic_control(c);
    Weir__SubscriptionRow row = *old;
    bool replays = (in->given & SUBSCRIPTION_GIVEN(REPLAY_FROM)) != 0;
    uint32_t given = in->given | (replays ? SUBSCRIPTION_GIVEN(REPLAY_UNTIL) : 0);
    if ((given & SUBSCRIPTION_GIVEN(DEAD_LETTER_QUEUE)) !=
        0) { /* the permission was for the old one */
        given |= SUBSCRIPTION_GIVEN(MAY_SEND_DEAD_LETTERS);
    }
    if (in->if_version != 0 && in->if_version != old->since) {
        command_refuse(c->result, STATUS_STALE,
                       "The subscription was changed at the same time: try again.");
    } else if ((take_settings(c, &row, given) || replays) && fits(c, topic, &row)) {
        end_version(c, topic, *old, false);
        begin_version(c, topic, &row, replays);
        record_event(c, topic, &row,
                     replays ? "has another replay for subscription "
                             : "has other attributes in subscription ");
    }
}

void subscription_change(struct queue_change *c, Weir__TopicRow *topic, Weir__QueueResult *out)
{
    const Weir__TopicControl *in = topic_control(c);
    if (in->subscription == NULL || in->subscription->id.len != DB_SUBSCRIPTION_ID_BYTES) {
        command_refuse(c->result, STATUS_NOT_FOUND, COMMAND_NO_SUBSCRIPTION);
        return;
    }
    if (in->action == WEIR__TOPIC_CONTROL__ACTION__SUBSCRIBE) {
        subscribe(c, topic, out);
        return;
    }
    out->subscription = in->subscription->id;
    const Weir__SubscriptionRow *row = db_subscription_get(
        c->db, topic->id, bytes_of(out->subscription.data, out->subscription.len), &c->arena);
    bool confirms = in->action == WEIR__TOPIC_CONTROL__ACTION__CONFIRM;
    if (row == NULL || (row->until != 0 && !(confirms && in->restore && !row->pending))) {
        command_refuse(c->result, STATUS_NOT_FOUND, COMMAND_NO_SUBSCRIPTION);
    } else if (confirms) {
        confirm(c, topic, row, out);
    } else if (in->action == WEIR__TOPIC_CONTROL__ACTION__SET_SUBSCRIPTION) {
        set(c, topic, row);
    } else if (in->anonymous && row->authenticated) {
        command_refuse(c->result, STATUS_DENIED,
                       "This subscription can be deleted only by a signed request.");
    } else {
        end_version(c, topic, *row, true);
        record_event(c, topic, row, "no longer has the subscription ");
    }
}

/* ---- imports ---- */

/* False: it is refused. Rows follow it in its command, and `later` rows in other commands. */
static bool import_row(struct queue_change *c, const Weir__TopicRow *topic,
                       Weir__SubscriptionRow row, uint64_t left_in_command, uint64_t later,
                       Weir__TopicImported *out)
{
    const Weir__SubscriptionRow *old = find_equal(c, topic->id, row.fingerprint);
    if (old == NULL) {
        row.topic = topic->id;
        row.created_ms = c->now_ms;
        row.since = row.changed = next_revision(c);
        if (!topic_has_room_for_all(c, weir__subscription_row__get_packed_size(&row),
                                    1 + left_in_command + later) ||
            !fits(c, topic, &row) || !may_add(c, &row)) {
            return false;
        }
        /* A count can read all topics, so the first new row asks for the rest of its command. */
        if (out->added == 0 && !is_within_share(c, topic, 1 + left_in_command, false)) {
            return false;
        }
        begin_version(c, topic, &row, false);
        out->added++;
        return true;
    }
    const uint32_t compared =
        ~(SUBSCRIPTION_GIVEN(MAY_SEND_DEAD_LETTERS) | SUBSCRIPTION_GIVEN(REPLAY_POLICY) |
          SUBSCRIPTION_GIVEN(REPLAY_FROM) | SUBSCRIPTION_GIVEN(REPLAY_UNTIL));
    Weir__SubscriptionSettings settings = *old->settings;
    if (topic_copy_settings(&settings.base, &row.settings->base, compared)) {
        out->differing++;
    } else if (old->pending) {
        Weir__SubscriptionRow confirmed = *old;
        confirmed.pending = false;
        confirmed.authenticated = row.authenticated;
        end_version(c, topic, *old, false);
        begin_version(c, topic, &confirmed, old->settings->replay_from_ms != 0);
        out->added++;
    }
    return true;
}

void subscriptions_import(struct queue_change *c, const Weir__TopicImport *in,
                          Weir__TopicImported *out)
{
    Weir__TopicRow *topic = db_topic_find(c->db, in->topic, "", &c->arena);
    if (topic == NULL) {
        command_refuse(c->result, STATUS_NOT_FOUND, COMMAND_NO_TOPIC);
        return;
    }
    for (size_t i = 0; i < in->n_rows; i++) {
        Weir__SubscriptionRow row = *in->rows[i];
        uint32_t differing = out->differing;
        row.principal = in->principal;
        row.base_url = in->base_url;
        if (!import_row(c, topic, row, in->n_rows - 1 - i, in->after, out)) {
            break;
        }
        out->differing_line = out->differing > differing ? in->lines[i] : out->differing_line;
    }
    if (c->result->status != STATUS_OK) {
        return;
    }
    if (in->before == 0 || in->after == 0) {
        char detail[sizeof(" an import of 18446744073709551615 subscriptions")];
        (void)snprintf(detail, sizeof(detail), " an import of %zu subscriptions",
                       in->n_rows + in->before + in->after);
        topic_event(c, topic, in->after == 0 ? "has finished" : "has begun", detail);
    }
    isolate_if_large(c, topic, out->added);
}
