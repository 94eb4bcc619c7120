#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <weir/control.h>
#include <weir/details.h>

#include "apps/analytics/live/internal.h"
#include "apps/analytics/live/owners.h"
#include "apps/analytics/live/sized.h"
#include "base/array.h"
#include "base/clock.h"
#include "client/reader/confirm.h"
#include "client/reader/misrouted.h"

/* ---- the client's thread ---- */

void shard_arrive(struct shard *shard)
{
    struct live *live = shard->live;
    (void)pthread_mutex_lock(&live->lock);
    list_push(&live->arrived, &shard->node);
    (void)pthread_cond_signal(&live->news);
    (void)pthread_mutex_unlock(&live->lock);
}

static void on_opened(struct weir_reader *reader, const struct weir_error *error, void *context)
{
    struct shard *shard = context;
    shard->opened = reader;
    shard->error = *error;
    shard_arrive(shard);
}

static void on_records(struct weir_records *records, const struct weir_error *error, void *context)
{
    struct shard *shard = context;
    shard->records = records;
    shard->error = *error;
    if (!scanners_take(shard->live->scanners, shard)) {
        shard_arrive(shard);
    }
}

/* ---- asking ---- */

/* The counts of records beyond the position take memory. */
static bool is_too_far_ahead(const struct shard *shard)
{
    const struct live *live = shard->live;
    return live->options->tally && moments_are_full(&live->options->tally->moments) &&
           live->course.merge.items[shard->number].time > course_available(&live->course);
}

static bool ask(struct shard *shard)
{
    struct live *live = shard->live;
    if (shard->is_asked || shard->has_ended || shard->queued == QUEUE_MAX || !shard->reader) {
        return true;
    }
    if (is_too_far_ahead(shard)) {
        shard->is_held = true;
        return true;
    }
    enum weir_status status = weir_reader_get_async(shard->reader, READ_WAIT_MS, on_records, shard);
    if (status != WEIR_OK) {
        return live_fail(live, status, weir_status_text(status));
    }
    shard->is_asked = true;
    live->pending++;
    return true;
}

/* `parents_ms`: as for course_wait_for_parents(); 0: no other task has a parent of it. */
static bool begin(struct live *live, size_t input, uint32_t number, int64_t parents_ms,
                  const struct weir_reader_options *from)
{
    for (const struct shard *s = live->shards; s; s = s->next) {
        if (s->input == input && s->shard == number) {
            return true;
        }
    }
    struct shard *shard = calloc(1, sizeof(*shard));
    if (!shard || !ARRAY_ROOM(live->by_number, live->by_number_count, live->by_number_capacity)) {
        free(shard);
        return live_fail(live, WEIR_NO_MEMORY, "out of memory");
    }
    *shard = (struct shard){.next = live->shards,
                            .live = live,
                            .input = input,
                            .shard = number,
                            .time = INT64_MIN,
                            .is_asked = true};
    live->shards = shard;
    weir_shard_id(number, shard->id);
    shard->number = course_add(&live->course, (uint64_t)input << 32 | number);
    if (shard->number == SIZE_MAX) {
        return live_fail(live, WEIR_NO_MEMORY, "out of memory");
    }
    live->by_number[live->by_number_count++] = shard;
    course_wait_for_parents(&live->course, shard->number, parents_ms);
    struct bytes source = live->options->plan->inputs[input].source;
    if (live->stage == STAGE_COMPUTE) {
        source = bytes_of_string(live->options->part.exchange);
        shard->lane =
            (struct lane){.plan = live->options->plan, .time_ms = course_start(&live->course)};
        shard->lane.moments = live->options->tally ? &live->options->tally->moments : NULL;
        shard->lane.on_unreadable = live->rejections.plan ? rejections_add_unreadable : NULL;
        shard->lane.context = &live->rejections;
    }
    char stream[WEIR_STREAM_NAME_BYTES];
    (void)snprintf(stream, sizeof(stream), "%.*s", (int)source.size, (const char *)source.data);
    bool needs_parts =
        live->stage != STAGE_COMPUTE &&
        (live->rejections.plan || plan_input_needs_parts(live->options->plan, input));
    enum weir_status status = (needs_parts ? weir_reader_open_detailed_async
                                           : weir_reader_open_async)(
        live->options->client, stream, number, from, live->options->timeout_ms, on_opened, shard);
    if (status != WEIR_OK) {
        shard->is_asked = false;
        return live_fail(live, status, weir_status_text(status));
    }
    live->pending++;
    return true;
}

