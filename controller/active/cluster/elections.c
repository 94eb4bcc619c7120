/* The shell around the election core: rows and messages in, commands and messages out. */
#include <assert.h>
#include <stdlib.h>

#include "base/array.h"
#include "base/cleanup.h"
#include "base/minmax.h"
#include "base/shard_names.h"
#include "base/stream_name.h"
#include "base/trace.h"
#include "controller/active/cluster/internal.h"
#include "controller/active/cluster/voters.h"
#include "controller/core/election/backlog.h"
#include "controller/state/row.h"

static_assert((int)ELECTION_ELECTING == DB_SHARD_ELECTING &&
                  (int)ELECTION_ACTIVE == DB_SHARD_ACTIVE &&
                  (int)ELECTION_SEALED == DB_SHARD_SEALED &&
                  (int)ELECTION_NO_QUORUM == DB_SHARD_NO_QUORUM &&
                  (int)ELECTION_DELETED == DB_SHARD_DELETED && (int)ELECTION_IDLE == DB_SHARD_IDLE,
              "a row's phase is the core's");

enum {
    FEED_ROWS = 4000,
    FEED_EVERY_MS = 25,
    PROPOSAL_SHARDS_MAX = 1000,                                           /* in one command */
    PROPOSED_MAX = 2 * PIPELINE_ENTRY_WEIGHT_MAX / PIPELINE_SHARD_WEIGHT, /* two entries */
    GRANT_POINTS_BYTES = 1 << 20, /* a GRANT ends once its resume points have so much */
};

struct elections {
    struct election *core;
    uint64_t unfed, feed_ms; /* the next row for the core, and when; UINT64_MAX: it has all */
    struct election_effects effects;
    struct election_backlog backlog;
    uint64_t effects_ms;   /* none of these two was made earlier */
    struct list proposals; /* oldest first */
    uint32_t proposed;     /* shards in them */
};

/* A command in the pipeline. */
struct proposal {
    struct pipeline_request request;
    struct list node;
    struct controller *controller;
    uint64_t made_ms;
    uint32_t shards;
};

static struct elections *own(const struct controller *c)
{
    return duty_state(c, DUTY_ELECTIONS);
}

/* ---- in ---- */

void elections_feed(struct controller *c, const struct election_input *input)
{
    if (own(c)->effects.count == 0 && own(c)->backlog.by_shard.count == 0) {
        own(c)->effects_ms = controller_now(c);
    }
    enum status status = election_step(own(c)->core, controller_now(c), input, &own(c)->effects);
    if (status == STATUS_NO_MEMORY) {
        trace(TRACE_ERROR, "elections", "out of memory");
    } else if (status != STATUS_OK && trace_get_level() == TRACE_DEBUG) {
        trace(TRACE_DEBUG, "elections", "shard %s: input %d is %s", SHARD_NAME(input->shard),
              (int)input->type, status_name(status));
    }
    controller_wake(c);
}

static void feed_row(struct controller *c, const struct db_shard *shard)
{
    if (recall_holds(c)) {
        return; /* all of them come again */
    }
    const struct db_stream *stream =
        controller_awaits_escrow(c) ? watch_stream(c->watch, (uint32_t)(shard->id >> 32)) : NULL;
    if (stream != NULL && stream_is_hidden(stream->name)) {
        return; /* the brokers' copy may have other replicas */
    }
    if (shard->cfg.voter_count == 0 && shard->phase != DB_SHARD_DELETED) {
        return; /* it waits to be restored from the archive */
    }
    struct election_row row = election_row_of(shard);
    /* A Kafka partition keeps its leader in a split. After a first leader, the parent may be sealed. */
    if (shard->lineage.state == DB_SHARD_WAITING && !shard->granted) {
        const Weir__StreamAttributes *attributes =
            watch_attributes(c->watch, (uint32_t)(shard->id >> 32));
        row.keeps_preferred = attributes != NULL && attributes->kafka != NULL;
    }
    elections_feed(c,
                   &(struct election_input){.type = ELECTION_ROW, .shard = shard->id, .row = &row});
}

static void gone(struct controller *c, uint64_t shard)
{
    struct election_row row = {.shard = shard, .phase = ELECTION_DELETED, .epoch = UINT32_MAX};
    elections_feed(c, &(struct election_input){.type = ELECTION_ROW, .shard = shard, .row = &row});
}

/* Each row leads to a grant and its reply. All at once, they would keep a new active controller
 * from its Raft heartbeats. */
