#include "controller/state/db/kafka_groups.h"

#include "controller/state/db/internal.h"
#include "proto/schema/in_arena.h"

#define GROUP_COLUMNS(g)                                                                      \
    (g).id, (g).name, (g).state, (g).generation, (g).protocol_type, (g).protocol, (g).leader, \
        (g).version, (g).member_count, (g).member_bytes, (g).offset_bytes, (g).emptied_ms,    \
        (g).created_ms, (g).used_ms

const char *const db_schema_kafka_groups =
    "CREATE TABLE IF NOT EXISTS kafka_groups (\n"
    "  id            INTEGER PRIMARY KEY,\n"
    "  name          TEXT NOT NULL UNIQUE,\n"
    "  state         INTEGER NOT NULL, -- KafkaGroup.State (proto/schema/kafka_groups.proto)\n"
    "  generation    INTEGER NOT NULL,\n"
    "  protocol_type TEXT NOT NULL,\n"
    "  protocol      TEXT NOT NULL,\n"
    "  leader        TEXT NOT NULL,\n"
    "  version       INTEGER NOT NULL, -- of its members\n"
    "  member_count  INTEGER NOT NULL,\n"
    "  member_bytes  INTEGER NOT NULL,\n"
    "  offset_bytes  INTEGER NOT NULL,\n"
    "  emptied_ms    INTEGER NOT NULL,\n"
    "  created_ms    INTEGER NOT NULL,\n"
    "  used_ms       INTEGER NOT NULL\n"
    ") STRICT;\n"
    "CREATE INDEX IF NOT EXISTS kafka_groups_by_use ON kafka_groups (member_count, used_ms);\n"
    "CREATE INDEX IF NOT EXISTS kafka_groups_by_life ON kafka_groups "
    "(member_count, used_ms - created_ms);\n"

    "CREATE TABLE IF NOT EXISTS kafka_members (\n"
    "  group_id INTEGER NOT NULL,\n"
    "  version  INTEGER NOT NULL, -- the group's, or the next while that is being written\n"
    "  id       TEXT NOT NULL,\n"
    "  position INTEGER NOT NULL, -- in the order of joining\n"
    "  member   BLOB NOT NULL,    -- a KafkaMember\n"
    "  UNIQUE (group_id, version, id)\n"
    ") STRICT;\n"

    "CREATE TABLE IF NOT EXISTS kafka_offsets (\n"
    "  group_id     INTEGER NOT NULL,\n"
    "  stream       INTEGER NOT NULL,\n"
    "  part         INTEGER NOT NULL,\n"
    "  topic_id     BLOB NOT NULL,    -- the row counts only while the stream has this one\n"
    "  next_offset  INTEGER NOT NULL,\n"
    "  leader_epoch INTEGER NOT NULL,\n"
    "  metadata     BLOB NOT NULL,\n"
    "  committed_ms INTEGER NOT NULL,\n"
    "  PRIMARY KEY (group_id, stream, part)\n"
    ") STRICT, WITHOUT ROWID;\n"

    "CREATE TABLE IF NOT EXISTS kafka_totals ( -- of kafka_groups; no row before the first group\n"
    "  id           INTEGER PRIMARY KEY CHECK (id = 1),\n"
    "  group_count  INTEGER NOT NULL,\n"
    "  member_bytes INTEGER NOT NULL,\n"
    "  offset_bytes INTEGER NOT NULL\n"
    ") STRICT;\n";

struct db_kafka_totals db_kafka_totals(struct db *db)
{
    struct db_kafka_totals totals = {0};
    (void)DB_ONE(db, DB_USE(db, DB_KAFKA_TOTALS_GET), totals.groups, totals.member_bytes,
                 totals.offset_bytes);
    return totals;
}

static bool read_kafka_group(struct db *db, sqlite3_stmt *row, struct db_kafka_group *out)
{
    struct db_kafka_group group = {0};
    if (!DB_ONE(db, row, GROUP_COLUMNS(group))) {
        return false;
    }
    *out = group;
    return true;
}

