/* Tables themselves. */
#include <stdio.h>
#include <sys/random.h>

#include "broker/gateway/dynamodb/private.h"

#define VALIDATION "com.amazon.coral.validate#ValidationException"

enum { INDEXES_MAX = 2, TAGS_MAX = 50, NAMES_MAX = 100, UNITS_MAX = 1000000000 };

/* ---- calls ---- */

struct managing {
    Weir__TableControl message;
    Weir__TableInfo table;
    Weir__TableRead read;
    uint8_t request[16];
    const char *status; /* as the answer tells the table's */
};

static struct managing *managing_new(struct call *c, Weir__TableControl__Action action)
{
    struct managing *m = arena_take(&c->r->arena, sizeof(*m));
    if (m == NULL) {
        call_fail(c, STATUS_NO_MEMORY, "The broker is out of memory.");
        return NULL;
    }
    weir__table_control__init(&m->message);
    weir__table_info__init(&m->table);
    weir__table_read__init(&m->read);
    m->message.action = action;
    m->message.table = &m->table;
    m->status = "ACTIVE";
    if (getrandom(m->request, sizeof(m->request), 0) == sizeof(m->request)) {
        m->message.request = (ProtobufCBinaryData){.data = m->request, .len = sizeof(m->request)};
    }
    c->state = m;
    return m;
}

static void changed(struct service_request *request, enum status status, const char *text,
                    struct bytes body)
{
    struct call *c = request->state;
    const struct managing *m = c->state;
    struct json json = {.compact = true};
    if (status != STATUS_OK) {
        call_fail(c, status, text);
        return;
    }
    Weir__TableDescription *table = weir__table_description__unpack(NULL, body.size, body.data);
    if (table == NULL || table->table == NULL) {
        call_fail(c, STATUS_INTERNAL, "The controllers' answer cannot be read.");
    } else {
        json_object_begin(&json, NULL);
        describe_table(c, &json, "TableDescription", table, m->status);
        table_call_answer(c, &json);
    }
    weir__table_description__free_unpacked(table, NULL);
}

/* For what is answered by an empty object. */
static void done(struct service_request *request, enum status status, const char *text,
                 struct bytes body)
{
    struct call *c = request->state;
    struct json json = {.compact = true};
    (void)body;
    if (status != STATUS_OK) {
        call_fail(c, status, text);
        return;
    }
    json_object_begin(&json, NULL);
    table_call_answer(c, &json);
}

/* ---- keys and indexes ---- */

static bool read_kind(struct call *c, const struct json_members *definitions, const char *name,
                      uint32_t *out)
{
    for (uint32_t i = 0; i < definitions->count; i++) {
        struct json_members in;
        const char *defined, *kind;
        if (!read_object(c, definitions->member[i].value, &in) ||
            !read_text(c, &in, "AttributeName", &defined) ||
            !read_text(c, &in, "AttributeType", &kind)) {
            return false;
        }
        if (strcmp(defined, name) == 0) {
            *out = attribute_kind_of(bytes_of_string(kind));
            if (*out <= ATTRIBUTE_B) {
                return true;
            }
        }
    }
    table_call_refuse(
        c, VALIDATION,
        "One or more parameter values were invalid: Some index key attributes are not "
        "defined in AttributeDefinitions as S, N or B. Keys: [%s]",
        name);
    return false;
}

static bool read_key(struct call *c, const struct json_members *in,
                     const struct json_members *definitions, Weir__TableKey **out)
{
    struct json_members schema;
    Weir__TableKey *key = arena_take(&c->r->arena, sizeof(*key));
    if (key == NULL || !read_list(c, member_of_json(in, "KeySchema"), &schema)) {
        return false;
    }
    weir__table_key__init(key);
    for (uint32_t i = 0; i < schema.count; i++) {
        struct json_members element;
        const char *name, *type;
        if (!read_object(c, schema.member[i].value, &element) ||
            !read_text(c, &element, "AttributeName", &name) ||
            !read_text(c, &element, "KeyType", &type)) {
            return false;
        }
        bool is_hash = strcmp(type, "HASH") == 0;
        if (is_hash) {
            key->hash = (char *)(uintptr_t)name;
        } else {
            key->range = (char *)(uintptr_t)name;
        }
        if (!read_kind(c, definitions, name, is_hash ? &key->hash_kind : &key->range_kind)) {
            return false;
        }
    }
    if (key->hash[0] == '\0' || schema.count > 2 || strcmp(key->hash, key->range) == 0 ||
        schema.count != 1U + (key->range[0] != '\0')) {
        table_call_refuse(c, VALIDATION, "Invalid KeySchema: a HASH key, and perhaps a RANGE key");
        return false;
    }
    *out = key;
    return true;
}

