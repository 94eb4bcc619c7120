/* One look at a shard: it finds the facts, and does what plan.h says. All that must outlive a leader is
 * in the shard's log. */
#include "broker/stream/api/compactor_look.h"

#include "base/minmax.h"
#include "base/random.h"
#include "base/shard_names.h"
#include "base/trace.h"
#include "broker/stream/api/partition_read.h"
#include "broker/stream/compaction/plan.h"
#include "broker/stream/shard/archive.h"
#include "lib/kafka_topic/consumer.h"
#include "proto/schema/archive_rules.h"

enum {
    DIRECTORY_LOADS_MAX = 64, /* at a time */
    FAILED_PAUSE_MS = 5000,
    LATER_LINKS_MS = 5000, /* a closed link looks at the later ones so often, at most */
};

/* What one look has found. */
struct look {
    struct watched *w;
    struct shard *shard;
    const struct route_stream *stream;
    const struct route_shard *row;
    struct partition partition; /* if facts.settings.is_on */
    struct compaction_facts facts;
};

static uint64_t loop_ms(const struct watched *w)
{
    return net_now_ms(w->compactor->api->options.loop);
}

static void set_state(const struct look *l, Weir__ShardCompaction__State state)
{
    Weir__ShardCompaction *report = &l->w->report;
    const bool is_failing = l->w->failure.status != STATUS_OK && state == STATE(RUNNING);
    state = is_failing ? STATE(BLOCKED) : state;
    report->state_ms = report->state == state ? report->state_ms : l->facts.now_ms;
    report->state = state;
}

static void block(const struct look *l, const char *reason)
{
    (void)error_set(&l->w->failure, STATUS_STALE, "%s", reason);
    set_state(l, STATE(BLOCKED));
}

/* ---- jobs ---- */

void compactor_give_turns(struct compactor *c)
{
    while (c->running == NULL && !list_empty(&c->waiting)) {
        watched_look(CONTAINER_OF(list_pop(&c->waiting), struct watched, turn));
    }
}

static void note_result(struct watched *w, const struct job_view *job)
{
    const struct pass_plan *plan = job->plan;
    w->failure = job->error;
    w->later_seen = job->later_seen;
    if (plan->is_dry && plan->erasure != 0) {
        *(job->counts.removed > 0 ? &w->erasure_found : &w->erasure_absent) = plan->erasure;
    } else if (plan->is_dry) {
        const struct route_stream *stream =
            route_stream(w->compactor->api->options.route, (uint32_t)(w->node.key >> 32));
        const struct kafka_compaction settings = kafka_compaction_of(route_topic(stream));
        w->has_gain = compaction_has_gain(&settings, job->counts.kept, job->counts.removed);
    } else {
        w->has_gain = w->has_failed = false;
        trace(TRACE_DEBUG, "compaction",
              "shard %s: below offset %llu, %llu records stay and %llu go", SHARD_NAME(w->node.key),
              (unsigned long long)plan->cut, (unsigned long long)job->counts.kept,
              (unsigned long long)job->counts.removed);
    }
}

/* Frees a job that has ended, and the turn of one that has nothing more to copy. */
static void tidy_job(struct watched *w)
{
    struct compactor *c = w->compactor;
    const struct job_view job = w->job != NULL ? job_view(w->job) : (struct job_view){0};
    if (job.state == JOB_RUNNING) {
        return;
    }
    if (c->running == w) { /* C7: a reader may have begun meanwhile */
        const uint64_t took_ms = loop_ms(w) - w->began_ms;
        c->running = NULL;
        w->not_before_ms = loop_ms(w) + took_ms;
        w->later_due_ms = loop_ms(w) + max_u64(LATER_LINKS_MS, 10 * took_ms);
        w->readers_end = 0;
        w->has_asked = false;
    }
    if (job.state != JOB_ENDED) {
        return;
    }
    if (job.error.status == STATUS_OK) {
        note_result(w, &job);
    } else if (job.error.status != STATUS_CANCELLED) {
        trace(w->failure.status == STATUS_OK ? TRACE_WARNING : TRACE_DEBUG, "compaction",
              "shard %s: %s", SHARD_NAME(w->node.key), job.error.text);
        w->failure = job.error;
        w->not_before_ms += FAILED_PAUSE_MS;
        w->has_failed = true;
    }
    job_free(w->job);
    w->job = NULL;
    struct shard *shard = shards_find(c->api->options.shards, w->node.key);
    if (shard != NULL) {
        shard->is_compacting = false;
    }
}

