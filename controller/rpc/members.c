/* CONTROLLER_CONTROL: who is a controller. What would leave the set less able to lose one of its
 * own than it is, is refused with the reason. The caller asks step by step: added, then promoted
 * when the log has reached it, then the old one removed; so that an end in the middle leaves a set
 * that works, and asking again goes on. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/formats.h"
#include "base/tick.h"
#include "base/trace.h"
#include "controller/active/keys/keys.h"
#include "controller/rpc/internal.h"

enum {
    TICK_MS = 200,
    MEMBER_SILENT_MS = 4000, /* each sends a StateHash every second */
    MEMBERS_SAFE = 3,        /* voters that may lose one */
    MEMBER_LAG_MAX = 1000,   /* entries behind, of one that counts as being there */
};

struct member_call {
    struct raft_node_request request;
    struct controller *controller;
    struct session_call *call;
    Weir__ControllerControl__Action action;
    uint32_t id;
    char by[DB_EVENT_BY_BYTES];
};

static void note_change(struct member_call *m)
{
    static const char *const texts[] = {
        [WEIR__CONTROLLER_CONTROL__ACTION__ADD] = "was added: it gets the log",
        [WEIR__CONTROLLER_CONTROL__ACTION__PROMOTE] = "votes",
        [WEIR__CONTROLLER_CONTROL__ACTION__REMOVE] = "was removed",
    };
    memcpy(m->controller->engine->by, m->by, sizeof(m->by));
    command_note(m->controller, "controller-%u %s", m->id, texts[m->action]);
    m->controller->engine->by[0] = '\0';
}

static void change_done(struct raft_node_request *request, enum status status)
{
    struct member_call *m = CONTAINER_OF(request, struct member_call, request);
    if (status == STATUS_OK) {
        note_change(m);
        reply_empty(m->call);
    } else {
        session_reply_error(m->call, STATUS_UNCERTAIN, NULL,
                            "this controller is no longer active: try again");
    }
    free(m);
}

static const struct raft_node_server_status *member_of(const struct raft_node_status *raft,
                                                       uint32_t id)
{
    for (uint32_t i = 0; i < raft->server_count; i++) {
        if (raft->servers[i].server.id == id) {
            return &raft->servers[i];
        }
    }
    return NULL;
}

static bool is_configured(const struct controller *c, uint32_t id)
{
    for (uint32_t i = 0; i < c->options.server_count; i++) {
        if (c->options.servers[i].id == id) {
            return true;
        }
    }
    return false;
}

/* The address of a member that is not there may be taken, or corrected. False: answered. */
static bool may_add(const struct controller *c, const struct raft_node_status *raft,
                    const Weir__ControllerControl *in, struct session_call *call)
{
    const Weir__Address *address = in->address;
    if (address == NULL || address->host[0] == '\0' || strlen(address->host) >= HOST_BYTES / 2 ||
        strpbrk(address->host, " ,=") != NULL || address->port == 0 || address->port > UINT16_MAX) {
        session_reply_error(call, STATUS_INVALID, NULL,
                            "a new controller needs an address, host:port");
        return false;
    }
    for (uint32_t i = 0; i < raft->server_count; i++) {
        const struct raft_node_server *server = &raft->servers[i].server;
        bool same_place = strcmp(server->host, address->host) == 0 && server->port == address->port;
        bool is_there = raft->servers[i].connected;
        if (server->id != in->id && same_place && is_there) {
            session_reply_error(call, STATUS_INVALID, NULL, "controller-%u is at %s:%u already",
                                server->id, server->host, (unsigned)server->port);
            return false;
        }
        if (server->id == in->id && !same_place && (is_there || is_configured(c, in->id))) {
            session_reply_error(
                call, STATUS_INVALID, NULL, "controller-%u is a member already, at %s:%u%s",
                server->id, server->host, (unsigned)server->port,
                is_there
                    ? ""
                    : ": change that in the key controllers of each one, and restart them in turn");
            return false;
        }
    }
    return true;
}

/* If our own key is missing or wrong, the new member's may be the right one. */
static bool may_lack_key(const struct controller *c, uint32_t id)
{
    return c->options.secrets != NULL && sealing_closed(c) == 0 &&
           reseal_match_of(c, id) != RESEAL_SAME_KEY;
}

