#include "apps/analytics/live/live.h"

#include <stdio.h>
#include <stdlib.h>

#include "apps/analytics/live/internal.h"
#include "base/array.h"
#include "base/clock.h"
#include "client/admin/stream_history.h"

static void on_rows(void *context, size_t shard, size_t stream, const struct batch *rows,
                    const struct weir_mark *marks)
{
    struct live *live = context;
    if (!live->course.is_before_epoch) {
        outputs_drop_ends(live->outputs);
    }
    if (course_rewrites(&live->course, stream)) {
        outputs_rewrite(live->outputs, stream, rows, marks);
    } else {
        outputs_put(live->outputs, shard == SIZE_MAX ? NULL : live->by_number[shard], stream, rows,
                    marks);
    }
    if (live->rejections.plan) {
        rejections_note_rows(&live->rejections, rows);
    }
    if (live->options->rows) {
        live->options->rows(live->options->context, stream, rows);
    }
}

static void on_piece(void *context, uint32_t writer, struct bytes piece)
{
    struct live *live = context;
    outputs_send(live->outputs, writer, piece);
}

/* ---- records ---- */

static void mark_if_counted(const struct live *live, size_t input, uint32_t shard,
                            struct task_record *record)
{
    const struct live_tally *tally = live->options->tally;
    if (tally && shard < tally->inputs[input].count &&
        record->time_ms < tally->inputs[input].until_ms[shard]) {
        record->counted_ms = tally->inputs[input].until_ms[shard];
    }
}

static void put_from(struct live *live, const struct shard *shard, struct record_source source,
                     struct task_record *record)
{
    mark_if_counted(live, source.input, source.shard, record);
    if (live->rejections.plan) {
        rejections_begin_record(&live->rejections, record, source);
    }
    course_put(&live->course, shard->number, source.input, record);
    rejections_end_record(&live->rejections);
}

static void put_record(struct live *live, const struct shard *shard,
                       const struct record_parts *parts)
{
    const struct weir_read_record *record = &shard->queue[0].records->records[shard->at];
    struct task_record out = shard_record(shard, record);
    out.range = shard->range;
    out.parts = parts;
    if (live->spellings.inputs[shard->input].bytes_left > 0) {
        misspelt_look(&live->spellings.inputs[shard->input], out.data);
    }
    scanned_attach(shard->queue[0].scanned, shard->at, &out);
    if (live->options->plan->needs_sequence_numbers) {
        char number[WEIR_SEQUENCE_NUMBER_BYTES];
        weir_sequence_number(&record->position, number);
        out.sequence_number = arena_copy(&live->texts, bytes_of_string(number));
    }
    if (live->sender && live->options->keep && atomic_load(live->options->has_stores)) {
        out.position = (struct record_position){
            true, record->sub_sequence, (uint32_t)record->data_size, record->position.offset};
    }
    put_from(live, shard,
             (struct record_source){shard->input, shard->shard, shard->queue[0].records, shard->at},
             &out);
}

static bool next_record(struct live *live, struct shard *shard)
{
    if (live->stage == STAGE_COMPUTE) {
        struct task_record record = shard->lane.record;
        put_from(live, shard, (struct record_source){shard->lane.input, shard->lane.shard, NULL, 0},
                 &record);
        return shard_advance_lane(shard);
    }
    struct record_parts room;
    const struct record_parts *parts;
    if (!parts_of_record(live, shard->input, &shard->queue[0].records->records[shard->at],
                         weir_records_details(shard->queue[0].records, shard->at), &room, &parts)) {
        return live->schemas.is_waiting;
    }
    put_record(live, shard, parts);
    if (++shard->at == shard->queue[0].records->count) {
        if (!ARRAY_ROOM(live->done, live->done_count, live->done_capacity)) {
            return live_fail(live, WEIR_NO_MEMORY, "out of memory");
        }
        live->done[live->done_count++] = shard->queue[0];
        shard->queue[0] = shard->queue[1];
        shard->queued--;
        shard->at = 0;
    }
    return shard_update(shard);
}

static bool position_is_due(const struct live *live)
{
    return live->options->position && !course_is_rebuilding(&live->course) &&
           clock_steady_ms() >= live->position_due_ms;
}

