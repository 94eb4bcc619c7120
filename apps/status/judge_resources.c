/* The rules for what a process needs to go on, or to start again, by its metrics. */
#include <stdio.h>
#include <string.h>

#include "apps/status/prom.h"
#include "apps/status/rules.h"
#include "apps/status/size.h"
#include "lib/flow/flow.h"

/* A share counts as low only below the amount: large filesystems last long on a few percent. */
enum { LOW_PERCENT = 10, AMPLE_INODES = 100000, CONTROLLER_MIN_BYTES = 16 << 20 };
static const double controller_ample_bytes = 4.0 * (1 << 30);

enum { QUOTA_NEAR_PERCENT = 80 };

static bool is_low(double left, double all)
{
    return left < all * LOW_PERCENT / 100;
}

static void judge_inodes(struct judge *judge, const char *name, const char *metrics)
{
    char path[PROM_LABEL_BYTES];
    const char *again = metrics;
    double all = 0, left = 0;
    while (prom_next(&metrics, "weir_filesystem_inodes", "path", path, &all) &&
           prom_next(&again, "weir_filesystem_free_inodes", "path", path, &left)) {
        if (is_low(left, all) && left < AMPLE_INODES) {
            judge_add(judge, ABOUT(CODE(inodes_low), judge_kind_of(name), name),
                      left < 1 ? PROBLEM : WARNING,
                      "delete files of other programs on that filesystem, or enlarge it",
                      "%s has %.0f of %.0f inodes left in %s, and needs one for each new file",
                      name, left, all, path);
            return; /* its further groups mostly share that filesystem */
        }
    }
}

/* Brokers have a reserve, which judge_cluster() goes by. */
static void judge_controller_space(struct judge *judge, const char *name, const char *metrics)
{
    char path[PROM_LABEL_BYTES], size[TEXT_SIZE_BYTES];
    double all = prom_max(metrics, "weir_filesystem_bytes"), left = 0;
    if (prom_next(&metrics, "weir_filesystem_free_bytes", "path", path, &left) &&
        (left < CONTROLLER_MIN_BYTES || (is_low(left, all) && left < controller_ample_bytes))) {
        text_size(left > 0 ? (uint64_t)left : 0, size);
        judge_add(judge, ABOUT(CODE(controller_disk_low), "controller", name),
                  left < CONTROLLER_MIN_BYTES ? PROBLEM : WARNING,
                  "free space on that disk, but delete nothing in the data directory",
                  "%s has %s free in %s, and exits when that disk is full", name, size, path);
    }
}

static void judge_warm_throughput(struct judge *judge, const char *metrics)
{
    char stream[PROM_LABEL_BYTES];
    double needed = 0;
    while (prom_next(&metrics, "weir_stream_warm_shards_needed", "stream", stream, &needed)) {
        judge_add(
            judge,
            ABOUT(CODE(warm_throughput_unreachable), "stream", stream, "weirctl stream describe "),
            WARNING, "lower the warm throughput, or raise scaling-shards-max at the controllers",
            "stream %s cannot reach its warm throughput, which needs %.0f shards", stream, needed);
    }
}

/* Large ones come first, and each is named. One finding stands for all small ones. */
static void judge_uncompacted(struct judge *judge, const char *metrics)
{
    const bool is_available = prom_max(metrics, "weir_compaction_available") > 0;
    char stream[PROM_LABEL_BYTES], size[TEXT_SIZE_BYTES], todo[JUDGE_TEXT_BYTES], others[64] = "";
    double bytes = 0;
    while (prom_next(&metrics, "weir_stream_uncompacted_bytes", "stream", stream, &bytes) &&
           (is_available || bytes >= FLOW_LARGE_STREAM_BYTES)) {
        unsigned more = 0;
        char other[PROM_LABEL_BYTES];
        while (
            bytes < FLOW_LARGE_STREAM_BYTES &&
            prom_next(&metrics, "weir_stream_uncompacted_bytes", "stream", other, &(double){0})) {
            (void)snprintf(others, sizeof(others), " (nor are %u more)", ++more);
        }
        text_size((uint64_t)bytes, size);
        (void)snprintf(
            todo, sizeof(todo),
            "%srun weirctl stream compact %s; or, to keep every record, set cleanup.policy=delete and retention.ms=-1",
            is_available ? "" : "finish the upgrade, and ", stream);
        judge_add(
            judge, ABOUT(CODE(topic_not_compacted), "stream", stream, "weirctl stream describe "),
            WARNING, todo,
            "topic %s has %s and is not compacted%s, because an earlier release promised to keep its records",
            stream, size, others);
    }
}

