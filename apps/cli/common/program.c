#include "apps/cli/common/program.h"

#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "apps/cli/common/complete.h"
#include "apps/cli/common/confirm.h"
#include "apps/cli/common/former.h"
#include "apps/cli/common/help.h"
#include "apps/cli/common/input.h"
#include "apps/cli/common/place.h"
#include "apps/cli/common/print.h"
#include "apps/cli/common/profile.h"
#include "apps/cli/common/usage.h"
#include "apps/cli/login/login.h"
#include "base/build.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/descriptors.h"
#include "base/encoding.h"
#include "base/nearest.h"

enum { DEFAULT_TIMEOUT_MS = 30000 };

static int exit_code_of(enum weir_status status)
{
    switch ((unsigned)status) {
    case WEIR_OK:
        return EXIT_CODE_OK;
    case WEIR_INVALID:
    case WEIR_TOO_LARGE:
        return EXIT_CODE_USAGE;
    case WEIR_NOT_FOUND:
        return EXIT_CODE_NOT_FOUND;
    case WEIR_UNAVAILABLE:
    case WEIR_TIMEOUT:
    case WEIR_NO_QUORUM:
    case WEIR_UNCERTAIN:
        return EXIT_CODE_UNAVAILABLE;
    case WEIR_EXISTS:
        return EXIT_CODE_EXISTS;
    case WEIR_DENIED:
    case WEIR_WRONG_CLUSTER:
    case WEIR_WRONG_IDENTITY:
        return EXIT_CODE_DENIED;
    default:
        return EXIT_CODE_FAILED;
    }
}

uint32_t program_left_ms(const struct program *program)
{
    uint64_t now_ms = clock_steady_ms();
    if (program->until_ms == 0) {
        return program->timeout_ms;
    }
    return program->until_ms > now_ms ? (uint32_t)(program->until_ms - now_ms) : 0;
}

const char *program_text(const struct program *program, const char *name)
{
    const struct program_text *one = program->texts;
    while (one != NULL && one->name != NULL && strcmp(one->name, name) != 0) {
        one++;
    }
    return one == NULL ? NULL : one->text;
}

const char *program_variable(const struct program *program, const char *name)
{
    char marked[64];
    (void)snprintf(marked, sizeof(marked), "$%s", name);
    return program->texts == NULL ? getenv(name) : program_text(program, marked);
}

static bool progress_is_shown;

void program_progress_end(void)
{
    if (progress_is_shown) {
        (void)fputs("\r\033[K", stderr);
        progress_is_shown = false;
    }
}

void program_progress(const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    program_progress_end();
    (void)vfprintf(stderr, format, arguments);
    progress_is_shown = true;
    va_end(arguments);
}

int program_fail(const struct program *program, enum weir_status status, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    program_progress_end();
    (void)fflush(stdout);
    (void)fprintf(stderr, "%s: ", program->name);
    (void)vfprintf(stderr, format, arguments);
    (void)fputc('\n', stderr);
    va_end(arguments);
    return exit_code_of(status);
}

int program_error(const struct program *program, const struct weir_error *error)
{
    const char *text = error->text[0] != '\0' ? error->text : weir_status_text(error->status);
    return program_fail(program, error->status, "%s", text);
}

bool program_reader_is_gone(void)
{
    struct pollfd output = {.fd = STDOUT_FILENO};
    return poll(&output, 1, 0) == 1 && (output.revents & POLLERR) != 0;
}

static int check_output(const struct program *program)
{
    if ((fflush(stdout) != 0 || ferror(stdout) != 0) && !program_reader_is_gone()) {
        return program_fail(program, WEIR_IO, "standard output cannot be written");
    }
    return EXIT_CODE_OK;
}

int program_print_json(const struct program *program, struct json *json)
{
    json_line_end(json);
    bool failed = json->failed;
    if (!failed) {
        (void)print_data(buf_bytes(&json->out));
    }
    json_release(json);
    return failed ? program_fail(program, WEIR_NO_MEMORY, "out of memory") : check_output(program);
}

int program_print_table(const struct program *program, struct table *table)
{
    bool failed = table->failed;
    if (!failed) {
        table_print(table, stdout);
    }
    table_release(table);
    return failed ? program_fail(program, WEIR_NO_MEMORY, "out of memory") : check_output(program);
}

int program_print_either(const struct program *program, struct json *json, struct table *table)
{
    if (program->json) {
        table_release(table);
        return program_print_json(program, json);
    }
    json_release(json);
    return program_print_table(program, table);
}

