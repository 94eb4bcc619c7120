/* Asking processes about themselves: log-level, metrics. */
#include "apps/cli/cluster/processes.h"

#include <stdlib.h>
#include <string.h>

#include "apps/cli/common/print.h"
#include "apps/status/prom.h"

enum { PROCESS_TIMEOUT_MS = 5000 };

enum weir_status processes_ask(struct program *program, enum weir_process_question question,
                               const char *node, const char *text, uint32_t timeout_ms,
                               struct processes *out, struct weir_error *error)
{
    struct weir_cluster *cluster;
    enum weir_status status =
        weir_cluster_status(program->client, program->timeout_ms, &cluster, error);
    if (status != WEIR_OK) {
        return status;
    }
    status =
        processes_ask_of(program->client, cluster, question, node, text, timeout_ms, out, error);
    if (status == WEIR_OK) {
        out->cluster = cluster;
    } else {
        weir_cluster_free(cluster);
    }
    return status;
}

static bool is_level(const char *word)
{
    static const char *const levels[] = {"error", "warning", "info", "debug"};
    for (size_t i = 0; i < sizeof(levels) / sizeof(levels[0]); i++) {
        if (strcmp(word, levels[i]) == 0) {
            return true;
        }
    }
    return false;
}

static uint32_t patience(const struct program *program)
{
    return program->timeout_ms < PROCESS_TIMEOUT_MS ? program->timeout_ms : PROCESS_TIMEOUT_MS;
}

/* The exit code: `code`, unless it cannot be printed. */
static int print_if_json(const struct program *program, struct json *json, int code)
{
    if (!program->json) {
        json_release(json);
        return code;
    }
    int printed = program_print_json(program, json);
    return printed == EXIT_CODE_OK ? code : printed;
}

int run_log_level(struct program *program, const char *const *words)
{
    struct weir_error error = {0};
    struct processes p;
    int code = EXIT_CODE_OK;
    if (!is_level(words[1])) {
        return program_fail(program, WEIR_INVALID, "'%s' is not error, warning, info or debug",
                            words[1]);
    }
    if (processes_ask(program, WEIR_PROCESS_LOG_LEVEL, words[0], words[1], patience(program), &p,
                      &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    struct json json = {0};
    json_array_begin(&json, NULL);
    for (size_t i = 0; i < p.count; i++) {
        const struct weir_process_answer *answer = &p.answers[i];
        if (answer->error.status != WEIR_OK) {
            code = program_error(program, &answer->error);
        } else if (program->json) {
            json_object_begin(&json, NULL);
            json_string(&json, "name", p.asks[i].name);
            json_string(&json, "before", answer->before);
            json_string(&json, "now", words[1]);
            json_object_end(&json);
        } else {
            (void)printf("%s logs at %s; before: %s\n", p.asks[i].name, words[1], answer->before);
        }
    }
    json_array_end(&json);
    processes_release(&p);
    return print_if_json(program, &json, code);
}

int run_metrics(struct program *program, const char *const *words)
{
    struct weir_error error = {0};
    struct processes p;
    if (processes_ask(program, WEIR_PROCESS_METRICS, words[0], NULL, patience(program), &p,
                      &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    struct json json = {0};
    int code = EXIT_CODE_OK;
    json_object_begin(&json, NULL);
    json_array_begin(&json, "processes");
    for (size_t i = 0; i < p.count; i++) {
        const struct weir_process_answer *answer = &p.answers[i];
        if (answer->error.status != WEIR_OK) {
            code = program_error(program, &answer->error);
        } else if (program->json) {
            json_object_begin(&json, NULL);
            json_string(&json, "name", p.asks[i].name);
            json_array_begin(&json, "samples");
            prom_as_json(answer->text == NULL ? "" : answer->text, &json);
            json_array_end(&json);
            json_object_end(&json);
        } else {
            (void)print_data(bytes_of(answer->text, answer->text_bytes));
        }
    }
    json_array_end(&json);
    json_object_end(&json);
    processes_release(&p);
    return print_if_json(program, &json, code);
}