/* Empty blocks let the rows of other readers pass. While there are none, few are needed. */
static bool is_resting(struct live *live)
{
    uint64_t activity = live->course.peer_records + sender_counts(live->sender).records;
    if (activity != live->activity || live->rests_from_ms == 0) {
        live->activity = activity;
        live->rests_from_ms = clock_steady_ms() + REST_AFTER_MS;
    }
    return clock_steady_ms() >= live->rests_from_ms;
}

static bool send_blocks(struct live *live, bool is_urgent)
{
    if (!live->sender ||
        (!is_urgent && (clock_steady_ms() < live->block_due_ms || is_resting(live)) &&
         sender_buffered(live->sender) < EXCHANGE_PIECE_BYTES)) {
        return true;
    }
    live->block_due_ms = clock_steady_ms() + BLOCK_MS;
    return sender_flush(live->sender, live->course.last) ||
           live_fail(live, WEIR_NO_MEMORY, "out of memory");
}

static bool is_whole(const struct live *live)
{
    return layout_tasks(&live->options->part.layout) <= 1;
}

static bool task_is_good(struct live *live)
{
    if (live->options->tally && live->options->tally->moments.failed) {
        return live_fail(live, WEIR_NO_MEMORY, "out of memory");
    }
    const char *failure = task_failure(live->course.task);
    return !failure || live_fail(live, WEIR_INVALID, failure);
}

/* Before it takes records by shard. Divided tasks wait until the schedule has joined them, which workers
 * of an earlier release would not ask for. */
static bool follow_growth(struct live *live)
{
    const struct live_options *options = live->options;
    if (!options->by_shard || live->course.shard_order != SHARDS_APART ||
        clock_steady_ms() < live->growth_due_ms || course_next(&live->course, false) == SIZE_MAX) {
        return true;
    }
    bool has_topic = false, has_grown = false;
    for (size_t i = 0; i < options->plan->input_count; i++) {
        char name[WEIR_STREAM_NAME_BYTES];
        struct weir_stream_settings *input = NULL;
        (void)snprintf(name, sizeof(name), "%.*s", NAME_ARGUMENTS(options->plan->inputs[i].source));
        if (weir_stream_settings_cached(options->client, name, options->timeout_ms, &input,
                                        &(struct weir_error){0}) == WEIR_OK) {
            has_topic |= weir_stream_settings_kafka(input) != WEIR_KAFKA_OFF;
            has_grown |= admin_settings_has_grown(input) &&
                         (is_whole(live) || admin_settings_has_version_9(input));
        }
        weir_stream_settings_free(input);
    }
    live->growth_due_ms = clock_steady_ms() + (has_topic ? TOPIC_LOOK_MS : STREAM_LOOK_MS);
    if (!has_grown) {
        return true;
    }
    live->course.shard_order = is_whole(live) ? SHARDS_BY_ARRIVAL : SHARDS_HELD;
    outputs_order_keys(live->outputs);
    return outputs_flush(live->outputs, &live->error);
}

static bool keep_rejected(struct live *live)
{
    struct rejections *all = &live->rejections;
    if (all->arena.failed) {
        return live_fail(live, WEIR_NO_MEMORY, "out of memory");
    }
    for (size_t i = 0; i < live->options->plan->input_count; i++) {
        if (all->inputs[i].count > 0 &&
            !live->options->keep(live->options->context, i, all->inputs[i].records,
                                 all->inputs[i].count, &all->arena, &live->error)) {
            return false;
        }
    }
    rejections_clear(all);
    return true;
}

/* A query with an end has no positions, so its round may end anywhere. */
static bool query_pauses(const struct live *live, bool may_pause)
{
    return live->options->until_now && (may_pause || live->options->plan->flow.is_complete);
}

/* Whatever is next in time, as far as all shards have something to say. A position lies between two
 * milliseconds, and a busy stream's round ends there only on purpose. */
