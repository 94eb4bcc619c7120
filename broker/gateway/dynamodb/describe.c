/* A table as DynamoDB's clients are told it. */
#include <stdio.h>

#include "broker/gateway/dynamodb/private.h"

const char *table_arn(struct call *c, const char *name)
{
    return gateway_arn(c->r, ARN_TABLE, name);
}

static void tell_key(struct json *json, const Weir__TableKey *key)
{
    const char *const names[] = {key->hash, key->range};
    json_array_begin(json, "KeySchema");
    for (int i = 0; i < 2 && names[i][0] != '\0'; i++) {
        json_object_begin(json, NULL);
        json_string(json, "AttributeName", names[i]);
        json_string(json, "KeyType", i == 0 ? "HASH" : "RANGE");
        json_object_end(json);
    }
    json_array_end(json);
}

static bool is_in(const char *const *names, size_t count, const char *name)
{
    bool found = name[0] == '\0';
    for (size_t i = 0; i < count && !found; i++) {
        found = strcmp(names[i], name) == 0;
    }
    return found;
}

/* Each attribute of any key once. */
static void tell_definitions(struct json *json, const Weir__TableInfo *info)
{
    const char *told[8];
    size_t count = 0;
    json_array_begin(json, "AttributeDefinitions");
    for (size_t i = 0; i <= info->n_indexes && count + 2 <= 8; i++) {
        const Weir__TableKey *key = i == 0 ? info->key : info->indexes[i - 1]->key;
        const char *const names[] = {key->hash, key->range};
        const uint32_t kinds[] = {key->hash_kind, key->range_kind};
        for (int k = 0; k < 2; k++) {
            if (!is_in(told, count, names[k])) {
                told[count++] = names[k];
                json_object_begin(json, NULL);
                json_string(json, "AttributeName", names[k]);
                json_string(json, "AttributeType",
                            attribute_kind_name((enum attribute_kind)kinds[k]));
                json_object_end(json);
            }
        }
    }
    json_array_end(json);
}

static void tell_units(struct json *json, uint64_t read_units, uint64_t write_units)
{
    json_object_begin(json, "ProvisionedThroughput");
    json_number(json, "NumberOfDecreasesToday", 0);
    json_number(json, "ReadCapacityUnits", read_units);
    json_number(json, "WriteCapacityUnits", write_units);
    json_object_end(json);
    json_object_begin(json, "WarmThroughput"); /* Terraform waits for it */
    json_string(json, "Status", "ACTIVE");
    json_object_end(json);
}

static void tell_index(struct call *c, struct json *json, const Weir__TableInfo *info,
                       const Weir__TableIndex *index, const Weir__TableDescription__Index *counts)
{
    static const char *const projections[] = {"ALL", "KEYS_ONLY", "INCLUDE"};
    char arn[640];
    (void)snprintf(arn, sizeof(arn), "%s/index/%s", table_arn(c, info->name), index->name);
    json_object_begin(json, NULL);
    json_string(json, "IndexName", index->name);
    tell_key(json, index->key);
    json_object_begin(json, "Projection");
    json_string(json, "ProjectionType", projections[index->projection % 3]);
    if (index->n_attributes > 0) {
        json_array_begin(json, "NonKeyAttributes");
        for (size_t i = 0; i < index->n_attributes; i++) {
            json_string(json, NULL, index->attributes[i]);
        }
        json_array_end(json);
    }
    json_object_end(json);
    json_string(json, "IndexStatus", "ACTIVE");
    tell_units(json, info->on_demand ? 0 : index->read_units,
               info->on_demand ? 0 : index->write_units);
    json_number(json, "IndexSizeBytes", counts == NULL ? 0 : counts->bytes);
    json_number(json, "ItemCount", counts == NULL ? 0 : counts->items);
    json_string(json, "IndexArn", arn);
    json_object_end(json);
}

static void tell_billing(struct json *json, const Weir__TableInfo *info, const char *created)
{
    tell_units(json, info->read_units, info->write_units);
    if (info->on_demand) {
        json_object_begin(json, "BillingModeSummary");
        json_string(json, "BillingMode", "PAY_PER_REQUEST");
        json_raw(json, "LastUpdateToPayPerRequestDateTime", bytes_of_string(created));
        json_object_end(json);
    }
}

void describe_table(struct call *c, struct json *json, const char *key,
                    const Weir__TableDescription *table, const char *status)
{
    const Weir__TableInfo *info = table->table;
    char created[32];
    (void)snprintf(created, sizeof(created), "%llu.%03u",
                   (unsigned long long)(info->created_ms / 1000),
                   (unsigned)(info->created_ms % 1000));
    json_object_begin(json, key);
    tell_definitions(json, info);
    json_string(json, "TableName", info->name);
    tell_key(json, info->key);
    json_string(json, "TableStatus", status);
    json_raw(json, "CreationDateTime", bytes_of_string(created));
    tell_billing(json, info, created);
    json_number(json, "TableSizeBytes", table->bytes);
    json_number(json, "ItemCount", table->items);
    json_string(json, "TableArn", table_arn(c, info->name));
    json_string(json, "TableId", info->id);
    if (info->n_indexes > 0) {
        json_array_begin(json, "GlobalSecondaryIndexes");
        for (size_t i = 0; i < info->n_indexes; i++) {
            tell_index(c, json, info, info->indexes[i],
                       i < table->n_indexes ? table->indexes[i] : NULL);
        }
        json_array_end(json);
    }
    json_bool(json, "DeletionProtectionEnabled", info->is_protected);
    json_object_end(json);
}
