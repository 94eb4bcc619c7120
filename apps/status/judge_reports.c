/* The rules for what processes and ledgers report. */
#include <stdio.h>
#include <string.h>

#include "apps/status/rules.h"

enum { CERTIFICATE_DAYS = 30 };

static const double limit_near = 0.9;
static const uint64_t day_ms = UINT64_C(24) * 60 * 60 * 1000;

const char *judge_kind_of(const char *process)
{
    return strncmp(process, "broker", 6) == 0 ? "broker" : "controller";
}

bool judge_says_expired(const struct weir_process_answer *answer)
{
    return answer->failure == WEIR_PROCESS_CERTIFICATE_EXPIRED;
}

/* The text of the error without the name and the address that it begins with. */
static const char *reason_of(const struct weir_error *error, const char *name, const char *host,
                             unsigned port)
{
    char address[WEIR_HOST_BYTES + 8];
    (void)snprintf(address, sizeof(address), "%s:%u", host, port);
    const char *const prefixes[] = {name, address};
    const char *text = error->text;
    for (size_t i = 0; i < 2; i++) {
        size_t size = strlen(prefixes[i]);
        if (strncmp(text, prefixes[i], size) == 0 && strncmp(text + size, ": ", 2) == 0) {
            text += size + 2;
        }
    }
    return text[0] != '\0' ? text : weir_status_text(error->status);
}

void judge_bootstrap(struct judge *judge, const struct weir_process_ask *asks,
                     const struct weir_process_answer *answers, size_t count)
{
    size_t answered = 0, expired = 0;
    for (size_t i = 0; i < count; i++) {
        answered += answers[i].error.status == WEIR_OK ? 1 : 0;
        expired += judge_says_expired(&answers[i]) ? 1 : 0;
    }
    judge_add(
        judge,
        ABOUT(CODE(no_controller), "cluster", "",
              expired > 0 ? NULL : "systemctl start weir-controller"),
        PROBLEM,
        expired > 0     ? RENEW_CERTIFICATE
        : answered == 0 ? "start the controllers: a majority has to run"
                        : "try again in a few seconds; start the controllers that do not respond",
        "no %scontroller responds: running brokers still take records from Kinesis clients and from connected native clients, but new native clients cannot connect, nothing can be changed, and no shard gets a new leader",
        answered == 0 ? "" : "active ");
    for (size_t i = 0; i < count; i++) {
        const struct weir_error *error = &answers[i].error;
        if (error->status != WEIR_OK) {
            judge_add(
                judge, ABOUT(CODE(controller_down), "controller", ""), PROBLEM,
                judge_says_expired(&answers[i])
                    ? RENEW_CERTIFICATE
                    : "start it; if it exits again, see its log and the free space of its disk; if it is running, check the network",
                "the controller at %s:%u does not respond (%s)", asks[i].host,
                (unsigned)asks[i].port, reason_of(error, asks[i].name, asks[i].host, asks[i].port));
        }
    }
}

static void judge_not_ready(struct judge *judge, const char *name,
                            const struct weir_process_answer *answer)
{
    const char *why = answer->why;
    if (answer->failure == WEIR_PROCESS_CANNOT_RESTART) {
        judge_add(judge, ABOUT(CODE(restart_would_fail), judge_kind_of(name), name), PROBLEM,
                  CORRECT_FILE, "%s runs, but %s", name, why);
        return;
    }
    judge_add(
        judge, ABOUT(CODE(process_not_ready), judge_kind_of(name), name), WARNING,
        "stop no other process yet; if this lasts and no other finding explains it, see its log",
        "%s is not ready: %s", name, why);
}

void judge_process(struct judge *judge, const char *name, const char *host, unsigned port,
                   const struct weir_process_answer *answer)
{
    bool is_broker = strncmp(name, "broker", 6) == 0;
    if (judge_says_expired(answer)) {
        judge_add(judge, ABOUT(CODE(certificate_expired), judge_kind_of(name), name),
                  is_broker ? OUTAGE : PROBLEM, RENEW_CERTIFICATE,
                  "the certificate of %s has expired: new clients cannot connect to it", name);
    } else if (answer->error.status != WEIR_OK && answer->failure == WEIR_PROCESS_TIMED_OUT) {
        judge->has_unjudged_shards |= is_broker;
        judge_add(
            judge, ABOUT(CODE(process_unreachable), judge_kind_of(name), name),
            is_broker ? PROBLEM : WARNING,
            "if this machine or the network is slow, raise --timeout; otherwise check that it is running, and that no firewall blocks it",
            "%s cannot be reached from here at %s:%u in time, so its state is unknown: %s", name,
            host, port, reason_of(&answer->error, name, host, port));
    } else if (answer->error.status != WEIR_OK) {
        judge_add(
            judge, ABOUT(CODE(process_unreachable), judge_kind_of(name), name),
            is_broker ? OUTAGE : WARNING,
            answer->error.status == WEIR_DENIED
                ? "its certificate and this client's must be valid and from the same CA, and this client needs permission to read metrics"
                : "check that it is running, that its advertised address resolves here, and that no firewall blocks it",
            "%s cannot be reached from here at %s:%u: %s", name, host, port,
            reason_of(&answer->error, name, host, port));
    } else if (!answer->ready) {
        judge_not_ready(judge, name, answer);
    }
}

