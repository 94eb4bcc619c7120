/* Sends a record that fails again and again to a queue or a stream, so that its shard goes on. */
#include <stdio.h>
#include <string.h>

#include <weir/producer.h>
#include <weir/queue.h>

#include "base/crc32c.h"
#include "base/text.h"
#include "client/consumer/consumer.h"

enum {
    DEFAULT_ATTEMPTS = 3,
    SEND_MS = 10000, /* well within the 30 s of a hand-over */
    ATTRIBUTES_MAX = 7,
    MESSAGE_ID_BYTES = 128,
};

static enum weir_status check_dead_letters(const struct weir_consumer *consumer,
                                           const struct weir_dead_letter_options *options,
                                           struct weir_error *error)
{
    const char *name = options->queue != NULL ? options->queue : options->stream;
    if (name == NULL || (options->queue != NULL && options->stream != NULL)) {
        return handle_error(error, STATUS_INVALID, "dead letters go to one queue or one stream");
    }
    if (name[0] == '\0' || strlen(name) >= DESTINATION_NAME_BYTES) {
        return handle_error(error, STATUS_INVALID, "'%.100s' is no name of a queue or stream",
                            name);
    }
    if (!consumer->core.options.automatic) {
        return handle_error(error, STATUS_INVALID,
                            "dead letters need automatic checkpoints: the checkpoint behind one "
                            "would also cover records that the program has not finished");
    }
    for (size_t i = 0; options->stream != NULL && i < consumer->stream_count; i++) {
        if (strcmp(consumer->streams[i], name) == 0) {
            return handle_error(error, STATUS_INVALID,
                                "the consumer reads %s, so its dead letters cannot go there", name);
        }
    }
    return WEIR_OK;
}

enum weir_status weir_consumer_set_dead_letters(struct weir_consumer *consumer,
                                                const struct weir_dead_letter_options *options,
                                                struct weir_error *error)
{
    if (handle_is_inherited(consumer->client)) {
        return handle_check_blocking(consumer->client, error);
    }
    enum weir_status status = check_dead_letters(consumer, options, error);
    if (status != WEIR_OK) {
        return status;
    }
    struct dead_letters chosen = {
        .to = options->queue != NULL ? DEAD_LETTERS_TO_QUEUE : DEAD_LETTERS_TO_STREAM,
        .attempts = options->attempts != 0 ? options->attempts : DEFAULT_ATTEMPTS};
    (void)snprintf(chosen.name, sizeof(chosen.name), "%s",
                   options->queue != NULL ? options->queue : options->stream);
    (void)pthread_mutex_lock(&consumer->lock);
    consumer->dead_letters = chosen;
    (void)pthread_mutex_unlock(&consumer->lock);
    return WEIR_OK;
}

uint64_t weir_consumer_dead_letter_count(struct weir_consumer *consumer)
{
    if (handle_is_inherited(consumer->client)) {
        return 0;
    }
    (void)pthread_mutex_lock(&consumer->lock);
    uint64_t count = consumer->dead_letter_count;
    (void)pthread_mutex_unlock(&consumer->lock);
    return count;
}

/* ---- sending ---- */

static enum weir_status put_dead_letter(const struct weir_lease *lease, const char *stream,
                                        struct weir_error *error)
{
    const struct weir_read_record *from = &lease->delivery.records[0];
    const struct bytes key =
        from->key_size > 0 ? bytes_of(from->key, from->key_size) : bytes_of_string(lease->shard_id);
    const struct weir_record record = {
        .key = key.data, .key_size = key.size, .data = from->data, .data_size = from->data_size};
    const struct weir_producer_options options = {.delivery_timeout_ms = SEND_MS};
    struct weir_producer *producer = NULL;
    struct weir_position position;
    enum weir_status status =
        weir_producer_open(lease->consumer->client, stream, &options, SEND_MS, &producer, error);
    if (status == WEIR_OK) {
        status = weir_put_wait(producer, &record, &position, error);
        weir_producer_close(producer);
    }
    return status;
}

struct letter_attributes {
    struct weir_queue_attribute list[ATTRIBUTES_MAX];
    size_t count;
};

