/* What protects the records of a destination is followed or rejected. */
#include "broker/gateway/firehose/internal.h"

#include <stdio.h>

#include "tests/support/test.h"

#define PLACE "\"RoleARN\":\"arn:aws:iam::1:role/lake\",\"BucketARN\":\"arn:aws:s3:::raw\""
#define KMS(key) \
    "\"EncryptionConfiguration\":{\"KMSEncryptionConfig\":{\"AWSKMSKeyARN\":\"" key "\"}}"
#define KEY        "arn:aws:kms:us-east-1:1:key/a"
#define HTTP(more) "\"EndpointConfiguration\":{\"Url\":\"https://in.example/\"" more "}"
#define BACKUP     "\"S3Configuration\":{" PLACE "," KMS(KEY) "}"

static struct spec spec;
static struct error error;

static enum status read_config(enum destination kind, const char *text)
{
    static struct config wanted;
    struct arena arena = {0};
    const struct value *config = NULL;
    spec_init(&spec);
    (void)snprintf(spec.source, sizeof(spec.source), "clicks");
    (void)snprintf(spec.target, sizeof(spec.target), "own");
    wanted = (struct config){.spec = &spec};
    assert_int_equal(tree_read(&arena, bytes_of_string(text), &config), STATUS_OK);
    enum status status = config_read(kind, config, &wanted, &error);
    arena_release(&arena);
    return status;
}

static void expect_rejected(enum destination kind, const char *text, const char *part)
{
    assert_int_equal(read_config(kind, text), STATUS_INVALID);
    if (strstr(error.text, part) == NULL) {
        fail_msg("%s", error.text);
    }
}

TEST(each_bucket_has_the_key_of_its_own_configuration)
{
    assert_int_equal(read_config(DESTINATION_S3, "{" PLACE "," KMS(KEY) "}"), STATUS_OK);
    assert_string_equal(spec.kms_key, KEY);
    assert_string_equal(spec.backup_kms_key, "");
    assert_int_equal(read_config(DESTINATION_HTTP, "{" HTTP("") "," BACKUP "}"), STATUS_OK);
    assert_string_equal(spec.kms_key, "");
    assert_string_equal(spec.backup_kms_key, KEY);
    expect_rejected(DESTINATION_S3, "{" PLACE "," KMS("") "}", "AWSKMSKeyARN");
    expect_rejected(DESTINATION_S3, "{" PLACE "," KMS(KEY "\\n") "}", "AWSKMSKeyARN");
}

TEST(a_secret_that_no_request_would_have_is_rejected)
{
    assert_int_equal(
        read_config(DESTINATION_HTTP,
                    "{" HTTP("") "," BACKUP
                                 ",\"SecretsManagerConfiguration\":{\"Enabled\":false}}"),
        STATUS_OK);
    expect_rejected(DESTINATION_HTTP,
                    "{" HTTP("") "," BACKUP ",\"SecretsManagerConfiguration\":{\"Enabled\":true}}",
                    "give AccessKey");
    expect_rejected(DESTINATION_SPLUNK, "{\"SecretsManagerConfiguration\":{\"Enabled\":true}}",
                    "give HECToken");
    expect_rejected(DESTINATION_HTTP, "{" HTTP(",\"AccessKey\":\"key\\n\"") "," BACKUP "}",
                    "line break");
}
