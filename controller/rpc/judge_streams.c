/* The rules of changes to streams and their archive. */
#include <stdio.h>

#include "base/stream_name.h"
#include "controller/active/archive/archive.h"
#include "controller/rpc/judgment.h"
#include "lib/iam/rights/resource.h"
#include "lib/kafka_topic/settings.h"
#include "lib/setting/stream.h"
#include "lib/team/stream_limits.h"
#include "lib/team/team.h"
#include "proto/schema/command_version.h"

bool judge_create_stream(struct judgment *j, const Weir__CreateStream *in)
{
    j->caller.by.request_tags = in->tags;
    j->caller.by.request_tag_count = in->n_tags;
    return judge_rule(j, ACCESS_kinesis_CreateStream, rights_stream(j->c, in->name));
}

static enum access_rule retention_rule(const struct judgment *j, const char *stream, uint32_t hours)
{
    const struct stream_setting *setting = stream_setting_of(WEIR__STREAM_CONTROL__KIND_RETENTION);
    struct db_stream row;
    return db_stream_find(j->c->db, stream, &row) && hours < row.retention_hours
               ? setting->needs_to_lower
               : setting->needs;
}

bool judge_change_retention(struct judgment *j, const Weir__ChangeRetention *in)
{
    return judge_rule(j, retention_rule(j, in->name, in->retention_hours),
                      rights_stream(j->c, in->name));
}

bool judge_reshard(struct judgment *j, const Weir__Reshard *in)
{
    enum access_rule rule = in->kind_case == WEIR__RESHARD__KIND_SPLIT ? ACCESS_kinesis_SplitShard
                            : in->kind_case == WEIR__RESHARD__KIND_MERGE
                                ? ACCESS_kinesis_MergeShards
                                : ACCESS_kinesis_UpdateShardCount;
    return judge_rule(j, rule, rights_stream(j->c, in->name));
}

/* ---- STREAM_CONTROL ---- */

static struct access_resource consumer_of(struct access_resource stream, const char *name)
{
    struct access_resource consumer = stream;
    consumer.kind = ARN_CONSUMER;
    consumer.part = name;
    for (size_t i = 0; stream.stream != NULL && i < stream.stream->n_consumers; i++) {
        if (strcmp(stream.stream->consumers[i]->name, name) == 0) {
            consumer.consumer = stream.stream->consumers[i];
        }
    }
    return consumer;
}

static bool allows_tags(struct judgment *j, const Weir__StreamControl__Tags *in,
                        struct access_resource stream)
{
    bool is_own = in->consumer[0] == '\0';
    const struct tag_change change = {
        .tag = is_own ? ACCESS_kinesis_AddTagsToStream : ACCESS_kinesis_TagResource,
        .untag = is_own ? ACCESS_kinesis_RemoveTagsFromStream : ACCESS_kinesis_UntagResource,
        .set = in->set,
        .set_count = in->n_set,
        .removed = in->remove,
        .removed_count = in->n_remove};
    return judge_tags(j, change, is_own ? stream : consumer_of(stream, in->consumer));
}

static bool allows_policy(struct judgment *j, const Weir__StreamControl__Policy *in,
                          struct access_resource stream)
{
    return judge_rule(j,
                      in->policy[0] != '\0' ? ACCESS_kinesis_PutResourcePolicy
                                            : ACCESS_kinesis_DeleteResourcePolicy,
                      in->consumer[0] == '\0' ? stream : consumer_of(stream, in->consumer));
}

