#include "lib/iam/rights/rights.h"

#include "tests/support/test.h"

#define ORDERS "arn:aws:kinesis:us-east-1:111122223333:stream/orders"

static char full[] = RIGHTS_BUILTIN_ARN "WeirFullAccess";

static void take(struct rights *rights, Weir__RightsRow__Kind kind, char *name, char *attached)
{
    Weir__RightsRow row = WEIR__RIGHTS_ROW__INIT;
    row.kind = kind;
    row.name = name;
    row.attached = &attached;
    row.n_attached = attached != NULL;
    assert_int_equal(rights_take(rights, &row), STATUS_OK);
}

static struct iam_decision put(struct rights *rights, enum rights_caller_kind kind,
                               const char *name, const char *policy)
{
    const struct rights_request request = {.caller = {.kind = kind, .name = name},
                                           .action = "kinesis:PutRecord",
                                           .resource = ORDERS,
                                           .account = "111122223333",
                                           .region = "us-east-1",
                                           .source = "10.1.2.3",
                                           .policies = {policy}};
    return rights_decide(rights, &request);
}

TEST(before_there_are_rights_everybody_may_what_they_could)
{
    struct rights *rights = rights_new();
    assert_true(put(rights, RIGHTS_USER, "ann", NULL).is_allowed);
    assert_true(put(rights, RIGHTS_CERTIFICATE, "app", NULL).is_allowed);
    rights_free(rights);
}

static void count(void *heard, const struct rights_request *request,
                  const struct iam_decision *decision)
{
    (void)request;
    (void)decision;
    ++*(int *)heard;
}

TEST(what_is_remembered_without_a_holder_is_that_callers_alone)
{
    static const char denies[] = "{\"Statement\":{\"Effect\":\"Deny\",\"Principal\":\"*\","
                                 "\"Action\":\"kinesis:Put*\"}}";
    int heard = 0;
    struct rights *rights = rights_new();
    rights_watch(rights, count, &heard);
    static const enum rights_caller_kind kinds[] = {RIGHTS_USER, RIGHTS_CERTIFICATE, RIGHTS_ROOT};
    for (int i = 0; i < 6; i++) {
        assert_true(put(rights, kinds[i / 2], "", NULL).is_allowed);
        assert_int_equal(heard, i / 2 + 1);
    }
    rights_set_version(rights, 1);
    for (int again = 0; again < 2; again++) {
        assert_true(put(rights, RIGHTS_ROOT, "", NULL).is_allowed);
        assert_false(put(rights, RIGHTS_ROOT, "", denies).is_allowed);
        assert_false(put(rights, RIGHTS_USER, "", NULL).is_allowed);
    }
    rights_free(rights);
}

TEST(a_key_whose_user_is_gone_may_nothing)
{
    char ann[] = "ann";
    struct rights *rights = rights_new();
    rights_set_version(rights, 1);
    assert_false(put(rights, RIGHTS_USER, "ann", NULL).is_allowed);
    take(rights, WEIR__RIGHTS_ROW__KIND__USER, ann, full);
    assert_true(put(rights, RIGHTS_USER, "ann", NULL).is_allowed);
    assert_true(put(rights, RIGHTS_USER, "ann", NULL).is_allowed); /* remembered */
    take(rights, WEIR__RIGHTS_ROW__KIND__USER, ann, NULL);
    assert_false(put(rights, RIGHTS_USER, "ann", NULL).is_allowed);
    rights_free(rights);
}

TEST(certificates_have_the_rights_of_their_group_or_of_their_user)
{
    char group[] = RIGHTS_CERTIFICATES, app[] = "app";
    struct rights *rights = rights_new();
    rights_set_version(rights, 1);
    take(rights, WEIR__RIGHTS_ROW__KIND__GROUP, group, full);
    take(rights, WEIR__RIGHTS_ROW__KIND__USER, app, NULL);
    struct rights_caller caller = rights_certificate(rights, "app", 0);
    assert_true(put(rights, caller.kind, caller.name, NULL).is_allowed);
    Weir__RightsRow own = *rights_find(rights, WEIR__RIGHTS_ROW__KIND__USER, "app");
    own.certificates = true;
    assert_int_equal(rights_take(rights, &own), STATUS_OK);
    caller = rights_certificate(rights, "app", 0);
    assert_false(put(rights, caller.kind, caller.name, NULL).is_allowed);
    rights_free(rights);
}

