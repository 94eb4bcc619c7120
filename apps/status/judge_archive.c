/* The rules for the archive and for restores from it. */
#include <stdio.h>
#include <string.h>

#include "apps/status/archive.h"
#include "apps/status/rules.h"
#include "base/minmax.h"

enum {
    LAG_PROBLEM_MS = 3600 * 1000, /* beyond the wanted lag */
    DISKS_PROBLEM_S = 6 * 3600,
    STAKES_BYTES = 2 * ARCHIVE_TEXT_BYTES + 2,
};

#define STATUS_COMMAND "weirctl archive status"

/* What it costs that uploads are late. */
static void stakes_text(const struct weir_archive *archive, char out[STAKES_BYTES])
{
    char loss[ARCHIVE_TEXT_BYTES], disks[ARCHIVE_TEXT_BYTES];
    archive_loss_text(archive, loss);
    archive_disks_text(archive, disks);
    (void)snprintf(out, STAKES_BYTES, "%s%s%s", loss, disks[0] != '\0' ? "; " : "", disks);
}

static void judge_store(struct judge *judge, const struct weir_archive *archive, const char *stakes)
{
    const struct weir_archive_worker *longest = NULL;
    size_t count = 0;
    for (size_t i = 0; i < archive->worker_count; i++) {
        const struct weir_archive_worker *worker = &archive->workers[i];
        if (worker->error[0] != '\0' && worker->failing_ms >= FLOW_FAILING_MS) {
            count++;
            longest = count == 1 || worker->failing_ms > longest->failing_ms ? worker : longest;
        }
    }
    if (longest == NULL) {
        return;
    }
    if (weir_archive_is_withheld(archive)) {
        judge_add(judge, ABOUT(CODE(archive_behind), "cluster", "", STATUS_COMMAND), PROBLEM,
                  longest->error, "plaintext is held back from the archive: %s", stakes);
        return;
    }
    char since[DURATION_BYTES], todo[JUDGE_TEXT_BYTES];
    judge_duration(longest->failing_ms, since);
    (void)snprintf(todo, sizeof(todo),
                   "check the store, and the address and keys of target %.64s; %.64s reports: %s",
                   archive->target, longest->name, longest->error);
    judge_add(judge, ABOUT(CODE(archive_store_failing), "cluster", "", STATUS_COMMAND), PROBLEM,
              todo, "the archive's store has failed for %s at %zu of %zu workers: %s", since, count,
              archive->worker_count, stakes);
}

void judge_uploads(struct judge *judge, const struct weir_archive *archive, enum flow_state state)
{
    char stakes[STAKES_BYTES];
    stakes_text(archive, stakes);
    if (state == FLOW_UNATTENDED) {
        judge_add(
            judge,
            ABOUT(CODE(archive_without_worker), "cluster", "", "systemctl start weir-archivist"),
            PROBLEM, "start a weir-archivist",
            "the archive has no worker, so nothing is uploaded and old records cannot be "
            "read: %s",
            stakes);
        return;
    }
    if (state == FLOW_FAILING) {
        judge_store(judge, archive, stakes);
    }
    if (state == FLOW_FAILING || state == FLOW_OK) {
        return;
    }
    bool is_urgent = archive->lag_ms > archive->wanted_lag_ms + LAG_PROBLEM_MS ||
                     archive->disks_last_s < DISKS_PROBLEM_S;
    judge_add(judge, ABOUT(CODE(archive_behind), "cluster", "", STATUS_COMMAND),
              is_urgent ? PROBLEM : WARNING,
              "see which streams in " STATUS_COMMAND
              "; add a weir-archivist, or check the network to the store",
              "the archive is behind: %s", stakes);
}

