#include "lib/record/times.h"

#include "lib/record/time_pattern.h"
#include "tests/support/test.h"

static const int64_t TEN = 1769940000000000; /* 2026-02-01T10:00:00Z */
static const int64_t HOUR = 3600000000;

static void assert_time(const char *text, bool is_quoted, int64_t expected)
{
    int64_t us = 0;
    const char *why = times_read_timestamp(bytes_of_string(text), is_quoted, &us);
    if (why != NULL || us != expected) {
        fail_msg("%s: %lld, %s", text, (long long)us, why == NULL ? "accepted" : why);
    }
}

static void assert_rejected(const char *const *texts, const char *reason)
{
    for (; *texts != NULL; texts++) {
        int64_t value = 0;
        const char *why = times_read_timestamp(bytes_of_string(*texts), true, &value);
        if (why == NULL || strstr(why, reason) == NULL) {
            fail_msg("%s: %s", *texts, why == NULL ? "accepted" : why);
        }
        assert_non_null(times_read_date(bytes_of_string(*texts), &value));
    }
}

TEST(spellings_with_one_meaning_are_read)
{
    static const char *const texts[] = {
        "2026-02-01T10:00:00Z",
        "2026-02-01t10:00:00z",
        "2026-02-01T10:00Z",
        "2026-2-1 10:00",
        "2026-02-01 10:00:00 UTC",
        "2026-02-01 11:00:00 +0100",
        "2026-02-01 11:00:00+01",
        "2026-02-01T15:30:00+05:30",
        "2026-01-31T23:00:00-11:00",
        "2026/02/01 10:00:00",
        "2026-02-01 11:00:00 +0100 CET",
        "2026-02-01 10:00:00.000000000 +0000 UTC",
        "2026-02-01T11:00+01:00[Europe/Berlin]",
        "2026-02-01T10:00Z[UTC]",
        "2026-02-01 11:00:00 +0100 CET m=+12.000345678",
        "2026-02-01T10:00:00+00:00Z",
        "/Date(1769940000000)/",
        "/Date(1769940000000+0100)/",
        "20260201T100000Z",
        "20260201100000",
        "20260201100000000",
        "2026-02-01 10:00:00 AM",
        "2026-02-01 1:00 pm +03",
        "Sun, 01 Feb 2026 10:00:00 GMT",
        "01/Feb/2026:11:00:00 +0100",
        "1 February 2026 10:00",
        "Sun Feb  1 10:00:00 2026",
        "Sun Feb 01 10:00:00 UTC 2026",
        "Sun Feb 01 11:00:00 +0100 2026",
        "Sun Feb 01 2026 11:00:00 GMT+0100 (Central European Standard Time)",
        "Feb 1, 2026, 10:00:00 AM",
        "1769940000",
        "1769940000000",
        "1769940000000000",
        "1769940000000000000",
        "1.76994e9"};
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        assert_time(texts[i], true, TEN);
    }
    assert_time("2026-02-01", true, TEN - 10 * HOUR);
    assert_time("20260201", true, TEN - 10 * HOUR);
    assert_time("2026-02-01 12:00 AM", true, TEN - 10 * HOUR);
    assert_time("2026-02-01+01:00", true, TEN - 11 * HOUR);
}

TEST(microseconds_are_kept)
{
    assert_time("2026-02-01 10:00:00,123", true, TEN + 123000);
    assert_time("2026-02-01T10:00:00.123456789Z", true, TEN + 123456);
    assert_time("1769940000.123456", false, TEN + 123456);
    assert_time("1769940000.1229999", false, TEN + 123000);
    assert_time("1769940000123.456", false, TEN + 123456);
    assert_time("1769940000123456", false, TEN + 123456);
    assert_time("1769940000123456789", false, TEN + 123456);
    assert_time("-1.5", false, -1500000);
    assert_time("0", true, 0);
    assert_time("253402300799999", false, 253402300799999000);
}

TEST(eleven_digits_are_seconds)
{
    assert_time("-11676000000", false, -11676000000000000);
    assert_time("20000000000", false, 20000000000000000);
    assert_time("9999999999", false, 9999999999000000);
    assert_time("99999999999", false, 99999999999000000);
    assert_time("-62135596800", false, -62135596800000000); /* the year 1 */
    assert_time("32503679999", false, 32503679999000000);   /* the end of 2999 */
}