void judge_certificate(struct judge *judge, const char *whose, uint64_t end_ms, uint64_t now_ms)
{
    char left[DURATION_BYTES];
    if (end_ms <= now_ms) {
        judge_add(judge, ABOUT(CODE(certificate_expired), "cluster", ""), OUTAGE, RENEW_CERTIFICATE,
                  "the certificate of %s has expired", whose);
    } else if (end_ms - now_ms < CERTIFICATE_DAYS * day_ms) {
        judge_duration(end_ms - now_ms, left);
        judge_add(judge, ABOUT(CODE(certificate_expiring), "cluster", ""), WARNING,
                  RENEW_CERTIFICATE, "the certificate of %s expires in %s", whose, left);
    }
}

void judge_issuer(struct judge *judge, const char *process, uint64_t end_ms, uint64_t now_ms)
{
    static const char todo[] =
        "renew the root or intermediate CA (weirctl certificates renews its own), and give it to all processes and clients";
    char left[DURATION_BYTES];
    if (end_ms <= now_ms) {
        judge_add(judge, ABOUT(CODE(issuer_expired), judge_kind_of(process), process), OUTAGE, todo,
                  "a CA above the certificate of %s has expired: new connections fail", process);
    } else if (end_ms - now_ms < CERTIFICATE_DAYS * day_ms) {
        judge_duration(end_ms - now_ms, left);
        judge_add(judge, ABOUT(CODE(issuer_expiring), judge_kind_of(process), process), WARNING,
                  todo, "a CA above the certificate of %s expires in %s", process, left);
    }
}

void judge_ledger(struct judge *judge, const struct weir_cluster *cluster,
                  const struct weir_queue_ledger *ledger)
{
    char queues[JUDGE_TEXT_BYTES];
    if (ledger->queue[0] != '\0') {
        (void)snprintf(queues, sizeof(queues), "queue %s", ledger->queue);
    } else {
        (void)snprintf(queues, sizeof(queues), "%u queue%s", ledger->parts,
                       ledger->parts == 1 ? "" : "s");
    }
    bool has_leader = false; /* a broker whose failover is suspended is still listed as one */
    bool is_one_away = false;
    for (size_t i = 0; i < cluster->broker_count; i++) {
        is_one_away |= judge_is_away(cluster, &cluster->brokers[i]);
        has_leader |= cluster->brokers[i].id == ledger->leader &&
                      !judge_is_away(cluster, &cluster->brokers[i]);
    }
    if (ledger->parts > 0 && !has_leader) {
        char todo[JUDGE_TEXT_BYTES];
        (void)snprintf(
            todo, sizeof(todo),
            "%sweirctl shard list %.40s shows its replicas. If all their disks are lost for good, and it has no archive: weirctl queue give-up %.40s --all --dry-run",
            is_one_away ? "start the brokers that are down; " : "", ledger->name, ledger->name);
        judge_add(judge,
                  ABOUT(CODE(ledger_without_leader), "queue", ledger->queue,
                        is_one_away ? "systemctl start weir-broker" : "weirctl queue ledgers"),
                  PROBLEM, todo, "%s cannot be used: ledger %s has no leader", queues,
                  ledger->name);
    }
    if (ledger->orphans > 0) {
        judge_add(judge, ABOUT(CODE(ledger_orphans), "queue", "", "weirctl queue adopt"), WARNING,
                  "recover them before their messages expire: weirctl queue adopt",
                  "ledger %s has %u parts of queues that the controllers do not know", ledger->name,
                  ledger->orphans);
    }
}

void judge_limit(struct judge *judge, const char *where, const char *limit, double used)
{
    if (used < limit_near) {
        return;
    }
    /* The other limits refuse new shards, keys, applications and items, but no records. */
    enum severity at_the_limit = strstr(limit, "connections") != NULL ? OUTAGE : PROBLEM;
    char todo[JUDGE_TEXT_BYTES];
    if (strcmp(limit, "shard-limit") == 0) {
        (void)snprintf(
            todo, sizeof(todo),
            "merge shards, delete streams, or raise --open-shards (see weirctl cluster limits): "
            "at the limit the Kinesis API cannot create shards");
    } else {
        (void)snprintf(todo, sizeof(todo),
                       "use less of it, or raise %s (docs/reference/configuration.md)", limit);
    }
    judge_add(judge, ABOUT(CODE(limit_near), judge_kind_of(where), where),
              used >= 1 ? at_the_limit : WARNING, todo, "%s: %.0f percent of %s are used", where,
              used * 100, limit);
}
