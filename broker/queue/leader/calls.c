/* The calls LEDGER_*: decoded, held back while the ledger loads or its log is busy, checked against
 * rows, tokens and disks, and given to the core. */
#include <stdlib.h>

#include "base/minmax.h"
#include "broker/queue/leader/internal.h"
#include "proto/schema/in_arena.h"
#include "proto/schema/queue_target.h"

enum {
    WAITING_MS = 2000,
    WAITING_BYTES_MAX = 64 * 1024 * 1024,
    SPARE_CALLS_MAX = 64,
    ENTRY_OVERHEAD_BYTES = 160, /* by which a record may exceed its entry in a request */
};

static const struct method {
    enum rpc_method rpc;
    enum ledger_method core;
    const ProtobufCMessageDescriptor *request;
} methods[] = {
    {RPC_LEDGER_SEND, LEDGER_SEND, &weir__queue_send__descriptor},
    {RPC_LEDGER_RECEIVE, LEDGER_RECEIVE, &weir__queue_receive__descriptor},
    {RPC_LEDGER_SETTLE, LEDGER_SETTLE, &weir__queue_settle__descriptor},
    {RPC_LEDGER_WAIT, LEDGER_WAIT, &weir__queue_wait__descriptor},
    {RPC_LEDGER_LOOK, LEDGER_LOOK, &weir__queue_look__descriptor},
    {RPC_LEDGER_ORDER, LEDGER_ORDER, &weir__queue_order__descriptor},
};

enum call_state { CALL_NEW, CALL_WAITING, CALL_SERVED, CALL_REPLIED };

struct served_call {
    struct ledger_call core;
    struct list node;
    enum call_state state;
    struct ledgers *set;
    struct leadership *leadership; /* while it waits or is served */
    struct session_call *call;
    struct arena arena;
    const Weir__QueueTarget *target;
    size_t bytes; /* of the request */
    uint64_t came_us;

    enum status status;
    const ProtobufCMessage *reply;
    const char *reason;
};

/* ---- replies ---- */

static void leave_list(struct served_call *c)
{
    if (c->state == CALL_WAITING) {
        c->set->waiting_bytes -= c->bytes;
    }
    list_remove(&c->node);
}

/* `reason` must live as long as the call. */
static void finish(struct served_call *c, enum status status, const char *reason)
{
    CHECK(c->state != CALL_REPLIED);
    leave_list(c);
    c->state = CALL_REPLIED;
    c->status = status;
    c->reason = reason != NULL ? reason : status_text(status);
    c->call->cancelled = NULL;
    list_push(&c->set->replies, &c->node);
    c->set->options.schedule(c->set->options.context);
}

static void note_load(const struct served_call *c)
{
    size_t messages = 0, bytes = c->bytes;
    if (c->core.method == LEDGER_SEND) {
        messages = ((const Weir__QueueSend *)c->core.request)->n_entries;
    } else if (c->core.method == LEDGER_RECEIVE && c->reply != NULL) {
        const Weir__QueueReceiveReply *reply = (const Weir__QueueReceiveReply *)c->reply;
        for (; messages < reply->n_messages; messages++) {
            bytes += reply->messages[messages]->body.len;
        }
    }
    report_note_call(c->leadership, c->target->part, messages, bytes);
}

void calls_on_reply(void *context, struct ledger_call *call, enum status status,
                    ProtobufCMessage *reply, const char *reason)
{
    struct served_call *c = CONTAINER_OF(call, struct served_call, core);
    CHECK(c->state == CALL_SERVED && c->leadership == context);
    c->reply = reply;
    if (reply != NULL && call->method == LEDGER_SEND && c->leadership->shard != NULL &&
        c->leadership->is_archived && ((const Weir__QueueSend *)call->request)->source.len > 0) {
        ((Weir__QueueSendReply *)reply)->appended_ms = c->leadership->shard->last_ms;
    }
    note_load(c);
    finish(c, status, reason);
}

static void abandon(struct served_call *c, enum status status, const char *reason)
{
    if (c->state == CALL_SERVED) {
        ledger_cancel(c->leadership->core, &c->core);
    }
    finish(c, status, reason);
}

static void on_cancelled(struct session_call *call)
{
    abandon(call->data, STATUS_CANCELLED, NULL);
}

static void call_free(struct served_call *c)
{
    arena_release(&c->arena);
    free(c);
}

static void recycle(struct served_call *c)
{
    if (c->set->spare_count == SPARE_CALLS_MAX) {
        call_free(c);
        return;
    }
    arena_reuse(&c->arena);
    c->set->spare_count++;
    list_push(c->set->spare_calls.next, &c->node); /* in front: its memory is warm */
}

