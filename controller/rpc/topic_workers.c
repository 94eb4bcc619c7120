/* What workers read and write of topics: TOPIC_CHANGES, TOPIC_LOAD and TOPIC_CURSORS. */
#include "base/cleanup.h"
#include "base/crc32c.h"
#include "base/minmax.h"
#include "base/trace.h"
#include "controller/active/cluster/cluster.h"
#include "controller/active/keys/keys.h"
#include "controller/active/queues/queues.h"
#include "controller/rpc/topics.h"

/* Never 0, which asks for a reset. */
static uint64_t revision(const struct controller *c)
{
    return max_u64(db_queue_totals(c->db)->version, 1);
}

/* A password that no cluster key opens any more is left out: its subscriber must not stop all others. */
static Weir__SubscriptionRow *opened(const struct controller *c, Weir__SubscriptionRow *row)
{
    if (!topics_open_password(c, row)) {
        trace(TRACE_ERROR, "topics",
              "cluster-key-file lacks the key that sealed a subscriber's password");
        row->secret.len = 0;
    }
    return row;
}

/* ---- changes ---- */

/* Messages of all topics wait until a worker has all changes, so it has to gain on an import. */
enum { CHANGES_PAGE_ROWS = 3 * TOPIC_PAGE_ROWS };

static const char *public_url(const struct controller *c)
{
    return c->options.topics.public_url != NULL ? c->options.topics.public_url : "";
}

/* Another controller may have another configuration. */
static uint64_t setup_version(const struct controller *c)
{
    return db_topic_totals(c->db)->setup_version + crc32c(0, public_url(c), strlen(public_url(c))) +
           1;
}

struct setup {
    Weir__TopicChanges__Setup message;
    Weir__TopicStream *streams[TOPIC_PAGE_ROWS];
    char key[SECRET_PEM_BYTES];
};

static void read_setup(struct controller *c, struct setup *out, struct arena *arena)
{
    Weir__TopicChanges__Setup *setup = &out->message;
    const Weir__TopicSigningKey *key = db_topic_key(c->db, 0, arena);
    weir__topic_changes__setup__init(setup);
    setup->version = setup_version(c);
    setup->public_url = (char *)(uintptr_t)public_url(c);
    setup->account = watch_settings(c->watch)->account_id;
    setup->region = watch_settings(c->watch)->region;
    setup->streams = out->streams;
    for (Weir__TopicStream *s = db_topic_stream_seek(c->db, 0, arena);
         s != NULL && setup->n_streams < TOPIC_PAGE_ROWS;
         s = db_topic_stream_seek(c->db, s->stream + 1, arena)) {
        out->streams[setup->n_streams++] = s;
    }
    if (key != NULL && topics_open_key(c, key, out->key)) {
        setup->signing = key->certificate;
        setup->signing->key = out->key;
    } else if (key != NULL) {
        trace(
            TRACE_ERROR, "topics",
            "cluster-key-file lacks the key that sealed the signing key: run weirctl topic rotate-key");
    }
}

static void read_changes(struct controller *c, Weir__TopicChanges *reply, struct arena *arena)
{
    Weir__TopicRow *topic = db_topic_since(c->db, false, reply->revision, arena);
    Weir__SubscriptionRow *row = db_subscription_since(c->db, reply->revision, arena);
    while ((reply->more = topic != NULL || row != NULL) &&
           reply->n_topics + reply->n_subscriptions < CHANGES_PAGE_ROWS &&
           arena->taken < TOPIC_PAGE_BYTES) {
        if (row != NULL && (topic == NULL || row->changed < topic->version)) {
            reply->revision = row->changed;
            reply->subscriptions[reply->n_subscriptions++] = opened(c, row);
            row = db_subscription_since(c->db, reply->revision, arena);
        } else {
            reply->revision = topic->version;
            reply->topics[reply->n_topics++] = topic;
            topic = db_topic_since(c->db, false, reply->revision, arena);
        }
    }
}

static void reply_changes(struct controller *c, struct session_call *call, uint64_t since,
                          uint64_t known_setup)
{
    AUTO(arena_release) struct arena arena = {0};
    struct setup setup;
    Weir__TopicRow *topics[CHANGES_PAGE_ROWS];
    Weir__SubscriptionRow *subscriptions[CHANGES_PAGE_ROWS];
    Weir__TopicChanges reply = WEIR__TOPIC_CHANGES__INIT;
    reply.topics = topics;
    reply.subscriptions = subscriptions;
    reply.reset = since == 0 || since < db_queue_totals(c->db)->forgotten || since > revision(c);
    reply.revision = reply.reset ? revision(c) : since;
    db_reads_begin(c->db);
    read_changes(c, &reply, &arena);
    reply.revision = reply.more ? reply.revision : revision(c);
    if (reply.reset || known_setup != setup_version(c)) {
        read_setup(c, &setup, &arena);
        reply.setup = &setup.message;
    }
    topics_ensure_key(c);
    db_reads_end(c->db);
    queues_reply(c, call, &reply.base);
    secret_wipe(setup.key, sizeof(setup.key));
}