static bool allows_row(struct judgment *j, const Weir__StreamControl *in,
                       struct access_resource stream)
{
    const struct stream_setting *setting = stream_setting_of(in->kind_case);
    if (setting == NULL) {
        return judge_reject(j, STATUS_INVALID,
                            "the controllers do not know this change of a stream");
    }
    bool raises = true, lowers = false;
    if (in->kind_case == WEIR__STREAM_CONTROL__KIND_MONITORING) {
        raises = in->monitoring->enable != 0;
        lowers = !raises || in->monitoring->disable != 0;
    } else if (in->kind_case == WEIR__STREAM_CONTROL__KIND_ENCRYPTION) {
        raises = in->encryption->encrypt;
        lowers = !raises;
    } else if (setting->needs_to_lower != ACCESS_NO_RULE) {
        uint64_t wanted = stream_setting_sent(setting, in);
        uint64_t now = stream.stream == NULL ? 0 : stream_setting_value(setting, 0, stream.stream);
        lowers = wanted != 0 && (now == 0 || wanted <= now);
        raises = !lowers;
    }
    return (!raises || judge_rule(j, setting->needs, stream)) &&
           (!lowers || judge_rule(j, setting->needs_to_lower, stream));
}

static bool allows_kafka(struct judgment *j, const Weir__KafkaChange *in,
                         struct access_resource stream)
{
    const struct db_stream *row = watch_stream_find(j->c->watch, stream.name);
    unsigned needs = row == NULL || stream.stream == NULL
                         ? KAFKA_NEEDS_MODE
                         : kafka_change_needs(stream.stream, row->retention_hours, in);
    return ((needs & KAFKA_NEEDS_MODE) == 0 ||
            judge_rule(j, ACCESS_kinesis_UpdateStreamMode, stream)) &&
           ((needs & KAFKA_NEEDS_RECORD_SIZE) == 0 ||
            judge_rule(j, ACCESS_kinesis_UpdateMaxRecordSize, stream)) &&
           ((needs & KAFKA_NEEDS_LONGER) == 0 ||
            judge_rule(j, ACCESS_kinesis_IncreaseStreamRetentionPeriod, stream)) &&
           ((needs & KAFKA_NEEDS_SHORTER) == 0 ||
            judge_rule(j, ACCESS_kinesis_DecreaseStreamRetentionPeriod, stream));
}

/* Why only an operator may make this change. False: whoever manages the stream may. */
static bool limits_need_operator(const struct judgment *j, const Weir__StreamLimits *in,
                                 struct access_resource stream, char why[RIGHTS_TEXT_BYTES])
{
    if (stream.stream == NULL) {
        return false;
    }
    const Weir__Team *team =
        team_of_stream(watch_settings(j->c->watch), stream.name, stream.stream);
    if (team != NULL && team_has_quota(team)) {
        (void)snprintf(why, RIGHTS_TEXT_BYTES, "The stream belongs to team %s, which has a quota.",
                       team->name);
        return true;
    }
    const char *limit = stream_limits_reserved(stream.stream, in);
    if (limit != NULL) {
        (void)snprintf(why, RIGHTS_TEXT_BYTES,
                       "The limit %s was set by an operator, or before the upgrade to 1.3 was "
                       "finished. An operator releases it by setting it to 'cluster'.",
                       limit);
    }
    return limit != NULL;
}

static bool allows_limiting(struct judgment *j, const Weir__StreamLimits *in,
                            struct access_resource stream)
{
    char why[RIGHTS_TEXT_BYTES];
    if (rights_probe(j->c, j->call, ACCESS_weir_LimitStream, access_cluster)) {
        return judge_rule(j, ACCESS_weir_LimitStream, access_cluster) &&
               judge_resource(j, ACCESS_AFFECTED, stream);
    }
    return judge_rule(j, stream_setting_of(WEIR__STREAM_CONTROL__KIND_STREAM_LIMITS)->needs,
                      stream) &&
           (!limits_need_operator(j, in, stream, why) ||
            judge_also(j, ACCESS_weir_OperateCluster, access_cluster, why));
}