static bool describe_input(struct live *live, size_t input, struct weir_stream **out)
{
    return call_describe(live->options->client, live->options->plan->inputs[input].source, false,
                         live->options->timeout_ms, out, &live->error) == WEIR_OK;
}

/* Once a shard is open. One description serves all that have begun. */
static bool find_range(struct shard *shard)
{
    struct live *live = shard->live;
    struct weir_stream *stream = NULL;
    if (shard->range.end > 0 || live->stage == STAGE_COMPUTE ||
        !task_needs_ranges(live->course.task)) {
        return true;
    }
    if (!describe_input(live, shard->input, &stream)) {
        return false;
    }
    for (struct shard *s = live->shards; s; s = s->next) {
        if (s->input == shard->input && s->shard < stream->shard_count) {
            const struct weir_shard *own = &stream->shards[s->shard];
            (void)shard_range_parse(own->hash_first, own->hash_last, &s->range);
        }
    }
    weir_stream_free(stream);
    return shard->range.end > 0 ||
           live_fail(live, WEIR_UNAVAILABLE, "a new shard of an input is not described yet");
}

/* ---- the first shards ---- */

static enum weir_from start_of(const struct live_options *options, size_t input)
{
    const struct plan_input *own = &options->plan->inputs[input];
    if (own->is_table && (own->start == START_LAST || own->start == START_TRIM_HORIZON)) {
        return WEIR_TRIM_HORIZON;
    }
    return options->has_from                  ? options->from.from
           : own->start == START_TRIM_HORIZON ? WEIR_TRIM_HORIZON
           : own->start == START_AT_TIME      ? WEIR_AT_TIMESTAMP
                                              : WEIR_LATEST;
}

int64_t shards_floor(const struct live_options *options)
{
    for (size_t input = 0; input < options->plan->input_count; input++) {
        if (start_of(options, input) != WEIR_LATEST) {
            return 0;
        }
    }
    return options->start.read_ms != 0 ? options->start.read_ms : options->since_ms;
}

static struct weir_reader_options from_of(const struct live *live, size_t input)
{
    const struct live_options *options = live->options;
    struct weir_reader_options from = options->from;
    from.from = start_of(options, input);
    int64_t begin = from.from == WEIR_LATEST ? options->since_ms : 0;
    if (from.from == WEIR_AT_TIMESTAMP && !options->has_from) {
        begin = options->plan->inputs[input].start_ms;
    }
    if (options->start.read_ms != 0 && live->course.is_in_order && from.from != WEIR_TRIM_HORIZON &&
        !options->plan->inputs[input].is_table) {
        begin = options->start.read_ms;
    }
    if (options->resume_ms != 0 && options->resume_ms - live->reach_ms > begin) {
        begin = options->resume_ms - live->reach_ms;
    }
    if (from.from != WEIR_LATEST && live->periods[input].from_ms > begin &&
        live->periods[input].from_ms > (int64_t)from.timestamp_ms) {
        begin = live->periods[input].from_ms;
    }
    if (begin > 0) {
        from = (struct weir_reader_options){.from = WEIR_AT_TIMESTAMP,
                                            .timestamp_ms = (uint64_t)begin};
    }
    from.until_ms = (uint64_t)live->periods[input].until_ms; /* 0 without until_now */
    from.deaggregate = true;
    from.uncounted = options->from.uncounted;
    from.confirm_tip = true; /* an idle shard must say so, that time may go on */
    from.confirm_after_ms = options->until_now ? 0 : live->idle_ms;
    return from;
}

static bool is_first(const struct weir_stream *stream, const struct weir_shard *shard,
                     enum weir_from from)
{
    if (strcmp(shard->state, "DELETED") == 0 || strcmp(shard->state, "WAITING") == 0) {
        return false;
    }
    if (from == WEIR_LATEST) {
        return shard->takes_records;
    }
    for (uint32_t i = 0; i < shard->parent_count; i++) {
        if (strcmp(stream->shards[shard->parents[i]].state, "DELETED") != 0) {
            return false;
        }
    }
    return true;
}

/* Among how many tasks the input shards are divided; at most 1: they are not. */
static uint32_t group_count(const struct live *live)
{
    const struct layout *layout = &live->options->part.layout;
    return layout->readers > 0 ? layout->readers : layout->writers;
}

static int64_t parents_closed_ms(const struct weir_stream *stream, const struct weir_shard *shard)
{
    int64_t latest = 0;
    for (uint32_t i = 0; i < shard->parent_count; i++) {
        uint64_t closed_ms = stream->shards[shard->parents[i]].closed_ms;
        int64_t time = closed_ms != 0 ? (int64_t)closed_ms + CLOCK_MARGIN_MS : INT64_MAX;
        latest = time > latest ? time : latest;
    }
    return latest;
}

