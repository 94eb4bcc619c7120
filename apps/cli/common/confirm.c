#include "apps/cli/common/confirm.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "apps/cli/common/profile.h"
#include "base/clock.h"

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

bool program_asks(const struct program *program)
{
    return !program->json && args_given(&program->args, "--yes", 0) == NULL &&
           isatty(STDIN_FILENO) != 0 && isatty(STDERR_FILENO) != 0 && !is_run_by_script();
}

bool program_confirm(struct program *program, const char *format, ...)
{
    char answer[16] = "";
    uint64_t asked_ms = clock_steady_ms();
    if (!program_asks(program)) {
        return true;
    }
    va_list arguments;
    va_start(arguments, format);
    (void)fflush(stdout);
    (void)vfprintf(stderr, format, arguments);
    va_end(arguments);
    (void)fputs(" [y/N] ", stderr);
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
    const char *question = command->question;
    char text[1024] = "";
    name_profile(program, command);
    if (question == NULL || args_given(&program->args, "--dry-run", 0) != NULL) {
        return true;
    }
    for (const char *at = question; *at != '\0'; at += *at == '{' ? strlen("{1}") : 1) {
        size_t size = strlen(text);
        (void)snprintf(text + size, sizeof(text) - size, "%.*s", *at == '{' ? 300 : 1,
                       *at == '{' ? words[at[1] - '1'] : at);
    }
    return program_confirm(program, "%s", text);
}