/* SQS allows no empty value, and no control character in a String. */
static void add_attribute(struct letter_attributes *to, const char *name, struct bytes value)
{
    bool is_text = utf8_is_valid(value);
    for (size_t i = 0; i < value.size; i++) {
        is_text &= value.data[i] >= ' ';
    }
    CHECK(to->count < ATTRIBUTES_MAX);
    if (value.size > 0) {
        to->list[to->count++] = (struct weir_queue_attribute){.name = name,
                                                              .type = is_text ? "String" : "Binary",
                                                              .value = value.data,
                                                              .value_size = value.size};
    }
}

static enum weir_status send_dead_letter(const struct weir_lease *lease, const char *queue,
                                         const char *number, struct weir_error *error)
{
    const struct weir_consumer *consumer = lease->consumer;
    const struct weir_read_record *record = &lease->delivery.records[0];
    struct letter_attributes attributes = {0};
    add_attribute(&attributes, "Application", bytes_of_string(consumer->application));
    add_attribute(&attributes, "Stream", bytes_of_string(lease->stream));
    add_attribute(&attributes, "ShardId", bytes_of_string(lease->shard_id));
    add_attribute(&attributes, "SequenceNumber", bytes_of_string(number));
    add_attribute(&attributes, "PartitionKey", bytes_of(record->key, record->key_size));
    add_attribute(&attributes, "Error", bytes_of_string(lease->job_error));
    struct weir_queue_entry entry = {.body = record->data,
                                     .body_size = record->data_size,
                                     .attributes = attributes.list,
                                     .attribute_count = attributes.count};
    char id[MESSAGE_ID_BYTES];
    const char *suffix = strrchr(queue, '.');
    if (suffix != NULL && strcmp(suffix, ".fifo") == 0) {
        (void)snprintf(id, sizeof(id), "%x-%x-%s", (unsigned)(lease->core.shard >> 32),
                       crc32c(0, consumer->application, strlen(consumer->application)), number);
        entry.group = lease->shard_id;
        entry.deduplication_id = id;
    }
    enum weir_status status = WEIR_TOO_LARGE;
    if (entry.body_size > 0 && entry.body_size <= WEIR_QUEUE_MESSAGE_BYTES_MAX) {
        status = weir_queue_send(consumer->client, queue, &entry, 1, SEND_MS, NULL, error);
    }
    if (status == WEIR_TOO_LARGE || status == WEIR_INVALID) { /* no body that this queue takes */
        add_attribute(&attributes, "DataOmitted", bytes_of_string("true"));
        entry.attribute_count = attributes.count;
        entry.body = number;
        entry.body_size = strlen(number);
        status = weir_queue_send(consumer->client, queue, &entry, 1, SEND_MS, NULL, error);
    }
    return status;
}

bool lease_send_dead_letter(struct weir_lease *lease)
{
    struct weir_consumer *consumer = lease->consumer;
    (void)pthread_mutex_lock(&consumer->lock);
    const struct dead_letters where = consumer->dead_letters;
    (void)pthread_mutex_unlock(&consumer->lock);
    /* While the lease is leaving, a failure may only be the way out of a long callback. */
    if (where.to == DEAD_LETTERS_NOWHERE || lease->earlier_attempts + 1 < (int64_t)where.attempts ||
        weir_lease_get_state(lease) != WEIR_LEASE_HELD) {
        return false;
    }
    char number[WEIR_EXTENDED_SEQUENCE_NUMBER_BYTES];
    struct weir_error error = {.status = WEIR_OK};
    weir_extended_sequence_number(&lease->delivery.records[0], number);
    enum weir_status status = where.to == DEAD_LETTERS_TO_QUEUE
                                  ? send_dead_letter(lease, where.name, number, &error)
                                  : put_dead_letter(lease, where.name, &error);
    if (status != WEIR_OK) {
        char text[2 * WEIR_ERROR_TEXT_BYTES];
        (void)snprintf(text, sizeof(text), "the record cannot go to %.100s: %s", where.name,
                       error.text);
        weir_lease_set_error(lease, text);
        return false;
    }
    client_log(TRACE_WARNING, "consumer", "%s: %s of %s: record %s keeps failing, and went to %s",
               consumer->application, lease->shard_id, lease->stream, number, where.name);
    (void)pthread_mutex_lock(&consumer->lock);
    consumer->dead_letter_count++;
    (void)pthread_mutex_unlock(&consumer->lock);
    return true;
}
