#include "lib/delivery/spec/alternatives.h"

#include <string.h>

#include "base/cleanup.h"
#include "tests/support/test.h"

/* `expected` NULL: it is left to jq. */
static void assert_value(const char *expression, const char *record, const char *expected)
{
    AUTO(arena_release) struct arena arena = {0};
    struct alternatives alternatives;
    struct bytes value = {0};
    assert_true(alternatives_parse(expression, &alternatives));
    bool is_known = alternatives_evaluate(&alternatives, bytes_of_string(record), &arena, &value);
    assert_int_equal(is_known, expected != NULL);
    assert_true(expected == NULL || bytes_equal(value, bytes_of_string(expected)));
}

TEST(the_first_value_that_is_neither_null_nor_false_counts)
{
    static const char key[] = ".user.id // .[\"guest ids\"][1] // \"unknown\"";
    assert_value(key, " {\"user\": {\"id\": \"\\u00e4\"}}\n", "\xc3\xa4");
    assert_value(key, "{\"user\": {\"id\": -12}}", "-12");
    assert_value(key, "{\"user\": {\"id\": 0}}", "0");
    assert_value(key, "{\"user\": {\"id\": false}, \"guest ids\": [1, true]}", "true");
    assert_value(key, "{\"user\": null, \"guest ids\": [1]}", "unknown");
    assert_value(key, "{\"user\": {\"id\": 1}, \"user\": {}}", "unknown");
    assert_value(key, "{\"user\": {\"id\": \"\"}}", "");
    assert_value(key, "{\"user\": {\"id\": []}}", "");
    assert_value("( .a//7 )", "{}", "7");
    assert_value(".a // false", "{}", "false");
    assert_value(".a // .b", "{}", "");
}

TEST(unusual_records_are_left_to_jq)
{
    static const char *const records[] = {"",
                                          "[]",
                                          "{\"a\": 1}",
                                          "{\"a\": {\"b\": 1.0}}",
                                          "{\"a\": {\"b\": 1e3}}",
                                          "{\"a\": {\"b\": -0}}",
                                          "{\"a\": {\"b\": 9007199254740993}}",
                                          "{\"a\": {\"b\": \"\xff\"}}",
                                          "{\"a\": {\"b\": 1}, \"c\": NaN}",
                                          "{\"a\": {\"b\": 1},}",
                                          "{\"a\": {\"b\": 1}} {}",
                                          "{\"a\": {\"b\": 1}"};
    for (size_t i = 0; i < sizeof(records) / sizeof(records[0]); i++) {
        assert_value(".a.b // \"none\"", records[i], NULL);
    }
}

TEST(other_expressions_have_no_shortcut)
{
    static const char *const others[] = {
        ". // 1",      ".a //",     ".a //= 1",    ".a-b // 1",        ".a // 1.5",
        ".a // now",   ".a[] // 1", ".a[-1] // 1", ".a // \"\\(.b)\"", ".a // 1 | -.",
        "(.a) // (1)", "(.a // 1",  ".a? // 1",    ".a // truer",      ".a // .b // .c // .d // 1"};
    for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++) {
        struct alternatives alternatives;
        assert_false(alternatives_parse(others[i], &alternatives));
    }
}
