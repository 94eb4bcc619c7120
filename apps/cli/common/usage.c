#include "apps/cli/common/usage.h"

#include <string.h>
#include <strings.h>

#include "base/nearest.h"

enum { LINE_COLUMNS = 84 };

static bool is_word(const char *word, const char *text, size_t size)
{
    return strlen(word) == size && memcmp(word, text, size) == 0;
}

/* Whether the words begin this command, or are all that was typed of it. */
static bool begins(const struct command *command, const struct args *args)
{
    const char *name = command->name;
    bool same = args->word_count > 0;
    for (size_t i = 0; same && i < args->word_count && *name != '\0'; i++) {
        size_t length = strcspn(name, " ");
        same = is_word(args->words[i], name, length);
        name += length + (name[length] == ' ');
    }
    return same;
}

size_t usage_name_words(const struct command *command)
{
    size_t words = 1;
    for (const char *at = strchr(command->name, ' '); at != NULL; at = strchr(at + 1, ' ')) {
        words++;
    }
    return words;
}

/* Of two with the same name the one that takes as many words. */
const struct command *usage_find(const struct command_set *set, const struct args *args)
{
    const struct command *found = NULL;
    for (size_t i = 0; i < set->count; i++) {
        const struct command *command = &set->commands[i];
        size_t own = usage_name_words(command);
        bool is_same = found != NULL && strcmp(found->name, command->name) == 0 &&
                       args->word_count == own + command->words;
        if ((found == NULL && begins(command, args) && args->word_count >= own) || is_same) {
            found = command;
        }
    }
    return found;
}

void usage_print(const char *before, const char *program, const struct command *command, FILE *to)
{
    (void)fprintf(to, "%s%s %s%s%s\n", before, program, command->name,
                  command->rest[0] != '\0' ? " " : "", command->rest);
}

static bool is_of_group(const struct command *command, const struct args *args)
{
    return args->word_count > 0 &&
           is_word(args->words[0], command->name, strcspn(command->name, " "));
}

