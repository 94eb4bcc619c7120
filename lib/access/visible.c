/* Which streams, applications and tables a caller is shown: those on which it is allowed an action. */
#include <string.h>

#include "lib/access/lists.h"
#include "lib/access/private.h"

static bool reveals_stream(enum access_rule rule)
{
    return (access_kind(rule) == ARN_STREAM || access_kind(rule) == ARN_CONSUMER) &&
           rule != ACCESS_kinesis_CreateStream && rule != ACCESS_kinesis_ListStreams &&
           rule_is_of_kinesis(&access_rules[rule]);
}

bool access_shows_stream(const struct access_caller *caller, const char *name,
                         const Weir__StreamAttributes *stream)
{
    const struct access_resource resource = access_stream(name, stream);
    for (enum access_rule rule = ACCESS_NO_RULE; rule < ACCESS_RULES; rule++) {
        if (reveals_stream(rule) &&
            need_is_met(caller, access_rules[rule].needs, NULL, &resource)) {
            return true;
        }
    }
    return false;
}

static bool shows_detail(const struct access_caller *caller, enum detail_id detail,
                         const struct access_resource *resource)
{
    const struct need need = {access_details[detail].action, ACCESS_OWN, resource->kind,
                              NEED_SHARED | NEED_NOT_DENIED};
    return need_is_met(caller, &need, access_details[detail].operation, resource);
}

bool access_shows_tags(const struct access_caller *caller, const struct access_resource *resource)
{
    enum detail_id detail = resource->kind == ARN_STREAM ? DETAIL_STREAM_TAGS
                            : resource->kind == ARN_SQL  ? DETAIL_SQL_TAGS
                                                         : DETAIL_DELIVERY_TAGS;
    return shows_detail(caller, detail, resource);
}

bool access_shows_consumers(const struct access_caller *caller,
                            const struct access_resource *stream)
{
    return shows_detail(caller, DETAIL_CONSUMERS, stream);
}

bool access_shows_table(const struct access_caller *caller, const struct access_resource *table)
{
    return access_probe(caller, ACCESS_dynamodb_DescribeTable, table) ||
           access_probe(caller, ACCESS_dynamodb_Scan, table) ||
           access_probe(caller, ACCESS_dynamodb_GetItem, table) ||
           access_probe(caller, ACCESS_dynamodb_PutItem, table);
}

/* An application of KCL is its lease table. */
bool access_shows_application(const struct access_caller *caller,
                              const struct access_resource *application)
{
    struct access_resource table = *application;
    table.kind = ARN_TABLE;
    if (application->is_lease_table) {
        table.tags = application->owner_tags;
        table.tag_count = application->owner_tag_count;
    }
    return access_probe(caller, ACCESS_weir_DescribeApplication, application) ||
           access_probe(caller, ACCESS_weir_ConsumeApplication, application) ||
           access_shows_table(caller, &table);
}

bool access_shows_team(const struct access_caller *caller, const char *name)
{
    const struct need all = {access_action(ACCESS_weir_DescribeCluster), ACCESS_OWN, ARN_CLUSTER,
                             0};
    return need_is_met(caller, &all, NULL, &access_cluster) ||
           access_probe(caller, ACCESS_weir_DescribeTeam,
                        &(struct access_resource){.kind = ARN_TEAM, .name = name});
}

bool access_lists_all(const struct access_caller *caller, enum access_rule rule)
{
    const struct need own = access_rules[rule].needs[0]; /* no other action meets a copy */
    const struct access_resource all = {.kind = own.kind, .name = "*"};
    return need_is_met(caller, &own, NULL, own.kind == ARN_CLUSTER ? &access_cluster : &all);
}

bool access_lists_one(const struct access_caller *caller, struct access_resource resource)
{
    return access_probe(caller,
                        resource.kind == ARN_TOPIC   ? ACCESS_sns_GetTopicAttributes
                        : resource.kind == ARN_QUEUE ? ACCESS_sqs_GetQueueAttributes
                                                     : ACCESS_kinesis_DescribeQueue,
                        &resource);
}

bool access_shows_label(const struct access_caller *caller, const char *label, const char *value,
                        const Weir__StreamAttributes *stream)
{
    if (strcmp(label, "team") == 0) {
        return access_shows_team(caller, value);
    }
    if (strcmp(label, "stream") == 0) {
        return access_shows_stream(caller, value, stream);
    }
    if (strcmp(label, "application") == 0 || strcmp(label, "namespace") == 0) {
        return access_shows_application(
            caller, &(struct access_resource){.kind = ARN_APPLICATION, .name = value});
    }
    return strcmp(label, "table") != 0 ||
           access_shows_table(caller, &(struct access_resource){.kind = ARN_TABLE, .name = value});
}
