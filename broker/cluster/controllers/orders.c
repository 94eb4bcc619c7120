/* What controllers tell, and what they are told about it. */
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/check.h"
#include "base/cleanup.h"
#include "base/minmax.h"
#include "base/shard_names.h"
#include "base/trace.h"
#include "broker/cluster/controllers/internal.h"
#include "proto/schema/moves.pb-c.h"

enum { GATHERED_MAX = 4096 /* shards in one message */ };

/* ---- gathering ---- */

/* Rows are the messages that will be sent. These two point into themselves only then: until then the
 * array may move. */
struct report_row {
    Weir__ReportShard message;
    Weir__ReplicaId replica;
};

struct learned_row {
    Weir__LearnedShard message;
    Weir__ReplicaId learner;
};

/* Out of memory: the controllers ask again. */
static void gather(struct orders *o, struct gathered *g, const void *row, size_t row_bytes)
{
    if (array_room_u32(&g->items, row_bytes, g->count, &g->capacity)) {
        memcpy((char *)g->items + g->count++ * row_bytes, row, row_bytes);
        g->item_bytes = row_bytes;
        o->options.schedule(o->options.context);
    }
}

void orders_release(struct orders *o)
{
    free(o->reports.items);
    free(o->leadings.items);
    free(o->resignations.items);
    free(o->seals.items);
    free(o->learned.items);
    free(o->drops.items);
}

void orders_report(struct orders *o, const struct shard *shard, uint32_t epoch,
                   const struct replica_report *report)
{
    struct report_row row = {WEIR__REPORT_SHARD__INIT, WEIR__REPLICA_ID__INIT};
    row.replica.broker = shard->self.broker;
    row.replica.disk_gen = shard->self.disk_gen;
    row.message.shard = shard->id;
    row.message.epoch = epoch;
    row.message.ok = report->ok;
    row.message.certain = report->certain;
    row.message.restarted = report->restarted;
    row.message.promised = report->promised;
    row.message.last_epoch = report->last_epoch;
    row.message.end = report->end;
    row.message.log_start = report->log_start;
    row.message.commit_hint = report->commit_hint;
    row.message.commit_epoch = report->commit_epoch;
    row.message.holes = report->holes.count;
    row.message.holes_begin = report->holes.begin;
    row.message.holes_end = report->holes.end;
    row.message.generation = shard->log_generation;
    gather(o, &o->reports, &row, sizeof(row));
}

void orders_leading(struct orders *o, const struct shard *shard)
{
    Weir__LeadingShard row = WEIR__LEADING_SHARD__INIT;
    row.shard = shard->id;
    row.epoch = shard->epoch;
    row.generation = shard->generation;
    gather(o, &o->leadings, &row, sizeof(row));
}

void orders_sealed(struct orders *o, const struct shard *shard, uint64_t end, uint64_t time_ms)
{
    Weir__SealedShard row = WEIR__SEALED_SHARD__INIT;
    row.shard = shard->id;
    row.epoch = shard->epoch;
    row.end = end;
    row.time_ms = time_ms;
    row.ordinal_end = shard->tally.ordinal_end;
    gather(o, &o->seals, &row, sizeof(row));
}

void orders_resign(struct orders *o, uint64_t shard, uint32_t epoch, uint32_t promised,
                   uint32_t heir)
{
    Weir__ResignShard row = WEIR__RESIGN_SHARD__INIT;
    row.shard = shard;
    row.epoch = epoch;
    row.promised = promised;
    row.heir = heir;
    gather(o, &o->resignations, &row, sizeof(row));
}

void orders_learned(struct orders *o, const struct shard *shard, struct replica_id learner)
{
    struct learned_row row = {WEIR__LEARNED_SHARD__INIT, WEIR__REPLICA_ID__INIT};
    row.learner.broker = learner.broker;
    row.learner.disk_gen = learner.disk_gen;
    row.message.shard = shard->id;
    row.message.epoch = shard->epoch;
    gather(o, &o->learned, &row, sizeof(row));
}

void orders_dropped(struct orders *o, uint64_t shard)
{
    gather(o, &o->drops, &shard, sizeof(shard));
}

/* ---- sending ---- */

