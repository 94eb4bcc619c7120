/* ESCROW: each broker gets all rows, and then their changes as soon as they are applied.
 *
 * Queues, topics and subscriptions have revisions. The other rows have none, so a list in memory
 * names all of them, and then each one that changes. With a new list, as after an election, a copy gets
 * those rows again. It begins anew only if it has something that is gone, since subscriptions may be
 * gigabytes.
 *
 * A change keeps its packed row for a while, so that all brokers share it. If that is outdated, a
 * later change in the list replaces it before any copy is complete. */
#include <stdio.h>

#include "base/array.h"
#include "base/cleanup.h"
#include "base/formats.h"
#include "base/hash.h"
#include "base/idmap.h"
#include "base/minmax.h"
#include "base/random.h"
#include "base/stream_name.h"
#include "controller/active/archive/archive.h"
#include "controller/active/archive/escrow.h"
#include "controller/active/keys/keys.h"
#include "controller/active/queues/queues.h"
#include "controller/context/flows.h"
#include "controller/state/secret/secret.h"

enum { POLL_MS = 10000, CACHE_MS = 30000, CHANGES_MAX = 100000 };

struct change {
    enum {
        CHANGED_KEY,
        CHANGED_STREAM,
        CHANGED_SHARD,
        CHANGED_ALL_PERMISSIONS,
        CHANGED_RIGHTS,
        CHANGED_ACCESS_KEY
    } kind;
    Weir__RightsRow__Kind rights_kind;
    uint32_t row_bytes;
    uint8_t *row; /* in the cache, or NULL */
    union {
        const char *name; /* of rights, or the ID of a key */
        uint32_t stream;
        uint64_t shard;
    };
};

struct noted_shard {
    struct idmap_node node;
    uint64_t digest;
};

struct poll {
    struct session_call *call;
    Weir__EscrowPosition position;
    uint64_t until_ms;
};

struct failure {
    uint32_t broker;
    struct error why;
};

struct escrow_feed {
    uint64_t id; /* of the list; 0: it has to be made */
    struct change *changes;
    size_t count, capacity, first_count;
    struct idmap shards;             /* struct noted_shard */
    struct arena names, cache;       /* of the changes */
    uint64_t cached_until_ms;        /* 0: the cache is empty */
    struct db_ids keys, former_keys; /* sorted hashes: of each key's row, and of its ID */
    size_t staying_keys;             /* of the former ones */
    bool has_permissions;
    uint64_t rights_version, keys_version; /* up to which their changes are in the list */
    struct escrow_access_keys access_keys;
    struct poll *polls;
    size_t poll_count, poll_capacity;
    struct failure *failures;
    size_t failure_count, failure_capacity;
};

static struct escrow_feed *own(const struct controller *c)
{
    return duty_state(c, DUTY_ESCROW_FEED);
}

/* ---- the list ---- */

static void note(struct escrow_feed *feed, struct change change)
{
    if (ARRAY_ROOM(feed->changes, feed->count, feed->capacity)) {
        feed->changes[feed->count++] = change;
    } else {
        feed->id = 0;
    }
}

static void note_named(struct escrow_feed *feed, struct change change, const char *name)
{
    change.name = (const char *)arena_copy(&feed->names, bytes_of_string(name)).data;
    if (change.name != NULL) {
        note(feed, change);
    } else {
        feed->id = 0;
    }
}

static void note_stream(struct escrow_feed *feed, uint32_t id)
{
    note(feed, (struct change){.kind = CHANGED_STREAM, .stream = id});
}

static void clear_cache(struct escrow_feed *feed)
{
    for (size_t i = 0; i < feed->count; i++) {
        feed->changes[i].row = NULL;
    }
    arena_release(&feed->cache);
    feed->cached_until_ms = 0;
}

static void clear_list(struct escrow_feed *feed)
{
    feed->count = feed->keys.count = feed->access_keys.count = 0;
    feed->rights_version = feed->keys_version = 0;
    clear_cache(feed);
    arena_release(&feed->names);
    idmap_free_nodes(&feed->shards);
}

static bool is_of_hidden_stream(const struct controller *c, uint64_t shard)
{
    const struct db_stream *stream = watch_stream(c->watch, (uint32_t)(shard >> 32));
    return stream != NULL && stream_is_hidden(stream->name);
}

