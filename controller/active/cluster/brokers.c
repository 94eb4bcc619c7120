/* Brokers: their registration, beats and deaths. */
#include <stdio.h>
#include <string.h>

#include "base/minmax.h"
#include "base/trace.h"
#include "controller/active/cluster/admission.h"
#include "controller/active/cluster/internal.h"
#include "controller/active/cluster/stamps.h"
#include "controller/core/zone.h"

enum {
    DOWN_AGAIN_MS = 2000,    /* a death that is not in the rows by then is proposed again */
    VERSION_AGAIN_MS = 1000, /* likewise the brokers' version */
};

struct brokers {
    uint32_t held; /* that the log says are held */
    struct zone_names zones;
    uint32_t proposed_version; /* of the brokers */
    uint64_t version_due_ms;   /* it is not proposed again before then */
};

static struct brokers *own(const struct controller *c)
{
    return duty_state(c, DUTY_BROKERS);
}

void brokers_spell_zone(struct controller *c, char *zone)
{
    zone_names_spell(&own(c)->zones, zone);
}

bool brokers_are_here(const struct controller *c)
{
    LIST_FOR_EACH (node, &c->clients) {
        if (CONTAINER_OF(node, struct client, node)->broker != 0) {
            return true;
        }
    }
    return false;
}

/* ---- registration ---- */

/* The session becomes the broker's one. */
static void attach(struct controller *c, struct client *client)
{
    struct client *before = brokers_client(c, client->broker);
    if (liveness_up(&c->liveness, controller_now(c), client->broker, client->boot, client->disk_gen,
                    client) != STATUS_OK) {
        session_close(client->session, STATUS_NO_MEMORY, "the controller is out of memory");
        return;
    }
    if (before != NULL && before != client) {
        before->broker = 0;
        session_close(before->session, STATUS_STALE, "the broker registered on another session");
    }
    struct db_broker row;
    if (db_broker_get(c->db, client->broker, &row)) {
        client->disks = row.disks.in_service;
    }
    memset(client->dropped_up_to, 0, sizeof(client->dropped_up_to));
    elections_broker_up(c, client);
    replicas_look_again(c);
    drops_send(c);
    controller_wake(c);
}

/* Judged dead while its registration was on the way into the log: the row has what came last.
 * That death is not judged anew: it would overtake the next registration as well, and so on. */
static void row_changed(struct controller *c, uint32_t id)
{
    const struct db_broker *row = watch_broker(c->watch, id);
    struct client *client = brokers_client(c, id);
    struct liveness_broker *known = liveness_get(&c->liveness, id);
    if (row != NULL && known != NULL && !row->alive) {
        known->dead_version = db_meta(c->db)->version;
    }
    if (row != NULL && client != NULL && !row->alive && row->boot == client->boot &&
        row->mode != DB_BROKER_REMOVED) {
        liveness_given_up(&c->liveness, controller_now(c), id, client);
        elections_broker_down(c, id);
        client->broker = 0;
        session_close(client->session, STATUS_EXPIRED,
                      "the broker was declared dead while reconnecting: register again");
    } else if (row != NULL && client != NULL && row->boot == client->boot &&
               row->disks.in_service.count < client->disks.count) {
        client->disks = row->disks.in_service; /* one has failed */
        elections_broker_up(c, client);
    }
}

static void answer_register(struct controller *c, struct session_call *call, struct bytes body)
{
    Weir__RegisterBrokerReply *reply =
        weir__register_broker_reply__unpack(NULL, body.size, body.data);
    if (reply == NULL) {
        session_reply_error(call, STATUS_INTERNAL, NULL, "the registration's result is not one");
        return;
    }
    if (call->session != NULL) {
        struct client *client = session_data(call->session);
        client->broker = call->caller.id;
        client->boot = call->caller.boot;
        client->disk_gen = reply->disk_gen;
        trace(TRACE_INFO, "brokers", "broker-%u registered: boot %llu, disk %u", client->broker,
              (unsigned long long)client->boot, client->disk_gen);
        if (c->active) {
            attach(c, client);
            row_changed(c, call->caller.id);
        }
    }
    reply->beat_every_ms = c->options.beat_every_ms;
    reply->version = db_meta(c->db)->version; /* it is applied, and all before it */
    reply_message(call, &reply->base);
    weir__register_broker_reply__free_unpacked(reply, NULL);
}