bool judge_stream_control(struct judgment *j, const Weir__StreamControl *in)
{
    const struct access_resource stream = rights_stream(j->c, in->name);
    switch ((unsigned)in->kind_case) {
    case WEIR__STREAM_CONTROL__KIND_RETENTION:
        return judge_rule(j, retention_rule(j, in->name, in->retention->hours), stream);
    case WEIR__STREAM_CONTROL__KIND_TAGS:
        return allows_tags(j, in->tags, stream);
    case WEIR__STREAM_CONTROL__KIND_POLICY:
        return allows_policy(j, in->policy, stream);
    case WEIR__STREAM_CONTROL__KIND_REGISTER_CONSUMER:
        j->caller.by.request_tags = in->register_consumer->tags;
        j->caller.by.request_tag_count = in->register_consumer->n_tags;
        return judge_rule(j, ACCESS_kinesis_RegisterStreamConsumer, stream);
    case WEIR__STREAM_CONTROL__KIND_DEREGISTER_CONSUMER:
        return judge_rule(j, ACCESS_kinesis_DeregisterStreamConsumer,
                          consumer_of(stream, in->deregister_consumer->consumer));
    case WEIR__STREAM_CONTROL__KIND_DELETE_STREAM:
        return judge_rule(j, ACCESS_kinesis_DeleteStream, stream);
    case WEIR__STREAM_CONTROL__KIND_ACCOUNT:
        return judge_rule(j, ACCESS_kinesis_UpdateAccountSettings, access_cluster);
    case WEIR__STREAM_CONTROL__KIND_LIMITS:
        return judge_rule(j, ACCESS_weir_OperateCluster, access_cluster);
    case WEIR__STREAM_CONTROL__KIND_STREAM_LIMITS:
        return allows_limiting(j, in->stream_limits, stream);
    case WEIR__STREAM_CONTROL__KIND_KAFKA:
        return allows_kafka(j, in->kafka, stream);
    default:
        return allows_row(j, in, stream);
    }
}

/* ---- the archive ---- */

/* No policy speaks of the cluster's own streams, so they are left to operators. */
static bool allows_affecting(struct judgment *j, const char *stream)
{
    return stream_is_hidden(stream) || rights_stream_is_reserved(stream)
               ? judge_no_more(j, ACCESS_AFFECTED)
               : judge_resource(j, ACCESS_AFFECTED, rights_stream(j->c, stream));
}

static bool allows_affecting_all(struct judgment *j)
{
    size_t count = 0;
    const struct db_stream *const *streams = watch_streams(j->c->watch, &count);
    for (size_t i = 0; i < count; i++) {
        const Weir__StreamAttributes *attributes = watch_attributes(j->c->watch, streams[i]->id);
        if (attributes != NULL && attributes->archive_local_s != 0 &&
            !allows_affecting(j, streams[i]->name)) {
            return false;
        }
    }
    return judge_no_more(j, ACCESS_AFFECTED);
}

static bool allows_setting(struct judgment *j, const Weir__ArchiveSettings *in)
{
    const Weir__ArchiveSettings *named =
        in != NULL && in->target[0] != '\0' ? in : watch_settings(j->c->watch)->archive;
    const struct access_resource target = {.kind = ARN_TARGET,
                                           .name = named == NULL ? "" : named->target};
    return judge_rule(j, ACCESS_weir_SetArchive, access_cluster) &&
           judge_resource(j, ACCESS_TARGET, target) &&
           (in == NULL || in->recovery_key[0] == '\0' ||
            judge_reject(
                j, STATUS_DENIED,
                "only an administrator's certificate may set a recovery key: its holder gets the cluster key"));
}