void handle_topic_changes(struct controller *c, struct session_call *call,
                          Weir__GetTopicChanges *in)
{
    if (sealing_refuses(c, call)) {
        return;
    }
    if (in->revision == revision(c) && in->setup_version == setup_version(c)) {
        queues_await_change(c, call, in->revision, in->setup_version, reply_changes);
    } else {
        reply_changes(c, call, in->revision, in->setup_version);
    }
}

/* ---- a topic's subscriptions ---- */

enum { POSITION_BYTES = DB_SUBSCRIPTION_ID_BYTES + 8 };

static void read_subscriptions(struct controller *c, const Weir__TopicLoad *in,
                               Weir__TopicLoadReply *reply, struct arena *arena)
{
    const Weir__TopicStream stream = {.slices = in->slices == 0 ? 1 : in->slices};
    uint8_t first = (uint8_t)((in->slice * 256 + stream.slices - 1) / stream.slices);
    bool goes_on = in->after.len == POSITION_BYTES;
    struct bytes id =
        goes_on ? bytes_of(in->after.data, DB_SUBSCRIPTION_ID_BYTES) : bytes_of(&first, 1);
    uint64_t since = goes_on ? get_u64(in->after.data + DB_SUBSCRIPTION_ID_BYTES) : 0;
    do {
        Weir__SubscriptionRow *row = db_subscription_next(c->db, in->topic, id, since, arena);
        if (row == NULL || command_topic_slice(row, &stream) != in->slice) {
            return;
        }
        reply->subscriptions[reply->n_subscriptions++] = opened(c, row);
        id = bytes_of(row->id.data, row->id.len);
        since = row->since;
    } while (reply->n_subscriptions < TOPIC_PAGE_ROWS && arena->taken < TOPIC_PAGE_BYTES);
    memcpy(reply->next.data, id.data, DB_SUBSCRIPTION_ID_BYTES);
    put_u64(reply->next.data + DB_SUBSCRIPTION_ID_BYTES, since);
    reply->next.len = POSITION_BYTES;
}

void handle_topic_load(struct controller *c, struct session_call *call, Weir__TopicLoad *in)
{
    AUTO(arena_release) struct arena arena = {0};
    Weir__SubscriptionRow *rows[TOPIC_PAGE_ROWS];
    uint8_t next[POSITION_BYTES];
    Weir__TopicLoadReply reply = WEIR__TOPIC_LOAD_REPLY__INIT;
    reply.subscriptions = rows;
    reply.next.data = next;
    reply.revision = revision(c);
    reply.topic = db_topic_get(c->db, in->topic, &arena);
    if (in->revision > reply.revision) {
        session_reply_error(call, STATUS_UNAVAILABLE, NULL,
                            "the controller has not reached this revision");
    } else if (reply.topic == NULL && db_error(c->db)->status == STATUS_OK) {
        session_reply_error(call, STATUS_NOT_FOUND, NULL, COMMAND_NO_TOPIC);
    } else if (!sealing_refuses(c, call)) {
        db_reads_begin(c->db);
        read_subscriptions(c, in, &reply, &arena);
        db_reads_end(c->db);
        queues_reply(c, call, &reply.base);
    }
}

/* ---- cursors ---- */

/* Of the shards that have one hash key, each is an ancestor of all with higher numbers. */
static bool belongs_to(const struct controller *c, const Weir__TopicCursor *cursor, uint64_t leased)
{
    const struct db_shard *own = watch_shard(c->watch, cursor->shard),
                          *heir = watch_shard(c->watch, leased);
    struct hash_key key = {.high = cursor->topic};
    return own != NULL && heir != NULL &&
           hash_range_has(heir->range, hash_range_has(own->range, key) ? key : own->range.first);
}