static void send_to(struct session *session, enum rpc_method method, const ProtobufCMessage *body)
{
    if (session != NULL) {
        status_ignore(session_send(session, method, (struct session_payload){.body = body}),
                      "the controllers ask again");
    }
}

/* Sends all of `g`, in as many messages as that takes. `count` and `rows` are fields of `message`. */
static void send_all(struct gathered *g, struct session *to, enum rpc_method method,
                     const ProtobufCMessage *message, size_t *count, void *rows)
{
    AUTO(free_pointer) void **some = calloc(min_u64(g->count, GATHERED_MAX), sizeof(void *));
    memcpy(rows, (void *)&some, sizeof(some));
    for (uint32_t at = 0; some != NULL && at < g->count;) {
        for (*count = 0; *count < GATHERED_MAX && at < g->count; at++) {
            some[(*count)++] = (char *)g->items + at * g->item_bytes;
        }
        send_to(to, method, message);
    }
    g->count = 0;
}

#define SEND_ALL(o, g, to, method, Message, message_init)                                       \
    do {                                                                                        \
        if ((g)->count > 0) {                                                                   \
            Message message;                                                                    \
            message_init(&message);                                                             \
            message.boot = (o)->options.boot;                                                   \
            send_all(g, to, method, &message.base, &message.n_shards, (void *)&message.shards); \
        }                                                                                       \
    } while (0)

void orders_turn(struct orders *o)
{
    /* While no controller is active, replies are dropped: the next one asks again. */
    struct session *active = orders_session(o);
    struct report_row *reports = o->reports.items;
    struct learned_row *learned = o->learned.items;
    for (uint32_t i = 0; i < o->reports.count; i++) {
        reports[i].message.replica = &reports[i].replica;
    }
    for (uint32_t i = 0; i < o->learned.count; i++) {
        learned[i].message.learner = &learned[i].learner;
    }
    SEND_ALL(o, &o->reports, active, RPC_FENCE_REPORT, Weir__FenceReport, weir__fence_report__init);
    SEND_ALL(o, &o->leadings, active, RPC_LEADING, Weir__Leading, weir__leading__init);
    SEND_ALL(o, &o->seals, active, RPC_SHARDS_SEALED, Weir__ShardsSealed,
             weir__shards_sealed__init);
    SEND_ALL(o, &o->resignations, active, RPC_RESIGN, Weir__Resign, weir__resign__init);
    SEND_ALL(o, &o->learned, active, RPC_LEARNED, Weir__Learned, weir__learned__init);
    if (o->drops.count > 0) {
        Weir__ShardsDropped message = WEIR__SHARDS_DROPPED__INIT;
        message.disk_gen = o->disk_gen;
        message.n_shards = o->drops.count;
        message.shards = o->drops.items;
        send_to(active, RPC_SHARDS_DROPPED, &message.base);
        o->drops.count = 0;
    }
}

/* ---- fences ---- */

static void add_voters(struct replica_config *config, const Weir__ReplicaConfig *from)
{
    for (size_t i = 0; from != NULL && i < from->n_voters; i++) {
        struct replica_id id = {.broker = from->voters[i]->broker,
                                .disk_gen = from->voters[i]->disk_gen};
        bool known = false;
        for (uint32_t j = 0; j < config->voter_count && !known; j++) {
            known = replica_id_equal(config->voter[j], id);
        }
        if (!known && config->voter_count < REPLICA_VOTERS_MAX) {
            config->voter[config->voter_count++] = id;
        }
    }
}

static struct replica_config config_of(const Weir__ReplicaConfig *from)
{
    struct replica_config config = {.version = from == NULL ? 0 : from->version};
    add_voters(&config, from);
    return config;
}

/* The replica that is meant. Made only when the controllers say that it may be (R14), never because
 * it is missing. */
