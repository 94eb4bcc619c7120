/* The rows of queues and topics reach brokers (GET_QUEUES), and a change is acknowledged when they
 * have it. */
#include <stdlib.h>

#include "base/cleanup.h"
#include "base/minmax.h"
#include "controller/active/duty.h"
#include "controller/active/queues/queues.h"

enum {
    PAGE_ROWS = 1000,
    PAGE_BYTES = 1024 * 1024,
    POLL_MS = 10000, /* then a poll gets an empty reply */
    CONFIRM_MS = 1000,
};

/* A call that waits. */
struct held {
    struct list node;
    struct session_call *call;
    uint64_t version; /* that a poll has; that a change needs at the brokers */
    uint64_t until_ms;
    uint64_t not_before_ms;    /* of a change */
    Weir__QueueResult *result; /* ditto */
    queues_change_reply *reply_change;
    queues_poll_reply *reply_poll;
    uint64_t position, extra; /* for reply_poll */
};

struct queue_feed {
    struct list polls, changes; /* of struct held, the oldest first */
};

static struct queue_feed *own(const struct controller *c)
{
    return duty_state(c, DUTY_QUEUE_FEED);
}

/* NULL: out of memory, and the call has its reply. */
static struct held *hold(struct controller *c, struct list *list, struct session_call *call,
                         uint64_t for_ms)
{
    struct held *held = malloc(sizeof(*held));
    if (held == NULL) {
        reply_no_memory(call);
        return NULL;
    }
    *held = (struct held){.call = call,
                          .version = db_queue_totals(c->db)->version,
                          .until_ms = controller_now(c) + for_ms};
    list_push(list, &held->node);
    controller_wake(c);
    return held;
}

static void held_free(struct held *held)
{
    list_remove(&held->node);
    weir__queue_result__free_unpacked(held->result, NULL);
    free(held);
}

/* ---- polls ---- */

static bool needs_all(const struct controller *c, uint64_t version)
{
    const struct db_queue_totals *totals = db_queue_totals(c->db);
    return version < totals->forgotten || version > totals->version;
}

static void read_page(struct db *db, Weir__QueueRows *reply, struct arena *arena)
{
    Weir__QueueRow *queue = db_queue_since(db, DB_QUEUES_ALL, reply->version, arena);
    Weir__TopicRow *topic = db_topic_since(db, false, reply->version, arena);
    do {
        if (queue != NULL && (topic == NULL || queue->version < topic->version)) {
            reply->version = queue->version;
            reply->rows[reply->n_rows++] = queue;
            queue = db_queue_since(db, DB_QUEUES_ALL, reply->version, arena);
        } else if (topic != NULL) {
            reply->version = topic->version;
            reply->topics[reply->n_topics++] = topic;
            topic = db_topic_since(db, false, reply->version, arena);
        } else {
            reply->version = reply->newest;
        }
    } while (reply->version < reply->newest && reply->n_rows + reply->n_topics < PAGE_ROWS &&
             arena->taken < PAGE_BYTES);
}

static void reply_page(struct controller *c, struct session_call *call, uint64_t version, bool full)
{
    AUTO(arena_release) struct arena arena = {0};
    Weir__QueueRow *rows[PAGE_ROWS];
    Weir__TopicRow *topics[PAGE_ROWS];
    Weir__TopicCertificate *certificates[DB_TOPIC_KEYS_MAX];
    const Weir__TopicSigningKey *key;
    Weir__QueueRows reply = WEIR__QUEUE_ROWS__INIT;
    reply.rows = rows;
    reply.topics = topics;
    reply.certificates = certificates;
    reply.full = full;
    reply.version = full ? 0 : version;
    reply.newest = db_queue_totals(c->db)->version;
    db_reads_begin(c->db);
    while (reply.version < db_topic_totals(c->db)->setup_version &&
           reply.n_certificates < DB_TOPIC_KEYS_MAX &&
           (key = db_topic_key(c->db, (uint32_t)reply.n_certificates, &arena)) != NULL) {
        certificates[reply.n_certificates++] = key->certificate;
    }
    read_page(c->db, &reply, &arena);
    db_reads_end(c->db);
    queues_reply(c, call, &reply.base);
}

static void reply_rows(struct controller *c, struct session_call *call, uint64_t version,
                       uint64_t extra)
{
    (void)extra;
    reply_page(c, call, version, needs_all(c, version));
}

void queues_await_change(struct controller *c, struct session_call *call, uint64_t position,
                         uint64_t extra, queues_poll_reply *reply)
{
    struct held *poll = hold(c, &own(c)->polls, call, POLL_MS);
    if (poll != NULL) {
        poll->reply_poll = reply;
        poll->position = position;
        poll->extra = extra;
    }
}

