/* Patterns of ARNs of other services, and of names in S3. */
#include "lib/aws/validate.h"
#include "tests/support/test.h"

static void assert_matches(enum pattern pattern, const char *text, bool expected)
{
    if (pattern_matches(pattern, bytes_of_string(text)) != expected) {
        fail_msg("%s: %s", pattern_text(pattern), text);
    }
}

TEST(arns_of_other_services_are_known)
{
    assert_matches(PATTERN_ROLE_ARN, "arn:aws:iam::000000000000:role/lake", true);
    assert_matches(PATTERN_ROLE_ARN, "arn:aws-cn:iam::000000000000:role/a/b+c", true);
    assert_matches(PATTERN_ROLE_ARN, "arn:aws:iam::00000000000:role/lake", false);
    assert_matches(PATTERN_ROLE_ARN, "arn:aws:iam::000000000000:role/", false);
    assert_matches(PATTERN_ROLE_ARN, "arn:aws:iam::000000000000:role/a b", false);
    assert_matches(PATTERN_BUCKET_ARN, "arn:aws:s3:::raw", true);
    assert_matches(PATTERN_BUCKET_ARN, "arn:aws:s3:::Raw", false);
    assert_matches(PATTERN_BUCKET_ARN, "arn:aws:s3:::ab", false);
    assert_matches(PATTERN_SCHEMA_ARN, "arn:aws:glue:us-east-1:000000000000:schema/r/s", true);
    assert_matches(PATTERN_SCHEMA_ARN, "arn:aws:glue:us-east-1:000000000000:schema/r", false);
    assert_matches(PATTERN_CHANNEL_ARN, "arn:aws:kinesis:us-east-1:000000000000:channel/1", true);
    assert_matches(PATTERN_CHANNEL_ARN, "arn:aws:kinesis:us-east-1:000000000000:stream/1", false);
}

TEST(names_have_the_characters_that_they_may)
{
    assert_matches(PATTERN_KEY_TEMPLATE, "a/!{yyyy}/b=1", true);
    assert_matches(PATTERN_KEY_TEMPLATE, "a b", false);
    assert_matches(PATTERN_ERROR_PREFIX, "", false);
    assert_matches(PATTERN_LOG_STREAM, "", true);
    assert_matches(PATTERN_LOG_STREAM, "a b/c", true);
    assert_matches(PATTERN_LOG_STREAM, "a:b", false);
    assert_matches(PATTERN_TABLE_NAME, "Table", false);
}
