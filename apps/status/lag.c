#include "apps/status/lag.h"

#include <pthread.h>
#include <stdlib.h>

#include "base/check.h"

enum {
    LAG_READ_BYTES = 4096, /* but at least one batch */
    READS_AT_ONCE = 64,
    RECENT_CHECKPOINT_MS = 5 * 60 * 1000,
    HOUR_MS = 60 * 60 * 1000,
};

/* Reads that go on side by side. They end on the client's thread, the caller waits on its own. */
struct reads {
    const struct probe *probe;
    uint64_t time_ms;
    enum lag_ages ages;
    pthread_mutex_t lock;
    pthread_cond_t ended;
    uint32_t under_way;
};

/* The first record of a shard that is not processed: how long has it waited? */
struct lag_read {
    struct reads *all;
    struct weir_reader *reader;
    struct lag *lag;
    const struct weir_stream *stream; /* stays until the read has ended */
    uint32_t shard;
};

static void end_read(struct lag_read *read)
{
    struct reads *all = read->all;
    weir_reader_close(read->reader);
    free(read);
    (void)pthread_mutex_lock(&all->lock);
    all->under_way--;
    (void)pthread_cond_signal(&all->ended);
    (void)pthread_mutex_unlock(&all->lock);
}

static void count_records(struct lag *lag, const struct weir_stream *stream, uint32_t shard,
                          uint64_t offset)
{
    lag->records_known = true;
    lag->records = weir_stream_records_from(stream, shard, offset);
    lag->is_upper_bound = weir_stream_records_is_upper_bound(stream, shard, offset);
}

static void on_got(struct weir_records *records, const struct weir_error *error, void *context)
{
    struct lag_read *read = context;
    struct lag *lag = read->lag;
    (void)error; /* then it stays unknown */
    if (records != NULL && records->count > 0) {
        uint64_t first = records->records[0].position.arrival_ms;
        lag->ms = read->all->time_ms > first ? read->all->time_ms - first : 0;
        lag->known = true;
        weir_sequence_number(&records->records[0].position, lag->first_unread);
        if (!lag->records_known) { /* the lease begins at a time */
            count_records(lag, read->stream, read->shard, records->records[0].position.offset);
        }
    } else if (records != NULL && (records->ended || records->at_tip)) {
        lag->known = lag->records_known = true;
        lag->records = 0;
        lag->is_upper_bound = false;
    }
    weir_records_free(records);
    end_read(read);
}

static void on_opened(struct weir_reader *reader, const struct weir_error *error, void *context)
{
    struct lag_read *read = context;
    uint32_t left_ms = probe_left_ms(read->all->probe);
    (void)error;
    read->reader = reader;
    if (reader == NULL || left_ms == 0 ||
        weir_reader_get_async(reader, left_ms, on_got, read) != WEIR_OK) {
        end_read(read);
    }
}

static void wait_for_less(struct reads *all, uint32_t most)
{
    (void)pthread_mutex_lock(&all->lock);
    while (all->under_way > most) { /* each ends within the probe's time */
        (void)pthread_cond_wait(&all->ended, &all->lock);
    }
    (void)pthread_mutex_unlock(&all->lock);
}

