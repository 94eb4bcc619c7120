/* Making, changing and deleting tables. What a client asked for is checked by the broker; here is
 * checked what depends on what there is. */
#include "controller/state/command/tables.h"

#include <stdlib.h>

#include "base/cleanup.h"
#include "controller/state/command/internal.h"
#include "controller/state/command/teams.h"

enum { INDEXES_MAX = 2, TAGS_MAX = 50, TABLES_MAX = 1000, INDEXED_ITEMS_MAX = 100000 };

enum status table_entry(const struct key_schema *index, const struct attribute *item,
                        struct bytes key, struct arena *arena, struct buf *out)
{
    struct bytes why;
    if (!key_is_there(index, item)) {
        return STATUS_OK;
    }
    enum status status = key_encode(index, item, arena, out, &why);
    return status == STATUS_OK ? buf_append(out, key.data, key.size) : status;
}

/* ---- indexes ---- */

struct indexing {
    struct key_schema schema;
    struct buf entries; /* and keys, in turn, each with its length */
    struct arena arena;
    enum status status;
};

/* Entries are gathered first: rows are not written while others are read. */
static bool gather(const struct db_row_of_item *row, void *context)
{
    struct indexing *in = context;
    AUTO(buf_release) struct buf entry = {0};
    struct bytes stored = row->item;
    struct attribute item;
    in->status = attribute_decode(&stored, &in->arena, &item);
    if (in->status == STATUS_OK) {
        in->status = table_entry(&in->schema, &item, row->place, &in->arena, &entry);
    }
    if (in->status == STATUS_VALIDATION) {
        in->status = STATUS_OK; /* of another kind: as at AWS, the index has not got it */
    } else if (in->status == STATUS_OK && entry.size > 0) {
        in->status = bytes_encode(&in->entries, buf_bytes(&entry));
        in->status = in->status == STATUS_OK ? bytes_encode(&in->entries, row->place) : in->status;
    }
    arena_release(&in->arena);
    return in->status == STATUS_OK;
}

static void fill_index(struct db *db, const struct db_table *table, const Weir__TableIndex *index)
{
    struct indexing in = {.schema = db_table_key(index->key)};
    AUTO(buf_release) struct buf end = {0};
    enum status status = key_of_slot(KEY_SLOTS, &end);
    if (status == STATUS_OK) {
        const struct db_range all = {.from = bytes_of("", 0), .to = buf_bytes(&end)};
        db_items_each(db, table, &all, gather, &in);
        status = in.status;
    }
    struct bytes rest = buf_bytes(&in.entries), entry, key;
    while (status == STATUS_OK && bytes_decode(&rest, &entry) && bytes_decode(&rest, &key)) {
        db_entry_put(db, table, index->id, entry, key);
    }
    buf_release(&in.entries);
    if (status != STATUS_OK) {
        db_abort(db, status, "an index cannot be made");
    }
}

static Weir__TableIndex *index_named(const Weir__TableInfo *info, const char *name, size_t *out_at)
{
    for (size_t i = 0; i < info->n_indexes; i++) {
        if (strcmp(info->indexes[i]->name, name) == 0) {
            *out_at = i;
            return info->indexes[i];
        }
    }
    return NULL;
}

/* ---- answers ---- */

static void answer_table(struct db_result *result, const struct db_table *table)
{
    Weir__TableDescription reply = WEIR__TABLE_DESCRIPTION__INIT;
    if (table != NULL) { /* else the database has failed */
        reply.table = table->info;
        reply.items = table->items;
        reply.bytes = table->bytes;
        command_answer(result, &reply.base);
    }
}

static void store(struct db *db, struct db_result *result, const Weir__TableInfo *info)
{
    answer_table(result, db_table_put(db, info));
}

/* ---- actions: each has what it changes in a copy of the table's info ---- */

static void create(struct db *db, const Weir__TableControl *in, struct db_result *result)
{
    Weir__TableInfo info = *in->table;
    if (info.key == NULL || info.n_indexes > INDEXES_MAX) {
        command_refuse(
            result, STATUS_VALIDATION,
            "One or more parameter values were invalid: a table has a key and at most %d "
            "indexes",
            INDEXES_MAX);
        return;
    }
    if (db_tables_count(db) >= TABLES_MAX) {
        command_refuse(result, STATUS_LIMIT,
                       "This cluster has %d tables, as many as it can: they are for the leases of "
                       "its applications",
                       TABLES_MAX);
        return;
    }
    const struct share_claim claim = {SHARED_TABLES, db_tables_count(db), 1,          TABLES_MAX,
                                      info.name,     info.tags,           info.n_tags};
    if (!teams_allow_share(db, claim, result)) {
        return;
    }
    info.created_ms = db_meta(db)->time_ms;
    for (size_t i = 0; i < info.n_indexes; i++) {
        info.indexes[i]->id = ++info.next_index;
    }
    store(db, result, &info);
}

