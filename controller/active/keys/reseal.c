/* Seals what is under a former cluster key under the first one, so that the former can be retired.
 * It waits until every controller runs with that first key: one without it could open nothing. */
#include <stdio.h>

#include "base/array.h"
#include "base/check.h"
#include "controller/active/duty.h"
#include "controller/active/keys/keys.h"
#include "controller/context/flows.h"
#include "controller/state/secret/secret.h"

enum {
    EVERY_MS = 500,
    HEARD_MS = 12000, /* for how long a controller's word counts */
    BATCH_SECRETS = 2000,
    BATCH_BYTES = 256 * 1024,
    PURPOSES_MAX = 8,
};

struct peer {
    uint32_t id;
    uint64_t first_key, until_ms;
};

/* What is under former keys. */
struct census {
    struct {
        const char *name;
        uint32_t secrets;
    } purpose[PURPOSES_MAX];
    size_t count;
};

struct reseal {
    struct peer peer[RAFT_NODE_SERVERS_MAX];
    struct census census;
    bool is_counted;
};

struct batch {
    const struct secret_ring *ring;
    struct census census;
    struct arena arena;
    Weir__CmdReseal__Secret *secrets[BATCH_SECRETS];
    size_t count, bytes;
};

static struct reseal *own(const struct controller *c)
{
    return duty_state(c, DUTY_RESEAL);
}

/* ---- the other controllers ---- */

uint64_t reseal_first_key(const struct controller *c)
{
    uint8_t derived[SECRET_KEY_BYTES];
    uint32_t id;
    bool has_key = c->options.secrets != NULL &&
                   secret_derive(c->options.secrets, 0, "comparison", &id, derived) == STATUS_OK;
    return has_key ? get_u64(derived) | 1 : 0;
}

void reseal_heard(struct controller *c, uint32_t controller, uint64_t first_key)
{
    struct peer *peers = own(c)->peer, *slot = peers;
    for (size_t i = 1; i < RAFT_NODE_SERVERS_MAX && slot->id != controller; i++) {
        slot = peers[i].id == controller || peers[i].until_ms < slot->until_ms ? &peers[i] : slot;
    }
    *slot = (struct peer){controller, first_key, controller_now(c) + HEARD_MS};
}

enum reseal_match reseal_match_of(const struct controller *c, uint32_t controller)
{
    if (controller == c->options.id) {
        return RESEAL_SAME_KEY;
    }
    for (size_t i = 0; i < RAFT_NODE_SERVERS_MAX; i++) {
        const struct peer *peer = &own(c)->peer[i];
        if (peer->id == controller && controller_now(c) < peer->until_ms) {
            return peer->first_key == reseal_first_key(c) ? RESEAL_SAME_KEY : RESEAL_OTHER_KEY;
        }
    }
    return RESEAL_UNKNOWN_KEY;
}

/* One that is not known to run with our first key, or 0. */
static uint32_t awaited_controller(const struct controller *c)
{
    const struct gate *members = controller_members(c);
    for (uint32_t i = 0; i < members->count; i++) {
        if (reseal_match_of(c, members->member[i].id) != RESEAL_SAME_KEY) {
            return members->member[i].id;
        }
    }
    return 0;
}

bool reseal_is_agreed(const struct controller *c)
{
    return awaited_controller(c) == 0;
}

/* A follower uses its key only after a failover, which is too late to learn that it is wrong. */
static void sample_other_keys(struct controller *c)
{
    const struct gate *members = controller_members(c);
    for (uint32_t i = 0; i < members->count; i++) {
        const struct gate_member *member = &members->member[i];
        if (member->version != 0 && reseal_match_of(c, member->id) == RESEAL_OTHER_KEY) {
            char name[NODE_NAME_BYTES], text[ERROR_TEXT_BYTES];
            (void)snprintf(name, sizeof(name), "controller-%u", member->id);
            (void)snprintf(
                text, sizeof(text),
                "%s and the active controller-%u run with different cluster keys: access keys and encrypted streams may fail after a failover",
                name, c->options.id);
            flows_add_failure(c, FLOW_ROLE_RESEAL, name, 0, text);
        }
    }
}

/* ---- a batch ---- */

static void count_secret(struct census *census, const char *purpose)
{
    if (census->count == 0 || strcmp(census->purpose[census->count - 1].name, purpose) != 0) {
        CHECK(census->count < PURPOSES_MAX);
        census->purpose[census->count++].name = purpose;
    }
    census->purpose[census->count - 1].secrets++;
}

