/* Only the format of a command's printf() can break a line or move the cursor. */
#include "apps/cli/common/print.h"

#include "base/cleanup.h"
#include "tests/support/test.h"

static char output[256];

#define assert_prints(expected, ...)                    \
    do {                                                \
        FILE *real = stdout;                            \
        stdout = fmemopen(output, sizeof(output), "w"); \
        int size = printf(__VA_ARGS__);                 \
        (void)fclose(stdout);                           \
        stdout = real;                                  \
        assert_string_equal(output, expected);          \
        assert_int_equal(size, strlen(expected));       \
    } while (0)

TEST(arguments_are_escaped_and_the_format_is_not)
{
    assert_prints("a\\u000ab\n", "%s\n", "a\nb");
    assert_prints("\n\033[1m\\u001b 7%\t\\u000a\n\n\\u000d", "\n\033[1m%c %d%%\t%.*s\n\n%s", 27, 7,
                  1, "\nx", "\r");
    assert_prints("\\u0000x  |", "%c%-3s|", 0, "x");
}

TEST(all_that_a_terminal_obeys_is_escaped)
{
    assert_prints("\\u007f\\u0085\\u009b", "%s", "\x7f\xc2\x85\xc2\x9b");
    assert_prints("\\u2028\\u202e\\u2066\\u2069\\u202c\\u200f", "%s",
                  "\xe2\x80\xa8\xe2\x80\xae\xe2\x81\xa6\xe2\x81\xa9\xe2\x80\xac\xe2\x80\x8f");
    assert_prints("\\ufffd[\\ufffd\\ufffd\\ufffd\\ufffd", "%s", "\x9b[\xc0\x8a\xe2\x80");
    assert_prints("Łódź\xc2\xa0表 😀 שלום a\\b", "%s", "Łódź\xc2\xa0表 😀 שלום a\\b");
}

TEST(a_text_of_several_lines_keeps_its_layout)
{
    AUTO(buf_release) struct buf out = {0};
    assert_int_equal(print_append(&out, bytes_of_string("a\r\n\tb\rc\033\n"), PRINT_LINES),
                     STATUS_OK);
    assert_true(bytes_equal(buf_bytes(&out), bytes_of_string("a\r\n\tb\\u000dc\\u001b\n")));
}