static struct shard *fenced_shard(struct orders *o, const Weir__FenceShard *m)
{
    const Weir__ReplicaId *meant = m->replica;
    if (!orders_is_ours(o, meant)) {
        return NULL;
    }
    struct shard *shard = shards_find(o->options.shards, m->shard);
    if (shard != NULL) {
        shard->unlisted_ms = 0; /* metadata that list it are on their way */
        if (shard->self.disk_gen != meant->disk_gen) {
            trace(TRACE_WARNING, "controllers",
                  "shard %s: a fence for disk generation %u, ours is %u: not answered",
                  SHARD_NAME(m->shard), meant->disk_gen, shard->self.disk_gen);
            return NULL;
        }
        return shard;
    }
    if (!m->fresh) {
        trace(TRACE_WARNING, "controllers",
              "shard %s has no replica here and is not new: ignoring the fence",
              SHARD_NAME(m->shard));
        return NULL;
    }
    enum status status = shards_create(o->options.shards, m->shard, o->disk_gen, 0, &shard);
    if (status != STATUS_OK) {
        trace(TRACE_WARNING, "controllers", "cannot create shard %s: %s", SHARD_NAME(m->shard),
              status_text(status));
        return NULL;
    }
    return shard;
}

static bool on_fence(struct orders *o, struct bytes body)
{
    Weir__Fence *message = weir__fence__unpack(NULL, body.size, body.data);
    if (message == NULL) {
        return false;
    }
    for (size_t i = 0; i < message->n_shards; i++) {
        const Weir__FenceShard *m = message->shards[i];
        struct shard *shard = fenced_shard(o, m);
        if (shard == NULL) {
            continue;
        }
        struct replica_config config = config_of(m->config);
        add_voters(&config, m->prev_config);
        enum status status = shard_fence(shard, m->epoch, &config);
        if (status != STATUS_OK) {
            trace(TRACE_DEBUG, "controllers", "shard %s: fence of epoch %u: %s",
                  SHARD_NAME(m->shard), m->epoch, status_name(status));
        }
    }
    weir__fence__free_unpacked(message, NULL);
    return true;
}

/* ---- grants ---- */

static struct shard_resume resume_of(const Weir__ResumePoint *m)
{
    if (m == NULL) {
        return (struct shard_resume){0};
    }
    return (struct shard_resume){
        .point = {.end = m->end, .epoch = m->epoch, .crc = m->crc},
        .generation = m->generation,
        .tally = {.has_ordinals = m->ordinal_end != 0 || m->created_max_ms != 0,
                  .generation = m->generation,
                  .ordinal_end = m->ordinal_end,
                  .created_max_ms = m->created_max_ms},
        .producers = bytes_of(m->producers.data, m->producers.len)};
}

static void grant(struct orders *o, const Weir__GrantShard *m)
{
    struct shard *shard = shards_find(o->options.shards, m->shard);
    if (shard == NULL || !orders_is_ours(o, m->replica)) {
        return;
    }
    if (shard->open && shard->epoch == m->epoch) {
        orders_leading(o, shard); /* a new active controller does not know yet */
        return;
    }
    const struct route_shard *row = route_shard(o->options.route, m->shard);
    if (row != NULL && row->open) {
        shard_open_child(shard); /* the grant may be older than the image */
    }
    const struct shard_grant order = {
        .epoch = m->epoch,
        .generation = m->generation,
        .waits_for_parents = m->waits_for_parents,
        .is_closed = m->is_closed,
        .has_ordinals = m->has_ordinals,
        .resume = resume_of(m->resume),
        .replica = {.broker = m->replica->broker, .disk_gen = m->replica->disk_gen},
        .boot = m->boot,
        .config = config_of(m->config),
        .previous = config_of(m->prev_config),
    };
    enum status status = shard_grant(shard, &order);
    if (status != STATUS_OK) {
        trace(status == STATUS_INVALID ? TRACE_WARNING : TRACE_DEBUG, "controllers",
              "shard %s: grant of epoch %u: %s", SHARD_NAME(m->shard), m->epoch,
              status_name(status));
    }
}

static bool on_grant(struct orders *o, struct bytes body)
{
    Weir__Grant *message = weir__grant__unpack(NULL, body.size, body.data);
    if (message == NULL) {
        return false;
    }
    for (size_t i = 0; i < message->n_shards; i++) {
        grant(o, message->shards[i]);
    }
    weir__grant__free_unpacked(message, NULL);
    return true;
}

/* ---- seals ---- */

