/* How the schedule counts each record once, through all leases, layouts and versions. */
#include "apps/analytics/schedule/internal.h"
#include "base/array.h"

static int64_t counted_by_all_ms(const struct scheduled_app *app)
{
    int64_t until_ms = INT64_MAX;
    for (uint32_t i = 0; i < app->layout.writers; i++) {
        int64_t own_ms = app->tasks[i].status.tally.until_ms;
        until_ms = own_ms < until_ms ? own_ms : until_ms;
    }
    return until_ms;
}

static void drop_passed_layouts(struct scheduled_app *app)
{
    struct app_counts *counts = &app->counts;
    int64_t until_ms = counted_by_all_ms(app);
    size_t kept = 0;
    for (size_t i = 0; i < counts->former_count; i++) {
        bool is_ahead = false;
        for (uint32_t k = 0; k < counts->formers[i].layout.writers; k++) {
            is_ahead |= counts->formers[i].until_ms[k] > until_ms;
        }
        if (is_ahead) {
            counts->formers[kept++] = counts->formers[i];
        }
    }
    counts->former_count = kept;
}

struct task_tally tallies_accept(struct scheduled_app *app, const struct task_status *last,
                                 struct task_tally reported, int64_t now_ms)
{
    struct app_counts *counts = &app->counts;
    const struct task_tally stored = last->tally;
    drop_passed_layouts(app);
    bool adds_drain_errors =
        reported.until_ms == stored.until_ms && reported.errors > stored.errors;
    if (reported.until_ms <= stored.until_ms && !adds_drain_errors) {
        return stored;
    }
    counts->since_ms = counts->since_ms != 0 ? counts->since_ms : now_ms;
    /* Release 1.0 saves the schedule without tallies. The next report is then only a baseline. */
    bool is_baseline = stored.until_ms == 0 && last->checkpoint.time_ms != 0;
    if (!is_baseline && reported.records >= stored.records && reported.errors >= stored.errors) {
        counts->records += reported.records - stored.records;
        counts->errors += reported.errors - stored.errors;
    }
    return reported;
}

bool tallies_hand_over(struct scheduled_app *app, bool inherits, struct scheduled_task *next)
{
    struct app_counts *counts = &app->counts;
    const struct layout *now = &app->layout;
    bool moves_shards = !inherits && now->readers == 0 && now->writers > 1;
    for (uint32_t i = 0; i < app->next.writers; i++) {
        struct task_tally *tally = &next[i].status.tally;
        if (inherits) {
            *tally = app->tasks[i % now->writers].status.tally;
            tally->records = tally->errors = 0;
        } else {
            tally->until_ms = counted_by_all_ms(app);
        }
    }
    if (!moves_shards || counts->since_ms == 0) {
        return true;
    }
    if (!ARRAY_ROOM(counts->formers, counts->former_count, counts->former_capacity)) {
        return false;
    }
    struct former_layout *former = &counts->formers[counts->former_count++];
    *former = (struct former_layout){.layout = *now};
    for (uint32_t i = 0; i < now->writers; i++) {
        const struct task_tally *tally = &app->tasks[i].status.tally;
        former->until_ms[i] = tally->until_ms;
        for (size_t k = 0; k < SCHEDULE_STREAMS_MAX; k++) {
            former->turns[k] |= tally->turns[k]; /* equal, or 0 before its first position */
        }
    }
    drop_passed_layouts(app);
    return true;
}