/* What users of other tools type first. */
static const char *const synonyms[][2] = {
    {"status", "cluster status"},
    {"info", "cluster status"},
    {"brokers", "broker list"},
    {"nodes", "broker list"},
    {"controllers", "controller list"},
    {"streams", "stream list"},
    {"topics", "stream list"},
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

static bool has_command(const struct command_set *set, const char *name)
{
    for (size_t i = 0; i < set->count; i++) {
        if (strcmp(set->commands[i].name, name) == 0) {
            return true;
        }
    }
    return false;
}

/* The command that was probably meant; NULL: nobody knows. */
static const char *meant(const struct command_set *set, const struct args *args)
{
    char typed[2][128];
    (void)snprintf(typed[0], sizeof(typed[0]), "%s %s", args->words[0],
                   args->word_count > 1 ? args->words[1] : "");
    (void)snprintf(typed[1], sizeof(typed[1]), "%s", args->words[0]);
    for (size_t t = args->word_count > 1 ? 0 : 1; t < 2; t++) {
        for (size_t i = 0; i < sizeof(synonyms) / sizeof(synonyms[0]); i++) {
            if (strcasecmp(typed[t], synonyms[i][0]) == 0 && has_command(set, synonyms[i][1])) {
                return synonyms[i][1];
            }
        }
    }
    for (size_t t = args->word_count > 1 ? 0 : 1; t < 2; t++) {
        struct nearest near = nearest_to(typed[t], strlen(typed[t]));
        for (size_t i = 0; i < set->count; i++) {
            nearest_offer(&near, set->commands[i].name);
        }
        if (nearest_is_likely(&near)) {
            return near.word;
        }
    }
    return NULL;
}

void usage_unknown(const struct command_set *set, const struct args *args, FILE *to)
{
    bool is_group = false;
    for (size_t i = 0; i < set->count; i++) {
        is_group |= is_of_group(&set->commands[i], args);
    }
    const char *likely = args->word_count == 0 ? NULL : meant(set, args);
    char hint[128] = "";
    if (likely != NULL) {
        (void)snprintf(hint, sizeof(hint), "; did you mean '%s %s'?", set->program, likely);
    }
    if (args->word_count == 0) {
        (void)fprintf(to, "%s: no command given\n", set->program);
    } else if (!is_group) {
        (void)fprintf(to, "%s: there is no command '%.60s'%s\n", set->program, args->words[0],
                      hint);
    } else if (args->word_count == 1) {
        (void)fprintf(to, "%s: '%s' needs a subcommand:\n", set->program, args->words[0]);
    } else {
        (void)fprintf(to, "%s: there is no command '%s %.60s'%s\n", set->program, args->words[0],
                      args->words[1], hint);
    }
    for (size_t i = 0; is_group && i < set->count; i++) {
        if (is_of_group(&set->commands[i], args)) {
            usage_print("  ", set->program, &set->commands[i], to);
        }
    }
    (void)fprintf(to, "Run '%s --help' for more.\n", set->program);
}

const char *usage_stray_option(const struct command *command, const struct args *args)
{
    static const char of_all[] = "--timeout --bootstrap --ca --cert --key-file";
    for (size_t i = 0; i < args->given_count; i++) {
        if (!args_usage_names(of_all, args->given[i]) &&
            !args_usage_names(command->rest, args->given[i])) {
            return args->given[i];
        }
    }
    return NULL;
}

/* ---- help of one command ---- */

/* Whether `text` begins with the command's name, or the first word of it, and a colon. */
static bool is_headed(const char *text, const struct command *command)
{
    size_t size = strcspn(text, ":\n");
    return text[size] == ':' &&
           (is_word(command->name, text, size) ||
            (size == strcspn(command->name, " ") && memcmp(text, command->name, size) == 0));
}

/* A paragraph may be about several commands: "stream encrypt: ... stream decrypt: ...". */
static bool is_about(const char *paragraph, size_t size, const struct command *command)
{
    for (size_t i = 0; i < size; i++) {
        bool is_word = i == 0 || paragraph[i - 1] == '\n' || paragraph[i - 1] == ' ';
        if (is_word && is_headed(paragraph + i, command)) {
            return true;
        }
    }
    return false;
}

/* Where the next command's part begins in a paragraph, from `from` on; `size`: nowhere. */
static size_t next_part(const struct command_set *set, const char *paragraph, size_t size,
                        size_t from)
{
    for (size_t i = from; i < size; i++) {
        bool is_word = i == 0 || paragraph[i - 1] == '\n' || paragraph[i - 1] == ' ';
        for (size_t c = 0; is_word && c < set->count; c++) {
            size_t length = strlen(set->commands[c].name);
            if (i + length < size && paragraph[i + length] == ':' &&
                memcmp(set->commands[c].name, paragraph + i, length) == 0) {
                return i;
            }
        }
    }
    return size;
}

static void print_wrapped(const char *text, size_t size, FILE *to)
{
    size_t column = 0;
    for (size_t at = 0; at < size;) {
        size_t word = strcspn(text + at, " \n");
        word = word < size - at ? word : size - at;
        if (word > 0) {
            bool breaks = column > 0 && column + 1 + word > LINE_COLUMNS;
            (void)fprintf(to, "%s%.*s",
                          column == 0 ? ""
                          : breaks    ? "\n"
                                      : " ",
                          (int)word, text + at);
            column = breaks || column == 0 ? word : column + 1 + word;
        }
        at += word + 1;
    }
    (void)fputc('\n', to);
}

static bool is_wanted(const struct command_set *set, const struct args *args, const char *paragraph,
                      size_t size)
{
    for (size_t i = 0; i < set->count; i++) {
        if (begins(&set->commands[i], args) && is_about(paragraph, size, &set->commands[i])) {
            return true;
        }
    }
    return false;
}

/* A paragraph with a list stays as it is; of another one, what is about other commands is left out. */
static void print_parts(const struct command_set *set, const struct args *args,
                        const char *paragraph, size_t size, FILE *to)
{
    size_t first = next_part(set, paragraph, size, 0);
    if (first > 0 || memmem(paragraph, size, "\n  ", 3) != NULL) {
        (void)fprintf(to, "\n%.*s", (int)size, paragraph);
        return;
    }
    size_t begin = 0, end = 0; /* of parts side by side that are wanted */
    while (end < size) {
        size_t next = next_part(set, paragraph, size, end + 1);
        bool wanted = is_wanted(set, args, paragraph + end, next - end);
        if (begin < end && !wanted) {
            (void)fputc('\n', to);
            print_wrapped(paragraph + begin, end - begin, to);
        }
        end = next;
        begin = wanted ? begin : end;
    }
    if (begin < end) {
        (void)fputc('\n', to);
        print_wrapped(paragraph + begin, end - begin, to);
    }
}

static void print_paragraphs(const struct command_set *set, const struct args *args, FILE *to)
{
    for (const char *const *part = set->help; *part != NULL; part++) {
        for (const char *at = *part; *at != '\0';) {
            const char *end = strstr(at, "\n\n");
            size_t size = end == NULL ? strlen(at) : (size_t)(end - at) + 1;
            if (is_wanted(set, args, at, size)) {
                print_parts(set, args, at, size, to);
            }
            at += size + (end == NULL ? 0 : 1);
        }
    }
}

bool usage_help(const struct command_set *set, const struct args *args, FILE *to)
{
    const char *before = "usage: ";
    for (size_t i = 0; i < set->count; i++) {
        if (begins(&set->commands[i], args)) {
            usage_print(before, set->program, &set->commands[i], to);
            before = "       ";
        }
    }
    if (before[0] != ' ') {
        return false;
    }
    print_paragraphs(set, args, to);
    (void)fprintf(to, "\nRun '%s --help' for all commands, their common options and exit codes.\n",
                  set->program);
    return true;
}