/* All shards of this task but those to which the end of another leads. */
static bool begin_group(struct live *live, size_t input, const struct weir_stream *stream,
                        uint32_t *turn)
{
    const struct live_part *part = &live->options->part;
    const struct weir_reader_options from = from_of(live, input);
    uint32_t known = part->layout.shards[input];
    uint32_t group = part->task - (live->stage == STAGE_READ ? part->layout.writers : 0);
    if (known > stream->shard_count) {
        return live_fail(live, WEIR_INVALID, "an input stream has fewer shards than it had");
    }
    uint32_t *owners = calloc(stream->shard_count + (size_t)1, sizeof(*owners));
    if (!owners) {
        return live_fail(live, WEIR_NO_MEMORY, "out of memory");
    }
    shard_owners(stream, known, group_count(live), turn, owners);
    bool is_good = true;
    for (uint32_t i = 0; is_good && i < stream->shard_count; i++) {
        const struct weir_shard *shard = &stream->shards[i];
        bool follows = i >= known && shard->parent_count > 0 &&
                       strcmp(stream->shards[shard->parents[0]].state, "DELETED") != 0;
        if (owners[i] == group && !follows && strcmp(shard->state, "DELETED") != 0) {
            is_good = begin(live, input, i, parents_closed_ms(stream, shard), &from);
        }
    }
    free(owners);
    return is_good;
}

/* A block arrives after the records that it has. */
static bool begin_lanes(struct live *live)
{
    const struct live_part *part = &live->options->part;
    int64_t start_ms = course_start(&live->course) - CLOCK_MARGIN_MS;
    const struct weir_reader_options from = {.from = WEIR_AT_TIMESTAMP,
                                             .timestamp_ms = start_ms > 0 ? (uint64_t)start_ms : 1};
    for (uint32_t i = 0; i < part->layout.readers; i++) {
        if (!begin(live, 0, i * part->layout.writers + part->task, 0, &from)) {
            return false;
        }
    }
    return true;
}

/* A reader that begins at a time is not told what has expired since. */
static bool resumes_after_expiry(const struct live *live, const struct weir_stream *stream)
{
    int64_t kept_from_ms = (int64_t)clock_steady_ms() + live->clock_offset_ms -
                           (int64_t)stream->retention_hours * 3600 * 1000;
    return live->options->resume_ms > 1 && stream->retention_hours > 0 &&
           live->options->resume_ms < kept_from_ms && (int64_t)stream->created_ms < kept_from_ms;
}

/* The same by size or by DeleteRecords, which can also take the records from which open windows are computed again. */
static bool count_gap_by_size(struct live *live, const struct weir_stream *stream,
                              const struct weir_reader_options *from)
{
    int64_t whole_ms = 0;
    bool may_be_cut = weir_stream_retention_mib(stream) != 0 || weir_stream_partitions(stream) > 0;
    if (live->options->resume_ms > 1 && may_be_cut &&
        sized_stream_whole_since(live->options->client, stream->name, live->options->timeout_ms,
                                 &whole_ms, &live->error) != WEIR_OK) {
        return false;
    }
    live->input_gaps += (int64_t)from->timestamp_ms < whole_ms;
    return true;
}

bool shards_begin(struct live *live)
{
    const struct plan *plan = live->options->plan;
    uint32_t turn = 0;
    if (live->stage == STAGE_COMPUTE) {
        return begin_lanes(live);
    }
    shards_compare_clocks(live);
    live->begun_ms = (int64_t)clock_steady_ms() + live->clock_offset_ms;
    live->reach_ms = course_reach(&live->course);
    for (size_t input = 0; input < plan->input_count; input++) {
        struct weir_stream *stream = NULL;
        bool is_needed = !live->options->until_now || ends_choose_period(live, input);
        struct weir_reader_options from = from_of(live, input);
        if (!describe_input(live, input, &stream)) {
            if (live->error.status != WEIR_NOT_FOUND ||
                !(live->options->optional_inputs >> input & 1)) {
                return false;
            }
            live->error = (struct weir_error){0};
            continue;
        }
        live->input_gaps += resumes_after_expiry(live, stream);
        if (live->options->tally) {
            live->options->tally->turns[input] = turn;
        }
        bool has_all = group_count(live) <= 1;
        bool is_good = count_gap_by_size(live, stream, &from) &&
                       (has_all || begin_group(live, input, stream, &turn));
        for (uint32_t i = 0; has_all && is_needed && is_good && i < stream->shard_count; i++) {
            is_good =
                !is_first(stream, &stream->shards[i], from.from) || begin(live, input, i, 0, &from);
        }
        weir_stream_free(stream);
        if (!is_good) {
            return false;
        }
    }
    return true;
}

