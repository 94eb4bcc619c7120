/* One shard: its reader, what it hands to the program, and the program's checkpoints. */
#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "client/consumer/consumer.h"
#include "client/reader/misrouted.h"
#include "client/reader/reader.h"

enum { UNKNOWN_SHARD_TRIES = 5 /* about 6 s */ };

struct weir_lease *lease_new(struct weir_consumer *consumer, const char *stream, uint64_t shard)
{
    struct weir_lease *lease = calloc(1, sizeof(*lease));
    if (lease == NULL) {
        return NULL;
    }
    lease->consumer = consumer;
    lease->number = (uint32_t)shard;
    (void)snprintf(lease->stream, sizeof(lease->stream), "%s", stream);
    weir_shard_id(lease->number, lease->shard_id);
    list_init(&lease->checkpoint);
    list_init(&lease->job);
    list_init(&lease->resumed);
    list_init(&lease->lagging);
    return lease;
}

/* ---- reading ---- */

const struct route_shard *lease_row(const struct weir_lease *lease)
{
    const struct route *metadata = cluster_metadata(lease->consumer->client->cluster);
    const struct route_stream *stream = route_stream(metadata, (uint32_t)(lease->core.shard >> 32));
    return stream != NULL && lease->number < stream->shard_count &&
                   stream->shards[lease->number].shard != 0
               ? &stream->shards[lease->number]
               : NULL;
}

/* Whether the controllers consider the shard readable. */
static bool has_leader(const struct weir_lease *lease)
{
    const struct route_shard *row = lease_row(lease);
    const struct route *metadata = cluster_metadata(lease->consumer->client->cluster);
    const struct route_broker *leader =
        row != NULL ? route_broker(metadata, row->leader_broker) : NULL;
    return leader != NULL && leader->alive;
}

/* A denial ends the worker: it would keep shards from workers that are allowed to read them. */
static void report_read_error(struct weir_lease *lease, const struct weir_error *error)
{
    struct weir_consumer *consumer = lease->consumer;
    if (lease->core.phase != CORE_RUNNING || error->status == WEIR_CANCELLED) {
        return;
    }
    if (lease->reader != NULL && lease->reader->verify.has_diverged) {
        core_rewind(&consumer->core, &lease->core, lease->reader->verify.diverged_at);
        consumer_trouble(
            consumer, lease, STATUS_UNAVAILABLE,
            "the shard was rolled back: it resumes before the first record that differs");
        return;
    }
    lease->is_cut_off =
        lease->reader != NULL && reader_is_unanswered(lease->reader) && has_leader(lease);
    if (error->status != WEIR_DENIED) {
        consumer_trouble(consumer, lease, (enum status)error->status, error->text);
    } else if (consumer->core.failed == STATUS_OK) {
        (void)snprintf(consumer->failed_text, sizeof(consumer->failed_text), "%s", error->text);
        core_denied(&consumer->core, consumer->failed_text);
    }
}

static void on_opened(struct weir_reader *reader, const struct weir_error *error, void *context)
{
    struct weir_lease *lease = context;
    struct weir_consumer *consumer = lease->consumer;
    uint64_t now = clock_steady_ms();
    if (reader != NULL && reader->stream != (uint32_t)(lease->core.shard >> 32)) {
        lease_close(lease); /* the lease of the old one goes away soon */
        consumer_trouble(consumer, lease, STATUS_NOT_FOUND, "the stream was deleted and recreated");
        core_open_failed(&consumer->core, &lease->core, now);
    } else if (reader != NULL) {
        struct mark from = lease->core.from;
        if (from.kind == MARK_AT && reader->offset > from.offset && !reader->is_gapless) {
            core_note_gaps(&lease->core, GAP_EXPIRED);
        }
        core_store_origin(&lease->core);
        core_opened(&consumer->core, &lease->core, reader->offset, now);
    } else {
        report_read_error(lease, error);
        lease->reader = NULL;
        core_open_failed(&consumer->core, &lease->core, now);
    }
    consumer_pump(consumer);
}

/* The reader was opened only to ask for the tip. For the core, the opening goes on. */
static void on_tip(struct weir_reader *reader, const struct weir_error *error, void *context)
{
    struct weir_lease *lease = context;
    if (reader == NULL) {
        on_opened(NULL, error, lease);
        return;
    }
    lease->tip = reader->offset;
    lease->has_tip = true;
    lease_close(lease);
    if (lease->core.phase == CORE_RUNNING) {
        lease_open(lease);
    } else {
        core_open_failed(&lease->consumer->core, &lease->core, clock_steady_ms());
    }
    consumer_pump(lease->consumer);
}