TEST(a_policy_that_is_not_there_or_cannot_be_read_denies_everything)
{
    char ann[] = "ann", missing[] = "arn:aws:iam::111122223333:policy/gone", name[] = "p",
         text[] = "{}";
    struct rights *rights = rights_new();
    rights_set_version(rights, 1);
    take(rights, WEIR__RIGHTS_ROW__KIND__USER, ann, missing);
    assert_int_equal(put(rights, RIGHTS_USER, "ann", NULL).why, IAM_UNJUDGED);
    Weir__RightsDocument document = WEIR__RIGHTS_DOCUMENT__INIT, *documents = &document;
    document.name = name;
    document.text = text;
    Weir__RightsRow row = WEIR__RIGHTS_ROW__INIT;
    char *attached = full;
    row.kind = WEIR__RIGHTS_ROW__KIND__USER;
    row.name = ann;
    row.attached = &attached;
    row.documents = &documents;
    row.n_attached = row.n_documents = 1;
    assert_int_equal(rights_take(rights, &row), STATUS_OK);
    assert_int_equal(put(rights, RIGHTS_USER, "ann", NULL).why, IAM_UNJUDGED);
    rights_free(rights);
}

TEST(a_refusal_has_awss_words_and_the_statement_that_would_allow_it)
{
    char text[RIGHTS_TEXT_BYTES], ann[] = "ann";
    struct rights *rights = rights_new();
    rights_set_version(rights, 1);
    take(rights, WEIR__RIGHTS_ROW__KIND__USER, ann, NULL);
    const struct rights_request request = {.caller = {.kind = RIGHTS_USER, .name = "ann"},
                                           .action = "kinesis:PutRecord",
                                           .resource = ORDERS,
                                           .account = "111122223333",
                                           .region = "us-east-1"};
    struct iam_decision decision = rights_decide(rights, &request);
    rights_refusal(&request, &decision, text);
    assert_string_equal(text,
                        "User: arn:aws:iam::111122223333:user/ann is not authorized to perform: "
                        "kinesis:PutRecord on resource: " ORDERS " because no identity-based "
                        "policy allows the kinesis:PutRecord action. This statement would: "
                        "{\"Effect\": \"Allow\", \"Action\": \"kinesis:PutRecord\", \"Resource\": "
                        "\"" ORDERS "\"}");
    rights_free(rights);
}

TEST(a_resource_policy_denies_whoever_it_names)
{
    char ann[] = "ann", bob[] = "bob";
    static const char policy[] =
        "{\"Statement\":{\"Effect\":\"Deny\",\"Principal\":{\"AWS\":"
        "\"arn:aws:iam::111122223333:user/ann\"},\"Action\":\"kinesis:Put*\"}}";
    struct rights *rights = rights_new();
    rights_set_version(rights, 1);
    take(rights, WEIR__RIGHTS_ROW__KIND__USER, ann, full);
    take(rights, WEIR__RIGHTS_ROW__KIND__USER, bob, full);
    assert_int_equal(put(rights, RIGHTS_USER, "ann", policy).source, IAM_OF_RESOURCE);
    assert_true(put(rights, RIGHTS_USER, "bob", policy).is_allowed);
    assert_false(put(rights, RIGHTS_USER, "bob", "no policy").is_allowed);
    rights_free(rights);
}

/* ---- doors ---- */

static struct iam_decision put_by(struct rights *rights, const struct door *door, bool is_root)
{
    const struct rights_request request = {
        .caller = {.kind = is_root ? RIGHTS_ROOT : RIGHTS_USER, .name = is_root ? "" : "ann"},
        .action = "kinesis:PutRecord",
        .resource = ORDERS,
        .account = "111122223333",
        .region = "us-east-1",
        .source = "10.1.2.3",
        .door = door};
    return rights_decide(rights, &request);
}

