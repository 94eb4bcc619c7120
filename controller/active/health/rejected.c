/* The calls about stores of rejected records, and the duty that lets them expire and go with their
 * sources (docs/internals/rejected.md). */
#include "controller/active/health/rejected.h"

#include "base/cleanup.h"
#include "base/minmax.h"
#include "controller/active/cluster/cluster.h"
#include "controller/active/keys/keys.h"
#include "controller/context/flows.h"
#include "controller/context/rights.h"
#include "controller/state/command/rejected.h"
#include "controller/state/db/rejected.h"
#include "lib/flow/extents.h"
#include "lib/flow/totals.h"
#include "proto/schema/archive_rules.h"
#include "proto/schema/command_version.h"

enum {
    UPKEEP_EVERY_MS = 5000,
    UPKEEP_STORES_MAX = 16,
    WORKER_NAME_MAX = 128,
    REFUSAL_BYTES_MAX = 1000,
};

static uint64_t store_bytes_max(const struct controller *c)
{
    return c->options.rejected_bytes != 0 ? c->options.rejected_bytes : CONTROLLER_REJECTED_BYTES;
}

static bool is_store_full(const struct controller *c, const Weir__RejectedStore *store)
{
    return rejected_is_full(store, store_bytes_max(c));
}

static bool has_stores(struct controller *c, struct session_call *call)
{
    char why[GATE_TEXT_BYTES];
    if (command_is_held_back(c, COMMAND_VERSION_9, why)) {
        session_reply_error(call, STATUS_UNSUPPORTED, NULL, "%s", why);
        return false;
    }
    return true;
}

static bool are_valid_ids(Weir__RejectedIds *const *sets, size_t count)
{
    bool is_valid = count <= (size_t)4 * REJECTED_EXTENTS_MAX;
    for (size_t i = 0; is_valid && i < count; i++) {
        is_valid = ids_are_valid(sets[i]);
    }
    return is_valid;
}

static void on_store_changed(struct controller *c, struct session_call *call, struct bytes body)
{
    (void)c;
    reply_result(call, body, &weir__rejected_reply__descriptor);
}

struct rejected_source {
    uint32_t stream;
    uint64_t queue;
    const Weir__StreamAttributes *attributes; /* of the stream that has its records */
    uint64_t retention_ms;                    /* 0: it depends on a size */
};

/* False: the call was answered. */
static bool find_source(struct controller *c, struct session_call *call, const char *name,
                        bool is_queue, struct arena *arena, struct rejected_source *out)
{
    const Weir__QueueRow *queue = is_queue ? db_queue_find(c->db, 0, name, arena) : NULL;
    const struct db_stream *stream = is_queue ? watch_stream(c->watch, access_queue_stream(queue))
                                              : watch_stream_find(c->watch, name);
    if (stream == NULL || stream->state == DB_STREAM_DELETING) {
        session_reply_error(call, STATUS_NOT_FOUND, NULL, "there is no %s %.200s",
                            is_queue ? "queue" : "stream", name);
        return false;
    }
    const Weir__StreamAttributes *attributes = watch_attributes(c->watch, stream->id);
    *out = (struct rejected_source){
        .stream = queue == NULL ? stream->id : 0,
        .queue = queue == NULL ? 0 : queue->id,
        .attributes = attributes,
        .retention_ms = queue != NULL && queue->stream == 0 ? queue->settings->retention_s * 1000ULL
                        : attributes->retention_mib != 0    ? 0
                                                            : stream->retention_hours * 3600000ULL};
    return true;
}

/* ---- REJECTED_CONTROL ---- */

/* Fills in what only replies have. False: the caller may not know of the store. */
static bool describe_store(struct controller *c, const struct session_call *call,
                           Weir__RejectedStore *store, struct arena *arena)
{
    Weir__Flow flow = WEIR__FLOW__INIT;
    flow.kind = store->kind;
    flow.name = store->flow;
    store->is_full = is_store_full(c, store);
    store->is_orphaned = rejected_is_orphaned(c->db, store);
    store->may_read = rights_read_rejected(c, call, store->source_stream, store->source_queue);
    if (store->retry != NULL && call->caller.role != RPC_ROLE_WORKER) {
        store->retry->note.len = 0;
    }
    return db_rejected_source(c->db, store->source_stream, store->source_queue, arena) != NULL &&
           (store->may_read || flows_is_visible(c, call, &flow));
}