static void on_job_changed(void *owner)
{
    struct watched *w = owner;
    tidy_job(w);
    compactor_give_turns(w->compactor);
    watched_look(w);
}

void watched_stop_job(struct watched *w)
{
    list_remove(&w->turn);
    if (w->job != NULL) {
        job_cancel(w->job);
        tidy_job(w);
    }
}

/* Why no pass may begin, or NULL. A pass leaves out what has expired or seems to be gone. */
static const char *find_obstacle(const struct look *l)
{
    const struct compactor_options *options = &l->w->compactor->options;
    const Weir__ClusterSettings *cluster = route_settings(options->api->options.route);
    const struct shard_retention retention = shard_retention(l->shard);
    if (retention.is_unknown || cluster->escrow_above != 0) {
        return "the stream's metadata are not complete after a restore";
    }
    if (retention.local_s != 0 && l->shard->log_start > 0 && !shard_archive_is_told(l->shard)) {
        return "no archivist has told where the shard's archive begins";
    }
    if (archive_kept_hours(cluster->archive, l->stream->attributes, retention.hours,
                           l->facts.now_ms) != retention.hours) {
        return "its retention was shortened, and that can still be undone";
    }
    return options->is_clock_confirmed(options->context, l->shard)
               ? NULL
               : "no other broker confirms the time";
}

static void start_job(const struct look *l, uint64_t erasure, bool is_dry)
{
    struct watched *w = l->w;
    struct compactor *c = w->compactor;
    const struct compaction_facts *facts = &l->facts;
    const char *obstacle = find_obstacle(l);
    if (obstacle != NULL) {
        block(l, obstacle);
        return;
    }
    w->failure.status = w->failure.status == STATUS_STALE ? STATUS_OK : w->failure.status;
    if (loop_ms(w) < w->not_before_ms || c->running != NULL) {
        if (c->running != NULL && list_empty(&w->turn)) {
            list_push(&c->waiting, &w->turn);
        }
        return;
    }
    const uint64_t end = l->shard->sealed ? l->shard->seal_end - 1 : l->shard->commit;
    struct job_order order = {
        .options = &c->options,
        .shard = l->shard->id,
        .plan = {.old = facts->base,
                 .summary = facts->summary,
                 .cut = is_dry ? max_u64(end, facts->base.cut) : facts->base.next_cut,
                 .cut_ms = (max_u64(facts->base.next_cut_s, 1) - 1) * 1000,
                 .range = l->row->range,
                 .is_dry = is_dry,
                 .compacts = erasure == 0,
                 .topic_epoch = l->partition.topic_epoch,
                 .ordinal_end = l->partition.committed.ordinal_end,
                 .dirty_records = facts->dirty_records,
                 .map_bytes = PASS_MAP_BYTES,
                 .has_later_links = erasure == 0 && facts->is_closed,
                 .keeps_tombstones = facts->keeps_tombstones,
                 .drops_aged = compaction_drops_aged(facts),
                 .erasure = erasure},
        .tries_first = w->has_failed && !is_dry,
        .later_seen = w->later_seen,
        .on_change = on_job_changed,
        .owner = w};
    random_fill(order.plan.secrets, sizeof(order.plan.secrets));
    list_remove(&w->turn);
    w->job = job_start(&order);
    w->began_ms = loop_ms(w);
    c->running = w->job != NULL ? w : NULL;
    l->shard->is_compacting = w->job != NULL && !is_dry;
}

