#include "controller/state/db/flows.h"

#include "base/cleanup.h"
#include "base/hex.h"
#include "controller/state/db/internal.h"
#include "controller/state/db/topics.h"
#include "proto/schema/in_arena.h"

enum { FLOW_MINUTE_MS = 60 * 1000, FLOW_DAY_MINUTES = 24 * 60, FLOW_KEPT_DAYS = 30 };

const char *const db_schema_flows =
    "CREATE TABLE IF NOT EXISTS flow_counts (\n"
    "  owner        INTEGER NOT NULL,\n"
    "  subscription BLOB NOT NULL,\n"
    "  trouble_ms   INTEGER NOT NULL,\n"
    "  row          BLOB NOT NULL,    -- a FlowCounts\n"
    "  PRIMARY KEY (owner, subscription)\n"
    ") STRICT, WITHOUT ROWID;\n"
    "CREATE INDEX IF NOT EXISTS flow_counts_troubled ON flow_counts (trouble_ms)\n"
    "  WHERE trouble_ms > 0;\n"

    "CREATE TABLE IF NOT EXISTS flow_lanes ( -- how far each is counted\n"
    "  owner        INTEGER NOT NULL, -- 0: the lane is a worker's process\n"
    "  lane         INTEGER NOT NULL,\n"
    "  run          INTEGER NOT NULL,\n"
    "  position     INTEGER NOT NULL,\n"
    "  sub_sequence INTEGER NOT NULL,\n"
    "  time_ms      INTEGER NOT NULL,\n"
    "  PRIMARY KEY (owner, lane)\n"
    ") STRICT, WITHOUT ROWID;\n"

    "CREATE TABLE IF NOT EXISTS flow_minutes ( -- of deliveries, for CloudWatch\n"
    "  owner       INTEGER NOT NULL,\n"
    "  minute      INTEGER NOT NULL,\n"
    "  destination INTEGER NOT NULL,\n"
    "  delivered   INTEGER NOT NULL,\n"
    "  filtered    INTEGER NOT NULL,\n"
    "  rejected    INTEGER NOT NULL,\n"
    "  given_up    INTEGER NOT NULL,\n"
    "  unconverted INTEGER NOT NULL,\n"
    "  PRIMARY KEY (owner, minute, destination)\n"
    ") STRICT, WITHOUT ROWID;\n"

    "CREATE TABLE IF NOT EXISTS flow_losses (\n"
    "  id      TEXT PRIMARY KEY,\n"
    "  is_open INTEGER NOT NULL,\n"
    "  lost_ms INTEGER NOT NULL,\n"
    "  keeper  TEXT NOT NULL, -- the subscription or definition that it ends with; '': it expires\n"
    "  row     BLOB NOT NULL -- a FlowLoss\n"
    ") STRICT, WITHOUT ROWID;\n"
    "CREATE INDEX IF NOT EXISTS flow_losses_by_keeper ON flow_losses (keeper, lost_ms);\n"
    "CREATE INDEX IF NOT EXISTS flow_losses_by_time ON flow_losses (is_open, lost_ms);\n";

/* Older lanes are deleted, and older losses without a keeper. */
static int64_t flows_kept_since_ms(const struct db *db)
{
    return (int64_t)db->meta.time_ms - (int64_t)FLOW_KEPT_DAYS * FLOW_DAY_MINUTES * FLOW_MINUTE_MS;
}

static void read_flow_rows(struct db *db, sqlite3_stmt *rows,
                           const ProtobufCMessageDescriptor *type, struct arena *arena,
                           struct db_flow_rows *out)
{
    struct bytes packed = {0};
    for (out->count = 0; DB_NEXT(db, rows, packed);) {
        CHECK(out->count < DB_FLOW_ROWS_MAX);
        out->row[out->count] =
            protobuf_c_message_unpack(type, IN_ARENA(arena), packed.size, packed.data);
        out->count += out->row[out->count] != NULL;
    }
}

bool db_flow_owner_kind(struct db *db, uint64_t owner, char out[DB_FLOW_KIND_BYTES])
{
    char kind[DB_FLOW_KIND_BYTES] = "";
    bool exists = DB_ONE(db, DB_USE(db, DB_DEFINITION_KIND, owner), kind);
    memcpy(out, kind, sizeof(kind));
    return exists;
}

