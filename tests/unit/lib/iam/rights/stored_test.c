/* Policies of streams from before there were rights: what they denied stays denied. */

#include <stdio.h>

#include "lib/iam/rights/rights.h"
#include "tests/support/test.h"

static bool decide(const char *document, const char *action, enum rights_caller_kind kind)
{
    struct rights *rights = rights_new();
    const struct rights_request get = {.caller = {.kind = kind, .name = "joe"},
                                       .action = action,
                                       .resource = "arn:aws:kinesis:eu:000000000000:stream/orders",
                                       .account = "000000000000",
                                       .region = "eu",
                                       .source = "10.1.2.3",
                                       .policies = {document},
                                       .are_stored = {true}};
    bool is_allowed = rights_decide(rights, &get).is_allowed;
    rights_free(rights);
    return is_allowed;
}

/* Whether joe's GetRecords from 10.1.2.3 without TLS is denied by a statement with these elements. */
static bool denied(const char *elements)
{
    char document[1024];
    (void)snprintf(document, sizeof(document), "{\"Statement\":{\"Effect\":\"Deny\",%s}}",
                   elements);
    return !decide(document, "kinesis:GetRecords", RIGHTS_USER);
}

#define GET "\"Action\":\"kinesis:GetRecords\""

TEST(a_denial_names_who_what_and_where)
{
    assert_true(denied(GET));
    assert_true(denied(GET ",\"Principal\":\"*\""));
    assert_true(denied(GET ",\"Principal\":{\"AWS\":\"*\"}"));
    assert_true(denied(GET ",\"Principal\":{\"AWS\":[\"1\",\"000000000000\"]}"));
    assert_true(denied(GET ",\"Principal\":{\"AWS\":\"arn:aws:iam::000000000000:root\"}"));
    assert_true(denied(GET ",\"Principal\":{\"AWS\":\"arn:aws:iam::000000000000:user/joe\"}"));
    assert_false(denied(GET ",\"Principal\":{\"AWS\":\"arn:aws:iam::000000000000:user/jo\"}"));
    assert_false(denied(GET ",\"Principal\":{\"Service\":\"firehose.amazonaws.com\"}"));
    assert_false(denied(GET ",\"NotPrincipal\":{\"AWS\":\"arn:aws:iam::000000000000:user/joe\"}"));
    assert_true(denied(GET ",\"NotPrincipal\":{\"AWS\":\"arn:aws:iam::000000000000:user/ann\"}"));
    assert_true(denied("\"Action\":[\"kinesis:PutRecord\",\"kinesis:get*\"]"));
    assert_true(denied("\"Action\":\"*\""));
    assert_true(denied("\"Action\":\"KINESIS:GETRECORD?\""));
    assert_false(denied("\"Action\":\"kinesis:PutRecord*\""));
    assert_false(denied("\"Action\":\"kinesis:Get*or\""));
    assert_false(denied("\"NotAction\":\"kinesis:Get*\""));
    assert_true(denied("\"NotAction\":\"kinesis:Put*\""));
    assert_true(denied(GET ",\"Resource\":\"arn:aws:kinesis:*:000000000000:stream/ord*s\""));
    assert_false(denied(GET ",\"Resource\":\"arn:aws:kinesis:*:000000000000:stream/Orders\""));
    assert_false(denied(GET ",\"NotResource\":\"*\""));
}

TEST(conditions_are_of_the_connection_and_the_caller)
{
#define IF(test, key, value) GET ",\"Condition\":{\"" test "\":{\"" key "\":" value "}}"
    assert_true(denied(IF("Bool", "aws:SecureTransport", "\"false\"")));
    assert_true(denied(IF("Bool", "aws:securetransport", "false")));
    assert_false(denied(IF("BoolIfExists", "aws:SecureTransport", "[true]")));
    assert_true(denied(IF("IpAddress", "aws:SourceIp", "[\"192.168.0.0/16\",\"10.0.0.0/8\"]")));
    assert_true(denied(IF("IpAddress", "aws:SourceIp", "\"10.1.2.3\"")));
    assert_true(denied(IF("IpAddress", "aws:SourceIp", "\"0.0.0.0/0\"")));
    assert_true(denied(IF("IpAddress", "aws:SourceIp", "\"::ffff:10.1.2.2/127\"")));
    assert_false(denied(IF("IpAddress", "aws:SourceIp", "\"10.1.2.4/31\"")));
    assert_false(denied(IF("NotIpAddress", "aws:SourceIp", "\"10.1.0.0/16\"")));
    assert_true(denied(IF("NotIpAddress", "aws:SourceIp", "\"2001:db8::/32\"")));
    assert_false(denied(IF("IpAddress", "aws:SourceIp", "\"::/0\"")));
    assert_true(denied(IF("NotIpAddress", "aws:SourceIp", "\"::/0\"")));
    assert_true(denied(IF("StringEquals", "aws:username", "\"joe\"")));
    assert_false(denied(IF("StringEquals", "aws:username", "\"Joe\"")));
    assert_true(denied(IF("StringEqualsIgnoreCase", "aws:username", "\"Joe\"")));
    assert_false(denied(IF("StringNotLike", "aws:username", "[\"ann\",\"j*\"]")));
    assert_true(denied(IF("ArnLike", "aws:PrincipalArn", "\"arn:aws:iam::*:user/j?e\"")));
    assert_false(denied(IF("StringNotEquals", "aws:PrincipalAccount", "\"000000000000\"")));
    /* All of them hold, or nothing is denied. */
    assert_false(denied(GET ",\"Condition\":{\"Bool\":{\"aws:SecureTransport\":false},"
                            "\"StringLike\":{\"aws:username\":\"a*\"}}"));
}

TEST(what_only_allows_need_not_be_understood)
{
    assert_true(decide("{\"Statement\":[{\"Effect\":\"Allow\",\"Action\":\"kinesis:PutRecord\","
                       "\"Condition\":{\"Moon\":{\"aws:Phase\":\"full\"}}}]}",
                       "kinesis:GetRecords", RIGHTS_USER));
    /* What would deny and is not understood denies. */
    assert_true(denied(GET ",\"Condition\":{\"Moon\":{\"aws:Phase\":\"full\"}}"));
}