/* Starts the pass that the newest BASE has begun, or makes its result readable. */
static void run_job(const struct look *l, uint64_t erasure)
{
    set_state(l, STATE(RUNNING));
    if (l->w->job == NULL) {
        start_job(l, erasure, false);
    } else if (job_view(l->w->job).state == JOB_COPIED) {
        job_publish(l->w->job);
    }
}

/* False: not now. */
static bool begin_pass(const struct look *l)
{
    struct batch_base base = l->facts.base;
    const uint64_t newest_ms = l->shard->sealed && l->row->closed_ms != 0
                                   ? l->row->closed_ms
                                   : max_u64(l->facts.now_ms, shard_newest_ms(l->shard));
    base.next_cut = shard_next_cut(l->shard);
    base.next_cut_s = (uint32_t)(newest_ms / 1000 + 1);
    set_state(l, STATE(RUNNING));
    return shard_put_base(l->shard, base, NULL) == STATUS_OK;
}

/* ---- the facts ---- */

static void on_directory_loaded(struct base_seek *seek, const struct error *error, const char *hint)
{
    (void)hint;
    struct watched *w = CONTAINER_OF(seek, struct watched, load);
    w->is_loading = false;
    w->compactor->loads--;
    w->failure = error != NULL ? *error : (struct error){0};
}

/* False: it is not at hand. */
static bool find_summary(struct look *l)
{
    struct watched *w = l->w;
    struct compaction_facts *facts = &l->facts;
    struct base_directory directory = {.summary.clean_ms = l->stream->created_ms};
    if (facts->base.cut != 0 && !base_kept_directory(l->shard, &facts->base, &directory) &&
        !w->is_loading && w->compactor->loads < DIRECTORY_LOADS_MAX) {
        w->is_loading = true;
        w->compactor->loads++;
        w->load = (struct base_seek){.done = on_directory_loaded};
        base_seek_start(w->compactor->api, l->shard->id, &w->load);
    }
    if (facts->base.cut != 0 && !base_kept_directory(l->shard, &facts->base, &directory)) {
        return false;
    }
    facts->summary = directory.summary;
    l->shard->base_end_cut = facts->base.cut;
    l->shard->base_end = directory.count > 0
                             ? base_directory_at(&directory, directory.count - 1).end
                             : facts->base.first;
    /* Until it had the BASE, a replica may have served the values that these tombstones replace. */
    if (facts->summary.aging_end == facts->base.cut) {
        facts->summary.aging_ms = max_u64(facts->summary.aging_ms, w->unsettled_ms);
    }
    return true;
}

static void find_dirty(struct look *l)
{
    struct api *api = l->w->compactor->api;
    struct compaction_facts *facts = &l->facts;
    const Weir__KafkaTopic *topic = route_topic(l->stream);
    struct partition *p = &l->partition;
    if (topic == NULL || !topic->compacts ||
        partition_open(api, l->shard->id, PARTITION_ANY_EPOCH, p) != STATUS_OK) {
        return;
    }
    const struct partition_bounds bounds = partition_bounds(api, p);
    const uint64_t from = shard_above_base(l->shard);
    facts->settings = kafka_compaction_of(topic);
    facts->keeps_tombstones = topic->n_closed > 0 || l->row->parent_count > 0;
    facts->is_closed = !kafka_link_is_last(&p->link) && l->shard->sealed;
    facts->has_gain = l->w->has_gain;
    facts->dirty_records =
        kafka_records_between(max_u64(bounds.first, facts->summary.clean_ordinal), bounds.next);
    if (facts->dirty_records > 0 && from < l->shard->commit) {
        facts->log_bytes = shard_log_bytes_between(l->shard->log, from, l->shard->commit, NULL);
    }
}

