#include "lib/record/moment.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "tests/support/test.h"

static const uint64_t now_ms = 1766498401234; /* 2025-12-23T14:00:01.234Z */

static void in_zone(const char *zone)
{
    assert_int_equal(setenv("TZ", zone, 1), 0);
    tzset();
}

static void expect(const char *text, uint64_t ms)
{
    struct error error = {0};
    uint64_t read = 0;
    if (moment_read(text, now_ms, &read, &error) != STATUS_OK || read != ms) {
        fail_msg("'%s' is %llu: %s", text, (unsigned long long)read, error.text);
    }
}

static void refuse(const char *text, const char *says)
{
    struct error error = {0};
    uint64_t read = 0;
    assert_int_equal(moment_read(text, now_ms, &read, &error), STATUS_INVALID);
    if (strstr(error.text, says) == NULL) {
        fail_msg("'%s': %s", text, error.text);
    }
}

TEST(moments_are_read_as_people_write_them)
{
    in_zone("UTC");
    expect("2025-12-23T14:00:01.234Z", now_ms);
    expect("2025-12-23 14:00", now_ms - 1234);
    expect("2025-12-23T15:00:01.234+01:00", now_ms);
    expect("2025-12-23T08:00:01,234-0600", now_ms);
    expect("2025-12-23 14:00:01 UTC", now_ms - 234);
    expect("14:00", now_ms - 1234);
    expect("2025-12-23", now_ms - 1234 - 14 * 3600000);
    expect("today", now_ms - 1234 - 14 * 3600000);
    expect("yesterday", now_ms - 1234 - 38 * 3600000);
    expect("yesterday 14:00", now_ms - 1234 - 24 * 3600000);
    expect("now", now_ms);
}

TEST(durations_are_ago)
{
    expect("1h", now_ms - 3600000);
    expect("-1h", now_ms - 3600000);
    expect("1 hour ago", now_ms - 3600000);
    expect("1h30m ago", now_ms - 5400000);
    expect("2 days ago", now_ms - 172800000);
}

TEST(numbers_since_1970_are_told_apart_by_their_size)
{
    expect("1766498401", 1766498401000);
    expect("1766498401.25", 1766498401250);
    expect("1766498401234", now_ms);
    expect("1766498401234567", now_ms);
    expect("0", 0);
    expect("601.0", 601000);
    expect("@601", 601000);
    expect("601", 601000);
}

TEST(the_local_zone_counts_where_none_is_given)
{
    in_zone("EST5EDT,M3.2.0,M11.1.0");
    expect("2025-12-23 09:00", now_ms - 1234);
    expect("2025-12-23T14:00:01.234Z", now_ms);
    refuse("2025-11-02 01:30", "twice");
    refuse("2025-03-09 02:30", "never was");
    in_zone("UTC");
}

TEST(what_is_no_time_or_has_two_readings_is_refused)
{
    refuse("", "not a time");
    refuse("2025-02-30T00:00:00Z", "no such day");
    refuse("2025-13-01", "no such day");
    refuse("2025-12-23 25:00", "no such day");
    refuse("03/04/2025", "day and month");
    refuse("20251223", "two readings");
    refuse("1969-12-31", "before 1970");
    refuse("2025-12-23T", "not a time");
    refuse("2025-12-23 14:00 tomorrow", "not a time");
    refuse("soon", "write 2026-12-23 14:00");
    refuse("23:59", "still to come");
}

TEST(a_schedule_may_name_later_today_and_tomorrow)
{
    struct error error;
    uint64_t ms = 0;
    in_zone("UTC");
    assert_int_equal(moment_read_future("15:00", now_ms, &ms, &error), STATUS_OK);
    assert_int_equal(ms, now_ms - 1234 + 3600000);
    assert_int_equal(moment_read_future("tomorrow 09:00", now_ms, &ms, &error), STATUS_OK);
    assert_int_equal(ms, now_ms - 1234 + 19 * 3600000);
    refuse("tomorrow", "not a time");
}
