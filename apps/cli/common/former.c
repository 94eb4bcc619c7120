#include "apps/cli/common/former.h"

#include <string.h>

static bool takes_time(const struct command *command, const char *name)
{
    const struct command_option *option = command_option(command, name);
    const char *value = option == NULL ? "" : command_option_value(option);
    return strcmp(value, "TIME") == 0 || strcmp(value, "POSITION") == 0;
}

static void remove_option(struct args *args, size_t option)
{
    size_t after = --args->given_count - option;
    memmove(args->given + option, args->given + option + 1, after * sizeof(args->given[0]));
    memmove(args->values + option, args->values + option + 1, after * sizeof(args->values[0]));
}

void former_respell(struct program *program, const struct command *command)
{
    struct args *args = &program->args;
    for (size_t i = args->given_count; i-- > 0;) {
        const char *name = args->given[i];
        if (command_option(command, name) != NULL) {
            continue;
        }
        if (strcmp(name, "--since") == 0 && takes_time(command, "--from")) {
            args->given[i] = "--from";
            program->from = args->values[i];
        } else if (strcmp(name, "--to") == 0 && takes_time(command, "--until")) {
            args->given[i] = "--until";
            program->until = program->to;
            program->until_what = program->to_what;
        } else if (strcmp(name, "--name") == 0 && command->run == run_key_create &&
                   args->word_count == command_name_words(command)) {
            args->words[args->word_count++] = args->values[i];
            remove_option(args, i);
        } else if (strcmp(name, "--no-policy") == 0 && command->run == run_key_create) {
            remove_option(args, i); /* program->no_policy still has it */
        }
    }
}
