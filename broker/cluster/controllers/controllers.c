#include "broker/cluster/controllers/controllers.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/text.h"
#include "base/trace.h"
#include "broker/cluster/controllers/internal.h"
#include "proto/schema/command_version.h"

enum { BEAT_PEERS_MAX = 256, CALL_TIMEOUT_MS = 3000, WAIT_MS_MAX = 60 * 1000, REJECTED_MS = 300 };

static uint64_t now(const struct controllers *c)
{
    return net_now_ms(c->options.loop);
}

static void start_timer(struct controllers *c, uint64_t after_ms);
static void seek(struct controllers *c);
static void watch(struct controllers *c);

static void ask(struct controllers *c, struct controller *at);

/* ---- beats ---- */

static void beat(struct controllers *c)
{
    if (c->active == NULL || c->active->session == NULL) {
        return;
    }
    c->options.before_beat(c->options.context);
    uint32_t reachable[BEAT_PEERS_MAX], reset[BEAT_PEERS_MAX];
    Weir__BrokerBeat message;
    disks_fill_beat(c->options.disks, &message);
    message.sequence = ++c->beat_sequence;
    message.protocols = c->options.protocols;
    message.n_reachable =
        presence_reachable(c->options.presence, now(c), reachable, BEAT_PEERS_MAX);
    message.reachable = reachable;
    message.n_reset = presence_reset(c->options.presence, reset, BEAT_PEERS_MAX);
    message.reset = reset;
    clocks_measure_gap(c);
    message.controller_gap_ms = c->gap_ms;
    message.time_ms = net_wall_ms();
    message.rights_version = rights_version(c->options.view.rights) == RIGHTS_UNKNOWN
                                 ? 0
                                 : rights_version(c->options.view.rights);
    message.keys_version = keys_version(c->options.view.keys);
    status_ignore(session_send(c->active->session, RPC_BROKER_BEAT,
                               (struct session_payload){.body = &message.base}),
                  "the next beat follows soon");
}

bool controllers_is_watching(const struct controllers *c)
{
    return c->watched != NULL && c->watched->session != NULL;
}

uint64_t controllers_heard_ms(const struct controllers *c)
{
    return c->heard_ms;
}

uint64_t controllers_floor_version(const struct controllers *c)
{
    return c->floor_version;
}

void controllers_beat_now(struct controllers *c)
{
    if (!c->closing) {
        beat(c);
    }
}

bool controllers_send_final_stamps(struct controllers *c)
{
    if (c->active != NULL && !seen_finish(&c->seen)) {
        return false;
    }
    controllers_beat_now(c);
    return true;
}

bool controllers_ask_keys(struct controllers *c)
{
    return !c->closing && signing_ask(&c->signing, c->active == NULL ? NULL : c->active->session);
}

static void on_timer(struct net_timer *timer)
{
    struct controllers *c = CONTAINER_OF(timer, struct controllers, timer);
    c->seen.is_reporting = clocks_hear_active(c);
    seen_flush(&c->seen);
    if (c->active == NULL) {
        addresses_recall(c);
        seek(c);
        start_timer(c, SEEK_EVERY_MS);
        return;
    }
    beat(c);
    signing_look(&c->signing, c->active->session);
    rights_fetch_look(&c->rights, c->active->session);
    queue_feed_poll(&c->queues);
    escrow_poll(&c->escrow);
    if (c->watched == NULL) {
        watch(c);
    }
    start_timer(c, c->beat_every_ms);
}

static void start_timer(struct controllers *c, uint64_t after_ms)
{
    status_ignore(net_timer_start(c->options.loop, &c->timer, now(c) + after_ms, on_timer),
                  "a timer that was started once has its room");
}

/* ---- the watch ---- */

/* Before a registration, nothing has checked that this controller has our metadata. */
static bool may_apply(const struct controllers *c, const struct controller *from,
                      const Weir__MetadataUpdate *update)
{
    const Weir__Standing *standing = from->session == NULL ? NULL : session_standing(from->session);
    struct origin origin = origin_from_message(standing == NULL ? NULL : standing->origin);
    return from == c->active ||
           (c->rejection.status == STATUS_OK && update->version >= c->seen.version &&
            (standing == NULL || origin_equal(c->seen.origin, origin)));
}