static void options_of(const struct weir_lease *lease, char sequence[WEIR_SEQUENCE_NUMBER_BYTES],
                       struct weir_reader_options *out)
{
    const struct weir_consumer *consumer = lease->consumer;
    const struct mark from = lease->core.from;
    *out = (struct weir_reader_options){.deaggregate = true, .push = consumer->push};
    if (from.kind == MARK_NEWEST || lease_needs_tip(lease)) {
        out->from = WEIR_LATEST;
    } else if (from.kind == MARK_TIME) {
        out->from = WEIR_AT_TIMESTAMP;
        out->timestamp_ms = from.time_ms;
    } else if (from.kind == MARK_AT) {
        const struct weir_position position = {
            .shard_created_s = lease->created_s, .shard = lease->number, .offset = from.offset};
        weir_sequence_number(&position, sequence);
        out->from = WEIR_AT_SEQUENCE_NUMBER;
        out->sequence_number = sequence;
    }
}

void lease_open(struct weir_lease *lease)
{
    struct weir_consumer *consumer = lease->consumer;
    const struct route_shard *row = lease_row(lease);
    if (row == NULL) {
        if (lease->core.open_failures >= UNKNOWN_SHARD_TRIES) {
            lease->is_cut_off = true;
            consumer_trouble(consumer, lease, STATUS_UNAVAILABLE,
                             "the shard is not in the metadata that this worker has received");
        }
        cluster_doubt(consumer->client->cluster, (uint32_t)(lease->core.shard >> 32));
        core_open_failed(&consumer->core, &lease->core, clock_steady_ms());
        return;
    }
    char sequence[WEIR_SEQUENCE_NUMBER_BYTES];
    struct weir_reader_options options;
    lease->created_s = row->created_s;
    options_of(lease, sequence, &options);
    enum status status = reader_open(
        consumer->client, lease->stream, lease->number, &options, consumer->wants_details,
        OPEN_READER_MS, lease_needs_tip(lease) ? on_tip : on_opened, lease, &lease->reader, NULL);
    if (status != STATUS_OK) {
        consumer_trouble(consumer, lease, status, status_text(status));
        core_open_failed(&consumer->core, &lease->core, clock_steady_ms());
        return;
    }
    lease->reader->is_leased = true;
    lease->reader->opening.awaits_reply = true;
    lease->reader->opening.learns_history = true;
    lease->reader->history = lease->history;
    lease->reader->coder = &consumer->coder;
    reader_limit(lease->reader, core_read_bytes(&consumer->core, &lease->core));
}

static void note_lag(struct weir_lease *lease, const struct weir_records *records)
{
    lease->tip_records = records->records_behind;
    lease->tip_is_upper_bound = weir_records_behind_is_upper_bound(records);
    lease->tip_bytes = records->bytes_behind;
    lease->tip_ms = records->millis_behind;
    if (records->count > 0) {
        lease->newest_ms = records->records[records->count - 1].position.arrival_ms;
    }
}

static void keep(struct weir_lease *lease, struct weir_records *records)
{
    struct weir_consumer *consumer = lease->consumer;
    struct fetched *fetched = calloc(1, sizeof(*fetched));
    if (fetched == NULL) {
        weir_records_free(records);
        core_fetch_failed(&consumer->core, &lease->core, clock_steady_ms());
        return;
    }
    fetched->records = records;
    fetched->core.records = records->records;
    fetched->core.count = (uint32_t)records->count;
    fetched->core.fetched_ms = clock_steady_ms();
    fetched->left = bytes_of_records(records->records, records->count);
    fetched->core.bytes = records_block_bytes(CONTAINER_OF(records, struct records_block, records));
    core_note_demand(&consumer->core, &lease->core, records->bytes_behind > 0);
    core_fetched(&consumer->core, &lease->core, &fetched->core, records->next_offset);
    fetched->left -= bytes_of_records(records->records, fetched->core.taken); /* at a checkpoint */
}

