#include "apps/cli/common/complete.h"

#include <string.h>

/* The alternatives of the word at the start of `text`: "NODE|all". */
static void print_choices(const char *text, FILE *to)
{
    for (bool more = *text != '\0' && *text != '-'; more; text++) {
        size_t size = strcspn(text, "| "), capitals = strspn(text, "ABCDEFGHIJKLMNOPQRSTUVWXYZ_");
        if (capitals > 0) {
            (void)fprintf(to, "@%.*s\n", (int)capitals, text);
        } else if (strspn(text, "abcdefghijklmnopqrstuvwxyz0123456789-") == size) {
            (void)fprintf(to, "%.*s\n", (int)size, text);
        }
        text += size;
        more = *text == '|';
    }
}

static void print_options(const struct command_option *option, FILE *to)
{
    char spelling[COMMAND_OPTION_BYTES];
    for (; option != NULL && option->form != NULL; option++) {
        for (const char *form = option->form; command_next_spelling(&form, spelling);) {
            (void)fprintf(to, "%s\n", spelling);
        }
    }
}

static void print_word(const struct command *command, size_t index, FILE *to)
{
    size_t own = command_name_words(command);
    if (index >= own + command_argument_count(command)) {
        return;
    }
    const char *text = index < own ? command->name : command->arguments;
    for (size_t skip = index < own ? index : index - own; skip > 0; skip--) {
        text += strcspn(text, " ") + 1;
    }
    print_choices(text, to);
}

void complete_print(const struct command_set *set, const char *const *typed, size_t count, FILE *to)
{
    struct args args = {0};
    const char *value = ""; /* that the previous word, an option, takes */
    for (size_t i = 0; i + 1 < count; i++) {
        if (*value != '\0') {
            value = "";
        } else if (typed[i][0] == '-') {
            const struct command_option *option =
                command_option(command_find(set, &args), typed[i]);
            value = option == NULL ? "" : command_option_value(option);
        } else if (args.word_count < ARGS_WORDS_MAX && (i > 0 || strcmp(typed[i], "help") != 0)) {
            args.words[args.word_count++] = typed[i];
        }
    }
    if (*value != '\0') {
        print_choices(value, to);
    } else if (count > 0 && typed[count - 1][0] == '-') {
        const struct command *command = command_find(set, &args);
        print_options(command == NULL ? NULL : command->options, to);
        print_options(command_global_options, to);
    } else {
        for (size_t i = 0; i < set->count; i++) {
            if (command_matches(&set->commands[i], &args)) {
                print_word(&set->commands[i], args.word_count, to);
            }
        }
    }
}