static void feed_more_rows(struct controller *c)
{
    size_t count = 0;
    const struct db_shard *const *shards = watch_shards(c->watch, &count);
    ARRAY_SEARCH(size_t, at, count, shards[at]->id < own(c)->unfed);
    for (size_t end = min_u64(count, at + FEED_ROWS); at < end; at++) {
        feed_row(c, shards[at]);
        own(c)->unfed = shards[at]->id + 1;
    }
    own(c)->feed_ms = at < count ? controller_now(c) + FEED_EVERY_MS : UINT64_MAX;
    controller_wake(c);
}

void elections_all_rows(struct controller *c)
{
    own(c)->unfed = 0;
    feed_more_rows(c);
    replicas_look_again(c);
}

static uint64_t begin(struct controller *c)
{
    elections_feed(c, &(struct election_input){.type = ELECTION_ACTIVATED});
    elections_all_rows(c);
    return 0;
}

static void end(struct controller *c)
{
    elections_feed(c, &(struct election_input){.type = ELECTION_DEACTIVATED});
    election_effects_clear(&own(c)->effects);
    election_backlog_release(&own(c)->backlog);
}

static void applied(struct controller *c, const struct db_changes *changes)
{
    for (size_t i = 0; i < changes->shards.count; i++) {
        const struct db_shard *shard = watch_shard(c->watch, changes->shards.id[i]);
        if (shard == NULL) {
            gone(c, changes->shards.id[i]);
        } else {
            feed_row(c, shard);
        }
    }
}

bool elections_is_open(const struct controller *c, uint64_t shard)
{
    struct election_view view;
    return election_view(own(c)->core, shard, &view) == STATUS_OK &&
           view.phase == ELECTION_ACTIVE && view.opened;
}

void elections_broker_up(struct controller *c, const struct client *client)
{
    elections_feed(c, &(struct election_input){.type = ELECTION_BROKER_UP,
                                               .broker = client->broker,
                                               .disks = &client->disks,
                                               .boot = client->boot});
}

void elections_broker_down(struct controller *c, uint32_t broker)
{
    elections_feed(c, &(struct election_input){.type = ELECTION_BROKER_DOWN, .broker = broker});
}

/* A replica's log may have seen a forced recovery that the row has not: the state was restored from
 * a backup (docs/internals/moves.md). */
static void learn_generation(struct controller *c, uint64_t id, uint32_t epoch, uint32_t generation)
{
    const struct db_shard *row = generation == 0 ? NULL : watch_shard(c->watch, id);
    if (row == NULL || row->epoch != epoch || row->generation >= generation) {
        return;
    }
    Weir__CmdStable__Shard shard = WEIR__CMD_STABLE__SHARD__INIT, *shards[1] = {&shard};
    Weir__CmdStable stable = WEIR__CMD_STABLE__INIT;
    shard.shard = id;
    shard.epoch = epoch;
    shard.generation = generation;
    stable.n_shards = 1;
    stable.shards = shards;
    command_of_ours(c, &COMMAND(STABLE, stable, &stable), 1);
}

void handle_fence_report(struct controller *c, struct client *client, Weir__FenceReport *report)
{
    for (size_t i = 0; broker_counts(client, report->boot) && i < report->n_shards; i++) {
        const Weir__ReportShard *shard = report->shards[i];
        if (shard->replica == NULL) {
            continue;
        }
        if (shard->ok && shard->replica->broker == client->broker &&
            disk_set_has(&client->disks, shard->replica->disk_gen)) {
            replicas_reported(c, shard->shard,
                              (struct db_replica){.broker = shard->replica->broker,
                                                  .disk_gen = shard->replica->disk_gen});
            learn_generation(c, shard->shard, shard->epoch, shard->generation);
        }
        elections_feed(c, &(struct election_input){
                              .type = ELECTION_REPORT,
                              .broker = client->broker,
                              .boot = report->boot,
                              .shard = shard->shard,
                              .epoch = shard->epoch,
                              .report = {.replica = {.broker = shard->replica->broker,
                                                     .disk_gen = shard->replica->disk_gen},
                                         .epoch = shard->epoch,
                                         .ok = shard->ok,
                                         .certain = shard->certain,
                                         .restarted = shard->restarted,
                                         .commit_hint = shard->commit_hint,
                                         .commit_epoch = shard->commit_epoch,
                                         .promised = shard->promised,
                                         .last_epoch = shard->last_epoch,
                                         .boot = report->boot,
                                         .end = shard->end,
                                         .holes = shard->holes,
                                         .holes_end = shard->holes_end}});
    }
}