/* Without the leader and its epoch: a restore elects anew, so a failover need not reach the copies. */
static uint64_t digest_of(const struct db_shard *shard)
{
    const uint64_t fields[] = {shard->cfg.version,
                               shard->cfg.voter_count,
                               shard->prev_cfg.voter_count,
                               shard->generation,
                               shard->granted,
                               shard->lineage.state,
                               shard->lineage.final_offset,
                               shard->lineage.closed_ms,
                               shard->created_s,
                               shard->phase == DB_SHARD_DELETED};
    uint8_t bytes[sizeof(fields)];
    memcpy(bytes, fields, sizeof(fields)); /* clang's analyzer cannot read integers as bytes */
    return hash_name(bytes_of(bytes, sizeof(bytes)));
}

/* `shard` is NULL if it is gone. */
static void note_shard_if_changed(const struct controller *c, const struct db_shard *shard)
{
    if (shard == NULL || is_of_hidden_stream(c, shard->id)) {
        return;
    }
    struct escrow_feed *feed = own(c);
    struct noted_shard *noted = (struct noted_shard *)idmap_find(&feed->shards, shard->id);
    if (noted == NULL) {
        noted = calloc(1, sizeof(*noted));
        if (noted == NULL) {
            feed->id = 0;
            return;
        }
        noted->node.key = shard->id;
        idmap_insert(&feed->shards, &noted->node);
    } else if (noted->digest == digest_of(shard)) {
        return;
    }
    noted->digest = digest_of(shard);
    note(feed, (struct change){.kind = CHANGED_SHARD, .shard = shard->id});
}

/* Returns whether the former keys had it too. */
static bool add_hash(struct escrow_feed *feed, struct bytes data)
{
    const struct db_ids *former = &feed->former_keys;
    uint64_t hash = hash_name(data);
    if (ARRAY_ROOM(feed->keys.id, feed->keys.count, feed->keys.capacity)) {
        feed->keys.id[feed->keys.count++] = hash;
    } else {
        feed->id = 0;
    }
    ARRAY_SEARCH(size_t, at, former->count, former->id[at] < hash);
    return at < former->count && former->id[at] == hash;
}

static void note_key_if_changed(const Weir__RingKey *key, void *context)
{
    struct escrow_feed *feed = context;
    AUTO(free_pointer) uint8_t *data = malloc(weir__ring_key__get_packed_size(key));
    if (data == NULL) {
        feed->id = 0;
        return;
    }
    /* Without its imported material it counts as another key, so that the material leaves too. */
    size_t id_bytes = strlen(key->id) + (key->n_versions == 0);
    feed->staying_keys += add_hash(feed, bytes_of(key->id, id_bytes));
    if (!add_hash(feed, bytes_of(data, weir__ring_key__pack(key, data)))) {
        note_named(feed, (struct change){.kind = CHANGED_KEY}, key->id);
    }
}

static int by_value(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return (x > y) - (x < y);
}

static void note_keys(const struct controller *c)
{
    struct escrow_feed *feed = own(c);
    feed->former_keys = feed->keys;
    feed->keys = (struct db_ids){0};
    feed->staying_keys = 0;
    db_ring_each(c->db, note_key_if_changed, feed);
    array_sort(feed->keys.id, feed->keys.count, sizeof(uint64_t), by_value);
    if (2 * feed->staying_keys < feed->former_keys.count) {
        feed->id = 0; /* a destroyed key must leave the brokers' disks */
    }
    free(feed->former_keys.id);
}

static void note_rights(const Weir__RightsRow *row, void *feed)
{
    note_named(feed, (struct change){.kind = CHANGED_RIGHTS, .rights_kind = row->kind}, row->name);
}

static void note_access_key(const char *id, void *feed)
{
    note_named(feed, (struct change){.kind = CHANGED_ACCESS_KEY}, id);
}

static void note_permissions(const struct controller *c)
{
    struct escrow_feed *feed = own(c);
    const Weir__ClusterSettings *settings = watch_settings(c->watch);
    if (feed->has_permissions && settings->rights_version != feed->rights_version) {
        db_rights_each(c->db, feed->rights_version, note_rights, feed);
    }
    if (feed->has_permissions && settings->keys_version != feed->keys_version &&
        !escrow_compare_access_keys(&feed->access_keys, c->db, note_access_key, feed)) {
        feed->id = 0;
    }
    feed->rights_version = settings->rights_version;
    feed->keys_version = settings->keys_version;
}

