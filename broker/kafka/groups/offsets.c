/* OffsetCommit, OffsetFetch and OffsetDelete. Each builds its response first, with the errors that are known here.
 * The controller is asked about the other partitions, and answers for them in the same order. */
#include "broker/kafka/groups/private.h"
#include "proto/route/kafka.h"

static Weir__KafkaGroupControl offsets_call(struct kafka_request *r,
                                            Weir__KafkaGroupControl__Action action,
                                            const char *group, size_t topics_max)
{
    Weir__KafkaGroupControl call = WEIR__KAFKA_GROUP_CONTROL__INIT;
    call.action = action;
    call.group = field_of_text(group);
    call.topics = new_messages(&r->arena, &weir__kafka_offsets__descriptor, topics_max);
    return call;
}

/* The call's next topic, with room for so many partitions. NULL: the arena has failed. */
static Weir__KafkaOffsets *add_topic(struct kafka_request *r, Weir__KafkaGroupControl *call,
                                     const char *name, size_t partitions_max)
{
    Weir__KafkaOffsets__Partition **partitions =
        new_messages(&r->arena, &weir__kafka_offsets__partition__descriptor, partitions_max);
    if (call->topics == NULL || partitions == NULL) {
        return NULL;
    }
    Weir__KafkaOffsets *topic = call->topics[call->n_topics++];
    topic->stream = field_of_text(name);
    topic->partitions = partitions;
    return topic;
}

/* ---- OffsetCommit ---- */

static void on_commit(struct kafka_request *r, void *context, enum kafka_error error,
                      const Weir__KafkaGroupReply *reply)
{
    (void)context;
    struct kafka_offset_commit_response *out = &r->out.offset_commit;
    int whole = reply != NULL                      ? (int)reply->error
                : error == KAFKA_MESSAGE_TOO_LARGE ? KAFKA_INVALID_COMMIT_OFFSET_SIZE
                                                   : error;
    size_t next = 0;
    for (uint32_t t = 0; t < out->topics.count; t++) {
        for (uint32_t p = 0; p < out->topics.at[t].partitions.count; p++) {
            int16_t *code = &out->topics.at[t].partitions.at[p].error_code;
            if (*code == KAFKA_NONE) {
                *code = (int16_t)(whole != KAFKA_NONE ? whole
                                  : reply != NULL && next < reply->n_errors
                                      ? (int)reply->errors[next++]
                                      : KAFKA_UNKNOWN_SERVER_ERROR);
            }
        }
    }
    kafka_respond(r);
}

static void prepare_commit(struct kafka_request *r, Weir__KafkaGroupControl *call,
                           const struct kafka_offset_commit_topic *in,
                           struct kafka_offset_commit_topic_result *out, enum kafka_error error)
{
    const struct route_stream *stream = NULL;
    if (error == KAFKA_NONE) {
        error =
            kafka_authorize_topic(r, ACCESS_kafka_UseOffsets, bytes_of_string(in->name), &stream);
    }
    Weir__KafkaOffsets *topic =
        stream == NULL ? NULL : add_topic(r, call, in->name, in->partitions.count);
    if (topic != NULL) {
        topic->topic_id = route_topic(stream)->id;
    }
    out->name = in->name;
    KAFKA_LIST(&r->arena, out->partitions, offset_commit_partition_result, in->partitions.count);
    for (uint32_t i = 0; i < out->partitions.count; i++) {
        const struct kafka_offset_commit_partition *given = &in->partitions.at[i];
        bool is_long = given->committed_metadata.size > KAFKA_OFFSET_METADATA_MAX;
        out->partitions.at[i].partition_index = given->partition_index;
        out->partitions.at[i].error_code =
            (int16_t)(error == KAFKA_NONE && is_long ? KAFKA_OFFSET_METADATA_TOO_LARGE : error);
        if (topic != NULL && !is_long) {
            Weir__KafkaOffsets__Partition *partition = topic->partitions[topic->n_partitions++];
            partition->index = given->partition_index;
            partition->offset = given->committed_offset;
            partition->leader_epoch = given->committed_leader_epoch;
            partition->metadata = field_of_bytes(given->committed_metadata);
        }
    }
}

void serve_offset_commit(struct kafka_request *r)
{
    const struct kafka_offset_commit_request *in = &r->in.offset_commit;
    struct kafka_offset_commit_response *out = &r->out.offset_commit;
    enum kafka_error error = admit_group(r, ACCESS_kafka_AlterGroup, in->group_id);
    Weir__KafkaGroupControl call =
        offsets_call(r, GROUP_ACTION(SET_OFFSETS), in->group_id, in->topics.count);
    call.generation = in->generation_id_or_member_epoch;
    call.member = field_of_text(in->member_id);
    call.instance = field_of_text(in->group_instance_id);
    call.login_version = r->connection->login_version;
    call.user = field_of_text(kafka_principal(r));
    KAFKA_LIST(&r->arena, out->topics, offset_commit_topic_result, in->topics.count);
    for (uint32_t i = 0; i < out->topics.count; i++) {
        prepare_commit(r, &call, &in->topics.at[i], &out->topics.at[i], error);
    }
    if (kafka_partitions_in(call.topics, call.n_topics) == 0) {
        kafka_respond(r);
        return;
    }
    if (call.generation < 0) {
        kafka_note_outside_commit(r, in->group_id);
    }
    relay_control(r, &call, on_commit, NULL);
}