bool db_kafka_group_get(struct db *db, const char *name, struct db_kafka_group *out)
{
    return read_kafka_group(db, DB_USE(db, DB_KAFKA_GROUP_GET, name), out);
}

bool db_kafka_group_next(struct db *db, uint64_t after, struct db_kafka_group *out)
{
    return read_kafka_group(db, DB_USE(db, DB_KAFKA_GROUP_NEXT, after), out);
}

void db_kafka_groups_in_use(struct db *db, uint64_t life_ms, uint64_t since_ms,
                            bool (*visit)(const struct db_kafka_group *group, void *context),
                            void *context)
{
    struct db_kafka_group group = {0};
    bool goes_on = true;
    for (int part = 0; part < 3 && goes_on; part++) {
        sqlite3_stmt *rows = part == 0   ? DB_USE(db, DB_KAFKA_GROUPS_JOINED, 0)
                             : part == 1 ? DB_USE(db, DB_KAFKA_GROUPS_LASTING, life_ms)
                                         : DB_USE(db, DB_KAFKA_GROUPS_RECENT, since_ms, life_ms);
        while (goes_on && DB_NEXT(db, rows, GROUP_COLUMNS(group))) {
            goes_on = visit(&group, context);
        }
        (void)db_done(rows, true);
    }
}

void db_kafka_group_put(struct db *db, struct db_kafka_group *group)
{
    struct db_kafka_group old = {0};
    bool is_new = !db_kafka_group_get(db, group->name, &old);
    group->id = is_new ? DB_NUMBER(db, DB_KAFKA_GROUP_LAST) + 1 : old.id;
    DB_RUN(db, DB_KAFKA_GROUP_PUT, GROUP_COLUMNS(*group));
    DB_RUN(db, DB_KAFKA_TOTALS_ADD, is_new ? 1 : 0, group->member_bytes - old.member_bytes,
           group->offset_bytes - old.offset_bytes);
}

void db_kafka_group_delete(struct db *db, const struct db_kafka_group *group)
{
    DB_RUN(db, DB_KAFKA_MEMBERS_DELETE, group->id, group->version, group->version + 1);
    DB_RUN(db, DB_KAFKA_OFFSETS_DELETE, group->id);
    DB_RUN(db, DB_KAFKA_GROUP_DELETE, group->id);
    DB_RUN(db, DB_KAFKA_TOTALS_ADD, -1, -(int64_t)group->member_bytes,
           -(int64_t)group->offset_bytes);
}

/* ---- members ---- */

static char *kafka_text_in(struct arena *arena, const char *text)
{
    return (char *)(uintptr_t)arena_copy(arena, bytes_of_string(text)).data;
}

static bool read_kafka_members(struct db *db, const struct db_kafka_group *group,
                               Weir__KafkaGroup *out, struct arena *arena)
{
    out->members = arena_take(arena, (group->member_count + 1) * sizeof(Weir__KafkaMember *));
    sqlite3_stmt *rows = DB_USE(db, DB_KAFKA_MEMBERS_EACH, group->id, group->version);
    struct bytes packed = {0};
    uint32_t at = 0;
    while (out->members != NULL && DB_NEXT(db, rows, at, packed) && at < group->member_count) {
        out->members[at] = weir__kafka_member__unpack(IN_ARENA(arena), packed.size, packed.data);
        out->n_members += out->members[at] != NULL;
    }
    return db_done(rows, out->n_members == group->member_count);
}

Weir__KafkaGroup *db_kafka_group_message(struct db *db, const struct db_kafka_group *group,
                                         bool with_members, struct arena *arena)
{
    Weir__KafkaGroup *out = arena_take(arena, sizeof(*out));
    if (out == NULL) {
        return NULL;
    }
    weir__kafka_group__init(out);
    out->name = kafka_text_in(arena, group->name);
    out->state = (Weir__KafkaGroup__State)group->state;
    out->generation = (int32_t)group->generation;
    out->protocol_type = kafka_text_in(arena, group->protocol_type);
    out->protocol = kafka_text_in(arena, group->protocol);
    out->leader = kafka_text_in(arena, group->leader);
    out->member_count = group->member_count;
    bool is_whole = !with_members || read_kafka_members(db, group, out, arena);
    return is_whole && !arena->failed ? out : NULL;
}

