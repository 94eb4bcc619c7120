/* Every line of every rule takes effect, and what has no rule is denied. */
#include <stdio.h>
#include <string.h>

#include "lib/access/implied.h"
#include "lib/access/native.h"
#include "lib/access/private.h"
#include "lib/iam/rights/survey.h"
#include "tests/support/test.h"

#define ALLOW_ALL "{\"Effect\":\"Allow\",\"Action\":\"*\",\"Resource\":\"*\"}"

static bool has_least_privilege;

/* The caller frees its `rights`. */
static struct access_caller caller_with(const char *statements)
{
    char text[1024], name[] = "ann";
    Weir__RightsDocument document = WEIR__RIGHTS_DOCUMENT__INIT, *documents = &document;
    Weir__RightsRow row = WEIR__RIGHTS_ROW__INIT;
    struct rights *rights = rights_new();
    (void)snprintf(text, sizeof(text), "{\"Statement\":[%s]}", statements);
    document.text = text;
    row.kind = WEIR__RIGHTS_ROW__KIND__USER;
    row.name = name;
    row.documents = &documents;
    row.n_documents = 1;
    rights_set_version(rights, 1);
    assert_int_equal(rights_take(rights, &row), STATUS_OK);
    char setting[] = RIGHTS_LEAST_PRIVILEGE;
    row.kind = WEIR__RIGHTS_ROW__KIND__SETTING;
    row.name = setting;
    row.gone = !has_least_privilege;
    assert_int_equal(rights_take(rights, &row), STATUS_OK);
    return (struct access_caller){.rights = rights,
                                  .by = {.caller = {.kind = RIGHTS_USER, .name = "ann"},
                                         .account = "111122223333",
                                         .region = "us-east-1"}};
}

/* For a request with a tag, on an encrypted resource. */
static enum access_verdict verdict_of(const char *statements, bool is_native, enum access_rule rule,
                                      const struct need *need)
{
    char word[] = "k";
    Weir__Tag tag = WEIR__TAG__INIT, *tags = &tag;
    Weir__StreamAttributes stream = WEIR__STREAM_ATTRIBUTES__INIT;
    stream.encrypted = true;
    stream.key_id = stream.ring_key = tag.key = word;
    const struct access_resource resource = {
        .kind = need->kind, .name = "x", .part = "y", .stream = &stream};
    struct access_caller caller = caller_with(statements);
    caller.is_native = is_native;
    caller.by.request_tags = &tags;
    caller.by.request_tag_count = 1;
    enum access_verdict verdict = access_decide(&caller, rule, need->role, &resource, NULL);
    rights_free(caller.rights);
    return verdict;
}

TEST(each_need_is_required_and_a_deny_always_holds)
{
    for (enum access_rule rule = ACCESS_NO_RULE; rule < ACCESS_RULES; rule++) {
        for (const struct need *need = access_rules[rule].needs; need->action != NULL; need++) {
            char denied[256], missing[256];
            (void)snprintf(denied, sizeof(denied),
                           ALLOW_ALL ",{\"Effect\":\"Deny\",\"Action\":\"%s\",\"Resource\":\"*\"}",
                           need->action);
            bool status_suffices =
                rule == ACCESS_weir_DescribeCluster ||
                rule == ACCESS_weir_ListVisibleApplications || rule == ACCESS_sqs_ListQueues ||
                rule == ACCESS_kinesis_ListQueues || rule == ACCESS_sns_ListTopics;
            (void)snprintf(missing, sizeof(missing),
                           "{\"Effect\":\"Allow\",\"NotAction\":[\"%s\"%s],\"Resource\":\"*\"}",
                           need->action, status_suffices ? ",\"weir:DescribeStatus\"" : "");
            enum access_verdict no =
                (need->flags & NEED_ON_KEY) != 0 ? ACCESS_KEY_DENIED : ACCESS_DENIED;
            assert_int_equal(verdict_of(ALLOW_ALL, true, rule, need), ACCESS_ALLOWED);
            has_least_privilege = true;
            assert_int_equal(verdict_of(ALLOW_ALL, false, rule, need), ACCESS_ALLOWED);
            assert_int_equal(verdict_of(missing, false, rule, need), no);
            has_least_privilege = false;
            assert_int_equal(verdict_of(denied, false, rule, need), no);
            assert_int_equal(verdict_of(missing, true, rule, need),
                             (need->flags & NEED_NOT_DENIED) != 0 ? ACCESS_ALLOWED : no);
            assert_int_equal(verdict_of(missing, false, rule, need),
                             (need->flags & (NEED_NOT_DENIED | NEED_NATIVE)) != 0 ? ACCESS_ALLOWED
                                                                                  : no);
        }
    }
}

static bool may(enum access_rule rule, enum access_role role, const char *name)
{
    const struct access_caller caller = caller_with(ALLOW_ALL);
    const struct access_resource stream = access_stream(name, NULL);
    enum access_verdict verdict = access_decide(&caller, rule, role, &stream, NULL);
    rights_free(caller.rights);
    return verdict == ACCESS_ALLOWED;
}

