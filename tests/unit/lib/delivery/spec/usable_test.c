/* Definitions that are well formed and cannot work. */
#include "lib/delivery/spec/usable.h"

#include <stdio.h>

#include "tests/support/test.h"

static struct spec spec;
static struct error error;

/* It stays readable, whatever is wrong with it. */
static const struct spec *parsed(const char *members)
{
    char body[2048];
    (void)snprintf(body, sizeof(body),
                   "{\"source\":\"s\",\"target\":\"t\",\"error_prefix\":\"bad/\",%s}", members);
    assert_int_equal(spec_parse(bytes_of_string(body), &spec, &error), STATUS_OK);
    return &spec;
}

static void expect_rejected(enum status status, const char *part)
{
    assert_int_equal(status, STATUS_INVALID);
    if (strstr(error.text, part) == NULL) {
        fail_msg("%s", error.text);
    }
}

TEST(a_prefix_names_only_keys_that_are_defined)
{
    (void)parsed("\"keys\":{\"user\":\".u\"},\"prefix\":\"!{partitionKeyFromQuery:user}/\"");
    assert_int_equal(spec_check_usable(&spec, &error), STATUS_OK);
    (void)parsed("\"keys\":{\"user\":\".u\"},"
                 "\"prefix\":\"!{partitionKeyFromQuery:user}/!{partitionKeyFromLambda:use}/\"");
    expect_rejected(spec_check_usable(&spec, &error), "'use'");
}

TEST(names_have_to_fit_the_kind_of_target)
{
    char members[1200];
    (void)snprintf(members, sizeof(members), "\"prefix\":\"%0300d/\"", 0);
    assert_int_equal(spec_check_usable(parsed(members), &error), STATUS_OK);
    assert_int_equal(spec_check_target(&spec, TARGET_S3, &error), STATUS_OK);
    expect_rejected(spec_check_target(&spec, TARGET_FOLDER, &error), "255 bytes");
    (void)snprintf(members, sizeof(members), "\"backup_prefix\":\"%01000d/\"", 0);
    expect_rejected(spec_check_usable(parsed(members), &error), "backup prefix is too long");
    expect_rejected(spec_check_backup(parsed("\"backup_prefix\":\"../\""), TARGET_FOLDER, &error),
                    "'..'");
    expect_rejected(spec_check_backup(&spec, TARGET_HTTP, &error), "directory or an S3 target");
    expect_rejected(spec_check_target(parsed("\"table\":\"Logs\""), TARGET_SEARCH, &error), "Logs");
    assert_int_equal(spec_check_target(&spec, TARGET_POSTGRES, &error), STATUS_OK);
}

TEST(a_folder_has_neither_keys_nor_storage_classes)
{
    expect_rejected(spec_check_target(parsed("\"kms_key\":\"k\""), TARGET_FOLDER, &error), "KMS");
    assert_int_equal(spec_check_target(&spec, TARGET_S3, &error), STATUS_OK);
    expect_rejected(spec_check_backup(parsed("\"backup_kms_key\":\"k\""), TARGET_FOLDER, &error),
                    "KMS");
    expect_rejected(
        spec_check_target(parsed("\"storage_class\":\"GLACIER_IR\""), TARGET_FOLDER, &error),
        "GLACIER_IR");
}

TEST(the_week_based_year_is_noticed_where_there_is_no_week)
{
    assert_true(spec_has_week_year(parsed("\"prefix\":\"!{timestamp:YYYY}/!{timestamp:MM}/\"")));
    assert_false(spec_has_week_year(parsed("\"prefix\":\"!{timestamp:YYYY}/!{timestamp:ww}/\"")));
    assert_false(spec_has_week_year(parsed("\"prefix\":\"Y/!{timestamp:'Y='yyyy}/\"")));
}

static enum status check_database(const char *query)
{
    static struct target target = {.type = TARGET_POSTGRES, .access_key = "weir", .secret = "a\nb"};
    (void)snprintf(target.url, sizeof(target.url), "postgresql://one,two:5433/db%s", query);
    assert_int_equal(target_check(&target, &error), STATUS_OK);
    return target_check_usable(&target, &error);
}

TEST(a_database_has_only_parameters_that_workers_follow)
{
    assert_int_equal(check_database(""), STATUS_OK);
    assert_int_equal(check_database("?sslmode=verify-ca&target_session_attrs=primary"), STATUS_OK);
    expect_rejected(check_database("?sslmode"), "sslmode is");
    expect_rejected(check_database("?sslmode=require&ssl=true"), "'ssl'");
    expect_rejected(check_database("?target_session_attrs=standby"), "read-write");
}

TEST(a_key_with_a_line_end_is_rejected_and_not_shown)
{
    static const struct target target = {.type = TARGET_HTTP, .secret = "sesame\n"};
    expect_rejected(target_check_usable(&target, &error), "line break");
    assert_null(strstr(error.text, "sesame"));
}
