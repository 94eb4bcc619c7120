/* The rows of streams, and through them the reading and writing of values. */
#include "lib/setting/stream.h"

#include "base/cleanup.h"
#include "base/limits.h"
#include "tests/support/test.h"

static const char *canonical(const char *name, const char *text)
{
    static char out[SETTING_TEXT_BYTES];
    static struct error error;
    return stream_setting_canonical(stream_setting_find(name), text, out, &error) == STATUS_OK
               ? out
               : error.text;
}

TEST(a_new_stream_has_every_default)
{
    const Weir__StreamAttributes stream = WEIR__STREAM_ATTRIBUTES__INIT;
    char text[SETTING_TEXT_BYTES];
    for (size_t i = 0; i < STREAM_SETTING_COUNT; i++) {
        const struct setting *row = &stream_settings[i].row;
        stream_setting_text(&stream_settings[i], 24, &stream, text);
        assert_string_equal(text, row->fallback);
        assert_string_equal(canonical(row->name, row->fallback), row->fallback);
        assert_int_not_equal(stream_settings[i].needs, ACCESS_NO_RULE);
    }
}

TEST(a_change_carries_the_bounds_of_every_row)
{
    const Weir__StreamAttributes stream = WEIR__STREAM_ATTRIBUTES__INIT;
    char text[SETTING_TEXT_BYTES];
    for (size_t i = 0; i < 2 * (size_t)STREAM_SETTING_COUNT; i++) {
        const struct stream_setting *setting = &stream_settings[i / 2];
        const char *bound = i % 2 == 0 ? setting->row.low : setting->row.high;
        AUTO(arena_release) struct arena arena = {0};
        Weir__StreamControl change = WEIR__STREAM_CONTROL__INIT;
        if (bound != NULL) {
            assert_int_equal(stream_setting_put(setting, bound, &stream, &arena, &change),
                             STATUS_OK);
            uint64_t sent = stream_setting_sent(setting, &change);
            setting_write(&setting->row, sent, text);
            assert_string_equal(text, canonical(setting->row.name, bound));
            assert_int_equal(setting_check(&setting->row, sent, NULL), STATUS_OK);
        }
    }
    const struct setting *wait = &stream_setting_find("third-copy")->row;
    assert_int_equal(setting_check(wait, THIRD_COPY_MS_MAX, NULL), STATUS_OK);
    assert_int_equal(setting_check(wait, THIRD_COPY_MS_MAX + 1, NULL), STATUS_INVALID);
}

TEST(equal_values_get_equal_texts)
{
    static const char *const cases[][3] = {
        {"retention", "24", "24h"},
        {"retention", "1d", "24h"},
        {"retention", "168h", "7d"},
        {"retention", "1.5 years", "13140h"},
        {"retention", "Forever", "forever"},
        {"retention", "876000", "forever"},
        {"retention-size", "1024 MiB", "1GiB"},
        {"retention-size", "10MB", "10MiB"},
        {"record-size", "2048", "2MiB"},
        {"record-size", "1025", "1025KiB"},
        {"third-copy", "0", "0ms"},
        {"write-bytes", "10000000", "10MB"},
        {"write-bytes", "1001", "1001"},
        {"metrics", "OutgoingBytes, IncomingBytes", "IncomingBytes,OutgoingBytes"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        assert_string_equal(canonical(cases[i][0], cases[i][1]), cases[i][2]);
    }
}

TEST(a_refusal_says_what_the_setting_takes)
{
    static const char *const bad[] = {"", "0", "90m", "11y", "87601", "y", "1.2.3y", "1yy", "-1y"};
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        assert_memory_equal(canonical("retention", bad[i]), "--retention", 11);
    }
    assert_string_equal(canonical("retention", "90m"),
                        "--retention must be from 1h to 10y in whole hours or forever, not '90m'");
    assert_string_equal(canonical("mode", "on"), "--mode must be provisioned|on-demand, not 'on'");
    assert_string_equal(canonical("read-calls", "0"),
                        "--read-calls must be from 1 to 4294967295 or cluster or none, not '0'");
}

TEST(only_a_shorter_retention_deletes)
{
    const struct stream_setting *size = stream_setting_find("retention-size");
    assert_true(stream_setting_deletes(size, "none", "1GiB"));
    assert_true(stream_setting_deletes(size, "2GiB", "1GiB"));
    assert_false(stream_setting_deletes(size, "1GiB", "1GiB"));
    assert_false(stream_setting_deletes(size, "1GiB", "none"));
    assert_true(stream_setting_deletes(stream_setting_find("retention"), "forever", "10y"));
    assert_false(stream_setting_deletes(stream_setting_find("record-size"), "2MiB", "1MiB"));
}
