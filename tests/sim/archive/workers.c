/* Unlike real workers these all work on every shard, so that they take leases from each other. */
#include "tests/sim/archive/world.h"

static bool look_is_due(void *context, struct archive_job *uploads)
{
    const struct task *task = context;
    if (!world.has_long_repairs || task == NULL || !once_in(6)) {
        return false;
    }
    uploads->view.now_ms = max_u64(uploads->view.now_ms, task->worker->known_ms);
    return true;
}

void io_connect(struct archive_io *io, struct task *task)
{
    *io = (struct archive_io){.context = task, .look_is_due = look_is_due};
    store_connect(io);
    brokers_connect(io);
    controllers_connect(io);
}

struct archive_view view_of(const struct cluster *cluster, uint64_t now_ms)
{
    struct archive_view view = {.now_ms = now_ms,
                                .line = cluster->line,
                                .lag_ms = LAG_MS,
                                .keep_ms = KEEP_MS,
                                .old_lines = cluster->old_lines,
                                .old_line_count = cluster->old_line_count,
                                .owns_old_lines = cluster->owns_old_lines,
                                .is_from_archive = cluster->is_from_archive,
                                .is_restoring = controllers_are_restoring(cluster),
                                .local_ms = LOCAL_MS,
                                .retention_ms = world.keeps_all ? UINT64_MAX : world.retention_ms};
    view.is_own_log = world.has_cuts;
    view.is_ledger = world.has_ledgers;
    view.restored_cuts = cluster->cuts;
    view.restored_cut_count = cluster->cut_count;
    return view;
}

void worker_start(struct worker *worker)
{
    for (uint32_t lane = 0; lane < LANES; lane++) {
        struct task *task = &world.tasks[worker - world.workers][lane];
        task_kill(task);
        archive_shelf_release(&task->shelf);
        task->worker = worker;
        task->lane = lane;
        io_connect(&task->io, task);
    }
    *worker = (struct worker){.nonce = rng_next(&world.rng)};
}

void worker_set_row(struct worker *worker, uint32_t shard, const struct archive_row *row)
{
    worker->settled_ends[shard] = archive_carry_settled_end(
        &worker->known.rows[shard], row, worker->state_ms, worker->settled_ends[shard]);
    worker->known.rows[shard] = *row;
}

void worker_sync(struct worker *worker)
{
    if (worker->known.line != world.cluster.line) {
        *worker = (struct worker){.nonce = worker->nonce, .attempt = worker->attempt};
    }
    worker->known_ms = world.now_ms;
    worker->state_ms = world.state_ms;
    for (uint32_t shard = 0; shard < SHARDS; shard++) {
        worker_set_row(worker, shard, &world.cluster.rows[shard]);
    }
    worker->known = world.cluster;
}

/* ---- lanes ---- */

/* False: the shard has no row. */
static bool begin_job(struct task *task, uint32_t shard, struct archive_job *out)
{
    *out =
        (struct archive_job){.io = &task->io, .view = task->view, .row = task->known.rows[shard]};
    return out->row.state != 0;
}

static bool is_in_line(const struct task *task)
{
    return task->worker->known.line == task->view.line && !task->is_killed;
}

static void report_safe(const struct task *task, uint32_t shard, uint64_t safe_ms)
{
    if (task->view.line == world.cluster.line) {
        check_promise(shard, safe_ms);
    }
}

static void upload(struct task *task, uint32_t shard)
{
    struct worker *worker = task->worker;
    struct archive_tenure tenure = worker->tenures[shard];
    AUTO(archive_packs_release) struct archive_packs packs = {0};
    struct archive_job job;
    if (!begin_job(task, shard, &job)) {
        return;
    }
    tenure.swept = worker->swept[shard];
    job.tenure = &tenure;
    enum status status =
        job.row.state == ARCHIVE_RESTORING ? archive_packs_load(&job, &packs) : STATUS_OK;
    if (job.row.state == ARCHIVE_BEHIND || job.row.state == ARCHIVE_RESTORING) {
        status = status == STATUS_OK ? archive_restore(&job, &packs) : status;
    } else {
        while ((status = archive_advance(&job)) == STATUS_MORE && !once_in(8)) {
        }
    }
    if (status != STATUS_OK && status != STATUS_MORE) {
        note("an upload of shard %u: %s", shard, job.error.text);
    }
    if (is_in_line(task)) {
        worker->tenures[shard] = tenure;
        report_safe(task, shard, tenure.safe_ms);
    }
}