/* ---- what arrives ---- */

/* Without records the time counts that the shard's leader promises. Brokers that promise nothing yet
 * leave the cluster's, less what a record may need to be stored: right but for slow disks, so not for
 * whoever must compute the same again. 0: nothing is known. */
static int64_t idle_time(const struct live *live, const struct weir_records *records)
{
    if (records->promised_ms != 0) {
        return (int64_t)records->promised_ms - PROMISE_MARGIN_MS;
    }
    return live->options->identity
               ? 0
               : (int64_t)clock_steady_ms() + live->clock_offset_ms - IDLE_MARGIN_MS;
}

/* Feeds the lane until it has a record. `status`: of what was last done with it. */
static bool fill_lane(struct shard *shard, enum status status)
{
    bool has_read = !shard->lane.has_record;
    while (status == STATUS_OK && !shard->lane.has_record && shard->queued > 0) {
        const struct weir_read_record *piece = &shard->queue[0].records->records[shard->at++];
        status = lane_add(&shard->lane, bytes_of(piece->data, piece->data_size));
        if (shard->at == shard->queue[0].records->count) {
            shard_read_free(shard->queue[0]);
            shard->queue[0] = shard->queue[1];
            shard->queued--;
            shard->at = 0;
        }
    }
    if (status != STATUS_OK) {
        shard->live->has_gap = status == STATUS_OUT_OF_ORDER || status == STATUS_CORRUPT;
        return live_fail(shard->live, (enum weir_status)status,
                         "the rows of another task cannot be read");
    }
    course_set_lane(&shard->live->course, shard->number, &shard->lane);
    return !has_read || ask(shard);
}

bool shard_advance_lane(struct shard *shard)
{
    return fill_lane(shard, lane_advance(&shard->lane));
}

bool shard_update(struct shard *shard)
{
    if (shard->live->stage == STAGE_COMPUTE) {
        return fill_lane(shard, STATUS_OK);
    }
    if (shard->queued > 0) {
        shard->time = (int64_t)shard->queue[0].records->records[shard->at].position.arrival_ms;
    }
    if (shard->has_ended && shard->queued == 0) {
        merge_end(&shard->live->course.merge, shard->number);
        return true;
    }
    merge_set(&shard->live->course.merge, shard->number, shard->time, shard->queued > 0);
    return ask(shard);
}

static void stop_reading(struct shard *shard)
{
    shard->has_ended = true;
    weir_reader_close(shard->reader);
    shard->reader = NULL;
}

/* Its children go on where it ended. */
static bool end_shard(struct shard *shard, const struct weir_records *records)
{
    struct weir_reader_options from = from_of(shard->live, shard->input);
    from.from = from.from == WEIR_AT_TIMESTAMP ? WEIR_AT_TIMESTAMP : WEIR_TRIM_HORIZON;
    bool has_all = group_count(shard->live) <= 1;
    uint32_t known = shard->live->options->part.layout.shards[shard->input];
    stop_reading(shard);
    for (size_t i = 0; i < records->child_count; i++) {
        const struct weir_child *child = &records->children[i];
        bool is_ours = has_all || (child->shard >= known && child->parents[0] == shard->shard);
        if (is_ours &&
            !begin(shard->live, shard->input, child->shard, has_all ? 0 : INT64_MAX, &from)) {
            return false;
        }
    }
    return shard_update(shard);
}

static bool follow_data_key(struct live *live, size_t input, uint32_t data_key)
{
    const struct live_options *options = live->options;
    if (live->stage != STAGE_READ || data_key <= live->data_keys[input]) {
        return true;
    }
    live->data_keys[input] = data_key;
    return options->on_data_key(options->context, options->part.exchange, &live->error);
}