/* An empty answer may mean that the reader is retrying. */
static void note_health(struct weir_lease *lease, const struct weir_records *records)
{
    struct weir_error error;
    if (weir_records_are_unreachable(records) && lease->reader != NULL &&
        !MUTANT_IS(CONSUMER_MUTANT_SILENT_WITHOUT_BROKERS)) {
        reader_why_failing(lease->reader, &error);
        /* Each replica has its own words for one outage. */
        report_read_error(lease, error.status == lease->trouble.error.status ? &lease->trouble.error
                                                                             : &error);
    } else {
        lease->is_cut_off = false;
        consumer_end_trouble(lease->consumer, lease);
    }
}

uint64_t consumer_take_misrouted(struct weir_consumer *consumer)
{
    return atomic_exchange(&consumer->misrouted, 0);
}

static void on_got(struct weir_records *records, const struct weir_error *error, void *context)
{
    struct weir_lease *lease = context;
    struct weir_consumer *consumer = lease->consumer;
    if (lease->reader != NULL) {
        lease->history = lease->reader->history;
    }
    if (records != NULL) {
        note_health(lease, records);
        atomic_fetch_add(&consumer->misrouted, records_misrouted(records));
        core_note_gaps(&lease->core,
                       (records->skipped ? GAP_EXPIRED : 0U) | (records->lost ? GAP_LOST : 0U));
    }
    if (records == NULL) {
        report_read_error(lease, error);
        core_fetch_failed(&consumer->core, &lease->core, clock_steady_ms());
    } else if (records->ended) {
        weir_records_free(records);
        lease->tip_records = lease->tip_bytes = lease->tip_ms = 0;
        core_ended(&consumer->core, &lease->core);
    } else {
        note_lag(lease, records);
        if (records->count > 0) {
            keep(lease, records);
        } else {
            if (!records->working && !weir_records_are_unreachable(records)) {
                lease_note_tip(lease);
            }
            weir_records_free(records);
            core_fetched_nothing(&consumer->core, &lease->core);
        }
        lease_note_lag(lease);
    }
    consumer_pump(consumer);
}

void lease_fetch(struct weir_lease *lease)
{
    reader_limit(lease->reader, core_read_bytes(&lease->consumer->core, &lease->core));
    enum weir_status status = weir_reader_get_async(lease->reader, FETCH_WAIT_MS, on_got, lease);
    CHECK(status == WEIR_OK); /* the core asks for one at a time */
}

void lease_close(struct weir_lease *lease)
{
    lease->reader->coder = &lease->reader->own_coder; /* it may outlive the consumer */
    weir_reader_close(lease->reader);
    lease->reader = NULL;
}

void lease_drop(struct core_batch *batch)
{
    struct fetched *fetched = CONTAINER_OF(batch, struct fetched, core);
    weir_records_free(fetched->records);
    free(fetched);
}

/* ---- delivering ---- */

void lease_deliver(struct weir_lease *lease, const struct core_effect *effect)
{
    lease->kind = effect->job;
    lease->hand_over = effect->hand_over;
    lease->job_end = lease->core.delivered;
    lease->queued_ms = clock_steady_ms();
    lease->begun_ms = 0;
    lease->is_declined = lease->is_dead_letter = false;
    lease->earlier_attempts = core_earlier_attempts(&lease->core);
    lease->job_error[0] = '\0';
    lease->start = (struct weir_lease_start){.fresh = lease->core.start.kind != MARK_AT,
                                             .offset = lease->core.start.offset,
                                             .sub_sequence = lease->core.start.sub,
                                             .shard_created_s = lease->created_s,
                                             .pending = lease->core.has_pending,
                                             .pending_end = lease->core.pending.kind == MARK_END,
                                             .pending_offset = lease->core.pending.offset,
                                             .pending_sub_sequence = lease->core.pending.sub,
                                             .pending_note = lease->core.pending_note.data,
                                             .pending_note_size = lease->core.pending_note.size};
    lease->sought = (struct mark){.kind = MARK_OLDEST};
    if (effect->job == JOB_RECORDS && !lease_fill_delivery(lease, effect)) {
        consumer_trouble(lease->consumer, lease, STATUS_NO_MEMORY, "out of memory");
        core_processed(&lease->consumer->core, &lease->core, false, lease->queued_ms);
        return;
    }
    consumer_run(lease);
}