static void sweep(struct task *task)
{
    uint32_t shard = (uint32_t)rng_below(&world.rng, SHARDS + 1);
    struct archive_swept swept;
    struct archive_job job;
    if (shard == SHARDS) {
        (void)begin_job(task, 0, &job);
        status_ignore(once_in(4) ? archive_sweep_cluster(&job) : STATUS_OK, "it runs again");
    } else if (begin_job(task, shard, &job) && archive_sweep(&job, &swept) == STATUS_OK &&
               swept.is_done && is_in_line(task)) {
        task->worker->swept[shard] = swept;
        check_shard(shard);
    }
}

static void tidy_packs(struct task *task, struct archive_job *job)
{
    size_t replacements = task->shelf.replacement_count;
    task->shelf.worker = task->worker->nonce;
    while (archive_shelf_join(job, &task->shelf) == STATUS_MORE) {
    }
    seen[SEEN_JOIN] += task->shelf.replacement_count > replacements;
    seen[SEEN_REPLACED_SWEPT] += archive_shelf_sweep(job, &task->shelf) == STATUS_MORE;
}

/* False: it has failed. */
static bool write_pack(struct task *task, struct archive_job *job, struct archive_pack *pack)
{
    uint64_t nonce = task->worker->nonce, attempt = ++task->worker->attempt;
    uint64_t bytes = archive_pack_bytes(pack), line = job->view.line, now_ms = job->view.now_ms;
    if (archive_pack_write(job, pack, nonce, attempt) == STATUS_OK) {
        CHECK(bytes == 0 ||
              archive_shelf_add(&task->shelf, line, attempt, now_ms, bytes) == STATUS_OK);
        return true;
    }
    struct object *object = store_find(archive_pack_name(line, now_ms, nonce, attempt).text);
    if (object != NULL) {
        object->is_passed_over = true;
    }
    return false;
}

static void pack(struct task *task)
{
    struct worker *worker = task->worker;
    struct archive_pack_cursor cursors[SHARDS];
    struct archive_pack pack = {0};
    struct archive_job job;
    bool is_packed[SHARDS];
    memcpy(cursors, worker->cursors, sizeof(cursors));
    for (uint32_t shard = 0; shard < SHARDS; shard++) {
        is_packed[shard] = begin_job(task, shard, &job) && job.row.state == ARCHIVE_ACTIVE &&
                           archive_pack_add(&job, &pack, &cursors[shard]) == STATUS_OK;
    }
    if (!write_pack(task, &job, &pack) || !is_in_line(task)) {
        return;
    }
    for (uint32_t shard = 0; shard < SHARDS; shard++) {
        if (is_packed[shard]) {
            worker->cursors[shard] = cursors[shard];
            report_safe(task, shard, job.view.now_ms);
        }
    }
    tidy_packs(task, &job);
}

static bool is_due(uint64_t *last_ms)
{
    bool is_due = world.now_ms >= *last_ms + LAG_MS;
    *last_ms = is_due ? world.now_ms : *last_ms;
    return is_due;
}

void worker_run(struct task *task)
{
    struct worker *worker = task->worker;
    struct archive_job job;
    task->known = worker->known;
    task->view = view_of(&task->known, worker->known_ms);
    task->view.state_ms = worker->state_ms;
    task->view.cut_ms = world.newest_cut_ms;
    if (task->view.line == 0) {
        return;
    }
    if (task->lane < SHARDS) {
        upload(task, task->lane);
    } else if (task->lane == LANE_SWEEP) {
        sweep(task);
    } else if (task->lane == LANE_PACK && is_due(&worker->packed_ms)) {
        pack(task);
    } else if (task->lane == LANE_STATE && world.has_cuts && world.state_index > 0) {
        if (once_in(2)) {
            cuts_run(task);
        }
    } else if (task->lane == LANE_STATE && is_due(&worker->saved_ms)) {
        status_ignore(controllers_save_state(task, &job.error), "it runs again");
    } else if (task->lane == LANE_READ &&
               begin_job(task, (uint32_t)rng_below(&world.rng, SHARDS), &job)) {
        check_read(&job);
    }
}
