#include "lib/record/search.h"

#include <regex.h>
#include <stdio.h>

#include "base/cleanup.h"
#include "lib/record/path.h"
#include "lib/record/where.h"
#include "tests/support/test.h"

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

static enum status searched(const char *pattern, const char *text, enum search_effort effort)
{
    AUTO(record_search_release) struct record_search search = {0};
    enum status status = record_search_compile(&search, bytes_of_string(pattern), effort, NULL);
    return status == STATUS_OK ? record_search_test(&search, bytes_of_string(text)) : status;
}

static void assert_search(const char *pattern, const char *text, enum status expected)
{
    if (searched(pattern, text, SEARCH_BOUNDED) != expected ||
        searched(pattern, text, SEARCH_THOROUGH) != expected) {
        fail_msg("%s in %s is not %d", pattern, text, (int)expected);
    }
}

TEST(a_posix_expression_finds_what_regexec_finds)
{
    static const char *const patterns[] = {
        "\\<cat\\>",    "\\<cat",        "cat\\>",   "\\`cat",  "cat\\'",   "[\\]",
        "C:[\\]x[0-9]", "[\\/]x",        "^[^\\]+$", "[]a]",    "[^]a]",    "^a{,2}b",
        "^a**b",        "^(a|c){1}{2}b", ":)",       "[[.-.]]", "[[=a=]]b", "[[:digit:]]+",
        "(a)\\1",       "\\w+\\s\\w+",   "t.c",      "\\y",     "a||",      "\\{"};
    static const char *const texts[] = {"",         "cat",    "a cat.", "concat", "cats",
                                        "cat\ncat", "C:\\x1", "/x",     "b",      "aab",
                                        "aaab",     ":)",     "x-y",    "]",      "{"};
    for (size_t i = 0; i < COUNT(patterns); i++) {
        regex_t posix;
        assert_int_equal(regcomp(&posix, patterns[i], REG_EXTENDED | REG_NOSUB), 0);
        for (size_t k = 0; k < COUNT(texts); k++) {
            bool is_found = regexec(&posix, texts[k], 0, NULL, 0) == 0;
            assert_search(patterns[i], texts[k], is_found ? STATUS_OK : STATUS_NOT_FOUND);
        }
        regfree(&posix);
    }
}

TEST(the_forms_of_perl_keep_their_meaning)
{
    static const struct {
        const char *pattern, *with, *without;
    } cases[] = {
        {"order-\\d+", "order-17", "order-d"},
        {"(?i)^error", "ERROR", "no error"},
        {"^[\\w\\-.]+$", "a-b.c", "a b"},
        {"\\[[^\\]]*\\]x", "[a]x", "[a]b]x"},
        {"^[\\[\\]]+$", "[]", "a"},
        {"\\</b\\>", "a </b> c", "b"},
        {"\\Q[a)**\\E", "[a)**", "a"},
        {"^\\x{41}{2}$", "AA", "A"},
        {"a.+?b(?!c)", "axb", "axbc"},
        {"a/b", "a\\/b", "ab"},
    };
    for (size_t i = 0; i < COUNT(cases); i++) {
        assert_search(cases[i].pattern, cases[i].with, STATUS_OK);
        assert_search(cases[i].pattern, cases[i].without, STATUS_NOT_FOUND);
    }
    assert_search("(", "", STATUS_INVALID);
    assert_search("[a\\", "", STATUS_INVALID);
}

/* The empty group makes a pattern's literals unknown, and changes nothing else. */
TEST(the_literals_of_a_pattern_rule_out_no_match)
{
    static const char *const items[] = {
        "a",   "b", "ab",  "aba",   "bab",   "ä",        "\\.",  "\\|", ".",    "|",     "?",
        "*",   "+", "{0}", "{1,2}", "{",     "}",        "(",    ")",   "[a|]", "[^]b]", "[\\]a]",
        "[(]", "]", "\\w", "\\b",   "\\x61", "\\Qa|\\E", "(?i)", "^",   "$"};
    static const char *const texts[] = {"",      "a",        "ab",    "bab",  "abab",
                                        "ABA",   "aabb",     "baba.", "abaä", "ababab|",
                                        "ääab{", "bbab]aba", "a|aba"};
    uint32_t random = 1;
    for (int round = 0; round < 20000; round++) {
        char slow[80] = "(?:)";
        const char *quick = slow + strlen(slow);
        for (int i = 0; i < 2 + round % 5; i++) {
            random = random * 1664525 + 1013904223;
            (void)snprintf(slow + strlen(slow), sizeof(slow) - strlen(slow), "%s",
                           items[(random >> 16) % COUNT(items)]);
        }
        AUTO(record_search_release) struct record_search one = {0};
        AUTO(record_search_release) struct record_search other = {0};
        if (strchr("?*+{", *quick) != NULL ||
            record_search_compile(&one, bytes_of_string(quick), SEARCH_BOUNDED, NULL) !=
                STATUS_OK ||
            record_search_compile(&other, bytes_of_string(slow), SEARCH_BOUNDED, NULL) !=
                STATUS_OK) {
            continue;
        }
        for (size_t i = 0; i < COUNT(texts); i++) {
            if (record_search_test(&one, bytes_of_string(texts[i])) !=
                record_search_test(&other, bytes_of_string(texts[i]))) {
                fail_msg("%s in %s", quick, texts[i]);
            }
        }
    }
}

