#include "apps/delivery/destination/weir/flight.h"

#include <inttypes.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/clock.h"
#include "client/producer/stall.h"
#include "lib/kafka_batch/whole.h"

enum {
    STALL_MS =
        20000, /* without an acknowledgement; then the attempt fails, unless the link is busy */
    STOP_LOOK_MS = 100,
    RECORDS_A_PUT = 256, /* under one lock, so that libweir fills its batches */
    WRAPPED_BYTES_A_PUT = 1024 * 1024,
};

/* The context of a record's put. */
struct ticket {
    struct flight *flight;
    size_t at;
};

/* Acknowledgements come on libweir's thread, so `lock` guards this struct and the receipt. */
struct flight {
    pthread_mutex_t lock;
    pthread_cond_t acknowledged;
    struct flight_options options;
    size_t waiting;            /* records that were put, and have no acknowledgement */
    uint64_t answers;          /* acknowledgements so far */
    bool is_in_doubt;          /* a record has failed, and may be stored */
    bool has_too_large;        /* such a record was left out, and is still pending */
    struct weir_error failure; /* the first one */

    /* The owner's: records that are not put yet. */
    struct weir_record staged[RECORDS_A_PUT];
    char positions[RECORDS_A_PUT][24];
    size_t count;
    struct buf wrapped;      /* their data, one after another, if they are whole */
    struct ticket tickets[]; /* by their place in the receipt */
};

/* With the lock. */
static void settle(const struct ticket *ticket)
{
    if (ticket->flight->options.receipt != NULL) {
        receipt_settle(ticket->flight->options.receipt, ticket->at, 1, RECORD_DELIVERED);
    }
}

static void note_put_failure(struct flight *flight, enum weir_status status, const char *text)
{
    if (flight->failure.status == WEIR_OK) {
        flight->failure.status = status;
        (void)snprintf(flight->failure.text, sizeof(flight->failure.text), "%s", text);
    }
}

static void on_acknowledged(const struct weir_ack *ack, void *context)
{
    const struct ticket *ticket = context;
    struct flight *flight = ticket->flight;
    (void)pthread_mutex_lock(&flight->lock);
    if (ack->status == WEIR_OK) {
        settle(ticket);
    } else {
        flight->is_in_doubt |= ack->status == WEIR_UNCERTAIN;
        note_put_failure(flight, ack->status, ack->text != NULL ? ack->text : "");
    }
    flight->waiting--;
    flight->answers++;
    (void)pthread_cond_signal(&flight->acknowledged);
    (void)pthread_mutex_unlock(&flight->lock);
}

/* With the lock, which is free meanwhile. Fails the flight at *until_ms, and postpones that time while
 * a slow link is still carrying the flight. */
static void check_stall(struct flight *flight, struct weir_producer *producer, uint64_t *until_ms)
{
    uint64_t before = flight->answers;
    struct weir_error why = {0};
    (void)pthread_mutex_unlock(&flight->lock);
    enum weir_status status = producer_check_progress(producer, &why);
    (void)pthread_mutex_lock(&flight->lock);
    if (status == WEIR_OK) {
        *until_ms = clock_steady_ms() + STALL_MS;
    } else if (flight->answers == before && clock_steady_ms() >= *until_ms) {
        struct error stall;
        (void)error_set(&stall, STATUS_TIMEOUT, "it has acknowledged no record for 20 seconds: %s",
                        why.text);
        note_put_failure(flight, WEIR_TIMEOUT, stall.text);
    }
}

/* With the lock. Returns after a further acknowledgement, or with a failure. A single check would not
 * do: between a batch's last bytes and its acknowledgement, a slow link looks like a silent one. */
static void await_answer(struct flight *flight, struct weir_producer *producer,
                         const atomic_bool *stop)
{
    enum { CHECK_EVERY_MS = STALL_MS / 10 };
    uint64_t before = flight->answers, until_ms = clock_steady_ms() + STALL_MS;
    uint64_t check_ms = clock_steady_ms() + CHECK_EVERY_MS;
    while (flight->answers == before && flight->failure.status == WEIR_OK) {
        if (atomic_load(stop)) {
            note_put_failure(flight, WEIR_CANCELLED, "the shard is given up");
        } else if (clock_steady_ms() >= check_ms) {
            check_stall(flight, producer, &until_ms);
            check_ms = clock_steady_ms() + CHECK_EVERY_MS;
        } else {
            (void)clock_wait(&flight->acknowledged, &flight->lock, clock_after_ms(STOP_LOOK_MS));
        }
    }
}

