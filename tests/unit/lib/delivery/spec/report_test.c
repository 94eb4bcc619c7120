/* Reports pass between releases. */
#include "lib/delivery/spec/report.h"

#include "tests/support/test.h"

TEST(the_count_of_gaps_is_behind_what_older_releases_read)
{
    struct json old = {.compact = true}, whole = {.compact = true};
    struct report report = {.records = 3, .gaps = 2};
    report_write(&report, &old);
    report_write_whole(&report, &whole);
    assert_memory_equal(whole.out.data, old.out.data, old.out.size);
    assert_int_equal(report_parse(buf_bytes(&whole.out), &report), STATUS_OK);
    assert_int_equal(report.gaps, 2);
    assert_int_equal(report_parse(buf_bytes(&old.out), &report), STATUS_OK);
    assert_int_equal(report.records, 3);
    assert_int_equal(report.gaps, 0);
    json_release(&old);
    json_release(&whole);
}

TEST(the_count_of_new_errors_is_behind_what_older_releases_read)
{
    static const char old[] = "{\"objects\":1,\"records\":3,\"done\":true}";
    struct json json = {.compact = true};
    struct redrive_report report = {.objects = 1, .records = 3, .failed = 2, .done = true};
    redrive_report_write(&report, &json);
    assert_memory_equal(json.out.data, old, sizeof(old) - 1);
    assert_int_equal(redrive_report_parse(buf_bytes(&json.out), &report), STATUS_OK);
    assert_int_equal(report.failed, 2);
    assert_int_equal(redrive_report_parse(bytes_of_string(old), &report), STATUS_OK);
    assert_int_equal(report.records, 3);
    assert_int_equal(report.failed, 0);
    json_release(&json);
}

TEST(a_rejected_record_is_behind_what_older_releases_read)
{
    static const char old[] = "{\"delivery\":1,\"version\":3}";
    struct json json = {.compact = true};
    struct release_order order = {.delivery = 1, .version = 3, .record = "a-b"};
    release_order_write(&order, &json);
    assert_memory_equal(json.out.data, old, sizeof(old) - 1);
    assert_int_equal(release_order_parse(buf_bytes(&json.out), &order), STATUS_OK);
    assert_string_equal(order.record, "a-b");
    assert_int_equal(release_order_parse(bytes_of_string(old), &order), STATUS_OK);
    assert_string_equal(order.record, "");
    json_release(&json);
}