static bool read_units(struct call *c, const struct json_members *in, uint64_t *out_read,
                       uint64_t *out_write)
{
    struct json_members units;
    uint32_t read_units, write_units;
    if (!read_object(c, member_of_json(in, "ProvisionedThroughput"), &units) ||
        !read_count(c, &units, "ReadCapacityUnits", UNITS_MAX, &read_units) ||
        !read_count(c, &units, "WriteCapacityUnits", UNITS_MAX, &write_units)) {
        return false;
    }
    *out_read = read_units;
    *out_write = write_units;
    return true;
}

static bool read_projection(struct call *c, const struct json_members *in, Weir__TableIndex *out)
{
    struct json_members projection, names;
    const char *type;
    if (!read_object(c, member_of_json(in, "Projection"), &projection) ||
        !read_text(c, &projection, "ProjectionType", &type) ||
        !read_list(c, member_of_json(&projection, "NonKeyAttributes"), &names)) {
        return false;
    }
    out->projection = strcmp(type, "KEYS_ONLY") == 0 ? WEIR__TABLE_INDEX__PROJECTION__KEYS_ONLY
                      : strcmp(type, "INCLUDE") == 0 ? WEIR__TABLE_INDEX__PROJECTION__INCLUDE
                                                     : WEIR__TABLE_INDEX__PROJECTION__ALL;
    out->attributes = arena_take(&c->r->arena, (names.count + 1) * sizeof(*out->attributes));
    for (uint32_t i = 0; i < names.count && out->attributes != NULL; i++) {
        struct bytes name = {0};
        if (text_from_json(names.member[i].value, &c->r->arena, &name) != STATUS_OK) {
            call_fail(c, STATUS_INVALID, "NonKeyAttributes is a list of names.");
            return false;
        }
        out->attributes[out->n_attributes++] = call_text(c, name);
    }
    return true;
}

static bool read_index(struct call *c, struct bytes json, const struct json_members *definitions,
                       Weir__TableInfo *table)
{
    struct json_members in;
    const char *name;
    Weir__TableIndex *index = arena_take(&c->r->arena, sizeof(*index));
    if (table->n_indexes == INDEXES_MAX) {
        table_call_refuse(c, VALIDATION, "A table of this cluster has at most %d indexes",
                          INDEXES_MAX);
        return false;
    }
    if (index == NULL || !read_object(c, json, &in)) {
        return false;
    }
    weir__table_index__init(index);
    if (!read_text(c, &in, "IndexName", &name) || !read_key(c, &in, definitions, &index->key) ||
        !read_projection(c, &in, index) ||
        !read_units(c, &in, &index->read_units, &index->write_units)) {
        return false;
    }
    index->name = (char *)(uintptr_t)name;
    if (table->indexes == NULL) {
        table->indexes = arena_take(&c->r->arena, INDEXES_MAX * sizeof(*table->indexes));
    }
    if (table->indexes != NULL) {
        table->indexes[table->n_indexes++] = index;
    }
    return !c->r->arena.failed;
}

/* ---- settings ---- */

static bool read_tags(struct call *c, Weir__TableInfo *table)
{
    struct json_members list;
    if (!read_list(c, member_of_json(&c->in, "Tags"), &list)) {
        return false;
    }
    if (list.count > TAGS_MAX) {
        table_call_refuse(c, VALIDATION, "Too many tags: at most %d", TAGS_MAX);
        return false;
    }
    Weir__Tag *tag = arena_take(&c->r->arena, (list.count + 1) * sizeof(*tag));
    table->tags = arena_take(&c->r->arena, (list.count + 1) * sizeof(*table->tags));
    for (uint32_t i = 0; i < list.count && table->tags != NULL; i++) {
        struct json_members in;
        const char *key, *value;
        if (!read_object(c, list.member[i].value, &in) || !read_text(c, &in, "Key", &key) ||
            !read_text(c, &in, "Value", &value)) {
            return false;
        }
        weir__tag__init(&tag[i]);
        tag[i].key = (char *)(uintptr_t)key;
        tag[i].value = (char *)(uintptr_t)value;
        table->tags[table->n_tags++] = &tag[i];
    }
    return true;
}

/* Billing and protection, where they are given. */
static bool read_settings(struct call *c, struct managing *m)
{
    const char *billing;
    bool is_protected;
    if (!read_text(c, &c->in, "BillingMode", &billing) ||
        !read_units(c, &c->in, &m->table.read_units, &m->table.write_units) ||
        !read_truth(c, &c->in, "DeletionProtectionEnabled", &is_protected)) {
        return false;
    }
    m->table.on_demand = strcmp(billing, "PAY_PER_REQUEST") == 0;
    m->table.is_protected = is_protected;
    if (billing[0] != '\0' || m->table.read_units > 0) {
        m->message.settings |= WEIR__TABLE_CONTROL__SETTING__BILLING;
    }
    if (member_of_json(&c->in, "DeletionProtectionEnabled").size > 0) {
        m->message.settings |= WEIR__TABLE_CONTROL__SETTING__PROTECTION;
    }
    return true;
}