static void add_index(struct db *db, struct db_table *table, const Weir__TableControl *in,
                      struct db_result *result)
{
    Weir__TableInfo info = *table->info;
    Weir__TableIndex *indexes[INDEXES_MAX], *made;
    size_t at;
    if (in->table->n_indexes != 1 || in->table->indexes[0]->key == NULL) {
        command_refuse(result, STATUS_VALIDATION, "Only 1 online index can be created at a time");
        return;
    }
    made = in->table->indexes[0];
    if (index_named(&info, made->name, &at) != NULL) {
        command_refuse(result, STATUS_VALIDATION,
                       "Attempting to create an index which already exists");
    } else if (info.n_indexes == INDEXES_MAX) {
        command_refuse(result, STATUS_LIMIT, "A table of this cluster has at most %d indexes",
                       INDEXES_MAX);
    } else if (table->items > INDEXED_ITEMS_MAX) {
        command_refuse(result, STATUS_LIMIT, "An index is made of at most %d items",
                       INDEXED_ITEMS_MAX);
    } else {
        for (size_t i = 0; i < info.n_indexes; i++) {
            indexes[i] = info.indexes[i];
        }
        made->id = ++info.next_index;
        indexes[info.n_indexes++] = made;
        info.indexes = indexes;
        struct db_table *now = db_table_put(db, &info);
        if (now != NULL) {
            fill_index(db, now, made);
        }
        answer_table(result, now);
    }
}

static void drop_index(struct db *db, struct db_table *table, const Weir__TableControl *in,
                       struct db_result *result)
{
    Weir__TableInfo info = *table->info;
    Weir__TableIndex *indexes[INDEXES_MAX];
    size_t at;
    const Weir__TableIndex *found = in->n_names == 1 ? index_named(&info, in->names[0], &at) : NULL;
    if (found == NULL) {
        command_refuse(result, STATUS_NOT_FOUND, "Requested resource not found");
        return;
    }
    db_index_delete(db, table, found->id);
    memcpy(indexes, info.indexes, info.n_indexes * sizeof(*indexes));
    info.n_indexes--;
    memmove(&indexes[at], &indexes[at + 1], (info.n_indexes - at) * sizeof(*indexes));
    info.indexes = indexes;
    store(db, result, &info);
}

/* False: rejected, in DynamoDB's words. */
static bool set_time_to_live(Weir__TableInfo *info, const Weir__TimeToLive *ttl,
                             struct db_result *result)
{
    static char none[] = "";
    bool is_enabled = info->ttl_attribute[0] != '\0';
    if (is_enabled && strcmp(info->ttl_attribute, ttl->attribute) != 0) {
        command_refuse(result, STATUS_VALIDATION,
                       "TimeToLive is active on a different AttributeName: current AttributeName "
                       "is %s",
                       info->ttl_attribute);
        return false;
    }
    if (is_enabled == (ttl->enabled != 0)) {
        command_refuse(result, STATUS_VALIDATION, "TimeToLive is already %s",
                       is_enabled ? "enabled" : "disabled");
        return false;
    }
    info->ttl_attribute = ttl->enabled ? ttl->attribute : none;
    return true;
}

/* Whether every index that gets a new capacity exists after the action. Checked before any change,
 * so that a rejected request changes nothing. */
static bool check_index_units(const Weir__TableInfo *info, const Weir__TableControl *in,
                              struct db_result *result)
{
    for (size_t i = 0; i < in->n_index_units; i++) {
        const char *name = in->index_units[i]->name;
        size_t at;
        bool is_added = in->action == WEIR__TABLE_CONTROL__ACTION__ADD_INDEX &&
                        index_named(in->table, name, &at) != NULL;
        bool is_dropped = in->action == WEIR__TABLE_CONTROL__ACTION__DROP_INDEX &&
                          in->n_names == 1 && strcmp(in->names[0], name) == 0;
        if (is_dropped || (!is_added && index_named(info, name, &at) == NULL)) {
            command_refuse(result, STATUS_NOT_FOUND, "Requested resource not found: Index: %s",
                           name);
            return false;
        }
    }
    return true;
}