TEST(a_search_looks_behind_escapes)
{
    assert_search("^aä/b\\\\n cü$", "a\\u00e4\\/b\\n c\\u00fc", STATUS_OK);
    assert_search("xü", "\\/ x\\\\u00fc \\", STATUS_NOT_FOUND);
    assert_search("^/ \\\\uZZZZ x\\\\$", "\\/ \\uZZZZ x\\", STATUS_OK);
}

TEST(a_command_decides_a_posix_expression_that_backtracks)
{
    const char *text = "11111111111111111111111111111111111111111111111111! 1";
    assert_int_equal(searched("([0-9]+)+$", text, SEARCH_BOUNDED), STATUS_LIMIT);
    assert_int_equal(searched("([0-9]+)+$", text, SEARCH_THOROUGH), STATUS_OK);
    assert_int_equal(searched("(\\d+)+$", text, SEARCH_THOROUGH), STATUS_LIMIT);
}

static enum status parsed(const char *value)
{
    AUTO(arena_release) struct arena arena = {0};
    struct json_condition condition;
    return json_condition_parse(bytes_of_string("a"), "=", bytes_of_string(value), &arena,
                                &condition, NULL);
}

TEST(a_second_comparison_is_rejected)
{
    assert_int_equal(parsed("x and b > 1"), STATUS_INVALID);
    assert_int_equal(parsed("'x' OR b = 'y'"), STATUS_INVALID);
    assert_int_equal(parsed("1&&b!=2"), STATUS_INVALID);
    assert_int_equal(parsed("'x and b > 1'"), STATUS_OK);
    assert_int_equal(parsed("rock and roll"), STATUS_OK);
    assert_int_equal(parsed("/find?a=1&b=2"), STATUS_OK);
}

TEST(a_path_takes_the_last_of_equal_members_as_a_column_does)
{
    AUTO(arena_release) struct arena arena = {0};
    struct bytes record = bytes_of_string("{\"a\":{\"b\":1},\"a\":{\"b\":2,\"b\":3,\"c\":4},\"cut");
    struct bytes found;
    assert_int_equal(path_text(bytes_of_string("a.b"), record, &arena, &found), STATUS_OK);
    assert_true(bytes_equal(found, bytes_of_string("3")));
}

static void expect_where(const char *text, enum status wanted)
{
    static const char record[] =
        "{\"state\":\"OR\",\"n\":12,\"who\":\"O'Brien\",\"a and b=\":1,\"first name\":\"Ann Lee\","
        "\"song\":\"rock and roll\",\"url\":\"/?a=1&b=2\"}\n{\"other\":1}";
    AUTO(arena_release) struct arena arena = {0};
    struct json_condition condition;
    enum status status = where_parse(bytes_of_string(text), &arena, &condition, NULL);
    if (status == STATUS_OK && !json_condition_holds(&condition, bytes_of_string(record), &arena)) {
        status = STATUS_NOT_FOUND;
    }
    if (status != wanted) {
        fail_msg("%s: status %d", text, (int)status);
    }
}

TEST(all_comparisons_hold_in_one_object)
{
    expect_where("state = OR AND n > 9 and n <= 12", STATUS_OK);
    expect_where("state==\"OR\"&&n<>3", STATUS_OK);
    expect_where("who = O'Brien and song = 'rock and roll'", STATUS_OK);
    expect_where("$['a and b='] = 1 and first name = Ann Lee and url = /?a=1&b=2", STATUS_OK);
    expect_where("other = 1 and other < 2", STATUS_OK);
    expect_where("state = OR and n > 12", STATUS_NOT_FOUND);
    expect_where("state = WA and n > 9", STATUS_NOT_FOUND);
    expect_where("n = 12 and other = 1", STATUS_NOT_FOUND);
}

TEST(other_syntax_is_not_taken_for_a_value)
{
    static const char *const texts[] = {"n = 1 or n = 12",
                                        "n = 1 || 12",
                                        "n = 12 and",
                                        "n = 12 and who",
                                        "who and n = 12",
                                        "(n = 12)",
                                        "not n = 1",
                                        "n in (1, 12)",
                                        "n = 12, who = x",
                                        "1 < n < 20",
                                        "n => 1",
                                        "who =~ O",
                                        "n =",
                                        "= 1",
                                        "who = 'O"};
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        expect_where(texts[i], STATUS_INVALID);
    }
}
