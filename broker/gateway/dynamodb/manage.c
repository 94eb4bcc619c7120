/* Tables themselves. */
#include <stdio.h>

#include "broker/gateway/dynamodb/private.h"

#define VALIDATION "com.amazon.coral.validate#ValidationException"

enum { INDEXES_MAX = 2, NAMES_MAX = 100 };

/* ---- calls ---- */

struct managing {
    Weir__TableControl message;
    Weir__TableInfo table;
    Weir__TableRead read;
    Weir__TimeToLive ttl;
    Weir__TableIndex units[INDEXES_MAX], *unit_pointers[INDEXES_MAX];
    char *dropped_index;
    const char *status; /* as the answer tells the table's */
};

static struct managing *managing_new(struct call *c, Weir__TableControl__Action action)
{
    struct managing *m = gateway_take(c->r, sizeof(*m));
    if (m == NULL) {
        return NULL;
    }
    weir__table_control__init(&m->message);
    weir__table_info__init(&m->table);
    weir__table_read__init(&m->read);
    m->message.action = action;
    m->message.table = &m->table;
    m->status = "ACTIVE";
    m->message.request = gateway_retry_id(c->r);
    c->state = m;
    return m;
}

static void changed(struct gateway_request *request, const void *reply)
{
    struct call *c = request->state;
    const struct managing *m = c->state;
    struct json json = {.compact = true};
    const Weir__TableDescription *table = reply;
    if (table->table == NULL) {
        call_fail(c, STATUS_INTERNAL, "The controllers' answer cannot be read.");
    } else {
        json_object_begin(&json, NULL);
        describe_table(c, &json, "TableDescription", table, m->status);
        table_call_answer(c, &json);
    }
}

/* For what is answered by an empty object. */
static void done(struct gateway_request *request, const void *reply)
{
    struct call *c = request->state;
    struct json json = {.compact = true};
    (void)reply;
    json_object_begin(&json, NULL);
    table_call_answer(c, &json);
}

/* ---- keys and indexes ---- */

