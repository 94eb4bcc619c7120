/* What follows for queues and topics from time and from the key ring. A command that is lost is
 * proposed again at a later tick. */
#include "base/cleanup.h"
#include "base/minmax.h"
#include "base/random.h"
#include "base/stream_name.h"
#include "controller/active/cluster/cluster.h"
#include "controller/active/keys/keys.h"
#include "controller/active/queues/internal.h"
#include "controller/state/keyring.h"
#include "controller/state/secret/secret.h"
#include "lib/access/keys.h"
#include "proto/schema/queue_keys.h"

enum {
    EVERY_MS = 2000,
    HURRIED_MS = 100, /* while there is more to do */
    KEYS_AT_ONCE = 100,
    PASSES = 4,
    DROP_WEIGHT = 5000,
};

/* A pass over the rows begins when the ring changes, and is repeated until it finds
 * nothing to do. */
struct key_pass {
    bool of_topics;
    bool follows_aliases; /* over all rows. Otherwise only over those that wait for a key */
    uint64_t ring_version, position;
    bool is_running, is_needed;
};

struct queue_upkeep {
    struct key_pass passes[PASSES];
};

static struct queue_upkeep *own(const struct controller *c)
{
    return duty_state(c, DUTY_QUEUE_UPKEEP);
}

void queues_prepare(const struct controller *c, Weir__CmdQueue *command)
{
    command->encrypt = c->options.secrets != NULL;
    command->queues_max = c->options.queues_max;
    command->bytes_max = c->options.queues_bytes;
    if (command->topic != NULL) {
        const struct topic_options *topics = &c->options.topics;
        command->topic->shards = topics->shards;
        command->topic->retention_hours = topics->retention_hours;
        command->topic->topics_max = topics->topics_max;
        command->topic->subscriptions_max = topics->subscriptions_max;
        command->topic->bytes_max = topics->bytes;
    }
    command->avoided_ledgers = ledgers_damaged(c, &command->n_avoided_ledgers);
    command->seed = random_u64();
}

/* A restored backup's retention has expired nothing. */
bool queues_may_note_expiry(const struct controller *c)
{
    return !controller_awaits_escrow(c) && expiry_clock_is_confirmed(c, controller_clock_ms(c));
}

void queues_propose(struct controller *c, Weir__CmdQueue *command, size_t weight)
{
    queues_prepare(c, command);
    command_of_ours(c, &COMMAND(QUEUE, queue, command), (uint32_t)weight);
}

/* ---- keys ---- */

/* Whether a row's key is in another state now, or is another than that of its newest stream. */
static bool has_key_changed(struct controller *c, const struct key_pass *pass, const char *name,
                            uint32_t key_status, uint32_t stream)
{
    const char *managed = pass->of_topics ? RING_TOPICS_ALIAS : RING_QUEUES_ALIAS;
    char key[DB_RING_ID_BYTES];
    if (!pass->follows_aliases) {
        return ring_named_key(c->db, managed, name, key) != key_status;
    }
    const char *id = access_current_key(watch_attributes(c->watch, stream));
    AUTO(ring_key_free)
    Weir__RingKey *named = id[0] == '\0' ? NULL : ring_follow_alias(c->db, id, name);
    return named != NULL && ring_key_usable(named) == STATUS_OK && strcmp(named->id, id) != 0;
}

/* Moves on by one row. Returns its id if its key has changed, else 0. */
static uint64_t next_with_key(struct controller *c, struct key_pass *pass)
{
    AUTO(arena_release) struct arena arena = {0};
    enum db_queue_filter filter = pass->follows_aliases ? DB_QUEUES_ALL : DB_QUEUES_WITHOUT_KEY;
    const Weir__TopicRow *t =
        pass->of_topics ? db_topic_since(c->db, !pass->follows_aliases, pass->position, &arena)
                        : NULL;
    const Weir__QueueRow *q =
        pass->of_topics ? NULL : db_queue_since(c->db, filter, pass->position, &arena);
    if (t != NULL) {
        pass->position = t->version;
        return t->deleted_ms == 0 && has_key_changed(c, pass, t->settings->key, t->key_status,
                                                     access_topic_stream(t))
                   ? t->id
                   : 0;
    }
    if (q != NULL) {
        pass->position = q->version;
        return !q->deleted && has_key_changed(c, pass, q->settings->key, q->key_status,
                                              access_queue_stream(q))
                   ? q->id
                   : 0;
    }
    pass->is_running = false;
    return 0;
}