/* ---- OffsetFetch ---- */

static enum access_rule rule_of_fetch(struct kafka_request *r, const char *topic)
{
    return kafka_rule_for_offsets(r, ACCESS_kafka_UseOffsets, bytes_of_string(topic));
}

static void show_offset(const Weir__KafkaOffsets__Partition *in,
                        struct kafka_offset_fetch_partition_result *out)
{
    out->partition_index = in->index;
    out->committed_offset = in->offset;
    out->committed_leader_epoch = in->leader_epoch;
    out->metadata = bytes_of_field(in->metadata);
}

/* A failure must not look like "nothing is committed": the consumer would start anew. Version 1 has
 * errors only in its partitions. */
static void fail_fetch(struct kafka_request *r, int error)
{
    struct kafka_offset_fetch_response *out = &r->out.offset_fetch;
    out->error_code = (int16_t)error;
    out->topics.count = r->header.version == 1 ? out->topics.count : 0;
    for (uint32_t t = 0; t < out->topics.count; t++) {
        for (uint32_t p = 0; p < out->topics.at[t].partitions.count; p++) {
            out->topics.at[t].partitions.at[p].error_code = (int16_t)error;
        }
    }
    kafka_respond(r);
}

static void show_all_offsets(struct kafka_request *r, const Weir__KafkaGroupReply *reply)
{
    struct kafka_offset_fetch_response *out = &r->out.offset_fetch;
    KAFKA_LIST(&r->arena, out->topics, offset_fetch_topic_result, reply->n_topics);
    uint32_t room = out->topics.count;
    out->topics.count = 0;
    for (uint32_t t = 0; t < room; t++) {
        const Weir__KafkaOffsets *topic = reply->topics[t];
        const struct route_stream *stream =
            route_topic_by_name(r->kafka->broker->route, bytes_of_string(topic->stream));
        if (stream != NULL && kafka_probe_stream(r, rule_of_fetch(r, topic->stream), stream)) {
            struct kafka_offset_fetch_topic_result *shown = &out->topics.at[out->topics.count++];
            shown->name = topic->stream;
            KAFKA_LIST(&r->arena, shown->partitions, offset_fetch_partition_result,
                       topic->n_partitions);
            for (uint32_t p = 0; p < shown->partitions.count; p++) {
                show_offset(topic->partitions[p], &shown->partitions.at[p]);
            }
        }
    }
}

/* False: the reply does not fit the call. */
static bool show_wanted_offsets(struct kafka_request *r, const Weir__KafkaGroupReply *reply)
{
    const struct kafka_offset_fetch_response *out = &r->out.offset_fetch;
    size_t next = 0;
    for (uint32_t t = 0; t < out->topics.count; t++) {
        const struct kafka_offset_fetch_topic_result *shown = &out->topics.at[t];
        if (shown->partitions.count == 0 || shown->partitions.at[0].error_code != KAFKA_NONE) {
            continue;
        }
        if (next == reply->n_topics ||
            reply->topics[next]->n_partitions != shown->partitions.count) {
            return false;
        }
        for (uint32_t p = 0; p < shown->partitions.count; p++) {
            show_offset(reply->topics[next]->partitions[p], &shown->partitions.at[p]);
        }
        next++;
    }
    return true;
}

static void on_offsets(struct kafka_request *r, void *context, enum kafka_error error,
                       const Weir__KafkaGroupReply *reply)
{
    (void)context;
    if (reply == NULL || reply->error != GROUP_ERROR(NONE)) {
        fail_fetch(r, reply == NULL ? (int)error : (int)reply->error);
    } else if (r->in.offset_fetch.topics.is_null) {
        show_all_offsets(r, reply);
        kafka_respond(r);
    } else if (show_wanted_offsets(r, reply)) {
        kafka_respond(r);
    } else {
        fail_fetch(r, KAFKA_UNKNOWN_SERVER_ERROR);
    }
}

/* The controller looks the name up: this broker may not know a new topic yet. */
static void prepare_fetch(struct kafka_request *r, Weir__KafkaGroupControl *call,
                          const struct kafka_offset_fetch_topic *in,
                          struct kafka_offset_fetch_topic_result *out, enum kafka_error error)
{
    uint32_t count = in->partition_indexes.count;
    if (error == KAFKA_NONE) {
        error = kafka_authorize_name(r, rule_of_fetch(r, in->name), bytes_of_string(in->name));
    }
    Weir__KafkaOffsets *topic =
        error != KAFKA_NONE || count == 0 ? NULL : add_topic(r, call, in->name, count);
    out->name = in->name;
    KAFKA_LIST(&r->arena, out->partitions, offset_fetch_partition_result, count);
    for (uint32_t i = 0; i < out->partitions.count; i++) {
        out->partitions.at[i].partition_index = in->partition_indexes.at[i];
        out->partitions.at[i].committed_offset = -1;
        out->partitions.at[i].metadata = bytes_of("", 0);
        out->partitions.at[i].error_code = (int16_t)error;
        if (topic != NULL) {
            topic->partitions[topic->n_partitions++]->index = in->partition_indexes.at[i];
        }
    }
}

