/* The rows of queues reach brokers (GET_QUEUES), and a change is acknowledged when they have it. */
#include <stdlib.h>

#include "base/cleanup.h"
#include "base/minmax.h"
#include "controller/active/duty.h"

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

static void reply_page(struct controller *c, struct session_call *call, uint64_t version, bool full)
{
    AUTO(arena_release) struct arena arena = {0};
    Weir__QueueRow *rows[PAGE_ROWS];
    Weir__QueueRows reply = WEIR__QUEUE_ROWS__INIT;
    reply.rows = rows;
    reply.full = full;
    reply.version = full ? 0 : version;
    reply.newest = db_queue_totals(c->db)->version;
    db_reads_begin(c->db);
    while (reply.version < reply.newest && reply.n_rows < PAGE_ROWS && arena.taken < PAGE_BYTES) {
        Weir__QueueRow *row = db_queue_since(c->db, DB_QUEUES_ALL, reply.version, &arena);
        reply.version = row == NULL ? reply.newest : row->version;
        if (row != NULL) {
            rows[reply.n_rows++] = row;
        }
    }
    db_reads_end(c->db);
    queues_reply(c, call, &reply.base);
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
        (void)hold(c, &own(c)->polls, call, POLL_MS);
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
            reply_page(c, poll->call, poll->version, needs_all(c, poll->version));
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

void queues_abridge(Weir__QueueRow *row)
{
    static char none[] = "";
    row->n_tags = 0;
    row->settings->policy = row->settings->redrive_allow_policy = none;
}

static void reply_change(struct controller *c, const struct held *change)
{
    AUTO(arena_release) struct arena arena = {0};
    const Weir__QueueResult *result = change->result;
    Weir__QueueRow *rows[QUEUES_ADOPTED_MAX];
    Weir__QueueControlReply reply = WEIR__QUEUE_CONTROL_REPLY__INIT;
    reply.existed = result->existed;
    reply.task = result->task;
    reply.rows = rows;
    reply.row = db_queue_find(c->db, result->queue, "", &arena);
    if (reply.row != NULL && change->call->caller.role == RPC_ROLE_USER) {
        queues_abridge(reply.row); /* reading the rest needs another permission */
    }
    for (size_t i = 0; i < result->n_adopted && i < QUEUES_ADOPTED_MAX; i++) {
        if ((rows[reply.n_rows] = db_queue_find(c->db, result->adopted[i], "", &arena)) != NULL) {
            queues_abridge(rows[reply.n_rows++]);
        }
    }
    if (result->queue != 0 && reply.row == NULL) {
        session_reply_error(change->call, STATUS_NOT_FOUND, NULL, COMMAND_NO_QUEUE);
    } else {
        queues_reply(c, change->call, &reply.base);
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
            reply_change(c, change);
        } else {
            next_ms = min_u64(next_ms, due_ms);
            continue;
        }
        held_free(change);
    }
    return next_ms;
}

void queues_acknowledge(struct controller *c, struct session_call *call, struct bytes body)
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