/* The cluster was upgraded, or rows of deleted rights were forgotten before they were noted. */
static bool lacks_permissions(const struct controller *c)
{
    return own(c)->has_permissions != escrow_has_permissions(c) ||
           own(c)->rights_version < watch_settings(c->watch)->rights_since;
}

static void make_list(const struct controller *c)
{
    struct escrow_feed *feed = own(c);
    size_t count = 0;
    const struct db_stream *const *streams = watch_streams(c->watch, &count);
    feed->id = random_u64() | 1;
    clear_list(feed);
    feed->has_permissions = escrow_has_permissions(c);
    if (feed->has_permissions) {
        note(feed, (struct change){.kind = CHANGED_ALL_PERMISSIONS});
    }
    note_permissions(c);
    note_keys(c);
    for (size_t i = 0; i < count; i++) {
        note_stream(feed, streams[i]->id);
    }
    const struct db_shard *const *shards = watch_shards(c->watch, &count);
    for (size_t i = 0; i < count; i++) {
        note_shard_if_changed(c, shards[i]);
    }
    feed->first_count = feed->count;
}

static void on_applied(struct controller *c, const struct db_changes *changes)
{
    struct escrow_feed *feed = own(c);
    if (feed->id == 0 || lacks_permissions(c) ||
        feed->count > feed->first_count + db_history_bound(c->db, CHANGES_MAX)) {
        feed->id = 0;
        return;
    }
    for (size_t i = 0; i < changes->streams.count; i++) {
        note_stream(feed, (uint32_t)changes->streams.id[i]);
    }
    for (size_t i = 0; i < changes->shards.count; i++) {
        uint64_t id = changes->shards.id[i];
        note_shard_if_changed(c, watch_shard(c->watch, id));
        if ((i == 0 || id >> 32 != changes->shards.id[i - 1] >> 32) && is_of_hidden_stream(c, id)) {
            note_stream(feed, (uint32_t)(id >> 32));
        }
    }
    if (changes->for_archive) {
        note_keys(c);
    }
    note_permissions(c);
}

/* While there are former cluster keys: every copy is written anew. */
static void escrow_feed_restart(struct controller *c)
{
    own(c)->id = 0;
    controller_wake(c);
}

/* ---- brokers that cannot store it ---- */

static void note_failure(struct escrow_feed *feed, uint32_t broker, const char *error)
{
    for (size_t i = feed->failure_count; i-- > 0;) {
        if (feed->failures[i].broker == broker) {
            feed->failures[i] = feed->failures[--feed->failure_count];
        }
    }
    if (error[0] != '\0' &&
        ARRAY_ROOM(feed->failures, feed->failure_count, feed->failure_capacity)) {
        struct failure *failure = &feed->failures[feed->failure_count++];
        failure->broker = broker;
        (void)error_set(&failure->why, STATUS_IO,
                        "broker-%u cannot store its copy of the metadata: %s", broker, error);
    }
}

void flows_sample_escrow(struct controller *c)
{
    const struct escrow_feed *feed = own(c);
    for (size_t i = 0; i < feed->failure_count; i++) {
        char name[NODE_NAME_BYTES];
        (void)snprintf(name, sizeof(name), "broker-%u", feed->failures[i].broker);
        if (brokers_client(c, feed->failures[i].broker) != NULL) {
            flows_add_failure(c, FLOW_ROLE_ESCROW, name, 0, feed->failures[i].why.text);
        }
    }
    size_t count = 0;
    const struct db_stream *const *streams =
        watch_streams_in(c->watch, WATCH_LACKS_ARCHIVE, &count);
    for (size_t i = 0; i < count; i++) {
        flows_add_failure(
            c, FLOW_ROLE_RESTORE, streams[i]->name, 0,
            "the restored backup does not know its archive, so readers of old records wait");
    }
}

/* ---- polls ---- */

static bool has_all(const struct controller *c, const Weir__EscrowPosition *at)
{
    return at->feed == own(c)->id && at->change == own(c)->count &&
           at->revision == db_queue_totals(c->db)->version;
}

static Weir__EscrowHead current_head(const struct controller *c)
{
    size_t count = 0;
    const struct db_broker *brokers = watch_brokers(c->watch, &count);
    Weir__EscrowHead head = WEIR__ESCROW_HEAD__INIT;
    head.version = db_meta(c->db)->version;
    head.revision = db_queue_totals(c->db)->version;
    head.ring_version = watch_settings(c->watch)->ring_version;
    for (size_t i = 0; i < count; i++) {
        head.brokers += brokers[i].alive;
    }
    return head;
}

