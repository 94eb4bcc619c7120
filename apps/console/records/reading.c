#include "apps/console/records/reading.h"

#include "base/hash_key.h"
#include "base/minmax.h"
#include "client/admin/stream_details.h"
#include "proto/route/kafka_chain.h"

enum {
    LANES = 32,
    READ_BYTES = 128 * 1024,
    SHORT_READ_BYTES = 16 * 1024,
    SHORT_RANGE = 16,
    SHARD_MS = 5000,
    SCHEMA_MS = 3000,
    TICK_MS = 250,
    GAP_MAX = 16, /* offsets that changes of the leader have taken, one after another */
};

bool shard_has_log(const struct weir_shard *shard)
{
    return strcmp(shard->state, "DELETED") != 0 && strcmp(shard->state, "WAITING") != 0;
}

bool shard_is_wanted(const struct call *call, const struct weir_stream *stream, uint32_t shard)
{
    const Weir__KafkaTopic *topic = admin_stream_attributes(stream)->kafka;
    uint64_t partition = 0; /* a delivery's parameter of this name has keys, such as "day=.day" */
    struct kafka_link link;
    return shard_has_log(&stream->shards[shard]) &&
           params_number(&call->params, "shard", shard) == shard &&
           (!number_parse(params_bytes(&call->params, "partition"), &partition) ||
            (topic != NULL && partition < topic->n_shards &&
             kafka_link_of_shard(topic, (uint32_t)partition, shard, &link)));
}

const double *shard_partitions(struct call *call, const struct weir_stream *stream)
{
    const Weir__KafkaTopic *topic = admin_stream_attributes(stream)->kafka;
    double *partitions = call_take(call, stream->shard_count, sizeof(*partitions));
    for (uint32_t i = 0; partitions != NULL && i < stream->shard_count; i++) {
        partitions[i] = UNKNOWN;
    }
    for (uint32_t p = 0; partitions != NULL && topic != NULL && p < topic->n_shards; p++) {
        for (uint32_t i = kafka_link_count(topic, p); i-- > 0;) {
            uint32_t shard = kafka_link_at(topic, p, i).shard;
            if (shard < stream->shard_count) {
                partitions[shard] = p;
            }
        }
    }
    return partitions;
}

bool shard_has_offsets(const struct weir_shard *shard)
{
    return shard->status_known && (shard->open || !shard->takes_records);
}

bool shard_has_key(const struct weir_shard *shard, struct bytes partition_key)
{
    struct hash_range range = {0};
    return hash_key_from_decimal(shard->hash_first, &range.first) == STATUS_OK &&
           hash_key_from_decimal(shard->hash_last, &range.last) == STATUS_OK &&
           hash_range_has(range, hash_key_of_partition_key(partition_key));
}

void shard_sequence_number(const struct weir_shard *shard, uint64_t offset,
                           char out[WEIR_SEQUENCE_NUMBER_BYTES])
{
    struct weir_position position;
    out[0] = '\0';
    if (weir_sequence_number_parse(shard->first_sequence_number, &position) == WEIR_OK) {
        position.offset = offset;
        weir_sequence_number(&position, out);
    }
}

static int compare(uint64_t a, uint64_t b)
{
    return (a > b) - (a < b);
}

int record_compare(const struct weir_read_record *a, const struct weir_read_record *b)
{
    int order = compare(a->position.arrival_ms, b->position.arrival_ms);
    order = order != 0 ? order : compare(a->position.shard, b->position.shard);
    order = order != 0 ? order : compare(a->position.offset, b->position.offset);
    return order != 0 ? order : compare(a->sub_sequence, b->sub_sequence);
}

/* A lane reads one range at a time. While it waits, it belongs to the handle's thread. */
enum lane_state { LANE_FREE, LANE_OPENING, LANE_FETCHING, LANE_READY };

struct lane {
    struct run *run;
    _Atomic enum lane_state state;
    struct range *range;
    struct weir_reader *reader;
    struct weir_records *batch;
    size_t at;
    struct weir_error error;
};