/* Who leads instead; NULL: the caller goes by its own metadata. */
static const char *hint_for(const struct served_call *c)
{
    const struct ledgers_options *options = &c->set->options;
    const struct route_shard *row =
        c->status == STATUS_NOT_LEADER ? route_shard(options->route, c->target->ledger) : NULL;
    return row != NULL && row->leader_broker != options->broker
               ? route_leader_name(options->route, row->shard)
               : NULL;
}

void calls_send_replies(struct ledgers *set)
{
    struct list replies;
    list_move(&replies, &set->replies);
    LIST_FOR_EACH_SAFE (node, &replies) {
        struct served_call *c = CONTAINER_OF(node, struct served_call, node);
        if (c->status != STATUS_OK) {
            session_reply_error(c->call, c->status, hint_for(c), "%s", c->reason);
        } else if (c->reply != NULL) {
            router_reply(c->call, c->reply);
        } else {
            session_reply(c->call, (struct session_payload){0});
        }
        list_remove(node);
        recycle(c);
    }
}

void calls_fail(struct leadership *l, enum status status, const char *text)
{
    LIST_FOR_EACH_SAFE (node, &l->served) {
        abandon(CONTAINER_OF(node, struct served_call, node), status, text);
    }
    LIST_FOR_EACH_SAFE (node, &l->waiting) {
        abandon(CONTAINER_OF(node, struct served_call, node), status, text);
    }
}

void calls_expire(struct leadership *l)
{
    LIST_FOR_EACH_SAFE (node, &l->served) {
        struct served_call *c = CONTAINER_OF(node, struct served_call, node);
        if (c->call->deadline_ms < ledgers_now_ms(l->set)) {
            abandon(c, STATUS_TIMEOUT, "the ledger has not committed the request in time");
        }
    }
    LIST_FOR_EACH_SAFE (node, &l->waiting) {
        struct served_call *c = CONTAINER_OF(node, struct served_call, node);
        if (net_clock_us() - c->came_us > WAITING_MS * UINT64_C(1000)) {
            abandon(c, STATUS_BUSY,
                    l->is_loaded ? "the ledger waits for its log, or for the queue's stream"
                                 : "the ledger is being loaded");
        }
    }
}

void calls_free_spares(struct ledgers *set)
{
    LIST_FOR_EACH_SAFE (node, &set->spare_calls) {
        call_free(CONTAINER_OF(node, struct served_call, node));
    }
}

/* ---- admission ---- */

NODISCARD static enum status find_part(const struct ledgers *set, const Weir__QueueTarget *target,
                                       struct catalog_part *out)
{
    const struct catalog *catalog = set->options.catalog;
    if (!catalog_part(catalog, target->part, out)) {
        return catalog_version(catalog) >= max_u64(target->row_version, 1) ? STATUS_EXPIRED
                                                                           : STATUS_UNAVAILABLE;
    }
    return out->is_dropped                                                ? STATUS_EXPIRED
           : out->ledger != target->ledger || out->queue != target->queue ? STATUS_INVALID
           : out->row->version < target->row_version                      ? STATUS_UNAVAILABLE
                                                                          : STATUS_OK;
}

enum status calls_check_target(const struct ledgers *set, const Weir__QueueTarget *target)
{
    struct catalog_part part;
    return find_part(set, target, &part);
}

/* NULL: it has none. */
static uint8_t *token_of(const struct served_call *c)
{
    const void *request = c->core.request;
    const ProtobufCBinaryData *token =
        c->core.method == LEDGER_SEND    ? &((const Weir__QueueSend *)request)->token
        : c->core.method == LEDGER_ORDER ? &((const Weir__QueueOrder *)request)->token
                                         : NULL;
    return token != NULL && token->len == LEDGER_TOKEN_BYTES ? token->data : NULL;
}

/* BUSY: the shard does not know its tokens at the moment. */
NODISCARD static enum status find_original(const struct shard *shard, struct served_call *c)
{
    const uint8_t *token = token_of(c);
    if (token == NULL) {
        return STATUS_OK;
    }
    if (!shard->producers_built) {
        return STATUS_BUSY;
    }
    struct batch_header h = {.count = BATCH_RECORDS_MAX};
    memcpy(h.dedup_token, token, sizeof(h.dedup_token));
    struct token_batch original;
    enum status status = shard_find_original(shard, &h, &original);
    if (status != STATUS_EXISTS) {
        return status;
    }
    c->core.original_offset = original.base;
    c->core.original_count = original.count;
    return STATUS_OK;
}