/* Lets go of what the base replaces. */
static void trim_replaced(struct look *l)
{
    struct shard *shard = l->shard;
    struct compaction_facts *facts = &l->facts;
    const uint64_t cut = facts->base.cut;
    const bool is_archived = shard_retention(shard).local_s != 0;
    const uint64_t limit = is_archived ? min_u64(cut, shard_archive_limit(shard)) : cut;
    facts->first = shard_first(shard);
    facts->log_start = shard->log_start;
    facts->is_replicated = shard_voters_have(shard, shard_newest_base(shard).end);
    facts->segment_below_cut = shard_log_retention(shard->log, UINT64_MAX, cut);
    facts->segment_below_archived = shard_log_retention(shard->log, UINT64_MAX, limit);
    if (cut == 0 || shard_retention(shard).is_unknown) {
        return;
    }
    if (!facts->is_replicated && facts->base.next_cut == 0) {
        l->w->unsettled_ms = facts->now_ms;
    }
    shard_repeat_seal(shard);
    if (compaction_log_start(facts) > shard->log_start) {
        status_ignore(shard_retain(shard, compaction_log_start(facts)),
                      "the next look tries again");
    }
    /* C3: the archive follows once it has the BASE (A51). */
    if (is_archived && facts->is_replicated) {
        shard_archive_raise_floor(shard, cut);
    }
}

/* Whether the newest BASE must be appended again, so that the archived segment that has it can go. */
static bool must_repeat_base(const struct shard *shard)
{
    const struct shard_retention retention = shard_retention(shard);
    const uint64_t offset = shard_base_keep_limit(shard);
    struct log_segment segment;
    return offset != UINT64_MAX && (offset < shard->log_start ||
                                    (retention.local_s != 0 && !retention.is_implied &&
                                     shard_log_segment_near(shard->log, offset, &segment) &&
                                     segment.base <= shard->log_start && segment.end < shard->end));
}

/* ---- one look ---- */

static void note_erased(const struct look *l)
{
    struct watched *w = l->w;
    const struct compaction_facts *facts = &l->facts;
    if (facts->is_replicated && facts->summary.erasure > w->erasure_done) {
        w->erasure_done = facts->summary.erasure;
        w->erased = (struct compactor_erased){.is_done = true,
                                              .below = facts->base.cut,
                                              .end = shard_newest_base(l->shard).end,
                                              .records = facts->summary.erased_records};
    }
    if (w->erasure_absent > w->erasure_done) {
        w->erasure_done = w->erasure_absent;
        w->erased = (struct compactor_erased){.is_done = true};
    }
}

/* A shard that never had a base gets one only if it has a record to erase. */
static void look_after_erasure(const struct look *l)
{
    struct watched *w = l->w;
    if (w->job != NULL && job_view(w->job).plan->erasure != w->erasure) {
        watched_stop_job(w);
    }
    set_state(l, STATE(RUNNING));
    if (w->job != NULL || (w->erasure_marked == w->erasure && l->facts.base.next_cut != 0)) {
        run_job(l, w->erasure);
    } else if (shard_newest_base(l->shard).end == 0 && w->erasure_found != w->erasure) {
        start_job(l, w->erasure, true);
    } else if (begin_pass(l)) {
        w->erasure_marked = w->erasure;
    }
}

static void ask_for_readers(const struct look *l)
{
    Weir__ShardCompaction *report = &l->w->report;
    const struct shard *shard = l->shard;
    const uint64_t cut = l->facts.base.next_cut;
    const struct log_records below = shard_log_records(shard->log, cut, shard->seal_end);
    const uint64_t end =
        min_u64(below.count > 0 ? below.end : shard_log_dropped_end(shard->log), cut);
    report->records_end = report->cut == cut ? min_u64(report->records_end, end) : end;
    report->cut = cut;
    set_state(l, STATE(AWAITS_READERS));
}

