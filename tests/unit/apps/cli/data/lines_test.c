/* Lines of any length, from what gives them piece by piece. */
#include <stdio.h>
#include <unistd.h>

#include "apps/cli/data/lines.h"
#include "tests/support/test.h"

enum { LINE_MAX_BYTES = 100 };

struct source {
    int to;
    struct lines lines;
};

static void open_source(struct source *source)
{
    int ends[2];
    assert_int_equal(pipe(ends), 0);
    *source = (struct source){.to = ends[1],
                              .lines = {.fd = ends[0], .stop = -1, .bytes_max = LINE_MAX_BYTES}};
}

static void close_source(struct source *source)
{
    lines_release(&source->lines);
    assert_int_equal(close(source->lines.fd), 0);
}

static void give(const struct source *source, const void *data, size_t size)
{
    assert_int_equal(write(source->to, data, size), size);
}

static void expect_line(struct source *source, const char *text)
{
    struct bytes line;
    assert_int_equal(lines_next(&source->lines, &line), LINES_ONE);
    assert_int_equal(line.size, strlen(text));
    assert_memory_equal(line.data, text, line.size);
}

static void expect_got(struct source *source, enum lines_got got)
{
    struct bytes line;
    assert_int_equal(lines_next(&source->lines, &line), got);
}

TEST(lines_come_without_their_ends)
{
    struct source source;
    open_source(&source);
    give(&source, "one\n\nthr", 8);
    expect_line(&source, "one");
    expect_line(&source, "");
    give(&source, "ee\r\nlast", 8);
    expect_line(&source, "three");
    assert_int_equal(close(source.to), 0);
    expect_line(&source, "last");
    expect_got(&source, LINES_END);
    close_source(&source);
}

TEST(files_of_windows_have_the_same_lines)
{
    struct source source;
    open_source(&source);
    give(&source, "\xef\xbb", 2);
    give(&source,
         "\xbf"
         "anna,x\r\n\r\nbob\ry\r\n\r",
         19);
    assert_int_equal(close(source.to), 0);
    expect_line(&source, "anna,x");
    expect_line(&source, "");
    expect_line(&source, "bob\ry");
    expect_line(&source, "\r");
    expect_got(&source, LINES_END);
    close_source(&source);
}

TEST(utf16_is_no_text_of_ours)
{
    struct source source;
    open_source(&source);
    give(&source,
         "\xff\xfe"
         "a\0\n\0",
         6);
    expect_got(&source, LINES_UTF16);
    assert_int_equal(close(source.to), 0);
    close_source(&source);
}

TEST(a_line_that_is_too_long_is_skipped_in_bounded_memory)
{
    char longest[LINE_MAX_BYTES + 1] = "";
    FILE *file = tmpfile();
    assert_non_null(file);
    assert_int_equal(fprintf(file, "before\n%0*d\n", 5000000, 0), 5000008);
    memset(longest, 'x', LINE_MAX_BYTES);
    assert_true(fprintf(file, "%s\n%sx\nafter\n%sx", longest, longest, longest) > 0);
    assert_int_equal(fflush(file), 0);
    assert_int_equal(fseek(file, 0, SEEK_SET), 0);
    struct source source = {.lines = {.fd = fileno(file), .stop = -1, .bytes_max = LINE_MAX_BYTES}};
    expect_line(&source, "before");
    expect_got(&source, LINES_TOO_LONG);
    expect_line(&source, longest);
    expect_got(&source, LINES_TOO_LONG);
    expect_line(&source, "after");
    expect_got(&source, LINES_TOO_LONG);
    expect_got(&source, LINES_END);
    assert_true(source.lines.capacity <= 1024 * 1024);
    lines_release(&source.lines);
    assert_int_equal(fclose(file), 0);
}

TEST(a_word_to_stop_ends_the_wait_for_more)
{
    struct source source, stop;
    open_source(&source);
    open_source(&stop);
    source.lines.stop = stop.lines.fd;
    give(&source, "whole\npart", 10);
    expect_line(&source, "whole");
    give(&stop, "", 1);
    expect_got(&source, LINES_STOPPED);
    assert_int_equal(close(source.to), 0);
    assert_int_equal(close(stop.to), 0);
    close_source(&source);
    close_source(&stop);
}

TEST(only_a_whole_line_that_was_read_is_at_hand)
{
    struct source source;
    open_source(&source);
    give(&source, "one\ntwo\nthr", 11);
    assert_false(lines_has_next(&source.lines));
    expect_line(&source, "one");
    assert_true(lines_has_next(&source.lines));
    expect_line(&source, "two");
    assert_false(lines_has_next(&source.lines));
    assert_int_equal(close(source.to), 0);
    close_source(&source);
}
