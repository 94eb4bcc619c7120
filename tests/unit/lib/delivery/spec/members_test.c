#include "lib/delivery/spec/members.h"

#include "base/cleanup.h"
#include "lib/delivery/spec/jq_syntax.h"
#include "tests/support/test.h"

static const char whole[] = "{\"a\":1,\"b\":[{\"c\":2}],\"c\":\"\\\"\",\"end\":null}";

static void assert_sees(const char *program, const char *record, const char *expected)
{
    AUTO(arena_release) struct arena arena = {0};
    struct jq_members members = {0};
    jq_syntax_find_members(program, &members);
    struct bytes kept = jq_members_keep(&members, bytes_of_string(record), &arena);
    assert_string_equal((const char *)arena_copy(&arena, kept).data, expected);
}

TEST(a_program_gets_the_members_that_it_names)
{
    static const char a[] = "{\"a\":1}", a_and_end[] = "{\"a\":1,\"end\":null}";
    assert_sees("now | strftime(\"%Y\")", whole, "{}");
    assert_sees(".a.c | .b, length, (. as $x | keys)", whole, a);
    assert_sees("if .a >= 1.5 and true then \"x\" else -.a end", whole, a);
    assert_sees("{c: .a | tostring, b: \"x\", end}", whole, a_and_end);
    assert_sees("(.a | floor) + .end", whole, a_and_end);
    assert_sees("if .a | not then 1 elif .end == null then 2 else 3 end", whole, a_and_end);
    assert_sees("\"\\(.a | tostring)-\\(.end?)\"", whole, a_and_end);
    assert_sees(".a[.end:] // [.a]", whole, a_and_end);
    assert_sees("{(.a): .end}", whole, a_and_end);
}

TEST(a_program_that_may_see_more_gets_all)
{
    static const char *const programs[] = {"",
                                           ".",
                                           "..",
                                           ".[]",
                                           ".[\"a\"]",
                                           ".\"a\"",
                                           ". | .a",
                                           "length",
                                           "has(\"a\")",
                                           ".a + length",
                                           "(.a | floor), keys",
                                           "{a: .a | floor, b: keys}",
                                           "{\"a\"}",
                                           "@json",
                                           "\"\\(.)\"",
                                           ".a[length]",
                                           ".a as $x | keys",
                                           ".a = 1 | keys",
                                           ".a |= 1 | keys",
                                           ".a //= 1 | keys",
                                           "if .a then 1 end | keys",
                                           "if .a | not then keys else 1 end",
                                           "def f: keys; f",
                                           "def now: keys; now",
                                           "try .a catch 1",
                                           "label $l | keys",
                                           "reduce .a as $x (1; 2)",
                                           ".a # | \\\n | keys",
                                           ".a +"};
    for (size_t i = 0; i < sizeof(programs) / sizeof(*programs); i++) {
        assert_sees(programs[i], whole, whole);
    }
}

TEST(members_stay_as_they_are_written)
{
    assert_sees(".a", " { \"a\" : 1.0 , \"b\":2,\"\\u0061\":[ ] }\n",
                "{ \"a\" : 1.0,\"\\u0061\":[ ]}");
}

TEST(unusual_records_stay_whole)
{
    static const char *const records[] = {"",         "{}",           "[1]",
                                          "7",        "{\"b\":NaN}",  "{\"b\":1,}",
                                          "{\"b\":1", "{\"b\":1} {}", "{\"b\":\"\\x\"}"};
    for (size_t i = 0; i < sizeof(records) / sizeof(*records); i++) {
        assert_sees(".a", records[i], records[i]);
    }
}