void handle_leading(struct controller *c, struct client *client, Weir__Leading *leading)
{
    for (size_t i = 0; broker_counts(client, leading->boot) && i < leading->n_shards; i++) {
        elections_feed(c, &(struct election_input){.type = ELECTION_OPENED,
                                                   .broker = client->broker,
                                                   .boot = leading->boot,
                                                   .shard = leading->shards[i]->shard,
                                                   .epoch = leading->shards[i]->epoch});
        learn_generation(c, leading->shards[i]->shard, leading->shards[i]->epoch,
                         leading->shards[i]->generation);
        leaders_opened(c, leading->shards[i]->shard);
        c->counts.leaders++;
    }
}

void handle_resign(struct controller *c, struct client *client, Weir__Resign *resign)
{
    for (size_t i = 0; broker_counts(client, resign->boot) && i < resign->n_shards; i++) {
        elections_feed(c, &(struct election_input){.type = ELECTION_RESIGNED,
                                                   .broker = client->broker,
                                                   .boot = resign->boot,
                                                   .shard = resign->shards[i]->shard,
                                                   .epoch = resign->shards[i]->epoch,
                                                   .promised = resign->shards[i]->promised,
                                                   .heir = resign->shards[i]->heir,
                                                   .stalled = resign->shards[i]->promised == 0 &&
                                                              resign->shards[i]->heir == 0});
    }
}

/* ---- out: messages that protobuf-c can pack ---- */

/* One shard's part of any of the messages below. */
struct item {
    union {
        Weir__CmdElecting__Shard electing;
        Weir__CmdActive__Shard active;
        Weir__CmdStable__Shard stable;
        Weir__FenceShard fence;
        Weir__GrantShard grant;
    } message;
    Weir__ReplicaId replica;
    struct config_message cfg, prev;
    Weir__ReplicaId reported[2 * REPLICA_VOTERS_MAX];
    Weir__ReplicaId *made[2 * REPLICA_VOTERS_MAX];
};

/* Effects of one type (and of one broker) become one message; these are its items. */
struct batch {
    struct item *item;
    void **pointer; /* what protobuf-c wants: an array of pointers */
    size_t count;
    struct arena arena; /* of resume points */
};

static void batch_release(struct batch *batch)
{
    free(batch->item);
    free(batch->pointer);
    arena_release(&batch->arena);
}

static void fill_active(const struct controller *c, struct item *item,
                        const struct election_effect *effect)
{
    Weir__CmdActive__Shard *out = &item->message.active;
    weir__cmd_active__shard__init(out);
    item->replica = replica_message(effect->leader);
    out->shard = effect->shard;
    out->epoch = effect->epoch;
    out->leader = &item->replica;
    out->boot = effect->boot;
    out->config = config_message(&item->cfg, &effect->cfg);
    out->prev_config = config_message(&item->prev, &effect->prev_cfg);
    const struct db_shard *row = watch_shard(c->watch, effect->shard);
    out->made = item->made;
    for (uint32_t i = 0; row != NULL && i < effect->reported_count; i++) {
        const struct replica_id *reported = &effect->reported[i];
        if (!replica_is_made(row, reported->broker, reported->disk_gen)) {
            item->reported[out->n_made] = replica_message(*reported);
            item->made[out->n_made] = &item->reported[out->n_made];
            out->n_made++;
        }
    }
}

static void fill_fence(const struct controller *c, struct item *item,
                       const struct election_effect *effect)
{
    const struct db_shard *row = watch_shard(c->watch, effect->shard);
    Weir__FenceShard *out = &item->message.fence;
    weir__fence_shard__init(out);
    item->replica = replica_message(
        (struct replica_id){.broker = effect->broker, .disk_gen = effect->disk_gen});
    out->shard = effect->shard;
    out->epoch = effect->epoch;
    out->config = config_message(&item->cfg, &effect->cfg);
    out->prev_config = config_message(&item->prev, &effect->prev_cfg);
    out->replica = &item->replica;
    out->fresh = row != NULL && replica_is_new(row, effect->broker, effect->disk_gen);
}

static bool is_closed_link(const Weir__KafkaTopic *topic, uint64_t shard)
{
    for (size_t i = 0; i < topic->n_closed; i++) {
        if (topic->closed[i]->shard == (uint32_t)shard) {
            return true;
        }
    }
    return false;
}

