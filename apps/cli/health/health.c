/* weirctl health: everything that keeps records from being taken or read, a sentence each. */
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>

#include "apps/cli/common/program.h"
#include "apps/cli/common/signals.h"
#include "apps/cli/common/text.h"
#include "apps/cli/common/values.h"
#include "apps/status/health.h"
#include "apps/status/unseen.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/hash.h"

enum { INTERVAL_MS = 2000, INTERVAL_MIN_MS = 100, INTERVAL_MAX_MS = 24 * 3600 * 1000 };

static void print_findings(const struct judge *judge, bool is_problem, const char *word)
{
    for (size_t i = 0; i < judge->count; i++) {
        if (judge->finding[i].is_problem == is_problem) {
            (void)printf("%s: %s\n         %s\n", word, judge->finding[i].what,
                         judge->finding[i].todo);
        }
    }
}

static void print_unchecked(const char *what, enum weir_status status, const char *permission)
{
    if (status == WEIR_DENIED) {
        (void)printf("%s were not checked: that needs %s\n", what, permission);
    } else if (status == WEIR_BUSY) {
        (void)printf("%s were not checked: the cluster is busy, or being restored\n", what);
    } else if (status != WEIR_OK) {
        (void)printf("%s were not checked: no active controller listed them in time\n", what);
    }
}

static void print_unseen(const struct health *health)
{
    for (enum unseen_part part = 0; part < UNSEEN_PARTS; part++) {
        if (unseen_has(health->unhealthy, part) &&
            (part != UNSEEN_APPLICATIONS || health->apps == WEIR_OK)) {
            (void)printf("%s\n", unseen_text(part));
        }
    }
}

/* No finding: it is the expected result of some recoveries, and ends only after quarantine-keep. */
static void print_quarantines(const struct weir_cluster *cluster)
{
    for (size_t i = 0; cluster != NULL && i < cluster->broker_count; i++) {
        const struct weir_broker_status *broker = &cluster->brokers[i];
        if (broker->unlisted + broker->quarantined > 0) {
            (void)printf(
                "note: %s has %u replicas or segments that the cluster does not use, and deletes them after quarantine-keep; its log names them\n",
                broker->name, broker->unlisted + broker->quarantined);
        }
    }
}

static int print(const struct program *program, const struct health *health)
{
    const struct judge *judge = &health->judge;
    const struct weir_cluster *cluster = health->processes.cluster;
    if (program->json) {
        struct json json = {0};
        json_object_begin(&json, NULL);
        json_number(&json, "time_ms", clock_unix_ms());
        json_bool(&json, "healthy", judge->count == 0);
        if (cluster == NULL || !judge_knows_if_stopped(judge)) {
            json_null(&json, "takes_records"); /* only controllers know where the brokers are */
        } else {
            json_bool(&json, "takes_records", !judge_stops(judge));
        }
        json_bool(&json, "applications_checked",
                  health->apps == WEIR_OK && !unseen_has(health->unhealthy, UNSEEN_APPLICATIONS));
        json_bool(&json, "deliveries_checked",
                  health->flows == WEIR_OK && !unseen_has(health->unhealthy, UNSEEN_DELIVERIES));
        json_bool(&json, "queues_checked",
                  health->queues == WEIR_OK && !unseen_has(health->unhealthy, UNSEEN_QUEUES));
        json_bool(&json, "topics_checked",
                  health->flows == WEIR_OK && !unseen_has(health->unhealthy, UNSEEN_TOPICS));
        json_bool(&json, "archive_checked",
                  health->archive == WEIR_OK && !unseen_has(health->unhealthy, UNSEEN_STREAMS));
        json_bool(&json, "flows_checked",
                  health->flows == WEIR_OK && !unseen_has_any(health->unhealthy));
        json_bool(&json, "aws_ports_checked", health->aws_ports_checked);
        json_array_begin(&json, "findings");
        for (size_t i = 0; i < judge->count; i++) {
            json_object_begin(&json, NULL);
            finding_write(&judge->finding[i], &json);
            json_object_end(&json);
        }
        json_array_end(&json);
        json_array_begin(&json, "flows");
        for (size_t i = 0; health->unhealthy != NULL && i < health->unhealthy->n_flows; i++) {
            flow_write(health->unhealthy->flows[i], &json);
        }
        json_array_end(&json);
        json_object_end(&json);
        return program_print_json(program, &json);
    }
    if (judge->count == 0 && cluster != NULL) {
        char text[JUDGE_TEXT_BYTES];
        health_all_clear(cluster->streams, text);
        (void)printf("healthy: %s\n",
                     health->is_standby ? "this site is a standby, and serves no clients" : text);
    }
    print_findings(judge, true, "problem");
    print_findings(judge, false, "warning");
    if (judge->left_out > 0) {
        (void)printf("and %zu more\n", judge->left_out);
    }
    print_quarantines(cluster);
    print_unchecked("queues", health->queues, "weir:DescribeCluster");
    print_unchecked("deliveries, SQL, topics and uploads", health->flows,
                    "an admin certificate or an access key");
    print_unchecked(health->flows == WEIR_OK ? "some applications" : "applications", health->apps,
                    "weir:DescribeApplication on *");
    print_unseen(health);
    if (cluster != NULL && !health->aws_ports_checked) {
        (void)printf(
            "an AWS port cannot be reached from here on any broker: if clients are in this network, check the firewalls\n");
    }
    return EXIT_CODE_OK;
}