static bool take_round(struct live *live)
{
    size_t next;
    int least = position_is_due(live) && live->course.is_in_order ? 0 : ROUND_RECORDS;
    uint64_t until_ms = clock_steady_ms() + ROUND_MS;
    parts_begin_round(live);
    misspelt_begin_round(&live->spellings);
    for (int i = 0; !live->schemas.is_waiting && !query_pauses(live, i >= least) &&
                    (next = course_next(&live->course, i >= least)) != SIZE_MAX;
         i++) {
        if (!next_record(live, live->by_number[next])) {
            return false;
        }
        least = (i + 1) % BATCH_ROWS == 0 && clock_steady_ms() >= until_ms ? 0 : least;
    }
    if (!is_whole(live) && merge_first(&live->course.merge) == SIZE_MAX) {
        shards_pass_time(live);
    }
    course_settle(&live->course);
    rejections_end_round(&live->rejections);
    for (struct shard *s = live->shards; s && live->stage == STAGE_COMPUTE; s = s->next) {
        lane_settle(&s->lane);
    }
    for (size_t i = 0; i < live->done_count; i++) {
        shard_read_free(live->done[i]);
    }
    live->done_count = 0;
    arena_release(&live->texts);
    return task_is_good(live) && send_blocks(live, false) &&
           outputs_are_good(live->outputs, &live->error) &&
           (!rejections_are_many(&live->rejections) || keep_rejected(live));
}

static struct live_counts counts_of(const struct live *live)
{
    const struct task_counts counts =
        live->sender ? sender_counts(live->sender) : task_counts(live->course.task);
    struct live_counts all = {.records = counts.records,
                              .errors = counts.errors,
                              .input_gaps = live->input_gaps,
                              .spilled_bytes = counts.spilled_bytes,
                              .put = outputs_count(live->outputs),
                              .time_ms = live->course.last,
                              .is_short = live->course.is_short,
                              .shifted_outputs = live->course.shifted_outputs,
                              .has_gap = live->has_gap};
    if (live->schemas.is_waiting) {
        memcpy(all.waiting, live->schemas.trouble, sizeof(all.waiting));
    }
    memcpy(all.unmatched, live->schemas.unmatched, sizeof(all.unmatched));
    misspelt_report(live, all.unmatched);
    return all;
}

/* What was put or rejected must be stored before the position is. */
static bool tell_position(struct live *live, bool is_end)
{
    const struct live_options *options = live->options;
    int64_t position;
    *options->counts = counts_of(live);
    if (!options->position || !course_position(&live->course, &position) ||
        (!is_end && !position_is_due(live))) {
        return true;
    }
    live->position_due_ms = clock_steady_ms() + POSITION_MS;
    if (!send_blocks(live, true) || !outputs_flush(live->outputs, &live->error) ||
        !keep_rejected(live)) {
        return false;
    }
    for (const struct shard *shard = live->shards; shard; shard = shard->next) {
        if (shard->has_ended && shard->queued == 0) {
            outputs_forget(live->outputs, shard);
        }
    }
    int64_t end_ms = options->tally ? options->tally->moments.end_ms : 0;
    bool must_reread = end_ms != 0 && position >= end_ms;
    position = must_reread ? end_ms : position;
    options->counts->from_ms = course_from(&live->course, position);
    return options->position(options->context, position) && !must_reread;
}

static bool step(struct live *live)
{
    bool has_more = course_next(&live->course, false) != SIZE_MAX;
    shards_pace(live);
    uint32_t wait_ms = course_is_at_limit(&live->course)                   ? live->idle_ms / 10
                       : live->is_at_rest && live->idle_ms < REST_ROUND_MS ? REST_ROUND_MS
                                                                           : live->idle_ms;
    if (live->schemas.is_waiting) {
        clock_sleep_ms(live->schemas.trouble[0] != '\0' ? IDLE_PAUSE_MS : SCHEMA_PAUSE_MS);
    }
    return shards_take(live, has_more ? 0 : wait_ms) && follow_growth(live) && take_round(live);
}

/* What goes on may be another text, whose windows have other rows. */
static bool halt(struct live *live)
{
    uint64_t until_ms = clock_steady_ms() + HALT_MS + live->idle_ms;
    course_halt(&live->course);
    while (live->options->position && !live->sender && !course_has_halted(&live->course) &&
           clock_steady_ms() < until_ms) {
        if (!step(live)) {
            return false;
        }
    }
    return true;
}