static void fill_grant(const struct controller *c, struct item *item,
                       const struct election_effect *effect)
{
    const struct db_shard *row = watch_shard(c->watch, effect->shard);
    Weir__GrantShard *out = &item->message.grant;
    weir__grant_shard__init(out);
    item->replica = replica_message(effect->leader);
    out->shard = effect->shard;
    out->epoch = effect->epoch;
    out->replica = &item->replica;
    out->boot = effect->boot;
    out->config = config_message(&item->cfg, &effect->cfg);
    out->prev_config = config_message(&item->prev, &effect->prev_cfg);
    out->generation = row == NULL ? 0 : row->generation;
    out->waits_for_parents = row != NULL && row->lineage.state == DB_SHARD_WAITING;
    const Weir__StreamAttributes *stream = watch_attributes(c->watch, (uint32_t)(out->shard >> 32));
    out->has_ordinals =
        stream != NULL && stream->kafka != NULL && row != NULL &&
        (row->lineage.state != DB_SHARD_CLOSED || is_closed_link(stream->kafka, row->id));
}

/* False: a point cannot be read, and no grant may go without it. */
static bool add_resume_points(const struct controller *c, struct batch *batch)
{
    for (size_t i = 0; i < batch->count; i++) {
        Weir__GrantShard *grant = &batch->item[i].message.grant;
        struct db_resume resume;
        if (db_resume_get(c->db, grant->shard, &resume)) {
            grant->resume = db_resume_point(c->db, grant->shard, &batch->arena);
            grant->is_closed = resume.is_closed;
        }
    }
    return db_error(c->db)->status == STATUS_OK;
}

static uint64_t resume_bytes(const struct controller *c, const struct election_effect *effect)
{
    struct db_resume resume;
    return effect->type == ELECTION_GRANT && db_resume_get(c->db, effect->shard, &resume)
               ? resume.point_bytes
               : 0;
}

static void fill(const struct controller *c, struct item *item,
                 const struct election_effect *effect)
{
    switch (effect->type) {
    case ELECTION_PROPOSE_ELECTING:
        weir__cmd_electing__shard__init(&item->message.electing);
        item->message.electing.shard = effect->shard;
        item->message.electing.epoch = effect->epoch;
        break;
    case ELECTION_PROPOSE_ACTIVE:
        fill_active(c, item, effect);
        break;
    case ELECTION_PROPOSE_STABLE:
        weir__cmd_stable__shard__init(&item->message.stable);
        item->message.stable.shard = effect->shard;
        item->message.stable.epoch = effect->epoch;
        break;
    case ELECTION_FENCE:
        fill_fence(c, item, effect);
        break;
    case ELECTION_GRANT:
        fill_grant(c, item, effect);
        break;
    }
}

/* ---- out: sending ---- */

static void proposal_done(struct pipeline_request *request, const struct db_result *result)
{
    (void)result;
    struct proposal *proposal = CONTAINER_OF(request, struct proposal, request);
    struct controller *c = proposal->controller;
    own(c)->proposed -= proposal->shards;
    list_remove(&proposal->node);
    free(proposal);
    if (c->active) {
        controller_wake(c);
    }
}

static void submit(struct controller *c, Weir__Command *command, uint32_t shards)
{
    struct proposal *proposal = calloc(1, sizeof(*proposal));
    command_sign(c, command);
    if (proposal == NULL || command_submit(c, command, shards * PIPELINE_SHARD_WEIGHT,
                                           &proposal->request, proposal_done) != STATUS_OK) {
        free(proposal); /* the core proposes it again */
        return;
    }
    own(c)->proposed += shards;
    proposal->controller = c;
    proposal->shards = shards;
    proposal->made_ms = own(c)->effects_ms;
    list_push(&own(c)->proposals, &proposal->node);
}

static void propose(struct controller *c, enum election_effect_type type, struct batch *batch)
{
    Weir__Command command;
    Weir__CmdElecting electing = WEIR__CMD_ELECTING__INIT;
    Weir__CmdActive active = WEIR__CMD_ACTIVE__INIT;
    Weir__CmdStable stable = WEIR__CMD_STABLE__INIT;
    if (type == ELECTION_PROPOSE_ELECTING) {
        electing.n_shards = batch->count;
        electing.shards = (Weir__CmdElecting__Shard **)batch->pointer;
        command = COMMAND(ELECTING, electing, &electing);
    } else if (type == ELECTION_PROPOSE_ACTIVE) {
        active.n_shards = batch->count;
        active.shards = (Weir__CmdActive__Shard **)batch->pointer;
        command = COMMAND(ACTIVE, active, &active);
    } else {
        stable.n_shards = batch->count;
        stable.shards = (Weir__CmdStable__Shard **)batch->pointer;
        command = COMMAND(STABLE, stable, &stable);
    }
    submit(c, &command, (uint32_t)batch->count);
}

