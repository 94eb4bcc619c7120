#include "broker/gateway/kinesis/policy.h"

#include <stdio.h>

#include "tests/support/test.h"

/* "" when nothing is wrong with a policy of this statement. */
static const char *judge(const char *statement)
{
    static struct error error;
    char document[1024];
    (void)snprintf(document, sizeof(document),
                   "{\"Version\":\"2012-10-17\",\"Statement\":{\"Effect\":\"Allow\","
                   "\"Principal\":\"*\",%s}}",
                   statement);
    return policy_check(bytes_of_string(document), &error) == STATUS_OK ? "" : error.text;
}

TEST(records_can_be_shared_and_what_there_is)
{
    assert_string_equal(judge("\"Action\":[\"kinesis:PutRecord\",\"kinesis:putrecords\"]"), "");
    assert_string_equal(judge("\"Action\":\"kinesis:SubscribeToShard\",\"Resource\":\"*\""), "");
    assert_string_equal(judge("\"Action\":\"kinesis:*\""), "");
    assert_string_equal(judge("\"NotAction\":[\"kinesis:DeleteStream\"]"), "");
}

TEST(nobody_can_be_let_change_a_stream)
{
    const char *action =
        "an action is not allowed in the resource policy of a stream, consumer or queue";
    assert_string_equal(judge("\"Action\":\"kinesis:DeleteStream\""), action);
    assert_string_equal(judge("\"Action\":[\"kinesis:PutRecord\",\"kinesis:SplitShard\"]"), action);
    assert_string_equal(judge("\"Action\":\"kinesis:ListStreams\""), action);
    assert_string_equal(judge("\"Action\":\"s3:GetObject\""), action);
}

TEST(what_is_no_policy_is_told)
{
    struct error error;
    assert_int_equal(policy_check(bytes_of_string("not json"), &error), STATUS_INVALID);
    assert_string_equal(error.text, "This policy contains invalid Json");
    assert_int_equal(policy_check(bytes_of_string("{}"), &error), STATUS_INVALID);
    assert_string_equal(error.text, "there is no Statement");
}
