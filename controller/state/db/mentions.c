#include "controller/state/db/mentions.h"

#include "base/array.h"
#include "controller/state/db/internal.h"

#define NAMING_INDEX(table, order, column)                             \
    "CREATE INDEX IF NOT EXISTS " table "_naming ON " table " (" order \
    ") WHERE " DB_NAMES_PRINCIPAL(column) ";\n"

const char *const db_schema_mentions = NAMING_INDEX("rights", "kind, name", "row") //
    NAMING_INDEX("ring_keys", "id", "key")                                         //
    NAMING_INDEX("stream_attributes", "stream", "attributes")                      //
    NAMING_INDEX("archive_deleted", "stream", "saved")                             //
    NAMING_INDEX("queues", "version", "row")                                       //
    NAMING_INDEX("topics", "id", "row");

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
