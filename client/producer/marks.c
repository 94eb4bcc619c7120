/* Producers with an identity: what shards have of it when one is opened, and what is put again. */
#include "client/producer/marks.h"

#include <stdlib.h>

#include "base/clock.h"
#include "client/producer/producer.h"

enum { RETRY_MS = 20 };

static int compare(struct weir_mark a, struct weir_mark b)
{
    return hash_key_compare((struct hash_key){a.high, a.low}, (struct hash_key){b.high, b.low});
}

/* Ranges of closed shards cover those of their children: whichever had the key then. */
bool marks_have(const struct weir_producer *producer, struct hash_key key, struct weir_mark mark)
{
    if (compare(mark, producer->highest) > 0) {
        return false;
    }
    for (uint32_t i = 0; i < producer->mark_count; i++) {
        const struct mark_row *row = &producer->marks[i];
        if (hash_range_has(row->range, key) && compare(mark, row->mark) <= 0) {
            return true;
        }
    }
    return false;
}

bool marks_are_older(const struct weir_producer *producer, const struct weir_record *record,
                     uint64_t time_ms)
{
    const struct hash_key key = hash_key_of_partition_key(bytes_of(record->key, record->key_size));
    for (uint32_t i = 0; i < producer->mark_count; i++) {
        const struct mark_row *row = &producer->marks[i];
        if (hash_range_has(row->range, key) && compare(record->mark, row->mark) <= 0 &&
            (row->append_ms == 0 || row->append_ms >= time_ms)) {
            return false;
        }
    }
    return true;
}

struct weir_mark marks_highest(const struct weir_producer *producer)
{
    return producer->highest;
}

static bool is_marked(const struct weir_producer *producer, struct hash_range range)
{
    for (uint32_t i = 0; i < producer->mark_count; i++) {
        if (hash_range_has(producer->marks[i].range, range.first) &&
            hash_range_has(producer->marks[i].range, range.last)) {
            return true;
        }
    }
    return false;
}

bool marks_lowest(struct weir_producer *producer, struct weir_mark *out)
{
    *out = producer->highest;
    for (uint32_t i = 0; i < producer->mark_count; i++) {
        *out = compare(producer->marks[i].mark, *out) < 0 ? producer->marks[i].mark : *out;
    }
    bool has_all = true;
    (void)pthread_mutex_lock(&producer->lock);
    for (uint32_t i = 0; i < producer->route_count && has_all; i++) {
        has_all = is_marked(producer, producer->routes[i].range);
    }
    (void)pthread_mutex_unlock(&producer->lock);
    return has_all;
}

static void ask(struct marks_reading *reading);

static void finish(struct marks_reading *reading, enum status status, const char *text)
{
    net_timer_stop(reading->producer->client->loop, &reading->retry);
    cluster_unwatch(&reading->watcher);
    reading->is_over = true;
    reading->done(reading, status, text);
}

static void on_retry(struct net_timer *timer)
{
    ask(CONTAINER_OF(timer, struct marks_reading, retry));
}

static void ask_again(struct marks_reading *reading, const char *why)
{
    uint64_t now = clock_steady_ms();
    if (now >= reading->deadline_ms) {
        finish(reading, STATUS_UNAVAILABLE, why);
        return;
    }
    cluster_doubt(reading->producer->client->cluster, reading->producer->stream);
    handle_timer(reading->producer->client, &reading->retry, now + RETRY_MS, on_retry);
}

static struct lane *lane_of_shard(const struct weir_producer *producer, uint32_t shard)
{
    for (uint32_t i = 0; i < producer->lane_count; i++) {
        if (producer->lanes[i]->shard == shard) {
            return producer->lanes[i];
        }
    }
    return NULL;
}