static void begin_read(struct reads *all, const struct weir_app_lease *lease,
                       const struct weir_stream *stream, struct lag *lag)
{
    const struct weir_shard *shard = &stream->shards[lease->shard];
    struct weir_reader_options options = {.from = WEIR_TRIM_HORIZON,
                                          .read_bytes = LAG_READ_BYTES,
                                          .confirm_tip = true,
                                          .uncounted = true};
    if (lease->checkpoint.type == WEIR_APP_AT_TIMESTAMP) {
        options.from = WEIR_AT_TIMESTAMP;
        options.timestamp_ms = lease->checkpoint.timestamp_ms;
    } else if (lease->checkpoint.type == WEIR_APP_AT_OFFSET &&
               lease->checkpoint.offset > shard->log_start) {
        options.from = WEIR_AT_SEQUENCE_NUMBER;
        options.sequence_number = lag->sequence_number;
    }
    wait_for_less(all, READS_AT_ONCE - 1);
    uint32_t left_ms = probe_left_ms(all->probe);
    struct lag_read *read = left_ms == 0 ? NULL : calloc(1, sizeof(*read));
    if (read == NULL) {
        return;
    }
    *read = (struct lag_read){.all = all, .lag = lag, .stream = stream, .shard = lease->shard};
    (void)pthread_mutex_lock(&all->lock);
    all->under_way++;
    (void)pthread_mutex_unlock(&all->lock);
    if (weir_reader_open_async(all->probe->client, lease->stream, lease->shard, &options, left_ms,
                               on_opened, read) != WEIR_OK) {
        end_read(read);
    }
}

static bool keeps_up(const struct reads *all, const struct weir_app_lease *lease,
                     const struct weir_stream *stream, const struct lag *lag)
{
    return lease->owner[0] != '\0' && lease->checkpoint_ms + RECENT_CHECKPOINT_MS > all->time_ms &&
           lag->records_known &&
           lag->records < weir_stream_records_from(stream, lease->shard, 0) / 10;
}

static void work_out_lag(struct reads *all, const struct weir_app_lease *lease,
                         const struct weir_stream *stream, struct lag *lag)
{
    const struct weir_app_position *at = &lease->checkpoint;
    if (at->type == WEIR_APP_SHARD_END) {
        lag->known = lag->records_known = true;
        return;
    }
    if (stream == NULL || lease->shard >= stream->shard_count) {
        return;
    }
    const struct weir_shard *shard = &stream->shards[lease->shard];
    struct weir_position position;
    lag->retention_ms = (uint64_t)stream->retention_hours * HOUR_MS;
    if (at->type == WEIR_APP_AT_OFFSET &&
        weir_sequence_number_parse(shard->first_sequence_number, &position) == WEIR_OK) {
        position.offset = at->offset;
        weir_sequence_number(&position, lag->sequence_number);
    }
    if (!shard->status_known || at->type == WEIR_APP_LATEST) {
        return;
    }
    if (at->type != WEIR_APP_AT_TIMESTAMP) {
        count_records(lag, stream, lease->shard, at->type == WEIR_APP_AT_OFFSET ? at->offset : 0);
        lag->known = lag->records == 0;
    }
    if (!lag->known && (all->ages == LAG_ALL_AGES ||
                        (all->ages == LAG_AGES_AT_RISK && !keeps_up(all, lease, stream, lag)))) {
        begin_read(all, lease, stream, lag);
    }
}

void lags_work_out(const struct probe *probe, const struct weir_app_lease *leases, size_t count,
                   uint64_t time_ms, enum lag_ages ages, struct lag *lags)
{
    struct reads all = {.probe = probe, .time_ms = time_ms, .ages = ages};
    struct weir_stream *stream = NULL;
    struct weir_error error;
    CHECK(pthread_mutex_init(&all.lock, NULL) == 0);
    CHECK(pthread_cond_init(&all.ended, NULL) == 0);
    for (size_t i = 0; i < count; i++) {
        const struct weir_app_lease *lease = &leases[i];
        if (i == 0 || lease->stream_id != leases[i - 1].stream_id) {
            wait_for_less(&all, 0);
            weir_stream_free(stream);
            stream = NULL;
            uint32_t left_ms = probe_left_ms(probe);
            if (lease->stream[0] != '\0' && left_ms > 0 &&
                weir_stream_describe(probe->client, lease->stream, true, left_ms, &stream,
                                     &error) != WEIR_OK) {
                stream = NULL;
            }
        }
        work_out_lag(&all, lease, stream, &lags[i]);
    }
    wait_for_less(&all, 0);
    weir_stream_free(stream);
    (void)pthread_cond_destroy(&all.ended);
    (void)pthread_mutex_destroy(&all.lock);
}