/* With the lock, which is free meanwhile. */
static void put_all(struct flight *flight, struct weir_producer *producer,
                    const struct weir_record *records, size_t count, const atomic_bool *stop)
{
    enum weir_status status = WEIR_OK;
    while (count > 0 && flight->failure.status == WEIR_OK) {
        /* Repeats come in runs, and libweir would hash the keys after each one in vain. */
        size_t offered = status == WEIR_EXISTS ? 1 : count, taken = 0;
        uint64_t answers = flight->answers;
        flight->waiting += offered;
        (void)pthread_mutex_unlock(&flight->lock);
        status = weir_put_many(producer, records, offered, on_acknowledged, &taken);
        (void)pthread_mutex_lock(&flight->lock);
        flight->waiting -= offered - taken;
        if (status == WEIR_EXISTS) {
            settle(records[taken++].context);
        } else if (status == WEIR_TOO_LARGE) {
            flight->has_too_large = true;
            taken++;
        } else if (status == WEIR_BUSY && flight->waiting == 0) {
            sched_yield(); /* libweir frees the room just after the last acknowledgement */
        } else if (status == WEIR_BUSY && flight->answers == answers) {
            await_answer(flight, producer, stop);
        } else if (status != WEIR_OK && status != WEIR_BUSY) {
            note_put_failure(flight, status, weir_status_text(status));
        }
        records += taken;
        count -= taken;
    }
}

struct flight *flight_new(const struct flight_options *options)
{
    struct flight *flight =
        calloc(1, sizeof(*flight) + (options->records + 1) * sizeof(struct ticket));
    if (flight == NULL) {
        return NULL;
    }
    (void)pthread_mutex_init(&flight->lock, NULL);
    (void)pthread_cond_init(&flight->acknowledged, NULL);
    flight->options = *options;
    for (size_t at = 0; at <= options->records; at++) {
        flight->tickets[at] = (struct ticket){flight, at};
    }
    return flight;
}

bool flight_flush(struct flight *flight)
{
    for (size_t i = 0, at = 0; flight->options.is_whole && i < flight->count; i++) {
        flight->staged[i].data = flight->wrapped.data + at;
        at += flight->staged[i].data_size;
    }
    (void)pthread_mutex_lock(&flight->lock);
    put_all(flight, flight->options.producer, flight->staged, flight->count, flight->options.stop);
    bool is_good = flight->failure.status == WEIR_OK;
    (void)pthread_mutex_unlock(&flight->lock);
    flight->count = flight->wrapped.size = 0;
    return is_good;
}

bool flight_add(struct flight *flight, const struct outgoing *record)
{
    CHECK(record->at <= flight->options.records);
    struct bytes key = record->key;
    if (key.size == 0) {
        char *position = flight->positions[flight->count];
        (void)snprintf(position, sizeof(*flight->positions), "%" PRIu64, record->mark.high);
        key = bytes_of_string(position);
    }
    const struct weir_record_details plain = {.key = record->key.size > 0 ? record->key.data : NULL,
                                              .key_size = record->key.size,
                                              .created_ms = (int64_t)record->arrival_ms};
    size_t before = flight->wrapped.size;
    /* As in transfer_send(). */
    CHECK(!flight->options.is_whole ||
          whole_wrap(record->details != NULL ? record->details : &plain, key, record->data,
                     &flight->wrapped) == STATUS_OK);
    flight->staged[flight->count++] = (struct weir_record){
        .key = key.data,
        .key_size = key.size,
        .data = record->data.data,
        .data_size = flight->options.is_whole ? flight->wrapped.size - before : record->data.size,
        .context = &flight->tickets[record->at],
        .mark = record->mark};
    return (flight->count < RECORDS_A_PUT && flight->wrapped.size < WRAPPED_BYTES_A_PUT) ||
           flight_flush(flight);
}

bool flight_wait(struct flight *flight, struct weir_error *why)
{
    (void)flight_flush(flight);
    (void)pthread_mutex_lock(&flight->lock);
    while (flight->waiting > 0 && flight->failure.status == WEIR_OK) {
        await_answer(flight, flight->options.producer, flight->options.stop);
    }
    /* Only now, when the first pending record is such a one, may it be rejected. */
    if (flight->has_too_large && flight->options.receipt != NULL) {
        note_put_failure(flight, WEIR_TOO_LARGE, "a record is too large with its details");
    }
    *why = flight->failure;
    (void)pthread_mutex_unlock(&flight->lock);
    return why->status == WEIR_OK;
}

bool flight_free(struct flight *flight)
{
    CHECK(flight->waiting == 0);
    bool is_in_doubt = flight->is_in_doubt;
    buf_release(&flight->wrapped);
    (void)pthread_cond_destroy(&flight->acknowledged);
    (void)pthread_mutex_destroy(&flight->lock);
    free(flight);
    return is_in_doubt;
}