/* True: it has been told when to come again. */
static bool has_to_wait(struct controller *c, struct session_call *call,
                        const Weir__RegisterBroker *in)
{
    uint64_t wait_ms = rejoins_wait_ms(c, in->broker, in->boot);
    if (wait_ms == 0) {
        return false;
    }
    char hint[NODE_NAME_BYTES];
    (void)snprintf(hint, sizeof(hint), "wait-%llu", (unsigned long long)wait_ms);
    session_reply_error(
        call, STATUS_BUSY, hint,
        "other brokers in its zone are rejoining, and no shard needs broker-%u yet: its turn is "
        "in %llu s",
        in->broker, (unsigned long long)(wait_ms + 999) / 1000);
    return true;
}

static void propose_registration(struct controller *c, struct session_call *call,
                                 Weir__RegisterBroker *in)
{
    Weir__CmdRegisterBroker registration;
    weir__cmd_register_broker__init(&registration);
    registration.broker = in->broker;
    registration.boot = in->boot;
    registration.disk = in->disk;
    brokers_spell_zone(c, in->zone);
    registration.zone = in->zone;
    registration.address = in->address;
    registration.process = in->process;
    registration.disks = in->disks;
    registration.n_disks = in->n_disks;
    registration.kafka_listeners = in->kafka_listeners;
    registration.is_first = watch_settings(c->watch)->archive != NULL && !brokers_are_here(c);
    if (!admission_rejects(c, call, in, &registration) &&
        !stamps_reject_displaced(c, call, in, &registration) &&
        !disks_reject(c, call, &registration) && !stamps_reject(c, call, in, &registration)) {
        command_for_call(c, call, &COMMAND(REGISTER_BROKER, register_broker, &registration), 1,
                         answer_register);
    }
}

void handle_register_broker(struct controller *c, struct session_call *call,
                            Weir__RegisterBroker *in)
{
    if (in->broker != call->caller.id || in->boot != call->caller.boot) {
        session_reply_error(call, STATUS_WRONG_IDENTITY, NULL,
                            "%s with boot %llu registers as broker-%u with boot %llu",
                            call->caller.name, (unsigned long long)call->caller.boot, in->broker,
                            (unsigned long long)in->boot);
    } else if (session_commands(call->session) < watch_settings(c->watch)->command_version) {
        session_reply_error(
            call, STATUS_UNSUPPORTED, NULL,
            "the cluster's upgrade is finished, and broker-%u runs the earlier release: upgrade it",
            in->broker);
    } else if (!has_to_wait(c, call, in)) {
        propose_registration(c, call, in);
    }
}

/* ---- beats and deaths ---- */

/* More brokers seem to be dead than may be at once: said once, and when it is over. */
static void log_held(struct controller *c)
{
    uint32_t held = liveness_held(&c->liveness);
    if (held > own(c)->held) {
        trace(TRACE_ERROR, "brokers",
              "%u more brokers stopped sending heartbeats, more than the failover limit allows: "
              "this controller may be partitioned. If they are really down, run weirctl cluster "
              "consent-failover",
              held);
    } else if (held == 0 && own(c)->held > 0) {
        trace(TRACE_INFO, "brokers", "no broker's failover is held back any more");
    }
    own(c)->held = held;
}

/* Brokers of one zone have one number. */
static uint32_t zone_number(const struct db_broker *rows, size_t at)
{
    size_t first = 0;
    while (strcmp(rows[first].zone, rows[at].zone) != 0) {
        first++;
    }
    return (uint32_t)first + 1;
}

/* Brokers that others reach and we do not: said once each, and when it is over. */
static void log_isolated(struct controller *c)
{
    for (size_t i = 0; i < c->liveness.count; i++) {
        struct liveness_broker *broker = &c->liveness.broker[i];
        bool isolated = broker->isolated_ms != 0 && !broker->dead;
        if (isolated && !broker->isolated_told) {
            trace(TRACE_WARNING, "brokers",
                  "broker-%u stopped sending heartbeats, but other brokers reach it: it remains "
                  "leader for up to %d s",
                  broker->id, LIVENESS_ISOLATED_MS / 1000);
        }
        broker->isolated_told = isolated;
    }
}