/* Of what was found and about whom, in any order. The sentences have times and counts, which always change. */
static uint64_t fingerprint(const struct health *health)
{
    uint64_t sum =
        hash_word(hash_word(hash_word(hash_begin(), health->apps), health->flows), health->queues);
    for (size_t i = 0; i < health->judge.count; i++) {
        const struct judge_finding *finding = &health->judge.finding[i];
        uint64_t hash = hash_word(hash_word(hash_begin(), finding->is_problem), finding->stops);
        hash = hash_bytes(hash, bytes_of_string(finding->code));
        sum += hash_end(hash_bytes(hash, bytes_of_string(finding->name)));
    }
    return sum;
}

static int print_change(const struct program *program, const struct health *health, uint64_t *shown)
{
    uint64_t before = *shown;
    *shown = fingerprint(health);
    if (*shown == before) {
        return EXIT_CODE_OK;
    }
    if (!program->json) {
        char now[TEXT_TIME_BYTES];
        text_time(clock_unix_ms(), now);
        (void)printf(before == 0 ? "%s\n" : "\n%s\n", now);
    }
    return print(program, health);
}

/* `shown` is the fingerprint of a watch's last report, or 0 if this check printed an error. NULL: no watch. */
static int check(const struct program *program, uint64_t *shown)
{
    static struct health health;
    AUTO(arena_release) struct arena arena = {0};
    const struct weir_options *given = &program->connection;
    const struct health_options options = {
        .client = program->client,
        .arena = &arena,
        .tries_aws_ports = true,
        .bootstrap = given->bootstrap != NULL ? given->bootstrap : getenv("WEIR_BOOTSTRAP"),
        .cert_file = given->cert_file != NULL ? given->cert_file : getenv("WEIR_CERT"),
        .total_ms = program->timeout != NULL ? program->timeout_ms : 0};
    struct weir_error error = {0};
    if (health_check(&options, &health, &error) != WEIR_OK) {
        if (shown != NULL) {
            *shown = 0;
        }
        return program_error(program, &error);
    }
    int code = shown == NULL ? print(program, &health) : print_change(program, &health, shown);
    processes_release(&health.processes);
    return code != EXIT_CODE_OK ? code : health.judge.count == 0 ? EXIT_CODE_OK : EXIT_CODE_FAILED;
}

/* Until a signal comes, nobody reads the output, or an error is more than an outage. */
static int watch(const struct program *program, int interval_ms)
{
    struct pollfd ends[] = {{.fd = signals_open_pipe(), .events = POLLIN}, {.fd = STDOUT_FILENO}};
    for (uint64_t shown = 0;;) {
        int code = check(program, &shown);
        if ((shown == 0 && code != EXIT_CODE_UNAVAILABLE) || fflush(stdout) != 0 ||
            ferror(stdout) != 0 || poll(ends, 2, interval_ms) > 0 || signals_received() != 0) {
            return code;
        }
    }
}

int run_health(struct program *program, const char *const *words)
{
    (void)words;
    struct values values = {.program = program};
    bool watches = values_text(&values, "--watch") != NULL;
    uint64_t interval_ms = values_duration(&values, "--interval", INTERVAL_MAX_MS, INTERVAL_MS);
    values_require(&values, watches || program->interval == NULL, "--interval needs --watch");
    values_require(&values, interval_ms >= INTERVAL_MIN_MS, "--interval must be at least 100ms");
    int code = values_finish(&values);
    return code != EXIT_CODE_OK ? code
           : watches            ? watch(program, (int)interval_ms)
                                : check(program, NULL);
}
