#include "lib/delivery/spec/expression.h"

#include <stdint.h>
#include <string.h>

#include "lib/delivery/spec/jq_syntax.h"
#include "tests/support/test.h"

TEST(an_expression_ends_at_a_comma_of_its_own)
{
    static const char text[] = "[.a, (.b, \"c,\\\"\\(.d, \")\")\")] | join(\",\") # a, b\n, next";
    assert_int_equal(expression_length(text), strlen(text) - strlen(", next"));
    assert_int_equal(expression_length(".a"), 2);
    assert_true(expression_length("(.a") == SIZE_MAX);
    assert_true(expression_length(".a]") == SIZE_MAX);
    assert_true(expression_length("\"a") == SIZE_MAX);
}

TEST(what_follows_from_more_than_the_record_is_refused)
{
    static const char *const good[] = {".user.id",
                                       ".now",
                                       "if .a then \"now\" else .input end",
                                       "[.a, .b] | join(\",\")",
                                       ".env.b|tostring",
                                       "now",
                                       "{env: .a, input}"};
    static const char *const bad[] = {"",
                                      "{a: env}",
                                      "{a: [1, env]}",
                                      "{(env.A): 1}",
                                      "\"\\(env.HOME)\"",
                                      ".a | $ENV.b",
                                      ".a, b",
                                      "[.a, input]",
                                      "include \"x\"; .a"};
    for (size_t i = 0; i < sizeof(good) / sizeof(good[0]); i++) {
        struct error error = {0};
        if (expression_check(good[i], &error) != STATUS_OK) {
            fail_msg("%s", error.text);
        }
    }
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        if (expression_check(bad[i], NULL) != STATUS_INVALID) {
            fail_msg("%s is taken", bad[i]);
        }
    }
}

TEST(undefined_functions_are_found)
{
    static const char *const good[] = {
        "", ".a | ascii_downcase | @base64", "{user, b: (.t / 1e3 | floor)} # no call",
        "def part(f; $n): f[:n]; part(.a; 2)",
        ". as {a: $x} | if $x then \"a \\($x | tojson) b\" else null end"};
    static const char *const bad[] = {".a | lower", "{a: lower}", "\"\\(lower)\"",
                                      "def lowered: .; .default | lower"};
    struct error error;
    for (size_t i = 0; i < sizeof(good) / sizeof(good[0]); i++) {
        assert_int_equal(expression_check_program(good[i], &error), STATUS_OK);
    }
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        assert_int_equal(expression_check_program(bad[i], &error), STATUS_INVALID);
        assert_non_null(strstr(error.text, "no function lower "));
    }
}

TEST(what_jq_cannot_compile_is_rejected)
{
    static const char *const good[] = {
        "{\r\n\tregion, # why\r\n\tyear: .time[0:4],\r\n}",
        "try (.a.\"b c\"[-1]? // .5) catch \"x\"",
        "reduce .[] as [$a] (0; . + $a) | @text \"\\(.)\"",
        "label $out | if . then . elif .end then 1 else break $out end"};
    static const char *const bad[] = {
        "{a: .a b: .b}", ".a |",      "{a: 'x'}", "if .a then 1 else 2",
        ".a && .b",      "$.user.id", "$user",    ".a | ltrimstr",
        "test(\"\\d\")", ".a.",       "{a = .a}"};
    struct error error;
    for (size_t i = 0; i < sizeof(good) / sizeof(good[0]); i++) {
        assert_int_equal(jq_syntax_check(good[i], &error), STATUS_OK);
    }
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        assert_int_equal(jq_syntax_check(bad[i], &error), STATUS_INVALID);
    }
}
