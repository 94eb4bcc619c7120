#include "controller/state/db/topics.h"

#include <endian.h>

#include "controller/state/db/flows.h"
#include "controller/state/db/internal.h"

const char *const db_schema_topics =
    "CREATE TABLE IF NOT EXISTS topics (\n"
    "  id         INTEGER PRIMARY KEY,\n"
    "  version    INTEGER NOT NULL UNIQUE,\n"
    "  name       TEXT UNIQUE,      -- NULL: it is deleted\n"
    "  key_status INTEGER NOT NULL, -- why its key could not be used\n"
    "  due_ms     INTEGER NOT NULL, -- when it or a place of it can go; 0: never\n"
    "  row        BLOB NOT NULL     -- a TopicRow (proto/schema/topic.proto)\n"
    ") STRICT;\n"
    "CREATE INDEX IF NOT EXISTS topics_by_due ON topics (due_ms) WHERE due_ms > 0;\n"
    "CREATE INDEX IF NOT EXISTS topics_without_key ON topics (version) WHERE key_status > 0;\n"

    "CREATE TABLE IF NOT EXISTS topic_counts ( -- of the subscriptions of a topic that exists\n"
    "  topic     INTEGER PRIMARY KEY,\n"
    "  confirmed INTEGER NOT NULL,\n"
    "  pending   INTEGER NOT NULL,\n"
    "  deleted   INTEGER NOT NULL\n"
    ") STRICT;\n"

    "CREATE TABLE IF NOT EXISTS subscriptions ( -- versions; the columns repeat fields of the row\n"
    "  changed     INTEGER PRIMARY KEY,\n"
    "  topic       INTEGER NOT NULL,\n"
    "  id          BLOB NOT NULL,\n"
    "  since       INTEGER NOT NULL,\n"
    "  fingerprint INTEGER NOT NULL, -- 0: it is closed\n"
    "  expires_ms  INTEGER NOT NULL,\n"
    "  row         BLOB NOT NULL,    -- a SubscriptionRow\n"
    "  UNIQUE (topic, id, since)\n"
    ") STRICT;\n"
    "CREATE INDEX IF NOT EXISTS subscriptions_current ON subscriptions (topic, fingerprint)\n"
    "  WHERE fingerprint <> 0;\n"
    "CREATE INDEX IF NOT EXISTS subscriptions_by_expiry ON subscriptions (expires_ms)\n"
    "  WHERE expires_ms > 0;\n"
    "CREATE INDEX IF NOT EXISTS subscriptions_with_password ON subscriptions (changed)\n"
    "  WHERE " DB_HAS_PASSWORD ";\n"

    "CREATE TABLE IF NOT EXISTS topic_streams (\n"
    "  stream INTEGER PRIMARY KEY,\n"
    "  places INTEGER NOT NULL, -- of topics in it\n"
    "  row    BLOB NOT NULL     -- a TopicStream\n"
    ") STRICT;\n"

    "CREATE TABLE IF NOT EXISTS topic_cursors (\n"
    "  key          BLOB PRIMARY KEY, -- db_cursor_key()\n"
    "  slice        INTEGER NOT NULL,\n"
    "  shard        INTEGER NOT NULL,\n"
    "  topic        INTEGER NOT NULL,\n"
    "  subscription BLOB NOT NULL,\n"
    "  replay       INTEGER NOT NULL,\n"
    "  oldest_ms    INTEGER NOT NULL, -- 0 for a replay\n"
    "  row          BLOB NOT NULL     -- a TopicCursor\n"
    ") STRICT;\n"
    "CREATE INDEX IF NOT EXISTS cursors_by_shard ON topic_cursors (shard, oldest_ms);\n"
    "CREATE INDEX IF NOT EXISTS cursors_by_subscription ON topic_cursors (topic, subscription);\n"

    "CREATE TABLE IF NOT EXISTS topic_keys (\n"
    "  version INTEGER PRIMARY KEY,\n"
    "  row     BLOB NOT NULL -- a TopicSigningKey\n"
    ") STRICT;\n"

    "CREATE TABLE IF NOT EXISTS topic_totals ( -- struct db_topic_totals\n"
    "  id            INTEGER PRIMARY KEY CHECK (id = 1),\n"
    "  topics        INTEGER NOT NULL,\n"
    "  fifo_topics   INTEGER NOT NULL,\n"
    "  subscriptions INTEGER NOT NULL,\n"
    "  pending       INTEGER NOT NULL,\n"
    "  bytes         INTEGER NOT NULL,\n"
    "  setup_version INTEGER NOT NULL\n"
    ") STRICT;\n";