bool db_kafka_member_exists(struct db *db, const struct db_kafka_group *group, const char *id)
{
    return DB_NUMBER(db, DB_KAFKA_MEMBER_EXISTS, group->id, group->version, id) != 0;
}

void db_kafka_members_stage(struct db *db, const struct db_kafka_group *group, uint32_t first,
                            Weir__KafkaMember *const *members, size_t count)
{
    uint64_t next = group->version + 1;
    if (first == 0) {
        DB_RUN(db, DB_KAFKA_MEMBERS_DELETE, group->id, next, next);
    }
    for (size_t i = 0; i < count; i++) {
        DB_RUN(db, DB_KAFKA_MEMBER_PUT, group->id, next, members[i]->id, first + i,
               &members[i]->base);
    }
}

bool db_kafka_members_switch(struct db *db, struct db_kafka_group *group, uint32_t count)
{
    uint64_t staged = 0, bytes = 0;
    (void)DB_ONE(db, DB_USE(db, DB_KAFKA_MEMBERS_SUM, group->id, group->version + 1), staged,
                 bytes);
    if (staged != count) {
        return false;
    }
    DB_RUN(db, DB_KAFKA_MEMBERS_DELETE, group->id, group->version, group->version);
    group->version++;
    group->member_count = count;
    group->member_bytes = bytes;
    return true;
}

/* ---- offsets ---- */

uint64_t db_kafka_offset_bytes(struct db *db, uint64_t group, uint32_t stream, uint32_t partition)
{
    return DB_NUMBER(db, DB_KAFKA_OFFSET_BYTES, KAFKA_OFFSET_BYTES, group, stream, partition);
}

void db_kafka_offset_put(struct db *db, uint64_t group, const struct db_kafka_offset *offset)
{
    DB_RUN(db, DB_KAFKA_OFFSET_PUT, group, offset->stream, offset->partition, offset->topic_id,
           offset->offset, offset->leader_epoch, offset->metadata, offset->committed_ms);
}

void db_kafka_offset_delete(struct db *db, uint64_t group, uint32_t stream, uint32_t partition)
{
    DB_RUN(db, DB_KAFKA_OFFSET_DELETE, group, stream, partition);
}

uint64_t db_kafka_offsets_expire(struct db *db, uint64_t group, uint32_t stream,
                                 struct bytes topic_id, uint64_t before_ms, bool deletes)
{
    uint64_t bytes = DB_NUMBER(db, DB_KAFKA_OFFSETS_EXPIRED, KAFKA_OFFSET_BYTES, group, stream,
                               topic_id, before_ms);
    if (deletes && bytes != 0) {
        DB_RUN(db, DB_KAFKA_OFFSETS_EXPIRE, group, stream, topic_id, before_ms);
    }
    return bytes;
}

uint32_t db_kafka_offsets_next_stream(struct db *db, uint64_t group, uint32_t after)
{
    return (uint32_t)DB_NUMBER(db, DB_KAFKA_OFFSETS_NEXT_STREAM, group, after);
}

void db_kafka_offsets_each(struct db *db, const struct db_kafka_offsets_query *query,
                           void (*visit)(const struct db_kafka_offset *offset, void *context),
                           void *context)
{
    sqlite3_stmt *rows = DB_USE(db, DB_KAFKA_OFFSETS_EACH, query->group, query->stream,
                                query->first, query->last, query->topic_id);
    struct db_kafka_offset row = {.stream = query->stream, .topic_id = query->topic_id};
    while (DB_NEXT(db, rows, row.partition, row.offset, row.leader_epoch, row.metadata,
                   row.committed_ms)) {
        visit(&row, context);
    }
}