/* Only a leader can do it. Whoever is asked in vain says nothing: the controllers ask again. */
static bool on_seal(struct orders *o, struct bytes body)
{
    Weir__SealShards *message = weir__seal_shards__unpack(NULL, body.size, body.data);
    if (message == NULL) {
        return false;
    }
    for (size_t i = 0; i < message->n_shards; i++) {
        struct shard *shard = shards_find(o->options.shards, message->shards[i]);
        enum status status = shard == NULL ? STATUS_NOT_FOUND : shard_seal(shard);
        if (status != STATUS_OK) {
            trace(TRACE_DEBUG, "controllers", "shard %s: seal: %s", SHARD_NAME(message->shards[i]),
                  status_name(status));
        }
    }
    weir__seal_shards__free_unpacked(message, NULL);
    return true;
}

/* ---- drops ---- */

static bool on_drop(struct orders *o, struct bytes body)
{
    Weir__DropShards *message = weir__drop_shards__unpack(NULL, body.size, body.data);
    if (message == NULL) {
        return false;
    }
    /* After a move within the broker, another group has the replica that must stay (R16). */
    bool is_ours =
        message->disk_gen == 0 ? !o->options.has_groups : message->disk_gen == o->disk_gen;
    for (size_t i = 0; is_ours && i < message->n_shards; i++) {
        struct shard *shard = shards_find(o->options.shards, message->shards[i]);
        if (shard == NULL) {
            if (!shards_is_dropping(o->options.shards, message->shards[i])) {
                orders_dropped(o, message->shards[i]); /* before, or never here */
            }
            continue;
        }
        const struct route_shard *row = route_shard(o->options.route, message->shards[i]);
        bool keep = row != NULL && row->generation > shard->log_generation;
        /* A forced recovery went on without it: what it has may be wanted yet. When it is gone
         * from here the order comes once more, and is confirmed. */
        enum status status = keep ? shards_quarantine(o->options.shards, shard)
                                  : shards_drop(o->options.shards, shard);
        trace(status == STATUS_OK ? TRACE_INFO : TRACE_WARNING, "controllers", "shard %s %s: %s",
              SHARD_NAME(message->shards[i]), keep ? "goes to quarantine" : "is deleted",
              status_text(status));
    }
    weir__drop_shards__free_unpacked(message, NULL);
    return true;
}

static bool obey(struct orders *o, enum rpc_method method, struct bytes body)
{
    if (method == RPC_FENCE) {
        return on_fence(o, body);
    }
    if (method == RPC_GRANT) {
        return on_grant(o, body);
    }
    if (method == RPC_SEAL_SHARDS) {
        return on_seal(o, body);
    }
    if (method == RPC_LEARN || method == RPC_HANDOVER) {
        return moves_obey(o, method, body);
    }
    return method == RPC_DROP_SHARDS && on_drop(o, body);
}

void orders_obey(struct orders *o, enum rpc_method method, struct bytes body)
{
    if (!obey(o, method, body)) {
        trace(TRACE_WARNING, "controllers", "an order with method %d cannot be decoded",
              (int)method);
    }
}

/* ---- the group ---- */

void orders_init(struct orders *o, const struct orders_options *options)
{
    *o = (struct orders){.options = *options, .beat = WEIR__BROKER_BEAT__INIT};
}

struct session *orders_session(const struct orders *o)
{
    return o->options.controller(o->options.context);
}

bool orders_is_ours(const struct orders *o, const Weir__ReplicaId *id)
{
    return id != NULL && id->broker == o->options.broker && o->disk_gen != 0 &&
           id->disk_gen == o->disk_gen;
}

const Weir__BrokerBeat *orders_update_beat(struct orders *o)
{
    static char states[3][8] = {"ok", "full", "out"};
    struct store_status disk;
    store_status(shards_store(o->options.shards), &disk);
    o->beat.disk_state = shards_are_out(o->options.shards) ? states[2] : states[disk.full];
    o->beat.disk_free_bytes = disk.free_bytes;
    o->beat.disk_reserve_bytes = disk.reserve_bytes;
    o->beat.replicas = shards_count(o->options.shards, &o->beat.leaders);
    return &o->beat;
}