bool db_flow_owner_name(struct db *db, uint64_t owner, char out[DB_FLOW_NAME_BYTES])
{
    char name[DB_FLOW_NAME_BYTES] = "";
    bool exists = DB_ONE(db, DB_USE(db, DB_DEFINITION_NAME, owner), name);
    memcpy(out, name, sizeof(name));
    return exists;
}

void db_flow_forget_definition(struct db *db, uint64_t id)
{
    DB_RUN(db, DB_FLOW_FORGET_DEFINITION, id);
    DB_RUN(db, DB_FLOW_LANES_EXPIRE, id, INT64_MAX);
    DB_RUN(db, DB_FLOW_MINUTES_EXPIRE, id, INT64_MAX);
    DB_RUN(db, DB_FLOW_LOSS_FORGET, id);
}

void db_flow_forget_subscription(struct db *db, uint64_t topic, struct bytes id)
{
    DB_RUN(db, DB_FLOW_FORGET_SUBSCRIPTION, topic, id);
    if (db_has_changed_rows(db) && id.size == UUID_BYTES) {
        char uuid[UUID_TEXT_BYTES];
        uuid_write(id.data, uuid);
        DB_RUN(db, DB_FLOW_LOSS_FORGET_KEPT, (const char *)uuid);
    }
}

/* ---- counts ---- */

Weir__FlowCounts *db_flow_counts(struct db *db, uint64_t owner, ProtobufCBinaryData subscription,
                                 struct arena *arena)
{
    sqlite3_stmt *get =
        DB_USE(db, DB_FLOW_GET, owner, bytes_of(subscription.data, subscription.len));
    Weir__FlowCounts *row = db_message_in(db, get, &weir__flow_counts__descriptor, arena);
    if (row == NULL && (row = arena_take(arena, sizeof(*row))) != NULL) {
        weir__flow_counts__init(row);
        row->owner = owner;
        row->subscription = subscription;
    }
    return row;
}

uint64_t db_flow_bucket_filtered(struct db *db, uint64_t topic, ProtobufCBinaryData subscription)
{
    AUTO(arena_release) struct arena arena = {0};
    sqlite3_stmt *get = DB_USE(db, DB_FLOW_GET, topic, bytes_of(subscription.data, 1));
    const Weir__FlowCounts *row = db_message_in(db, get, &weir__flow_counts__descriptor, &arena);
    return row == NULL ? 0 : row->filtered;
}

Weir__FlowCounts *db_flow_add_bucket(struct db *db, Weir__FlowCounts *row)
{
    AUTO(arena_release) struct arena arena = {0};
    uint64_t shared = row == NULL ? 0 : db_flow_bucket_filtered(db, row->owner, row->subscription);
    if (shared > 0) {
        struct bytes id = bytes_of(row->subscription.data, row->subscription.len);
        const Weir__SubscriptionRow *newest = db_subscription_get(db, row->owner, id, &arena);
        row->filtered += newest != NULL && newest->until == 0 && !newest->pending ? shared : 0;
    }
    return row;
}

void db_flow_counts_put(struct db *db, const Weir__FlowCounts *row, uint64_t trouble_ms)
{
    DB_RUN(db, DB_FLOW_PUT, row->owner, bytes_of(row->subscription.data, row->subscription.len),
           trouble_ms, &row->base);
}

void db_flow_troubled_subscriptions(struct db *db, uint64_t after_ms, struct arena *arena,
                                    struct db_flow_rows *out)
{
    read_flow_rows(db, DB_USE(db, DB_FLOW_TROUBLED, after_ms, DB_FLOW_ROWS_MAX),
                   &weir__flow_counts__descriptor, arena, out);
}