static void send(struct controller *c, enum election_effect_type type, struct client *client,
                 struct batch *batch)
{
    Weir__Fence fence = WEIR__FENCE__INIT;
    Weir__Grant grant = WEIR__GRANT__INIT;
    struct session_payload payload = {.body = &grant.base};
    enum rpc_method method = RPC_GRANT;
    if (type == ELECTION_FENCE) {
        fence.controller = c->options.id;
        fence.n_shards = batch->count;
        fence.shards = (Weir__FenceShard **)batch->pointer;
        payload.body = &fence.base;
        method = RPC_FENCE;
    } else {
        grant.n_shards = batch->count;
        grant.shards = (Weir__GrantShard **)batch->pointer;
    }
    status_ignore(session_send(client->session, method, payload),
                  "the core asks again for what was not answered");
}

/* Effects [first, first + count) are of one type, and of one broker. */
static void carry_out(struct controller *c, size_t first, size_t count)
{
    const struct election_effect *effect = &own(c)->effects.effect[first];
    bool message = effect->type == ELECTION_FENCE || effect->type == ELECTION_GRANT;
    struct client *client = message ? brokers_client(c, effect->broker) : NULL;
    if (message && client == NULL) {
        return; /* its session was lost meanwhile */
    }
    AUTO(batch_release)
    struct batch batch = {.item = calloc(count, sizeof(*batch.item)),
                          .pointer = calloc(count, sizeof(*batch.pointer)),
                          .count = count};
    if (batch.item == NULL || batch.pointer == NULL) {
        return; /* it is asked for again */
    }
    for (size_t i = 0; i < count; i++) {
        fill(c, &batch.item[i], &effect[i]);
        batch.pointer[i] = &batch.item[i].message;
    }
    if (effect->type == ELECTION_GRANT && !add_resume_points(c, &batch)) {
        return;
    }
    if (message) {
        send(c, effect->type, client, &batch);
    } else {
        propose(c, effect->type, &batch);
    }
}

static uint64_t tick(struct controller *c)
{
    const struct list *queued = &own(c)->proposals;
    uint64_t backlog_ms = own(c)->backlog.by_shard.count > 0 ? own(c)->effects_ms : 0;
    uint64_t queued_ms = list_empty(queued)
                             ? backlog_ms
                             : CONTAINER_OF(queued->next, struct proposal, node)->made_ms;
    elections_feed(c, &(struct election_input){.type = ELECTION_TICK, .queued_ms = queued_ms});
    if (controller_now(c) >= own(c)->feed_ms) {
        feed_more_rows(c);
    }
    return 0; /* flush() says when */
}

static void flush(struct controller *c)
{
    struct election_effects *effects = &own(c)->effects;
    election_backlog_exchange(&own(c)->backlog, effects, PROPOSED_MAX - own(c)->proposed);
    election_effects_group(effects);
    size_t first = 0;
    while (first < effects->count) {
        const struct election_effect *effect = effects->effect;
        bool message = effect[first].type == ELECTION_FENCE || effect[first].type == ELECTION_GRANT;
        size_t limit = message ? ELECTION_FRAME_SHARDS_MAX : PROPOSAL_SHARDS_MAX;
        size_t end = first + 1;
        uint64_t bytes = resume_bytes(c, &effect[first]);
        while (end < effects->count && end - first < limit && bytes < GRANT_POINTS_BYTES &&
               effect[end].type == effect[first].type &&
               (!message || effect[end].broker == effect[first].broker)) {
            bytes += resume_bytes(c, &effect[end++]);
        }
        carry_out(c, first, end - first);
        c->counts.elections += effect[first].type == ELECTION_PROPOSE_ELECTING ? end - first : 0;
        first = end;
    }
    election_effects_clear(effects);
    if (own(c)->proposed == 0) { /* the pipeline takes none: the core proposes them again */
        election_backlog_release(&own(c)->backlog);
    }
    duty_at(c, DUTY_ELECTIONS, min_u64(own(c)->feed_ms, election_deadline(own(c)->core)));
}

static bool make(struct controller *c)
{
    own(c)->feed_ms = UINT64_MAX;
    list_init(&own(c)->proposals);
    own(c)->core = election_new();
    return own(c)->core != NULL;
}

static void release(struct controller *c)
{
    election_free(own(c)->core);
    election_effects_release(&own(c)->effects);
}

const struct duty elections_duty = {
    .state_bytes = sizeof(struct elections),
    .make = make,
    .release = release,
    .begin = begin,
    .tick = tick,
    .applied = applied,
    .flush = flush,
    .end = end,
};
