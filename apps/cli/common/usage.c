#include "apps/cli/common/usage.h"

#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "apps/cli/common/help.h"
#include "base/nearest.h"

static void print_synopsis(const char *before, const struct command_set *set,
                           const struct command *command, FILE *to)
{
    (void)fputs(before, to);
    help_synopsis(set, command, to);
    (void)fputc('\n', to);
}

static bool is_of_group(const struct command *command, const struct args *args)
{
    return args->word_count > 0 &&
           command_matches(command, &(struct args){.words = {args->words[0]}, .word_count = 1});
}

/* What users of other tools type first. */
static const char *const synonyms[][2] = {
    {"status", "cluster status"},
    {"info", "cluster status"},
    {"brokers", "broker list"},
    {"nodes", "broker list"},
    {"controllers", "controller list"},
    {"streams", "stream list"},
    {"topics", "topic list"},
    {"queues", "queue list"},
    {"consumers", "app list"},
    {"consumer describe", "app describe"},
    {"consumer reset", "app reset"},
    {"list", "stream list"},
    {"ls", "stream list"},
    {"stream ls", "stream list"},
    {"stream show", "stream describe"},
    {"stream info", "stream describe"},
    {"stream get", "stream describe"},
    {"describe", "stream describe"},
    {"describe stream", "stream describe"},
    {"create", "stream create"},
    {"delete", "stream delete"},
    {"stream rm", "stream delete"},
    {"stream remove", "stream delete"},
    {"groups", "app list"},
    {"group list", "app list"},
    {"apps", "app list"},
    {"produce", "put"},
    {"publish", "put"},
    {"pub", "put"},
    {"read", "get"},
    {"tail", "get"},
    {"cat", "get"},
    {"sub", "get"},
    {"subscribe", "consume"},
    {"certs", "certificates"},
    {"check", "health"},
    {"shards", "shard list"},
    {"keys", "key list"},
};

/* The command that was probably meant; NULL: nobody knows. */
static const char *meant(const struct command_set *set, const struct args *args)
{
    char typed[2][128];
    (void)snprintf(typed[0], sizeof(typed[0]), "%s %s", args->words[0],
                   args->word_count > 1 ? args->words[1] : "");
    (void)snprintf(typed[1], sizeof(typed[1]), "%s", args->words[0]);
    for (size_t t = args->word_count > 1 ? 0 : 1; t < 2; t++) {
        for (size_t i = 0; i < sizeof(synonyms) / sizeof(synonyms[0]); i++) {
            if (strcasecmp(typed[t], synonyms[i][0]) == 0) {
                return synonyms[i][1];
            }
        }
    }
    for (size_t t = args->word_count > 1 ? 0 : 1; t < 2; t++) {
        struct nearest near = nearest_to(typed[t], strlen(typed[t]));
        for (size_t i = 0; i < set->count; i++) {
            if (set->commands[i].kind == COMMAND_ACTION) {
                nearest_offer(&near, set->commands[i].name);
            }
        }
        if (nearest_is_likely(&near)) {
            return near.word;
        }
    }
    return NULL;
}

static void print_unknown_command(const struct command_set *set, const struct args *args, FILE *to)
{
    bool is_group = false;
    for (size_t i = 0; i < set->count; i++) {
        is_group |= is_of_group(&set->commands[i], args);
    }
    const char *likely = args->word_count == 0 ? NULL : meant(set, args);
    char hint[128] = "";
    /* These are no misspelt "create" or "list": the group has a command for each setting. */
    bool is_change = is_group && args->word_count > 1 &&
                     (strcmp(args->words[1], "update") == 0 || strcmp(args->words[1], "set") == 0);
    if (likely != NULL && !is_change) {
        (void)snprintf(hint, sizeof(hint), "; did you mean '%s %s'?", set->program, likely);
    }
    if (args->word_count == 0) {
        (void)fprintf(to, "%s: no command given\n", set->program);
    } else if (!is_group) {
        (void)fprintf(to, "%s: unknown command '%.60s'%s\n", set->program, args->words[0], hint);
    } else if (args->word_count == 1) {
        (void)fprintf(to, "%s: '%s' needs a subcommand:\n", set->program, args->words[0]);
    } else {
        (void)fprintf(to, "%s: unknown command '%s %.60s'%s\n", set->program, args->words[0],
                      args->words[1], hint);
    }
    for (size_t i = 0; is_group && i < set->count; i++) {
        if (is_of_group(&set->commands[i], args)) {
            print_synopsis("  ", set, &set->commands[i], to);
        }
    }
    (void)fprintf(to, "Run '%s --help' for more.\n", set->program);
}

/* Suggests only options that this command accepts. */
static void suggest_option(const struct command *command, const char *typed, FILE *to)
{
    const struct command_option *const lists[] = {command == NULL ? NULL : command->options,
                                                  command_global_options};
    char spelling[COMMAND_OPTION_BYTES], best[COMMAND_OPTION_BYTES] = "";
    struct nearest near = nearest_to(typed, strcspn(typed, "="));
    for (size_t i = 0; i < 2; i++) {
        for (const struct command_option *at = lists[i]; at != NULL && at->form != NULL; at++) {
            for (const char *form = at->form; command_next_spelling(&form, spelling);) {
                nearest_offer(&near, spelling);
                if (near.word == spelling) {
                    near.word = memcpy(best, spelling, sizeof(best));
                }
            }
        }
    }
    if (strlen(typed) > 3 && nearest_is_likely(&near)) {
        (void)fprintf(to, "; did you mean %s?", best);
    }
    (void)fputc('\n', to);
}

static bool check_options(const struct command_set *set, const struct command *command,
                          const struct args *args, FILE *to)
{
    for (size_t i = 0; i < args->given_count; i++) {
        const char *name = args->given[i];
        const struct command_option *option = command_option(command, name);
        if (option == NULL) {
            (void)fprintf(to, "%s: %s takes no %s", set->program, command->name, name);
            suggest_option(command, name, to);
            return false;
        }
        const char *value = command_option_value(option);
        if (*value != '\0' && !command_option_repeats(option) &&
            args_given(args, name, 1) != NULL) {
            (void)fprintf(to, "%s: %s is given twice\n", set->program, name);
            return false;
        }
    }
    return true;
}

/* "sql lst" is a misspelt subcommand, unless a file has that name. */
static bool is_misspelt(const struct command *command, const struct args *args)
{
    return strcmp(command->name, "sql") == 0 && args->word_count > 1 &&
           strcmp(args->words[1], "-") != 0 && strpbrk(args->words[1], "./") == NULL &&
           access(args->words[1], F_OK) != 0;
}

const struct command *usage_check(const struct command_set *set, const struct args *args, FILE *to)
{
    const struct command *command = command_find(set, args);
    if (command != NULL && is_misspelt(command, args)) {
        command = NULL;
    }
    if (args->unknown != NULL) {
        (void)fprintf(to, "%s: unknown option %.60s", set->program, args->unknown);
        suggest_option(command, args->unknown, to);
    } else if (command == NULL) {
        print_unknown_command(set, args, to);
        return NULL;
    } else if (args->word_count == command_name_words(command) + command_argument_count(command) &&
               check_options(set, command, args, to)) {
        return command;
    }
    if (command != NULL) {
        print_synopsis("usage: ", set, command, to);
        (void)fprintf(to, "%s.\n", command->summary);
    }
    (void)fprintf(to, "Run '%s %s%s--help' for more.\n", set->program,
                  command == NULL ? "" : command->name, command == NULL ? "" : " ");
    return NULL;
}