/* A voter must be reachable, have the cluster key, and know where the others are. False: answered. */
static bool may_promote(struct controller *c, const struct raft_node_server_status *member,
                        struct session_call *call)
{
    if (member == NULL || member->voter) {
        return true;
    }
    const struct raft_node_server *server = &member->server;
    if (raft_node_peer(c->engine->raft, server->id).session == NULL) {
        session_reply_error(call, STATUS_BUSY, NULL,
                            "controller-%u does not respond at %s:%u: start it with join = true, "
                            "or repeat the command with the right address",
                            server->id, server->host, (unsigned)server->port);
    } else if (!member->connected) {
        session_reply_error(call, STATUS_BUSY, NULL,
                            "controller-%u has other metadata: start it with an empty directory "
                            "and join = true",
                            server->id);
    } else if (may_lack_key(c, server->id)) {
        session_reply_error(
            call, STATUS_BUSY, NULL,
            "controller-%u has not shown that it has the cluster key: start it with the cluster-key-file that controller-%u runs with",
            server->id, c->options.id);
    } else if (raft_node_record_address(c->engine->raft)) {
        session_reply_error(call, STATUS_BUSY, NULL, "the members' addresses are being recorded");
    } else {
        return true;
    }
    return false;
}

/* False: answered. */
static bool may_remove(const struct controller *c, const struct raft_node_status *raft,
                       const Weir__ControllerControl *in, struct session_call *call)
{
    uint32_t before = 0, after = 0, there = 0, unheard = 0;
    bool votes = false;
    for (uint32_t i = 0; i < raft->server_count; i++) {
        const struct raft_node_server_status *server = &raft->servers[i];
        if (!server->voter) {
            continue;
        }
        before++;
        if (server->server.id == in->id) {
            votes = true;
            continue;
        }
        after++;
        bool is_up = members_state(c, server) == COPY_CURRENT;
        if (server->server.id == raft->id ||
            (is_up && server->match + MEMBER_LAG_MAX >= raft->last)) {
            there++;
        } else if (is_up && server->match == 0) {
            unheard++; /* in this term, which may have begun a moment ago */
        }
    }
    if (!votes) {
        return true; /* one that only learns, or is none */
    }
    if (after == 0) {
        session_reply_error(call, STATUS_IN_USE, NULL, "controller-%u is the only one", in->id);
        return false;
    }
    if (there * 2 <= after && (there + unheard) * 2 > after) {
        session_reply_error(call, STATUS_BUSY, NULL,
                            "%u controllers have not yet responded to the new active one", unheard);
        return false;
    }
    if (there * 2 <= after) {
        session_reply_error(call, STATUS_IN_USE, NULL,
                            "without controller-%u there would be %u controllers, of which %u are "
                            "there and have the log: that is no majority. Bring the others back "
                            "first",
                            in->id, after, there);
        return false;
    }
    if (after < MEMBERS_SAFE && before >= MEMBERS_SAFE && !in->force) {
        session_reply_error(call, STATUS_IN_USE, NULL,
                            "without controller-%u there would be %u controllers, none of which "
                            "may fail: replace it by another one, or add one first (--force "
                            "removes it all the same)",
                            in->id, after);
        return false;
    }
    return true;
}

static void refuse(struct controller *c, struct session_call *call, enum status status,
                   const Weir__ControllerControl *in)
{
    bool removes = in->action == WEIR__CONTROLLER_CONTROL__ACTION__REMOVE;
    bool is_repeated = status == STATUS_EXISTS || (status == STATUS_NOT_FOUND && removes);
    if (is_repeated && raft_node_is_settled(c->engine->raft)) {
        reply_empty(call);
    } else if (is_repeated) {
        session_reply_error(call, STATUS_BUSY, NULL, "a membership change is not committed yet");
    } else if (status == STATUS_NOT_FOUND) {
        session_reply_error(call, status, NULL, "there is no controller-%u", in->id);
    } else if (status == STATUS_NOT_ACTIVE) {
        reply_not_active(c, call);
    } else if (status == STATUS_BUSY) {
        session_reply_error(
            call, status, NULL,
            in->action == WEIR__CONTROLLER_CONTROL__ACTION__PROMOTE
                ? "it has not caught up yet, or another membership change is in progress"
                : "another membership change is in progress");
    } else if (status == STATUS_TOO_LARGE) {
        session_reply_error(call, status, NULL, "there are %d controllers, and no more may be",
                            RAFT_NODE_SERVERS_MAX);
    } else {
        session_reply_error(call, status, NULL, "%s", status_text(status));
    }
}