static void propose_down(struct controller *c, struct liveness_broker *dead)
{
    Weir__CmdBrokerDown down = WEIR__CMD_BROKER_DOWN__INIT;
    down.broker = dead->id;
    down.boot = dead->boot;
    dead->proposed_ms = controller_now(c);
    command_of_ours(c, &COMMAND(BROKER_DOWN, broker_down, &down), 1);
}

/* What was proposed may have been refused: the queue was full, or a leadership that was to be
 * transferred stayed here. For as long as the row has it alive, nothing of it is replaced. */
static void propose_again(struct controller *c, const struct db_broker *row)
{
    struct liveness_broker *known = liveness_get(&c->liveness, row->id);
    if (row->alive && known != NULL && known->dead && known->boot == row->boot &&
        controller_now(c) >= known->proposed_ms + DOWN_AGAIN_MS) {
        propose_down(c, known);
    }
}

static void judge(struct controller *c)
{
    uint64_t now = controller_now(c);
    struct liveness_broker *dead;
    bool any = false;
    size_t total = 0;
    const struct db_broker *rows = watch_brokers(c->watch, &total);
    c->liveness.total = 0;
    for (size_t i = 0; i < total; i++) {
        if (rows[i].mode == DB_BROKER_REMOVED) {
            liveness_removed(&c->liveness, rows[i].id);
        } else {
            c->liveness.total++;
        }
        liveness_in_zone(&c->liveness, rows[i].id, zone_number(rows, i));
        propose_again(c, &rows[i]);
    }
    while ((dead = liveness_next_dead(&c->liveness, now)) != NULL) {
        any = true;
        trace(TRACE_WARNING, "brokers", "broker-%u is dead: %s", dead->id,
              dead->lost ? "its session was lost" : "its heartbeats stopped");
        struct client *client = dead->here ? dead->session : NULL;
        if (client != NULL) {
            /* It may only sleep: when it wakes it learns that it has to register again. */
            liveness_lost(&c->liveness, now, dead->id, client);
            client->broker = 0;
            session_close(client->session, STATUS_EXPIRED, "heartbeat timed out: register again");
        }
        c->counts.brokers_lost++;
        elections_broker_down(c, dead->id);
        propose_down(c, dead);
    }
    log_held(c);
    log_isolated(c);
    if (any) {
        rejoins_look(c);
    }
}

void brokers_consent(struct controller *c)
{
    uint32_t count = liveness_consent(&c->liveness);
    trace(TRACE_WARNING, "brokers", "an administrator approved the failover of %u held brokers",
          count);
    judge(c);
}

/* Keeps ClusterSettings.brokers_version, which tells what a broker that is away can do. A broker
 * that is away counts with the recorded version. So the version rises only while all brokers are
 * connected, and it falls as soon as one older broker is. */
static void record_brokers_version(struct controller *c)
{
    if (!db_meta(c->db)->has_cluster) {
        return;
    }
    uint32_t recorded = watch_settings(c->watch)->brokers_version, lowest = UINT32_MAX;
    size_t count = 0;
    const struct db_broker *rows = watch_brokers(c->watch, &count);
    for (size_t i = 0; i < count; i++) {
        const struct client *client = brokers_client(c, rows[i].id);
        if (rows[i].mode != DB_BROKER_REMOVED) {
            uint32_t version = client == NULL ? recorded : session_commands(client->session);
            lowest = (uint32_t)min_u64(lowest, version);
        }
    }
    bool is_under_way =
        lowest == own(c)->proposed_version && controller_now(c) < own(c)->version_due_ms;
    if (lowest != UINT32_MAX && lowest != recorded && !is_under_way) {
        Weir__CmdVersionReached reached = WEIR__CMD_VERSION_REACHED__INIT;
        reached.brokers_version = own(c)->proposed_version = lowest;
        own(c)->version_due_ms = controller_now(c) + VERSION_AGAIN_MS;
        command_of_ours(c, &COMMAND(VERSION_REACHED, version_reached, &reached), 1);
    }
}

static uint64_t tick(struct controller *c)
{
    liveness_tick(&c->liveness, controller_now(c));
    judge(c);
    record_brokers_version(c);
    return controller_now(c) + LIVENESS_STALL_MS / 5;
}

