/* Reads a shard again for the sources that are behind. They take turns at one reader, and all that
 * are near each other are served from the same few chunks. */
#include "apps/topics/server/internal.h"
#include "base/array.h"
#include "base/trace.h"
#include "client/reader/reader.h"

enum { CHUNK_READ_BYTES = 512 * 1024, READ_WAIT_MS = 2000, IDLE_MS = 10000 };

/* ---- from a chunk to a source ---- */

static enum status test_message(struct source *source, struct matcher *matcher,
                                const struct message *message, bool *out_matches)
{
    const struct subscription *subscription = source->subscription;
    const Weir__TopicRecord *record = message->record;
    if (record->kind != WEIR__TOPIC_RECORD__KIND__MESSAGE) {
        *out_matches = message_is_barrier(message) ||
                       (source->replay == 0 &&
                        subscription_find(message->topic, record->subscription) == subscription);
        return STATUS_OK;
    }
    const struct version *version =
        subscription_at(subscription, source->replay != 0 ? source->replay : record->revision);
    *out_matches = false;
    if (version == NULL || version->is_pending || source_is_obsolete(source, message)) {
        return STATUS_OK;
    }
    enum status status = matcher_test(matcher, source, version, message, out_matches);
    if (status == STATUS_OK && !*out_matches) {
        counts_add_mismatch(source, message);
    }
    return status;
}

/* False: not now. */
static bool take_record(struct source *source, struct matcher *matcher,
                        const struct weir_read_record *record)
{
    struct topics *topics = topics_of(source);
    struct message *message = message_get(source->log, source->subscription->topic, record);
    bool matches = false;
    bool is_taken = message != NULL && feed_covers(topics, message) &&
                    test_message(source, matcher, message, &matches) == STATUS_OK;
    if (is_taken && matches) {
        is_taken = fanout_load(&source->core, net_now_ms(topics->loop), message_for_core(message));
        message->references += is_taken;
    } else if (is_taken) {
        fanout_skip(&source->core, record->position.offset, record->position.offset + 1);
    }
    message_drop(message);
    return is_taken;
}

static bool ends_replay(const struct source *source, const struct weir_read_record *record)
{
    return source->until_ms != 0 && record->position.arrival_ms > source->until_ms;
}

/* The first record from `offset` on that may concern the source, or NULL. */
static const struct weir_read_record *seek(const struct source *source,
                                           const struct weir_records *records, uint64_t offset)
{
    ARRAY_SEARCH(size_t, at, records->count, records->records[at].position.offset < offset);
    for (; at < records->count; at++) {
        const struct weir_read_record *record = &records->records[at];
        uint64_t id = message_topic_id(record);
        if (id == 0 || id == source->subscription->topic->node.key || ends_replay(source, record)) {
            return record;
        }
    }
    return NULL;
}

static const struct chunk_of_log *find_chunk(struct shard_log *log, uint64_t offset)
{
    for (size_t i = 0; i < CHUNKS_MAX; i++) {
        const struct chunk_of_log chunk = log->chunks[i];
        if (chunk.from <= offset && offset < chunk.to) {
            memmove(&log->chunks[1], &log->chunks[0], i * sizeof(chunk));
            log->chunks[0] = chunk;
            return &log->chunks[0];
        }
    }
    return NULL;
}

/* False: it is held up by something other than a read, and its next sweep tries again. */
static bool take_chunks(struct source *source)
{
    struct matcher matcher = {0};
    bool goes_on = true;
    while (goes_on) {
        uint64_t wanted = fanout_wanted(&source->core);
        const struct chunk_of_log *chunk = find_chunk(source->log, wanted);
        if (chunk == NULL) {
            break;
        }
        const struct weir_read_record *record = seek(source, chunk->records, wanted);
        if (record == NULL || record->position.offset > wanted) {
            fanout_skip(&source->core, wanted,
                        record == NULL ? chunk->to : record->position.offset);
        } else if (ends_replay(source, record)) {
            fanout_skip(&source->core, wanted, FANOUT_NONE);
        } else {
            goes_on = take_record(source, &matcher, record);
        }
    }
    filter_free(matcher.filter);
    return goes_on;
}

/* ---- reading ---- */

static void read_next(struct shard_log *log);

static void close_reader(struct shard_log *log)
{
    weir_reader_close(log->reader);
    log->reader = NULL;
}

static void release_waiter(struct source *source)
{
    list_remove(&source->waiting);
    source_wake(source);
}

static void note_gap(struct shard_log *log)
{
    struct slice *slice = log->pass->slice;
    slice->topics->stats.gaps++;
    trace(TRACE_ERROR, "topics", "ALARM: %s: messages were gone before a subscriber had them",
          slice->name);
}

static void end_asker(struct shard_log *log)
{
    log->asker->from_ms = 0;
    fanout_skip(&log->asker->core, log->read_from, FANOUT_NONE);
    release_waiter(log->asker);
}

static void pause_reading(struct shard_log *log, const struct weir_error *error)
{
    close_reader(log);
    log->retry_ms = net_now_ms(log->pass->slice->topics->loop) + TOPICS_RETRY_MS;
    if (log->asker != NULL && error->status != WEIR_OK) {
        feed_report(log->asker, error->text);
    }
}