static bool store_matches(const Weir__RejectedStore *store, const Weir__RejectedControl *in)
{
    return (in->kind == FLOW_KIND(APP) || in->kind == store->kind) &&
           (in->flow[0] == '\0' || strcmp(in->flow, store->flow) == 0) &&
           (in->source[0] == '\0' || (strcmp(in->source, store->source) == 0 &&
                                      in->is_queue == (store->source_queue != 0))) &&
           (!in->only_retries || rejected_has_retry(store));
}

static void list_stores(struct controller *c, struct session_call *call,
                        const Weir__RejectedControl *in, struct arena *arena,
                        Weir__RejectedReply *out)
{
    size_t streams = 0; /* each store has one */
    (void)watch_streams(c->watch, &streams);
    out->stores = arena_take(arena, (streams + 1) * sizeof(*out->stores));
    for (Weir__RejectedStore *store = db_rejected_next(c->db, 0, arena);
         store != NULL && !arena->failed && out->n_stores < streams;
         store = db_rejected_next(c->db, store->id, arena)) {
        if (store_matches(store, in) && describe_store(c, call, store, arena)) {
            out->stores[out->n_stores++] = store;
        }
    }
}

static void reply_stores(struct controller *c, struct session_call *call,
                         const Weir__RejectedControl *in)
{
    AUTO(arena_release) struct arena arena = {0};
    Weir__RejectedReply reply = WEIR__REJECTED_REPLY__INIT;
    Weir__RejectedStore *store = NULL;
    struct rejected_source source;
    if (in->source[0] != '\0' && !find_source(c, call, in->source, in->is_queue, &arena, &source)) {
        return;
    }
    if (in->action == WEIR__REJECTED_CONTROL__ACTION__LIST) {
        list_stores(c, call, in, &arena, &reply);
    } else if ((store = db_rejected_get(c->db, in->store, &arena)) != NULL &&
               describe_store(c, call, store, &arena)) {
        reply.stores = &store;
        reply.n_stores = 1;
        reply.extents = db_extents(c->db, store, 0, &arena, &reply.n_extents);
        for (size_t i = 0; i < reply.n_extents; i++) {
            reply.extents[i]->n_spans = 0;
        }
    } else if (!arena.failed) {
        session_reply_error(call, STATUS_NOT_FOUND, NULL,
                            "there is no store %u of rejected records", in->store);
        return;
    }
    if (arena.failed) {
        reply_no_memory(call);
    } else {
        reply_message(call, &reply.base);
    }
}

static void on_store_controlled(struct controller *c, struct session_call *call, struct bytes body)
{
    if (c->active) { /* so that the caller's next check of health sees it */
        flows_run_round(duty_state(c, DUTY_FLOWS));
    }
    on_store_changed(c, call, body);
}

void handle_rejected_control(struct controller *c, struct session_call *call,
                             Weir__RejectedControl *in)
{
    if (!has_stores(c, call)) {
        return;
    }
    if ((unsigned)in->action > WEIR__REJECTED_CONTROL__ACTION__RETRY ||
        !are_valid_ids(in->ids, in->n_ids)) {
        session_reply_error(call, STATUS_INVALID, NULL, "the request is malformed");
    } else if (in->action <= WEIR__REJECTED_CONTROL__ACTION__GET) {
        reply_stores(c, call, in);
    } else {
        Weir__CmdRejected change = WEIR__CMD_REJECTED__INIT;
        change.control = in;
        Weir__Command command = COMMAND(REJECTED, rejected, &change);
        command.request = in->request;
        command_for_call(c, call, &command, 1 + (uint32_t)in->n_ids, on_store_controlled);
    }
}

/* ---- PREPARE ---- */

/* The id of the key of new records; "": there is none. */
static char *key_id_of(const Weir__StreamAttributes *a)
{
    static char none[1];
    return !a->encrypted ? none : a->ring_key[0] != '\0' ? a->ring_key : a->key_id;
}

static bool has_key_of(const struct controller *c, const Weir__StreamAttributes *store,
                       const Weir__StreamAttributes *source)
{
    /* An archive that may have no plaintext must not get any from here. */
    bool must_stay = store->encrypted && store->archive_local_s != 0 &&
                     !archive_is_encrypted(watch_settings(c->watch)->archive) &&
                     store->archive_plaintext != WEIR__STREAM_ATTRIBUTES__PLAINTEXT__ALLOWED;
    return source->encrypted ? strcmp(key_id_of(store), key_id_of(source)) == 0 &&
                                   strcmp(store->key_id, source->key_id) == 0
                             : !store->encrypted || must_stay;
}