static void change(struct controller *c, struct session_call *call,
                   const Weir__ControllerControl *in, bool is_member)
{
    static const enum raft_change_kind kinds[] = {
        [WEIR__CONTROLLER_CONTROL__ACTION__ADD] = RAFT_CHANGE_ADD,
        [WEIR__CONTROLLER_CONTROL__ACTION__PROMOTE] = RAFT_CHANGE_PROMOTE,
        [WEIR__CONTROLLER_CONTROL__ACTION__REMOVE] = RAFT_CHANGE_REMOVE,
    };
    struct raft_node_change wanted = {.kind = kinds[in->action], .server = {.id = in->id}};
    if (wanted.kind == RAFT_CHANGE_ADD) {
        wanted.kind = is_member ? RAFT_CHANGE_ADDRESS : RAFT_CHANGE_ADD;
        wanted.server.port = (uint16_t)in->address->port;
        memcpy(wanted.server.host, in->address->host, strlen(in->address->host) + 1);
    }
    struct member_call *m = calloc(1, sizeof(*m));
    if (m == NULL) {
        reply_no_memory(call);
        return;
    }
    m->controller = c;
    m->call = call;
    m->action = in->action;
    m->id = in->id;
    memcpy(m->by, c->engine->by, sizeof(m->by));
    enum status status = raft_node_change(c->engine->raft, &wanted, &m->request, change_done);
    if (status != STATUS_OK) {
        refuse(c, call, status, in);
        free(m);
    }
}

/* The caller asks again until the controller that it has named responds. */
static void activate(struct controller *c, const struct raft_node_status *raft, uint32_t id,
                     struct session_call *call)
{
    const struct raft_node_server_status *member = member_of(raft, id);
    if (id == raft->id) {
        reply_empty(call);
    } else if (member == NULL) {
        session_reply_error(call, STATUS_NOT_FOUND, NULL, "there is no controller-%u", id);
    } else if (!member->voter) {
        session_reply_error(call, STATUS_IN_USE, NULL, "controller-%u does not vote yet", id);
    } else if (members_state(c, member) != COPY_CURRENT) {
        session_reply_error(call, STATUS_IN_USE, NULL, "controller-%u cannot take over: %s", id,
                            members_state(c, member) == COPY_BEHIND ? "its disk hangs"
                                                                    : "it does not respond");
    } else if (member->match + MEMBER_LAG_MAX < raft->last) {
        session_reply_error(call, STATUS_BUSY, NULL, "controller-%u has not caught up yet", id);
    } else {
        if (raft_node_transfer(c->engine->raft, id) == STATUS_OK) {
            trace(TRACE_INFO, "controller", "controller-%u takes over, as %s has asked", id,
                  call->caller.name);
        }
        session_reply_error(call, STATUS_BUSY, NULL, "controller-%u has not taken over yet", id);
    }
}

void handle_controller_control(struct controller *c, struct session_call *call,
                               Weir__ControllerControl *in)
{
    struct raft_node_status raft;
    raft_node_status(c->engine->raft, &raft);
    if (in->id == 0 || in->id > INT32_MAX / 10) {
        session_reply_error(call, STATUS_INVALID, NULL, "controllers count from 1");
        return;
    }
    if (in->action == WEIR__CONTROLLER_CONTROL__ACTION__ACTIVATE) {
        activate(c, &raft, in->id, call);
        return;
    }
    if (in->action == WEIR__CONTROLLER_CONTROL__ACTION__ADD && !may_add(c, &raft, in, call)) {
        return;
    }
    if (in->action == WEIR__CONTROLLER_CONTROL__ACTION__REMOVE) {
        if (!may_remove(c, &raft, in, call)) {
            return;
        }
        if (in->id == c->options.id) {
            /* The next one does it; the caller finds it. */
            status_ignore(raft_node_transfer(c->engine->raft, 0), "the caller asks again");
            session_reply_error(call, STATUS_NOT_ACTIVE, NULL,
                                "the active controller is transferring leadership first");
            return;
        }
    }
    if (in->action < WEIR__CONTROLLER_CONTROL__ACTION__ADD ||
        in->action > WEIR__CONTROLLER_CONTROL__ACTION__REMOVE) {
        session_reply_error(call, STATUS_UNSUPPORTED, NULL,
                            "this version does not know the change");
        return;
    }
    const struct raft_node_server_status *member = member_of(&raft, in->id);
    if (in->action != WEIR__CONTROLLER_CONTROL__ACTION__PROMOTE || may_promote(c, member, call)) {
        change(c, call, in, member != NULL);
    }
}

static void on_timer(struct net_timer *timer)
{
    struct controller *c = CONTAINER_OF(timer, struct node, members_timer)->controller;
    struct raft_node_status raft;
    raft_node_status(c->engine->raft, &raft);
    /* The others report it: our next vote will block this loop. */
    if (raft.stalled_ms != 0 || c->node->was_stalled) {
        hashes_send(c);
    }
    c->node->was_stalled = raft.stalled_ms != 0;
    if (raft.slow_write_ms != 0 && !c->node->was_slow) {
        trace(TRACE_WARNING, "controller",
              "%s: this disk is slow and others are not: a write took %llu ms; another controller "
              "should be active",
              c->options.dir, (unsigned long long)raft.slow_write_ms);
    }
    c->node->was_slow = raft.slow_write_ms != 0;
    if (c->active && !raft_node_record_address(c->engine->raft)) {
        rejoin_advance(c, &raft);
    }
    reach_check(c, &raft);
    status_ignore(members_start(c), "a timer that has just fired has its room");
}

