/* weirctl health: everything that keeps records from being taken or read, a sentence each. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <weir/app.h>

#include <openssl/asn1.h>
#include <openssl/pem.h>
#include <openssl/x509.h>

#include "apps/cli/cluster/judge.h"
#include "apps/cli/cluster/processes.h"
#include "apps/cli/cluster/prom.h"
#include "base/clock.h"

enum { ANSWER_MS = 2000 };

/* Ours: what the connection was made with. */
static void look_at_certificate(struct judge *judge, const struct program *program)
{
    const char *path =
        program->connection.cert_file != NULL ? program->connection.cert_file : getenv("WEIR_CERT");
    FILE *file = path == NULL ? NULL : fopen(path, "re");
    X509 *certificate = file == NULL ? NULL : PEM_read_X509(file, NULL, NULL, NULL);
    int days = 0, seconds = 0;
    if (certificate != NULL &&
        ASN1_TIME_diff(&days, &seconds, NULL, X509_get0_notAfter(certificate)) == 1) {
        int64_t left_ms = ((int64_t)days * 86400 + seconds) * 1000;
        uint64_t now = clock_unix_ms();
        judge_certificate(judge, path, left_ms > 0 ? now + (uint64_t)left_ms : now, now);
    }
    X509_free(certificate);
    if (file != NULL) {
        (void)fclose(file);
    }
}

static bool is_one_away(const struct processes *processes)
{
    const struct weir_cluster *cluster = processes->cluster;
    for (size_t i = 0; i < cluster->broker_count; i++) {
        if (judge_is_away(cluster, &cluster->brokers[i]) ||
            processes_answer(processes, cluster->brokers[i].name) == NULL) {
            return true;
        }
    }
    return false;
}

/* Of who is away it was said already. */
static bool is_said(const struct weir_cluster *cluster, const char *name)
{
    for (size_t b = 0; b < cluster->broker_count; b++) {
        if (strcmp(cluster->brokers[b].name, name) == 0) {
            return judge_is_away(cluster, &cluster->brokers[b]);
        }
    }
    for (size_t c = 0; c < cluster->controller_count; c++) {
        if (strcmp(cluster->controllers[c].name, name) == 0) {
            return strcmp(cluster->controllers[c].state, "unreachable") == 0;
        }
    }
    return false;
}

/* What a process says in its metrics of certificates and limits. */
static void look_at_metrics(struct judge *judge, const char *name, const char *text)
{
    char label[PROM_LABEL_BYTES], whose[PROM_LABEL_BYTES + 64];
    const char *at = text;
    double value = 0;
    while (prom_next(&at, "weir_certificate_end_seconds", "file", label, &value)) {
        (void)snprintf(whose, sizeof(whose), "%.40s (%s)", name, label);
        judge_certificate(judge, whose, value > 0 ? (uint64_t)value * 1000 : 0, clock_unix_ms());
    }
    at = text;
    while (prom_next(&at, "weir_limit_used_ratio", "limit", label, &value)) {
        judge_limit(judge, name, label, value);
    }
}

static void look_at_processes(struct judge *judge, const struct processes *processes)
{
    bool one_is_away = is_one_away(processes);
    for (size_t i = 0; i < processes->count; i++) {
        const struct weir_process_ask *ask = &processes->asks[i];
        const struct weir_process_answer *answer = &processes->answers[i];
        bool answers = answer->error.status == WEIR_OK;
        /* Nor does each of the others need to say that they miss it. */
        if (!is_said(processes->cluster, ask->name) && !(answers && one_is_away)) {
            judge_process(judge, ask->name, ask->host, ask->port, answer);
        }
        if (answers) {
            look_at_metrics(judge, ask->name, answer->text);
        }
    }
}

static void print_findings(const struct judge *judge, bool stops, const char *word)
{
    for (size_t i = 0; i < judge->count; i++) {
        if (judge->finding[i].stops == stops) {
            (void)printf("%s: %s\n         %s\n", word, judge->finding[i].what,
                         judge->finding[i].todo);
        }
    }
}

static int print(const struct program *program, const struct judge *judge,
                 const struct weir_cluster *cluster)
{
    if (program->json) {
        struct json json = {0};
        json_object_begin(&json, NULL);
        json_bool(&json, "healthy", judge->count == 0);
        json_bool(&json, "takes_records", !judge_stops(judge));
        json_array_begin(&json, "findings");
        for (size_t i = 0; i < judge->count; i++) {
            json_object_begin(&json, NULL);
            json_bool(&json, "stops_records", judge->finding[i].stops);
            json_string(&json, "what", judge->finding[i].what);
            json_string(&json, "what_to_do", judge->finding[i].todo);
            json_object_end(&json);
        }
        json_array_end(&json);
        json_object_end(&json);
        return program_print_json(program, &json);
    }
    if (judge->count == 0) {
        (void)printf("healthy: %u shards of %u streams take records\n", cluster->shards,
                     cluster->streams);
    }
    print_findings(judge, true, "problem");
    print_findings(judge, false, "warning");
    if (judge->left_out > 0) {
        (void)printf("and %zu more\n", judge->left_out);
    }
    return EXIT_CODE_OK;
}

int run_health(struct program *program, const char *const *words)
{
    (void)words;
    static struct judge judge; /* too large for the stack */
    struct weir_error error;
    struct processes processes;
    if (processes_ask(program, WEIR_PROCESS_METRICS, NULL, NULL, ANSWER_MS, &processes, &error) !=
        WEIR_OK) {
        return program_error(program, &error);
    }
    judge = (struct judge){0};
    judge_cluster(&judge, processes.cluster);
    look_at_processes(&judge, &processes);
    struct weir_apps *apps;
    const struct weir_app_request list = {.action = WEIR_APP_LIST};
    /* Without an active controller nobody could answer. */
    if (processes.cluster->active_controller != 0 &&
        weir_app(program->client, &list, program->timeout_ms, &apps, &error) == WEIR_OK) {
        judge_apps(&judge, apps);
        weir_apps_free(apps);
    }
    look_at_certificate(&judge, program);
    int code = print(program, &judge, processes.cluster);
    processes_release(&processes);
    return code != EXIT_CODE_OK ? code : judge.count == 0 ? EXIT_CODE_OK : EXIT_CODE_FAILED;
}