void handle_broker_beat(struct controller *c, struct client *client, Weir__BrokerBeat *beat)
{
    if (broker_counts(client, beat->boot)) {
        liveness_beat(&c->liveness, controller_now(c), client->broker, beat->reset, beat->n_reset);
        liveness_reaches(&c->liveness, client->broker, beat->reachable, beat->n_reachable);
        fitness_note_beat(c, client, beat);
        stamps_note_beat(c, client->broker, beat);
        bool is_urgent = beat->n_reset > 0;
        Weir__BrokerBeat before = *client->beat; /* whoever frees `beat` frees this one */
        *client->beat = *beat;
        *beat = before;
        client->beat_ms = controller_now(c);
        if (is_urgent) {
            judge(c);
        }
    }
}

void brokers_session_lost(struct controller *c, struct client *client)
{
    if (c->active && client->broker != 0) {
        liveness_lost(&c->liveness, controller_now(c), client->broker, client);
        judge(c);
    }
}

/* ---- becoming active, and no longer ---- */

/* The controller before us may be silent without its sessions having ended: brokers would go on
 * beating to it. */
static void announce(struct controller *c)
{
    Weir__Fence fence = WEIR__FENCE__INIT;
    fence.controller = c->options.id;
    LIST_FOR_EACH (node, &c->clients) {
        struct session *session = CONTAINER_OF(node, struct client, node)->session;
        if (session_peer(session)->role == RPC_ROLE_BROKER) {
            status_ignore(
                session_send(session, RPC_FENCE, (struct session_payload){.body = &fence.base}),
                "it asks around when its session ends");
        }
    }
}

/* Labels first: registrations follow their spelling, and do not change it. */
static void learn_zones(struct controller *c, const struct db_broker *brokers, size_t count)
{
    char zone[ZONE_BYTES];
    zone_names_release(&own(c)->zones);
    for (int round = 0; round < 2; round++) {
        for (size_t i = 0; i < count; i++) {
            bool is_due = round == 1 || brokers[i].label[0] != '\0';
            if (brokers[i].mode != DB_BROKER_REMOVED && is_due) {
                memcpy(zone, brokers[i].zone, sizeof(zone));
                brokers_spell_zone(c, zone);
            }
        }
    }
}

/* Everybody gets a full timeout from now on, but those who were judged dead before: what that was
 * to bring about may not have been done yet. Sessions on which brokers registered in an earlier
 * time of ours count again. */
static uint64_t begin(struct controller *c)
{
    uint64_t now = controller_now(c);
    liveness_clear(&c->liveness);
    liveness_tick(&c->liveness, now);
    size_t count = 0;
    const struct db_broker *brokers = watch_brokers(c->watch, &count);
    learn_zones(c, brokers, count);
    for (size_t i = 0; i < count; i++) {
        if (!brokers[i].alive) {
            elections_broker_down(c, brokers[i].id);
            uint64_t wall_ms = controller_clock_ms(c);
            uint64_t ago_ms = wall_ms > brokers[i].down_ms ? wall_ms - brokers[i].down_ms : 0;
            status_ignore(
                liveness_was_dead(&c->liveness, now, brokers[i].id, brokers[i].boot, ago_ms),
                "it does not count for the budget then");
        } else if (liveness_expect(&c->liveness, now, brokers[i].id, brokers[i].boot) !=
                   STATUS_OK) {
            trace(TRACE_ERROR, "brokers", "out of memory: broker-%u is not watched", brokers[i].id);
        }
    }
    LIST_FOR_EACH (node, &c->clients) {
        struct client *client = CONTAINER_OF(node, struct client, node);
        const struct db_broker *row =
            client->broker == 0 ? NULL : watch_broker(c->watch, client->broker);
        if (row != NULL && row->alive && row->boot == client->boot) {
            attach(c, client);
        } else {
            client->broker = 0;
        }
    }
    announce(c);
    return tick(c);
}

static void end(struct controller *c)
{
    liveness_clear(&c->liveness);
}

static void applied(struct controller *c, const struct db_changes *changes)
{
    for (size_t i = 0; i < changes->brokers.count; i++) {
        row_changed(c, (uint32_t)changes->brokers.id[i]);
    }
}

static void release(struct controller *c)
{
    zone_names_release(&own(c)->zones);
}

const struct duty brokers_duty = {
    .state_bytes = sizeof(struct brokers),
    .release = release,
    .begin = begin,
    .tick = tick,
    .applied = applied,
    .end = end,
};