static void set(struct db *db, struct db_table *table, const Weir__TableControl *in,
                struct db_result *result)
{
    Weir__TableInfo info = *table->info;
    const Weir__TableInfo *wanted = in->table;
    if ((in->settings & WEIR__TABLE_CONTROL__SETTING__BILLING) != 0) {
        info.on_demand = wanted->on_demand;
        info.read_units = wanted->read_units;
        info.write_units = wanted->write_units;
    }
    if ((in->settings & WEIR__TABLE_CONTROL__SETTING__PROTECTION) != 0) {
        info.is_protected = wanted->is_protected;
    }
    if (in->ttl != NULL && !set_time_to_live(&info, in->ttl, result)) {
        return;
    }
    for (size_t i = 0; i < in->n_index_units; i++) {
        size_t at;
        Weir__TableIndex *index = index_named(&info, in->index_units[i]->name, &at);
        if (index != NULL) {
            index->read_units = in->index_units[i]->read_units;
            index->write_units = in->index_units[i]->write_units;
        }
    }
    store(db, result, &info);
}

static size_t without(Weir__Tag **tags, size_t count, const char *key)
{
    size_t left = 0;
    for (size_t i = 0; i < count; i++) {
        if (strcmp(tags[i]->key, key) != 0) {
            tags[left++] = tags[i];
        }
    }
    return left;
}

static void tag(struct db *db, struct db_table *table, const Weir__TableControl *in,
                struct db_result *result)
{
    Weir__TableInfo info = *table->info;
    size_t count = info.n_tags, more = in->table->n_tags;
    AUTO(free_pointer) Weir__Tag **tags = calloc(count + more + 1, sizeof(*tags));
    if (tags == NULL) {
        db_abort(db, STATUS_NO_MEMORY, "out of memory");
        return;
    }
    memcpy(tags, info.tags, count * sizeof(*tags));
    for (size_t i = 0; i < more; i++) {
        count = without(tags, count, in->table->tags[i]->key);
        tags[count++] = in->table->tags[i];
    }
    for (size_t i = 0; i < in->n_names; i++) {
        count = without(tags, count, in->names[i]);
    }
    if (count > TAGS_MAX) {
        command_refuse(result, STATUS_LIMIT, "A table has at most %d tags", TAGS_MAX);
        return;
    }
    info.tags = tags;
    info.n_tags = count;
    store(db, result, &info);
}

static void delete_table(struct db *db, struct db_table *table, struct db_result *result)
{
    if (table->info->is_protected) {
        command_refuse(result, STATUS_VALIDATION,
                       "Resource cannot be deleted as it is currently protected against deletion. "
                       "Disable deletion protection first.");
        return;
    }
    answer_table(result, table);
    db_table_delete(db, table);
}

static void change(struct db *db, struct db_table *table, const Weir__TableControl *in,
                   struct db_result *result)
{
    switch (in->action) {
    case WEIR__TABLE_CONTROL__ACTION__DELETE:
        delete_table(db, table, result);
        break;
    case WEIR__TABLE_CONTROL__ACTION__ADD_INDEX:
        add_index(db, table, in, result);
        break;
    case WEIR__TABLE_CONTROL__ACTION__DROP_INDEX:
        drop_index(db, table, in, result);
        break;
    case WEIR__TABLE_CONTROL__ACTION__SETTINGS:
        set(db, table, in, result);
        break;
    case WEIR__TABLE_CONTROL__ACTION__TAG:
    case WEIR__TABLE_CONTROL__ACTION__UNTAG:
        tag(db, table, in, result);
        break;
    case WEIR__TABLE_CONTROL__ACTION__CREATE:
    case WEIR__TABLE_CONTROL__ACTION__NONE:
    case _WEIR__TABLE_CONTROL__ACTION_IS_INT_SIZE:
    default:
        command_refuse(result, STATUS_INVALID, "nothing that can be done with a table");
        break;
    }
}

void command_table_control(struct db *db, const Weir__Command *command, struct db_result *result)
{
    const Weir__TableControl *in = command->table_control->control;
    if (in == NULL || in->table == NULL || strlen(in->table->name) >= DB_TABLE_NAME_BYTES) {
        command_refuse(result, STATUS_INVALID, "no table is named");
        return;
    }
    struct db_table *table = db_table_find(db, in->table->name);
    if (in->action == WEIR__TABLE_CONTROL__ACTION__CREATE) {
        if (table == NULL) {
            create(db, in, result);
        } else {
            command_refuse(result, STATUS_IN_USE, "Table already exists: %s", in->table->name);
        }
    } else if (table == NULL) {
        command_refuse(result, STATUS_NOT_FOUND,
                       "Requested resource not found: Table: %s not found", in->table->name);
    } else if (check_index_units(table->info, in, result)) {
        change(db, table, in, result);
    }
    table = in->with_settings && result->status == STATUS_OK ? db_table_find(db, in->table->name)
                                                             : NULL;
    if (table != NULL) {
        result->body.size = 0;
        set(db, table, in, result);
    }
}