void serve_offset_fetch(struct kafka_request *r)
{
    const struct kafka_offset_fetch_request *in = &r->in.offset_fetch;
    struct kafka_offset_fetch_response *out = &r->out.offset_fetch;
    enum kafka_error error = admit_group(r, ACCESS_kafka_DescribeGroup, in->group_id);
    Weir__KafkaGroupControl call =
        offsets_call(r, GROUP_ACTION(GET_OFFSETS), in->group_id, in->topics.count);
    KAFKA_LIST(&r->arena, out->topics, offset_fetch_topic_result, in->topics.count);
    for (uint32_t i = 0; i < out->topics.count; i++) {
        prepare_fetch(r, &call, &in->topics.at[i], &out->topics.at[i], error);
    }
    if (error != KAFKA_NONE) {
        fail_fetch(r, error);
    } else if (call.n_topics == 0 && !in->topics.is_null) {
        kafka_respond(r);
    } else {
        relay_control(r, &call, on_offsets, NULL);
    }
}

/* ---- OffsetDelete: one topic after another, since members may read some of them ---- */

static relay_control_done on_offsets_deleted;

static void fail_partitions(struct kafka_offset_commit_topic_result *out, int error)
{
    for (uint32_t p = 0; p < out->partitions.count; p++) {
        out->partitions.at[p].error_code = (int16_t)error;
    }
}

/* False: there is nothing to ask the controller. */
static bool delete_topic_offsets(struct kafka_request *r,
                                 const struct kafka_offset_delete_topic *in,
                                 struct kafka_offset_commit_topic_result *out)
{
    const struct route_stream *stream;
    enum kafka_error error =
        kafka_authorize_topic(r, ACCESS_kafka_UseOffsets, bytes_of_string(in->name), &stream);
    Weir__KafkaGroupControl call =
        offsets_call(r, GROUP_ACTION(REMOVE_OFFSETS), r->in.offset_delete.group_id, 1);
    Weir__KafkaOffsets *topic =
        stream == NULL ? NULL : add_topic(r, &call, in->name, in->partitions.count);
    out->name = in->name;
    KAFKA_LIST(&r->arena, out->partitions, offset_commit_partition_result, in->partitions.count);
    fail_partitions(out, error);
    for (uint32_t p = 0; p < out->partitions.count; p++) {
        out->partitions.at[p].partition_index = in->partitions.at[p].partition_index;
        if (topic != NULL) {
            topic->partitions[topic->n_partitions++]->index = in->partitions.at[p].partition_index;
        }
    }
    if (topic == NULL || topic->n_partitions == 0) {
        return false;
    }
    topic->topic_id = route_topic(stream)->id;
    call.generation = -1;
    call.login_version = r->connection->login_version;
    call.user = call.by = field_of_text(kafka_principal(r));
    relay_control(r, &call, on_offsets_deleted, out);
    return true;
}

static void delete_offsets_from(struct kafka_request *r, uint32_t at)
{
    struct kafka_offset_delete_response *out = &r->out.offset_delete;
    for (; at < out->topics.count; at++) {
        if (delete_topic_offsets(r, &r->in.offset_delete.topics.at[at], &out->topics.at[at])) {
            return;
        }
    }
    kafka_respond(r);
}

static void on_offsets_deleted(struct kafka_request *r, void *context, enum kafka_error error,
                               const Weir__KafkaGroupReply *reply)
{
    struct kafka_offset_delete_response *out = &r->out.offset_delete;
    struct kafka_offset_commit_topic_result *topic = context;
    if (reply != NULL && reply->error == GROUP_ERROR(UNKNOWN_MEMBER_ID)) {
        fail_partitions(topic, KAFKA_GROUP_SUBSCRIBED_TO_TOPIC);
    } else if (reply != NULL && reply->n_errors == topic->partitions.count) {
        for (uint32_t p = 0; p < topic->partitions.count; p++) {
            topic->partitions.at[p].error_code = (int16_t)reply->errors[p];
        }
    } else {
        out->error_code =
            (int16_t)(reply == NULL                       ? (int)error
                      : reply->error != GROUP_ERROR(NONE) ? (int)reply->error
                                                          : KAFKA_UNKNOWN_SERVER_ERROR);
        out->topics.count = 0;
    }
    delete_offsets_from(r, (uint32_t)(topic - out->topics.at) + 1);
}

void serve_offset_delete(struct kafka_request *r)
{
    const struct kafka_offset_delete_request *in = &r->in.offset_delete;
    struct kafka_offset_delete_response *out = &r->out.offset_delete;
    out->error_code = (int16_t)admit_group(r, ACCESS_kafka_DeleteGroup, in->group_id);
    if (out->error_code == KAFKA_NONE) {
        KAFKA_LIST(&r->arena, out->topics, offset_commit_topic_result, in->topics.count);
    }
    delete_offsets_from(r, 0);
}
