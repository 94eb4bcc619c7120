/* Cuts (A60, A61). A restore must give all that was committed before its cut, nothing that was appended
 * after it, and a state that belongs to it. */
#include <stdio.h>

#include "tests/sim/archive/world.h"

void cuts_note_change(void)
{
    CHECK(world.needed_count < NEEDED_MAX);
    world.needed[world.needed_count++] =
        (struct needed_change){world.cluster.line, world.cluster.index, world.now_ms};
}

/* A state's own cut is so much later than its copy, whose rows may have batches of a clock that is ahead. */
static uint64_t clocks_ms(void)
{
    return world.has_ledgers ? CLOCKS_MS : 0;
}

/* ---- writing ---- */

/* As the active controller sums the workers' reports up. */
static uint64_t all_safe_ms(void)
{
    uint64_t safe_ms = world.now_ms;
    for (uint32_t shard = 0; shard < world.cluster.shard_count; shard++) {
        const struct archive_row *row = &world.cluster.rows[shard];
        bool counts = row->state != 0 && row->state != ARCHIVE_DROPPED && !row->tip.is_sealed;
        safe_ms = counts ? min_u64(safe_ms, world.safe_ms[shard]) : safe_ms;
    }
    return safe_ms;
}

static bool write_cut(struct archive_job *job, uint64_t time_ms, uint64_t index, bool is_ahead)
{
    bool is_written = archive_cut_write(job, time_ms, index, is_ahead) == STATUS_OK;
    if (is_written && job->view.line == world.cluster.line) {
        world.newest_cut_ms = max_u64(world.newest_cut_ms, time_ms);
    }
    return is_written;
}

void cuts_run(struct task *task)
{
    struct worker *worker = task->worker;
    struct archive_job job = {.io = &task->io, .view = task->view};
    uint64_t safe_ms = all_safe_ms();
    if (task->view.line != world.cluster.line ||
        (ledgers_turn() == TURN_WITHOUT_CUTS && world.newest_cut_ms != 0)) {
        return;
    }
    if (worker->held.line != 0 &&
        (safe_ms > worker->held_ms || world.now_ms > worker->held_ms + KEEP_MS / 2)) {
        const struct cluster copy = worker->held;
        uint64_t time_ms = worker->held_ms;
        worker->held.line = 0;
        if (write_cut(&job, time_ms, copy.index, safe_ms <= time_ms)) {
            status_ignore(controllers_put_state(task, &copy, time_ms, &job.error), "it runs again");
        }
    } else if (worker->held.line == 0 && once_in(2)) {
        worker->held = world.cluster;
        worker->held_ms = world.now_ms + clocks_ms();
    } else if (safe_ms > 0) {
        (void)write_cut(&job, safe_ms - 1, world.cluster.needed_index, false);
    }
}

/* ---- restoring ---- */

static void check_belongs(const char *cut, const char *state, const struct cluster *backup)
{
    if (archive_name_time(cut) < archive_name_time(state)) {
        fail("A60: the checkpoints of %s are later than the cut %s", state, cut);
    }
    for (const struct needed_change *change = world.needed;
         change < world.needed + world.needed_count; change++) {
        if (change->line == backup->line && change->index > backup->index &&
            change->time_ms + clocks_ms() < archive_name_time(cut)) {
            fail("A60: %s lacks a change from before the cut %s", state, cut);
        }
    }
}

void cuts_choose(const char *state, struct cluster *backup)
{
    const struct archive_name prefix = archive_line_prefix(backup->line, "cuts", "");
    const char *cut = "";
    IDMAP_FOR_EACH (node, &world.objects) {
        const struct object *object = CONTAINER_OF(node, struct object, by_name);
        const char *name = object->name.text;
        if (object->is_there && strncmp(name, prefix.text, strlen(prefix.text)) == 0 &&
            archive_cut_is_better(name, cut, state)) {
            cut = name;
        }
    }
    world.cut_ms = archive_name_time(cut);
    if (world.cut_ms == 0) {
        return;
    }
    note("its cut is %s", cut);
    check_belongs(cut, state, backup);
    CHECK(backup->cut_count < LINES);
    memmove(backup->cuts + 1, backup->cuts, backup->cut_count++ * sizeof(backup->cuts[0]));
    backup->cuts[0] = (struct archive_cut){backup->line, world.cut_ms};
    for (uint32_t shard = 0; shard < SHARDS; shard++) {
        const struct batch **promised = &world.promised[shard];
        while (*promised != NULL && (*promised)->h.append_ms > world.cut_ms) {
            *promised = (*promised)->before;
            seen[SEEN_CUT_OFF]++;
        }
    }
    const struct log *parent = &world.logs[0];
    world.was_seal_archived &= parent->batches[parent->commit]->h.append_ms <= world.cut_ms;
}

/* Damage may hide where the cut is. */
void cuts_check_restored(const struct archive_row *row, const struct batch *tip)
{
    if (world.cut_ms == 0 || world.has_losses || row->chain_ms == 0) {
        return;
    }
    if (tip == NULL || tip->h.append_ms > world.cut_ms) {
        fail("A61: shard %u is restored up to offset %llx, which is beyond its cut",
             (uint32_t)row->shard, (unsigned long long)row->tip.end);
    }
}
