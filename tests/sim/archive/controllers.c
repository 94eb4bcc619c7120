#include "tests/sim/archive/world.h"

/* ---- commands ---- */

void controllers_changed(struct archive_row *row)
{
    world.cluster.needed_index = row->changed = ++world.cluster.index;
    cuts_note_change();
}

static void add_shard(void)
{
    struct cluster *cluster = &world.cluster;
    uint32_t shard = cluster->shard_count++;
    cluster->rows[shard] = (struct archive_row){.shard = shard_id(shard),
                                                .parent_count = shard > 0 && !world.has_ledgers};
    archive_row_start(&cluster->rows[shard], world.now_ms, ++cluster->lease);
    controllers_changed(&cluster->rows[shard]);
    log_create(shard);
}

void controllers_begin(void)
{
    world.cluster.line = 1;
    add_shard();
    if (world.has_ledgers) {
        add_shard();
        ledgers_begin();
    }
}

void controllers_split(void)
{
    if (world.cluster.shard_count == 1 && world.logs[0].is_up) {
        note("shard 0 is split");
        if (!world.logs[0].is_sealed) { /* a restore may have adopted the SEAL of a lost split */
            log_seal(0);
        }
        add_shard();
        add_shard();
        world.backup.line = 0; /* brokers would have shards that it does not know */
    }
}

bool controllers_know_line(uint64_t line)
{
    bool is_known = line == world.cluster.line;
    for (uint32_t i = 0; i < world.cluster.old_line_count; i++) {
        is_known |= line == world.cluster.old_lines[i];
    }
    return is_known;
}

static void add_old_line(uint64_t line)
{
    struct cluster *cluster = &world.cluster;
    CHECK(cluster->old_line_count < LINES);
    memmove(cluster->old_lines + 1, cluster->old_lines,
            cluster->old_line_count++ * sizeof(uint64_t));
    cluster->old_lines[0] = line;
}

static void count_change(const struct archive_change *change, const struct archive_row *before)
{
    seen[SEEN_PIECE] += change->kind == ARCHIVE_COMMIT;
    seen[SEEN_RESTORED_PACK] +=
        change->kind == ARCHIVE_COMMIT && before->state == ARCHIVE_RESTORING;
    seen[SEEN_EXPIRY] += change->kind == ARCHIVE_EXPIRE;
    seen[SEEN_NEW_CHAIN] += change->kind == ARCHIVE_BEGIN && before->chain_ms != 0;
    seen[SEEN_ADOPTION] += change->kind == ARCHIVE_ADOPT && change->head.line != 0;
    seen[SEEN_REPAIR] += change->kind == ARCHIVE_REPAIRED;
}

static enum status apply(const struct archive_change *change, struct archive_row *out)
{
    struct cluster *cluster = &world.cluster;
    struct archive_row *row = &cluster->rows[(uint32_t)change->shard];
    const struct archive_row before = *row;
    const struct archive_context context = {.line = cluster->line,
                                            .now_ms = world.now_ms,
                                            .keep_ms = KEEP_MS,
                                            .retention_ms = world.retention_ms,
                                            .new_lease = ++cluster->lease,
                                            .repairs_lost = true,
                                            .is_ledger = world.has_ledgers};
    struct error error;
    enum status status =
        row->state == 0 ? STATUS_FENCED : archive_row_apply(row, change, &context, &error);
    note("shard %u, change %u: %s; lease %llx, offsets %llx to %llx, %u ranges",
         (uint32_t)change->shard, change->kind, status_text(status), (unsigned long long)row->lease,
         (unsigned long long)row->first.offset, (unsigned long long)row->tip.end, row->range_count);
    seen[SEEN_FENCE] += status == STATUS_FENCED;
    if (status != STATUS_OK) {
        return status;
    }
    row->changed = ++cluster->index;
    if (change->kind == ARCHIVE_BEGIN || change->kind == ARCHIVE_RESUME) {
        controllers_changed(row);
    }
    if (change->kind == ARCHIVE_RESUME) {
        row->resumed_end = row->tip.end;
        log_resume(row);
    }
    if (change->kind == ARCHIVE_ADOPT && change->head.line != 0 &&
        !controllers_know_line(change->head.line)) {
        add_old_line(change->head.line);
    }
    count_change(change, &before);
    if (world.has_ledgers) {
        ledger_check_change(change, &before);
    }
    check_row(&before, row);
    *out = *row;
    if (archive_row_is_finished(row, KEEP_MS)) {
        *row = (struct archive_row){0};
    }
    return STATUS_OK;
}

static enum status change_row(void *context, const struct archive_change *change,
                              struct bytes producers, struct archive_row *out, struct error *error)
{
    (void)producers;
    struct task *task = context;
    if (!task_send(task, error)) {
        return STATUS_UNAVAILABLE;
    }
    if (task_is_delayed(task)) {
        world.late_change = *change;
        if (once_in(2)) { /* else it is repeated */
            return task_receive(task, STATUS_UNAVAILABLE, error);
        }
    }
    enum status status = task_receive(task, apply(change, out), error);
    const struct cluster *known = task != NULL ? &task->worker->known : NULL;
    if (status == STATUS_OK && known != NULL && known->line == change->line &&
        out->changed > known->rows[(uint32_t)out->shard].changed) {
        worker_set_row(task->worker, (uint32_t)out->shard, out);
    }
    return status;
}