static bool run(struct live *live)
{
    const struct live_options *options = live->options;
    for (size_t i = 0; !live->sender && i < options->plan->table_count; i++) {
        task_put_table(live->course.task, i, options->tables[i]);
    }
    if (options->keep && !live->sender) {
        live->rejections.plan = options->plan;
        task_watch_rejections(live->course.task, rejections_add, &live->rejections);
    }
    outputs_stored_marks(live->outputs, live->course.stored_marks);
    if (options->on_start && !options->on_start(options->context, &live->course)) {
        return true;
    }
    if (options->drain) {
        course_drain(&live->course, options->drain);
        return task_is_good(live) && outputs_flush(live->outputs, &live->error) &&
               keep_rejected(live);
    }
    live->scanners = options->until_now ? scanners_open(options->plan, live->course.task) : NULL;
    misspelt_open(live);
    if (!parts_open(live) || !shards_begin(live)) {
        return false;
    }
    for (;;) {
        if (!step(live)) {
            return false;
        }
        if (live->course.is_short) {
            return true;
        }
        if (!tell_position(live, false)) {
            return live->error.status == WEIR_OK;
        }
        bool is_read = is_whole(live) && merge_first(&live->course.merge) == SIZE_MAX;
        if (is_read && options->keeps_windows_open) {
            course_idle(&live->course,
                        options->until_ms < live->begun_ms ? options->until_ms : live->begun_ms);
            course_settle(&live->course);
        } else if (is_read) {
            course_pass_start(&live->course, INT64_MAX);
            task_finish(live->course.task);
        }
        if (is_read && !task_is_good(live)) {
            return false;
        }
        if (options->is_over(options->context) || is_read) {
            return (is_read || halt(live)) && outputs_flush(live->outputs, &live->error) &&
                   (is_read || tell_position(live, true));
        }
    }
}

static bool init_course(struct live *live)
{
    const struct live_options *options = live->options;
    const struct sender_options sender = {.plan = options->plan,
                                          .writers = options->part.layout.writers,
                                          .keys = options->part.layout.keys,
                                          .from_ms = options->resume_ms,
                                          .piece_bytes = EXCHANGE_PIECE_BYTES,
                                          .on_piece = on_piece,
                                          .sends_counts = options->tally != NULL,
                                          .context = live};
    live->sender = live->stage == STAGE_READ ? sender_new(&sender) : NULL;
    const struct course_options course = {.plan = options->plan,
                                          .limits = options->limits,
                                          .by_shard = options->by_shard,
                                          .sender = live->sender,
                                          .resume_ms = options->resume_ms,
                                          .from_ms = options->from_ms,
                                          .floor_ms = shards_floor(options),
                                          .epoch_ms = options->part.epoch_ms,
                                          .start = options->start,
                                          .attempts = options->attempts,
                                          .rewrite = options->rewrite,
                                          .rows = on_rows,
                                          .context = live};
    return course_init(&live->course, &course) && (live->sender || live->stage != STAGE_READ);
}

enum weir_status live_run(const struct live_options *options, struct weir_error *error)
{
    struct live live = {.options = options,
                        .last_news_ms = clock_steady_ms(),
                        .stage = layout_stage(&options->part.layout, options->part.task),
                        .idle_ms =
                            options->idle_ms > IDLE_PAUSE_MS ? options->idle_ms : IDLE_PAUSE_MS};
    list_init(&live.arrived);
    (void)pthread_mutex_init(&live.lock, NULL);
    (void)pthread_cond_init(&live.news, NULL);
    *error = (struct weir_error){.status = WEIR_OK};
    bool has_course = init_course(&live);
    live.outputs = has_course ? outputs_open(options, error) : NULL;
    if (!has_course) {
        error->status = WEIR_NO_MEMORY;
    } else if (live.outputs && !run(&live)) {
        *error = live.error;
    }
    shards_close(&live);
    parts_close(&live);
    if (has_course) {
        *options->counts = counts_of(&live);
    }
    outputs_close(live.outputs);
    for (size_t i = 0; i < live.done_count; i++) {
        shard_read_free(live.done[i]);
    }
    free(live.done);
    scanners_close(live.scanners);
    rejections_release(&live.rejections);
    arena_release(&live.texts);
    arena_release(&live.spellings.arena);
    course_release(&live.course);
    sender_free(live.sender);
    (void)pthread_cond_destroy(&live.news);
    (void)pthread_mutex_destroy(&live.lock);
    return error->status;
}
