/* Which objects a redrive takes for a delivery's errors. */
#include "apps/delivery/record/failure.h"
#include "apps/delivery/transfer/object.h"
#include "lib/delivery/name/name.h"
#include "tests/support/test.h"

#define TAIL "-1-2026-02-01-00-00-00-01234567-89ab-4def-8123-456789abcdef"
#define TYPE "!{firehose:error-output-type}"

TEST(errors_are_found_however_their_prefix_ends_and_those_of_others_are_not)
{
    static const struct {
        const char *prefix, *own, *other;
    } all[] = {
        {"errors", "errorsprocessing-failed/2026/raw" TAIL,
         "errorsprocessing-failed/2026/my-raw" TAIL},
        {TYPE "/", "processing-failed/raw" TAIL, "processing-failed/my-raw" TAIL},
        {TYPE "/bad-", "processing-failed/bad-raw" TAIL, "processing-failed/bad-bad-raw" TAIL},
        {"e/" TYPE, "e/processing-failedraw" TAIL, "e/processing-failedmy-raw" TAIL},
        {"e/" TYPE "_", "e/processing-failed_raw" TAIL, "e/processing-failed_my-raw" TAIL},
        {TYPE "/!{timestamp:yyyy/}", "splunk-failed/2026/raw" TAIL, "splunk-failed/2026/draw" TAIL},
        {TYPE "/!{timestamp:yyyy/MM}", "splunk-failed/2026/02raw" TAIL,
         "splunk-failed/2026/02draw" TAIL},
        {TYPE "/!{firehose:random-string}", "splunk-failed/0123456789araw" TAIL,
         "splunk-failed/0123456789adraw" TAIL},
    };
    for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++) {
        const char *time = error_object_time("raw", all[i].prefix, all[i].own);
        if (time == NULL || strncmp(time, "2026-02-01", 10) != 0 ||
            error_object_time("raw", all[i].prefix, all[i].other) != NULL) {
            fail_msg("%s", all[i].prefix);
        }
    }
}

TEST(other_errors_of_a_function_do_not_replace_those_of_a_table)
{
    static struct plan plan = {.spec = {.function = "f", .table = "t", .error_prefix = "e/"}};
    const struct name_origin origin = {.delivery = 1};
    const char *const lines[] = {"a\nb\n", "a\nb\n", "a\n"};
    struct buf names[3] = {0};
    plan.zone = zone_utc();
    for (size_t i = 0; i < 3; i++) {
        struct group group = {
            .error_type = FAILED_PROCESSING,
            .data = {.data = (uint8_t *)(uintptr_t)lines[i], .size = strlen(lines[i])}};
        object_digest_errors(&plan.spec, &group);
        assert_int_equal(object_name("raw", &plan, &origin, &group, &names[i]), STATUS_OK);
    }
    assert_true(bytes_equal(buf_bytes(&names[0]), buf_bytes(&names[1])));
    assert_false(bytes_equal(buf_bytes(&names[0]), buf_bytes(&names[2])));
    assert_int_equal(buf_append(&names[0], "", 1), STATUS_OK);
    assert_true(name_has_checksum((const char *)names[0].data));
    assert_false(name_has_checksum("e/raw" TAIL));
    for (size_t i = 0; i < 3; i++) {
        buf_release(&names[i]);
    }
    zone_free(plan.zone);
}