TEST(an_ambiguous_spelling_is_rejected_as_such)
{
    assert_rejected((const char *[]){"01-02-26", "01-02-26 10:00:00", "01/02/2026", "13.02.2026",
                                     "26-Feb-01", "2026", "202602", "260201", "01022026", "46054",
                                     "202602011000", "2026-02-01 10:00:00 CST",
                                     "2026-02-01T10:00[Europe/Berlin]", NULL},
                    "ambiguous");
    int64_t us = 0;
    assert_non_null(
        strstr(times_read_timestamp(bytes_of_string("20260201"), false, &us), "ambiguous"));
}

TEST(each_part_has_its_usual_digits_and_range)
{
    assert_rejected((const char *[]){"2026-02-30", "2026-13-01", "2025-02-29", "2026-02-01 25:00",
                                     "2026-02-01 10:60", "2026-02-01 10:00+99", "0000-00-00",
                                     "2026-02-01 10:00+01:75", "2026-02-01 13:00 PM", NULL},
                    "no such");
    assert_rejected((const char *[]){"", "now", "2026-02", "2026-02-011", "2026-02/01", "026-02-01",
                                     "2026-02-01T", "2026-02-01-10", "2026-02-01 10:00+100",
                                     "10:00", "2026-02-01T10:00:00Zx", "Feb  1 10:00:00", "NaN",
                                     "1e30", NULL},
                    "");
}

TEST(a_date_is_a_day_or_its_midnight)
{
    static const char *const texts[] = {"2026-02-01",
                                        "2026-2-1",
                                        "20260201",
                                        "1 Feb 2026",
                                        "2026-02-01T00:00:00.000Z",
                                        "2026-02-01T00:00:00+09:00",
                                        "1769904000",
                                        "1769904000000"};
    int64_t days = 0;
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        assert_null(times_read_date(bytes_of_string(texts[i]), &days));
        assert_int_equal(days, 20485);
    }
    assert_null(times_read_date(bytes_of_string("1969-12-31"), &days));
    assert_int_equal(days, -1);
    assert_non_null(
        strstr(times_read_date(bytes_of_string("2026-01-31T23:00:00Z"), &days), "lost"));
    assert_non_null(strstr(times_read_date(bytes_of_string("20485"), &days), "ambiguous"));
}

TEST(near_misses_of_programs_spellings_are_rejected)
{
    static const char *const texts[] = {"2026-02-01T10:00:00+01:00Z", "/Date()/", "/Date(1",
                                        "/Date(9999999999999999999)/", NULL};
    assert_rejected(texts, "it is not a time");
}

TEST(a_definitions_formats_come_before_the_usual_spellings)
{
    static const struct {
        const char *formats, *text;
        int64_t us;
    } cases[] = {
        {"millis\n", "86400000", 24 * HOUR},
        {"seconds\n", "253402300799", 253402300799000000},
        {"micros\n", "-86400000000", -24 * HOUR},
        {"nanos\n", "-1", -1},
        {"dd/MM/yyyy HH:mm\n", "01/02/2026 10:00", TEN},
        {"M/d/YYYY h:mm:ss a\n", "2/1/2026 12:00:00 AM", TEN - 10 * HOUR},
        {"M/d/YYYY h:mm:ss a\n", "2/1/2026 1:00:00 PM", TEN + 3 * HOUR},
        {"yyyy-MM-dd'T'HH:mm:ss.SSS'Z'\n", "2026-02-01T10:00:00.12Z", TEN + 120000},
        {"millis\nddMMyyyyHHmmssSSSZ\n", "01022026110000005+01:00", TEN + 5000},
        {"EEE, d MMM yyyy H 'o''clock' z\n", "Sun, 1 Feb 2026 10 o'clock GMT", TEN},
        {"MM/dd/yyyy\ndd/MM/yyyy\n", "13/02/2026", TEN + (12 * 24 - 10) * HOUR},
    };
    int64_t us = 0;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        assert_null(time_format_check(cases[i].formats));
        assert_null(times_read_formatted(cases[i].formats, bytes_of_string(cases[i].text), &us));
        assert_int_equal(us, cases[i].us);
    }
    assert_non_null(times_read_formatted("yyyy-dd-MM", bytes_of_string("2026-02-13"), &us));
    assert_non_null(times_read_formatted("dd/MM/yyyy", bytes_of_string("01/02/26"), &us));
}

TEST(a_format_that_leaves_a_time_open_is_rejected)
{
    static const char *const formats[] = {"dd/MM/yy",     "HH:mm",   "yyyy-MM-dd hh:mm",
                                          "yyyy-MM-dd'T", "xxxx-ww", "yyyy-MM-ddTHH"};
    for (size_t i = 0; i < sizeof(formats) / sizeof(formats[0]); i++) {
        assert_non_null(time_format_check(formats[i]));
    }
}