/* A place inside the aggregated record before the checkpoint may be its end. */
static void seek_as_asked(struct weir_lease *lease)
{
    const struct mark start = lease->core.start, sought = lease->sought;
    if (start.kind == MARK_AT && sought.offset + (sought.sub > 0) < start.offset) {
        client_log(TRACE_WARNING, "consumer",
                   "%s: %s of %s: the program seeks back to offset %" PRIu64
                   " from its checkpoint at %" PRIu64
                   "; weirctl app skip and app reset do not move a position that it keeps itself",
                   lease->consumer->application, lease->shard_id, lease->stream, sought.offset,
                   start.offset);
    }
    core_seek(&lease->consumer->core, &lease->core, sought);
}

void lease_processed(struct weir_lease *lease)
{
    struct core *core = &lease->consumer->core;
    lease_end_job_trouble(lease);
    lease_end_delivery(lease);
    if (lease->is_declined) {
        core_declined(core, &lease->core);
        return;
    }
    if (lease->kind == JOB_RECORDS && lease->good) {
        core_timed(&lease->core, lease->took_ms);
    }
    if (lease->sought.kind == MARK_AT && lease->good) {
        seek_as_asked(lease);
    }
    if (lease->is_dead_letter) {
        core_passed(core, &lease->core, clock_steady_ms());
    } else {
        core_processed(core, &lease->core, lease->good, clock_steady_ms());
    }
    lease_note_lag(lease);
    lease_note_result(lease);
}

void lease_withdraw(struct weir_lease *lease)
{
    enum core_phase phase = lease->core.phase;
    client_log(phase == CORE_LOST ? TRACE_WARNING : TRACE_INFO, "consumer", "%s: %s of %s: %s",
               lease->consumer->application, lease->shard_id, lease->stream,
               phase == CORE_LOST       ? "the lease is lost"
               : phase == CORE_FINISHED ? "finished"
                                        : "handing it over");
    if (consumer_unqueue_job(lease)) {
        lease->is_declined = true;
        lease_processed(lease);
    }
    if (lease->core.reader == READER_OPENING) {
        reader_cancel_opening(lease->reader);
    }
}

/* ---- the program's side ---- */

enum weir_lease_state weir_lease_get_state(const struct weir_lease *lease)
{
    return core_state(&lease->consumer->core, &lease->core, clock_steady_ms());
}

const char *weir_lease_stream(const struct weir_lease *lease)
{
    return lease->stream;
}

const char *weir_lease_shard(const struct weir_lease *lease)
{
    return lease->shard_id;
}

uint32_t weir_lease_shard_number(const struct weir_lease *lease)
{
    return lease->number;
}

struct weir_consumer *weir_lease_consumer(const struct weir_lease *lease)
{
    return lease->consumer;
}

void weir_lease_set_data(struct weir_lease *lease, void *data)
{
    lease->data = data;
}

void *weir_lease_data(const struct weir_lease *lease)
{
    return lease->data;
}

struct lease_memo lease_get_memo(struct weir_lease *lease)
{
    (void)pthread_mutex_lock(&lease->consumer->lock);
    const struct lease_memo memo = lease->memo;
    (void)pthread_mutex_unlock(&lease->consumer->lock);
    return memo;
}

void lease_set_memo(struct weir_lease *lease, const struct lease_memo *memo)
{
    (void)pthread_mutex_lock(&lease->consumer->lock);
    lease->memo = *memo;
    (void)pthread_mutex_unlock(&lease->consumer->lock);
}

struct checkpoint_call {
    struct core_request request;
    struct net_mail mail;
    struct weir_lease *lease;
    weir_done_fn *done;
    void *context;
};

void lease_answer(struct core_request *request)
{
    struct checkpoint_call *call = CONTAINER_OF(request, struct checkpoint_call, request);
    struct weir_error error = {.status = WEIR_OK};
    if (request->status != STATUS_OK) {
        (void)handle_error(&error, request->status, "%s: %s", call->lease->shard_id, request->text);
    }
    if (call->done != NULL) {
        call->done(&error, call->context);
    }
    free(call);
}

static void on_checkpoint(struct net_mail *mail)
{
    struct checkpoint_call *call = CONTAINER_OF(mail, struct checkpoint_call, mail);
    struct weir_consumer *consumer = call->lease->consumer;
    core_checkpoint(&consumer->core, &call->lease->core, &call->request, clock_steady_ms());
    consumer_pump(consumer);
}

/* Which of the calls it is, and what it has beside its record. */
enum phase { CHECKPOINT, PREPARE, COMMIT };
struct prepared {
    const struct weir_read_record *processed; /* checkpointed in the same step; NULL: nothing is */
    const void *note;
    size_t note_size;
};