/* Returns whether the row may be cached. Those of hidden streams also change with their queues and
 * topics, which the list does not show. */
static bool pack_row(const struct controller *c, const struct change *change,
                     struct escrow_rows *rows)
{
    if (change->kind == CHANGED_KEY) {
        escrow_add_key(rows, c->db, change->name);
    } else if (change->kind == CHANGED_ALL_PERMISSIONS) {
        escrow_add_permissions_begin(rows);
    } else if (change->kind == CHANGED_RIGHTS) {
        escrow_add_rights(rows, c->db, change->rights_kind, change->name);
    } else if (change->kind == CHANGED_ACCESS_KEY) {
        escrow_add_access_key(rows, c->db, change->name);
    } else if (change->kind == CHANGED_SHARD) {
        escrow_add_shard(rows, c, change->shard);
    } else {
        escrow_add_stream(rows, c, change->stream);
        return !is_of_hidden_stream(c, db_shard_id(change->stream, 0));
    }
    return true;
}

static bool is_shard_gone(const struct controller *c, uint64_t shard)
{
    const struct db_stream *stream = watch_stream(c->watch, (uint32_t)(shard >> 32));
    return stream == NULL || stream->state == DB_STREAM_DELETING ||
           watch_shard(c->watch, shard) == NULL;
}

static void add_change(const struct controller *c, struct change *change, struct escrow_rows *rows)
{
    struct escrow_feed *feed = own(c);
    size_t at = rows->count;
    if (change->kind == CHANGED_SHARD && is_shard_gone(c, change->shard)) {
        return;
    }
    if (change->row != NULL) {
        rows->packed[rows->count++] = (ProtobufCBinaryData){change->row_bytes, change->row};
        rows->bytes += change->row_bytes;
    } else if (pack_row(c, change, rows) && rows->count > at && !rows->arena.failed) {
        change->row_bytes = (uint32_t)rows->packed[at].len;
        change->row = arena_take_bytes(&feed->cache, change->row_bytes);
        if (change->row != NULL) {
            memcpy(change->row, rows->packed[at].data, change->row_bytes);
        }
        if (feed->cached_until_ms == 0) {
            feed->cached_until_ms = controller_now(c) + CACHE_MS;
        }
    }
}

/* The same for all controllers with the same cluster key. */
static uint64_t signer_of(const struct controller *c)
{
    bool has_several = c->options.secrets != NULL && secret_has_former_keys(c->options.secrets);
    return has_several ? 0 : reseal_first_key(c) | 2;
}

/* Whether the rows of a new list replace all that a copy has of its former one. */
static bool can_continue(const struct controller *c, const Weir__EscrowPosition *at)
{
    size_t count = 0, staying = 0;
    const struct db_stream *const *streams = watch_streams(c->watch, &count);
    for (size_t i = 0; i < count; i++) {
        staying += streams[i]->id < at->next_stream;
    }
    return at->next_stream != 0 && staying == at->streams && at->signer != 0 &&
           at->signer == signer_of(c) &&
           at->ring_version == watch_settings(c->watch)->ring_version &&
           at->revision <= db_queue_totals(c->db)->version;
}

static void note_list(const struct controller *c, Weir__EscrowPosition *at)
{
    size_t count = 0;
    (void)watch_streams(c->watch, &count);
    at->next_stream = at->change == own(c)->count ? db_meta(c->db)->next_stream : 0;
    at->streams = (uint32_t)count;
    at->ring_version = watch_settings(c->watch)->ring_version;
}

static void read_rows(const struct controller *c, Weir__EscrowPosition *at,
                      struct escrow_rows *rows)
{
    const struct escrow_feed *feed = own(c);
    const struct db_queue_totals *totals = db_queue_totals(c->db);
    db_reads_begin(c->db);
    if (feed->id == 0) {
        make_list(c);
    }
    if (at->feed != feed->id && can_continue(c, at)) {
        at->feed = feed->id;
        at->change = 0;
    }
    if (at->feed != feed->id || max_u64(at->revision, at->first_revision) < totals->forgotten) {
        weir__escrow_position__init(at);
        at->feed = feed->id;
        at->copy = random_u64();
        at->first_revision = totals->version;
        at->signer = signer_of(c);
    }
    for (; at->change < feed->count && escrow_has_room(rows); at->change++) {
        add_change(c, &feed->changes[at->change], rows);
    }
    note_list(c, at);
    at->revision = escrow_add_since(rows, c->db, at->revision);
    at->is_complete = has_all(c, at);
    db_reads_end(c->db);
}

