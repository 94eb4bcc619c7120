#include "apps/cli/common/confirm.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "apps/cli/common/effects.h"
#include "apps/cli/common/profile.h"
#include "base/clock.h"
#include "base/minmax.h"

enum { EFFECT_TIMEOUT_MS = 3000 };

/* An interactive shell makes each command that is typed the leader of a process group. The commands
 * of a script stay in the script's group, and inherit its standard input. A caller that connects a
 * terminal only to this command, as with "weirctl ... </dev/tty" in a loop, expects the question. */
static bool is_run_by_script(void)
{
    char path[64];
    struct stat own, parents;
    if (getpgrp() == getpid()) {
        return false;
    }
    (void)snprintf(path, sizeof(path), "/proc/%d/fd/0", (int)getppid());
    return fstat(STDIN_FILENO, &own) != 0 || stat(path, &parents) != 0 ||
           own.st_rdev == parents.st_rdev;
}

static bool console_wants(const char *mode)
{
    const char *given = getenv("WEIR_ASK");
    return given != NULL && strcmp(given, mode) == 0;
}

bool program_asks(const struct program *program)
{
    return args_given(&program->args, "--yes", 0) == NULL &&
           (console_wants("first") || (!program->json && isatty(STDIN_FILENO) != 0 &&
                                       isatty(STDERR_FILENO) != 0 && !is_run_by_script()));
}

static bool leave_to_console(const struct program *program, const char *question,
                             const char *effects)
{
    struct json json = {.compact = true};
    json_object_begin(&json, NULL);
    json_string(&json, "question", question);
    json_string(&json, "effects", effects);
    json_object_end(&json);
    (void)program_print_json(program, &json);
    return false;
}

bool program_confirm(struct program *program, const char *format, ...)
{
    char question[1024], answer[16] = "";
    uint64_t asked_ms = clock_steady_ms();
    if (!program_asks(program)) {
        return true;
    }
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(question, sizeof(question), format, arguments);
    va_end(arguments);
    if (console_wants("first")) {
        return leave_to_console(program, question, "");
    }
    (void)fflush(stdout);
    (void)fprintf(stderr, "%s [y/N] ", question);
    if (fgets(answer, sizeof(answer), stdin) == NULL || (answer[0] != 'y' && answer[0] != 'Y')) {
        (void)program_fail(program, WEIR_CANCELLED, "nothing was changed");
        return false;
    }
    program->until_ms += program->until_ms != 0 ? clock_steady_ms() - asked_ms : 0;
    return true;
}

/* A profile stays chosen for days, and nothing on the command line shows it. So it is named before
 * a command that may destroy something, and to a person who may think that 'weir dev' is meant. */
static void name_profile(const struct program *program, const struct command *command)
{
    const struct args *args = &program->args;
    const char *name = profile_applied();
    if (name == NULL) {
        return;
    }
    const char *bootstrap = program->connection.bootstrap != NULL ? program->connection.bootstrap
                                                                  : getenv("WEIR_BOOTSTRAP");
    bool may_destroy = (command_option(command, "--yes") != NULL ||
                        args_given(args, "--accept-loss", 0) != NULL) &&
                       args_given(args, "--dry-run", 0) == NULL;
    bool hides_dev = program->profile == NULL && isatty(STDERR_FILENO) != 0 &&
                     program_find_dev(&(struct weir_options){0});
    if (may_destroy || hides_dev) {
        (void)fprintf(stderr, "%s: using the cluster of profile %s (%s)%s\n", program->name, name,
                      bootstrap,
                      hides_dev ? ". For the running weir dev: eval \"$(weir dev env)\"" : "");
    }
}

bool confirm_command(struct program *program, const struct command *command,
                     const char *const *words)
{
    const char *question = command->question != NULL ? command->question : "";
    char text[1024] = "", effects[EFFECTS_BYTES];
    name_profile(program, command);
    if (!console_wants("only") &&
        (question[0] == '\0' || args_given(&program->args, "--dry-run", 0) != NULL ||
         console_wants("first") || !program_asks(program))) {
        return true;
    }
    for (const char *at = question; *at != '\0'; at += *at == '{' ? strlen("{1}") : 1) {
        size_t size = strlen(text);
        (void)snprintf(text + size, sizeof(text) - size, "%.*s", *at == '{' ? 300 : 1,
                       *at == '{' ? words[at[1] - '1'] : at);
    }
    /* Without a leader, a count must not use up the time of the deletion itself. */
    struct program hasty = *program;
    hasty.timeout_ms = (uint32_t)min_u64(program->timeout_ms, EFFECT_TIMEOUT_MS);
    effects_write(&hasty, command->name, words[0], effects);
    if (console_wants("only")) {
        return leave_to_console(program, text, effects);
    }
    (void)fputs(effects, stderr);
    return program_confirm(program, "%s", text);
}
