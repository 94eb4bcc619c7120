/* What controllers tell, and what they are told about it. */
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/check.h"
#include "base/cleanup.h"
#include "base/minmax.h"
#include "base/shard_names.h"
#include "base/trace.h"
#include "broker/controllers/internal.h"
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
static void gather(struct controllers *c, struct gathered *g, const void *row, size_t row_bytes)
{
    if (array_room_u32(&g->items, row_bytes, g->count, &g->capacity)) {
        memcpy((char *)g->items + g->count++ * row_bytes, row, row_bytes);
        g->item_bytes = row_bytes;
        c->options.schedule(c->options.context);
    }
}

void controllers_release_gathered(struct controllers *c)
{
    free(c->reports.items);
    free(c->leadings.items);
    free(c->resignations.items);
    free(c->seals.items);
    free(c->learned.items);
    free(c->drops.items);
}

void controllers_report(struct controllers *c, const struct shard *shard, uint32_t epoch,
                        const struct replica_report *report)
{
    struct report_row row = {WEIR__REPORT_SHARD__INIT, WEIR__REPLICA_ID__INIT};
    row.replica.broker = shard->self.broker;
    row.replica.disk_gen = shard->self.disk_gen;
    row.message.shard = shard->id;
    row.message.epoch = epoch;
    row.message.ok = report->ok;
    row.message.certain = report->certain;
    row.message.promised = report->promised;
    row.message.last_epoch = report->last_epoch;
    row.message.end = report->end;
    row.message.log_start = report->log_start;
    row.message.commit_hint = report->commit_hint;
    row.message.holes = report->holes.count;
    row.message.holes_begin = report->holes.begin;
    row.message.holes_end = report->holes.end;
    row.message.generation = shard->log_generation;
    gather(c, &c->reports, &row, sizeof(row));
}

void controllers_leading(struct controllers *c, const struct shard *shard)
{
    Weir__LeadingShard row = WEIR__LEADING_SHARD__INIT;
    row.shard = shard->id;
    row.epoch = shard->epoch;
    row.generation = shard->generation;
    gather(c, &c->leadings, &row, sizeof(row));
}

void controllers_sealed(struct controllers *c, const struct shard *shard, uint64_t end,
                        uint64_t time_ms)
{
    Weir__SealedShard row = WEIR__SEALED_SHARD__INIT;
    row.shard = shard->id;
    row.epoch = shard->epoch;
    row.end = end;
    row.time_ms = time_ms;
    gather(c, &c->seals, &row, sizeof(row));
}

void controllers_resign(struct controllers *c, uint64_t shard, uint32_t epoch, uint32_t promised,
                        uint32_t heir)
{
    Weir__ResignShard row = WEIR__RESIGN_SHARD__INIT;
    row.shard = shard;
    row.epoch = epoch;
    row.promised = promised;
    row.heir = heir;
    gather(c, &c->resignations, &row, sizeof(row));
}

void controllers_learned(struct controllers *c, const struct shard *shard,
                         struct replica_id learner)
{
    struct learned_row row = {WEIR__LEARNED_SHARD__INIT, WEIR__REPLICA_ID__INIT};
    row.learner.broker = learner.broker;
    row.learner.disk_gen = learner.disk_gen;
    row.message.shard = shard->id;
    row.message.epoch = shard->epoch;
    gather(c, &c->learned, &row, sizeof(row));
}