int program_print_text(const struct program *program, const char *name, struct bytes text)
{
    if (!program->json) {
        if (text.size > 0) {
            (void)print_data(text);
            (void)fputs(text.data[text.size - 1] == '\n' ? "" : "\n", stdout);
        }
        return check_output(program);
    }
    struct json json = {0};
    json_object_begin(&json, NULL);
    json_text(&json, name, text);
    json_object_end(&json);
    return program_print_json(program, &json);
}

int program_print_totals(const struct program *program, const struct program_total *totals)
{
    if (!program->json) {
        return EXIT_CODE_OK;
    }
    struct json json = {0};
    json_object_begin(&json, NULL);
    for (; totals->name != NULL; totals++) {
        json_number(&json, totals->name, totals->value);
    }
    json_object_end(&json);
    return program_print_json(program, &json);
}

int program_changed(const struct program *program, const char *stream, bool settled)
{
    if (!program->json) {
        return EXIT_CODE_OK;
    }
    struct json json = {0};
    json_object_begin(&json, NULL);
    json_string(&json, "stream", stream);
    json_bool(&json, "settled", settled);
    json_object_end(&json);
    return program_print_json(program, &json);
}

/* The options that fill a field of struct program. */
static const struct option {
    const char *name;
    bool is_flag;
    size_t field, more; /* `more`: of the word behind its value; 0: there is none */
} known_options[] = {
#define FLAG(name, field)                              \
    {                                                  \
        name, true, offsetof(struct program, field), 0 \
    }
#define VALUE(name, field)                              \
    {                                                   \
        name, false, offsetof(struct program, field), 0 \
    }
#define PLACE(name, field)                                                                   \
    {                                                                                        \
        name, false, offsetof(struct program, field), offsetof(struct program, field##_what) \
    }
    PLACE("--from", from),
    PLACE("--to", to),
    PLACE("--until", until),
    VALUE("--match", match),
    VALUE("--format", format),
    FLAG("--help", want_help),
    FLAG("-h", want_help),
    FLAG("--version", want_version),
    FLAG("--json", json),
    FLAG("--follow", follow),
    FLAG("--quiet", quiet),
    FLAG("--no-wait", no_wait),
    FLAG("--aggregate", aggregate),
    FLAG("--deaggregate", deaggregate),
    VALUE("--compression", compression),
    VALUE("--aggregate-bytes", aggregate_bytes),
    VALUE("--gather", gather),
    VALUE("--producers", producers),
    VALUE("--consumers", consumers),
    VALUE("--record-bytes", record_bytes),
    VALUE("--rate", rate),
    VALUE("--duration", duration),
    VALUE("--keys", keys),
    FLAG("--allow-fewer-zones", allow_fewer_zones),
    FLAG("--all", all),
    FLAG("--key-random", key_random),
    VALUE("--key-field", key_field),
    VALUE("--key-file", connection.key_file),
    VALUE("--key", key),
    VALUE("--cert", connection.cert_file),
    VALUE("--ca", connection.ca_file),
    VALUE("--bootstrap", connection.bootstrap),
    VALUE("--profile", profile),
    VALUE("--timeout", timeout),
    VALUE("--give-up", give_up),
    VALUE("--shards", shards),
    VALUE("--shard", shard),
    VALUE("--delimiter", delimiter),
    VALUE("--ack-log", ack_log),
    VALUE("--count", count),
    VALUE("--at", at),
    VALUE("--name", key_name),
    VALUE("--worker", worker),
    VALUE("--records-max", records_max),
    VALUE("--answer-within", answer_within),
    FLAG("--push", push),
    FLAG("--force", force),
    FLAG("--accept-loss", accept_loss),
    FLAG("--insist", insist),
    VALUE("--survivor", survivor),
    VALUE("--stream", stream),
    FLAG("--once", once),
    FLAG("--export", export_lines),
    VALUE("--interval", interval),
    VALUE("--out", out),
    VALUE("--alias", alias),
    VALUE("--description", description),
    VALUE("--days", days),
    VALUE("--memory", memory),
    VALUE("--disk", disk),
    VALUE("--app", app),
    VALUE("--policy", policy),
    VALUE("--endpoint", endpoint),
    FLAG("--no-policy", no_policy),
    VALUE("--region", delivery.region),
    VALUE("--authority", delivery.authority),
    VALUE("--ca-file", delivery.authority),
    FLAG("--path-style", delivery.path_style),
    VALUE("--columns", delivery.columns),
    VALUE("--table", delivery.table),
    VALUE("--user", delivery.user),
    VALUE("-c", query),
    FLAG("--until-now", until_now),
#undef FLAG
#undef VALUE
#undef PLACE
};

enum { OPTIONS_MAX = 384 };

/* Adds the options of a command that are not in `all` yet. */
static void add_options(const struct command_option *option, struct arg_option *all, size_t *count)
{
    static char names[OPTIONS_MAX][COMMAND_OPTION_BYTES]; /* struct args points to them */
    for (; option != NULL && option->form != NULL; option++) {
        const char *value = command_option_value(option);
        for (const char *form = option->form; command_next_spelling(&form, names[*count]);) {
            size_t i = 0;
            while (i < *count && strcmp(all[i].name, names[*count]) != 0) {
                i++;
            }
            if (i == *count) {
                all[(*count)++] =
                    (struct arg_option){.name = names[i], .takes_value = *value != '\0'};
            }
            CHECK(*count < OPTIONS_MAX && all[i].takes_value == (*value != '\0'));
            all[i].repeats |= command_option_repeats(option);
        }
    }
}

NODISCARD static enum status parse(struct program *p, const struct command_set *set, int argc,
                                   char **argv, struct error *error)
{
    struct arg_option all[OPTIONS_MAX];
    size_t count = sizeof(known_options) / sizeof(known_options[0]);
    *p = (struct program){.name = set->program, .timeout_ms = DEFAULT_TIMEOUT_MS};
    for (size_t i = 0; i < count; i++) {
        void *field = (char *)p + known_options[i].field;
        all[i] = known_options[i].is_flag ? args_flag(known_options[i].name, field)
                                          : args_value(known_options[i].name, field);
        if (known_options[i].more != 0) {
            all[i].wants_more = place_wants_more;
            all[i].more = (const char **)(void *)((char *)p + known_options[i].more);
        }
    }
    all[count++] = args_value("--since", NULL); /* see former.h */
    for (size_t i = 0; i < set->count; i++) {
        add_options(set->commands[i].options, all, &count);
    }
    return args_parse(argc, (const char *const *)argv, all, count, &p->args, error);
}

enum status program_parse(struct program *program, const struct command_set *set, int argc,
                          char **argv, struct error *error)
{
    int dashes = 1;
    while (dashes < argc && strcmp(argv[dashes], "--") != 0) {
        dashes++;
    }
    enum status status = parse(program, set, dashes, argv, error);
    const struct command *command = command_find(set, &program->args);
    if (dashes < argc && command != NULL && command_runs_program(command)) {
        program->rest = argv + dashes + 1;
    } else if (dashes < argc) {
        status = parse(program, set, argc, argv, error);
    }
    command = command_find(set, &program->args);
    if (status == STATUS_OK && command != NULL) {
        former_respell(program, command);
    }
    if (status == STATUS_OK && program->timeout != NULL) {
        status = args_duration(program->timeout, "--timeout", &program->timeout_ms, error);
        program->until_ms = clock_steady_ms() + program->timeout_ms;
    }
    return status;
}

static int usage(const struct program *program, const char *what)
{
    (void)fprintf(stderr, "%s: %s\nRun '%s --help' for more.\n", program->name, what,
                  program->name);
    return EXIT_CODE_USAGE;
}

/* What is missing is named as whoever typed the command may give it. */
enum weir_status program_connect(const struct program *program, struct weir_client **out,
                                 struct weir_error *error)
{
    const struct weir_options *given = &program->connection;
    struct weir_options options = {0};
    const struct {
        const char *option, *variable, *given, **value;
    } all[] = {
        {"--bootstrap", "WEIR_BOOTSTRAP", given->bootstrap, &options.bootstrap},
        {"--ca", "WEIR_CA", given->ca_file, &options.ca_file},
        {"--cert", "WEIR_CERT", given->cert_file, &options.cert_file},
        {"--key-file", "WEIR_KEY", given->key_file, &options.key_file},
    };
    enum { SETTINGS = sizeof(all) / sizeof(all[0]) };
    size_t missing = 0, first = 0;
    struct error bad;
    if (profile_apply(program, &bad) != STATUS_OK) {
        (void)snprintf(error->text, sizeof(error->text), "%s", bad.text);
        return error->status = profile_is_signed_in() ? (enum weir_status)bad.status : WEIR_INVALID;
    }
    for (size_t i = 0; i < SETTINGS; i++) {
        const char *value = all[i].given != NULL ? all[i].given : getenv(all[i].variable);
        if (value == NULL || value[0] == '\0') {
            first = missing++ == 0 ? i : first;
            value = NULL;
        }
        *all[i].value = value;
    }
    bool has_key_only =
        missing == 2 && options.cert_file == NULL && options.key_file == NULL &&
        (getenv("WEIR_ACCESS_KEY_ID") != NULL || getenv("AWS_ACCESS_KEY_ID") != NULL ||
         getenv("AWS_WEB_IDENTITY_TOKEN_FILE") != NULL);
    if (missing > 0 && !has_key_only && (missing < SETTINGS || !program_find_dev(&options))) {
        (void)snprintf(error->text, sizeof(error->text),
                       "%s is not given, and %s is not set in the environment (for a local "
                       "cluster, run 'weir dev', or eval \"$(weir-local env --dir DIR)\")",
                       all[first].option, all[first].variable);
        return error->status = WEIR_INVALID;
    }
    return weir_client_open(&options, out, error);
}

/* Of streams whose names are nearly what was typed. */
static void suggest_stream(const struct program *program, const char *typed)
{
    struct weir_error error;
    struct weir_stream_list *list;
    if (weir_stream_list(program->client, program->timeout_ms, &list, &error) != WEIR_OK) {
        return;
    }
    struct nearest near = nearest_to(typed, strlen(typed));
    for (size_t i = 0; i < list->count; i++) {
        nearest_offer(&near, list->streams[i].name);
    }
    if (nearest_is_likely(&near) && near.distance > 0) {
        (void)fprintf(stderr, "%s: did you mean '%s'?\n", program->name, near.word);
    }
    weir_stream_list_free(list);
}

static int run(struct program *program, const struct command *command)
{
    size_t own = command_name_words(command);
    struct weir_error error = {0};
    /* Not reduced to its name: it may be that of a queue in another cluster. */
    if (strncmp(command->arguments, "QUEUE", 5) == 0 &&
        strchr(program->args.words[own], ':') != NULL) {
        return program_fail(program, WEIR_INVALID, "QUEUE must be a name, not a URL or an ARN");
    }
    const char *encoding = args_given(&program->args, INPUT_ENCODING, 0);
    struct error unknown;
    if (encoding != NULL && encoding_check_name(encoding, &unknown) != STATUS_OK) {
        return program_fail(program, WEIR_INVALID, "%s", unknown.text);
    }
    if (!command->offline && program_connect(program, &program->client, &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    struct login_keeper *keeper = program->client != NULL && profile_is_signed_in()
                                      ? login_keeper_start(profile_applied(), program->client)
                                      : NULL;
    const char *const *words = program->args.words + own;
    int code =
        confirm_command(program, command, words) ? command->run(program, words) : EXIT_CODE_FAILED;
    if (code == EXIT_CODE_NOT_FOUND && strncmp(command->arguments, "STREAM", 6) == 0) {
        suggest_stream(program, program->args.words[own]);
    }
    login_keeper_stop(keeper);
    if (program->client != NULL) {
        weir_client_close(program->client);
    }
    return code == EXIT_CODE_OK ? check_output(program) : code;
}

/* "help [TOPIC] [--format man|markdown]", or --help after a command. */
static int print_help(struct program *program, const struct command_set *set)
{
    struct args *args = &program->args;
    enum help_format format = HELP_TEXT;
    if (args->word_count > 0 && strcmp(args->words[0], "help") == 0) {
        args->word_count--;
        memmove(args->words, args->words + 1, args->word_count * sizeof(args->words[0]));
        if (program->format != NULL) {
            format = strcmp(program->format, "man") == 0 ? HELP_MAN : HELP_MARKDOWN;
            if (format != HELP_MAN && strcmp(program->format, "markdown") != 0) {
                return usage(program, "--format must be man or markdown");
            }
        }
    }
    if (!help_print(set, args, format, stdout)) {
        (void)usage_check(set, args, stderr);
        return EXIT_CODE_USAGE;
    }
    return check_output(program);
}

int program_main(const struct command_set *set, int argc, char **argv)
{
    struct program program;
    struct error error;
    descriptors_keep_standard();
    if (argc > 1 && strcmp(argv[1], "__complete") == 0) {
        complete_print(set, (const char *const *)argv + 2, (size_t)argc - 2, stdout);
        return EXIT_CODE_OK;
    }
    if (program_parse(&program, set, argc, argv, &error) != STATUS_OK &&
        program.args.unknown == NULL) {
        return usage(&program, error.text);
    }
    const char *first = program.args.word_count > 0 ? program.args.words[0] : "";
    if (program.want_version || strcmp(first, "version") == 0) {
        (void)printf("%s %s%s\n", set->program, WEIR_VERSION, build_commit_suffix());
        return check_output(&program);
    }
    if (program.want_help || strcmp(first, "help") == 0) {
        return print_help(&program, set);
    }
    const struct command *command = usage_check(set, &program.args, stderr);
    return command == NULL ? EXIT_CODE_USAGE : run(&program, command);
}