NODISCARD static enum status take(struct marks_reading *reading, const Weir__ProducerMarkReply *has,
                                  const struct route_shard *row)
{
    struct weir_producer *producer = reading->producer;
    struct lane *lane = lane_of_shard(producer, reading->shard);
    if (!has->known) {
        return STATUS_OK;
    }
    if (lane != NULL) {
        lane->delivery.epoch = (uint16_t)has->epoch;
        lane->delivery.next_sequence = has->next_sequence;
    }
    struct mark_row *grown =
        realloc(producer->marks, (producer->mark_count + (size_t)1) * sizeof(*grown));
    if (grown == NULL || has->mark.len != HASH_KEY_BYTES) {
        producer->marks = grown != NULL ? grown : producer->marks;
        return grown == NULL ? STATUS_NO_MEMORY : STATUS_CORRUPT;
    }
    struct hash_key key = hash_key_from_bytes(has->mark.data);
    struct weir_mark mark = {key.high, key.low};
    producer->marks = grown;
    grown[producer->mark_count++] = (struct mark_row){row->range, mark, has->append_ms};
    producer->highest = compare(mark, producer->highest) > 0 ? mark : producer->highest;
    return STATUS_OK;
}

static const struct route_shard *row_of(const struct marks_reading *reading)
{
    const struct route_stream *stream = route_stream(
        cluster_metadata(reading->producer->client->cluster), reading->producer->stream);
    return stream != NULL && reading->shard < stream->shard_count ? &stream->shards[reading->shard]
                                                                  : NULL;
}

static void on_reply(struct session_request *request, const struct session_reply *reply)
{
    struct marks_reading *reading = CONTAINER_OF(request, struct marks_reading, request);
    const struct route_shard *row = row_of(reading);
    reading->is_asking = false;
    if (reply->status == STATUS_UNSUPPORTED || reply->status == STATUS_DENIED) {
        finish(reading, reply->status,
               reply->status == STATUS_DENIED
                   ? reply->error.text
                   : "a broker is too old to know producers with an identity");
        return;
    }
    if (reply->status != STATUS_OK || row == NULL) {
        ask_again(reading,
                  "a shard's leader did not return the last record of this producer identity");
        return;
    }
    Weir__ProducerMarkReply *has =
        weir__producer_mark_reply__unpack(NULL, reply->body.size, reply->body.data);
    enum status status = has != NULL ? STATUS_OK : STATUS_CORRUPT;
    /* An open shard refuses whoever does not know all it has; a closed one is not asked again. */
    bool is_final = has != NULL && (has->sealed || !route_is_closed(row));
    if (is_final) {
        status = take(reading, has, row);
    }
    weir__producer_mark_reply__free_unpacked(has, NULL);
    if (status != STATUS_OK) {
        finish(reading, status, status_text(status));
    } else if (!is_final) {
        ask_again(reading, "a closed shard has no leader that has all of it");
    } else {
        reading->shard++;
        ask(reading);
    }
}

static void ask(struct marks_reading *reading)
{
    struct cluster *cluster = reading->producer->client->cluster;
    const struct route_shard *row;
    while ((row = row_of(reading)) != NULL && !row->open && !route_is_closed(row)) {
        reading->shard++; /* deleted, or not begun */
    }
    if (row == NULL) {
        finish(reading, STATUS_OK, "");
        return;
    }
    uint32_t serial;
    struct session *session = cluster_replica(cluster, row, row->leader_broker, &serial);
    Weir__ProducerMark body = WEIR__PRODUCER_MARK__INIT;
    body.shard = (uint64_t)reading->producer->stream << 32 | reading->shard;
    body.producer = reading->producer->id;
    enum status status =
        session == NULL
            ? STATUS_UNAVAILABLE
            : session_call(session, RPC_PRODUCER_MARK, (struct session_payload){.body = &body.base},
                           ATTEMPT_MS, &reading->request, on_reply);
    reading->is_asking = status == STATUS_OK;
    if (status != STATUS_OK) {
        ask_again(reading, "the leader of a shard cannot be reached");
    }
}

static void on_change(struct cluster_watcher *watcher)
{
    struct marks_reading *reading = CONTAINER_OF(watcher, struct marks_reading, watcher);
    if (cluster_is_closing(reading->producer->client->cluster) && !reading->is_asking) {
        finish(reading, STATUS_CLOSING, "the client is being closed");
    }
}

void marks_read(struct marks_reading *reading)
{
    list_init(&reading->watcher.node);
    reading->watcher.changed = on_change;
    cluster_watch(reading->producer->client->cluster, &reading->watcher);
    ask(reading);
}
