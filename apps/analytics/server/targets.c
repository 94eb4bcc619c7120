/* Output streams that are missing during an update. The update may be meant to correct just that, so the
 * old version recovers and drains without them. */
#include "apps/analytics/server/run.h"

bool run_is_transient(enum weir_status status)
{
    return status != WEIR_OK && status != WEIR_NOT_FOUND && status != WEIR_INVALID &&
           status != WEIR_DENIED && status != WEIR_TOO_LARGE;
}

bool run_fail_in_doubt(struct run *run)
{
    run->error = run->doubt;
    return false;
}

/* Callers leave a lasting error to the producer that opens the stream. */
static enum weir_status look_up_target(const struct run *run, struct bytes target,
                                       struct weir_error *error)
{
    struct weir_stream *stream = NULL;
    enum weir_status status =
        call_describe(run->runner->client, target, false, RUN_CALL_MS, &stream, error);
    weir_stream_free(stream);
    return status;
}

/* Bits of the plan's outputs whose streams `other` does not write. */
static uint32_t outputs_only_in(const struct plan *plan, const struct plan *other)
{
    uint32_t outputs = 0;
    for (size_t i = 0; i < plan->output_count; i++) {
        outputs |= (uint32_t)(shape_outputs_to(other, plan->outputs[i].target) == 0) << i;
    }
    return outputs;
}

bool targets_exist(struct run *run)
{
    for (size_t i = 0; i < run->text.plan->output_count; i++) {
        struct weir_error error = {0};
        enum weir_status status = look_up_target(run, run->text.plan->outputs[i].target, &error);
        if (status == WEIR_NOT_FOUND || run_is_transient(status)) {
            run->error = error;
            return false;
        }
    }
    return true;
}

/* Bits of the old plan's outputs that this run drains because they move. It must fail without their streams,
 * since the new version would not write those rows. */
static uint32_t drained_to_move(const struct runner *runner)
{
    const struct transition *transition = &runner->transition;
    uint32_t moved = transition->drain.outputs & transition->pairing.moved, outputs = 0;
    for (size_t i = 0; runner->update.phase == PHASE_DRAIN && i < PLAN_INPUTS_MAX; i++) {
        outputs |= moved >> i & 1 ? 1U << transition->pairing.old[i] : 0;
    }
    return outputs;
}

bool targets_to_skip(struct run *run, uint32_t *out)
{
    const struct runner *runner = run->runner;
    const struct plan *plan = run->text.plan;
    bool is_recovery = phase_runs_old(run_phase(run));
    *out = 0;
    if (!is_recovery && !runner->view.is_settling) {
        return true;
    }
    struct app_text next = {0};
    struct weir_error error = {0};
    uint32_t version = is_recovery ? runner->view.app.layout.version : 0; /* 0: the newest */
    uint32_t dropped = 0;
    bool advances = !is_recovery || run->migration.time_ms > runner->news.status.checkpoint.time_ms;
    enum weir_status status = run_fetch_text(run, &next, version, &error);
    /* An added stream may replace the missing one, and then needs all rows from the checkpoint on. */
    if (status == WEIR_OK && (!advances || outputs_only_in(next.plan, plan) == 0)) {
        dropped = outputs_only_in(plan, next.plan) & ~drained_to_move(runner);
    }
    text_release(&next);
    for (size_t i = 0; i < plan->output_count && !run_is_transient(status); i++) {
        if (dropped >> i & 1) {
            status = look_up_target(run, plan->outputs[i].target, &error);
            *out |= status == WEIR_NOT_FOUND ? 1U << i : 0;
        }
    }
    if (run_is_transient(status)) {
        run->error = error;
        return false;
    }
    return true;
}
