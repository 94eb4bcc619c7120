/* A task that could write results again waits for the user's consent (docs/decisions/0154). Each
 * attempt starts from the stored checkpoint, so the wait also ends when its cause does. */
#include <stdio.h>

#include "apps/analytics/server/run.h"
#include "base/clock.h"
#include "base/trace.h"

/* Whether the oldest unread records have passed half of their retention. */
static bool input_may_expire(const struct run *run)
{
    const struct runner *runner = run->runner;
    int64_t position_ms = runner->news.status.checkpoint.time_ms;
    int64_t age_ms =
        runner->view.now_ms - (position_ms != 0 ? position_ms : run->text.body.since_ms);
    bool may_expire = false;
    for (size_t i = 0; i < run->text.plan->input_count && !may_expire; i++) {
        struct weir_stream *stream = NULL;
        may_expire = weir_stream_describe(runner->client, run->text.inputs[i], false, RUN_CALL_MS,
                                          &stream, &(struct weir_error){0}) == WEIR_OK &&
                     2 * age_ms >= (int64_t)stream->retention_hours * MS_HOUR;
        weir_stream_free(stream);
    }
    return may_expire;
}

static bool are_quiet(struct run *run, uint32_t outputs, int64_t from_ms, int64_t until_ms)
{
    const struct preparation p = run_preparation(run);
    return forecast_outputs_are_quiet(&p, outputs, from_ms, until_ms, &run->doubt);
}

bool repeats_may_be_ahead(struct run *run, uint32_t outputs)
{
    struct runner *runner = run->runner;
    if (!are_quiet(run, outputs & ~runner->quiet_outputs, runner->news.status.checkpoint.time_ms,
                   TIME_NEVER)) {
        return true;
    }
    runner->quiet_outputs |= outputs;
    return false;
}

bool repeats_are_ruled_out(struct run *run, uint32_t outputs)
{
    const struct checkpoint *checkpoint = &run->runner->news.status.checkpoint;
    const struct position stored = {.time_ms = checkpoint->time_ms, .from_ms = checkpoint->from_ms};
    const struct handover *handover = &run->text.body.handover;
    const int64_t from_ms = forecast_repeats_from(run->text.plan, handover, stored);
    /* Since the update, another task or attempt of this version may have written to a new stream. */
    const struct pairing *pairing = &run->runner->transition.pairing;
    bool rewinds = handover->rewind_ms != 0 && checkpoint->text_sum != run->text.sum;
    const uint32_t fresh = rewinds ? pairing->moved | pairing->added : 0;
    return are_quiet(run, outputs & ~fresh, from_ms, TIME_NEVER) &&
           are_quiet(run, outputs & fresh, from_ms, handover->rewind_ms);
}

bool repeats_allowed(struct run *run, const char *cause)
{
    return repeats_allowed_in(run, UINT32_MAX, cause);
}

bool repeats_allowed_in(struct run *run, uint32_t outputs, const char *cause)
{
    struct runner *runner = run->runner;
    run->has_quiet_outputs = repeats_are_ruled_out(run, outputs);
    if (run->has_quiet_outputs) {
        runner->news.status.interruptions = 0;
        runner->hold[0] = '\0';
        return true;
    }
    return repeats_are_accepted(run, cause);
}

bool repeats_are_accepted(struct run *run, const char *cause)
{
    struct runner *runner = run->runner;
    if (run->doubt.status != WEIR_OK && !runner->accepts_repeats) {
        return run_fail_in_doubt(run);
    }
    if (runner->accepts_repeats || input_may_expire(run)) {
        trace(TRACE_WARNING, "sql", "%s: %s, so records may be in rows of both versions",
              runner->label, cause);
        runner->news.status.may_repeat = true;
        runner->warns_until_ms = 0;
        runner->hold[0] = '\0';
        return true;
    }
    (void)snprintf(
        runner->hold, sizeof(runner->hold),
        "it waits so as not to repeat results (weirctl sql update --accept-repeats continues): %.160s",
        cause);
    run->outcome = STEP_HELD;
    return false;
}

void run_wait_for_update(struct run *run, const char *cause, const char *ways_out)
{
    struct runner *runner = run->runner;
    (void)snprintf(runner->hold, sizeof(runner->hold), "it waits because %.100s: %.135s", cause,
                   runner->old_trouble[0] != '\0' ? runner->old_trouble : ways_out);
    run->outcome = input_may_expire(run) ? STEP_POSTPONED : STEP_HELD;
}

bool run_warning_lasts(bool *flag, uint64_t *until_ms)
{
    if (*flag && *until_ms == 0) {
        *until_ms = clock_steady_ms() + MS_HOUR;
    }
    *flag &= clock_steady_ms() < *until_ms;
    return *flag;
}

const char *repeats_warning(struct runner *runner)
{
    return run_warning_lasts(&runner->news.status.may_repeat, &runner->warns_until_ms)
               ? "an update could not continue exactly from the old version, so records may be in rows of both versions, or results of error_stream may lack its errors"
               : "";
}

bool repeats_check_interruptions(struct run *run, struct common_outputs common)
{
    struct runner *runner = run->runner;
    uint32_t bits = common.exist ? runner->news.status.interruptions : 0;
    uint32_t outputs =
        common.lose_marks | runner->transition.needs_snapshot | runner->transition.drain.outputs;
    const char *cause = NULL;
    if ((bits & INTERRUPTED_DRAIN) && repeats_may_be_ahead(run, UINT32_MAX)) {
        cause = "a version was replaced before it had finished its rebuild after a drain";
    } else if ((bits & INTERRUPTED_KEY_MOVE) ||
               ((bits & INTERRUPTED_WRITERS) && repeats_may_be_ahead(run, outputs))) {
        cause = "the former compute tasks have not stored a checkpoint after their last rows";
    }
    return !cause || repeats_allowed(run, cause);
}

void repeats_end_wait(struct runner *runner)
{
    if (runner->hold[0] != '\0') {
        runner->hold[0] = runner->news.status.trouble[0] = '\0';
        runner->news.status.is_stuck = false;
    }
    runner->update.is_rolling_back = false;
    runner->quiet_outputs = 0;
    runner->news.status.ahead_version = 0;
    runner->rejections = runner->old_trouble[0] != '\0' ? 0 : runner->rejections;
    runner->old_trouble[0] = '\0';
    runner->news.status.interruptions = 0;
}