static void take_text(struct rights *rights, Weir__RightsRow__Kind kind, const char *name,
                      const char *text)
{
    char policy[] = "p";
    Weir__RightsDocument document = WEIR__RIGHTS_DOCUMENT__INIT, *documents = &document;
    Weir__RightsRow row = WEIR__RIGHTS_ROW__INIT;
    document.name = policy;
    document.text = (char *)(uintptr_t)text;
    row.kind = kind;
    row.name = (char *)(uintptr_t)name;
    row.documents = &documents;
    row.n_documents = 1;
    row.gone = text == NULL;
    assert_int_equal(rights_take(rights, &row), STATUS_OK);
}

#define IF(operator, key, value)                                                        \
    "{\"Statement\":{\"Effect\":\"Allow\",\"Action\":\"kinesis:*\",\"Resource\":\"*\"," \
    "\"Condition\":{\""                                                                 \
    operator"\":{\"" key "\":\"" value "\"}}}}"

TEST(a_door_gives_requests_its_names_in_place_of_their_address)
{
    static const struct door door = {"vpce-1", "vpc-7"}, bare = {"vpce-2", ""};
    static const struct {
        const char *policy;
        bool by_door, by_bare, by_none;
    } table[] = {
        {IF("StringEquals", "aws:SourceVpce", "vpce-1"), true, false, false},
        {IF("StringEquals", "aws:SourceVpc", "vpc-7"), true, false, false},
        {IF("Null", "aws:SourceVpc", "true"), false, true, true},
        {IF("IpAddress", "aws:VpcSourceIp", "10.0.0.0/8"), true, true, false},
        {IF("IpAddress", "aws:SourceIp", "10.0.0.0/8"), false, false, true},
    };
    struct rights *rights = rights_new();
    rights_set_version(rights, 1);
    for (size_t i = 0; i < sizeof(table) / sizeof(table[0]); i++) {
        take_text(rights, WEIR__RIGHTS_ROW__KIND__USER, "ann", table[i].policy);
        for (int again = 0; again < 2; again++) { /* nothing of it may be remembered */
            assert_int_equal(put_by(rights, &door, false).is_allowed, table[i].by_door);
            assert_int_equal(put_by(rights, &bare, false).is_allowed, table[i].by_bare);
            assert_int_equal(put_by(rights, NULL, false).is_allowed, table[i].by_none);
        }
    }
    rights_free(rights);
}

TEST(what_a_doors_policy_does_not_allow_does_not_pass_it_whoever_asks)
{
    static const char reads[] = "{\"Statement\":{\"Effect\":\"Allow\",\"Principal\":\"*\","
                                "\"Action\":\"kinesis:Get*\",\"Resource\":\"*\"}}";
    static const struct door door = {"vpce-1", ""}, other = {"vpce-2", ""};
    char ann[] = "ann";
    struct rights *rights = rights_new();
    rights_set_version(rights, 1);
    take(rights, WEIR__RIGHTS_ROW__KIND__USER, ann, full);
    assert_true(put_by(rights, &door, false).is_allowed);
    take_text(rights, WEIR__RIGHTS_ROW__KIND__DOOR, "vpce-1", reads);
    assert_true(put_by(rights, &other, false).is_allowed); /* and is remembered */
    assert_true(put_by(rights, NULL, false).is_allowed);
    struct iam_decision decision = put_by(rights, &door, false);
    assert_true(!decision.is_allowed && decision.source == IAM_OF_ENDPOINT);
    assert_false(put_by(rights, &door, true).is_allowed);
    take_text(rights, WEIR__RIGHTS_ROW__KIND__DOOR, "vpce-1", "{}");
    assert_int_equal(put_by(rights, &door, false).why, IAM_UNJUDGED); /* it cannot be read */
    take_text(rights, WEIR__RIGHTS_ROW__KIND__DOOR, "vpce-1", NULL);
    assert_true(put_by(rights, &door, false).is_allowed);
    rights_free(rights);
}
