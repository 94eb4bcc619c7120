/* Users, groups, roles and policies: each is a message in a row. */
#include "base/array.h"
#include "controller/state/db/internal.h"
#include "controller/state/db/mentions.h"

void db_rights_each(struct db *db, uint64_t version,
                    void (*visit)(const Weir__RightsRow *row, void *context), void *context)
{
    /* Rows from the index are sorted, and sorting all could need a temporary file. */
    sqlite3_stmt *each =
        version == 0 ? DB_USE(db, DB_RIGHTS_ALL) : DB_USE(db, DB_RIGHTS_EACH, version);
    for (struct bytes packed = {0}; DB_NEXT(db, each, packed);) {
        Weir__RightsRow *row = db_unpack(db, &weir__rights_row__descriptor, packed);
        if (row != NULL) {
            visit(row, context);
            weir__rights_row__free_unpacked(row, NULL);
        }
    }
}

Weir__RightsRow *db_rights_get(struct db *db, Weir__RightsRow__Kind kind, const char *name)
{
    sqlite3_stmt *get = DB_USE(db, DB_RIGHTS_GET, kind, name);
    Weir__RightsRow *row = db_message(db, get, &weir__rights_row__descriptor, false);
    if (row != NULL && row->gone) {
        weir__rights_row__free_unpacked(row, NULL);
        return NULL;
    }
    return row;
}

bool db_rights_has(struct db *db, Weir__RightsRow__Kind kind, const char *name)
{
    Weir__RightsRow *row = db_rights_get(db, kind, name);
    bool is_there = row != NULL;
    weir__rights_row__free_unpacked(row, NULL);
    return is_there;
}

void db_rights_put(struct db *db, const Weir__RightsRow *row)
{
    DB_RUN(db, DB_RIGHTS_PUT, row->kind, row->name, row->version, row->gone != 0, &row->base);
}

uint64_t db_rights_gone(struct db *db)
{
    return DB_NUMBER(db, DB_RIGHTS_GONE);
}

void db_rights_forget(struct db *db)
{
    DB_RUN(db, DB_RIGHTS_FORGET);
}

/* All are read first: a row that is stored during a query may come again. */
void db_each_mention(struct db *db, enum db_policy_holder holder, const char *name,
                     db_mention_fn *visit, void *context)
{
    static const struct {
        enum db_statement query;
        const ProtobufCMessageDescriptor *type;
    } holders[] = {
        [DB_OF_ROLES_AND_ENDPOINTS] = {DB_RIGHTS_MENTIONS, &weir__rights_row__descriptor},
        [DB_OF_KEYS] = {DB_RING_MENTIONS, &weir__ring_key__descriptor},
        [DB_OF_STREAMS] = {DB_STREAM_MENTIONS, &weir__stream_attributes__descriptor},
        [DB_OF_DELETED_STREAMS] = {DB_DELETED_MENTIONS, &weir__deleted_stream__descriptor},
        [DB_OF_QUEUES] = {DB_QUEUE_MENTIONS, &weir__queue_row__descriptor},
        [DB_OF_TOPICS] = {DB_SNS_MENTIONS, &weir__topic_row__descriptor},
    };
    struct mention {
        ProtobufCMessage *row;
        uint32_t stream;
    } *all = NULL;
    size_t count = 0, capacity = 0;
    uint32_t stream = 0;
    sqlite3_stmt *each = DB_USE(db, holders[holder].query, name);
    for (struct bytes packed = {0}; DB_NEXT(db, each, stream, packed);) {
        if (ARRAY_ROOM(all, count, capacity)) {
            all[count++] = (struct mention){db_unpack(db, holders[holder].type, packed), stream};
        } else {
            db_abort(db, STATUS_NO_MEMORY, "out of memory");
        }
    }
    for (size_t i = 0; i < count; i++) {
        if (all[i].row != NULL) {
            visit(context, all[i].row, all[i].stream);
            protobuf_c_message_free_unpacked(all[i].row, NULL);
        }
    }
    free(all);
}
