/* DeleteTopics deletes the stream, as DeleteStream does: not while it has queues or registered
 * consumers. */
#include "broker/kafka/topics/private.h"

/* NULL: refused. */
static const struct route_stream *find_by_id(struct kafka_request *r, struct change *change,
                                             struct kafka_delete_topic_result *out)
{
    const struct route_stream *stream =
        route_topic_by_id(r->kafka->broker->route, out->topic_id.bytes);
    if (stream == NULL) {
        (void)change_report(r, change, KAFKA_UNKNOWN_TOPIC_ID, "No topic has this ID.");
        return NULL;
    }
    enum kafka_error error = kafka_authorize_stream(r, ACCESS_kinesis_DeleteStream, stream);
    if (error != KAFKA_NONE &&
        !kafka_shows_stream(r, stream)) { /* the reason would tell its name */
        (void)change_report(r, change, error, "The caller may not delete this topic.");
        return NULL;
    }
    out->name = change->name =
        (const char *)arena_copy(&r->arena, bytes_of_string(stream->name)).data;
    return change_is_allowed(r, change, error) && out->name != NULL ? stream : NULL;
}

static void prepare(struct kafka_request *r, struct change *change,
                    struct kafka_delete_topic_result *out)
{
    static const struct kafka_uuid none;
    const struct route_stream *stream = NULL;
    if ((out->name == NULL) == (memcmp(&out->topic_id, &none, sizeof(none)) == 0)) {
        (void)change_report(r, change, KAFKA_INVALID_REQUEST,
                            "Give either a topic's name or its ID.");
    } else if (out->name == NULL) {
        stream = find_by_id(r, change, out);
    } else {
        (void)change_is_allowed(r, change,
                                kafka_authorize_topic(r, ACCESS_kinesis_DeleteStream,
                                                      bytes_of_string(out->name), &stream));
    }
    Weir__StreamControl__Delete *deletion =
        stream == NULL ? NULL : arena_take(&r->arena, sizeof(*deletion));
    if (deletion != NULL) {
        Weir__StreamControl *control = change_control(r, change, stream);
        weir__stream_control__delete__init(deletion);
        control->kind_case = WEIR__STREAM_CONTROL__KIND_DELETE_STREAM;
        control->delete_stream = deletion;
        memcpy(out->topic_id.bytes, route_topic(stream)->id.data, sizeof(out->topic_id.bytes));
    }
}

void serve_delete_topics(struct kafka_request *r)
{
    const struct kafka_delete_topics_request *in = &r->in.delete_topics;
    struct kafka_delete_topics_response *out = &r->out.delete_topics;
    uint32_t count = in->topics.count + in->topic_names.count; /* a version has only one of them */
    (void)KAFKA_LIST(&r->arena, out->responses, delete_topic_result, count);
    struct changes *all = changes_new(r, count, in->timeout_ms);
    if (all == NULL) {
        return;
    }
    for (uint32_t i = 0; i < count; i++) {
        struct kafka_delete_topic_result *result = &out->responses.at[i];
        if (in->topics.count > 0) {
            result->name = in->topics.at[i].name;
            result->topic_id = in->topics.at[i].topic_id;
        } else {
            result->name = in->topic_names.at[i];
        }
        all->at[i] = (struct change){.name = result->name,
                                     .error_code = &result->error_code,
                                     .error_message = &result->error_message};
        prepare(r, &all->at[i], result);
    }
    changes_run(r, false, kafka_respond);
}
