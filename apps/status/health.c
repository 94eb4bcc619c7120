#include "apps/status/health.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <openssl/asn1.h>
#include <openssl/pem.h>
#include <openssl/x509.h>

#include "apps/status/archive.h"
#include "apps/status/aws_ports.h"
#include "apps/status/prom.h"
#include "apps/status/risks.h"
#include "apps/status/rules.h"
#include "apps/status/site.h"
#include "apps/status/upgrade.h"
#include "base/address.h"
#include "base/cleanup.h"
#include "base/minmax.h"
#include "client/admin/admin.h"
#include "client/admin/whole.h"

/* Each step ends after so many percent of the total time, and may use what those before it have left. */
enum {
    FIRST_STATUS_PERCENT = 30,
    BOOTSTRAP_PERCENT = 50,
    SECOND_STATUS_PERCENT = 75,
    PROCESSES_PERCENT = 70,
    STEP_MIN_PERCENT = 20,
};

enum { DEFAULT_MS = 2700 };
enum { AWS_PORTS_MS = 1500 }; /* enough for one lost packet */

enum { ROUND_TRIPS = 32 }; /* twice what a check needs, with its handshakes */

struct budget {
    uint64_t begin_ms, total_ms; /* clock_steady_ms() */
    const struct net_loop *loop; /* whose round trips come on top; or NULL */
};

static uint32_t time_for_step(const struct budget *budget, uint32_t percent)
{
    uint64_t round_trip_ms = budget->loop == NULL ? 0 : net_loop_round_trip_ms(budget->loop);
    uint64_t total_ms = budget->total_ms + ROUND_TRIPS * round_trip_ms;
    uint64_t end_ms = budget->begin_ms + total_ms * percent / 100;
    uint64_t least_ms = total_ms * STEP_MIN_PERCENT / 100 + 1, now_ms = clock_steady_ms();
    return (uint32_t)(end_ms > now_ms + least_ms ? end_ms - now_ms : least_ms);
}

