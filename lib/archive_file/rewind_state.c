/* A state that is ahead of its records (A23) has the newest streams, keys and permissions. But its
 * consumers would skip input whose output is lost, so fetch-state gives it the positions of the last
 * state that was not ahead. Deliveries keep theirs: their output is outside the cluster. */
#include <string.h>

#include <sqlite3.h>

#include "base/cleanup.h"
#include "lib/archive_file/state_file.h"
#include "lib/delivery/spec/spec.h"
#include "proto/schema/lease.pb-c.h"
#include "proto/schema/table.pb-c.h"

_Static_assert(WEIR__LEASE_POSITION_TYPE__LEASE_TRIM_HORIZON == 0 &&
                   WEIR__LEASE_POSITION_TYPE__LEASE_LATEST == 1 &&
                   WEIR__LEASE_POSITION_TYPE__LEASE_AT_TIMESTAMP == 2 &&
                   WEIR__LEASE_POSITION_TYPE__LEASE_AT_OFFSET == 3,
               "the statements have these numbers");

/* A lease that `old` lacks goes back to where its application began, or to the start of a new shard.
 * LATEST becomes a time. No position moves forward, since an operator may have set it back. */
static const char native[] =
    "CREATE TEMP TABLE back AS SELECT l.application, l.shard, "
    "  coalesce(o.type, iif(l.shard & 0xffffffff >= os.next_shard, 0, s.type)) AS type, "
    "  coalesce(o.record, 0) AS record, coalesce(o.sub_sequence, 0) AS sub_sequence, "
    "  coalesce(o.timestamp_ms, s.timestamp_ms) AS timestamp_ms, a.created_ms "
    "FROM main.leases l JOIN main.archive_rows r ON r.shard = l.shard "
    "JOIN main.lease_applications a ON a.id = l.application "
    "JOIN main.lease_streams s ON (s.application, s.stream) = (l.application, l.shard >> 32) "
    "LEFT JOIN old.lease_streams os ON (os.application, os.stream) = (s.application, s.stream) "
    "LEFT JOIN old.leases o ON (o.application, o.shard) = (l.application, l.shard) "
    "WHERE l.type >= 3 AND a.name NOT GLOB '" SPEC_APPLICATION "*';"
    "UPDATE back SET type = 2, timestamp_ms = created_ms WHERE type = 1;"
    "UPDATE main.leases AS l SET type = b.type, record = b.record, sub_sequence = b.sub_sequence, "
    "  timestamp_ms = iif(b.type = 2, b.timestamp_ms, 0), pending_type = -1 "
    "FROM back b WHERE (b.application, b.shard) = (l.application, l.shard) "
    "AND (b.type, b.record, b.sub_sequence) < (l.type, l.record, l.sub_sequence);";

/* SQL applications keep their positions in the notes of these leases. */
static const char sql_notes[] =
    "CREATE TEMP TABLE slots AS SELECT id FROM main.lease_applications WHERE name = 'weir-sql';"
    "DELETE FROM main.lease_notes WHERE application IN slots;"
    "INSERT INTO main.lease_notes SELECT * FROM old.lease_notes WHERE application IN slots;";

static const char kcl[] =
    "CREATE TEMP TABLE kcl AS SELECT id FROM old.tables "
    "WHERE is_lease_table(info) AND id IN (SELECT id FROM main.tables);"
    "REPLACE INTO main.tables SELECT * FROM old.tables WHERE id IN kcl;"
    "DELETE FROM main.table_items WHERE tbl IN kcl;"
    "INSERT INTO main.table_items SELECT * FROM old.table_items WHERE tbl IN kcl;"
    "DELETE FROM main.table_entries WHERE tbl IN kcl;"
    "INSERT INTO main.table_entries SELECT * FROM old.table_entries WHERE tbl IN kcl;";

static void is_lease_table(sqlite3_context *context, int count, sqlite3_value **arguments)
{
    (void)count;
    const uint8_t *data = sqlite3_value_blob(arguments[0]);
    Weir__TableInfo *info =
        weir__table_info__unpack(NULL, (size_t)sqlite3_value_bytes(arguments[0]), data);
    if (info == NULL || info->key == NULL) {
        sqlite3_result_error(context, "a table's description cannot be read", -1);
    } else {
        sqlite3_result_int(context, strcmp(info->key->hash, "leaseKey") == 0);
    }
    weir__table_info__free_unpacked(info, NULL);
}

static bool attach_copy(sqlite3 *sql, const char *name, struct bytes database)
{
    sqlite3_int64 size = (sqlite3_int64)database.size, limit = INT32_MAX;
    uint8_t *copy = sqlite3_malloc64(database.size);
    return copy != NULL &&
           sqlite3_deserialize(sql, name, memcpy(copy, database.data, database.size), size, size,
                               SQLITE_DESERIALIZE_FREEONCLOSE | SQLITE_DESERIALIZE_RESIZEABLE) ==
               SQLITE_OK &&
           sqlite3_file_control(sql, name, SQLITE_FCNTL_SIZE_LIMIT, &limit) == SQLITE_OK;
}

static bool run(sqlite3 *sql, const char *statements)
{
    return sqlite3_exec(sql, statements, NULL, NULL, NULL) == SQLITE_OK;
}

static enum status rewind_state(struct bytes ahead, struct bytes consistent, struct buf *out,
                                struct error *error)
{
    sqlite3 *sql = NULL;
    sqlite3_int64 size = 0;
    bool is_good = sqlite3_open(":memory:", &sql) == SQLITE_OK &&
                   run(sql, "PRAGMA temp_store = MEMORY; ATTACH ':memory:' AS old") &&
                   attach_copy(sql, "main", ahead) && attach_copy(sql, "old", consistent) &&
                   sqlite3_create_function(sql, "is_lease_table", 1, SQLITE_UTF8, NULL,
                                           is_lease_table, NULL, NULL) == SQLITE_OK &&
                   run(sql, native) && run(sql, sql_notes) && run(sql, kcl);
    const uint8_t *data =
        is_good ? sqlite3_serialize(sql, "main", &size, SQLITE_SERIALIZE_NOCOPY) : NULL;
    enum status status = STATUS_OK;
    if (data == NULL) {
        status = error_set(error, STATUS_CORRUPT, "the states cannot be joined: %s",
                           sqlite3_errmsg(sql));
    } else if (buf_append(out, data, (size_t)size) != STATUS_OK) {
        status = error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    (void)sqlite3_close(sql);
    return status;
}

enum status state_file_rewind(struct buf *ahead, const struct buf *consistent, struct error *error)
{
    AUTO(buf_release) struct buf joined = {0};
    enum status status = buf_append(&joined, ahead->data, STATE_HEAD_BYTES) != STATUS_OK
                             ? error_set(error, STATUS_NO_MEMORY, "out of memory")
                             : rewind_state(state_file_database(ahead),
                                            state_file_database(consistent), &joined, error);
    status = status == STATUS_OK ? state_file_rehash(&joined, error) : status;
    if (status == STATUS_OK) {
        buf_release(ahead);
        *ahead = joined;
        joined = (struct buf){0};
    }
    return status;
}