/* ---- operations ---- */

static bool has_refused_members(struct call *c)
{
    static const char *const members[] = {"LocalSecondaryIndexes", "StreamSpecification",
                                          "ReplicaUpdates", "ImportSourceSpecification"};
    for (size_t i = 0; i < sizeof(members) / sizeof(*members); i++) {
        struct bytes json = member_of_json(&c->in, members[i]);
        bool is_off = memmem(json.data, json.size, "false", 5) != NULL;
        if (json.size > 2 && !is_off) {
            table_call_refuse(c, VALIDATION,
                              "%s is not served here: tables of this cluster are for leases",
                              members[i]);
            return true;
        }
    }
    return false;
}

void run_create_table(struct call *c)
{
    struct json_members definitions, indexes;
    struct managing *m = managing_new(c, WEIR__TABLE_CONTROL__ACTION__CREATE);
    if (m == NULL || !read_table(c, &c->in, "TableName", &m->table.name) ||
        has_refused_members(c) ||
        !read_list(c, member_of_json(&c->in, "AttributeDefinitions"), &definitions) ||
        !read_key(c, &c->in, &definitions, &m->table.key) || !read_settings(c, m) ||
        !read_tags(c, &m->table) ||
        !read_list(c, member_of_json(&c->in, "GlobalSecondaryIndexes"), &indexes)) {
        return;
    }
    for (uint32_t i = 0; i < indexes.count; i++) {
        if (!read_index(c, indexes.member[i].value, &definitions, &m->table)) {
            return;
        }
    }
    char id[REQUEST_ID_BYTES];
    request_id_make(id);
    m->table.id = call_text(c, bytes_of_string(id));
    service_ask(c->r, RPC_TABLE_CONTROL, &m->message.base, changed);
}

/* True: the one change of an index that was asked for is in the message, or it is answered. */
static bool read_index_update(struct call *c, struct managing *m, bool *good)
{
    struct json_members definitions, updates, update, in;
    *good = read_list(c, member_of_json(&c->in, "GlobalSecondaryIndexUpdates"), &updates) &&
            read_list(c, member_of_json(&c->in, "AttributeDefinitions"), &definitions);
    if (!*good || updates.count == 0) {
        return !*good;
    }
    *good = read_object(c, updates.member[0].value, &update);
    struct bytes create = member_of_json(&update, "Create");
    struct bytes delete = member_of_json(&update, "Delete");
    if (*good && create.size > 0) {
        m->message.action = WEIR__TABLE_CONTROL__ACTION__ADD_INDEX;
        *good = read_index(c, create, &definitions, &m->table);
    } else if (*good && delete.size > 0) {
        char **names = arena_take(&c->r->arena, sizeof(*names));
        const char *name;
        m->message.action = WEIR__TABLE_CONTROL__ACTION__DROP_INDEX;
        *good =
            names != NULL && read_object(c, delete, &in) && read_text(c, &in, "IndexName", &name);
        if (*good) {
            names[0] = (char *)(uintptr_t)name;
            m->message.names = names;
            m->message.n_names = 1;
        }
    } /* else another throughput of an index: there is nothing to it */
    return true;
}

void run_update_table(struct call *c)
{
    bool good;
    struct managing *m = managing_new(c, WEIR__TABLE_CONTROL__ACTION__SETTINGS);
    if (m == NULL || !read_table(c, &c->in, "TableName", &m->table.name) ||
        has_refused_members(c) || !read_settings(c, m)) {
        return;
    }
    (void)read_index_update(c, m, &good);
    if (good) {
        service_ask(c->r, RPC_TABLE_CONTROL, &m->message.base, changed);
    }
}

void run_delete_table(struct call *c)
{
    struct managing *m = managing_new(c, WEIR__TABLE_CONTROL__ACTION__DELETE);
    if (m != NULL && read_table(c, &c->in, "TableName", &m->table.name)) {
        m->status = "DELETING";
        service_ask(c->r, RPC_TABLE_CONTROL, &m->message.base, changed);
    }
}

void run_tag_resource(struct call *c)
{
    struct managing *m = managing_new(c, WEIR__TABLE_CONTROL__ACTION__TAG);
    if (m != NULL && read_table(c, &c->in, "ResourceArn", &m->table.name) &&
        read_tags(c, &m->table)) {
        service_ask(c->r, RPC_TABLE_CONTROL, &m->message.base, done);
    }
}

