/* What happened, for people: a bounded list, and which shards have no leader since when. Nothing else
 * follows from these rows, so they are no part of the digest. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "controller/state/db/internal.h"
#include "proto/schema/event.pb-c.h"

const char *const db_schema_events =
    "CREATE TABLE IF NOT EXISTS events (\n"
    "  number  INTEGER PRIMARY KEY,\n"
    "  often   INTEGER NOT NULL,    -- 1: leaders, moves; 2: queues, topics. Each has a bound\n"
    "  time_ms INTEGER NOT NULL,    -- cluster time\n"
    "  stream  TEXT NOT NULL,\n"
    "  event   BLOB NOT NULL        -- an Event (proto/schema/event.proto) without its number\n"
    ") STRICT;\n"
    "CREATE INDEX IF NOT EXISTS events_by_kind ON events (often);\n"

    "CREATE TABLE IF NOT EXISTS event_leaderless (\n"
    "  shard    INTEGER PRIMARY KEY,\n"
    "  broker   INTEGER NOT NULL,   -- that led it last\n"
    "  since_ms INTEGER NOT NULL\n"
    ") STRICT;\n";

enum {
    EVENTS_MAX = 5000, /* of each kind ... */
    TRIM_EVERY = 32,   /* ... and up to so many more */
    KINDS = 3,
    TEXT_BYTES = 400,
    SHARDS_MAX = 1000,
};
#define EVENTS_AGE_MS (UINT64_C(30) * 24 * 60 * 60 * 1000)

/* One event that more shards may join. */
struct db_told {
    char by[DB_EVENT_BY_BYTES];
    enum db_topic topic;
    bool is_open;
    char stream[STREAM_NAME_MAX + 1], text[TEXT_BYTES];
    uint32_t shard[SHARDS_MAX];
    size_t shard_count;
    uint64_t without_leader_ms;
    Weir__FormerPositions *former; /* borrowed */
    uint32_t kept[KINDS];          /* by the trim that is due; 0: none is */
};

struct db_told *db_told_new(void)
{
    return calloc(1, sizeof(struct db_told));
}

static const char *const topics[] = {
    [DB_TOPIC_STREAM] = "stream",   [DB_TOPIC_LIMITS] = "limits",
    [DB_TOPIC_POLICY] = "policy",   [DB_TOPIC_KEY] = "key",
    [DB_TOPIC_RIGHTS] = "rights",   [DB_TOPIC_APPLICATION] = "application",
    [DB_TOPIC_SETTING] = "setting", [DB_TOPIC_MEMBER] = "member",
    [DB_TOPIC_LEADER] = "leader",   [DB_TOPIC_MOVE] = "move",
    [DB_TOPIC_QUEUE] = "queue",     [DB_TOPIC_TOPIC] = "topic",
};

void db_events_begin(struct db *db, const char *by)
{
    CHECK(db->in_transaction);
    (void)snprintf(db->told->by, sizeof(db->told->by), "%s", by);
    db->told->is_open = false;
}

static void store_open_event(struct db *db)
{
    struct db_told *told = db->told;
    if (!told->is_open) {
        return;
    }
    told->is_open = false;
    Weir__Event event = WEIR__EVENT__INIT;
    event.time_ms = db->meta.time_ms;
    event.by = told->by;
    event.topic = (char *)(uintptr_t)topics[told->topic];
    event.stream = told->stream;
    event.text = told->text;
    event.shards = told->shard;
    event.n_shards = told->shard_count;
    event.without_leader_ms = told->without_leader_ms;
    event.former = told->former;
    told->former = NULL;
    int often = told->topic >= DB_TOPIC_QUEUE
                    ? 2
                    : told->topic == DB_TOPIC_LEADER || told->topic == DB_TOPIC_MOVE;
    DB_RUN(db, DB_EVENT_PUT, often, event.time_ms, told->stream, &event.base);
    if (sqlite3_last_insert_rowid(db->sql) % TRIM_EVERY == 0) {
        for (int kind = 0; kind < KINDS; kind++) { /* one may never get such a number */
            told->kept[kind] = (uint32_t)db_history_bound(db, EVENTS_MAX);
        }
    } else if (told->kept[often] != 0) {
        told->kept[often]++;
    }
}