/* The first row of a statement, in the function's arena. */
#define ROW(type, ...) \
    db_message_in(db, DB_USE(db, __VA_ARGS__), &weir__##type##__descriptor, arena)

/* ---- totals ---- */

const struct db_topic_totals *db_topic_totals(const struct db *db)
{
    return &db->topics;
}

void db_topic_totals_read(struct db *db)
{
    struct db_topic_totals t = {0};
    (void)DB_ONE(db, DB_USE(db, DB_SNS_TOTALS_GET), t.topics, t.fifo_topics, t.subscriptions,
                 t.pending, t.bytes, t.setup_version);
    db->topics = t;
}

static void totals_write(struct db *db)
{
    const struct db_topic_totals *t = &db->topics;
    DB_RUN(db, DB_SNS_TOTALS_PUT, t->topics, t->fifo_topics, t->subscriptions, t->pending, t->bytes,
           t->setup_version);
    db_queue_totals_write(db);
}

/* Whoever has not seen this version will never hear of the row. */
static void forget(struct db *db, uint64_t version, const ProtobufCMessage *row)
{
    db->queues.forgotten = version > db->queues.forgotten ? version : db->queues.forgotten;
    db->topics.bytes -= protobuf_c_message_get_packed_size(row);
    totals_write(db);
}

static void change_setup(struct db *db)
{
    db->topics.setup_version = db_queue_version_take(db);
    totals_write(db);
}

/* ---- topics ---- */

Weir__TopicRow *db_topic_get(struct db *db, uint64_t id, struct arena *arena)
{
    return ROW(topic_row, DB_SNS_GET, id);
}

Weir__TopicRow *db_topic_find(struct db *db, uint64_t id, const char *name, struct arena *arena)
{
    Weir__TopicRow *row = id != 0 ? db_topic_get(db, id, arena) : ROW(topic_row, DB_SNS_FIND, name);
    return row == NULL || row->deleted_ms != 0 ? NULL : row;
}

Weir__TopicRow *db_topic_next(struct db *db, const char *from, const char *after,
                              struct arena *arena)
{
    return ROW(topic_row, DB_SNS_NEXT, from, after);
}

Weir__TopicRow *db_topic_since(struct db *db, bool without_key, uint64_t version,
                               struct arena *arena)
{
    return ROW(topic_row, without_key ? DB_SNS_WITHOUT_KEY : DB_SNS_SINCE, version);
}

Weir__TopicRow *db_topic_due(struct db *db, uint64_t now_ms, struct arena *arena)
{
    return ROW(topic_row, DB_SNS_DUE, now_ms);
}

Weir__TopicRow *db_topic_next_due(struct db *db, struct db_due_position *position,
                                  struct arena *arena)
{
    sqlite3_stmt *next = DB_USE(db, DB_SNS_NEXT_DUE, position->due_ms, position->id);
    return DB_ONE(db, next, position->due_ms, position->id) ? db_topic_get(db, position->id, arena)
                                                            : NULL;
}

Weir__TopicRow *db_topic_next_subscribed(struct db *db, uint64_t after, struct arena *arena)
{
    /* SQLite orders ids as signed numbers. */
    return ROW(topic_row, DB_SNS_NEXT_SUBSCRIBED, after == 0 ? INT64_MIN : (int64_t)after);
}

void db_topic_counts(struct db *db, uint64_t id, Weir__TopicInfo *out)
{
    out->confirmed = out->pending = out->deleted = 0;
    (void)DB_ONE(db, DB_USE(db, DB_SNS_COUNTS_GET, id), out->confirmed, out->pending, out->deleted);
}

void db_topic_put(struct db *db, Weir__TopicRow *row, uint64_t due_ms)
{
    struct db_topic_totals *t = &db->topics;
    bool was_live = false, is_live = row->deleted_ms == 0;
    uint64_t old_bytes = 0;
    (void)DB_ONE(db, DB_USE(db, DB_SNS_COUNTED, row->id), was_live, old_bytes);
    row->version = db_queue_version_take(db);
    DB_RUN(db, DB_SNS_PUT, row->id, row->version, is_live ? row->name : "", row->key_status, due_ms,
           &row->base);
    t->bytes = t->bytes - old_bytes + weir__topic_row__get_packed_size(row);
    t->topics = t->topics - was_live + is_live;
    t->fifo_topics = row->entrance == 0 ? t->fifo_topics : t->fifo_topics - was_live + is_live;
    if (was_live && !is_live) {
        Weir__TopicInfo counts;
        db_topic_counts(db, row->id, &counts);
        t->subscriptions -= counts.confirmed + counts.pending;
        t->pending -= counts.pending;
        DB_RUN(db, DB_SNS_COUNTS_DELETE, row->id);
    }
    totals_write(db);
}

void db_topic_forget(struct db *db, const Weir__TopicRow *row)
{
    CHECK(row->deleted_ms != 0);
    DB_RUN(db, DB_SNS_FORGET, row->id);
    DB_RUN(db, DB_CURSORS_DROP_TOPIC, row->id);
    DB_RUN(db, DB_FLOW_FORGET_BUCKETS, row->id);
    forget(db, row->version, &row->base);
}

/* ---- subscriptions ---- */

Weir__SubscriptionRow *db_subscription_get(struct db *db, uint64_t topic, struct bytes id,
                                           struct arena *arena)
{
    return ROW(subscription_row, DB_SUBSCRIPTION_GET, topic, id);
}

Weir__SubscriptionRow *db_subscription_seek(struct db *db, uint64_t topic, uint64_t from,
                                            struct arena *arena)
{
    return ROW(subscription_row, DB_SUBSCRIPTION_SEEK, topic, from);
}

Weir__SubscriptionRow *db_subscription_next(struct db *db, uint64_t topic, struct bytes id,
                                            uint64_t since, struct arena *arena)
{
    return ROW(subscription_row, DB_SUBSCRIPTION_NEXT, topic, id, since);
}

Weir__SubscriptionRow *db_subscription_since(struct db *db, uint64_t version, struct arena *arena)
{
    return ROW(subscription_row, DB_SUBSCRIPTION_SINCE, version);
}

Weir__SubscriptionRow *db_subscription_since_in(struct db *db, uint64_t version, uint64_t topic,
                                                uint8_t bucket, struct arena *arena)
{
    return ROW(subscription_row, DB_SUBSCRIPTION_SINCE_IN, version, topic, bytes_of(&bucket, 1));
}

Weir__SubscriptionRow *db_subscription_due(struct db *db, uint64_t now_ms, struct arena *arena)
{
    return ROW(subscription_row, DB_SUBSCRIPTION_DUE, now_ms);
}

/* `more`: by how many that changes the subscriptions of its topic. */
static void put_version(struct db *db, Weir__SubscriptionRow *row, int64_t more)
{
    struct db_topic_totals *t = &db->topics;
    int64_t more_pending = row->pending ? more : 0;
    row->changed = db_queue_version_take(db);
    DB_RUN(db, DB_SUBSCRIPTION_PUT, row->changed, row->topic, bytes_of(row->id.data, row->id.len),
           row->since, row->until == 0 ? row->fingerprint : 0, row->expires_ms, &row->base);
    DB_RUN(db, DB_SNS_COUNTS_ADD, row->topic, more - more_pending, more_pending,
           row->unsubscribed && !row->pending);
    t->bytes += weir__subscription_row__get_packed_size(row);
    t->subscriptions += (uint64_t)more;
    t->pending += (uint64_t)more_pending;
    totals_write(db);
}

void db_subscription_put(struct db *db, Weir__SubscriptionRow *row)
{
    db->topics.bytes -= row->until == 0 ? 0 : DB_NUMBER(db, DB_SUBSCRIPTION_BYTES, row->changed);
    put_version(db, row, row->until == 0 ? 1 : -1);
}

void db_subscription_restore(struct db *db, Weir__SubscriptionRow *row, bool is_topic_deleted)
{
    put_version(db, row, row->until == 0 && !is_topic_deleted);
    if (is_topic_deleted) {
        DB_RUN(db, DB_SNS_COUNTS_DELETE, row->topic);
    }
}

void db_subscription_forget(struct db *db, const Weir__SubscriptionRow *row)
{
    DB_RUN(db, DB_SUBSCRIPTION_FORGET, row->changed);
    db_flow_forget_subscription(db, row->topic, bytes_of(row->id.data, row->id.len));
    forget(db, row->changed, &row->base);
}

/* ---- streams ---- */

Weir__TopicStream *db_topic_stream_seek(struct db *db, uint32_t from, struct arena *arena)
{
    return ROW(topic_stream, DB_SNS_STREAM_SEEK, from);
}

Weir__TopicStream *db_topic_stream_get(struct db *db, uint32_t stream, struct arena *arena)
{
    Weir__TopicStream *row = db_topic_stream_seek(db, stream, arena);
    return row != NULL && row->stream == stream ? row : NULL;
}

uint64_t db_topic_stream_places(struct db *db, uint32_t stream)
{
    return DB_NUMBER(db, DB_SNS_STREAM_PLACES, stream);
}

uint64_t db_topic_stream_use(struct db *db, const Weir__TopicStream *row, int more)
{
    uint64_t before = db_topic_stream_places(db, row->stream), places = before + (uint64_t)more;
    db_counts_before_change(db, row->stream);
    if (places == 0) {
        DB_RUN(db, DB_SNS_STREAM_DELETE, row->stream);
    } else {
        DB_RUN(db, DB_SNS_STREAM_PUT, row->stream, places, &row->base);
    }
    if (before == 0 || places == 0) {
        change_setup(db);
    }
    return places;
}

/* ---- cursors ---- */

enum { SLICE_KEY_BYTES = 5 };

void db_cursor_key(const Weir__TopicCursor *cursor, uint32_t slice,
                   uint8_t out[DB_CURSOR_KEY_BYTES])
{
    uint64_t shard = htobe64(cursor->shard);
    memset(out, 0, DB_CURSOR_KEY_BYTES);
    memcpy(out, &shard, 4);
    out[4] = (uint8_t)slice;
    memcpy(out + SLICE_KEY_BYTES, (const uint8_t *)&shard + 4, 4);
    put_u64(out + 9, cursor->topic);
    put_u64(out + 17, cursor->replay);
    if (cursor->subscription.len == DB_SUBSCRIPTION_ID_BYTES) {
        memcpy(out + 25, cursor->subscription.data, DB_SUBSCRIPTION_ID_BYTES);
    }
}

Weir__TopicCursor *db_cursor_next(struct db *db, uint32_t stream, uint32_t slice,
                                  struct bytes after, struct arena *arena)
{
    const Weir__TopicCursor any = {.shard = db_shard_id(stream, 0)};
    uint8_t first[DB_CURSOR_KEY_BYTES], end[DB_CURSOR_KEY_BYTES];
    db_cursor_key(&any, slice, first);
    db_cursor_key(&any, slice + 1, end);
    return ROW(topic_cursor, DB_CURSOR_NEXT, bytes_of(first, SLICE_KEY_BYTES), after,
               bytes_of(end, SLICE_KEY_BYTES));
}

void db_cursors_each(struct db *db, uint64_t topic, struct bytes subscription,
                     void (*visit)(const Weir__TopicCursor *cursor, uint32_t slice, void *context),
                     void *context)
{
    sqlite3_stmt *each = DB_USE(db, DB_CURSORS_EACH, topic, subscription);
    uint32_t slice = 0;
    for (struct bytes packed = {0}; DB_NEXT(db, each, slice, packed);) {
        Weir__TopicCursor *cursor = db_unpack(db, &weir__topic_cursor__descriptor, packed);
        if (cursor != NULL) {
            visit(cursor, slice, context);
            weir__topic_cursor__free_unpacked(cursor, NULL);
        }
    }
}

uint32_t db_cursors_count(struct db *db, uint32_t stream, uint64_t *out_oldest_ms)
{
    uint32_t count = 0;
    (void)DB_ONE(
        db, DB_USE(db, DB_CURSORS_COUNT, db_shard_id(stream, 0), db_shard_id(stream, UINT32_MAX)),
        count, *out_oldest_ms);
    return count;
}

void db_cursor_put(struct db *db, const Weir__TopicCursor *cursor, uint32_t slice)
{
    uint8_t key[DB_CURSOR_KEY_BYTES];
    db_cursor_key(cursor, slice, key);
    if (cursor->gone) {
        DB_RUN(db, DB_CURSOR_DELETE, bytes_of(key, sizeof(key)));
    } else {
        DB_RUN(db, DB_CURSOR_PUT, bytes_of(key, sizeof(key)), slice, cursor->shard, cursor->topic,
               bytes_of(cursor->subscription.data, cursor->subscription.len), cursor->replay,
               cursor->replay == 0 ? cursor->oldest_ms : 0, &cursor->base);
    }
}

void db_cursors_drop(struct db *db, const Weir__SubscriptionRow *row, bool only_replays)
{
    DB_RUN(db, DB_CURSORS_DROP, row->topic, bytes_of(row->id.data, row->id.len), only_replays);
}

void db_cursors_drop_shard(struct db *db, uint64_t shard)
{
    DB_RUN(db, DB_CURSORS_DROP_SHARD, shard);
}

void db_cursors_drop_orphans(struct db *db)
{
    DB_RUN(db, DB_CURSORS_DROP_ORPHANS);
}

/* ---- keys ---- */

Weir__TopicSigningKey *db_topic_key(struct db *db, uint32_t index, struct arena *arena)
{
    return ROW(topic_signing_key, DB_SNS_KEY_AT, index);
}

void db_topic_key_add(struct db *db, const Weir__TopicSigningKey *key)
{
    change_setup(db);
    DB_RUN(db, DB_SNS_KEY_PUT, db->topics.setup_version, &key->base);
    DB_RUN(db, DB_SNS_KEYS_TRIM, DB_TOPIC_KEYS_MAX);
}
