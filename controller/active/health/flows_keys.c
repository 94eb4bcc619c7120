/* Streams, queues and topics whose key cannot be used, or that still write under a key from which
 * their alias has moved away. Each kind is searched a little in every round. A round begins at the
 * first finding until that is resolved. */
#include <stdio.h>

#include "base/cleanup.h"
#include "base/hash.h"
#include "base/rejected_stream.h"
#include "base/results_stream.h"
#include "base/stream_name.h"
#include "controller/active/health/flows.h"
#include "controller/context/flows.h"
#include "controller/state/keyring.h"
#include "lib/access/keys.h"

enum {
    ROUND_WORK = 200, /* in rows, for each kind */
    LOOKUP_WORK = 10, /* it may read the whole ring */
};

struct key_user {
    uint64_t position; /* 0: there are no more */
    const char *kind, *name;
    const char *key; /* as it names it; NULL: it takes no data */
    uint32_t stream; /* that takes its new data */
};

typedef struct key_user next_user(struct controller *c, uint64_t after, struct arena *arena);

static struct key_user next_stream(struct controller *c, uint64_t after, struct arena *arena)
{
    (void)arena;
    size_t count = 0;
    const struct db_stream *const *streams = watch_streams(c->watch, &count);
    if (after >= count) {
        return (struct key_user){0};
    }
    const struct db_stream *row = streams[after];
    const Weir__StreamAttributes *a = watch_attributes(c->watch, row->id);
    /* A hidden stream keeps its key after its queues and topics have changed to another. */
    bool is_skipped = a == NULL || row->state == DB_STREAM_DELETING ||
                      stream_is_hidden(row->name) || stream_is_of_results(row->name) ||
                      stream_is_of_rejected(row->name);
    return (struct key_user){after + 1, FLOW_ROLE_STREAM, row->name, is_skipped ? NULL : a->key_id,
                             row->id};
}

static struct key_user next_queue(struct controller *c, uint64_t after, struct arena *arena)
{
    const Weir__QueueRow *row = db_queue_since(c->db, DB_QUEUES_ALL, after, arena);
    if (row == NULL || row->deleted || row->topic != 0) {
        return (struct key_user){.position = row == NULL ? 0 : row->version};
    }
    return (struct key_user){row->version, FLOW_ROLE_QUEUE, row->name,
                             row->key_status != 0 ? NULL : row->settings->key,
                             access_queue_stream(row)};
}

static struct key_user next_topic(struct controller *c, uint64_t after, struct arena *arena)
{
    const Weir__TopicRow *row = db_topic_since(c->db, false, after, arena);
    if (row == NULL || row->deleted_ms != 0) {
        return (struct key_user){.position = row == NULL ? 0 : row->version};
    }
    return (struct key_user){row->version, FLOW_ROLE_TOPIC, row->name,
                             row->key_status != 0 ? NULL : row->settings->key,
                             access_topic_stream(row)};
}

/* False: the key `id` is the one that it names. */
static bool add_if_left_behind(struct flows *all, const struct key_user *user, const char *id)
{
    AUTO(ring_key_free) Weir__RingKey *named = ring_follow_alias(all->c->db, id, user->key);
    if (named == NULL || strcmp(named->id, id) == 0) {
        return false;
    }
    char controller[NODE_NAME_BYTES];
    struct error why;
    (void)snprintf(controller, sizeof(controller), "controller-%u", all->c->options.id);
    (void)error_set(&why, STATUS_LIMIT, "%s %.80s still writes under the former key of %.60s: %s",
                    user->kind, user->name, strstr(user->key, "alias/"),
                    ring_key_usable(named) != STATUS_OK
                        ? "the new key is not enabled"
                        : "it is at a limit of key changes, or too few brokers are up");
    const struct flow_lane lane = {.id = hash_name(bytes_of_string(why.text)) + user->stream,
                                   .error = why.text,
                                   .is_failing = true};
    flow_track_lane(&all->tracker,
                    flow_track(&all->tracker, FLOW_KIND(WORKER), controller, FLOWS_KEY_RING),
                    &lane);
    return true;
}

static bool add_if_unusable(struct flows *all, const struct key_user *user, const char *id)
{
    AUTO(ring_key_free) Weir__RingKey *key = db_ring_get(all->c->db, id);
    enum status status = key == NULL ? STATUS_KEY_NOT_FOUND : ring_key_usable(key);
    if (status == STATUS_OK) {
        return false;
    }
    struct error why;
    (void)error_set(&why, status, "%s %.80s cannot be written or read: its key %s is %s",
                    user->kind, user->name, id, key == NULL ? "destroyed" : ring_key_obstacle(key));
    flows_add_failure(all->c, user->kind, user->name, 0, why.text);
    return true;
}

static void search(struct flows *all, next_user *next, uint64_t *position)
{
    AUTO(arena_release) struct arena arena = {0};
    uint64_t after = *position;
    bool has_found = false;
    for (uint32_t work = 0; work < ROUND_WORK; work++, arena_reuse(&arena)) {
        const struct key_user user = next(all->c, after, &arena);
        const char *id = user.key == NULL || user.key[0] == '\0'
                             ? ""
                             : access_current_key(watch_attributes(all->c->watch, user.stream));
        bool has_alias = id[0] != '\0' && strstr(user.key, "alias/") != NULL;
        if (id[0] != '\0' && add_if_unusable(all, &user, id)) {
            has_found = true;
        } else if (has_alias && add_if_left_behind(all, &user, id)) {
            return;
        }
        work += has_alias ? LOOKUP_WORK : 0;
        after = user.position;
        *position = has_found ? *position : after;
        if (user.position == 0) {
            return;
        }
    }
}

void flows_sample_keys(struct flows *all)
{
    search(all, next_stream, &all->searched.streams);
    search(all, next_queue, &all->searched.queues);
    search(all, next_topic, &all->searched.topics);
}
