/* What only the active controller knows about a recovery from the archive: whether it is needed,
 * what it would lose, and whether another cluster uses the store. */
#include <inttypes.h>
#include <stdlib.h>

#include "base/array.h"
#include "base/cleanup.h"
#include "base/minmax.h"
#include "controller/active/archive/archive.h"
#include "controller/active/cluster/cluster.h"
#include "controller/core/lag/lag.h"
#include "lib/archive/wire.h"
#include "lib/delivery/spec/target.h"
#include "proto/schema/site_rules.h"

/* ---- the store ---- */

enum status archive_check_target(struct controller *c, const char *name, const char *bucket,
                                 struct error *error)
{
    AUTO(buf_release) struct buf body = {0};
    Weir__Definition *row = db_definition_find(c->db, TARGET_KIND, name);
    if (row == NULL) {
        return STATUS_OK;
    }
    bool has_body = db_definition_body_get(c->db, row->id, row->version, &body);
    weir__definition__free_unpacked(row, NULL);
    AUTO(free_pointer) struct target *target = malloc(sizeof(*target));
    if (!has_body || target == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    struct error why;
    if (target_parse(buf_bytes(&body), target, &why) != STATUS_OK) {
        return error_set(error, STATUS_INVALID, "target %s is not valid: %s", name, why.text);
    }
    if (!target_has_objects(target->type)) {
        return error_set(error, STATUS_INVALID,
                         "target %s cannot hold an archive: use an S3 target or a directory", name);
    }
    if (target_traits(target)->has_buckets && bucket[0] == '\0') {
        return error_set(error, STATUS_INVALID, "an archive in S3 needs a bucket: pass --bucket");
    }
    return STATUS_OK;
}

/* ---- adoption ---- */

struct archive_neighbors archive_neighbors(const struct controller *c)
{
    size_t count = 0;
    const struct archive_worker *workers = archive_workers(c, &count);
    struct archive_neighbors all = {0};
    uint64_t old_index = 0, old_quiet_ms = 0, all_quiet_ms = 0;
    for (size_t i = 0; i < count; i++) {
        if (archive_worker_is_here(c, &workers[i])) {
            all = workers[i].neighbors.line != 0 && !all.is_old ? workers[i].neighbors : all;
            old_index = max_u64(old_index, workers[i].neighbors.old_index);
            old_quiet_ms = max_u64(old_quiet_ms, workers[i].neighbors.old_quiet_ms);
            all_quiet_ms = max_u64(all_quiet_ms, workers[i].neighbors.all_quiet_ms);
        }
    }
    all.old_index = old_index;
    all.old_quiet_ms = old_quiet_ms;
    all.all_quiet_ms = all.line == 0 ? all_quiet_ms : 0;
    all.is_old =
        all.is_old && !site_has_claimed(watch_settings(c->watch)); /* that is no original */
    return all;
}

enum status archive_adoption_check(const struct controller *c, bool accept_loss,
                                   struct error *error)
{
    const Weir__ArchiveSettings *archive = archive_settings(c);
    const struct archive_neighbors seen = archive_neighbors(c);
    if (site_fence(watch_settings(c->watch)) == SITE_FENCE(DRILL)) {
        return error_set(error, STATUS_IN_USE,
                         "this standby is in a drill, which is never adopted: to replace the "
                         "primary, run weirctl site takeover");
    }
    if (archive == NULL || archive->n_old_lines == 0 || archive->owns_old_lines) {
        return STATUS_OK;
    }
    if (seen.is_old) {
        return error_set(error, STATUS_IN_USE,
                         "the original cluster still writes to line %016" PRIx64
                         ", so this one is a drill. If it is not, stop the original, and wait for "
                         "ten times the archive's lag",
                         seen.line);
    }
    if (seen.line != 0 && !accept_loss) {
        return error_set(
            error, STATUS_IN_USE,
            "another restored cluster writes to line %016" PRIx64
            ", and needs the same objects. If that one is a drill, pass --accept-loss, which stops it",
            seen.line);
    }
    if (archive->restored_index != 0 && seen.old_index > archive->restored_index && !accept_loss) {
        return error_set(error, STATUS_IN_USE,
                         "the store has a newer state than the restored one, which may know "
                         "more streams and shards, or be of a cluster that still runs. To give it "
                         "up, with their records: weirctl archive adopt "
                         "--accept-loss");
    }
    return STATUS_OK;
}

/* ---- shards and streams ---- */

/* Compares the last report of the shard's leader with what its row and its worker know. */
static void count_loss(const struct controller *c, uint64_t shard, struct archive_tip tip,
                       Weir__ArchiveRecovered *out)
{
    out->shards++;
    if (tip.is_sealed) {
        return;
    }
    size_t count = 0;
    const struct archive_worker *workers = archive_workers(c, &count);
    for (size_t i = 0; i < count; i++) {
        const struct archive_end *ends = workers[i].ends;
        ARRAY_SEARCH(size_t, at, workers[i].end_count, ends[at].shard < shard);
        if (at < workers[i].end_count && ends[at].shard == shard) {
            tip.end = max_u64(tip.end, ends[at].end);
            tip.last_ms = max_u64(tip.last_ms, ends[at].safe_ms);
        }
    }
    const struct lag_shard *size = lag_find(sizes_lag(c), shard);
    out->safe_ms = min_u64(out->safe_ms, tip.last_ms);
    out->lost_records = size == NULL || out->lost_records == UINT64_MAX
                            ? UINT64_MAX
                            : out->lost_records + lag_behind_records(size, tip.end);
}

static bool starts_empty(const struct archive_plan *plan)
{
    return plan->kind == PLAN_SHARD && plan->row.shard == 0;
}

static enum status check_replicas(const struct controller *c, const struct archive_plan *plan,
                                  const Weir__ArchiveControl *in, struct error *error)
{
    const struct db_shard *shard = &plan->shard;
    struct copies copies;
    struct risk risk;
    enum status status = copies_assess(c, shard, &copies, &risk, error);
    if (status != STATUS_OK) {
        return status;
    }
    uint32_t here = 0, survivor = 0;
    for (uint32_t v = 0; v < copies.count; v++) {
        if (copies.state[v] != COPY_DISK_GONE && copies.state[v] != COPY_MISSING) {
            survivor = shard->cfg.voter[v].broker;
            here += brokers_client(c, survivor) != NULL ? 1 : 0;
        }
    }
    if (risk.level < RISK_STOPPED && shard->phase != DB_SHARD_ELECTING &&
        shard->phase != DB_SHARD_NO_QUORUM) {
        return error_set(
            error, STATUS_INVALID,
            "a majority of the shard's replicas is there: it needs no forced recovery");
    }
    if (here > 0 && starts_empty(plan)) {
        return error_set(
            error, STATUS_INVALID,
            "a running broker has a replica, or a part of one: recover with the --survivor that weirctl health names");
    }
    if (survivor != 0 && !in->recovery->insist) {
        return error_set(error, STATUS_INVALID,
                         "broker-%u may still have a replica, with records that would be lost: "
                         "recover with --survivor, or pass --insist if it is lost",
                         survivor);
    }
    return in->accept_loss || in->recovery->is_dry_run
               ? STATUS_OK
               : error_set(error, STATUS_INVALID,
                           "records that are not archived will be lost permanently: count them "
                           "with --dry-run, and confirm with --accept-loss");
}

enum status archive_recovery_check(struct controller *c, const Weir__ArchiveControl *in,
                                   Weir__ArchiveRecovered *out, struct error *error)
{
    AUTO(arena_release) struct arena arena = {0};
    struct db_result result = {0};
    struct archive_plan plan;
    out->safe_ms = controller_clock_ms(c);
    if (!archive_plan(c->db, in, max_u64(out->safe_ms, db_meta(c->db)->time_ms), &arena, &plan,
                      &result)) {
        return error_set(error, result.status, "%s", result.text);
    }
    out->retention_hours = plan.stream.retention_hours;
    out->until_ms = plan.until_ms;
    if (out->undone != NULL && plan.kind != PLAN_SHARD) {
        archive_undo_describe(c, &plan, out->undone);
    }
    if (starts_empty(&plan)) {
        const struct lag_shard *size = lag_find(sizes_lag(c), plan.shard.id);
        out->shards = 1;
        out->safe_ms = 0;
        out->lost_records = size != NULL ? size->records : UINT64_MAX;
        return check_replicas(c, &plan, in, error);
    }
    if (plan.kind == PLAN_SHARD) {
        count_loss(c, plan.shard.id, plan.row.tip, out);
        return check_replicas(c, &plan, in, error);
    }
    for (size_t i = 0; plan.kind == PLAN_DELETION && i < plan.deleted->n_shards; i++) {
        const Weir__ArchiveRow *row = plan.deleted->shards[i]->row;
        if (row != NULL) {
            count_loss(c, row->shard, archive_tip_read(row->tip), out);
        }
    }
    return STATUS_OK;
}