/* Its controllers would refuse some of what we report. Those of our release are never active so. */
static bool is_held_before_1_3(const Weir__MetadataUpdate *update)
{
    return update->settings != NULL && update->settings->command_version != 0 &&
           update->settings->command_version < OLDEST_PEER_COMMANDS;
}

static void take_update(struct controllers *c, const struct controller *from, struct bytes body)
{
    Weir__MetadataUpdate *update = weir__metadata_update__unpack(NULL, body.size, body.data);
    struct error error = {.status = STATUS_INVALID, .text = "the update cannot be decoded"};
    enum status status = STATUS_INVALID;
    uint32_t active = 0;
    if (update != NULL && (c->has_skipped || !may_apply(c, from, update))) {
        c->has_skipped = true;
        addresses_learn(c, update);
        weir__metadata_update__free_unpacked(update, NULL);
        return;
    }
    if (update != NULL && from == c->active && is_held_before_1_3(update)) {
        weir__metadata_update__free_unpacked(update, NULL);
        (void)error_set(
            &error, STATUS_UNSUPPORTED,
            "the cluster's upgrade to 1.3 is not finished: start this broker with 1.3, and run weirctl upgrade finish first");
        c->options.refused(c->options.context, &error);
        return;
    }
    if (update != NULL) {
        const struct view_update change = {VIEW_METADATA, .metadata = update};
        status = c->options.writer.write(c->options.writer.context, &change, &error);
        active = update->active_controller;
        if (status == STATUS_OK) {
            addresses_learn(c, update);
        }
        if (status == STATUS_OK && from == c->active && from->session != NULL &&
            session_peer(from->session)->id == active) {
            seen_note(&c->seen, c->options.view.route, update);
        }
        weir__metadata_update__free_unpacked(update, NULL);
    }
    if (status == STATUS_WRONG_CLUSTER) {
        c->options.refused(c->options.context, &error);
        return;
    }
    if (status != STATUS_OK) {
        trace(TRACE_WARNING, "controllers", "metadata: %s: restarting the watch", error.text);
        session_cancel(&c->watch);
        return;
    }
    c->none_is_active = active == 0;
    signing_look(&c->signing, c->active == NULL ? NULL : c->active->session);
    rights_fetch_look(&c->rights, c->active == NULL ? NULL : c->active->session);
    queue_feed_poll(&c->queues);
    if (active != 0 && c->active != NULL && c->active->session != NULL &&
        session_peer(c->active->session)->id != active) {
        trace(TRACE_INFO, "controllers", "controller-%u is the active one now", active);
        c->active = NULL;
        seek(c);
    }
}

static void watch_done(struct session_request *request, const struct session_reply *reply)
{
    struct controllers *c = CONTAINER_OF(request, struct controllers, watch);
    const struct controller *from = c->watched;
    if (!reply->more) {
        c->watched = NULL; /* before a callback that may watch again */
    }
    if (c->closing) {
        return;
    }
    if (reply->status == STATUS_OK) {
        if (reply->body.size > 0) {
            take_update(c, from, reply->body);
        }
    } else {
        trace(TRACE_DEBUG, "controllers", "watch: %s", reply->error.text);
    }
}

static void watch_at(struct controllers *c, struct controller *at)
{
    if (c->watched != NULL || at == NULL || at->session == NULL) {
        return;
    }
    Weir__Watch message = WEIR__WATCH__INIT;
    message.from_version = route_version(c->options.view.route);
    if (session_call(at->session, RPC_WATCH, (struct session_payload){.body = &message.base}, 0,
                     &c->watch, watch_done) == STATUS_OK) {
        c->watched = at;
        c->has_skipped = false;
    }
}

static void watch(struct controllers *c)
{
    watch_at(c, c->active);
}

/* ---- registration ---- */

static bool is_final(enum status status)
{
    return status == STATUS_STALE || status == STATUS_WRONG_IDENTITY ||
           status == STATUS_WRONG_CLUSTER || status == STATUS_INVALID || status == STATUS_DENIED ||
           status == STATUS_EXISTS || status == STATUS_UNSUPPORTED;
}

/* The broker serves on with what it has: the right controllers may come back. */
static void wait_rejected(struct controllers *c, const char *why)
{
    if (strcmp(c->rejection.text, why) != 0) {
        trace(TRACE_WARNING, "controllers", "not registered: %s", why);
    }
    (void)error_set(&c->rejection, STATUS_BUSY, "%s", why);
    c->again_ms = now(c) + REJECTED_MS;
}