TEST(what_no_rule_provides_for_is_denied)
{
    assert_true(may(ACCESS_kinesis_PutRecords, ACCESS_OWN, "orders"));
    assert_false(may(ACCESS_NO_RULE, ACCESS_OWN, "orders"));
    assert_false(may(ACCESS_kinesis_PutRecords, ACCESS_SOURCE, "orders"));
    assert_false(may(ACCESS_sqs_SendMessage, ACCESS_OWN, "orders"));
    assert_int_equal(access_method(RPC_RING_CONTROL).check, ACCESS_NOT_FOR_USERS);
    assert_int_equal(access_method(RPC_ARCHIVE_READ).check, ACCESS_NOT_FOR_USERS);
}

TEST(no_policy_opens_the_clusters_own_streams)
{
    assert_false(may(ACCESS_kinesisanalytics_CreateApplication, ACCESS_SOURCE, "_weir_topics@1"));
    assert_false(may(ACCESS_kinesis_GetRecords, ACCESS_OWN, "_weir_ledger@2"));
    assert_false(may(ACCESS_kinesis_PutRecord, ACCESS_OWN, "_weir_sql"));
    assert_true(may(ACCESS_kinesis_CreateStream, ACCESS_OWN, "_weir_sql"));
    assert_true(may(ACCESS_kinesis_PutRecords, ACCESS_OWN, "_weir_sql_table_1"));
}

TEST(a_caller_is_shown_what_it_has_a_permission_on)
{
    const struct access_caller ann = caller_with(
        "{\"Effect\":\"Allow\",\"Action\":[\"kinesis:GetRecords\",\"dynamodb:*\"],\"Resource\":"
        "[\"arn:aws:kinesis:us-east-1:111122223333:stream/orders\","
        "\"arn:aws:dynamodb:*:*:table/billing\"]}");
    assert_true(access_shows_label(&ann, "stream", "orders", NULL));
    assert_false(access_shows_label(&ann, "stream", "clicks", NULL));
    assert_true(access_shows_label(&ann, "namespace", "billing", NULL));
    assert_false(access_shows_label(&ann, "application", "billing-eu", NULL));
    assert_false(access_shows_label(&ann, "table", "orders", NULL));
    assert_true(access_shows_label(&ann, "peer", "broker-1", NULL));
    rights_free(ann.rights);
}

TEST(only_a_key_of_ones_own_needs_a_right)
{
    static const struct {
        const char *key;
        bool is_encrypted, needs;
    } table[] = {
        {"alias/mine", true, true},
        {"alias/mine", false, false},
        {"alias/aws/kinesis", true, false},
        {"arn:aws:kms:us-east-1:111122223333:alias/aws/kinesis", true, false},
        {"1234", true, true},
    };
    char ring_key[] = "0f-1";
    for (size_t i = 0; i < sizeof(table) / sizeof(table[0]); i++) {
        Weir__StreamAttributes stream = WEIR__STREAM_ATTRIBUTES__INIT;
        stream.encrypted = table[i].is_encrypted;
        stream.key_id = (char *)(uintptr_t)table[i].key;
        stream.ring_key = ring_key;
        char why[RIGHTS_TEXT_BYTES] = "";
        const struct access_caller ann =
            caller_with("{\"Effect\":\"Allow\",\"Action\":\"kinesis:*\",\"Resource\":\"*\"}");
        const struct access_resource own = access_stream("orders", &stream);
        assert_int_equal(access_decide(&ann, ACCESS_kinesis_GetRecords, ACCESS_OWN, &own, why),
                         table[i].needs ? ACCESS_KEY_DENIED : ACCESS_ALLOWED);
        char arn[ARN_BYTES];
        (void)snprintf(arn, sizeof(arn), " arn:aws:kms:us-east-1:111122223333:key/%s ",
                       stream.ring_key);
        assert_int_equal(strstr(why, arn) != NULL, table[i].needs);
        rights_free(ann.rights);
    }
}

/* Controllers of later releases replay the upgrade, and must write the same. */
TEST(the_policy_of_the_upgrade_allows_an_action_only_within_its_operation)
{
    static const char creates[] =
        "{\"Effect\":\"Allow\",\"Action\":\"sqs:CreateQueue\",\"Resource\":\"*\"}";
    static const char implied[] =
        "{\"Effect\": \"Allow\", \"Action\": [\"sqs:SendMessage\", \"kms:GenerateDataKey\"], "
        "\"Resource\": \"*\", \"Condition\": {\"StringEquals\": {\"weir:Operation\": [\"sqs:CreateQueue\"]}}}";
    struct arena arena = {0};
    struct access_caller caller = caller_with(creates);
    const char *policy =
        implied_policy(implied_survey_new(caller.rights, "111122223333", &arena), 0);
    assert_non_null(strstr(policy, implied));
    rights_free(caller.rights);

    const struct access_resource queue = {.kind = ARN_QUEUE, .name = "dead"};
    has_least_privilege = true;
    caller = caller_with((const char *)arena_format(&arena, "%s,%s", creates, implied).data);
    has_least_privilege = false;
    assert_int_equal(
        access_decide(&caller, ACCESS_sqs_CreateQueue, ACCESS_DEAD_LETTERS, &queue, NULL),
        ACCESS_ALLOWED);
    assert_int_equal(
        access_decide(&caller, ACCESS_sqs_SetQueueAttributes, ACCESS_DEAD_LETTERS, &queue, NULL),
        ACCESS_DENIED);
    assert_int_equal(access_decide(&caller, ACCESS_sqs_SendMessage, ACCESS_OWN, &queue, NULL),
                     ACCESS_DENIED);
    rights_free(caller.rights);
    arena_release(&arena);
}