/* The samples are those of shards. */
static void judge_late_erasures(struct judge *judge, const char *metrics)
{
    const char *metric = "weir_erasure_waiting_seconds", *again = metrics;
    char stream[PROM_LABEL_BYTES], cause[PROM_LABEL_BYTES], late[DURATION_BYTES];
    double seconds = 0;
    while (prom_next(&metrics, metric, "stream", stream, &seconds) &&
           prom_next(&again, metric, "cause", cause, &seconds)) {
        judge_duration((uint64_t)(seconds * 1000), late);
        if (!judge_has(judge, CODE(erasure_waiting), stream)) {
            judge_add(judge,
                      ABOUT(CODE(erasure_waiting), "stream", stream, "weirctl stream erasures "),
                      WARNING, "remove the cause, and it continues by itself",
                      "an erasure of stream %s has waited for %s: %s", stream, late, cause);
        }
    }
}

static void judge_late_compaction(struct judge *judge, const char *metrics, bool is_overdue)
{
    const char *metric =
        is_overdue ? "weir_compaction_overdue_seconds" : "weir_compaction_waiting_seconds";
    const char *code = is_overdue ? CODE(compaction_overdue) : CODE(compaction_waiting);
    const char *again = metrics;
    char stream[PROM_LABEL_BYTES], cause[PROM_LABEL_BYTES], late[DURATION_BYTES];
    double seconds = 0;
    while (prom_next(&metrics, metric, "stream", stream, &seconds) &&
           prom_next(&again, metric, "cause", cause, &seconds)) {
        judge_duration((uint64_t)(seconds * 1000), late);
        if (!judge_has(judge, code, stream)) {
            judge_add(
                judge, ABOUT(code, "stream", stream, "weirctl stream describe "), WARNING,
                "remove the cause, and it continues by itself; a reader must catch up or be deleted",
                "the compaction of topic %s %s %s: %s", stream,
                is_overdue ? "exceeds max.compaction.lag.ms by" : "has waited for", late, cause);
        }
    }
}

static void judge_tombstones(struct judge *judge, const char *metrics)
{
    static const char metric[] = "weir_application_past_tombstones_seconds";
    const char *again = metrics;
    char stream[PROM_LABEL_BYTES], reader[PROM_LABEL_BYTES], lag[DURATION_BYTES];
    double seconds = 0;
    while (prom_next(&metrics, metric, "stream", stream, &seconds) &&
           prom_next(&again, metric, "application", reader, &seconds)) {
        judge_duration((uint64_t)(seconds * 1000), lag);
        judge_add(
            judge, ABOUT(CODE(tombstones_at_risk), "stream", stream, "weirctl stream describe "),
            WARNING,
            "raise delete.retention.ms; if it keeps a table and has paused, build that again from the beginning",
            "%s is %s behind in topic %s, longer than delete.retention.ms, so it may miss tombstones",
            reader, lag, stream);
    }
}

static void judge_unbounded(struct judge *judge, const char *metrics)
{
    char stream[PROM_LABEL_BYTES], size[TEXT_SIZE_BYTES];
    double bytes = 0;
    while (prom_next(&metrics, "weir_stream_unbounded_bytes", "stream", stream, &bytes)) {
        if (bytes >= FLOW_LARGE_STREAM_BYTES) {
            text_size((uint64_t)bytes, size);
            judge_add(
                judge, ABOUT(CODE(stream_unbounded), "stream", stream, "weirctl stream describe "),
                WARNING,
                "bound it with weirctl stream retention or retention-size, or archive it by name",
                "stream %s has %s and grows without a bound: its disks keep every record for ever",
                stream, size);
        }
    }
}

static void judge_teams(struct judge *judge, const char *metrics)
{
    static const char metric[] = "weir_team_quota_used_ratio", command[] = "weirctl team describe ";
    char team[PROM_LABEL_BYTES], quota[PROM_LABEL_BYTES];
    const char *again = metrics;
    double used = 0;
    while (prom_next(&metrics, metric, "team", team, &used) &&
           prom_next(&again, metric, "quota", quota, &used)) {
        if (used >= 1 && strcmp(quota, "stored-bytes") == 0) {
            judge_add(
                judge, ABOUT(CODE(team_storage_full), "cluster", team, command), PROBLEM,
                "have it delete messages or streams, lower a retention-size or remove failing "
                "subscriptions; or raise the quota with weirctl team set",
                "team %s has reached its quota of stored bytes: its writes are rejected", team);
        } else if (used >= 1 && strcmp(quota, "write-bytes") == 0) {
            judge_add(judge, ABOUT(CODE(team_throttled), "cluster", team, command), WARNING,
                      "have it slow down, or raise the quota with weirctl team set",
                      "team %s has been throttled by its quota of bytes a second", team);
        } else if (used * 100 >= QUOTA_NEAR_PERCENT) {
            judge_add(judge, ABOUT(CODE(team_quota_near), "cluster", team, command), WARNING,
                      "tell the team, or raise the quota with weirctl team set",
                      "team %s uses %.0f %% of its quota of %s", team, used * 100, quota);
        }
    }
}