struct run {
    struct reading *reading;
    pthread_mutex_t lock;
    pthread_cond_t wake;
    bool has_news, is_stopped;
    size_t started; /* ranges */
    size_t lane_count;
    struct lane lanes[LANES];
};

static void hand_back(struct lane *lane, const struct weir_error *error)
{
    LOCKED(&lane->run->lock);
    lane->error = *error;
    lane->run->has_news = true;
    lane->state = LANE_READY;
    (void)pthread_cond_signal(&lane->run->wake);
}

static void on_opened(struct weir_reader *reader, const struct weir_error *error, void *context)
{
    ((struct lane *)context)->reader = reader;
    hand_back(context, error);
}

static void on_batch(struct weir_records *batch, const struct weir_error *error, void *context)
{
    ((struct lane *)context)->batch = batch;
    hand_back(context, error);
}

static void wait_for_news(struct run *run)
{
    LOCKED(&run->lock);
    if (!run->has_news) {
        (void)clock_wait(&run->wake, &run->lock, clock_after_ms(TICK_MS));
    }
    run->has_news = false;
}

static uint32_t timeout_ms(const struct reading *reading)
{
    uint64_t now_ms = clock_steady_ms();
    return reading->deadline_ms == 0
               ? SHARD_MS
               : (uint32_t)min_u64(SHARD_MS, max_u64(reading->deadline_ms, now_ms + 1) - now_ms);
}

static void open_lane(struct lane *lane, struct range *range)
{
    const struct reading *reading = lane->run->reading;
    bool by_time = range->next == OFFSET_BY_TIME;
    char start[WEIR_SEQUENCE_NUMBER_BYTES];
    shard_sequence_number(&reading->stream->shards[range->shard], by_time ? 0 : range->next, start);
    const struct weir_reader_options options = {
        .from = by_time            ? WEIR_AT_TIMESTAMP
                : range->next == 0 ? WEIR_TRIM_HORIZON
                                   : WEIR_AT_SEQUENCE_NUMBER,
        .sequence_number = start,
        .timestamp_ms = reading->from_ms,
        .until_ms = reading->until_ms,
        .read_bytes =
            !by_time && range->end - range->next <= SHORT_RANGE ? SHORT_READ_BYTES : READ_BYTES,
        .confirm_tip = true,
        .deaggregate = true,
        .uncounted = true};
    lane->range = range;
    lane->state = LANE_OPENING;
    const struct weir_error error = {.status = weir_reader_open_detailed_async(
                                         reading->call->client, reading->stream->name, range->shard,
                                         &options, timeout_ms(reading), on_opened, lane)};
    if (error.status != WEIR_OK) {
        hand_back(lane, &error);
    }
}

static void fetch(struct lane *lane)
{
    weir_records_free(lane->batch);
    lane->batch = NULL;
    lane->at = 0;
    lane->state = LANE_FETCHING;
    CHECK(weir_reader_get_async(lane->reader, timeout_ms(lane->run->reading), on_batch, lane) ==
          WEIR_OK);
}

static void close_lane(struct lane *lane)
{
    while (lane->state == LANE_OPENING) {
        wait_for_news(lane->run);
    }
    weir_reader_close(lane->reader); /* ends a fetch */
    LOCKED(&lane->run->lock);
    weir_records_free(lane->batch);
    lane->reader = NULL;
    lane->batch = NULL;
    lane->state = LANE_FREE;
}

/* For a lane that is ready: its next record, or NULL after it has been made to fetch, or closed. */
static const struct weir_read_record *advance(struct lane *lane)
{
    struct reading *reading = lane->run->reading;
    const struct weir_records *batch = lane->batch;
    struct range *range = lane->range;
    if (batch != NULL && lane->at < batch->count &&
        batch->records[lane->at].position.offset < range->end) {
        return &batch->records[lane->at];
    }
    range->is_done = batch != NULL && (lane->at < batch->count || batch->at_tip || batch->over ||
                                       batch->next_offset >= range->end);
    if (!range->is_done && lane->error.status == WEIR_OK && (batch == NULL || batch->count > 0)) {
        fetch(lane);
        return NULL;
    }
    if (lane->error.status != WEIR_OK && fault_of_status(lane->error.status) != FAULT_UNAVAILABLE) {
        reading->call->error = lane->error;
        lane->run->is_stopped = !call_ok(reading->call, lane->error.status);
    }
    reading->unavailable += !range->is_done;
    close_lane(lane);
    return NULL;
}