/* Of the trims that a command's events call for, the last one does the work of all. */
void db_events_end(struct db *db)
{
    uint64_t oldest_ms = db->meta.time_ms > EVENTS_AGE_MS ? db->meta.time_ms - EVENTS_AGE_MS : 0;
    store_open_event(db);
    for (int often = 0; often < KINDS; often++) {
        if (db->told->kept[often] != 0) {
            DB_RUN(db, DB_EVENTS_TRIM, often, oldest_ms, db->told->kept[often]);
            db->told->kept[often] = 0;
        }
    }
}

static void tell(struct db *db, enum db_topic topic, const char *stream, const char *text)
{
    struct db_told *told = db->told;
    if (told->is_open && told->topic == topic && strcmp(told->stream, stream) == 0 &&
        strcmp(told->text, text) == 0 && told->shard_count > 0 && told->shard_count < SHARDS_MAX) {
        return; /* another shard of the same */
    }
    store_open_event(db);
    told->is_open = true;
    told->topic = topic;
    told->shard_count = 0;
    told->without_leader_ms = 0;
    (void)snprintf(told->stream, sizeof(told->stream), "%s", stream);
    (void)snprintf(told->text, sizeof(told->text), "%s", text);
}

void db_event(struct db *db, enum db_topic topic, const char *stream, const char *format, ...)
{
    char text[TEXT_BYTES];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    store_open_event(db); /* nothing that was told for all is joined */
    tell(db, topic, stream, text);
}

void db_event_of_reset(struct db *db, const char *stream, const char *text,
                       Weir__FormerPositions *former)
{
    db_event(db, DB_TOPIC_APPLICATION, stream, "%s", text);
    db->told->former = former;
    store_open_event(db);
}

void db_event_of_shard(struct db *db, enum db_topic topic, uint64_t shard,
                       uint64_t without_leader_ms, const char *format, ...)
{
    char text[TEXT_BYTES];
    struct db_stream stream;
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    if (!db_stream_get(db, (uint32_t)(shard >> 32), &stream)) {
        return;
    }
    tell(db, topic, stream.name, text);
    struct db_told *told = db->told;
    told->shard[told->shard_count++] = (uint32_t)shard;
    if (without_leader_ms > told->without_leader_ms) {
        told->without_leader_ms = without_leader_ms;
    }
}

void db_events_each(struct db *db, const struct db_events_query *query,
                    bool (*visit)(const Weir__Event *event, void *context), void *context)
{
    uint64_t before = query->before == 0 ? INT64_MAX : query->before;
    uint64_t until_ms = query->until_ms == 0 ? INT64_MAX : query->until_ms;
    sqlite3_stmt *rows =
        DB_USE(db, DB_EVENTS_EACH, before, query->from_ms, until_ms, query->stream);
    uint64_t number = 0;
    struct bytes packed = {0};
    bool go_on = true;
    while (go_on && DB_NEXT(db, rows, number, packed)) {
        Weir__Event *event = weir__event__unpack(NULL, packed.size, packed.data);
        go_on = event != NULL;
        if (event != NULL) {
            event->number = number;
            go_on = visit(event, context);
            weir__event__free_unpacked(event, NULL);
        }
    }
    (void)sqlite3_reset(rows);
}

/* ---- shards without a leader ---- */

void db_leaderless_put(struct db *db, uint64_t shard, uint32_t broker)
{
    CHECK(db->in_transaction);
    DB_RUN(db, DB_LEADERLESS_PUT, shard, broker, db->meta.time_ms);
}

bool db_leaderless_take(struct db *db, uint64_t shard, uint32_t *out_broker, uint64_t *out_ms)
{
    CHECK(db->in_transaction);
    uint64_t since_ms = 0;
    bool was = DB_ONE(db, DB_USE(db, DB_LEADERLESS_GET, shard), *out_broker, since_ms);
    if (was) {
        *out_ms = db->meta.time_ms > since_ms ? db->meta.time_ms - since_ms : 0;
        DB_RUN(db, DB_LEADERLESS_DELETE, shard);
    }
    return was;
}

void db_leaderless_each(struct db *db,
                        void (*visit)(uint64_t shard, uint32_t broker, uint64_t since_ms,
                                      void *context),
                        void *context)
{
    sqlite3_stmt *rows = DB_USE(db, DB_LEADERLESS_EACH);
    uint64_t shard = 0, since_ms = 0;
    for (uint32_t broker = 0; DB_NEXT(db, rows, shard, broker, since_ms);) {
        visit(shard, broker, since_ms, context);
    }
}