static void judge_uncounted(struct judge *judge, const char *metrics)
{
    static const char metric[] = "weir_team_quota_uncounted_ratio";
    char team[PROM_LABEL_BYTES], quota[PROM_LABEL_BYTES];
    const char *again = metrics;
    double used = 0;
    while (prom_next(&metrics, metric, "team", team, &used) &&
           prom_next(&again, metric, "quota", quota, &used)) {
        if (used * 100 >= QUOTA_NEAR_PERCENT) {
            judge_add(
                judge, ABOUT(CODE(team_quota_uncounted), "cluster", team, "weirctl team describe "),
                WARNING,
                "raise the quota with weirctl team set: any change of a quota makes all count",
                "team %s would use %.0f %% of its quota of %s if its SQL, deliveries and fan-out counted. They do not yet, because its quotas are from release 1.2",
                team, used * 100, quota);
        }
    }
}

static void judge_history_divisor(struct judge *judge, const char *name, const char *metrics)
{
    double divisor = prom_max(metrics, "weir_controller_history_divisor");
    if (divisor > 1) {
        judge_add(
            judge, ABOUT(CODE(history_shortened), "controller", name), WARNING,
            "remove test-history-divisor from its configuration, and restart it",
            "%s has test-history-divisor %.0f: retries can apply twice, and topics can lose messages",
            name, divisor);
    }
}

static void judge_token_files(struct judge *judge, const char *name, const char *metrics)
{
    double failed = prom_max(metrics, "weir_failed_token_files");
    if (failed > 0) {
        judge_add(
            judge, ABOUT(CODE(token_file_failed), "broker", name), WARNING,
            "its log names the error. Check its disks, and keep its limit on open files at four times what it uses",
            "%s could not use %.0f of its temporary files of call tokens: it needs more memory, or late retries of puts fail",
            name, failed);
    }
}

static void judge_audit(struct judge *judge, const char *name, const char *metrics)
{
    char output[PROM_LABEL_BYTES];
    double fails = 0;
    while (prom_next(&metrics, "weir_audit_failing", "output", output, &fails)) {
        bool is_file = strcmp(output, "file") == 0;
        if (fails > 0) {
            judge_add(judge, ABOUT(CODE(audit_failing), judge_kind_of(name), name), WARNING,
                      is_file ? "its log names the error. If that disk has failed, restart it"
                              : "check the collector that reads its standard output",
                      "%s cannot write audit records to %s", name,
                      is_file ? "its data directory" : "standard output");
            return;
        }
    }
}

static void judge_set_aside(struct judge *judge, const char *name, const char *metrics)
{
    char path[PROM_LABEL_BYTES];
    double has_lost = 0;
    while (prom_next(&metrics, "weir_set_aside_lost", "path", path, &has_lost)) {
        const char *code = has_lost > 0 ? CODE(lost_data_set_aside) : CODE(data_set_aside);
        judge_add(
            judge, ABOUT(code, judge_kind_of(name), name), WARNING,
            has_lost > 0
                ? "save what you need, then run weirctl site dismiss --accept-loss"
                : "wait: it is deleted when the standby is ready and the archive's --keep has passed",
            "%s keeps its former data in %s%s", name, path,
            has_lost > 0 ? ", which may have records that the new primary lacks" : "");
    }
}

void judge_resources(struct judge *judge, const char *name, const char *metrics)
{
    double most = prom_max(metrics, "process_max_fds"),
           used = prom_max(metrics, "process_open_fds");
    if (is_low(most - used, most) && !judge_has(judge, CODE(descriptors_exhausted), name)) {
        judge_add(judge, ABOUT(CODE(descriptors_low), judge_kind_of(name), name), WARNING,
                  RAISE_DESCRIPTORS, "%s uses %.0f of its %.0f file descriptors", name, used, most);
    }
    judge_inodes(judge, name, metrics);
    judge_set_aside(judge, name, metrics);
    judge_token_files(judge, name, metrics);
    judge_audit(judge, name, metrics);
    if (strcmp(judge_kind_of(name), "controller") == 0) {
        judge_controller_space(judge, name, metrics);
        judge_warm_throughput(judge, metrics);
        judge_uncompacted(judge, metrics);
        judge_late_compaction(judge, metrics, true);
        judge_late_compaction(judge, metrics, false);
        judge_late_erasures(judge, metrics);
        judge_tombstones(judge, metrics);
        judge_unbounded(judge, metrics);
        judge_teams(judge, metrics);
        judge_uncounted(judge, metrics);
        judge_history_divisor(judge, name, metrics);
    }
}

/* ---- file systems that may lose synced data ---- */