static void add_rows_of_topic(struct db *db, uint64_t topic, struct arena *arena,
                              struct db_flow_rows *out)
{
    sqlite3_stmt *ids =
        DB_USE(db, DB_FLOW_SUBSCRIPTIONS, topic, (uint64_t)(DB_FLOW_ROWS_MAX - out->count));
    struct bytes id = {0};
    while (DB_NEXT(db, ids, id)) {
        uint8_t *copy = arena_take_bytes(arena, UUID_BYTES);
        if (copy != NULL && id.size == UUID_BYTES) {
            memcpy(copy, id.data, UUID_BYTES);
            out->row[out->count] =
                db_flow_counts(db, topic, (ProtobufCBinaryData){UUID_BYTES, copy}, arena);
            out->count += out->row[out->count] != NULL;
        }
    }
}

void db_flow_subscriptions(struct db *db, struct arena *arena, struct db_flow_rows *out)
{
    enum { OWNERS_MAX = 10000 }; /* that are compared, which bounds the time */
    sqlite3_stmt *topics = DB_USE(db, DB_FLOW_TOPICS, OWNERS_MAX, DB_FLOW_ROWS_MAX);
    uint64_t topic = 0;
    for (out->count = 0; DB_NEXT(db, topics, topic);) {
        add_rows_of_topic(db, topic, arena, out);
    }
}

bool db_flow_lane_advance(struct db *db, const Weir__FlowIncrement *increment)
{
    if (DB_NUMBER(db, DB_FLOW_LANE_EXISTS, increment->owner, increment->lane) == 0) {
        DB_RUN(db, DB_FLOW_LANES_EXPIRE, increment->owner, flows_kept_since_ms(db));
    }
    DB_RUN(db, DB_FLOW_LANE_ADVANCE, increment->owner, increment->lane, increment->run,
           increment->offset, increment->sub_sequence, db->meta.time_ms);
    return db_has_changed_rows(db);
}

void db_flow_lanes_forget(struct db *db, const char *kind, const char *name)
{
    DB_RUN(db, DB_FLOW_LANES_FORGET, kind, name);
}

/* ---- minutes ---- */

void db_flow_minute_add(struct db *db, const Weir__FlowIncrement *increment)
{
    int64_t minute = (int64_t)(db->meta.time_ms / FLOW_MINUTE_MS);
    int64_t oldest = minute - (int64_t)db_history_bound(db, FLOW_DAY_MINUTES);
    DB_RUN(db, DB_FLOW_MINUTES_EXPIRE, increment->owner, oldest);
    DB_RUN(db, DB_FLOW_MINUTE_ADD, increment->owner, minute, (uint32_t)increment->destination,
           increment->delivered, increment->filtered, increment->rejected, increment->given_up,
           increment->unconverted);
}

void db_flow_minutes_each(struct db *db, uint64_t owner, uint32_t first, uint32_t end,
                          void (*visit)(const struct db_flow_minute *row, void *context),
                          void *context)
{
    sqlite3_stmt *rows = DB_USE(db, DB_FLOW_MINUTES, owner, first, end);
    struct db_flow_minute row = {0};
    while (DB_NEXT(db, rows, row.minute, row.destination, row.delivered, row.filtered, row.rejected,
                   row.given_up, row.unconverted)) {
        visit(&row, context);
    }
}

/* ---- losses ---- */

Weir__FlowLoss *db_flow_loss(struct db *db, const char *id, struct arena *arena)
{
    return db_message_in(db, DB_USE(db, DB_FLOW_LOSS_GET, id), &weir__flow_loss__descriptor, arena);
}

void db_flow_loss_put(struct db *db, const char *id, const Weir__FlowLoss *row)
{
    /* The next loss is measured from its `given_up`, so it must last as long as the flow's counts. */
    const char *keeper = row->given_up == 0                            ? ""
                         : row->kind == WEIR__FLOW__KIND__SUBSCRIPTION ? row->detail
                                                                       : id;
    DB_RUN(db, DB_FLOW_LOSSES_EXPIRE, flows_kept_since_ms(db));
    DB_RUN(db, DB_FLOW_LOSS_PUT, id, row->dropped > 0, row->lost_at_ms, keeper, &row->base);
}

void db_flow_open_losses(struct db *db, uint64_t after_ms, struct arena *arena,
                         struct db_flow_rows *out)
{
    read_flow_rows(db, DB_USE(db, DB_FLOW_LOSSES_OPEN, after_ms, DB_FLOW_ROWS_MAX),
                   &weir__flow_loss__descriptor, arena, out);
}