static void take_registration(struct controllers *c, struct controller *at, struct bytes body)
{
    Weir__RegisterBrokerReply *reply =
        weir__register_broker_reply__unpack(NULL, body.size, body.data);
    struct error error;
    if (reply == NULL || reply->disk_gen == 0) {
        trace(TRACE_WARNING, "controllers", "the reply to our registration cannot be decoded");
    } else if (disks_take_registration(c->options.disks, reply, &error) != STATUS_OK) {
        c->options.refused(c->options.context, &error);
    } else {
        c->beat_every_ms = reply->beat_every_ms == 0 ? BEAT_EVERY_MS : reply->beat_every_ms;
        c->active = at;
        c->rejection = (struct error){0};
        c->none_is_active = false;
        c->floor_version = c->floor_version == 0 ? reply->version : c->floor_version;
        trace(TRACE_INFO, "controllers", "registered with %s: disk generation %u",
              session_peer(at->session)->name, reply->disk_gen);
        c->options.registered(c->options.context);
        beat(c);
        if (c->watched != NULL && (c->watched != at || c->has_skipped)) {
            session_cancel(&c->watch); /* the timer watches here when that has ended */
        }
        watch(c);
        start_timer(c, c->beat_every_ms);
    }
    if (reply != NULL) {
        weir__register_broker_reply__free_unpacked(reply, NULL);
    }
}

/* "controller-2": ask there next, if we reach it. */
static bool follow_hint(struct controllers *c, const char *hint)
{
    for (uint32_t i = 0; hint != NULL && i < c->count; i++) {
        struct session *session = c->controller[i].session;
        if (session != NULL && strcmp(session_peer(session)->name, hint) == 0) {
            c->next = i;
            return true;
        }
    }
    return false;
}

/* "wait-7500": many brokers start at once, and others come first. */
static void wait_for_turn(struct controllers *c, const struct session_reply *reply)
{
    uint64_t wait_ms = number_behind(reply->hint, "wait-");
    if (wait_ms > 0) {
        trace(TRACE_WARNING, "controllers", "not registered yet: %s", reply->error.text);
        c->again_ms = now(c) + (wait_ms < WAIT_MS_MAX ? wait_ms : WAIT_MS_MAX);
    }
}

static bool has_hint(const struct session_reply *reply, const char *prefix)
{
    return reply->hint != NULL && strncmp(reply->hint, prefix, strlen(prefix)) == 0;
}

static void registration_done(struct session_request *request, const struct session_reply *reply)
{
    struct controllers *c = CONTAINER_OF(request, struct controllers, registration);
    struct controller *at = c->asked;
    c->asked = NULL;
    if (c->closing) {
        return;
    }
    if (reply->status == STATUS_OK && at->session != NULL) {
        take_registration(c, at, reply->body);
    } else if (has_hint(reply, "given-up") && c->options.given_up != NULL) {
        c->options.given_up(c->options.context, reply->hint);
    } else if (has_hint(reply, "origin") ||
               (has_hint(reply, "duplicate") && reply->status == STATUS_BUSY)) {
        wait_rejected(c, reply->error.text);
    } else if (is_final(reply->status)) {
        disks_on_rejected(c->options.disks, reply->hint);
        struct error why = reply->error;
        if (has_hint(reply, "restored-") && disks_has_accepted_copy(c->options.disks)) {
            /* Each such start raises the boot ID, until it passes that of a copy accepted before. */
            (void)error_set(&why, STATUS_CORRUPT,
                            "keep the file accept-copy, and start it again. The reason was: %.*s",
                            (int)strcspn(reply->error.text, ";"), reply->error.text);
        } else if (has_hint(reply, "restored-")) {
            why.status = STATUS_CORRUPT; /* the next start leaves those disks out */
        }
        c->options.refused(c->options.context, &why);
    } else {
        trace(TRACE_DEBUG, "controllers", "%s:%u: %s", at->host, at->port, reply->error.text);
        if (reply->status == STATUS_NOT_ACTIVE && follow_hint(c, reply->hint)) {
            seek(c); /* else the timer asks around */
        } else if (reply->status == STATUS_NOT_ACTIVE) {
            watch_at(c, at); /* who is active may have joined lately: any controller knows where */
        } else if (reply->status == STATUS_BUSY) {
            wait_for_turn(c, reply);
        }
    }
}