void controllers_dropped(struct controllers *c, uint64_t shard)
{
    gather(c, &c->drops, &shard, sizeof(shard));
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

#define SEND_ALL(c, g, to, method, Message, message_init)                                       \
    do {                                                                                        \
        if ((g)->count > 0) {                                                                   \
            Message message;                                                                    \
            message_init(&message);                                                             \
            message.boot = (c)->options.boot;                                                   \
            send_all(g, to, method, &message.base, &message.n_shards, (void *)&message.shards); \
        }                                                                                       \
    } while (0)

void controllers_turn(struct controllers *c)
{
    /* A report goes to whoever fenced; the rest to whom we are registered with. While nobody is
     * active, resignations and learners are dropped: they come again. */
    struct session *active = c->active != NULL ? c->active->session : NULL;
    struct session *fencer = c->fencer != NULL ? c->fencer->session : active;
    struct session *any = active != NULL ? active : fencer;
    struct report_row *reports = c->reports.items;
    struct learned_row *learned = c->learned.items;
    for (uint32_t i = 0; i < c->reports.count; i++) {
        reports[i].message.replica = &reports[i].replica;
    }
    for (uint32_t i = 0; i < c->learned.count; i++) {
        learned[i].message.learner = &learned[i].learner;
    }
    SEND_ALL(c, &c->reports, fencer, RPC_FENCE_REPORT, Weir__FenceReport, weir__fence_report__init);
    SEND_ALL(c, &c->leadings, any, RPC_LEADING, Weir__Leading, weir__leading__init);
    SEND_ALL(c, &c->seals, any, RPC_SHARDS_SEALED, Weir__ShardsSealed, weir__shards_sealed__init);
    SEND_ALL(c, &c->resignations, active, RPC_RESIGN, Weir__Resign, weir__resign__init);
    SEND_ALL(c, &c->learned, active, RPC_LEARNED, Weir__Learned, weir__learned__init);
    if (c->drops.count > 0) {
        Weir__ShardsDropped message = WEIR__SHARDS_DROPPED__INIT;
        message.n_shards = c->drops.count;
        message.shards = c->drops.items;
        send_to(any, RPC_SHARDS_DROPPED, &message.base);
        c->drops.count = 0;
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
static struct shard *fenced_shard(struct controllers *c, const Weir__FenceShard *m)
{
    const Weir__ReplicaId *meant = m->replica;
    if (meant == NULL || meant->broker != c->options.broker) {
        return NULL;
    }
    struct shard *shard = shards_find(c->options.shards, m->shard);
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
    if (!m->fresh || c->disk_gen == 0 || meant->disk_gen != c->disk_gen) {
        trace(TRACE_WARNING, "controllers",
              "shard %s has no replica here and is not new: ignoring the fence",
              SHARD_NAME(m->shard));
        return NULL;
    }
    enum status status = shards_create(c->options.shards, m->shard, c->disk_gen, 0, &shard);
    if (status != STATUS_OK) {
        trace(TRACE_WARNING, "controllers", "cannot create shard %s: %s", SHARD_NAME(m->shard),
              status_text(status));
        return NULL;
    }
    return shard;
}

static bool on_fence(struct controllers *c, struct controller *from, struct bytes body)
{
    Weir__Fence *message = weir__fence__unpack(NULL, body.size, body.data);
    if (message == NULL) {
        return false;
    }
    if (message->n_shards == 0) {
        controllers_summoned(c, from);
    } else {
        c->fencer = from;
    }
    for (size_t i = 0; i < message->n_shards; i++) {
        const Weir__FenceShard *m = message->shards[i];
        struct shard *shard = fenced_shard(c, m);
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

static void grant(struct controllers *c, const Weir__GrantShard *m)
{
    struct shard *shard = shards_find(c->options.shards, m->shard);
    if (shard == NULL || m->replica == NULL) {
        return;
    }
    if (shard->open && shard->epoch == m->epoch) {
        controllers_leading(c, shard); /* a new active controller does not know yet */
        return;
    }
    const struct route_shard *row = route_shard(c->options.route, m->shard);
    if (row != NULL && row->open) {
        shard_open_child(shard); /* the grant may be older than the image */
    }
    const struct shard_grant order = {
        .epoch = m->epoch,
        .generation = m->generation,
        .waits_for_parents = m->waits_for_parents,
        .replica = {.broker = m->replica->broker, .disk_gen = m->replica->disk_gen},
        .boot = m->boot,
        .config = config_of(m->config),
        .previous = config_of(m->prev_config),
    };
    enum status status = shard_grant(shard, &order);
    if (status != STATUS_OK) {
        trace(TRACE_DEBUG, "controllers", "shard %s: grant of epoch %u: %s", SHARD_NAME(m->shard),
              m->epoch, status_name(status));
    }
}

static bool on_grant(struct controllers *c, struct bytes body)
{
    Weir__Grant *message = weir__grant__unpack(NULL, body.size, body.data);
    if (message == NULL) {
        return false;
    }
    for (size_t i = 0; i < message->n_shards; i++) {
        grant(c, message->shards[i]);
    }
    weir__grant__free_unpacked(message, NULL);
    return true;
}

/* ---- seals ---- */

/* Only a leader can do it. Whoever is asked in vain says nothing: the controllers ask again. */
static bool on_seal(struct controllers *c, struct bytes body)
{
    Weir__SealShards *message = weir__seal_shards__unpack(NULL, body.size, body.data);
    if (message == NULL) {
        return false;
    }
    for (size_t i = 0; i < message->n_shards; i++) {
        struct shard *shard = shards_find(c->options.shards, message->shards[i]);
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

/* From the controller that we are registered with alone: one that was deposed may not know that the
 * replica has been wanted back since. */
static bool on_drop(struct controllers *c, const struct controller *from, struct bytes body)
{
    if (from != c->active) {
        return true;
    }
    Weir__DropShards *message = weir__drop_shards__unpack(NULL, body.size, body.data);
    if (message == NULL) {
        return false;
    }
    for (size_t i = 0; i < message->n_shards; i++) {
        struct shard *shard = shards_find(c->options.shards, message->shards[i]);
        if (shard == NULL) {
            if (!shards_is_dropping(c->options.shards, message->shards[i])) {
                controllers_dropped(c, message->shards[i]); /* before, or never here */
            }
            continue;
        }
        const struct route_shard *row = route_shard(c->options.route, message->shards[i]);
        bool keep = row != NULL && row->generation > shard->log_generation;
        /* A forced recovery went on without it: what it has may be wanted yet. When it is gone
         * from here the order comes once more, and is confirmed. */
        enum status status = keep ? shards_quarantine(c->options.shards, shard)
                                  : shards_drop(c->options.shards, shard);
        trace(status == STATUS_OK ? TRACE_INFO : TRACE_WARNING, "controllers", "shard %s %s: %s",
              SHARD_NAME(message->shards[i]), keep ? "goes to quarantine" : "is deleted",
              status_text(status));
    }
    weir__drop_shards__free_unpacked(message, NULL);
    return true;
}

bool controllers_obey(struct controllers *c, struct controller *from, enum rpc_method method,
                      struct bytes body)
{
    if (method == RPC_FENCE) {
        return on_fence(c, from, body);
    }
    if (method == RPC_GRANT) {
        return on_grant(c, body);
    }
    if (method == RPC_SEAL_SHARDS) {
        return on_seal(c, body);
    }
    if (method == RPC_LEARN || method == RPC_HANDOVER) {
        return moves_obey(c, method, body);
    }
    return method == RPC_DROP_SHARDS && on_drop(c, from, body);
}
