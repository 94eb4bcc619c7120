#include "lib/delivery/spec/spec.h"

#include <stdio.h>

#include "lib/delivery/spec/report.h"
#include "lib/delivery/spec/target.h"
#include "tests/support/test.h"

TEST(what_is_written_is_read_again)
{
    struct spec spec, again;
    struct json json = {.compact = true};
    struct error error = {0};
    spec_init(&spec);
    (void)snprintf(spec.source, sizeof(spec.source), "clicks");
    (void)snprintf(spec.target, sizeof(spec.target), "lake");
    (void)snprintf(spec.prefix, sizeof(spec.prefix), "u=!{partitionKeyFromQuery:u}/");
    (void)snprintf(spec.error_prefix, sizeof(spec.error_prefix), "errors/");
    spec.interval_ms = 0;
    spec.format = FORMAT_GZIP;
    spec.delimit = SPEC_DELIMIT_NEVER;
    spec.keys[0] = (struct spec_key){.name = "u", .path = ".user[\"first name\"]"};
    spec.key_count = 1;
    spec_write(&spec, &json);
    assert_false(json.failed);
    assert_int_equal(spec_parse(buf_bytes(&json.out), &again, &error), STATUS_OK);
    assert_memory_equal(&spec, &again, sizeof(spec));
    json_release(&json);
}

TEST(a_report_is_read_as_it_was_written)
{
    const struct report report = {.shards = 2, .records = 1000, .trouble = "no \"bucket\""};
    struct report again;
    struct json json = {0};
    report_write(&report, &json);
    assert_int_equal(report_parse(buf_bytes(&json.out), &again), STATUS_OK);
    assert_fields_equal(&report, &again, shards, worker);
    json_release(&json);
}

static void assert_refused(const char *body, const char *why)
{
    struct spec spec;
    struct error error = {0};
    assert_int_equal(spec_parse(bytes_of_string(body), &spec, &error), STATUS_INVALID);
    if (strstr(error.text, why) == NULL) {
        fail_msg("%s: %s", body, error.text);
    }
}

TEST(a_definition_that_is_not_understood_whole_is_refused)
{
    assert_refused("", "JSON");
    assert_refused("[]", "JSON");
    assert_refused("{\"source\":\"a\",\"target\":\"b\",\"colour\":1}", "colour");
    assert_refused("{\"source\":\"a\",\"target\":\"b\",\"compression\":\"lzma\"}", "compression");
    assert_refused("{\"source\":\"a\",\"target\":\"b\",\"size\":-1}", "size");
    assert_refused("{\"source\":\"a\"}", "target");
    assert_refused("{\"source\":\"a\",\"target\":\"b\",\"time_zone\":\"../x\"}", "time zone");
    assert_refused("{\"source\":\"a\",\"target\":\"b\",\"prefix\":\"!{timestamp:bb}\"}", "prefix");
    assert_refused("{\"source\":\"a\",\"target\":\"b\"", "JSON");
}

TEST(targets_name_a_folder_or_a_store)
{
    struct target target;
    struct error error = {0};
    static const char *const good[] = {
        "{\"path\":\"/srv/lake\"}",
        "{\"type\":\"s3\",\"url\":\"http://127.0.0.1:9000\",\"region\":\"us-east-1\","
        "\"path_style\":true,\"access_key\":\"k\"}"};
    static const char *const bad[] = {
        "{\"path\":\"lake\"}",
        "{\"type\":\"s3\",\"url\":\"ftp://a\",\"region\":\"r\",\"access_key\":\"k\"}",
        "{\"type\":\"s3\",\"url\":\"https://a/b\",\"region\":\"r\",\"access_key\":\"k\"}",
        "{\"type\":\"s3\",\"url\":\"https://a\",\"access_key\":\"k\"}"};
    for (size_t i = 0; i < 2; i++) {
        assert_int_equal(target_parse(bytes_of_string(good[i]), &target, &error), STATUS_OK);
    }
    for (size_t i = 0; i < 4; i++) {
        assert_int_equal(target_parse(bytes_of_string(bad[i]), &target, &error), STATUS_INVALID);
    }
}