/* Restored controllers may have missed several disks of this broker. They keep the generation only of
 * a disk that is listed, which a single one otherwise is not. */
static bool must_list_disk(const struct controllers *c, const struct controller *at)
{
    const Weir__Standing *standing = session_standing(at->session);
    return c->options.disks->disk[0].disk_gen > 1 && standing != NULL &&
           (standing->is_recorded || standing->is_unconfirmed) &&
           origin_from_message(standing->origin).restore > c->seen.origin.restore;
}

static void ask(struct controllers *c, struct controller *at)
{
    Weir__Address address;
    weir__address__init(&address);
    char host[HOST_BYTES], zone[ZONE_BYTES], software[] = "weir " WEIR_VERSION;
    (void)snprintf(host, sizeof(host), "%s", c->options.host);
    (void)snprintf(zone, sizeof(zone), "%s", c->options.zone);
    address.host = host;
    address.port = c->options.port;
    Weir__RegisterBroker message;
    weir__register_broker__init(&message);
    message.broker = c->options.broker;
    disks_fill_registration(c->options.disks, &message);
    message.n_disks = must_list_disk(c, at) ? c->options.disks->count : message.n_disks;
    message.process = (ProtobufCBinaryData){.len = DISK_ID_BYTES, .data = c->options.process};
    message.zone = zone;
    message.address = &address;
    message.software = software;
    message.kafka_listeners = (char *)(uintptr_t)c->options.kafka_listeners;
    message.knows_rights = true; /* controllers of 1.3 ask for these */
    message.knows_queues = true;
    Weir__Origin origin = origin_to_message(c->seen.origin);
    Weir__SeenMetadata seen = WEIR__SEEN_METADATA__INIT;
    seen.origin = &origin;
    seen.version = c->seen.version;
    message.seen = &seen;
    message.highest_stream = c->seen.highest_stream;
    if (session_call(at->session, RPC_REGISTER_BROKER,
                     (struct session_payload){.body = &message.base}, CALL_TIMEOUT_MS,
                     &c->registration, registration_done) == STATUS_OK) {
        c->asked = at;
    }
}

/* Asks the next controller that we reach whether it is the active one. */
static void seek(struct controllers *c)
{
    if (now(c) < c->again_ms) {
        return;
    }
    for (uint32_t i = 0; i < c->count && c->asked == NULL && c->active == NULL; i++) {
        struct controller *at = &c->controller[c->next % c->count];
        c->next = (c->next + 1) % c->count;
        if (at->session != NULL) {
            ask(c, at);
        }
    }
}

/* The one that we beat to may have stopped without its connection ending: nothing else would tell.
 */
static void on_summoned(struct controllers *c, struct controller *by)
{
    if (by == c->active || by == c->asked || by->session == NULL) {
        return;
    }
    trace(TRACE_INFO, "controllers", "%s is the active controller",
          session_peer(by->session)->name);
    c->active = NULL;
    c->again_ms = 0;
    c->next = (uint32_t)(by - c->controller);
    if (c->asked != NULL) {
        session_cancel(&c->registration); /* the timer asks the next one */
    } else {
        seek(c);
    }
}

static bool is_summons(struct bytes body)
{
    Weir__Fence *fence = weir__fence__unpack(NULL, body.size, body.data);
    bool is_empty = fence != NULL && fence->n_shards == 0;
    weir__fence__free_unpacked(fence, NULL);
    return is_empty;
}

/* ---- sessions ---- */

static void opened(struct session *session)
{
    struct controller *at = session_data(session);
    at->session = session;
    trace(TRACE_DEBUG, "controllers", "%s: connected", session_peer(session)->name);
    clocks_ask(at);
    seek(at->all);
}

static void closed(struct session *session, const struct error *why)
{
    struct controller *at = session_data(session);
    struct controllers *c = at->all;
    if (at->session != session) {
        trace(TRACE_DEBUG, "controllers", "%s:%u: %s", at->host, at->port, why->text);
        if (!c->closing &&
            (why->status == STATUS_WRONG_CLUSTER || why->status == STATUS_WRONG_IDENTITY ||
             why->status == STATUS_UNSUPPORTED)) {
            trace(TRACE_ERROR, "controllers", "%s:%u: %s", at->host, at->port, why->text);
        }
        return;
    }
    at->session = NULL;
    c->again_ms = 0; /* it may have been the one that told us to wait */
    if (c->active == at) {
        c->active = NULL;
        if (!c->closing) {
            trace(TRACE_INFO, "controllers", "lost the connection to the active controller: %s",
                  why->text);
            seek(c);
        }
    }
}