static void retry_keys(struct controller *c, struct key_pass *pass)
{
    uint64_t ids[KEYS_AT_ONCE], ring_version = watch_settings(c->watch)->ring_version;
    Weir__CmdTopic topic = WEIR__CMD_TOPIC__INIT;
    Weir__CmdQueue command = WEIR__CMD_QUEUE__INIT;
    command.retry_keys = ids;
    command.topic = pass->of_topics ? &topic : NULL;
    command.follow_aliases = pass->follows_aliases;
    if (!pass->is_running && (pass->is_needed || pass->ring_version != ring_version)) {
        pass->ring_version = ring_version;
        pass->position = 0;
        pass->is_running = true;
        pass->is_needed = false;
    }
    for (size_t i = 0; pass->is_running && i < KEYS_AT_ONCE; i++) {
        ids[command.n_retry_keys] = next_with_key(c, pass);
        command.n_retry_keys += ids[command.n_retry_keys] != 0;
    }
    if (command.n_retry_keys > 0) {
        pass->is_needed = true;
        queues_propose(c, &command, command.n_retry_keys);
    }
}

static bool lacks_data_key(const struct controller *c, uint32_t stream)
{
    const Weir__StreamAttributes *attributes = watch_attributes(c->watch, stream);
    return attributes != NULL && attributes->encrypted && attributes->data_key_version == 0;
}

/* ---- time ---- */

/* Returns whether there was anything. */
static bool drop_expired(struct controller *c)
{
    AUTO(arena_release) struct arena arena = {0};
    uint64_t clock_ms = controller_clock_ms(c);
    Weir__CmdTopic topic = WEIR__CMD_TOPIC__INIT;
    Weir__CmdQueue command = WEIR__CMD_QUEUE__INIT;
    command.drop_due = db_queue_due(c->db, clock_ms, &arena) != NULL;
    command.unused_ledger =
        db_ledger_unused(c->db, clock_ms - min_u64(clock_ms, c->options.scaling.idle_ms));
    if (!command.drop_due && command.unused_ledger == 0) {
        command.topic = &topic;
        command.drop_due = db_topic_due(c->db, clock_ms, &arena) != NULL ||
                           db_subscription_due(c->db, clock_ms, &arena) != NULL;
    }
    bool is_due =
        (command.drop_due || command.unused_ledger != 0) && expiry_clock_is_confirmed(c, clock_ms);
    if (is_due) {
        queues_propose(c, &command, DROP_WEIGHT);
    }
    return is_due;
}

/* ---- the duty ---- */

static uint64_t tick(struct controller *c)
{
    size_t count = 0;
    const struct db_stream *const *streams = watch_streams_in(c->watch, WATCH_HIDDEN, &count);
    if (!watch_settings(c->watch)->has_queues) {
        return 0;
    }
    for (size_t i = 0; i < count; i++) {
        if (lacks_data_key(c, streams[i]->id)) {
            ring_first_data_key(c, streams[i]->id);
        }
    }
    bool has_more = false;
    for (struct key_pass *pass = own(c)->passes; pass < own(c)->passes + PASSES; pass++) {
        retry_keys(c, pass);
        has_more = has_more || pass->is_running;
    }
    has_more = drop_expired(c) || has_more;
    return controller_now(c) + (has_more ? HURRIED_MS : EVERY_MS);
}

static void on_applied(struct controller *c, const struct db_changes *changes)
{
    bool is_due = changes->settings; /* the first queue, or the ring */
    for (size_t i = 0; i < changes->streams.count && !is_due; i++) {
        is_due = lacks_data_key(c, (uint32_t)changes->streams.id[i]);
    }
    if (is_due) {
        duty_at(c, DUTY_QUEUE_UPKEEP, controller_now(c));
    }
}

static uint64_t begin(struct controller *c)
{
    *own(c) = (struct queue_upkeep){{{0},
                                     {.of_topics = true},
                                     {.follows_aliases = true},
                                     {.of_topics = true, .follows_aliases = true}}};
    return controller_now(c) + 1;
}

const struct duty queue_upkeep_duty = {
    .state_bytes = sizeof(struct queue_upkeep),
    .begin = begin,
    .tick = tick,
    .applied = on_applied,
};