enum status members_start(struct controller *c)
{
    return net_timer_start(c->options.loop, &c->node->members_timer,
                           tick_next_ms(controller_now(c), TICK_MS), on_timer);
}

/* It tried to take part: it does not know. */
void members_refuse(struct controller *c, struct session *session)
{
    struct raft_node_status raft;
    raft_node_status(c->engine->raft, &raft);
    Weir__Removed message;
    weir__removed__init(&message);
    message.index = raft.configuration;
    status_ignore(
        session_send(session, RPC_REMOVED, (struct session_payload){.body = &message.base}),
        "it tries again, and is told again");
}

struct session *members_session(void *data, uint32_t id)
{
    const struct controller *c = data;
    LIST_FOR_EACH (node, &c->clients) {
        struct session *session = CONTAINER_OF(node, struct client, node)->session;
        if (session_is_open(session) && session_peer(session)->role == RPC_ROLE_CONTROLLER &&
            session_peer(session)->id == id && trust_allows(data, session)) {
            return session;
        }
    }
    return NULL;
}

enum copy_state members_state(const struct controller *c,
                              const struct raft_node_server_status *server)
{
    if (!server->connected) {
        return COPY_OFFLINE;
    }
    const struct client *last = NULL; /* a machine that has rebooted leaves a dead session */
    LIST_FOR_EACH (node, &c->clients) {
        const struct client *client = CONTAINER_OF(node, struct client, node);
        const struct rpc_identity *peer = session_peer(client->session);
        if (peer->role == RPC_ROLE_CONTROLLER && peer->id == server->server.id &&
            peer->id != c->options.id && (last == NULL || client->heard_ms > last->heard_ms)) {
            last = client;
        }
    }
    if (last == NULL) {
        return COPY_CURRENT;
    }
    return controller_now(c) > last->heard_ms + MEMBER_SILENT_MS ? COPY_OFFLINE
           : last->stalled_ms >= RAFT_NODE_STALL_MS              ? COPY_BEHIND
                                                                 : COPY_CURRENT;
}

/* ---- which commands all of them know ---- */

void members_gate_init(struct controller *c)
{
    uint32_t ids[RAFT_NODE_SERVERS_MAX];
    for (uint32_t i = 0; i < c->options.server_count; i++) {
        ids[i] = c->engine->server[i].id;
    }
    gate_init(&c->engine->gate, c->options.id);
    gate_follow(&c->engine->gate, ids, c->options.server_count);
    gate_note_hold(&c->engine->gate, c->options.id, c->options.holds_upgrade);
}

void members_heard(struct controller *c, const struct session *session)
{
    if (session_peer(session)->role == RPC_ROLE_CONTROLLER && trust_allows(c, session)) {
        const Weir__Standing *standing = session_standing(session);
        uint32_t id = session_peer(session)->id;
        gate_heard(&c->engine->gate, id, session_commands(session));
        gate_note_hold(&c->engine->gate, id, standing != NULL && standing->holds_upgrade);
    }
}

static void follow(struct controller *c, const struct raft_node_status *raft)
{
    uint32_t ids[RAFT_NODE_SERVERS_MAX];
    for (uint32_t i = 0; i < raft->server_count; i++) {
        ids[i] = raft->servers[i].server.id;
    }
    gate_follow(&c->engine->gate, ids, raft->server_count);
    gate_note_hold(&c->engine->gate, c->options.id, c->options.holds_upgrade);
    LIST_FOR_EACH (node, &c->clients) { /* who joins was here before; the newest comes last */
        members_heard(c, CONTAINER_OF(node, struct client, node)->session);
    }
}

void members_changed(void *data)
{
    struct controller *c = data;
    struct watch_controller list[WATCH_CONTROLLERS_MAX];
    struct raft_node_status raft;
    size_t voters = 0;
    raft_node_status(c->engine->raft, &raft);
    memset(list, 0, sizeof(list));
    for (uint32_t i = 0; i < raft.server_count; i++) {
        const struct raft_node_server *server = &raft.servers[i].server;
        voters += raft.servers[i].voter ? 1 : 0;
        list[i].id = server->id;
        list[i].port = server->port;
        (void)snprintf(list[i].name, sizeof(list[i].name), "controller-%u", server->id);
        (void)snprintf(list[i].host, sizeof(list[i].host), "%s", server->host);
    }
    watch_controllers_set(c->watch, list, raft.server_count);
    agreement_voters(&c->node->agreement, (uint32_t)voters);
    follow(c, &raft);
    c->engine->image_changed = true;
    controller_wake(c);
}
