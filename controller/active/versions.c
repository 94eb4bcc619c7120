/* Records the version of commands that all controllers have reached, so that a majority can go on
 * using it after a restart during which another controller is away. While a controller holds the
 * upgrade (gate.h), only UPGRADE_FINISH records it. */
#include "base/formats.h"
#include "base/minmax.h"
#include "controller/active/duty.h"
#include "proto/schema/upgrade.pb-c.h"

enum {
    CHECK_EVERY_MS = 250,
    VERSION_OF_RIGHTS = 3,
};

/* Release 557dabd recorded no version, but a cluster has rights only by a command of its version. */
static uint32_t recorded_version(const struct controller *c)
{
    const Weir__ClusterSettings *settings = watch_settings(c->watch);
    if (settings->command_version != 0) {
        return settings->command_version;
    }
    return settings->rights_version != 0 ? VERSION_OF_RIGHTS : OLDEST_COMMAND;
}

static uint64_t tick(struct controller *c)
{
    if (recorded_version(c) >= FORMAT_COMMAND) {
        return 0;
    }
    if (db_meta(c->db)->has_cluster && command_version_is_known(c, FORMAT_COMMAND)) {
        Weir__CmdVersionReached reached = WEIR__CMD_VERSION_REACHED__INIT;
        reached.version = FORMAT_COMMAND;
        command_of_ours(c, &COMMAND(VERSION_REACHED, version_reached, &reached), 1);
    }
    return controller_now(c) + CHECK_EVERY_MS;
}

static uint64_t begin(struct controller *c)
{
    command_version_reach(c, recorded_version(c));
    return controller_now(c) + 1;
}

static void on_applied(struct controller *c, const struct db_changes *changes)
{
    if (changes->settings) {
        command_version_reach(c, recorded_version(c));
    }
    if (recorded_version(c) < FORMAT_COMMAND && command_version_is_known(c, FORMAT_COMMAND)) {
        duty_at(c, DUTY_VERSIONS, controller_now(c)); /* right behind the first new command */
    }
}

const struct duty versions_duty = {.begin = begin, .tick = tick, .applied = on_applied};

void handle_upgrade_status(struct controller *c, struct session_call *call, Weir__Empty *in)
{
    (void)in;
    const struct gate *gate = controller_members(c);
    uint32_t older[RAFT_NODE_SERVERS_MAX], holding[RAFT_NODE_SERVERS_MAX];
    Weir__UpgradeStatus reply = WEIR__UPGRADE_STATUS__INIT;
    reply.reached = recorded_version(c);
    reply.newest = FORMAT_COMMAND;
    reply.older = older;
    reply.holding = holding;
    for (uint32_t i = 0; i < gate->count; i++) {
        reply.newest = (uint32_t)max_u64(reply.newest, gate->member[i].version);
    }
    for (uint32_t i = 0; i < gate->count; i++) {
        const struct gate_member *member = &gate->member[i];
        if (member->id == gate->self ? FORMAT_COMMAND < reply.newest
                                     : gate_is_older(gate, member, reply.newest)) {
            older[reply.n_older++] = member->id;
        }
        if (member->holds) {
            holding[reply.n_holding++] = member->id;
        }
    }
    reply_message(call, &reply.base);
}

/* True: a server could not follow the newest formats, and the call has been answered. */
static bool refuses_for_older_server(struct controller *c, struct session_call *call)
{
    const struct gate *gate = controller_members(c);
    for (uint32_t i = 0; i < gate->count; i++) {
        if (gate->member[i].version > FORMAT_COMMAND) {
            session_reply_error(call, STATUS_UNSUPPORTED, NULL,
                                "controller-%u runs an older version: upgrade it first",
                                gate->self);
            return true;
        }
    }
    const struct gate_member *holder = gate_holder(gate, FORMAT_COMMAND);
    if (holder != NULL && gate_is_older(gate, holder, FORMAT_COMMAND)) {
        char why[GATE_TEXT_BYTES];
        gate_text(gate, FORMAT_COMMAND, why);
        session_reply_error(call, STATUS_UNSUPPORTED, NULL, "%s", why);
        return true;
    }
    size_t count = 0;
    const struct db_broker *brokers = watch_brokers(c->watch, &count);
    for (size_t i = 0; i < count; i++) {
        const struct client *client = brokers_client(c, brokers[i].id);
        if (client != NULL && session_commands(client->session) < FORMAT_COMMAND) {
            session_reply_error(call, STATUS_UNSUPPORTED, NULL,
                                "broker-%u runs an older version: upgrade it first", brokers[i].id);
            return true;
        }
        if (client == NULL && brokers[i].alive) { /* it is about to register */
            session_reply_error(call, STATUS_UNAVAILABLE, NULL,
                                "broker-%u has not yet said which version it runs", brokers[i].id);
            return true;
        }
    }
    return false;
}

static void answer_finished(struct controller *c, struct session_call *call, struct bytes body)
{
    (void)c;
    (void)body;
    reply_empty(call);
}

void handle_upgrade_finish(struct controller *c, struct session_call *call, Weir__Empty *in)
{
    (void)in;
    if (refuses_for_older_server(c, call)) {
        return;
    }
    if (recorded_version(c) >= FORMAT_COMMAND) {
        reply_empty(call);
        return;
    }
    Weir__CmdVersionReached reached = WEIR__CMD_VERSION_REACHED__INIT;
    reached.version = FORMAT_COMMAND;
    command_for_call(c, call, &COMMAND(VERSION_REACHED, version_reached, &reached), 1,
                     answer_finished);
}