/* Ours: what the connection was made with. */
static void look_at_certificate(struct judge *judge, const char *path)
{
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

static bool is_absent(const struct weir_cluster *cluster, const struct weir_broker_status *broker)
{
    return judge_is_away(cluster, broker) || weir_cluster_awaits_broker(cluster, broker->id);
}

static bool is_one_away(const struct processes *processes)
{
    const struct weir_cluster *cluster = processes->cluster;
    for (size_t i = 0; i < cluster->broker_count; i++) {
        if (is_absent(cluster, &cluster->brokers[i]) ||
            processes_answer(processes, cluster->brokers[i].name) == NULL) {
            return true;
        }
    }
    return false;
}

/* Of who is away it was said already; but not that an expired certificate is the reason. */
static bool is_said(const struct weir_cluster *cluster, const char *name, bool is_expired)
{
    for (size_t b = 0; b < cluster->broker_count; b++) {
        if (strcmp(cluster->brokers[b].name, name) == 0) {
            return is_absent(cluster, &cluster->brokers[b])
                       ? !is_expired
                       : judge_has_expired(cluster, b, clock_unix_ms());
        }
    }
    for (size_t c = 0; c < cluster->controller_count; c++) {
        if (strcmp(cluster->controllers[c].name, name) == 0) {
            return !is_expired && strcmp(cluster->controllers[c].state, "unreachable") == 0;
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
    value = prom_max(text, "weir_certificate_issuer_end_seconds");
    if (value > 0) { /* release 1.0 does not report it */
        judge_issuer(judge, name, (uint64_t)value * 1000, clock_unix_ms());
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
        if (!is_said(processes->cluster, ask->name, judge_says_expired(answer)) &&
            !(answers && one_is_away && answer->failure != WEIR_PROCESS_CANNOT_RESTART) &&
            !judge_has(judge, CODE(descriptors_exhausted), ask->name)) {
            judge_process(judge, ask->name, ask->host, ask->port, answer);
        }
        if (answers) {
            look_at_metrics(judge, ask->name, answer->text);
            judge_resources(judge, ask->name, answer->text);
            judge_loops(judge, ask->name, answer->text);
            judge_identity(judge, ask->name, answer->text);
        }
    }
    judge_links(judge, processes->asks, processes->answers, processes->count);
    judge_listeners(judge, processes->asks, processes->answers, processes->count);
    judge_trust(judge, processes->asks, processes->answers, processes->count);
    judge_filesystems(judge, processes->asks, processes->answers, processes->count);
}

/* A user's verdict covers only what that user may see. */
static bool has_check_failed(enum weir_status status)
{
    return status != WEIR_OK && status != WEIR_DENIED;
}

static void add_unchecked(struct judge *judge, const char *code, const char *what,
                          enum weir_status status)
{
    judge_add(judge, ABOUT(code, "cluster", ""), WARNING, "try again, or raise --timeout",
              "%s cannot be checked: %s", what, weir_status_text(status));
}

static enum weir_status check_queues(const struct health_options *options,
                                     const struct weir_cluster *cluster, struct judge *judge,
                                     uint32_t timeout_ms)
{
    const struct weir_queue_request request = {.action = WEIR_QUEUE_LEDGERS};
    struct weir_queues *all = NULL;
    struct weir_error error;
    enum weir_status status = weir_queue_admin(options->client, &request, timeout_ms, &all, &error);
    if (has_check_failed(status)) {
        judge_add(judge, ABOUT(CODE(queues_unknown), "queue", "", "weirctl broker list"), WARNING,
                  "check that the controllers and brokers are up", "queues cannot be checked: %s",
                  error.text);
    }
    for (size_t i = 0; status == WEIR_OK && i < all->ledger_count; i++) {
        judge_ledger(judge, cluster, &all->ledgers[i]);
    }
    weir_queues_free(all);
    return status == WEIR_UNSUPPORTED ? WEIR_OK : status; /* a release without queues */
}

static bool has_unfinished_drain(const struct weir_cluster *cluster)
{
    bool has = false;
    for (size_t i = 0; cluster->broker_details != NULL && i < cluster->broker_count; i++) {
        const struct weir_broker_details *broker = &cluster->broker_details[i];
        has = has || (broker->mode == WEIR_BROKER_DRAINING && broker->assigned_replicas > 0);
    }
    for (size_t i = 0; i < cluster->disk_count; i++) {
        has = has || (cluster->disks[i].draining && cluster->disks[i].assigned_replicas > 0);
    }
    return has;
}

static void check_drains(const struct health_options *options, const struct weir_cluster *cluster,
                         uint32_t timeout_ms, struct judge *judge)
{
    struct weir_moves *moves = NULL;
    if (!has_unfinished_drain(cluster)) {
        return;
    }
    enum weir_status status = weir_moves_status(options->client, timeout_ms, &moves, NULL);
    if (has_check_failed(status)) {
        add_unchecked(judge, CODE(drains_unknown), "the drains", status);
    }
    if (status != WEIR_OK) {
        return;
    }
    if (moves->move_count == 0 && moves->waits_for[0] != '\0') {
        judge_add(
            judge, ABOUT(CODE(drain_blocked), "cluster", "", "weirctl moves list"), WARNING,
            "add a broker or a disk in that zone, or cancel a drain: weirctl broker undrain, or disk undrain",
            "a drain makes no progress: %s", moves->waits_for);
    }
    weir_moves_free(moves);
}

static void check_upgrade(const struct health_options *options, uint32_t timeout_ms,
                          struct judge *judge)
{
    AUTO(arena_release) struct arena arena = {0};
    Weir__UpgradeStatus *upgrade = NULL;
    enum weir_status status =
        upgrade_status_get(options->client, timeout_ms, &arena, &upgrade, NULL);
    if (status == WEIR_OK) {
        judge_upgrade(judge, upgrade);
    } else if (has_check_failed(status)) {
        add_unchecked(judge, CODE(upgrade_unknown), "the upgrade", status);
    }
}

/* The cluster's own findings depend on whether it is being restored. Returns that. */
static bool check_cluster(const struct health_options *options, const struct weir_cluster *cluster,
                          uint32_t timeout_ms, struct health *out)
{
    AUTO(arena_release) struct arena arena = {0};
    struct weir_archive *archive = NULL;
    Weir__Risks *risks = NULL;
    if (cluster->active_controller != 0) {
        enum weir_status status = weir_archive_status(options->client, timeout_ms, &archive, NULL);
        out->archive = status == WEIR_UNSUPPORTED ? WEIR_OK : status; /* a release without one */
        if (has_check_failed(status)) {
            add_unchecked(&out->judge, CODE(archive_unknown), "the archive", status);
        }
        check_drains(options, cluster, timeout_ms, &out->judge);
        check_upgrade(options, timeout_ms, &out->judge);
        status = risks_get(options->client, timeout_ms, &arena, &risks, NULL);
        if (status != WEIR_OK && status != WEIR_UNSUPPORTED) {
            add_unchecked(&out->judge, CODE(risks_unknown), "the replicas", status);
        }
    }
    const struct processes *all = &out->processes;
    if (risks != NULL && judge_doubts_replicas(all->asks, all->answers, all->count)) {
        for (size_t i = 0; i < risks->n_brokers; i++) {
            risks->brokers[i]->needed++;
        }
    }
    const struct weir_cluster rest = archive_without_restoring(cluster, archive);
    judge_cluster_at_risk(&out->judge, &rest, risks, clock_unix_ms());
    if (archive != NULL) {
        judge_restore(&out->judge, archive);
        judge_archive_problems(&out->judge, archive);
        judge_site(&out->judge, whole_archive_status(archive));
        out->is_standby = whole_archive_status(archive)->own_report != NULL;
    }
    bool is_restoring = archive != NULL && archive->shards_restoring > 0;
    weir_archive_free(archive);
    return is_restoring;
}

/* ---- flows ---- */

/* They may use all the time that is left. */
static void check_flows(const struct health_options *options, const struct budget *budget,
                        struct health *out)
{
    const struct probe probe = {.client = options->client,
                                .until_ms = clock_steady_ms() + time_for_step(budget, 100)};
    out->apps = out->flows =
        flows_check(&probe, true, &out->judge, options->arena, &out->unhealthy);
    if (out->flows == WEIR_OK) {
        out->apps = out->unhealthy->sees_all_applications ? WEIR_OK : WEIR_DENIED;
    } else if (has_check_failed(out->flows)) {
        judge_flows_unknown(&out->judge, weir_status_text(out->flows));
    }
}

/* ---- finding the controllers ---- */

/* What each address of the bootstrap list answers by itself. */
struct probes {
    size_t count;
    struct weir_process_ask asks[BOOTSTRAP_MAX];
    struct weir_process_answer answers[BOOTSTRAP_MAX];
};

static void probe_bootstrap(const struct health_options *options, uint32_t timeout_ms,
                            struct probes *out)
{
    const char *list = options->bootstrap;
    struct address address;
    struct error bad;
    struct weir_error error;
    size_t count = 0;
    while (list != NULL && count < BOOTSTRAP_MAX &&
           address_next(&list, &address, &bad) == STATUS_OK && address.host[0] != '\0') {
        struct weir_process_ask *ask = &out->asks[count++];
        *ask = (struct weir_process_ask){
            .question = WEIR_PROCESS_METRICS, .name = "controller", .port = address.port};
        (void)snprintf(ask->host, sizeof(ask->host), "%s", address.host);
    }
    if (weir_processes_ask(options->client, out->asks, count, timeout_ms, out->answers, &error) ==
        WEIR_OK) {
        weir_process_answers_release(out->answers, count); /* only their errors are of use */
        out->count = count;
    }
}

static size_t count_failures(const struct probes *probes, enum weir_process_failure failure)
{
    size_t count = 0;
    for (size_t i = 0; i < probes->count; i++) {
        count += probes->answers[i].failure == failure;
    }
    return count;
}

/* With an error that is the cluster's fault and not the caller's, `judge` has findings. */
static enum weir_status get_status(const struct health_options *options,
                                   const struct budget *budget, struct judge *judge,
                                   struct weir_cluster **out, struct weir_error *error)
{
    enum weir_status status = weir_cluster_status(
        options->client, time_for_step(budget, FIRST_STATUS_PERCENT), out, error);
    if (status != WEIR_UNAVAILABLE && status != WEIR_DENIED) {
        return status;
    }
    AUTO(free_pointer) struct probes *probes = calloc(1, sizeof(*probes));
    if (probes == NULL) {
        return status;
    }
    probe_bootstrap(options, time_for_step(budget, BOOTSTRAP_PERCENT), probes);
    if (status == WEIR_DENIED && count_failures(probes, WEIR_PROCESS_CERTIFICATE_EXPIRED) == 0) {
        return status;
    }
    /* If nothing listens at any of them, to wait longer would tell no more. */
    if (probes->count == 0 || count_failures(probes, WEIR_PROCESS_NOT_LISTENING) < probes->count) {
        status = weir_cluster_status(options->client, time_for_step(budget, SECOND_STATUS_PERCENT),
                                     out, error);
    }
    if (status != WEIR_OK) {
        judge_bootstrap(judge, probes->asks, probes->answers, probes->count);
    }
    return status;
}

enum weir_status health_check(const struct health_options *options, struct health *out,
                              struct weir_error *error)
{
    bool is_given = options->total_ms != 0;
    const struct budget budget = {.begin_ms = clock_steady_ms(),
                                  .total_ms = is_given ? options->total_ms : DEFAULT_MS,
                                  .loop = is_given ? NULL : options->client->loop};
    struct judge *judge = &out->judge;
    struct weir_cluster *cluster = NULL;
    memset(out, 0, sizeof(*out));
    out->apps = out->flows = out->queues = out->archive = WEIR_UNAVAILABLE;
    if (get_status(options, &budget, judge, &cluster, error) == WEIR_OK) {
        if (processes_ask_of(options->client, cluster, WEIR_PROCESS_SUMMARY, NULL, NULL,
                             time_for_step(&budget, PROCESSES_PERCENT), &out->processes,
                             error) != WEIR_OK) {
            weir_cluster_free(cluster);
            return error->status;
        }
        out->processes.cluster = cluster;
        bool is_restoring =
            check_cluster(options, cluster, time_for_step(&budget, PROCESSES_PERCENT), out);
        look_at_processes(judge, &out->processes);
        if (is_restoring) { /* they would all be without leaders */
            out->apps = out->queues = out->flows = WEIR_BUSY;
        } else if (cluster->active_controller != 0) { /* else nobody could answer */
            out->queues =
                check_queues(options, cluster, judge, time_for_step(&budget, PROCESSES_PERCENT));
            if (options->arena != NULL) {
                check_flows(options, &budget, out);
            }
        }
        judge_without_site_effects(judge);
        uint32_t ports_ms = (uint32_t)min_u64(time_for_step(&budget, 100), AWS_PORTS_MS);
        out->aws_ports_checked =
            options->tries_aws_ports && aws_ports_check(judge, &out->processes, ports_ms);
    } else if (judge->count == 0) {
        return error->status;
    }
    look_at_certificate(judge, options->cert_file);
    return WEIR_OK;
}

void health_all_clear(uint32_t streams, char out[JUDGE_TEXT_BYTES])
{
    (void)snprintf(out, JUDGE_TEXT_BYTES,
                   streams == 0 ? "the cluster is ready; it has no streams yet"
                                : "all open shards of %u stream%s take records",
                   streams, streams == 1 ? "" : "s");
}