static bool read_kind(struct call *c, const char *name, uint32_t *out)
{
    VALUE_FOR_EACH(definition, value_get(c->in, "AttributeDefinitions"))
    {
        if (value_is(definition, "AttributeName", name)) {
            *out = attribute_kind_of(value_bytes(definition, "AttributeType"));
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

static bool read_key(struct call *c, const struct value *in, Weir__TableKey **out)
{
    const struct value *schema = value_get(in, "KeySchema");
    Weir__TableKey *key = gateway_take(c->r, sizeof(*key));
    if (key == NULL) {
        return false;
    }
    weir__table_key__init(key);
    VALUE_FOR_EACH(element, schema)
    {
        bool is_hash = value_is(element, "KeyType", "HASH");
        char **name = is_hash ? &key->hash : &key->range;
        if (!read_text(c, element, "AttributeName", name) ||
            !read_kind(c, *name, is_hash ? &key->hash_kind : &key->range_kind)) {
            return false;
        }
    }
    if (key->hash[0] == '\0' || strcmp(key->hash, key->range) == 0 ||
        value_count(schema) != 1U + (key->range[0] != '\0')) {
        table_call_refuse(c, VALIDATION, "Invalid KeySchema: a HASH key, and perhaps a RANGE key");
        return false;
    }
    *out = key;
    return true;
}

static void read_units(const struct value *in, uint64_t *out_read, uint64_t *out_write)
{
    const struct value *units = value_get(in, "ProvisionedThroughput");
    *out_read = (uint64_t)value_int(units, "ReadCapacityUnits", 0);
    *out_write = (uint64_t)value_int(units, "WriteCapacityUnits", 0);
}

static bool read_projection(struct call *c, const struct value *in, Weir__TableIndex *out)
{
    const struct value *projection = value_get(in, "Projection");
    out->projection = value_is(projection, "ProjectionType", "KEYS_ONLY")
                          ? WEIR__TABLE_INDEX__PROJECTION__KEYS_ONLY
                      : value_is(projection, "ProjectionType", "INCLUDE")
                          ? WEIR__TABLE_INDEX__PROJECTION__INCLUDE
                          : WEIR__TABLE_INDEX__PROJECTION__ALL;
    return read_texts(c, value_get(projection, "NonKeyAttributes"), &out->attributes,
                      &out->n_attributes);
}

static bool read_index(struct call *c, const struct value *in, Weir__TableInfo *table)
{
    if (table->n_indexes == INDEXES_MAX) {
        table_call_refuse(c, VALIDATION, "A table of this cluster has at most %d indexes",
                          INDEXES_MAX);
        return false;
    }
    Weir__TableIndex *index = arena_take(&c->r->arena, sizeof(*index));
    if (table->indexes == NULL) {
        table->indexes = arena_take(&c->r->arena, INDEXES_MAX * sizeof(*table->indexes));
    }
    if (index == NULL || table->indexes == NULL) {
        call_fail(c, STATUS_NO_MEMORY, "The broker is out of memory.");
        return false;
    }
    weir__table_index__init(index);
    table->indexes[table->n_indexes++] = index;
    read_units(in, &index->read_units, &index->write_units);
    return read_text(c, in, "IndexName", &index->name) && read_key(c, in, &index->key) &&
           read_projection(c, in, index);
}

/* ---- settings ---- */

static bool read_tags(struct call *c, Weir__TableInfo *table)
{
    const struct value *list = value_get(c->in, "Tags");
    Weir__Tag *tag = arena_take(&c->r->arena, (value_count(list) + 1) * sizeof(*tag));
    table->tags = arena_take(&c->r->arena, (value_count(list) + 1) * sizeof(*table->tags));
    if (tag == NULL || table->tags == NULL) {
        call_fail(c, STATUS_NO_MEMORY, "The broker is out of memory.");
        return false;
    }
    VALUE_FOR_EACH(item, list)
    {
        weir__tag__init(tag);
        if (!read_text(c, item, "Key", &tag->key) || !read_text(c, item, "Value", &tag->value)) {
            return false;
        }
        table->tags[table->n_tags++] = tag++;
    }
    return true;
}

/* Billing and protection, where they are given. */
static void read_settings(const struct call *c, struct managing *m)
{
    read_units(c->in, &m->table.read_units, &m->table.write_units);
    m->table.on_demand = value_is(c->in, "BillingMode", "PAY_PER_REQUEST");
    m->table.is_protected = value_bool(c->in, "DeletionProtectionEnabled", false);
    if (value_bytes(c->in, "BillingMode").size > 0 || m->table.read_units > 0) {
        m->message.settings |= WEIR__TABLE_CONTROL__SETTING__BILLING;
    }
    if (value_has(c->in, "DeletionProtectionEnabled")) {
        m->message.settings |= WEIR__TABLE_CONTROL__SETTING__PROTECTION;
    }
}

/* ---- operations ---- */

static bool has_refused_members(struct call *c)
{
    static const char *const members[] = {"LocalSecondaryIndexes", "StreamSpecification",
                                          "ReplicaUpdates",        "ImportSourceSpecification",
                                          "SSESpecification",      "ResourcePolicy",
                                          "OnDemandThroughput",    "GlobalTableWitnessUpdates",
                                          "GlobalTableSourceArn",  "VectorIndexes",
                                          "VectorIndexUpdates"};
    if (value_bytes(c->in, "TableClass").size > 0 && !value_is(c->in, "TableClass", "STANDARD")) {
        table_call_refuse(c, VALIDATION, "Tables of this cluster have the TableClass STANDARD");
        return true;
    }
    for (size_t i = 0; i < sizeof(members) / sizeof(*members); i++) {
        struct bytes json = value_bytes(c->in, members[i]);
        bool is_off = json.size > 2 && json.data[0] == '{' &&
                      memmem(json.data, json.size, "false", 5) != NULL &&
                      memmem(json.data, json.size, "KMS", 3) == NULL;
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
    struct managing *m = managing_new(c, WEIR__TABLE_CONTROL__ACTION__CREATE);
    if (m == NULL || !read_table(c, c->in, "TableName", &m->table.name) || has_refused_members(c) ||
        !read_key(c, c->in, &m->table.key) || !read_tags(c, &m->table)) {
        return;
    }
    read_settings(c, m);
    VALUE_FOR_EACH(index, value_get(c->in, "GlobalSecondaryIndexes"))
    {
        if (!read_index(c, index, &m->table)) {
            return;
        }
    }
    char id[REQUEST_ID_BYTES];
    request_id_make(id);
    m->table.id = call_text(c, bytes_of_string(id));
    gateway_ask_controller(c->r, RPC_TABLE_CONTROL, &m->message.base, changed);
}

static bool read_index_units(struct call *c, const struct value *update, struct managing *m)
{
    if (!value_has(update, "ProvisionedThroughput")) {
        return true;
    }
    if (m->message.n_index_units == INDEXES_MAX) {
        table_call_refuse(c, VALIDATION, "A table of this cluster has at most %d indexes",
                          INDEXES_MAX);
        return false;
    }
    Weir__TableIndex *index = &m->units[m->message.n_index_units];
    weir__table_index__init(index);
    m->message.index_units = m->unit_pointers;
    m->unit_pointers[m->message.n_index_units++] = index;
    read_units(update, &index->read_units, &index->write_units);
    return read_text(c, update, "IndexName", &index->name);
}

static bool read_index_update(struct call *c, const struct value *update, struct managing *m)
{
    bool creates = value_has(update, "Create");
    if (!creates && !value_has(update, "Delete")) {
        return read_index_units(c, value_get(update, "Update"), m);
    }
    if (m->message.action != WEIR__TABLE_CONTROL__ACTION__SETTINGS || value_count(update) > 1) {
        call_fail(c, STATUS_LIMIT,
                  "Subscriber limit exceeded: Only 1 online index can be created or deleted "
                  "simultaneously per table");
        return false;
    }
    if (creates) {
        m->message.action = WEIR__TABLE_CONTROL__ACTION__ADD_INDEX;
        return read_index(c, value_get(update, "Create"), &m->table);
    }
    m->message.action = WEIR__TABLE_CONTROL__ACTION__DROP_INDEX;
    m->message.names = &m->dropped_index;
    m->message.n_names = 1;
    return read_text(c, value_get(update, "Delete"), "IndexName", &m->dropped_index);
}

void run_update_table(struct call *c)
{
    struct managing *m = managing_new(c, WEIR__TABLE_CONTROL__ACTION__SETTINGS);
    if (m == NULL || !read_table(c, c->in, "TableName", &m->table.name) || has_refused_members(c)) {
        return;
    }
    VALUE_FOR_EACH(update, value_get(c->in, "GlobalSecondaryIndexUpdates"))
    {
        if (!read_index_update(c, update, m)) {
            return;
        }
    }
    read_settings(c, m);
    m->message.with_settings = m->message.action != WEIR__TABLE_CONTROL__ACTION__SETTINGS &&
                               (m->message.settings != 0 || m->message.n_index_units > 0);
    gateway_ask_controller(c->r, RPC_TABLE_CONTROL, &m->message.base, changed);
}

static void on_time_to_live_reply(struct gateway_request *request, const void *reply)
{
    struct call *c = request->state;
    const struct managing *m = c->state;
    struct json json = {.compact = true};
    (void)reply;
    json_object_begin(&json, NULL);
    json_object_begin(&json, "TimeToLiveSpecification");
    json_bool(&json, "Enabled", m->ttl.enabled);
    json_string(&json, "AttributeName", m->ttl.attribute);
    json_object_end(&json);
    table_call_answer(c, &json);
}

void run_update_time_to_live(struct call *c)
{
    const struct value *wanted = value_get(c->in, "TimeToLiveSpecification");
    struct managing *m = managing_new(c, WEIR__TABLE_CONTROL__ACTION__SETTINGS);
    if (m == NULL || !read_table(c, c->in, "TableName", &m->table.name)) {
        return;
    }
    weir__time_to_live__init(&m->ttl);
    m->ttl.enabled = value_bool(wanted, "Enabled", false);
    m->message.ttl = &m->ttl;
    if (read_text(c, wanted, "AttributeName", &m->ttl.attribute)) {
        gateway_ask_controller(c->r, RPC_TABLE_CONTROL, &m->message.base, on_time_to_live_reply);
    }
}

void run_delete_table(struct call *c)
{
    struct managing *m = managing_new(c, WEIR__TABLE_CONTROL__ACTION__DELETE);
    if (m != NULL && read_table(c, c->in, "TableName", &m->table.name)) {
        m->status = "DELETING";
        gateway_ask_controller(c->r, RPC_TABLE_CONTROL, &m->message.base, changed);
    }
}

void run_tag_resource(struct call *c)
{
    struct managing *m = managing_new(c, WEIR__TABLE_CONTROL__ACTION__TAG);
    if (m != NULL && read_table(c, c->in, "ResourceArn", &m->table.name) &&
        read_tags(c, &m->table)) {
        gateway_ask_controller(c->r, RPC_TABLE_CONTROL, &m->message.base, done);
    }
}

void run_untag_resource(struct call *c)
{
    struct managing *m = managing_new(c, WEIR__TABLE_CONTROL__ACTION__UNTAG);
    if (m != NULL && read_table(c, c->in, "ResourceArn", &m->table.name) &&
        read_texts(c, value_get(c->in, "TagKeys"), &m->message.names, &m->message.n_names)) {
        gateway_ask_controller(c->r, RPC_TABLE_CONTROL, &m->message.base, done);
    }
}

/* ---- reading them ---- */

static void described(struct gateway_request *request, const void *reply)
{
    struct call *c = request->state;
    const Weir__TableItems *items = reply;
    struct json json = {.compact = true};
    if (items->table != NULL && items->table->table != NULL) {
        const Weir__TableInfo *info = items->table->table;
        json_object_begin(&json, NULL);
        if (strcmp(c->operation->name, "DescribeTable") == 0) {
            describe_table(c, &json, "Table", items->table, "ACTIVE");
        } else if (strcmp(c->operation->name, "DescribeTimeToLive") == 0) {
            json_object_begin(&json, "TimeToLiveDescription");
            bool is_enabled = info->ttl_attribute[0] != '\0';
            json_string(&json, "TimeToLiveStatus", is_enabled ? "ENABLED" : "DISABLED");
            if (is_enabled) {
                json_string(&json, "AttributeName", info->ttl_attribute);
            }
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
    } else {
        call_fail(c, STATUS_INTERNAL, "The controllers' answer cannot be read.");
    }
}

static void describe(struct call *c, const char *member)
{
    struct managing *m = managing_new(c, WEIR__TABLE_CONTROL__ACTION__NONE);
    if (m != NULL && read_table(c, c->in, member, &m->read.describe)) {
        gateway_ask_controller(c->r, RPC_TABLE_READ, &m->read.base, described);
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

static void listed(struct gateway_request *request, const void *reply)
{
    struct call *c = request->state;
    const Weir__TableItems *items = reply;
    struct json json = {.compact = true};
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

void run_list_tables(struct call *c)
{
    struct managing *m = managing_new(c, WEIR__TABLE_CONTROL__ACTION__NONE);
    if (m != NULL &&
        gateway_authorize(c->r, ACCESS_OWN, gateway_resource(c->r, ARN_TABLE, "*", NULL)) &&
        read_text(c, c->in, "ExclusiveStartTableName", &m->read.list_after)) {
        int64_t limit = value_int(c->in, "Limit", 0);
        m->read.list = limit == 0 ? NAMES_MAX : (uint32_t)limit;
        gateway_ask_controller(c->r, RPC_TABLE_READ, &m->read.base, listed);
    }
}
