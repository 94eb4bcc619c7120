/* The command table, and the help, errors and completions that are made from it. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <wordexp.h>

#include "apps/cli/common/complete.h"
#include "apps/cli/common/help.h"
#include "apps/cli/common/program.h"
#include "apps/cli/common/usage.h"
#include "tests/support/test.h"

static const struct command_set *const weir = &commands_of_weir, *const ctl = &commands_of_weirctl;

enum action { VALIDATE, HELP, COMPLETE };

static char output[16384];

/* Splits the first line as a shell does, up to a redirection. Fills `output`. */
static const struct command *type(const struct command_set *set, enum action action,
                                  const char *line)
{
    char text[512];
    (void)snprintf(text, sizeof(text), "%s %.*s", set->program, (int)strcspn(line, "<>\n"), line);
    wordexp_t words;
    assert_int_equal(wordexp(text, &words, WRDE_NOCMD), 0);
    output[0] = '\0';
    FILE *to = fmemopen(output, sizeof(output), "w");
    assert_non_null(to);
    struct program program;
    struct error error;
    const struct command *command = NULL;
    enum status status = program_parse(&program, set, (int)words.we_wordc, words.we_wordv, &error);
    if (action == COMPLETE) {
        complete_print(set, (const char *const *)words.we_wordv + 1, words.we_wordc - 1, to);
    } else if (status != STATUS_OK && program.args.unknown == NULL) {
        (void)fputs(error.text, to);
    } else if (action == HELP) {
        (void)help_print(set, &program.args, HELP_TEXT, to);
    } else {
        command = usage_check(set, &program.args, to);
    }
    assert_int_equal(fclose(to), 0);
    wordfree(&words);
    return command;
}

static void expect(const struct command_set *set, enum action action, const char *line,
                   const char *part)
{
    assert_null(type(set, action, line));
    if (strstr(output, part) == NULL) {
        fail_msg("'%s' printed no '%s':\n%s", line, part, output);
    }
}

static void check_spellings(const struct command *row)
{
    const struct command_option *to = command_option(row, "--to");
    if (command_option(row, "--json") == NULL) {
        fail_msg("'%s' has no --json", row->name);
    }
    if (command_option(row, "--since") != NULL ||
        (to != NULL && strcmp(command_option_value(to), "QUEUE") != 0)) {
        fail_msg("'%s' must spell its range --from and --until", row->name);
    }
}

static void check_row(const struct command_set *set, const struct command *row)
{
    assert_in_range(strlen(row->summary), 10, 70);
    assert_non_null(row->examples);
    check_spellings(row);
    for (const char *line = row->examples; line != NULL; line = strchr(line, '\n')) {
        line += *line == '\n';
        if (type(set, VALIDATE, line) != row) {
            fail_msg("'%s' is not an example of '%s': %s", line, row->name, output);
        }
    }
    expect(set, HELP, row->name, row->summary);
    for (const struct command_option *at = row->options; at != NULL && at->form != NULL; at++) {
        assert_non_null(strstr(output, at->form));
    }
}

TEST(every_command_has_help_and_examples_that_parse_under_both_names)
{
    const struct command_set *const sets[] = {weir, ctl};
    for (size_t s = 0; s < 2; s++) {
        for (size_t i = 0; i < sets[s]->count; i++) {
            if (sets[s]->commands[i].kind == COMMAND_ACTION) {
                check_row(sets[s], &sets[s]->commands[i]);
            }
        }
    }
}

TEST(the_overview_fits_three_screens)
{
    expect(ctl, HELP, "", "\n  delivery ");
    size_t lines = 0;
    for (const char *at = output; *at != '\0'; at += strcspn(at, "\n") + 1, lines++) {
        assert_in_range(strcspn(at, "\n"), 0, 80);
    }
    assert_in_range(lines, 24, 72);
}

TEST(help_covers_only_what_was_typed)
{
    expect(ctl, HELP, "certificates", "--days");
    assert_null(strstr(output, "iam"));
    expect(ctl, HELP, "delivery target", "delivery target list");
    assert_null(strstr(output, "schema"));
    expect(weir, HELP, "sql", "sql discover");
    expect(ctl, HELP, "queue", "queue send");
    assert_non_null(strstr(output, "queue ledgers"));
}

TEST(mistakes_are_explained)
{
    expect(weir, VALIDATE, "", "no command given");
    expect(weir, VALIDATE, "produce s", "unknown command 'produce'; did you mean 'weir put'?");
    expect(weir, VALIDATE, "stream burn", "  weir stream delete STREAM [OPTIONS]\n");
    expect(ctl, VALIDATE, "produce s", "did you mean 'weirctl put'?");
    expect(ctl, VALIDATE, "sql lisst", "did you mean 'weirctl sql list'?");
    expect(ctl, VALIDATE, "shard update s", "unknown command 'shard update'\n");
    expect(weir, VALIDATE, "get s --since 1h --from 2h", "--from is given twice");
    expect(ctl, VALIDATE, "iam explain a put s --since 1h", "takes no --since");
    expect(weir, VALIDATE, "get", "usage: weir get STREAM");
    expect(weir, VALIDATE, "stream delete s --shard 3", "stream delete takes no --shard\n");
    expect(weir, VALIDATE, "get s --tail 1 --tail 2", "--tail is given twice");
    expect(weir, VALIDATE, "get s --ail 3", "unknown option --ail; did you mean --tail?");
    expect(weir, VALIDATE, "put s --folow", "unknown option --folow\n");
}

TEST(old_and_new_spellings_are_accepted)
{
    assert_non_null(type(ctl, VALIDATE, "shard force-recover s 0 --insist"));
    assert_non_null(type(ctl, VALIDATE, "shard force-recover s 0 --force"));
    assert_non_null(type(ctl, VALIDATE, "delivery target create t --authority f"));
    assert_non_null(type(ctl, VALIDATE, "delivery target create t --ca-file f"));
    assert_non_null(type(weir, VALIDATE, "queue set q --keep 1h"));
    assert_non_null(type(weir, VALIDATE, "queue replay q --since 2h --until 1h --to other"));
    assert_non_null(type(ctl, VALIDATE, "events --since 2h --to 1h"));
    assert_non_null(type(ctl, VALIDATE, "archive update --lag 10s"));
    assert_non_null(type(ctl, VALIDATE, "key create --name ann --no-policy"));
    assert_non_null(type(weir, VALIDATE, "--timeout 1s get -f -n 1 -- -stream"));
    assert_non_null(type(weir, VALIDATE, "consume-exec a s -- program --its-option"));
}

TEST(completion_knows_commands_arguments_options_and_values)
{
    expect(ctl, COMPLETE, "--timeout 1s shard ''", "split\n");
    expect(ctl, COMPLETE, "stream mode ''", "@STREAM\n");
    expect(ctl, COMPLETE, "stream mode s ''", "provisioned\non-demand\n");
    expect(weir, COMPLETE, "get s --", "--tail\n");
    expect(weir, COMPLETE, "put s --compression ''", "zstd\nlz4\nnone\n");
}
