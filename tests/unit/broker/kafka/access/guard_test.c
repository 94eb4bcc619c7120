#include "base/cleanup.h"
#include "broker/kafka/access/private.h"
#include "tests/support/test.h"

static struct kafka_request request_for(enum kafka_api api)
{
    struct kafka_request r = {.header.api = api};
    kafka_set_defaults(kafka_apis[api].response(), &r.out);
    return r;
}

TEST(a_success_needs_a_decision_and_an_error_does_not)
{
    struct kafka_request r = request_for(KAFKA_API_HEARTBEAT);
    assert_false(guard_may_respond(&r));
    r.out.heartbeat.error_code = KAFKA_INVALID_GROUP_ID;
    assert_true(guard_may_respond(&r));
    r.out.heartbeat.error_code = KAFKA_NONE;
    r.access.is_decided = true;
    assert_true(guard_may_respond(&r));
}

TEST(a_success_of_any_partition_counts)
{
    AUTO(arena_release) struct arena arena = {0};
    struct kafka_request r = request_for(KAFKA_API_FETCH);
    assert_true(guard_may_respond(&r));
    assert_true(KAFKA_LIST(&arena, r.out.fetch.responses, fetch_topic_result, 2));
    struct kafka_fetch_topic_result *topic = &r.out.fetch.responses.at[1];
    assert_true(KAFKA_LIST(&arena, topic->partitions, fetch_partition_result, 2));
    topic->partitions.at[0].error_code = KAFKA_INVALID_REQUEST;
    assert_false(guard_may_respond(&r));
    topic->partitions.at[1].error_code = KAFKA_INVALID_REQUEST;
    assert_true(guard_may_respond(&r));
}

TEST(a_call_to_the_controllers_needs_something_allowed)
{
    struct kafka_request r = request_for(KAFKA_API_DELETE_TOPICS);
    r.access.is_decided = true;
    assert_false(guard_may_call(&r));
    r.access.is_allowed = true;
    assert_true(guard_may_call(&r));
    r = request_for(KAFKA_API_INIT_PRODUCER_ID);
    assert_true(guard_may_call(&r) && guard_may_respond(&r));
}
