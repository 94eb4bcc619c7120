#include <stdio.h>

#include "tests/support/test.h"

#include "lib/iam/iam.h"

#define TOPIC "arn:aws:sns:r:111122223333:orders"
#define SNS   "{\"Service\":\"sns.amazonaws.com\"}"

TEST(a_queues_policy_admits_a_topic_by_service_and_source)
{
    static const struct {
        const char *principal, *condition;
        bool admits_topic, admits_user;
    } cases[] = {
        {SNS, "", true, false},
        {"{\"Service\":[\"s3.amazonaws.com\",\"sns.amazonaws.com\"]}", "", true, false},
        {"{\"Service\":\"s3.amazonaws.com\"}", "", false, false},
        {"{\"AWS\":\"111122223333\"}", "", false, true},
        {SNS, "\"ArnEquals\":{\"aws:SourceArn\":\"" TOPIC "-other\"}", false, false},
        {"\"*\"", "\"ArnEquals\":{\"aws:SourceArn\":\"" TOPIC "\"}", true, false},
        {"\"*\"", "\"StringEquals\":{\"AWS:SourceOwner\":\"111122223333\"}", true, false},
        {"\"*\"", "\"StringEquals\":{\"aws:PrincipalAccount\":\"111122223333\"}", false, true},
    };
    const struct iam_service_request send = {
        "sns.amazonaws.com", TOPIC, "sqs:SendMessage", "*", "111122223333", "r", 0, .tag_count = 0};
    const struct iam_caller user = {IAM_USER, bytes_of_string(send.account),
                                    .name = bytes_of_string(send.service)};
    const struct iam_question question = {&user, bytes_of_string(send.action),
                                          .resource = bytes_of_string("*")};
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        char text[512];
        struct iam_policy *policy;
        struct error error;
        (void)snprintf(
            text, sizeof(text),
            "{\"Statement\":{\"Effect\":\"Allow\",\"Action\":\"sqs:*\",\"Principal\":%s,\"Condition\":{%s}}}",
            cases[i].principal, cases[i].condition);
        assert_int_equal(iam_compile(bytes_of_string(text), IAM_RESOURCE, &policy, &error),
                         STATUS_OK);
        assert_int_equal(iam_decide_service(policy, &send).is_allowed, cases[i].admits_topic);
        assert_int_equal(iam_admits(policy, &question), cases[i].admits_user);
        iam_policy_free(policy);
    }
}