static void reply_preparing(struct controller *c, struct session_call *call, struct bytes body)
{
    (void)c, (void)body;
    session_reply_error(call, STATUS_IN_USE, NULL,
                        "the stream for rejected records is not ready yet");
}

static void propose_prepare(struct controller *c, struct session_call *call,
                            Weir__CmdRejected__Prepare *prepare)
{
    Weir__CmdRejected change = WEIR__CMD_REJECTED__INIT;
    change.prepare = prepare;
    command_for_call(c, call, &COMMAND(REJECTED, rejected, &change), PIPELINE_SHARD_WEIGHT,
                     reply_preparing);
}

static void propose_key(struct controller *c, struct session_call *call,
                        Weir__CmdRejected__Prepare *prepare, const Weir__StreamAttributes *source)
{
    Weir__StreamControl__Encryption made = WEIR__STREAM_CONTROL__ENCRYPTION__INIT;
    made.key_id = key_id_of(source);
    enum status status = source->encrypted ? ring_data_key(c, prepare->store, &made) : STATUS_OK;
    if (status != STATUS_OK) {
        session_reply_error(call, status, NULL, "rejected records cannot be encrypted: %s",
                            status_text(status));
        return;
    }
    prepare->key = made.data_key.len > 0 ? made.ring_key : made.key_id;
    prepare->key_name = source->key_id;
    prepare->data_key = made.data_key;
    prepare->key_version = made.ring_version;
    propose_prepare(c, call, prepare);
    if (made.data_key.len > 0) {
        free(made.data_key.data);
        free(made.ring_key);
    }
}

/* A retry is the way out of a full store, and frees the old copy of a record only after it has kept the
 * new one. So it may use twice the space. */
static bool has_room(const struct controller *c, Weir__RejectedStore store, bool is_retry)
{
    if (is_retry) {
        store.bytes /= 2;
        store.records /= 2;
        store.extents /= 2;
    }
    return !is_store_full(c, &store);
}

/* Replies with the store if it is ready. Otherwise takes one step, and the worker asks again. */
static void handle_prepare(struct controller *c, struct session_call *call,
                           const Weir__RejectedWork *in)
{
    AUTO(arena_release) struct arena arena = {0};
    struct rejected_source source;
    if (!find_source(c, call, in->source, in->is_queue, &arena, &source)) {
        return;
    }
    Weir__RejectedStore *store =
        db_rejected_find(c->db, in->owner, source.stream, source.queue, &arena);
    const struct db_stream *stream = store == NULL ? NULL : watch_stream(c->watch, store->id);
    bool is_retry = in->unread_since_ms == UINT64_MAX;
    Weir__CmdRejected__Prepare prepare = WEIR__CMD_REJECTED__PREPARE__INIT;
    prepare.owner = in->owner;
    prepare.source_stream = source.stream;
    prepare.source_queue = source.queue;
    prepare.store = stream == NULL || stream->state == DB_STREAM_DELETING ? 0 : stream->id;
    if (prepare.store == 0) {
        propose_prepare(c, call, &prepare);
    } else if (stream->state != DB_STREAM_ACTIVE) {
        reply_preparing(c, call, (struct bytes){0});
    } else if (!has_key_of(c, watch_attributes(c->watch, store->id), source.attributes)) {
        propose_key(c, call, &prepare, source.attributes);
    } else if (has_room(c, *store, is_retry)) {
        Weir__RejectedReply reply = WEIR__REJECTED_REPLY__INIT;
        reply.stores = &store;
        reply.n_stores = 1;
        reply_message(call, &reply.base);
    } else if (!is_retry &&
               (source.retention_ms == 0 ||
                controller_clock_ms(c) >= in->unread_since_ms + source.retention_ms / 2)) {
        prepare.evicts_to_bytes = store_bytes_max(c);
        propose_prepare(c, call, &prepare);
    } else {
        session_reply_error(call, STATUS_LIMIT, NULL,
                            "its store of rejected records is full: retry or dismiss the oldest "
                            "ones, see weirctl rejected list --%s %s",
                            flow_kind_name(store->kind), store->flow);
    }
}

/* ---- REJECTED_WORK ---- */

