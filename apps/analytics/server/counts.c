/* Counts a task's records and errors once over all its runs. A run reads old records again to fill its
 * windows, so it counts only from the position that the controllers have counts for.
 *
 * Checkpoints go on without controllers, and carry the increments that are not confirmed. Two workers
 * may then send the same one, and its position makes it count once. */
#include <stdlib.h>

#include "apps/analytics/server/run.h"
#include "apps/worker/counts.h"
#include "base/array.h"

enum {
    TASK_BITS = 16,           /* of a lane, below the number of the layout */
    MOMENTS_MAX = 256 * 1024, /* while one shard holds the position back; further ones are merged */
    TALLY_WAIT_MS = 500,
};

static const uint64_t reader_lanes = (uint64_t)1 << (32 + TASK_BITS); /* the first of them */

struct tally_moment {
    int64_t time_ms;
    uint64_t records, errors;
};

static void on_task_event(void *context, int64_t time_ms, const char *error)
{
    struct run_tally *tally = context;
    if (error == NULL && time_ms < tally->records_from_ms) {
        return;
    }
    bool is_new = tally->count == 0 || tally->moments[tally->count - 1].time_ms != time_ms;
    if (is_new && tally->count < MOMENTS_MAX &&
        ARRAY_ROOM(tally->moments, tally->count, tally->capacity)) {
        tally->moments[tally->count++] = (struct tally_moment){.time_ms = time_ms};
    }
    if (tally->count > 0) {
        tally->moments[tally->count - 1].records += error == NULL;
        tally->moments[tally->count - 1].errors += error != NULL;
        tally->last_error = error != NULL ? error : tally->last_error;
    }
}

/* Raises *from_ms to the position up to which any of these lanes has counted. */
static bool skip_counted(struct run *run, uint64_t first_lane, uint64_t last_lane, int64_t *from_ms)
{
    const struct task_thread *task = run->runner->task;
    Weir__GetFlowPosition query = WEIR__GET_FLOW_POSITION__INIT;
    struct weir_error error;
    uint64_t counted_ms = 0;
    query.owner = task->app;
    query.run = run->text.body.begin;
    query.first_lane = first_lane;
    query.last_lane = last_lane;
    if (worker_counted_position(task->server->process, &query, &counted_ms, &error) != WEIR_OK) {
        run->error = error;
        return false;
    }
    *from_ms = (int64_t)counted_ms > *from_ms ? (int64_t)counted_ms : *from_ms;
    return true;
}

static void send_increment(struct run *run, const struct task_increment *counts)
{
    if (counts->position_ms == 0) {
        return;
    }
    struct worker_process *process = run->runner->task->server->process;
    struct run_tally *tally = &run->tally;
    Weir__FlowIncrement increment = increment_of(run->runner->task->app);
    char reason[FLOW_REASON_BYTES];
    flow_reason_copy(reason, counts->errors > 0 && tally->last_error ? tally->last_error : "");
    increment.reason = reason;
    increment.delivered = counts->records;
    increment.errors = counts->errors;
    increment.lane = tally->lane;
    increment.run = run->text.body.begin;
    increment.offset = (uint64_t)counts->position_ms;
    tally->ticket = worker_count_as(process, &increment, COUNT_SEPARATE);
}

static bool is_confirmed(const struct run *run, uint32_t wait_ms)
{
    return worker_count_wait(run->runner->task->server->process, run->tally.ticket, wait_ms);
}

/* Those of the previous run, which may have been another worker's. False: run.error. */
static bool resend_unconfirmed(struct run *run)
{
    struct unconfirmed_counts *unconfirmed = &run->runner->news.status.unconfirmed;
    send_increment(run, &unconfirmed->sent);
    send_increment(run, &unconfirmed->next);
    if (!is_confirmed(run, WORKER_CALL_MS)) {
        run->error = (struct weir_error){.status = WEIR_UNAVAILABLE,
                                         .text = "no controller has stored its counts in time"};
        return false;
    }
    *unconfirmed = (struct unconfirmed_counts){0};
    return true;
}

bool tally_begin(struct run *run)
{
    const struct scheduled_app *app = &run->runner->view.app;
    enum task_stage stage = layout_stage(&app->layout, run->runner->task->index);
    struct run_tally *tally = &run->tally;
    struct task_observer observer = {run->course->options.resume_ms, on_task_event, tally};
    uint64_t first_lane = (uint64_t)app->layout.number << TASK_BITS;
    tally->lane = (stage == STAGE_READ ? reader_lanes : 0) + first_lane + run->runner->task->index;
    tally->records_from_ms = stage == STAGE_COMPUTE ? INT64_MAX : 0;
    if (!resend_unconfirmed(run) ||
        !skip_counted(run, tally->lane, tally->lane, &observer.from_ms)) {
        return false;
    }
    /* In one order, a new layout begins before the end of the one that it replaces. Its readers were
     * ahead, but have left the errors to a single writer. */
    bool rereads = stage != STAGE_COMPUTE && !run->text.is_by_shard;
    bool follows_one_writer = stage == STAGE_WHOLE && app->epoch != app->layout.number;
    int64_t *read_ms = follows_one_writer ? &tally->records_from_ms : &observer.from_ms;
    if (rereads && (!skip_counted(run, 0, first_lane - 1, &observer.from_ms) ||
                    !skip_counted(run, reader_lanes, reader_lanes + first_lane - 1, read_ms))) {
        return false;
    }
    if (run->course->options.sender) {
        sender_observe(run->course->options.sender, observer);
    } else {
        task_observe(run->course->task, observer);
    }
    return true;
}

void tally_store(struct run *run, int64_t position_ms)
{
    struct unconfirmed_counts *unconfirmed = &run->runner->news.status.unconfirmed;
    struct run_tally *tally = &run->tally;
    size_t kept = 0;
    for (size_t i = 0; i < tally->count; i++) {
        if (tally->moments[i].time_ms < position_ms) {
            unconfirmed->next.position_ms = position_ms;
            unconfirmed->next.records += tally->moments[i].records;
            unconfirmed->next.errors += tally->moments[i].errors;
        } else {
            tally->moments[kept++] = tally->moments[i];
        }
    }
    tally->count = kept;
    if (!is_confirmed(run, 0)) {
        return;
    }
    *unconfirmed = (struct unconfirmed_counts){.sent = unconfirmed->next};
    send_increment(run, &unconfirmed->sent);
    if (is_confirmed(run, TALLY_WAIT_MS)) {
        unconfirmed->sent = (struct task_increment){0};
    }
}

void tally_end(struct run *run)
{
    /* The task may have no next run. But after a lost lease, its successor sends a part of these. */
    if (run->tally.ticket != 0 && run->runner->view.has_lease) {
        send_increment(run, &run->runner->news.status.unconfirmed.next);
    }
    free(run->tally.moments);
}