static void reply_page(struct controller *c, struct session_call *call, Weir__EscrowPosition at)
{
    struct escrow_rows rows = {0};
    read_rows(c, &at, &rows);
    Weir__EscrowHead head = current_head(c);
    Weir__EscrowPage page = WEIR__ESCROW_PAGE__INIT;
    page.format = OLDEST_ESCROW;
    page.copy = at.copy;
    page.number = at.number++;
    page.rows = rows.packed;
    page.n_rows = rows.count;
    page.head = at.is_complete ? &head : NULL;
    escrow_sign(c, &page, &rows.arena);
    Weir__EscrowReply reply = WEIR__ESCROW_REPLY__INIT;
    reply.page = &page;
    reply.position = &at;
    if (rows.arena.failed || own(c)->id == 0) {
        reply_no_memory(call);
    } else {
        queues_reply(c, call, &reply.base);
    }
    arena_release(&rows.arena);
}

static void serve(struct controller *c)
{
    struct escrow_feed *feed = own(c);
    size_t kept = 0;
    uint64_t until_us = net_clock_us() + CONTROLLER_SLICE_US;
    if (feed->cached_until_ms != 0 && controller_now(c) >= feed->cached_until_ms) {
        clear_cache(feed);
    }
    for (size_t i = 0; i < feed->poll_count; i++) {
        const struct poll *poll = &feed->polls[i];
        bool is_due = c->active && (!poll->position.is_complete || !has_all(c, &poll->position));
        if (!c->active) {
            reply_not_active(c, poll->call);
        } else if (is_due && net_clock_us() > until_us) {
            feed->polls[kept++] = *poll;
            duty_at(c, DUTY_ESCROW_FEED, controller_now(c) + 1);
        } else if (is_due) {
            reply_page(c, poll->call, poll->position);
        } else if (controller_now(c) >= poll->until_ms) {
            reply_empty(poll->call);
        } else {
            feed->polls[kept++] = *poll;
        }
    }
    feed->poll_count = kept;
    if (kept > 0) {
        duty_by(c, DUTY_ESCROW_FEED, feed->polls[0].until_ms);
    }
}

void handle_escrow(struct controller *c, struct session_call *call, Weir__EscrowPoll *in)
{
    struct escrow_feed *feed = own(c);
    const Weir__EscrowHead head = current_head(c);
    note_failure(feed, call->caller.id, in->error);
    if (controller_awaits_escrow(c)) {
        escrow_return_poll(c, call, in);
    } else if (in->stored != NULL &&
               (in->stored->version > head.version || in->stored->revision > head.revision)) {
        session_reply_error(call, STATUS_STALE, NULL,
                            "the copy is newer than the controllers' state");
    } else if (sealing_closed(c) != 0) {
        session_reply_error(call, STATUS_UNAVAILABLE, NULL, "the controller lacks a cluster key");
    } else if (ARRAY_ROOM(feed->polls, feed->poll_count, feed->poll_capacity)) {
        struct poll *poll = &feed->polls[feed->poll_count++];
        *poll = (struct poll){call, WEIR__ESCROW_POSITION__INIT, controller_now(c) + POLL_MS};
        if (in->position != NULL && in->position->base.n_unknown_fields == 0) {
            poll->position = *in->position;
        }
        controller_wake(c);
    } else {
        reply_no_memory(call);
    }
}

/* ---- the duty ---- */

static uint64_t tick(struct controller *c)
{
    serve(c);
    return 0;
}

static void end(struct controller *c)
{
    struct escrow_feed *feed = own(c);
    serve(c);
    clear_list(feed);
    free(feed->changes);
    free(feed->keys.id);
    free(feed->access_keys.key);
    free(feed->polls);
    free(feed->failures);
    *feed = (struct escrow_feed){0};
}

const struct duty escrow_feed_duty = {
    .state_bytes = sizeof(struct escrow_feed),
    .tick = tick,
    .applied = on_applied,
    .flush = serve,
    .end = end,
    .resealed = escrow_feed_restart,
};