static void add_secret(struct batch *batch, const struct db_secret *secret)
{
    struct {
        Weir__CmdReseal__Secret message;
        uint8_t tag[DB_SECRET_TAG_BYTES], sealed[SECRET_SEALED_MAX];
    } *item = arena_take(&batch->arena, sizeof(*item));
    uint8_t plain[SECRET_PLAIN_MAX];
    size_t size = 0;
    if (item != NULL &&
        secret_open(batch->ring, secret->purpose, secret->name, secret->sealed, plain, &size) ==
            STATUS_OK &&
        secret_seal(batch->ring, secret->purpose, secret->name, bytes_of(plain, size), item->sealed,
                    &size) == STATUS_OK) {
        memcpy(item->tag, secret->tag.data, sizeof(item->tag));
        weir__cmd_reseal__secret__init(&item->message);
        item->message.tag = (ProtobufCBinaryData){sizeof(item->tag), item->tag};
        item->message.sealed = (ProtobufCBinaryData){size, item->sealed};
        batch->secrets[batch->count++] = &item->message;
        batch->bytes += size;
    }
    secret_wipe(plain, sizeof(plain));
}

static const uint8_t *visit_secret(const struct db_secret *secret, void *context)
{
    struct batch *batch = context;
    if (secret_needs_former_key(batch->ring, secret->sealed)) {
        count_secret(&batch->census, secret->purpose);
        if (batch->count < BATCH_SECRETS && batch->bytes < BATCH_BYTES) {
            add_secret(batch, secret);
        }
    }
    return NULL;
}

static int by_tag(const void *a, const void *b)
{
    const Weir__CmdReseal__Secret *const *x = a, *const *y = b;
    return memcmp((*x)->tag.data, (*y)->tag.data, DB_SECRET_TAG_BYTES);
}

static void search(struct controller *c, bool may_propose)
{
    struct batch batch = {.ring = c->options.secrets};
    db_reads_begin(c->db);
    db_secrets_each(c->db, visit_secret, &batch);
    db_reads_end(c->db);
    own(c)->census = batch.census;
    own(c)->is_counted = true;
    if (may_propose && batch.count > 0) {
        Weir__CmdReseal reseal = WEIR__CMD_RESEAL__INIT;
        array_sort(batch.secrets, batch.count, sizeof(Weir__CmdReseal__Secret *), by_tag);
        reseal.secrets = batch.secrets;
        reseal.n_secrets = batch.count;
        command_of_ours(c, &COMMAND(RESEAL, reseal, &reseal), (uint32_t)batch.count);
    }
    arena_release(&batch.arena);
}

/* ---- the duty ---- */

void flows_sample_reseal(struct controller *c)
{
    const struct census *census = &own(c)->census;
    char text[ERROR_TEXT_BYTES] = "secrets need a former cluster key";
    if (census->count == 0) {
        sample_other_keys(c);
        return;
    }
    for (size_t i = 0; i < census->count; i++) {
        size_t used = strlen(text);
        (void)snprintf(text + used, sizeof(text) - used, "%s %u of %ss", i == 0 ? ":" : ",",
                       census->purpose[i].secrets, census->purpose[i].name);
    }
    uint32_t awaited = awaited_controller(c);
    if (awaited != 0) {
        size_t used = strlen(text);
        (void)snprintf(text + used, sizeof(text) - used,
                       "; controller-%u does not run with the same first key", awaited);
    }
    flows_add_failure(c, FLOW_ROLE_RESEAL, "", 0, text);
}

static uint64_t tick(struct controller *c)
{
    bool is_ready = !controller_awaits_escrow(c) && reseal_is_agreed(c);
    if (is_ready || !own(c)->is_counted) {
        search(c, is_ready);
    }
    if (!is_ready || own(c)->census.count > 0 || db_error(c->db)->status != STATUS_OK) {
        return controller_now(c) + EVERY_MS;
    }
    duties_resealed(c);
    command_note(c, "no secret needs a former cluster key");
    return 0;
}

static uint64_t begin(struct controller *c)
{
    own(c)->census.count = 0;
    own(c)->is_counted = false;
    bool is_due = c->options.secrets != NULL && secret_has_former_keys(c->options.secrets) &&
                  sealing_closed(c) == 0;
    return is_due ? controller_now(c) + EVERY_MS : 0;
}

const struct duty reseal_duty = {.state_bytes = sizeof(struct reseal),
                                 .begin = begin,
                                 .tick = tick};
