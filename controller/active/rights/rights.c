/* Users, groups, roles and policies: makes the first ones, and lets whoever changes them wait for the
 * brokers. */
#include <stdio.h>
#include <string.h>

#include "base/trace.h"
#include "controller/active/duty.h"
#include "controller/active/rights/rights.h"
#include "controller/context/rights.h"
#include "lib/iam/rights/doubt.h"
#include "lib/iam/rights/rights.h"

enum {
    FIRST_MS = 250,  /* between two looks whether the first rights can be made */
    CONFIRM_MS = 10, /* between two looks whether brokers have confirmed */
    /* With a broker that does not: by then it knows that it is behind, and refuses users. */
    PATIENCE_MS = DOUBT_SETTLED_MS,
    SILENT_MS = DOUBT_ALONE_MS + 1000, /* a broker that nobody hears refuses users by then */
    NAMES_MAX = 256,                   /* in one command; further ones are noted after it */
};

struct rights_duty {
    struct list waiting; /* struct rights_wait */
    /* Names for the group of earlier certificates, to be proposed at the next tick. */
    char names[NAMES_MAX][NODE_NAME_BYTES];
    size_t name_count;
    uint64_t watched_version; /* of the rights, when the watchers' certificates were last noted */
};

static struct rights_duty *own(const struct controller *c)
{
    return duty_state(c, DUTY_RIGHTS);
}

static bool make(struct controller *c)
{
    list_init(&own(c)->waiting);
    return true;
}

/* ---- the first ones ---- */

static void make_first(struct controller *c)
{
    /* A new cluster gets them with its first version of commands, and without any grant. */
    if (watch_settings(c->watch)->command_version != 0) {
        Weir__CmdRights first = WEIR__CMD_RIGHTS__INIT;
        first.first = true;
        command_of_ours(c, &COMMAND(RIGHTS, rights, &first), 1);
    }
}

/* ---- who waits for the brokers ---- */

/* Whether another broker has heard it lately. */
static bool is_reached(const struct controller *c, uint32_t broker)
{
    LIST_FOR_EACH (node, &c->clients) {
        const struct client *client = CONTAINER_OF(node, struct client, node);
        for (size_t i = 0; client->broker != 0 && i < client->beat->n_reachable; i++) {
            if (client->beat->reachable[i] == broker) {
                return true;
            }
        }
    }
    return false;
}

/* One that is cut off from us, and may serve users all the same; 0: there is none. */
static uint32_t who_is_cut_off(struct controller *c)
{
    size_t count = 0;
    const struct db_broker *brokers = watch_brokers(c->watch, &count);
    for (size_t i = 0; i < count; i++) {
        const struct liveness_broker *known = liveness_get(&c->liveness, brokers[i].id);
        if (brokers[i].mode == DB_BROKER_REMOVED || brokers_client(c, brokers[i].id) != NULL) {
            continue;
        }
        uint64_t heard_ms = known == NULL ? 0 : known->dead ? known->dead_ms : known->beat_ms;
        if ((heard_ms != 0 && controller_now(c) < heard_ms + SILENT_MS) ||
            is_reached(c, brokers[i].id)) {
            return brokers[i].id;
        }
    }
    return 0;
}

/* The first broker that has not got them, or may not have; 0: all have. */
static uint32_t who_lacks(struct controller *c, const struct rights_wait *wait)
{
    LIST_FOR_EACH (node, &c->clients) {
        const struct client *client = CONTAINER_OF(node, struct client, node);
        if (client->broker != 0 && (client->beat->rights_version < wait->rights_version ||
                                    client->beat->keys_version < wait->keys_version)) {
            return client->broker;
        }
    }
    return who_is_cut_off(c);
}

static void look(struct controller *c)
{
    LIST_FOR_EACH_SAFE (node, &own(c)->waiting) {
        struct rights_wait *wait = CONTAINER_OF(node, struct rights_wait, node);
        uint32_t late = c->active ? who_lacks(c, wait) : 0;
        if (late == 0 || controller_now(c) >= wait->until_ms) {
            if (late != 0) {
                trace(TRACE_WARNING, "rights", "broker-%u has not confirmed a permission change",
                      late);
            }
            list_remove(&wait->node);
            wait->done(c, wait, late);
        }
    }
}

void rights_wait(struct controller *c, struct rights_wait *wait,
                 void (*done)(struct controller *c, struct rights_wait *wait, uint32_t late))
{
    const Weir__ClusterSettings *settings = watch_settings(c->watch);
    wait->rights_version = settings->rights_version;
    wait->keys_version = settings->keys_version;
    wait->until_ms = controller_now(c) + PATIENCE_MS;
    wait->done = done;
    list_push(&own(c)->waiting, &wait->node);
    duty_at(c, DUTY_RIGHTS, controller_now(c) + CONFIRM_MS);
}

/* ---- certificates from before the upgrade to 2.0 ---- */

void rights_note_certificate(struct controller *c, const struct session_call *call)
{
    struct rights_duty *duty = own(c);
    const char *name = call->caller.name;
    if (!c->active || duty->name_count == NAMES_MAX || !rights_lack_certificate_name(c, call)) {
        return;
    }
    for (size_t i = 0; i < duty->name_count; i++) {
        if (strcmp(duty->names[i], name) == 0) {
            return;
        }
    }
    memcpy(duty->names[duty->name_count++], name, NODE_NAME_BYTES);
    duty_at(c, DUTY_RIGHTS, controller_now(c));
}

static void propose_names(struct controller *c)
{
    char *names[NAMES_MAX];
    Weir__CmdRights change = WEIR__CMD_RIGHTS__INIT;
    change.certificate_names = names;
    for (; change.n_certificate_names < own(c)->name_count; change.n_certificate_names++) {
        names[change.n_certificate_names] = own(c)->names[change.n_certificate_names];
    }
    own(c)->name_count = 0;
    if (change.n_certificate_names > 0) {
        command_of_ours(c, &COMMAND(RIGHTS, rights, &change), 1);
    }
}

/* A producer that runs through the upgrade may make no further call before its certificate is renewed. */
static void on_applied(struct controller *c, const struct db_changes *changes)
{
    uint64_t version = watch_settings(c->watch)->rights_version;
    if (changes->settings && version != own(c)->watched_version) {
        own(c)->watched_version = version;
        watchers_each(c, rights_note_certificate);
    }
}

/* ---- the duty ---- */

static uint64_t tick(struct controller *c)
{
    propose_names(c);
    look(c);
    if (!list_empty(&own(c)->waiting)) {
        return controller_now(c) + CONFIRM_MS;
    }
    if (watch_settings(c->watch)->rights_version != 0) {
        return 0;
    }
    make_first(c);
    /* A new cluster's first command is about to be applied. */
    return controller_now(c) + (db_meta(c->db)->has_cluster ? FIRST_MS : CONFIRM_MS);
}

static uint64_t begin(struct controller *c)
{
    return controller_now(c) + 1;
}

static void end(struct controller *c)
{
    look(c); /* nobody confirms any more */
}

const struct duty rights_duty = {
    .state_bytes = sizeof(struct rights_duty),
    .make = make,
    .begin = begin,
    .tick = tick,
    .applied = on_applied,
    .end = end,
};