void controllers_deliver_late(void)
{
    struct archive_row row;
    if (world.late_change.kind != 0) {
        status_ignore(apply(&world.late_change, &row), "nobody waits for it");
        world.late_change.kind = 0;
    }
}

/* ---- states ---- */

enum status controllers_put_state(struct task *task, const struct cluster *copy, uint64_t time_ms,
                                  struct error *error)
{
    struct archive_job job = {.io = &task->io};
    enum status status =
        copy->line != task->view.line
            ? error_set(&job.error, STATUS_UNAVAILABLE, "the active controller has changed")
            : archive_put(&job, archive_state_name(copy->line, time_ms, copy->index).text,
                          bytes_of(copy, sizeof(*copy)));
    if (status == STATUS_OK && world.cluster.line == copy->line) {
        world.state_index = max_u64(world.state_index, copy->index);
        world.state_ms = max_u64(world.state_ms, time_ms);
    }
    *error = job.error;
    return status;
}

enum status controllers_save_state(struct task *task, struct error *error)
{
    const struct cluster copy = world.cluster;
    return controllers_put_state(task, &copy, world.now_ms, error);
}

static enum status await_state(void *context, struct error *error)
{
    if (!task_send(context, error)) {
        return STATUS_UNAVAILABLE;
    }
    return world.state_index > 0 ? STATUS_OK : controllers_save_state(context, error);
}

static bool find_row(void *context, uint64_t shard, struct archive_row *out)
{
    const struct task *task = context;
    *out = (task != NULL ? &task->worker->known : &world.cluster)->rows[(uint32_t)shard];
    return out->state != 0;
}

static uint64_t settled_end(void *context, uint64_t shard)
{
    const struct task *task = context;
    return task != NULL ? task->worker->settled_ends[(uint32_t)shard] : 0;
}

void controllers_connect(struct archive_io *io)
{
    io->change = change_row;
    io->await_state = await_state;
    io->find_row = find_row;
    io->settled_end = settled_end;
}

/* ---- restores ---- */

bool controllers_are_restoring(const struct cluster *cluster)
{
    bool is_restoring = false;
    for (uint32_t i = 0; i < SHARDS; i++) {
        is_restoring |=
            cluster->rows[i].state == ARCHIVE_BEHIND || cluster->rows[i].state == ARCHIVE_RESTORING;
    }
    return is_restoring;
}

static void restore(const struct cluster *backup, bool is_whole)
{
    struct cluster *cluster = &world.cluster;
    *cluster = *backup;
    add_old_line(cluster->line);
    cluster->line = 1 + ++world.restores;
    cluster->owns_old_lines = false;
    cluster->is_from_archive = is_whole;
    for (uint32_t i = 0; i < cluster->shard_count; i++) {
        archive_row_forget_resume(&cluster->rows[i]);
        archive_row_restore(&cluster->rows[i], is_whole);
        controllers_changed(&cluster->rows[i]);
    }
    world.state_index = world.state_ms = world.newest_cut_ms = 0;
    memset(world.safe_ms, 0, sizeof(world.safe_ms));
}

void controllers_restore_backup(void)
{
    if (world.backup.line != 0 && !controllers_are_restoring(&world.backup)) {
        note("the controllers are restored from a backup");
        restore(&world.backup, false);
        memset((void *)world.promised, 0, sizeof(world.promised));
    }
}

/* As fetch-state: the newest of the newest line. */
static const struct object *newest_state(void)
{
    const struct object *newest = NULL;
    IDMAP_FOR_EACH (node, &world.objects) {
        const struct object *object = CONTAINER_OF(node, struct object, by_name);
        if (object->is_there && strstr(object->name.text, "/state/") != NULL &&
            (newest == NULL || strcmp(object->name.text, newest->name.text) > 0)) {
            newest = object;
        }
    }
    return newest;
}

bool controllers_restore_all(void)
{
    const struct object *state = newest_state();
    struct cluster backup;
    if (state == NULL) {
        return false;
    }
    memcpy(&backup, state->body.data, sizeof(backup));
    if (backup.line != world.cluster.line && !world.cluster.is_from_archive) {
        return false; /* nothing is promised yet */
    }
    note("the cluster is lost, and restored from %s", state->name.text);
    cuts_choose(state->name.text, &backup);
    if (world.has_ledgers) {
        ledgers_note_loss();
    }
    for (uint32_t i = 0; i < WORKERS; i++) {
        worker_start(&world.workers[i]);
    }
    for (uint32_t i = 0; i < SHARDS; i++) {
        world.logs[i].is_up = world.logs[i].is_sealed = false;
    }
    world.backup.line = 0;
    restore(&backup, true);
    return true;
}