static bool first_label(const struct weir_process_answer *answer, const char *metric,
                        const char *label, char out[PROM_LABEL_BYTES])
{
    const char *at = answer->error.status == WEIR_OK ? answer->text : "";
    double value = 0;
    return prom_next(&at, metric, label, out, &value);
}

static bool has_several_machines(const struct weir_process_answer *answers, size_t count)
{
    char last[PROM_LABEL_BYTES] = "", boot[PROM_LABEL_BYTES] = "", kind[PROM_LABEL_BYTES];
    for (size_t i = 0; i < count; i++) {
        if (first_label(&answers[i], "weir_machine_info", "boot", boot)) {
            if (last[0] != '\0' && strcmp(last, boot) != 0) {
                return true;
            }
            memcpy(last, boot, sizeof(last));
        } else if (first_label(&answers[i], "weir_filesystem_unsafe", "kind", kind)) {
            return true; /* a sandbox hides its boot ID, so it may be anywhere */
        }
    }
    return false;
}

void judge_filesystems(struct judge *judge, const struct weir_process_ask *asks,
                       const struct weir_process_answer *answers, size_t count)
{
    char path[PROM_LABEL_BYTES], kind[PROM_LABEL_BYTES];
    if (!has_several_machines(answers, count)) {
        return;
    }
    for (size_t i = 0; i < count; i++) {
        const char *name = asks[i].name;
        if (first_label(&answers[i], "weir_filesystem_unsafe", "path", path) &&
            first_label(&answers[i], "weir_filesystem_unsafe", "kind", kind)) {
            judge_add(
                judge, ABOUT(CODE(filesystem_unsafe), judge_kind_of(name), name), WARNING,
                strcmp(kind, "nobarrier") == 0
                    ? "remount it with -o remount,barrier, and remove nobarrier or barrier=0 from /etc/fstab"
                    : "check its mounts. Stop it, move that directory to a local disk with ext4 or XFS, and start it there, one process at a time",
                "%s has %s on a %s file system, which can lose acknowledged data", name, path,
                kind);
        }
    }
}

bool judge_doubts_replicas(const struct weir_process_ask *asks,
                           const struct weir_process_answer *answers, size_t count)
{
    char label[PROM_LABEL_BYTES];
    bool is_trial = !has_several_machines(answers, count);
    for (size_t i = 0; i < count; i++) {
        if (first_label(&answers[i], "weir_controller_displaced_disk", "peer", label) ||
            (!is_trial && strcmp(judge_kind_of(asks[i].name), "broker") == 0 &&
             first_label(&answers[i], "weir_filesystem_unsafe", "path", label))) {
            return true;
        }
    }
    return false;
}

/* ---- certificate authorities ---- */

enum { ISSUERS_MAX = 4 };

struct issuers {
    size_t count;
    char id[ISSUERS_MAX][PROM_LABEL_BYTES];
};

/* None of a process that does not answer, or is of release 1.0 or older. */
static void read_issuers(const struct weir_process_answer *answer, struct issuers *out)
{
    const char *at = answer->error.status == WEIR_OK ? answer->text : "";
    double value = 0;
    size_t found = 0; /* of a longer chain the top counts */
    memset(out, 0, sizeof(*out));
    while (prom_next(&at, "weir_certificate_issuer_info", "authority", out->id[found % ISSUERS_MAX],
                     &value)) {
        found++;
    }
    out->count = found < ISSUERS_MAX ? found : ISSUERS_MAX;
}

static bool would_reject(const struct weir_process_answer *answer, const struct issuers *issuers)
{
    const char *at = answer->error.status == WEIR_OK ? answer->text : "";
    char id[PROM_LABEL_BYTES] = "";
    double value = 0;
    while (prom_next(&at, "weir_certificate_trusted_info", "authority", id, &value)) {
        for (size_t i = 0; i < issuers->count; i++) {
            if (strcmp(id, issuers->id[i]) == 0) {
                return false;
            }
        }
    }
    return id[0] != '\0';
}

void judge_trust(struct judge *judge, const struct weir_process_ask *asks,
                 const struct weir_process_answer *answers, size_t count)
{
    struct issuers issuers, last = {0};
    for (size_t i = 0; i < count; i++) {
        read_issuers(&answers[i], &issuers);
        if (issuers.count == 0 || memcmp(issuers.id, last.id, sizeof(last.id)) == 0) {
            continue;
        }
        last = issuers;
        for (size_t j = 0; j < count; j++) {
            const char *name = asks[j].name;
            if (would_reject(&answers[j], &issuers) &&
                !judge_has(judge, CODE(issuer_not_trusted), name)) {
                judge_add(
                    judge, ABOUT(CODE(issuer_not_trusted), judge_kind_of(name), name), PROBLEM,
                    "add that CA to its ca-file, and restart nothing before that",
                    "%s does not trust the CA of the certificate of %s: their next connection will fail",
                    name, asks[i].name);
            }
        }
    }
}