static void add_chunk(struct shard_log *log, struct weir_records *records, uint64_t to)
{
    weir_records_free(log->chunks[CHUNKS_MAX - 1].records);
    memmove(&log->chunks[1], &log->chunks[0], (CHUNKS_MAX - 1) * sizeof(log->chunks[0]));
    log->chunks[0] = (struct chunk_of_log){records, log->read_from, to};
    log->pass->slice->topics->stats.catch_up_records += records->count;
    const struct weir_records *last = log->chunks[1].records;
    bool was_told_at_tip =
        last != NULL && last->count == 0 && last->skipped && log->chunks[1].to == log->read_from;
    if (records->skipped && !was_told_at_tip) {
        note_gap(log);
    }
    LIST_FOR_EACH_SAFE (node, &log->waiting) {
        struct source *source = CONTAINER_OF(node, struct source, waiting);
        uint64_t wanted = fanout_wanted(&source->core);
        if (log->read_from <= wanted && wanted < to) {
            release_waiter(source);
        }
    }
    log->read_from = to;
}

static void on_records(struct weir_records *records, const struct weir_error *error, void *context)
{
    struct shard_log *log = context;
    log->is_reading = false;
    if (records == NULL || log->pass->is_over) {
        weir_records_free(records);
        pause_reading(log, error);
        return;
    }
    if (records->count > 0) {
        add_chunk(log, records, records->records[records->count - 1].position.offset + 1);
    } else if (records->ended || records->next_offset > log->read_from) {
        add_chunk(log, records, records->ended ? FANOUT_NONE : records->next_offset);
    } else {
        if (records->at_tip && log->asker != NULL && log->asker->replay != 0) {
            end_asker(log);
        } else if (records->at_tip) {
            pause_reading(log, error);
        }
        weir_records_free(records);
    }
    read_next(log);
}

static void get_records(struct shard_log *log)
{
    log->is_reading = weir_reader_get_async(log->reader, READ_WAIT_MS, on_records, log) == WEIR_OK;
}

static void on_opened(struct weir_reader *reader, const struct weir_error *error, void *context)
{
    struct shard_log *log = context;
    struct source *asker = log->asker;
    log->is_reading = false;
    log->reader = reader;
    if (reader == NULL || asker == NULL) {
        pause_reading(log, error);
        return;
    }
    if (asker->from_ms != 0) {
        asker->from_ms = 0;
        fanout_skip(&asker->core, 0, reader->offset);
        log->read_from = reader->offset;
    } else if (reader->offset > log->read_from && !reader->is_gapless) {
        note_gap(log);
    }
    get_records(log);
}

static void open_reader(struct shard_log *log)
{
    const struct slice *slice = log->pass->slice;
    struct weir_client *client = slice->topics->client;
    const struct route *metadata = cluster_metadata(client->cluster);
    const struct route_shard *row = route_shard(metadata, log->shard);
    if (row == NULL) {
        if (route_shard(metadata, log->pass->own.shard) != NULL) { /* an ancestor has expired */
            note_gap(log);
            end_asker(log);
        }
        return;
    }
    char sequence[WEIR_SEQUENCE_NUMBER_BYTES];
    const struct weir_position position = {
        .shard_created_s = row->created_s, .shard = (uint32_t)log->shard, .offset = log->read_from};
    weir_sequence_number(&position, sequence);
    const struct weir_reader_options options = {
        .from = log->asker->from_ms != 0 ? WEIR_AT_TIMESTAMP : WEIR_AT_SEQUENCE_NUMBER,
        .sequence_number = sequence,
        .timestamp_ms = log->asker->from_ms,
        .read_bytes = CHUNK_READ_BYTES,
        .confirm_tip = true};
    log->is_reading = weir_reader_open_async(client, slice->name, position.shard, &options,
                                             READ_WAIT_MS, on_opened, log) == WEIR_OK;
}

static void read_next(struct shard_log *log)
{
    uint64_t now_ms = net_now_ms(log->pass->slice->topics->loop);
    if (log->is_reading || now_ms < log->retry_ms) {
        return;
    }
    uint64_t wanted = FANOUT_NONE;
    while (wanted == FANOUT_NONE) {
        if (list_empty(&log->waiting)) {
            return;
        }
        log->asker = CONTAINER_OF(list_pop(&log->waiting), struct source, waiting);
        wanted = fanout_wanted(&log->asker->core);
    }
    list_push(&log->waiting, &log->asker->waiting);
    log->read_ms = now_ms;
    if (log->reader != NULL && wanted == log->read_from && log->asker->from_ms == 0) {
        get_records(log);
        return;
    }
    close_reader(log);
    log->read_from = wanted;
    open_reader(log);
}

void catch_up(struct source *source)
{
    const struct topic *topic = source->subscription->topic;
    if (source->replay != 0 && source_is_obsolete(source, NULL)) {
        fanout_skip(&source->core, 0, FANOUT_NONE);
    }
    if (!fanout_needs_read(&source->core) || topic_need(topic->slice, topic->node.key) == NULL ||
        (source->from_ms == 0 && !take_chunks(source)) || !fanout_needs_read(&source->core)) {
        list_remove(&source->waiting);
    } else if (list_empty(&source->waiting)) {
        list_push(&source->log->waiting, &source->waiting);
        read_next(source->log);
    }
}

void catch_up_tick(struct shard_log *log)
{
    read_next(log);
    if (!log->is_reading && net_now_ms(log->pass->slice->topics->loop) > log->read_ms + IDLE_MS) {
        catch_up_close(log);
    }
}

void catch_up_close(struct shard_log *log)
{
    close_reader(log);
    for (size_t i = 0; i < CHUNKS_MAX; i++) {
        weir_records_free(log->chunks[i].records);
        log->chunks[i] = (struct chunk_of_log){0};
    }
}