void handle_get_queues(struct controller *c, struct session_call *call, Weir__GetQueues *in)
{
    uint64_t newest = db_queue_totals(c->db)->version;
    bool full = needs_all(c, max_u64(in->version, in->full_version));
    if (in->probe) {
        reply_page(c, call, newest, false);
        return;
    }
    ((struct client *)session_data(call->session))->queues_version = full ? 0 : in->version;
    if (in->wait && !full && in->version == newest) {
        queues_await_change(c, call, in->version, 0, reply_rows);
    } else {
        reply_page(c, call, in->version, full);
        controller_wake(c);
    }
}

/* Returns when the next one ends. */
static uint64_t serve_polls(struct controller *c)
{
    LIST_FOR_EACH_SAFE (node, &own(c)->polls) {
        struct held *poll = CONTAINER_OF(node, struct held, node);
        if (!c->active) {
            reply_not_active(c, poll->call);
        } else if (poll->version != db_queue_totals(c->db)->version ||
                   controller_now(c) >= poll->until_ms) {
            poll->reply_poll(c, poll->call, poll->position, poll->extra);
        } else {
            return poll->until_ms;
        }
        held_free(poll);
    }
    return UINT64_MAX;
}

/* ---- changes ---- */

void queues_reply(struct controller *c, struct session_call *call, const ProtobufCMessage *reply)
{
    if (db_error(c->db)->status != STATUS_OK) {
        session_reply_error(call, STATUS_UNAVAILABLE, NULL, "the controller cannot read its state");
    } else {
        reply_message(call, reply);
    }
}

/* The version that all live brokers have confirmed. */
static uint64_t confirmed_version(const struct controller *c)
{
    size_t count = 0;
    const struct db_broker *brokers = watch_brokers(c->watch, &count);
    uint64_t version = UINT64_MAX;
    for (size_t i = 0; i < count; i++) {
        if (brokers[i].alive) {
            const struct client *client = brokers_client(c, brokers[i].id);
            version = min_u64(version, client == NULL ? 0 : client->queues_version);
        }
    }
    return version;
}

/* Returns when to look again. */
static uint64_t serve_changes(struct controller *c)
{
    uint64_t next_ms = UINT64_MAX;
    uint64_t confirmed = list_empty(&own(c)->changes) ? 0 : confirmed_version(c);
    LIST_FOR_EACH_SAFE (node, &own(c)->changes) {
        struct held *change = CONTAINER_OF(node, struct held, node);
        uint64_t due_ms = change->version <= confirmed ? change->not_before_ms : change->until_ms;
        if (!c->active) {
            reply_not_active(c, change->call); /* a retry waits at the next one */
        } else if (controller_now(c) >= due_ms) {
            change->reply_change(c, change->call, change->result);
        } else {
            next_ms = min_u64(next_ms, due_ms);
            continue;
        }
        held_free(change);
    }
    return next_ms;
}

void queues_await_brokers(struct controller *c, struct session_call *call, struct bytes body,
                          queues_change_reply *reply)
{
    Weir__QueueResult *result = weir__queue_result__unpack(NULL, body.size, body.data);
    struct held *change = NULL;
    if (result == NULL) {
        reply_malformed(call);
    } else if (!c->active) {
        reply_not_active(c, call);
    } else {
        change = hold(c, &own(c)->changes, call, CONFIRM_MS);
    }
    if (change == NULL) {
        weir__queue_result__free_unpacked(result, NULL);
        return;
    }
    change->result = result;
    change->reply_change = reply;
    /* No broker's clock may stamp a record that is put after the reply with a time before the start. */
    change->not_before_ms = result->starts_now ? controller_now(c) + COMMAND_QUEUE_CLOCK_MS : 0;
}

/* ---- the duty ---- */

static void serve(struct controller *c)
{
    uint64_t polls_ms = serve_polls(c);
    duty_at(c, DUTY_QUEUE_FEED, min_u64(polls_ms, serve_changes(c)));
}

static uint64_t tick(struct controller *c)
{
    serve(c);
    return 0;
}

static void on_applied(struct controller *c, const struct db_changes *changes)
{
    (void)changes;
    controller_wake(c);
}

static bool make(struct controller *c)
{
    list_init(&own(c)->polls);
    list_init(&own(c)->changes);
    return true;
}

const struct duty queue_feed_duty = {
    .state_bytes = sizeof(struct queue_feed),
    .make = make,
    .tick = tick,
    .applied = on_applied,
    .flush = serve,
    .end = serve,
};