void judge_restore(struct judge *judge, const struct weir_archive *archive)
{
    char todo[JUDGE_TEXT_BYTES] = "wait: weirctl archive restore status shows the progress";
    if (archive->worker_count == 0) {
        (void)snprintf(todo, sizeof(todo), "start all brokers, then a weir-archivist");
    } else if (archive->restore_error[0] != '\0') {
        (void)snprintf(todo, sizeof(todo),
                       "%.200s: start all brokers; if they are in fewer than three zones: weirctl "
                       "archive restore allow-fewer-zones",
                       archive->restore_error);
    }
    for (size_t i = 0; i < archive->worker_count; i++) {
        if (archive->workers[i].failing_ms >= FLOW_FAILING_MS) {
            (void)snprintf(todo, sizeof(todo), "check the store; %.64s reports: %.256s",
                           archive->workers[i].name, archive->workers[i].error);
        }
    }
    if (archive->shards_restoring > 0) {
        judge_add(judge,
                  ABOUT(CODE(shards_restoring), "cluster", "", "weirctl archive restore status"),
                  OUTAGE, todo, "%u shard%s being restored from the archive, and take%s no records",
                  archive->shards_restoring, archive->shards_restoring == 1 ? " is" : "s are",
                  archive->shards_restoring == 1 ? "s" : "");
    }
    if (archive->shards_behind > 0) {
        judge_add(judge,
                  ABOUT(CODE(archive_catching_up), "cluster", "", "weirctl archive restore status"),
                  WARNING,
                  archive->worker_count == 0
                      ? "start a weir-archivist"
                      : "wait; if it persists, see the log of weir-archivist",
                  "the controllers were restored, and the archive of %u shard%s has not been "
                  "checked since: old records may be unreadable until then",
                  archive->shards_behind, archive->shards_behind == 1 ? "" : "s");
    }
}

void judge_archive(struct judge *judge, const struct weir_archive *archive)
{
    bool is_restoring = archive->shards_restoring > 0 || archive->shards_behind > 0;
    Weir__Flow flow = {.oldest_ms = is_restoring ? 0 : archive->lag_ms,
                       .late_ms = flow_archive_late_ms(archive->wanted_lag_ms),
                       .unattended_ms = archive->worker_count == 0 ? FLOW_ABSENT_MS : 0};
    for (size_t i = 0; i < archive->worker_count; i++) {
        flow.failing_ms = max_u64(flow.failing_ms, archive->workers[i].failing_ms);
    }
    if (archive->is_set) {
        judge_restore(judge, archive);
        judge_uploads(judge, archive, flow_state(&flow));
    }
}

static void judge_kind(struct judge *judge, const struct weir_archive *archive,
                       enum weir_archive_problem_kind kind, const char *code)
{
    const struct weir_archive_problem *first = NULL;
    size_t count = 0;
    for (size_t i = 0; i < archive->problem_count; i++) {
        if (archive->problems[i].kind == kind && count++ == 0) {
            first = &archive->problems[i];
        }
    }
    if (first == NULL) {
        return;
    }
    char what[JUDGE_TEXT_BYTES], todo[JUDGE_TEXT_BYTES], more[64] = "";
    archive_problem_explain(first, what, todo);
    if (count > 1) {
        (void)snprintf(more, sizeof(more), " (and %zu more: " STATUS_COMMAND ")", count - 1);
    }
    judge_add(judge, ABOUT(code, "cluster", "", STATUS_COMMAND), PROBLEM, todo, "%s%s", what, more);
}

void judge_archive_problems(struct judge *judge, const struct weir_archive *archive)
{
    judge_kind(judge, archive, WEIR_ARCHIVE_DAMAGED, CODE(archive_damaged));
    judge_kind(judge, archive, WEIR_ARCHIVE_GAP, CODE(archive_gap));
    judge_kind(judge, archive, WEIR_ARCHIVE_FORK, CODE(archive_fork));
    if (archive->needs_adoption && archive->shards_restoring == 0 &&
        archive->restore_error[0] != '\0') {
        judge_add(judge, ABOUT(CODE(archive_has_newer_state), "cluster", "", STATUS_COMMAND),
                  WARNING,
                  "split such shards again, and read the missing records in a drill from that "
                  "state; then give it up: weirctl archive adopt --accept-loss",
                  "%s", archive->restore_error);
    }
    if (archive->is_set && archive->delete_error[0] != '\0') {
        judge_add(judge, ABOUT(CODE(archive_not_deleting), "cluster", "", STATUS_COMMAND), WARNING,
                  "let the target's key delete objects, or wait until their lock ends",
                  "the archive's store rejects deletions, so expired objects stay: %s",
                  archive->delete_error);
    }
}

struct weir_cluster archive_without_restoring(const struct weir_cluster *cluster,
                                              const struct weir_archive *archive)
{
    struct weir_cluster rest = *cluster;
    uint32_t restoring = archive == NULL ? 0 : archive->shards_restoring;
    rest.shards_without_leader -= (uint32_t)min_u64(rest.shards_without_leader, restoring);
    rest.shards_without_majority -= (uint32_t)min_u64(rest.shards_without_majority, restoring);
    return rest;
}