static void messaged(struct session *session, enum rpc_method method, struct bytes body,
                     struct bytes attachment)
{
    (void)attachment;
    struct controller *at = session_data(session);
    struct controllers *c = at->all;
    if (c->closing) {
        return;
    }
    if (method == RPC_FENCE && is_summons(body)) {
        on_summoned(c, at);
    } else if (at == c->active || method != RPC_DROP_SHARDS) {
        /* A deposed controller may not know that a dropped replica is wanted again. */
        c->options.on_order(c->options.context, method, body);
    }
}

static void called(struct session *session, struct session_call *call)
{
    (void)session;
    session_reply_error(call, STATUS_UNSUPPORTED, NULL, "call on a connection of your own");
}

static const struct session_handlers handlers = {.opened = opened,
                                                 .called = called,
                                                 .messaged = messaged,
                                                 .closed = closed};

/* ---- life ---- */

bool controllers_open_link(struct controllers *c, struct controller *at)
{
    at->all = c;
    const struct session_options options = {.loop = c->options.loop,
                                            .tls = c->options.tls,
                                            .boot = c->options.boot,
                                            .handlers = &handlers,
                                            .data = at};
    at->link = net_link_open(&options, at->host, at->port, RPC_ROLE_CONTROLLER, 0);
    return at->link != NULL;
}

static bool open_links(struct controllers *c)
{
    for (uint32_t i = 0; i < c->count; i++) {
        if (!controllers_open_link(c, &c->controller[i])) {
            return false;
        }
    }
    return true;
}

/* Whoever changed them waits for this. */
static void keys_taken(struct signing *signing)
{
    beat(CONTAINER_OF(signing, struct controllers, signing));
}

static void rights_taken(struct rights_fetch *fetch)
{
    beat(CONTAINER_OF(fetch, struct controllers, rights));
}

enum status controllers_open(const struct controllers_options *options, const char *addresses,
                             struct controllers **out, struct error *error)
{
    struct controllers *c = calloc(1, sizeof(*c));
    if (c == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    c->options = *options;
    c->signing = (struct signing){.loop = options->loop,
                                  .keys = options->view.keys,
                                  .route = options->view.route,
                                  .clock = options->clock,
                                  .writer = options->writer,
                                  .taken = keys_taken,
                                  .needs_verifiers = options->needs_verifiers};
    c->rights = (struct rights_fetch){.loop = options->loop,
                                      .rights = options->view.rights,
                                      .route = options->view.route,
                                      .writer = options->writer,
                                      .taken = rights_taken};
    c->beat_every_ms = BEAT_EVERY_MS;
    c->opened_ms = now(c);
    enum status status = addresses_parse(c, addresses, error);
    status =
        status == STATUS_OK ? seen_open(&c->seen, options->loop, options->disks, error) : status;
    if (status != STATUS_OK) {
        free(c);
        return status;
    }
    /* From here on the loop knows it: whoever fails closes it and frees it after the loop. */
    *out = c;
    queue_feed_open(&c->queues, c);
    escrow_open(&c->escrow, c);
    if (!open_links(c) ||
        net_timer_start(c->options.loop, &c->timer, now(c) + SEEK_EVERY_MS, on_timer) !=
            STATUS_OK ||
        clocks_start(c) != STATUS_OK) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    return STATUS_OK;
}

struct session *controllers_session(const struct controllers *c)
{
    return c->active == NULL ? NULL : c->active->session;
}

void controllers_close(struct controllers *c)
{
    c->closing = true;
    queue_feed_close(&c->queues);
    net_timer_stop(c->options.loop, &c->timer);
    net_timer_stop(c->options.loop, &c->clock_timer);
    for (uint32_t i = 0; i < c->count; i++) {
        if (c->controller[i].link != NULL) {
            net_link_close(c->controller[i].link);
            c->controller[i].link = NULL;
        }
    }
}

void controllers_free(struct controllers *c)
{
    if (c != NULL) {
        rights_fetch_release(&c->rights);
        free(c);
    }
}
