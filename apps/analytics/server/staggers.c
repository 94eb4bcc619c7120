/* Decides which rebuilds must watch for shifted stagger windows: those that may lack a record or an update by
 * which the former ones were placed. */
#include "apps/analytics/live/shape.h"
#include "apps/analytics/server/run.h"

static bool has_stagger_window(const struct plan *plan)
{
    bool found = false;
    for (size_t i = 0; i < plan->operator_count; i++) {
        found |= shape_is_stagger(plan->operators[i]);
    }
    return found;
}

/* In doubt, it has. */
static bool has_read_before(const struct run *run, int64_t time_ms)
{
    bool found = false;
    for (size_t i = 0; i < run->text.plan->input_count && !found; i++) {
        struct weir_stream *stream = NULL;
        found = weir_stream_describe(run->runner->client, run->text.inputs[i], false, RUN_CALL_MS,
                                     &stream, &(struct weir_error){0}) != WEIR_OK ||
                (int64_t)stream->created_ms < time_ms;
        weir_stream_free(stream);
    }
    return found && run->course->options.floor_ms < time_ms;
}

static bool has_lost_snapshot(const struct run *run)
{
    const struct checkpoint *checkpoint = &run->runner->news.status.checkpoint;
    return checkpoint->text_sum == run->text.sum && checkpoint->snapshot_ms == 0 &&
           snapshot_ref_decode(checkpoint->snapshot).generation != 0;
}

void staggers_watch(struct run *run)
{
    const struct checkpoint *checkpoint = &run->runner->news.status.checkpoint;
    const struct migration *m = &run->migration;
    if (!has_stagger_window(run->text.plan) || !(m->has_snapshot || has_lost_snapshot(run))) {
        return;
    }
    /* An earlier rebuild may have read no further back than this, however much this one reads. */
    const int64_t reach_ms =
        (m->has_snapshot ? m->time_ms : run->course->options.resume_ms) - REACH_OF_ROWS_MS;
    const int64_t rewound_ms =
        handover_rewound_until(m->has_snapshot ? &m->old.body.handover : &run->text.body.handover);
    uint64_t emptied = 0;
    for (size_t i = 0; m->is_replay && i < PAST_DRAINS_MAX; i++) {
        emptied |= checkpoint->drains.items[i].empties;
    }
    if ((m->has_snapshot || run->rewritten == 0) &&
        (rewound_ms != 0 || has_read_before(run, reach_ms) ||
         run_check_retained(run, &(struct weir_error){0}) != WEIR_OK)) {
        shifts_watch(&run->course->shifts, run->text.plan,
                     rewound_ms > reach_ms ? rewound_ms : reach_ms, emptied);
    }
}

void staggers_end_run(struct run *run)
{
    struct runner *runner = run->runner;
    if (run->counts.shifted_outputs != 0 && run->migration.is_replay) {
        runner->news.status.checkpoint.drains = (struct past_drains){0}; /* no replay is exact */
    }
    if (run->counts.shifted_outputs != 0) {
        runner->shifted_outputs = run->counts.shifted_outputs;
        runner->shifted_ms = runner->news.status.checkpoint.time_ms;
    }
}

uint32_t staggers_to_rewrite(const struct run *run)
{
    const struct runner *runner = run->runner;
    return has_lost_snapshot(run) && runner->shifted_ms == runner->news.status.checkpoint.time_ms
               ? runner->shifted_outputs
               : 0;
}