/* New messages stop at the disk reserve. Everything else may use half of it. */
NODISCARD static enum status check_space(const struct leadership *l, const struct served_call *c)
{
    if (c->core.method != LEDGER_SEND || c->core.original_count > 0) {
        return STATUS_OK;
    }
    size_t entries = ((const Weir__QueueSend *)c->core.request)->n_entries;
    size_t bytes = BATCH_HEADER_BYTES + c->bytes + entries * ENTRY_OVERHEAD_BYTES;
    enum status status = l->replicas.disk_full
                             ? STATUS_DISK_FULL
                             : store_admit(shards_store(l->set->options.shards), bytes);
    return status == STATUS_BUSY ? STATUS_OK : status; /* the outbox keeps it, and its place */
}

static bool is_stream_known(struct leadership *l, const struct served_call *c,
                            const struct catalog_part *part)
{
    bool counts =
        c->core.method == LEDGER_LOOK &&
        ((const Weir__QueueLook *)c->core.request)->what == WEIR__QUEUE_LOOK__WHAT__COUNTS;
    return cursors_ensure(l, part) && (!counts || cursors_are_measured(l, part, c->came_us));
}

/* BUSY: it has to wait. */
NODISCARD static enum status check(struct leadership *l, struct served_call *c)
{
    struct catalog_part part;
    enum status status = find_part(l->set, c->target, &part);
    if (status == STATUS_OK && part.row->kind == WEIR__QUEUE_ROW__KIND__STREAM &&
        !is_stream_known(l, c, &part)) {
        return STATUS_BUSY;
    }
    status = status == STATUS_OK ? l->outbox.blocked : status;
    if (status != STATUS_OK || l->shard == NULL) {
        return l->shard == NULL ? STATUS_NOT_LEADER : status;
    }
    status = l->shard->is_stalled ? STATUS_NO_QUORUM : find_original(l->shard, c);
    l->set->is_blocked |= status == STATUS_BUSY; /* until the store has read the tokens */
    return status == STATUS_OK ? check_space(l, c) : status;
}

static const char *reason_for(enum status status)
{
    switch ((int)status) {
    case STATUS_EXPIRED:
        return "the queue, or this part of it, no longer exists";
    case STATUS_UNAVAILABLE:
        return "the ledger's leader does not know the queue's newest settings yet";
    case STATUS_DISK_FULL:
        return "a broker's disk is full: consume messages, free space, or lower disk-reserve";
    case STATUS_TOO_LARGE:
        return "the request does not fit the broker's ring-bytes or journal-file-bytes";
    default:
        return NULL;
    }
}

static bool takes_calls(const struct leadership *l)
{
    return leadership_serves(l) && l->outbox.blocked != STATUS_BUSY &&
           ledger_failure(l->core) == NULL;
}

/* At the beginning of a planned switch, consumers may still delete the messages that they have. */
static const char *fence_of_call(const struct shard *shard, enum ledger_method method)
{
    const struct shard_handover handover = shard_handover(shard);
    bool is_draining = handover.id != 0 && !handover.is_frozen;
    return method == LEDGER_LOOK || (method == LEDGER_SETTLE && is_draining)
               ? NULL
               : shard_site_refusal(shard);
}

/* False: it has to wait. */
static bool admit(struct leadership *l, struct served_call *c)
{
    const char *refusal = l->shard == NULL ? NULL : fence_of_call(l->shard, c->core.method);
    if (refusal != NULL) {
        finish(c, STATUS_BUSY, refusal);
        return true;
    }
    enum status status = takes_calls(l) ? check(l, c) : STATUS_BUSY;
    if (status == STATUS_OK) {
        leave_list(c);
        c->state = CALL_SERVED;
        list_push(&l->served, &c->node);
        ledger_call(l->core, ledgers_cluster_ms(l->set), &c->core);
    } else if (status != STATUS_BUSY) {
        finish(c, status, reason_for(status));
    }
    return status != STATUS_BUSY;
}

void calls_admit(struct leadership *l)
{
    LIST_FOR_EACH_SAFE (node, &l->waiting) {
        if (!admit(l, CONTAINER_OF(node, struct served_call, node)) && !takes_calls(l)) {
            return;
        }
    }
}

static void enter(struct leadership *l, struct served_call *c)
{
    /* One request may go to several parts of a ledger, which has one table of tokens. */
    uint8_t *token = token_of(c);
    if (token != NULL) {
        put_u64(token, get_u64(token) ^ c->target->part);
    }
    c->leadership = l;
    c->call->data = c;
    c->call->cancelled = on_cancelled;
    host_wake(l->host);
    if (leadership_serves(l)) {
        leadership_update_conditions(l);
    }
    if (list_empty(&l->waiting) && admit(l, c)) {
        return;
    }
    if (c->set->waiting_bytes + c->bytes > WAITING_BYTES_MAX) {
        finish(c, STATUS_BUSY, "too many requests wait for this broker's ledgers");
        return;
    }
    c->state = CALL_WAITING;
    c->set->waiting_bytes += c->bytes;
    list_push(&l->waiting, &c->node);
}