static void read_cursors(struct controller *c, struct session_call *call,
                         const Weir__TopicCursors *in)
{
    AUTO(arena_release) struct arena arena = {0};
    Weir__TopicCursor *cursors[TOPIC_PAGE_ROWS];
    uint8_t key[DB_CURSOR_KEY_BYTES];
    Weir__TopicCursorsReply reply = WEIR__TOPIC_CURSORS_REPLY__INIT;
    reply.cursors = cursors;
    reply.next = in->after;
    db_reads_begin(c->db);
    for (size_t i = 0; i < TOPIC_PAGE_ROWS && arena.taken < TOPIC_PAGE_BYTES; i++) {
        Weir__TopicCursor *cursor =
            db_cursor_next(c->db, (uint32_t)(in->shard >> 32), in->slice,
                           bytes_of(reply.next.data, reply.next.len), &arena);
        if (cursor == NULL || cursor->shard > in->shard) {
            reply.next.len = 0;
            break;
        }
        db_cursor_key(cursor, in->slice, key);
        reply.next = (ProtobufCBinaryData){.len = sizeof(key), .data = key};
        if (belongs_to(c, cursor, in->shard)) {
            cursors[reply.n_cursors++] = cursor;
        }
    }
    db_reads_end(c->db);
    queues_reply(c, call, &reply.base);
}

struct passing {
    const Weir__TopicCursor *point;
    bool has_passed;
};

static void compare_cursor(const Weir__TopicCursor *cursor, uint32_t slice, void *context)
{
    struct passing *p = context;
    (void)slice;
    if (cursor->replay == p->point->replay && cursor->shard >> 32 == p->point->shard >> 32 &&
        (cursor->shard < p->point->shard ||
         (cursor->shard == p->point->shard && cursor->offset < p->point->offset))) {
        p->has_passed = false;
    }
}

/* A shard that has started empty may never get a record again, and so no checkpoint. */
static bool has_lost_all_below(struct controller *c, const struct db_shard *shard, uint64_t offset)
{
    return shard->generation > 0 && sizes_log_start(c, shard->id) > offset;
}

/* Whether the slice has checkpointed all records of the shard below `offset`, or they are gone. */
static bool is_read(struct controller *c, uint64_t application, uint64_t shard, uint64_t offset)
{
    const struct db_shard *row = watch_shard(c->watch, shard);
    struct db_lease lease;
    return row == NULL || row->phase == DB_SHARD_DELETED || has_lost_all_below(c, row, offset) ||
           (db_lease_get(c->db, application, shard, &lease) &&
            (lease.checkpoint.type == DB_SHARD_END || lease.checkpoint.offset >= offset));
}

/* Whether a subscription of a FIFO topic has all that lies before a point in a stream. */
static bool has_passed(struct controller *c, const Weir__TopicCursor *point)
{
    AUTO(arena_release) struct arena arena = {0};
    const Weir__TopicStream *stream =
        db_topic_stream_get(c->db, (uint32_t)(point->shard >> 32), &arena);
    const struct db_shard *shard = watch_shard(c->watch, point->shard);
    const Weir__SubscriptionRow row = {.id = point->subscription};
    char name[DB_LEASE_NAME_BYTES];
    struct db_application application = {0};
    if (stream == NULL || shard == NULL || row.id.len != DB_SUBSCRIPTION_ID_BYTES) {
        return stream == NULL || shard == NULL; /* what has expired is owed to nobody */
    }
    command_topic_application(stream->stream, command_topic_slice(&row, stream), name);
    (void)db_application_find(c->db, name, &application);
    struct passing p = {point, is_read(c, application.id, shard->id, point->offset)};
    for (uint32_t i = 0; point->offset == 0 && i < shard->lineage.parent_count; i++) {
        p.has_passed &= is_read(c, application.id,
                                db_shard_id(stream->stream, shard->lineage.parent[i]), UINT64_MAX);
    }
    db_cursors_each(c->db, point->topic, bytes_of(row.id.data, row.id.len), compare_cursor, &p);
    return p.has_passed;
}

static void on_cursors_written(struct controller *c, struct session_call *call, struct bytes body)
{
    (void)c;
    (void)body;
    reply_empty(call);
}

void handle_topic_cursors(struct controller *c, struct session_call *call, Weir__TopicCursors *in)
{
    Weir__CmdTopic topic = WEIR__CMD_TOPIC__INIT;
    Weir__CmdQueue queue = WEIR__CMD_QUEUE__INIT;
    Weir__Command command = COMMAND(QUEUE, queue, &queue);
    topic.cursors = in;
    queue.topic = &topic;
    command.request = in->request;
    if (in->has_passed != NULL) {
        Weir__TopicCursorsReply reply = WEIR__TOPIC_CURSORS_REPLY__INIT;
        reply.has_passed = has_passed(c, in->has_passed);
        queues_reply(c, call, &reply.base);
    } else if (in->n_writes > 0 || in->progress[0] != '\0') {
        command_for_call(c, call, &command, 1 + 4 * (uint32_t)in->n_writes, on_cursors_written);
    } else if (command_topic_lease_holds(c->db,
                                         in)) { /* so we have all that earlier owners wrote */
        read_cursors(c, call, in);
    } else {
        session_reply_error(call, STATUS_FENCED, NULL, COMMAND_LEASE_LOST);
    }
}