static void visit(struct lane *lane, const struct weir_read_record *record)
{
    struct reading *reading = lane->run->reading;
    struct range *range = lane->range;
    const struct weir_record_details *details = weir_records_details(lane->batch, lane->at++);
    if (record->position.offset == range->next && record->sub_sequence < range->next_sub) {
        return;
    }
    range->next = record->position.offset;
    range->next_sub = record->sub_sequence + 1;
    reading->records++;
    reading->bytes += record->key_size + record->data_size;
    const struct shown_record shown = decoder_show(&reading->call->decoder, record, details);
    lane->run->is_stopped = !reading->on_record(&shown, reading->context);
}

/* Visits one record, or waits. False: all ranges have ended. */
static bool step(struct run *run)
{
    const struct weir_read_record *first = NULL;
    struct lane *chosen = NULL;
    bool is_waiting = false;
    for (size_t i = 0; i < run->lane_count && !run->is_stopped; i++) {
        struct lane *lane = &run->lanes[i];
        const struct weir_read_record *record = lane->state == LANE_READY ? advance(lane) : NULL;
        if (lane->state == LANE_FREE && run->started < run->reading->range_count) {
            open_lane(lane, &run->reading->ranges[run->started++]);
        }
        is_waiting |= record == NULL && lane->state != LANE_FREE;
        if (record != NULL && (first == NULL || record_compare(record, first) < 0)) {
            first = record;
            chosen = lane;
        }
    }
    if (first != NULL && !run->is_stopped && !(is_waiting && run->reading->is_merged)) {
        visit(chosen, first);
    } else if (is_waiting) {
        wait_for_news(run);
    }
    return first != NULL || is_waiting;
}

void reading_run(struct reading *reading)
{
    struct run run = {.reading = reading,
                      .lock = PTHREAD_MUTEX_INITIALIZER,
                      .wake = PTHREAD_COND_INITIALIZER,
                      .lane_count = min_u64(LANES, reading->range_count)};
    uint64_t tick_ms = clock_steady_ms() + TICK_MS;
    struct decoder *decoder = &reading->call->decoder;
    decoder->client = reading->call->client;
    decoder->wait_ms = SCHEMA_MS;
    decoder->decodes_keys = true;
    for (size_t i = 0; i < LANES; i++) {
        run.lanes[i].run = &run;
    }
    while (step(&run) && !run.is_stopped) {
        uint64_t now_ms = clock_steady_ms();
        run.is_stopped = (reading->deadline_ms != 0 && now_ms >= reading->deadline_ms) ||
                         call_is_cancelled(reading->call);
        if (now_ms >= tick_ms && reading->on_tick != NULL) {
            tick_ms = now_ms + TICK_MS;
            run.is_stopped |= !reading->on_tick(reading->context);
        }
    }
    for (size_t i = 0; i < run.lane_count; i++) {
        close_lane(&run.lanes[i]);
    }
}

void reading_visit_one(struct call *call, const struct weir_stream *stream,
                       const struct weir_read_record *at,
                       bool (*on_record)(const struct shown_record *shown, void *context),
                       void *context)
{
    struct range range = {.shard = at->position.shard,
                          .next = at->position.offset,
                          .next_sub = at->sub_sequence,
                          .end = at->position.offset + GAP_MAX};
    struct reading reading = {.call = call,
                              .stream = stream,
                              .ranges = &range,
                              .range_count = 1,
                              .deadline_ms = clock_steady_ms() + call_left_ms(call),
                              .on_record = on_record,
                              .context = context};
    reading_run(&reading);
    if (reading.records == 0 && range.is_done) {
        call_fail(call, FAULT_NOT_FOUND, "there is no such record: it may have expired");
    } else if (reading.records == 0) {
        call_fail(call, FAULT_UNAVAILABLE, "no broker served shard %u in time", range.shard);
    }
}