void handle_rejected_work(struct controller *c, struct session_call *call, Weir__RejectedWork *in)
{
    bool is_valid = (unsigned)in->action <= WEIR__REJECTED_WORK__ACTION__END &&
                    are_valid_ids(in->ids, in->n_ids) && in->n_kept <= REJECTED_EXTENTS_MAX &&
                    strlen(in->worker) <= WORKER_NAME_MAX && in->note.len <= RETRY_NOTE_BYTES_MAX &&
                    strlen(in->refusal) <= REFUSAL_BYTES_MAX;
    for (size_t i = 0; is_valid && i < in->n_kept; i++) {
        is_valid = extent_is_valid(in->kept[i]);
    }
    if (!has_stores(c, call)) {
        return;
    }
    if (!is_valid) {
        session_reply_error(call, STATUS_INVALID, NULL,
                            "the request is malformed, or a text in it is too long");
    } else if (in->action == WEIR__REJECTED_WORK__ACTION__PREPARE) {
        handle_prepare(c, call, in);
    } else {
        Weir__CmdRejected change = WEIR__CMD_REJECTED__INIT;
        change.work = in;
        Weir__Command command = COMMAND(REJECTED, rejected, &change);
        command.request = in->request;
        command_for_call(c, call, &command, 2 + (uint32_t)(in->n_kept + in->n_ids),
                         on_store_changed);
    }
}

/* ---- health ---- */

void rejected_add_to_flow(struct flows *all, struct flow *flow, uint64_t definition)
{
    const Weir__RejectedStore *store;
    for (uint32_t at = 0; flow != NULL && (store = db_rejected_next_of(all->c->db, definition, at,
                                                                       &all->arena)) != NULL;
         at = store->id) {
        Weir__Flow *facts = &flow->facts;
        facts->open_rejected += store->open;
        facts->has_full_store |= is_store_full(all->c, store);
        uint64_t ago_ms = all->clock_ms - min_u64(all->clock_ms, store->lost_ms);
        if (store->lost > 0 && ago_ms < FLOW_REMEMBERED_MS) {
            facts->dropped_ms = facts->dropped > 0 ? min_u64(facts->dropped_ms, ago_ms) : ago_ms;
            facts->dropped += store->lost;
            facts->lost_rejected += store->lost;
        }
    }
}

void rejected_add_deleted_flows(struct flows *all)
{
    const Weir__RejectedStore *store;
    for (uint32_t at = 0; (store = db_rejected_next(all->c->db, at, &all->arena)) != NULL;
         at = store->id) {
        struct flow *flow = store->open > 0 && rejected_is_orphaned(all->c->db, store)
                                ? flow_track(&all->tracker, store->kind, store->flow, FLOW_DELETED)
                                : NULL;
        if (flow != NULL) {
            flow->facts.open_rejected += store->open;
            flow->facts.is_rejecting = true;
        }
    }
}

/* ---- the duty ---- */

static uint64_t keep_stores_up(struct controller *c)
{
    AUTO(arena_release) struct arena arena = {0};
    uint32_t due[UPKEEP_STORES_MAX];
    const uint64_t now_ms = controller_clock_ms(c);
    Weir__CmdRejected change = WEIR__CMD_REJECTED__INIT;
    change.upkeep = due;
    const Weir__RejectedStore *store;
    for (uint32_t at = 0; change.n_upkeep < UPKEEP_STORES_MAX &&
                          (store = db_rejected_next(c->db, at, &arena)) != NULL;
         arena_reuse(&arena)) {
        at = store->id;
        if (watch_stream(c->watch, at) == NULL ||
            db_rejected_source(c->db, store->source_stream, store->source_queue, &arena) == NULL ||
            (rejected_has_retry(store) && rejected_is_orphaned(c->db, store)) ||
            (rejected_is_due(store, now_ms) && expiry_clock_is_confirmed(c, now_ms))) {
            due[change.n_upkeep++] = at;
        }
    }
    if (change.n_upkeep > 0) {
        command_of_ours(c, &COMMAND(REJECTED, rejected, &change),
                        (uint32_t)change.n_upkeep * PIPELINE_SHARD_WEIGHT);
    }
    return controller_now(c) + UPKEEP_EVERY_MS;
}

static uint64_t begin_upkeep(struct controller *c)
{
    return controller_now(c) + UPKEEP_EVERY_MS;
}

const struct duty rejected_duty = {.begin = begin_upkeep, .tick = keep_stores_up};