static void look_after_compaction(struct look *l)
{
    struct watched *w = l->w;
    const struct job_view job = w->job != NULL ? job_view(w->job) : (struct job_view){0};
    l->facts.readers_end = job.state == JOB_PUBLISHING ? UINT64_MAX : w->readers_end;
    const enum compaction_step step = compaction_next_step(&l->facts);
    const bool is_wanted = step == COMPACTION_RUN || step == COMPACTION_AWAIT_READERS;
    if (w->job != NULL && (job.plan->erasure != 0 || job.plan->is_dry == is_wanted)) {
        watched_stop_job(w);
    }
    switch (step) {
    case COMPACTION_IDLE:
        set_state(l, l->facts.is_closed && w->failure.status != STATUS_OK ? STATE(BLOCKED)
                                                                          : STATE(IDLE));
        if (l->facts.is_closed && w->job == NULL && loop_ms(w) >= w->later_due_ms) {
            start_job(l, 0, true);
        }
        break;
    case COMPACTION_AWAIT_REPLICAS:
        set_state(l, STATE(AWAITS_REPLICAS));
        break;
    case COMPACTION_AWAIT_ARCHIVE:
        set_state(l, STATE(AWAITS_ARCHIVE));
        break;
    case COMPACTION_BEGIN:
        if (loop_ms(w) >= w->not_before_ms) {
            (void)begin_pass(l);
        }
        break;
    case COMPACTION_AWAIT_AGE:
        set_state(l, STATE(AWAITS_AGE));
        break;
    case COMPACTION_AWAIT_READERS:
        ask_for_readers(l);
        break;
    case COMPACTION_RUN:
        if (w->job == NULL || !job_view(w->job).plan->is_dry) {
            run_job(l, 0);
        }
        break;
    }
}

struct shard *watched_shard(struct watched *w)
{
    const struct compactor_options *options = &w->compactor->options;
    struct api *api = options->api;
    struct shard *shard = api->closing ? NULL : shards_find(api->options.shards, w->node.key);
    const struct route_stream *stream =
        route_stream(api->options.route, (uint32_t)(w->node.key >> 32));
    if (shard == NULL || !shard->open || shard->epoch != w->epoch || stream == NULL ||
        route_shard(api->options.route, shard->id) == NULL) {
        return NULL;
    }
    const Weir__KafkaTopic *topic = route_topic(stream);
    struct pass_filter filter;
    w->erasure =
        options->erasure != NULL ? options->erasure(options->context, shard->id, &filter) : 0;
    return w->erasure != 0 || (topic != NULL && topic->compacts) ||
                   shard_base_keep_limit(shard) != UINT64_MAX
               ? shard
               : NULL;
}

void watched_look(struct watched *w)
{
    const struct route *route = w->compactor->api->options.route;
    struct look l = {.w = w, .shard = watched_shard(w)};
    tidy_job(w);
    if (l.shard == NULL || shard_site_refusal(l.shard) != NULL) {
        watched_stop_job(w);
        w->report.state = STATE(IDLE);
        return;
    }
    l.stream = route_stream(route, (uint32_t)(l.shard->id >> 32));
    l.row = route_shard(route, l.shard->id);
    l.facts.now_ms = shard_cluster_ms(l.shard);
    l.facts.base = shard_base(l.shard);
    if (!l.shard->producers_built || l.facts.now_ms == 0 || !shard_base_is_committed(l.shard)) {
        return;
    }
    trim_replaced(&l);
    if (must_repeat_base(l.shard) && shard_put_base(l.shard, l.facts.base, NULL) == STATUS_OK) {
        return;
    }
    if (!find_summary(&l)) {
        set_state(&l, STATE(RUNNING));
        return;
    }
    find_dirty(&l);
    note_erased(&l);
    const uint64_t clean_end = l.facts.summary.clean_end;
    if (shard_voters_have(l.shard, clean_end) &&
        (shard_retention(l.shard).local_s == 0 || shard_archive_limit(l.shard) >= clean_end)) {
        l.shard->compacted_ordinal = l.facts.summary.clean_ordinal; /* C2 */
    }
    w->report.overdue_ms = compaction_overdue_ms(&l.facts);
    if (w->erasure > max_u64(l.facts.summary.erasure, w->erasure_absent)) {
        look_after_erasure(&l);
    } else {
        look_after_compaction(&l);
    }
}
