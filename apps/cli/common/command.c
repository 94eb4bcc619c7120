#include "apps/cli/common/command.h"

#include <stdio.h>
#include <string.h>

#include "base/split.h"

const struct command_option command_global_options[] = {
    {"--profile PROFILE",
     "the cluster and identity that 'profile create' has saved (WEIR_PROFILE)"},
    {"--bootstrap LIST", "controllers as host:port,host:port; one that is reachable is enough "
                         "(environment: WEIR_BOOTSTRAP)"},
    {"--ca FILE", "the cluster's CA certificate, PEM (WEIR_CA)"},
    {"--cert FILE", "the client certificate, PEM (WEIR_CERT)"},
    {"--key-file FILE", "its private key, PEM (WEIR_KEY)"},
    {"--timeout DURATION",
     "time limit for connecting and for the operation (default 30s; none for replica moves)"},
    {"-h, --help", "show help"},
    {"-V, --version", "show the program's version"},
    {NULL, NULL},
};

static bool is_update(struct bytes word)
{
    return bytes_are(word, "update") || bytes_are(word, "set");
}

bool command_matches(const struct command *command, const struct args *args)
{
    const char *name = command->name;
    bool same = command->kind == COMMAND_ACTION;
    for (size_t i = 0; same && i < args->word_count && *name != '\0'; i++) {
        size_t length = strcspn(name, " ");
        struct bytes typed = bytes_of_string(args->words[i]), word = bytes_of(name, length);
        same = bytes_equal(typed, word) || (is_update(typed) && is_update(word));
        name += length + (name[length] == ' ');
    }
    return same;
}

static size_t words_before_options(const char *text)
{
    size_t count = 0;
    for (; *text != '\0' && *text != '-'; count++) {
        text += strcspn(text, " ");
        text += *text == ' ';
    }
    return count;
}

size_t command_name_words(const struct command *command)
{
    return words_before_options(command->name);
}

size_t command_argument_count(const struct command *command)
{
    return words_before_options(command->arguments);
}

bool command_runs_program(const struct command *command)
{
    return strstr(command->arguments, "-- ") != NULL;
}

const struct command *command_find(const struct command_set *set, const struct args *args)
{
    const struct command *found = NULL;
    size_t longest = 0;
    for (size_t i = 0; i < set->count; i++) {
        const struct command *command = &set->commands[i];
        size_t own = command_name_words(command);
        if (!command_matches(command, args) || args->word_count < own) {
            continue;
        }
        if (own > longest ||
            (own == longest && args->word_count == own + command_argument_count(command))) {
            found = command;
            longest = own;
        }
    }
    return found;
}

bool command_next_spelling(const char **form, char out[COMMAND_OPTION_BYTES])
{
    if (**form != '-') {
        return false;
    }
    size_t length = strcspn(*form, ", ");
    (void)snprintf(out, COMMAND_OPTION_BYTES, "%.*s", (int)length, *form);
    *form += length + strspn(*form + length, ", ");
    return true;
}

const char *command_option_value(const struct command_option *option)
{
    char spelling[COMMAND_OPTION_BYTES];
    const char *form = option->form;
    while (command_next_spelling(&form, spelling)) {
    }
    return form;
}

static const struct command_option *find_in(const struct command_option *option, const char *name)
{
    char spelling[COMMAND_OPTION_BYTES];
    for (; option != NULL && option->form != NULL; option++) {
        for (const char *form = option->form; command_next_spelling(&form, spelling);) {
            if (strcmp(spelling, name) == 0) {
                return option;
            }
        }
    }
    return NULL;
}

const struct command_option *command_option(const struct command *command, const char *name)
{
    const struct command_option *own = command == NULL ? NULL : find_in(command->options, name);
    return own != NULL ? own : find_in(command_global_options, name);
}

bool command_option_repeats(const struct command_option *option)
{
    const char *last = strrchr(option->form, ' ');
    return last != NULL && strcmp(last, " ...") == 0;
}
