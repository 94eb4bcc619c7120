/* weirctl space, queue trim and topic trim. */
#include "apps/cli/common/text.h"
#include "apps/cli/common/values.h"
#include "base/minmax.h"
#include "base/stream_name.h"

enum { LOGS_SHOWN = 20 };
#define KEEP_MS_MAX (UINT64_C(365) * 24 * 3600 * 1000)

static const struct kind {
    const char *name, *user, *deleted, *advice;
} kinds[] = {
    [WEIR_SPACE_STREAM] = {"stream", "", "",
                           "a stream: weirctl stream retention STREAM DURATION, or stream delete"},
    [WEIR_SPACE_QUEUES] =
        {"ledger", "queue", " (deleted messages)",
         "a queue:  consume it, or weir queue purge QUEUE. A ledger also has deleted messages\n"
         "            for their queues' --keep: weirctl queue trim NAME --keep DURATION"},
    [WEIR_SPACE_TOPICS] =
        {"topics", "topic", " (deleted)",
         "topics:   weirctl topic trim NAME --keep DURATION, or topic delete for all that share it"},
};

static void add_json(struct json *json, const struct weir_space_log *log)
{
    json_object_begin(json, NULL);
    json_string(json, "name", log->name);
    json_string(json, "kind", kinds[log->kind].name);
    json_number(json, "bytes", log->bytes);
    json_bool(json, "known", log->known);
    json_array_begin(json, "largest");
    for (size_t i = 0; i < log->user_count; i++) {
        json_object_begin(json, NULL);
        json_string(json, "name", log->users[i].name);
        json_number(json, "bytes", log->users[i].bytes);
        json_bool(json, "estimated", log->users[i].estimated);
        json_bool(json, "deleted", log->users[i].deleted);
        json_object_end(json);
    }
    json_array_end(json);
    json_object_end(json);
}

static void add_rows(struct table *table, const struct weir_space_log *log)
{
    char size[TEXT_SIZE_BYTES];
    text_size(log->bytes, size);
    table_add(table, TABLE_PLAIN, "%s", log->name);
    table_add(table, TABLE_PLAIN, "%s", kinds[log->kind].name);
    table_add(table, TABLE_PLAIN, "%s%s", log->known ? "" : "at least ", size);
    for (const struct weir_space_user *user = log->users; user < log->users + log->user_count;
         user++) {
        text_size(user->bytes, size);
        table_add(table, TABLE_PLAIN, "  %s%s", user->name,
                  user->deleted ? kinds[log->kind].deleted : "");
        table_add(table, TABLE_FAINT, "%s", kinds[log->kind].user);
        table_add(table, TABLE_FAINT, "%s%s", user->estimated ? "~" : "", size);
    }
}

static void print_advice(const struct weir_space *space, size_t shown)
{
    unsigned advised = 0;
    if (shown < space->count) {
        (void)printf("and %zu smaller ones\n", space->count - shown);
    }
    for (size_t i = 0; i < shown; i++) {
        if ((advised >> space->logs[i].kind & 1) == 0) {
            (void)fputs(advised == 0 ? "\nTo free the space of\n  " : "  ", stdout);
            (void)puts(kinds[space->logs[i].kind].advice);
            advised |= 1U << space->logs[i].kind;
        }
    }
}

int run_space(struct program *program, const char *const *words)
{
    static const char *const headings[] = {"NAME", "KIND", ">SIZE"};
    struct values values = {.program = program};
    uint64_t count =
        values_number(&values, "--count", 1, UINT32_MAX, program->json ? UINT32_MAX : LOGS_SHOWN);
    struct weir_space *space = NULL;
    struct weir_error error;
    int code = values_finish(&values);
    (void)words;
    if (code != EXIT_CODE_OK) {
        return code;
    }
    if (weir_space_get(program->client, true, program->timeout_ms, &space, &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    struct json json = {0};
    struct table table;
    table_init(&table, headings, sizeof(headings) / sizeof(headings[0]));
    json_object_begin(&json, NULL);
    json_array_begin(&json, "logs");
    count = min_u64(count, space->count);
    for (size_t i = 0; i < count; i++) {
        add_json(&json, &space->logs[i]);
        add_rows(&table, &space->logs[i]);
    }
    json_array_end(&json);
    json_object_end(&json);
    code = program_print_either(program, &json, &table);
    if (!program->json) {
        print_advice(space, count);
    }
    weir_space_free(space);
    return code;
}

static int run_trim(struct program *program, const char *stream, bool is_ledger)
{
    struct values values = {.program = program};
    struct weir_error error;
    const char *keep = values_text(&values, "--keep");
    const struct weir_trim trim = {.stream = stream,
                                   .keep_ms = values_duration(&values, "--keep", KEEP_MS_MAX, 0),
                                   .undelivered =
                                       !is_ledger && values_text(&values, "--undelivered") != NULL};
    values_require(&values, keep != NULL, "--keep is required");
    values_require(&values, stream_is_ledger(stream) == is_ledger,
                   is_ledger ? "that is not a ledger: 'weirctl space' lists them"
                             : "that is a ledger: use 'weirctl queue trim'");
    int code = values_finish(&values);
    if (code != EXIT_CODE_OK) {
        return code;
    }
    const char *which = trim.undelivered ? "delivered and undelivered" : "delivered";
    if (!program_confirm(program, "Permanently delete %s messages older than %s of all %s in %s?",
                         is_ledger ? "consumed" : which, keep, is_ledger ? "queues" : "topics",
                         stream)) {
        return EXIT_CODE_FAILED;
    }
    if (weir_topic_trim(program->client, &trim, program->timeout_ms, &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    if (!program->json) {
        (void)printf(
            "the brokers are trimming %s%s\n", trim.stream,
            trim.undelivered || is_ledger
                ? ""
                : ", up to the first message that a subscriber lacks: weirctl health names such subscribers, and --undelivered passes them");
        return EXIT_CODE_OK;
    }
    struct json json = {0};
    json_object_begin(&json, NULL);
    json_string(&json, "stream", trim.stream);
    json_object_end(&json);
    return program_print_json(program, &json);
}

int run_queue_trim(struct program *program, const char *const *words)
{
    return run_trim(program, words[0], true);
}

int run_topic_trim(struct program *program, const char *const *words)
{
    return run_trim(program, words[0], false);
}