NODISCARD static enum weir_status send_checkpoint(struct weir_lease *lease,
                                                  const struct weir_read_record *record,
                                                  enum phase phase, const struct prepared *more,
                                                  weir_done_fn *done, void *context)
{
    if (handle_is_inherited(lease->consumer->client) ||
        (more != NULL && more->note_size > CORE_NOTE_BYTES)) {
        return WEIR_INVALID;
    }
    struct checkpoint_call *call = calloc(1, sizeof(*call));
    if (call == NULL) {
        return WEIR_NO_MEMORY;
    }
    call->lease = lease;
    call->done = done;
    call->context = context;
    (void)pthread_mutex_lock(&lease->consumer->lock);
    call->request.seen = lease->seen;
    (void)pthread_mutex_unlock(&lease->consumer->lock);
    call->request.last = record == NULL;
    call->request.prepare = phase == PREPARE;
    call->request.commit = phase == COMMIT;
    if (record != NULL) {
        call->request.mark = mark_behind(record);
    }
    if (more != NULL && more->note_size > 0) {
        call->request.note.size = (uint16_t)more->note_size;
        memcpy(call->request.note.data, more->note, more->note_size);
    }
    if (more != NULL && more->processed != NULL) {
        call->request.advance = true;
        call->request.done = mark_behind(more->processed);
    }
    call->mail.run = on_checkpoint;
    net_mailbox_send(lease->consumer->client->mailbox, &call->mail);
    return WEIR_OK;
}

NODISCARD static enum weir_status wait_checkpoint(struct weir_lease *lease,
                                                  const struct weir_read_record *record,
                                                  enum phase phase, const struct prepared *more,
                                                  struct weir_error *error)
{
    enum weir_status status = handle_check_blocking(lease->consumer->client, error);
    if (status != WEIR_OK) {
        return status;
    }
    struct waiter waiter;
    waiter_init(&waiter);
    status = send_checkpoint(lease, record, phase, more, waiter_done, &waiter);
    if (status != WEIR_OK) {
        struct weir_error refused;
        (void)handle_error(&refused, (enum status)status,
                           status == WEIR_INVALID ? "a note has at most 256 bytes"
                                                  : "out of memory");
        waiter_wake(&waiter, NULL, &refused);
    }
    return waiter_wait(&waiter, NULL, error);
}

enum weir_status weir_lease_checkpoint_async(struct weir_lease *lease,
                                             const struct weir_read_record *record,
                                             weir_done_fn *done, void *context)
{
    return send_checkpoint(lease, record, CHECKPOINT, NULL, done, context);
}

enum weir_status weir_lease_checkpoint(struct weir_lease *lease,
                                       const struct weir_read_record *record,
                                       struct weir_error *error)
{
    return wait_checkpoint(lease, record, CHECKPOINT, NULL, error);
}

enum weir_status weir_lease_prepare(struct weir_lease *lease, const struct weir_read_record *record,
                                    struct weir_error *error)
{
    return wait_checkpoint(lease, record, PREPARE, NULL, error);
}

enum weir_status weir_lease_prepare_noted(struct weir_lease *lease,
                                          const struct weir_read_record *record, const void *note,
                                          size_t note_size, struct weir_error *error)
{
    const struct prepared more = {.note = note, .note_size = note_size};
    return wait_checkpoint(lease, record, PREPARE, &more, error);
}

enum weir_status weir_lease_advance(struct weir_lease *lease,
                                    const struct weir_read_record *processed,
                                    const struct weir_read_record *next, const void *note,
                                    size_t note_size, struct weir_error *error)
{
    const struct prepared more = {.processed = processed, .note = note, .note_size = note_size};
    return wait_checkpoint(lease, next, PREPARE, &more, error);
}

enum weir_status weir_lease_prepare_async(struct weir_lease *lease,
                                          const struct weir_read_record *record, weir_done_fn *done,
                                          void *context)
{
    return send_checkpoint(lease, record, PREPARE, NULL, done, context);
}

enum weir_status weir_lease_commit(struct weir_lease *lease, struct weir_error *error)
{
    return wait_checkpoint(lease, NULL, COMMIT, NULL, error);
}

enum weir_status weir_lease_commit_async(struct weir_lease *lease, weir_done_fn *done,
                                         void *context)
{
    return send_checkpoint(lease, NULL, COMMIT, NULL, done, context);
}
