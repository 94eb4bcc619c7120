/* What a program says of its commands. */
#include <stdio.h>
#include <stdlib.h>

#include "apps/cli/common/usage.h"
#include "tests/support/test.h"

static const struct command commands[] = {
    {"put", 1, "STREAM [--key K]", NULL},
    {"stream delete", 1, "STREAM [--no-wait] [--shards]", NULL},
    {"stream list", 0, "", NULL},
};

static const char *const help[] = {
    "weir: a program.\n\nput: lines become records.\n  --key K  their key\n\n",
    "stream list: all of them. stream delete: for good.\n\nOptions of all commands:\n", NULL};

static const struct command_set set = {"weir", commands, 3, help};

static struct args words(const char *first, const char *second)
{
    struct args args = {.words = {first, second},
                        .word_count = (first != NULL) + (size_t)(second != NULL)};
    return args;
}

/* What was printed by `usage_help` or `usage_unknown`; free it. */
static char *said(const char *first, const char *second, bool is_help)
{
    char *text = NULL;
    size_t size = 0;
    FILE *file = open_memstream(&text, &size);
    assert_non_null(file);
    struct args args = words(first, second);
    if (is_help) {
        assert_true(usage_help(&set, &args, file));
    } else {
        usage_unknown(&set, &args, file);
    }
    assert_int_equal(fclose(file), 0);
    return text;
}

static void expect_said(const char *first, const char *second, bool is_help, const char *expected)
{
    char *text = said(first, second, is_help);
    assert_string_equal(text, expected);
    free(text);
}

TEST(commands_have_one_word_or_two)
{
    struct args args = words("put", "orders");
    assert_ptr_equal(usage_find(&set, &args), &commands[0]);
    args = words("stream", "list");
    assert_ptr_equal(usage_find(&set, &args), &commands[2]);
    args = words("stream", NULL);
    assert_null(usage_find(&set, &args));
    args = words("stream", "burn");
    assert_null(usage_find(&set, &args));
}

TEST(an_option_that_a_command_does_not_take_is_found)
{
    struct args args = {.given = {"--timeout", "--no-wait", "--shard"}, .given_count = 2};
    assert_null(usage_stray_option(&commands[1], &args));
    args.given_count = 3; /* --shards is another one */
    assert_string_equal(usage_stray_option(&commands[1], &args), "--shard");
}

TEST(help_tells_of_the_command_that_is_typed)
{
    static const char end[] =
        "\nRun 'weir --help' for all commands, their common options and exit codes.\n";
    char expected[512];
    (void)snprintf(expected, sizeof(expected),
                   "usage: weir put STREAM [--key K]\n\n"
                   "put: lines become records.\n  --key K  their key\n%s",
                   end);
    expect_said("put", "orders", true, expected);
    (void)snprintf(expected, sizeof(expected),
                   "usage: weir stream delete STREAM [--no-wait] [--shards]\n"
                   "       weir stream list\n\n"
                   "stream list: all of them. stream delete: for good.\n%s",
                   end);
    expect_said("stream", NULL, true, expected);
    (void)snprintf(expected, sizeof(expected),
                   "usage: weir stream delete STREAM [--no-wait] [--shards]\n\n"
                   "stream delete: for good.\n%s",
                   end);
    expect_said("stream", "delete", true, expected);
    struct args args = words("burn", NULL);
    assert_false(usage_help(&set, &args, stderr));
}

TEST(what_is_no_command_is_told_with_its_neighbours)
{
    expect_said(NULL, NULL, false, "weir: no command given\nRun 'weir --help' for more.\n");
    expect_said("burn", "it", false,
                "weir: there is no command 'burn'\nRun 'weir --help' for more.\n");
    expect_said("stream", "burn", false,
                "weir: there is no command 'stream burn'\n"
                "  weir stream delete STREAM [--no-wait] [--shards]\n"
                "  weir stream list\nRun 'weir --help' for more.\n");
}