void run_untag_resource(struct call *c)
{
    struct json_members keys;
    struct managing *m = managing_new(c, WEIR__TABLE_CONTROL__ACTION__UNTAG);
    if (m == NULL || !read_table(c, &c->in, "ResourceArn", &m->table.name) ||
        !read_list(c, member_of_json(&c->in, "TagKeys"), &keys)) {
        return;
    }
    m->message.names = arena_take(&c->r->arena, (keys.count + 1) * sizeof(char *));
    for (uint32_t i = 0; i < keys.count && m->message.names != NULL; i++) {
        struct bytes key = {0};
        if (text_from_json(keys.member[i].value, &c->r->arena, &key) != STATUS_OK) {
            call_fail(c, STATUS_INVALID, "TagKeys is a list of texts.");
            return;
        }
        m->message.names[m->message.n_names++] = call_text(c, key);
    }
    service_ask(c->r, RPC_TABLE_CONTROL, &m->message.base, done);
}

/* ---- reading them ---- */

static Weir__TableItems *unpack(struct call *c, enum status status, const char *text,
                                struct bytes body)
{
    Weir__TableItems *items = NULL;
    if (status != STATUS_OK) {
        call_fail(c, status, text);
        return NULL;
    }
    items = weir__table_items__unpack(NULL, body.size, body.data);
    if (items == NULL) {
        call_fail(c, STATUS_INTERNAL, "The controllers' answer cannot be read.");
    }
    return items;
}

static void described(struct service_request *request, enum status status, const char *text,
                      struct bytes body)
{
    struct call *c = request->state;
    Weir__TableItems *items = unpack(c, status, text, body);
    struct json json = {.compact = true};
    if (items != NULL && items->table != NULL && items->table->table != NULL) {
        const Weir__TableInfo *info = items->table->table;
        json_object_begin(&json, NULL);
        if (strcmp(c->operation->name, "DescribeTable") == 0) {
            describe_table(c, &json, "Table", items->table, "ACTIVE");
        } else if (strcmp(c->operation->name, "DescribeTimeToLive") == 0) {
            json_object_begin(&json, "TimeToLiveDescription");
            json_string(&json, "TimeToLiveStatus", "DISABLED"); /* items never expire */
            json_object_end(&json);
        } else {
            json_array_begin(&json, "Tags");
            for (size_t i = 0; i < info->n_tags; i++) {
                json_object_begin(&json, NULL);
                json_string(&json, "Key", info->tags[i]->key);
                json_string(&json, "Value", info->tags[i]->value);
                json_object_end(&json);
            }
            json_array_end(&json);
        }
        table_call_answer(c, &json);
    } else if (items != NULL) {
        call_fail(c, STATUS_INTERNAL, "The controllers' answer cannot be read.");
    }
    weir__table_items__free_unpacked(items, NULL);
}

static void describe(struct call *c, const char *member)
{
    struct managing *m = managing_new(c, WEIR__TABLE_CONTROL__ACTION__NONE);
    if (m != NULL && read_table(c, &c->in, member, &m->read.describe)) {
        service_ask(c->r, RPC_TABLE_READ, &m->read.base, described);
    }
}

void run_describe_table(struct call *c)
{
    describe(c, "TableName");
}

void run_describe_time_to_live(struct call *c)
{
    run_describe_table(c);
}

void run_list_tags_of_resource(struct call *c)
{
    describe(c, "ResourceArn");
}

static void listed(struct service_request *request, enum status status, const char *text,
                   struct bytes body)
{
    struct call *c = request->state;
    Weir__TableItems *items = unpack(c, status, text, body);
    struct json json = {.compact = true};
    if (items != NULL) {
        json_object_begin(&json, NULL);
        json_array_begin(&json, "TableNames");
        for (size_t i = 0; i < items->n_names; i++) {
            json_string(&json, NULL, items->names[i]);
        }
        json_array_end(&json);
        if (items->more_names && items->n_names > 0) {
            json_string(&json, "LastEvaluatedTableName", items->names[items->n_names - 1]);
        }
        table_call_answer(c, &json);
    }
    weir__table_items__free_unpacked(items, NULL);
}

void run_list_tables(struct call *c)
{
    const char *after;
    struct managing *m = managing_new(c, WEIR__TABLE_CONTROL__ACTION__NONE);
    if (m != NULL && service_allows(c->r, c->action, "*") &&
        read_text(c, &c->in, "ExclusiveStartTableName", &after) &&
        read_count(c, &c->in, "Limit", NAMES_MAX, &m->read.list)) {
        m->read.list = m->read.list == 0 ? NAMES_MAX : m->read.list;
        m->read.list_after = (char *)(uintptr_t)after;
        service_ask(c->r, RPC_TABLE_READ, &m->read.base, listed);
    }
}