/* The name "*" stands for the streams that do not exist yet. */
static bool allows_coverage(struct judgment *j, const Weir__ArchiveControl *in)
{
    if (in->ends_all) {
        return judge_rule(j,
                          in->accept_loss ? ACCESS_weir_DeleteArchivedRecords
                                          : ACCESS_weir_ReduceArchive,
                          access_cluster) &&
               allows_affecting_all(j);
    }
    const Weir__ClusterSettings *settings = watch_settings(j->c->watch);
    bool is_default = settings->archive == NULL && settings->command_version >= COMMAND_VERSION_9;
    if (in->settings == NULL || !(in->settings->covers_all || is_default)) {
        return true;
    }
    bool is_allowed = judge_rule(j,
                                 in->settings->allows_clear ? ACCESS_weir_ArchiveStreamInClear
                                                            : ACCESS_weir_ArchiveStream,
                                 access_cluster) &&
                      allows_affecting(j, "*");
    size_t count = 0;
    const struct db_stream *const *streams = watch_streams(j->c->watch, &count);
    for (size_t i = 0; is_allowed && i < count; i++) {
        is_allowed = allows_affecting(j, streams[i]->name);
    }
    return is_allowed;
}

static bool allows_on_stream(struct judgment *j, enum access_rule rule, const char *stream)
{
    return judge_rule(j, rule, access_cluster) && allows_affecting(j, stream);
}

bool judge_archive_control(struct judgment *j, const Weir__ArchiveControl *in)
{
    switch (in->action) {
    case WEIR__ARCHIVE_CONTROL__ACTION__SET:
        return allows_setting(j, in->settings) && allows_coverage(j, in);
    case WEIR__ARCHIVE_CONTROL__ACTION__STREAM_ON:
        return allows_on_stream(
            j, in->allow_clear ? ACCESS_weir_ArchiveStreamInClear : ACCESS_weir_ArchiveStream,
            in->stream);
    case WEIR__ARCHIVE_CONTROL__ACTION__STREAM_OFF:
        return allows_on_stream(
            j, in->accept_loss ? ACCESS_weir_DeleteArchivedRecords : ACCESS_weir_ReduceArchive,
            in->stream);
    case WEIR__ARCHIVE_CONTROL__ACTION__UNDO:
        if (in->recovery != NULL && in->recovery->new_name[0] != '\0') {
            return judge_reject(
                j, STATUS_DENIED,
                "only an administrator's certificate may rename a stream or queue: policies would no longer cover its data");
        }
        return archive_undo_find_queue(j->c, in, j->arena) != NULL
                   ? judge_rule(j, ACCESS_weir_OperateCluster, access_cluster)
                   : allows_on_stream(j, ACCESS_weir_ArchiveStream, in->stream);
    case WEIR__ARCHIVE_CONTROL__ACTION__RECOVER_SHARD:
        return judge_reject(j, STATUS_DENIED,
                            "forcing a recovery takes a certificate of the role admin");
    case WEIR__ARCHIVE_CONTROL__ACTION__SKIP_BEFORE:
        return allows_on_stream(j, ACCESS_weir_DeleteArchivedRecords, in->stream);
    case WEIR__ARCHIVE_CONTROL__ACTION__SKIP:
    case WEIR__ARCHIVE_CONTROL__ACTION__COUNT_SKIP:
        return allows_on_stream(j, ACCESS_weir_ReduceArchive, in->stream);
    case WEIR__ARCHIVE_CONTROL__ACTION__REINITIALIZE:
        return judge_rule(j, ACCESS_weir_ReduceArchive, access_cluster) && allows_affecting_all(j);
    case WEIR__ARCHIVE_CONTROL__ACTION__LIST_UNDOS:
    case WEIR__ARCHIVE_CONTROL__ACTION__UNSET:
    case WEIR__ARCHIVE_CONTROL__ACTION__ADOPT:
    case WEIR__ARCHIVE_CONTROL__ACTION__ALLOW_FEWER_ZONES:
        return judge_rule(j, ACCESS_weir_OperateCluster, access_cluster);
    case WEIR__ARCHIVE_CONTROL__ACTION__NONE:
    case _WEIR__ARCHIVE_CONTROL__ACTION_IS_INT_SIZE:
        break;
    }
    return judge_reject(j, STATUS_UNSUPPORTED,
                        "the controllers do not know this change of the archive");
}