static bool take(struct shard *shard)
{
    struct weir_records *records = shard->records;
    const struct shard_read read = {records, shard->scanned};
    shard->records = NULL;
    shard->scanned = NULL;
    shard->is_asked = false;
    shard->live->pending--;
    if (shard->opened) {
        shard->reader = shard->opened;
        shard->opened = NULL;
    }
    if (shard->live->stage == STAGE_COMPUTE &&
        (shard->error.status == WEIR_NOT_FOUND || (records && records->ended))) {
        weir_records_free(records);
        return fill_lane(shard, STATUS_OUT_OF_ORDER); /* somebody has deleted or resharded it */
    }
    if (shard->error.status != WEIR_OK) {
        char text[sizeof(shard->error.text)];
        (void)snprintf(text, sizeof(text), "%s: %.200s", shard->id, shard->error.text);
        shard_read_free(read);
        return live_fail(shard->live, shard->error.status, text);
    }
    if (!records || records->count > 0 || records->ended) {
        shard->live->last_news_ms = clock_steady_ms();
    }
    if (!records) {
        return find_range(shard) && ask(shard);
    }
    bool has_gap = records->skipped || records->lost;
    shard->live->input_gaps += shard->live->stage != STAGE_COMPUTE &&
                               ((has_gap && !shard->is_in_gap) || records_misrouted(records) > 0);
    shard->is_in_gap = records->count == 0 && (has_gap || shard->is_in_gap);
    if (shard->live->options->until_now && !ends_check_readable(shard, records)) {
        shard_read_free(read);
        return false;
    }
    if (shard->live->options->until_now && ends_cut_read(shard, records)) {
        stop_reading(shard);
    }
    if (records->count > 0) {
        shard->queue[shard->queued++] = read;
        return follow_data_key(shard->live, shard->input, records->data_key) &&
               (shard->queued > 1 ? ask(shard) : shard_update(shard));
    }
    bool is_good = true;
    if (shard->has_ended) {
        is_good = shard_update(shard);
    } else if (records->ended) {
        is_good = end_shard(shard, records);
    } else if (records->at_tip && shard->queued == 0) {
        int64_t time = idle_time(shard->live, records);
        shard->is_held = false;
        shard->time = time > shard->time ? time : shard->time;
        is_good = shard_update(shard);
    } else {
        is_good = ask(shard);
    }
    shard_read_free(read);
    return is_good;
}

bool shards_take(struct live *live, uint32_t wait_ms)
{
    for (struct shard *s = live->shards; s; s = s->next) {
        if (s->is_held && !ask(s)) {
            return false;
        }
    }
    const struct timespec until = clock_after_ms(wait_ms);
    (void)pthread_mutex_lock(&live->lock);
    while (wait_ms > 0 && list_empty(&live->arrived) &&
           clock_wait(&live->news, &live->lock, until)) {
    }
    bool is_good = true;
    while (is_good && !list_empty(&live->arrived)) {
        struct shard *shard = CONTAINER_OF(list_pop(&live->arrived), struct shard, node);
        (void)pthread_mutex_unlock(&live->lock);
        is_good = take(shard);
        (void)pthread_mutex_lock(&live->lock);
    }
    (void)pthread_mutex_unlock(&live->lock);
    return is_good;
}

/* Tasks that exchange rows rest in their own way, by is_resting(). */
static bool may_rest(const struct live *live)
{
    const struct course *course = &live->course;
    return live->stage != STAGE_COMPUTE && !live->sender && !live->options->until_now &&
           clock_steady_ms() >= live->last_news_ms + REST_AFTER_MS && !course->is_halting &&
           !course_is_rebuilding(course) &&
           task_next_time(course->task) > course->last + 2 * REST_PAUSE_MS;
}

void shards_pace(struct live *live)
{
    if (may_rest(live) == live->is_at_rest) {
        return;
    }
    live->is_at_rest = !live->is_at_rest;
    for (struct shard *s = live->shards; s; s = s->next) {
        if (s->reader) {
            reader_set_confirm_after(s->reader, live->is_at_rest ? REST_PAUSE_MS : live->idle_ms);
        }
    }
}

void shards_close(struct live *live)
{
    for (struct shard *s = live->shards; s; s = s->next) {
        weir_reader_close(s->reader); /* what still waits is answered */
        s->reader = NULL;
    }
    struct weir_error kept = live->error;
    while (live->pending > 0) {
        (void)pthread_mutex_lock(&live->lock);
        while (list_empty(&live->arrived)) {
            (void)pthread_cond_wait(&live->news, &live->lock);
        }
        struct shard *shard = CONTAINER_OF(list_pop(&live->arrived), struct shard, node);
        (void)pthread_mutex_unlock(&live->lock);
        shard_read_free((struct shard_read){shard->records, shard->scanned});
        shard->records = NULL;
        shard->scanned = NULL;
        weir_reader_close(shard->opened);
        shard->opened = NULL;
        live->pending--;
    }
    live->error = kept;
    while (live->shards) {
        struct shard *shard = live->shards;
        live->shards = shard->next;
        for (size_t i = 0; i < shard->queued; i++) {
            shard_read_free(shard->queue[i]);
        }
        lane_release(&shard->lane);
        free(shard);
    }
    free(live->by_number);
}
