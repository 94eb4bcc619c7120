/* The condition keys that requests have, and the built-in policies. */
#include <stdio.h>

#include "base/credentials.h"
#include "lib/iam/rights/rights.h"
#include "tests/support/test.h"

#define ORDERS "arn:aws:kinesis:us-east-1:111122223333:stream/orders"
#define KEY    "arn:aws:kms:us-east-1:111122223333:key/1"

static const struct rights_request ann = {.caller = {.kind = RIGHTS_USER, .name = "ann"},
                                          .action = "kinesis:PutRecord",
                                          .resource = ORDERS,
                                          .account = "111122223333",
                                          .region = "us-east-1"};

/* Ann has one statement that allows. */
static struct rights *rights_with(const char *elements)
{
    char text[1024], name[] = "ann";
    Weir__RightsDocument document = WEIR__RIGHTS_DOCUMENT__INIT, *documents = &document;
    Weir__RightsRow row = WEIR__RIGHTS_ROW__INIT;
    struct rights *rights = rights_new();
    (void)snprintf(text, sizeof(text), "{\"Statement\":{\"Effect\":\"Allow\",%s}}", elements);
    document.text = text;
    row.kind = WEIR__RIGHTS_ROW__KIND__USER;
    row.name = name;
    row.documents = &documents;
    row.n_documents = 1;
    rights_set_version(rights, 1);
    assert_int_equal(rights_take(rights, &row), STATUS_OK);
    return rights;
}

static enum iam_why decide(const struct rights_request *request, const char *test, const char *key,
                           const char *value)
{
    char elements[512];
    (void)snprintf(elements, sizeof(elements),
                   "\"Action\":\"*\",\"Resource\":\"*\",\"Condition\":{\"%s\":{\"%s\":\"%s\"}}",
                   test, key, value);
    struct rights *rights = rights_with(elements);
    enum iam_why why = rights_decide(rights, request).why;
    rights_free(rights);
    return why;
}

TEST(temporary_credentials_have_no_mfa_and_access_keys_lack_the_key)
{
    struct session_token token = {
        .owner = "AKIAANN0123456789012", .date = "20261223", .expires_s = 1798003600};
    const uint8_t noise[TEMPORARY_NOISE_BYTES] = {0};
    char text[SESSION_TOKEN_BYTES];
    struct arena arena = {0};
    struct rights_request request = ann;
    assert_int_equal(decide(&request, "Null", "aws:MultiFactorAuthPresent", "true"), IAM_ALLOWED);
    session_token_make(&token, noise, text);
    assert_true(rights_signer("ann", bytes_of_string(text), &arena, &request.caller));
    assert_int_equal(decide(&request, "Bool", "aws:MultiFactorAuthPresent", "false"), IAM_ALLOWED);
    assert_int_equal(decide(&request, "DateEquals", "aws:TokenIssueTime", "1797917200"),
                     IAM_ALLOWED);
    arena_release(&arena);
}

TEST(records_are_encrypted_by_way_of_kinesis)
{
    static const char *const table[][3] = {
        {"StringEquals", "kms:ViaService", "kinesis.us-east-1.amazonaws.com"},
        {"Bool", "aws:ViaAWSService", "true"},
        {"ForAnyValue:StringEquals", "aws:CalledVia", "kinesis.amazonaws.com"},
        {"StringEquals", "aws:CalledViaLast", "kinesis.amazonaws.com"},
        {"ArnLike", "kms:EncryptionContext:aws:kinesis:arn", "arn:aws:kinesis:*:*:stream/orders"},
        {"ForAnyValue:StringLike", "kms:ResourceAliases", "alias/ord*"},
        {"ForAnyValue:StringEquals", "kms:EncryptionContextKeys", "aws:kinesis:arn"},
    };
    struct rights_request direct = ann;
    direct.action = "kms:Decrypt";
    direct.resource = KEY;
    struct rights_request reading = direct;
    reading.via_stream = ORDERS;
    reading.via_key = "alias/orders";
    for (size_t i = 0; i < sizeof(table) / sizeof(table[0]); i++) {
        assert_int_equal(decide(&reading, table[i][0], table[i][1], table[i][2]), IAM_ALLOWED);
        assert_int_equal(decide(&direct, table[i][0], table[i][1], table[i][2]), IAM_MISSING);
    }
    assert_int_equal(decide(&direct, "StringEquals", "kms:CallerAccount", "111122223333"),
                     IAM_ALLOWED);
}

TEST(keys_of_features_that_do_not_exist_are_absent_and_misspelt_ones_are_rejected)
{
    assert_int_equal(decide(&ann, "Null", "kms:MacAlgorithm", "true"), IAM_ALLOWED);
    assert_int_equal(decide(&ann, "StringEquals", "ec2:Region", "us-east-1"), IAM_MISSING);
    assert_int_equal(decide(&ann, "Null", "kms:ViaServices", "true"), IAM_UNJUDGED);
}

TEST(a_partial_request_says_when_it_lacks_a_fact)
{
    struct rights_request request = ann;
    request.is_partial = true;
    assert_int_equal(decide(&request, "ForAllValues:StringLike", "dynamodb:LeadingKeys", "a*"),
                     IAM_INCOMPLETE);
    assert_int_equal(decide(&request, "Null", "aws:ResourceTag/team", "true"), IAM_INCOMPLETE);
    assert_int_equal(decide(&request, "StringEquals", "aws:username", "ann"), IAM_ALLOWED);
}

TEST(built_in_policies_are_sorted_and_found_by_their_path)
{
    for (size_t i = 1; i < rights_builtin_count; i++) {
        assert_true(strcmp(rights_builtins[i - 1].name, rights_builtins[i].name) < 0);
    }
    assert_non_null(rights_builtin_named("WeirFullAccess"));
    assert_non_null(
        rights_builtin(RIGHTS_BUILTIN_ARN "service-role/AmazonElasticMapReduceforEC2Role"));
    assert_non_null(rights_builtin(RIGHTS_BUILTIN_ARN "AmazonSQSFullAccess"));
    const struct rights_builtin *lambda = rights_builtin_named("AWSLambdaKinesisExecutionRole");
    assert_non_null(lambda);
    assert_ptr_equal(
        rights_builtin(RIGHTS_BUILTIN_ARN "service-role/AWSLambdaKinesisExecutionRole"), lambda);
    assert_null(rights_builtin(RIGHTS_BUILTIN_ARN "AWSLambdaKinesisExecutionRole"));
}
