/* Reading JSON that is empty or cut short. Each text ends where a protected page begins, so reading
 * beyond it is a crash in every build. */
#include "base/json_reader.h"

#include <sys/mman.h>
#include <unistd.h>

#include "tests/support/test.h"

typedef bool reader(struct json_reader *json);

/* What `accepts` says of the first `size` bytes of the text. */
static bool read_prefix(reader *accepts, const char *text, size_t size)
{
    size_t page = (size_t)sysconf(_SC_PAGESIZE);
    uint8_t *pages =
        mmap(NULL, 2 * page, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    assert_true(pages != MAP_FAILED);
    assert_int_equal(mprotect(pages + page, page, PROT_NONE), 0);
    uint8_t *end = pages + page;
    memcpy(end - size, text, size);
    struct arena arena = {0};
    struct json_reader json = {
        .at = end - size, .end = end, .arena = &arena, .depth_max = JSON_DEPTH_MAX};
    bool accepted = accepts(&json);
    assert_true(json.at <= json.end);
    arena_release(&arena);
    assert_int_equal(munmap(pages, 2 * page), 0);
    return accepted;
}

/* The text is accepted, and none of its prefixes is, down to the empty one. */
static void assert_needs_all(reader *accepts, const char *text)
{
    for (size_t size = 0; size <= strlen(text); size++) {
        assert_int_equal(read_prefix(accepts, text, size), size == strlen(text));
    }
}

static bool is_ok(enum status status)
{
    assert_true(status == STATUS_OK || status == STATUS_INVALID);
    return status == STATUS_OK;
}

static struct bytes rest_of(const struct json_reader *json)
{
    return bytes_of(json->at, (size_t)(json->end - json->at));
}

static bool peek(struct json_reader *json)
{
    return json_peek(json) != 0;
}

static bool take_comma(struct json_reader *json)
{
    return json_take(json, ',');
}

static bool take_zero(struct json_reader *json)
{
    return json_take(json, 0);
}

static bool take_null(struct json_reader *json)
{
    return json_take_word(json, "null");
}

static bool read_raw(struct json_reader *json)
{
    struct bytes text;
    bool escaped;
    return is_ok(json_read_raw(json, &text, &escaped));
}

static bool read_string(struct json_reader *json)
{
    struct bytes text;
    return is_ok(json_read_string(json, &text));
}

static bool read_name(struct json_reader *json)
{
    struct bytes name;
    return is_ok(json_read_name(json, &name));
}

static bool read_number(struct json_reader *json)
{
    struct json_decimal number;
    return is_ok(json_read_number(json, &number));
}

static bool unescape(struct json_reader *json)
{
    struct bytes text;
    return is_ok(json_unescape(json, rest_of(json), &text)) && text.size > 0;
}

static bool has_controls(struct json_reader *json)
{
    return json_has_controls(rest_of(json));
}

static bool skip_value(struct json_reader *json)
{
    return is_ok(json_skip(json));
}

TEST(nothing_is_taken_at_the_end)
{
    assert_needs_all(peek, " \n\r\tx");
    assert_needs_all(take_comma, "  ,");
    assert_needs_all(take_null, "null");
    assert_false(read_prefix(take_zero, "", 0));
    assert_false(read_prefix(take_zero, " ", 1));
}

TEST(a_string_needs_both_quotes)
{
    static const char *const strings[] = {
        "\"\"", "\"short\"", "\"a\\\"b\\\\\"", "\"\\ud83d\\ude00 \xc3\xa9\"",
        "\"longer than the forty-eight bytes that the fast path reads\""};
    for (size_t i = 0; i < sizeof(strings) / sizeof(*strings); i++) {
        assert_needs_all(read_raw, strings[i]);
        assert_needs_all(read_string, strings[i]);
        assert_needs_all(skip_value, strings[i]);
    }
    assert_false(read_prefix(read_raw, "ab\"", 3));
    assert_false(read_prefix(read_string, "ab\"", 3));
    assert_needs_all(read_name, " \"name\" :");
}

TEST(escapes_and_controls_are_looked_for_within_the_text)
{
    assert_needs_all(unescape, "\\n");
    assert_needs_all(unescape, "\\u00e9");
    assert_needs_all(unescape, "\\ud83d\\ude00");
    assert_needs_all(has_controls, "more than two words of eight\n");
}

TEST(a_number_ends_in_a_digit)
{
    static const char *const numbers[] = {"0", "-0.5", "-12.25e+10", "1E-2"};
    for (size_t i = 0; i < sizeof(numbers) / sizeof(*numbers); i++) {
        const char *text = numbers[i];
        for (size_t size = 0; size <= strlen(text); size++) {
            bool is_whole = size > 0 && text[size - 1] >= '0' && text[size - 1] <= '9';
            assert_int_equal(read_prefix(read_number, text, size), is_whole);
            assert_int_equal(read_prefix(skip_value, text, size), is_whole);
        }
    }
}

TEST(only_a_whole_value_is_skipped)
{
    assert_needs_all(skip_value, "true");
    assert_needs_all(skip_value, "[]");
    assert_needs_all(skip_value,
                     " {\"a\": [1, -2.5e3, {}, [null, false]], \"b\\n\": {\"c\": \"d\"}}");
}

static bool skip_without_arena(struct json_reader *json)
{
    json->arena = NULL;
    return skip_value(json);
}

TEST(escapes_are_checked_but_not_copied_when_a_value_is_skipped)
{
    assert_needs_all(skip_without_arena, "{\"\\u00e4\": [\"\\\"\\\\\", \"\\ud83d\\ude00 \\n\"]}");
    const char *wrong[] = {"\"\\x\"", "\"\\n\\u12\"", "\"\\ud83d\"", "{\"\\q\": 1}", "\"\\n\xff\""};
    for (size_t i = 0; i < sizeof(wrong) / sizeof(*wrong); i++) {
        assert_false(read_prefix(skip_without_arena, wrong[i], strlen(wrong[i])));
    }
}

TEST(a_reader_without_a_buffer_is_empty)
{
    reader *const readers[] = {peek,        take_comma, take_zero,   take_null, read_raw,
                               read_string, read_name,  read_number, skip_value};
    for (size_t i = 0; i < sizeof(readers) / sizeof(*readers); i++) {
        struct json_reader json = {.depth_max = 1};
        assert_false(readers[i](&json));
        assert_null(json.at);
    }
}
