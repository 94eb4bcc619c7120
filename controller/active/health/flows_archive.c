/* The flows of the archive: of each archived stream, and of the whole. */
#include "base/minmax.h"
#include "controller/active/archive/archive.h"
#include "controller/active/health/flows.h"

/* Returns its lag. It has findings of its own only while the workers and the store are sound, and if a
 * user knows its name. Otherwise the finding about the whole archive stands for it. */
static uint64_t add_stream_flow(struct flows *all, const struct db_stream *stream, bool is_outage)
{
    const struct controller *c = all->c;
    struct flow_lane lane = {0};
    lane.position = archive_safe_ms(c, stream, &lane.waiting);
    lane.oldest_ms = all->clock_ms - min_u64(all->clock_ms, lane.position);
    /* A time in the future, from a clock that was set back, says nothing of what is safe. */
    lane.has_work = !is_outage && !stream_is_internal(stream->name) &&
                    (lane.oldest_ms > archive_settings(c)->lag_ms || lane.position > all->clock_ms);
    flow_track_lane(&all->tracker, flow_track(&all->tracker, FLOW_KIND(ARCHIVE), stream->name, ""),
                    &lane);
    return lane.oldest_ms;
}

void flows_sample_archive(struct flows *all)
{
    const struct controller *c = all->c;
    bool is_set = watch_settings(c->watch) != NULL && archive_settings(c) != NULL;
    struct flow *flow = is_set ? flow_track(&all->tracker, FLOW_KIND(ARCHIVE), "", "") : NULL;
    struct flow_lane whole = {.is_unattended = true};
    size_t count = 0;
    if (flow == NULL) {
        return;
    }
    const struct archive_worker *workers = archive_workers(c, &count);
    for (size_t i = 0; i < count; i++) {
        if (archive_worker_is_here(c, &workers[i]) &&
            workers[i].failing_ms >= flow->facts.failing_ms) {
            whole.is_unattended = false;
            whole.runner = workers[i].name;
            whole.error = workers[i].error;
            flow->facts.failing_ms = workers[i].failing_ms;
        }
    }
    whole.has_work = whole.is_unattended;
    bool is_outage = !archive_has_working_worker(c) || flow->facts.failing_ms > 0;
    /* A restore has its own findings. */
    if (db_archive_count(c->db, ARCHIVE_RESTORING) + db_archive_count(c->db, ARCHIVE_BEHIND) == 0) {
        const struct db_stream *const *streams = watch_streams(c->watch, &count);
        whole.oldest_ms = archive_state_lag_ms(c, &(uint64_t){0});
        for (size_t i = 0; i < count; i++) {
            if (archive_local_s(c, streams[i]) != 0) {
                whole.oldest_ms =
                    max_u64(whole.oldest_ms, add_stream_flow(all, streams[i], is_outage));
            }
        }
    }
    /* Without a confirmed safe time, a handover counts the lag of a quiet shard from its last piece.
     * A true lag grows only as time passes, so this wait does not delay its report. */
    const uint64_t late_ms = flow_archive_late_ms(archive_settings(c)->lag_ms);
    if (whole.oldest_ms + FLOW_ABSENT_MS <= late_ms) {
        all->archive_timely_ms = controller_now(c);
    }
    if (controller_now(c) >
            max_u64(all->active_since_ms, all->archive_timely_ms) + FLOW_ABSENT_MS &&
        !whole.is_unattended) {
        flow->facts.late_ms = late_ms;
    }
    flow_track_lane(&all->tracker, flow, &whole);
}