/* ---- decoding ---- */

/* NULL when out of memory. */
static struct served_call *decode(struct ledgers *set, struct session_call *call,
                                  const struct method *method)
{
    struct served_call *c;
    if (set->spare_count > 0) {
        set->spare_count--;
        c = CONTAINER_OF(list_pop(&set->spare_calls), struct served_call, node);
    } else {
        c = calloc(1, sizeof(*c));
    }
    if (c == NULL) {
        return NULL;
    }
    const struct arena arena = c->arena;
    *c = (struct served_call){.core = {.method = method->core, .arena = &c->arena},
                              .set = set,
                              .call = call,
                              .arena = arena,
                              .bytes = call->body.size,
                              .came_us = net_clock_us()};
    list_init(&c->node);
    c->arena.limit = ARENA_REQUEST_LIMIT;
    c->core.request = protobuf_c_message_unpack(method->request, IN_ARENA(&c->arena),
                                                call->body.size, call->body.data);
    c->target = c->core.request == NULL ? NULL : queue_target_of(c->core.request);
    return c;
}

/* A closed part without messages must not stop its queue when its key is disabled. */
static bool is_emptied_without_key(const struct served_call *c, enum status failure)
{
    struct catalog_part part;
    return status_is_of_key(failure) && failure != STATUS_KEY_UNAVAILABLE &&
           find_part(c->set, c->target, &part) == STATUS_OK &&
           queue_part_is_emptied(part.layout, part.index);
}

/* To a send it is closed, so that a transfer goes on to the next layout. To other calls it is gone. */
static void reply_emptied(struct served_call *c)
{
    if (c->core.method != LEDGER_SEND) {
        finish(c, STATUS_EXPIRED, reason_for(STATUS_EXPIRED));
        return;
    }
    size_t count = ((const Weir__QueueSend *)c->core.request)->n_entries;
    struct {
        Weir__QueueSendReply reply;
        Weir__QueueSendReply__Result closed, *results[];
    } *out = arena_take(&c->arena, sizeof(*out) + count * sizeof(Weir__QueueSendReply__Result *));
    if (out != NULL) {
        weir__queue_send_reply__init(&out->reply);
        weir__queue_send_reply__result__init(&out->closed);
        out->closed.status = STATUS_SEALED;
        out->reply.results = out->results;
        while (out->reply.n_results < count) {
            out->results[out->reply.n_results++] = &out->closed;
        }
        c->reply = &out->reply.base;
    }
    finish(c, out != NULL ? STATUS_OK : STATUS_NO_MEMORY, NULL);
}

static void route_call(struct served_call *c)
{
    struct ledger_host *host = host_find(c->set, c->target->ledger);
    if (host != NULL && host->leadership == NULL) {
        host_follow(host);
    }
    if (host != NULL && host->leadership != NULL) {
        enter(host->leadership, c);
    } else if (calls_check_target(c->set, c->target) == STATUS_EXPIRED) {
        finish(c, STATUS_EXPIRED, reason_for(STATUS_EXPIRED));
    } else if (host != NULL && is_emptied_without_key(c, host->failure.status)) {
        reply_emptied(c);
    } else if (host != NULL && host->failure.status != STATUS_OK) {
        finish(c, host->failure.status,
               (const char *)arena_copy(&c->arena, bytes_of_string(host->failure.text)).data);
    } else {
        bool is_alone = host != NULL && host->shard->open && host->shard->is_alone;
        finish(c, is_alone ? STATUS_NO_QUORUM : STATUS_NOT_LEADER, NULL);
    }
}

bool ledgers_called(struct ledgers *set, struct session_call *call)
{
    const struct method *method = methods, *end = methods + sizeof(methods) / sizeof(methods[0]);
    while (method < end && method->rpc != call->method) {
        method++;
    }
    if (method == end) {
        return false;
    }
    struct served_call *c = set->closing ? NULL : decode(set, call, method);
    if (c == NULL) {
        enum status status = set->closing ? STATUS_CLOSING : STATUS_NO_MEMORY;
        session_reply_error(call, status, NULL, "broker-%u: %s", set->options.broker,
                            status_text(status));
    } else if (c->target == NULL) {
        finish(c, STATUS_INVALID, "the request cannot be decoded, or names no part");
    } else {
        route_call(c);
    }
    return true;
}
