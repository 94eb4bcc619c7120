/* A reader's life: opening, gets, closing. */
#include "client/reader/reader.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "client/reader/confirm.h"
#include "client/reader/decode.h"
#include "client/reader/misrouted.h"
#include "proto/wire/seqnum.h"

/* ---- records ---- */

/* Leaves out what lies behind the end that the options name. */
static void cut_at_end(struct reader_until *until, struct decoded *decoded)
{
    size_t count = 0;
    while (count < decoded->count && decoded->records[count].position.offset <= until->offset &&
           decoded->records[count].position.arrival_ms < until->ms) {
        count++;
    }
    until->reached = count < decoded->count || decoded->next_offset > until->offset;
    decoded->count = count;
}

static void tell_gaps(struct weir_reader *reader, struct weir_records *records)
{
    records->skipped = reader->skipped;
    records->lost = reader->lost;
    reader->skipped = reader->lost = reader->gap_was_told = false;
}

/* The caller may stop here. If it goes on, it may look at the flags only of the next records. */
static void tell_gaps_at_tip(struct weir_reader *reader, struct weir_records *records)
{
    records->skipped = reader->skipped;
    records->lost = reader->lost;
    reader->gap_was_told = reader->skipped || reader->lost;
}

void reader_keep(struct weir_reader *reader, struct records_block *block)
{
    struct decoded *decoded = &block->decoded;
    CHECK(reader->ready == NULL);
    cut_at_end(&reader->until, decoded);
    reader->skipped |= decoded->skipped;
    reader->lost |= decoded->lost;
    size_t early = 0; /* a time in the future was resolved to the tip */
    while (early < decoded->count &&
           decoded->records[early].position.arrival_ms < reader->since_ms) {
        early++;
    }
    if (decoded->count == early) {
        reader_push_taken(reader, block->size);
        weir_records_free(&block->records);
        return;
    }
    block->records = (struct weir_records){.count = decoded->count - early,
                                           .records = decoded->records + early,
                                           .data_key = decoded->data_key};
    tell_gaps(reader, &block->records);
    reader->ready = &block->records;
}

uint64_t records_misrouted(const struct weir_records *records)
{
    return ((const struct records_block *)records)->misrouted;
}

void reader_limit(struct weir_reader *reader, uint32_t bytes)
{
    reader->read_bytes = bytes;
    reader->decoded_max = MUTANT_IS(CONSUMER_MUTANT_DECODES_ALL) ? UINT32_MAX : bytes;
}

/* ---- gets ---- */

static void give(struct weir_reader *reader, struct weir_records *records,
                 const struct weir_error *error)
{
    struct reader_get get = reader->get;
    reader->get = (struct reader_get){0};
    net_timer_stop(reader->client->loop, &reader->patience);
    (void)pthread_mutex_lock(&reader->lock);
    reader->busy = false;
    (void)pthread_mutex_unlock(&reader->lock);
    if (records != NULL) {
        CONTAINER_OF(records, struct records_block, records)->misrouted = reader->misrouted;
        reader->misrouted = 0;
    }
    get.got(records, error, get.context);
}

/* What the next get is answered with; NULL: nothing has come. */
static struct weir_records *take_ready(struct weir_reader *reader)
{
    struct weir_records *records = reader->ready;
    reader->ready = NULL;
    if (records != NULL) {
        reader_push_taken(reader, CONTAINER_OF(records, struct records_block, records)->size);
    }
    return records;
}

void reader_answer(struct weir_reader *reader, bool at_tip, uint64_t behind_ms)
{
    struct weir_error ok = {.status = WEIR_OK};
    struct weir_records *records = take_ready(reader);
    if (records == NULL) {
        size_t length = strlen(reader->archive_error);
        struct records_block *block = calloc(1, sizeof(*block) + length + 1);
        if (block == NULL) {
            struct weir_error error;
            (void)handle_error(&error, STATUS_NO_MEMORY, "out of memory");
            give(reader, NULL, &error);
            return;
        }
        records = &block->records;
        records->at_tip = at_tip;
        records->over = reader->until.reached;
        records->damaged = reader->corrupt > 0;
        block->is_unreachable = reader_is_unreachable(reader);
        records->working = !at_tip && (reader->asked == ASK_VERIFY ||
                                       (reader->asked == ASK_READ && !reader->is_long_poll));
        records->millis_behind = behind_ms;
        records->records_behind = reader->records_behind;
        block->lacks_gaps = reader->behind_is_upper_bound;
        records->bytes_behind = reader->bytes_behind;
        records->next_offset = reader->offset;
        records->promised_ms = reader->promised_ms;
        if (records->over) {
            tell_gaps(reader, records);
        } else if (at_tip && reader->confirm_tip && !reader->gap_was_told) {
            tell_gaps_at_tip(reader, records);
        }
        if (length > 0) {
            records->archive_error = memcpy(block->text, reader->archive_error, length + 1);
        }
    }
    give(reader, records, &ok);
}

bool reader_answer_end(struct weir_reader *reader)
{
    const struct route *metadata = cluster_metadata(reader->client->cluster);
    const struct route_stream *stream = route_stream(metadata, reader->stream);
    if (stream == NULL || reader->shard >= stream->shard_count ||
        (!route_is_closed(&stream->shards[reader->shard]) &&
         !reader_shard_has_expired(reader, &stream->shards[reader->shard]))) {
        return false;
    }
    struct weir_error error = {.status = WEIR_OK};
    size_t count = 0;
    struct records_block *block = calloc(1, sizeof(*block));
    struct weir_child *children = calloc(stream->shard_count, sizeof(*children));
    if (block == NULL || children == NULL) {
        free(block);
        free(children);
        (void)handle_error(&error, STATUS_NO_MEMORY, "out of memory");
        give(reader, NULL, &error);
        return true;
    }
    for (uint32_t i = reader->shard + 1; i < stream->shard_count; i++) {
        const struct route_shard *row = &stream->shards[i];
        if (row->shard != 0 && !row->waiting && route_has_parent(row, reader->shard)) {
            children[count] = (struct weir_child){.shard = i, .parent_count = row->parent_count};
            memcpy(children[count].parents, row->parents, sizeof(row->parents));
            count++;
        }
    }
    block->children = children;
    block->records = (struct weir_records){
        .at_tip = true, .ended = true, .child_count = count, .children = children};
    tell_gaps(reader, &block->records);
    give(reader, &block->records, &error);
    return true;
}

void reader_fail(struct weir_reader *reader, enum status status, const char *text)
{
    (void)handle_error(&reader->fault, status, "%s", text);
    if (reader->opening.opened != NULL) {
        weir_reader_opened_fn *opened = reader->opening.opened;
        reader->opening.opened = NULL;
        reader->closing = true;
        reader_stop(reader);
        opened(NULL, &reader->fault, reader->opening.context);
    } else if (reader->get.waiting) {
        give(reader, NULL, &reader->fault);
    }
}

/* Whether the opening, or a get without a wait, goes on waiting for a broker. */
static bool expects_reply(const struct weir_reader *reader)
{
    if (reader->opening.opened != NULL) {
        return reader->opening.awaits_reply && reader->asked != ASK_NOTHING &&
               !reader_is_unreachable(reader);
    }
    return reader->get.waiting && reader->get.wait_ms == 0 && !reader->at_end &&
           !reader_is_unreachable(reader);
}

static void on_patience(struct net_timer *timer)
{
    struct weir_reader *reader = CONTAINER_OF(timer, struct weir_reader, patience);
    if (expects_reply(reader)) {
        handle_timer(reader->client, timer, clock_steady_ms() + NO_WAIT_CHECK_MS, on_patience);
    } else if (reader->opening.opened != NULL && reader->archive_error[0] != '\0') {
        reader_fail(reader, STATUS_TIMEOUT, reader->archive_error);
    } else if (reader->opening.opened != NULL) {
        char text[WEIR_ERROR_TEXT_BYTES];
        (void)snprintf(
            text, sizeof(text),
            "no broker answered in time where to begin in shard %u of '%s': weirctl shard "
            "list shows whether it has a leader",
            reader->shard, reader->opening.name);
        reader_fail(reader, STATUS_TIMEOUT, text);
    } else if (reader->get.waiting && reader->get.wait_ms == 0 && reader_is_unreachable(reader)) {
        struct weir_error error; /* an empty answer would be taken for the tip */
        reader_why_failing(reader, &error);
        error.status = WEIR_UNAVAILABLE;
        give(reader, NULL, &error);
    } else if (reader->get.waiting) {
        reader_answer(reader, false, 0);
    }
    reader_end_if_over(reader);
}

static void cancel_get(struct weir_reader *reader)
{
    struct weir_error error;
    (void)handle_error(&error, STATUS_CANCELLED, "the reader was closed");
    give(reader, NULL, &error);
}

static void on_get(struct net_mail *mail)
{
    struct weir_reader *reader = CONTAINER_OF(mail, struct weir_reader, get_mail);
    reader->get = reader->wanted;
    reader->get.waiting = true;
    reader->polling = reader->get.wait_ms > 0 && !reader->confirm_tip;
    if (reader->closing) { /* a callback asked while another thread closed it */
        cancel_get(reader);
    } else if (reader->fault.status != WEIR_OK) {
        give(reader, NULL, &reader->fault);
    } else if (reader->ready != NULL) {
        reader_answer(reader, false, 0);
    } else if (reader->asked == ASK_PUSH && reader->get.wait_ms == 0 && reader->caught_up &&
               reader->failing_ms == 0) {
        reader_answer(reader, true, 0);
    } else {
        if (reader->asked == ASK_READ && reader->is_long_poll && !reader->polling) {
            session_cancel(&reader->request); /* this get wants to know what is there now */
        }
        uint32_t wait_ms = reader->get.wait_ms > 0 ? reader->get.wait_ms : NO_WAIT_CHECK_MS;
        handle_timer(reader->client, &reader->patience, clock_steady_ms() + wait_ms, on_patience);
    }
    reader_look(reader);
    reader_end_if_over(reader);
}

enum weir_status weir_reader_get_async(struct weir_reader *reader, uint32_t wait_ms,
                                       weir_records_fn *got, void *context)
{
    if (handle_is_inherited(reader->client)) {
        return WEIR_INVALID;
    }
    (void)pthread_mutex_lock(&reader->lock);
    bool busy = reader->busy;
    reader->busy = true;
    (void)pthread_mutex_unlock(&reader->lock);
    if (busy) {
        return WEIR_BUSY;
    }
    reader->wanted = (struct reader_get){.wait_ms = wait_ms, .got = got, .context = context};
    reader->get_mail.run = on_get;
    net_mailbox_send(reader->client->mailbox, &reader->get_mail);
    return WEIR_OK;
}

enum { CONFIRM_AFTER_MAX_MS = 1000 };

static void on_confirm_after(struct net_mail *mail)
{
    struct weir_reader *reader = CONTAINER_OF(mail, struct weir_reader, confirm_mail);
    uint32_t before_ms = reader->confirm_after_ms;
    (void)pthread_mutex_lock(&reader->lock);
    reader->confirm_after_ms = reader->wanted_confirm_after_ms;
    reader->has_confirm_mail = false;
    (void)pthread_mutex_unlock(&reader->lock);
    if (reader->confirm_after_ms < before_ms && reader->asked == ASK_READ &&
        reader->fetch == NULL) {
        session_cancel(&reader->request); /* its reply leads to the next read */
    }
}

void reader_set_confirm_after(struct weir_reader *reader, uint32_t ms)
{
    CHECK(reader->confirm_tip && ms <= CONFIRM_AFTER_MAX_MS);
    (void)pthread_mutex_lock(&reader->lock);
    bool has_mail = reader->has_confirm_mail;
    reader->wanted_confirm_after_ms = ms;
    reader->has_confirm_mail = true;
    (void)pthread_mutex_unlock(&reader->lock);
    if (!has_mail) {
        reader->confirm_mail.run = on_confirm_after;
        net_mailbox_send(reader->client->mailbox, &reader->confirm_mail);
    }
}

static void got_for_waiter(struct weir_records *records, const struct weir_error *error,
                           void *context)
{
    waiter_wake(context, records, error);
}

enum weir_status weir_reader_get(struct weir_reader *reader, uint32_t wait_ms,
                                 struct weir_records **out, struct weir_error *error)
{
    enum weir_status status = handle_check_blocking(reader->client, error);
    if (status != WEIR_OK) {
        return status;
    }
    struct waiter waiter;
    waiter_init(&waiter);
    status = weir_reader_get_async(reader, wait_ms, got_for_waiter, &waiter);
    if (status != WEIR_OK) {
        struct weir_error refused;
        (void)handle_error(&refused, (enum status)status, "another get of this reader still waits");
        waiter_wake(&waiter, NULL, &refused);
    }
    void *result = NULL;
    status = waiter_wait(&waiter, &result, error);
    if (status == WEIR_OK) {
        *out = result;
    }
    return status;
}

/* ---- the end ---- */

static bool is_busy(struct weir_reader *reader)
{
    (void)pthread_mutex_lock(&reader->lock);
    bool busy = reader->busy;
    (void)pthread_mutex_unlock(&reader->lock);
    return busy;
}

void reader_end_if_over(struct weir_reader *reader)
{
    if (!reader->closing || reader->asked != ASK_NOTHING || reader->push.granting ||
        is_busy(reader)) {
        return;
    }
    struct waiter *closer = reader->closer;
    cluster_unwatch(&reader->watcher);
    net_timer_stop(reader->client->loop, &reader->retry);
    net_timer_stop(reader->client->loop, &reader->patience);
    weir_records_free(reader->ready);
    reader_drop_undecoded(reader);
    (void)pthread_mutex_destroy(&reader->lock);
    coder_release(&reader->own_coder);
    free(reader);
    if (closer != NULL) {
        waiter_wake(closer, NULL, NULL);
    }
}

static void on_close(struct net_mail *mail)
{
    struct weir_reader *reader = CONTAINER_OF(mail, struct weir_reader, close_mail);
    reader_stop(reader);
    if (reader->get.waiting) {
        cancel_get(reader);
    }
    reader->closing = true;
    reader_end_if_over(reader);
}

void weir_reader_close(struct weir_reader *reader)
{
    if (reader == NULL || handle_is_inherited(reader->client)) {
        return;
    }
    struct weir_client *client = reader->client;
    struct waiter waiter;
    bool wait = client->own_thread && !handle_is_own_thread(client);
    if (wait) {
        waiter_init(&waiter);
        reader->closer = &waiter;
    }
    reader->close_mail.run = on_close;
    net_mailbox_send(client->mailbox, &reader->close_mail);
    if (wait) {
        enum weir_status status = waiter_wait(&waiter, NULL, NULL);
        CHECK(status == WEIR_OK);
    }
}

/* ---- the beginning ---- */

void reader_opened(struct weir_reader *reader)
{
    weir_reader_opened_fn *opened = reader->opening.opened;
    if (opened != NULL) {
        reader->opening.opened = NULL;
        net_timer_stop(reader->client->loop, &reader->patience);
        opened(reader, &(struct weir_error){.status = WEIR_OK}, reader->opening.context);
    }
}

void reader_cancel_opening(struct weir_reader *reader)
{
    reader->opening.awaits_reply = false;
    reader->opening.timeout_ms = 0;
    reader->opening.find.deadline_ms = 0;
    if (net_timer_is_set(&reader->patience)) {
        handle_timer(reader->client, &reader->patience, 0, on_patience);
    }
}

static void begin(struct weir_reader *reader, uint32_t stream)
{
    char text[WEIR_ERROR_TEXT_BYTES];
    const struct route_stream *row =
        route_stream(cluster_metadata(reader->client->cluster), stream);
    if (row == NULL || reader->shard >= row->shard_count) {
        (void)snprintf(text, sizeof(text), "'%s' has no shard %u: it has %u", reader->opening.name,
                       reader->shard, row != NULL ? row->shard_count : 0);
        reader_fail(reader, STATUS_NOT_FOUND, text);
        return;
    }
    reader->stream = stream;
    reader->created_s = row->shards[reader->shard].created_s;
    bool others_end = reader->until.created_s != 0 && reader->until.created_s != reader->created_s;
    if (others_end ||
        (reader->opening.has_position && reader->opening.position_created_s != reader->created_s)) {
        (void)snprintf(text, sizeof(text),
                       "the sequence number is not of this stream: perhaps of one of the same name "
                       "that was deleted");
        reader_fail(reader, STATUS_INVALID, text);
        return;
    }
    uint64_t left = reader->opening.find.deadline_ms - net_now_ms(reader->client->loop);
    handle_timer(reader->client, &reader->patience,
                 clock_steady_ms() + (left <= reader->opening.timeout_ms ? left : 0), on_patience);
    reader_start(reader);
}

static void found(struct stream_find *find, uint32_t stream, const struct error *error)
{
    struct weir_reader *reader = CONTAINER_OF(find, struct weir_reader, opening.find);
    if (error->status != STATUS_OK) {
        reader_fail(reader, error->status, error->text);
    } else {
        begin(reader, stream);
    }
    reader_end_if_over(reader);
}

static void on_open(struct net_mail *mail)
{
    struct weir_reader *reader = CONTAINER_OF(mail, struct weir_reader, opening.mail);
    stream_find(reader->client, &reader->opening.find, reader->opening.name,
                reader->opening.timeout_ms, found);
}

NODISCARD static enum status take_sequence(const struct weir_reader *reader, const char *text,
                                           struct seqnum *out, struct error *error)
{
    if (text == NULL || seqnum_from_decimal(text, out) != STATUS_OK) {
        return error_set(error, STATUS_INVALID, "'%.80s' is not a sequence number",
                         text != NULL ? text : "");
    }
    if (out->shard_number != reader->shard) {
        return error_set(error, STATUS_INVALID,
                         "the sequence number is of shard %u, not of shard %u", out->shard_number,
                         reader->shard);
    }
    return STATUS_OK;
}

NODISCARD static enum status take_end(struct weir_reader *reader,
                                      const struct weir_reader_options *options,
                                      struct error *error)
{
    reader->until.ms = options->until_ms != 0 ? options->until_ms : UINT64_MAX;
    reader->until.offset = UINT64_MAX;
    if (options->until_sequence_number == NULL) {
        return STATUS_OK;
    }
    struct seqnum last;
    enum status status = take_sequence(reader, options->until_sequence_number, &last, error);
    if (status == STATUS_OK) {
        reader->until.offset = last.offset;
        reader->until.created_s = last.created_s;
    }
    return status;
}

NODISCARD static enum status take_options(struct weir_reader *reader,
                                          const struct weir_reader_options *options,
                                          struct error *error)
{
    reader->opening.from = options->from;
    reader->opening.from_ms = options->timestamp_ms;
    reader->since_ms = options->from == WEIR_AT_TIMESTAMP ? options->timestamp_ms : 0;
    reader->uncounted = options->uncounted;
    reader->read_bytes = options->read_bytes != 0 ? options->read_bytes : READ_BYTES;
    reader->decoded_max = (size_t)reader->read_bytes * DECODED_TIMES;
    reader->confirm_tip = options->confirm_tip;
    reader->confirm_after_ms = options->confirm_tip ? options->confirm_after_ms : 0;
    reader->push.wanted = options->push;
    if (options->push && options->confirm_tip) {
        return error_set(error, STATUS_INVALID, "a reader that confirms the tip asks for records");
    }
    if (reader->confirm_after_ms > CONFIRM_AFTER_MAX_MS) {
        return error_set(error, STATUS_INVALID, "confirm_after_ms is at most %d",
                         CONFIRM_AFTER_MAX_MS);
    }
    reader->deaggregate = options->deaggregate;
    if (options->from > WEIR_AT_TIMESTAMP) {
        return error_set(error, STATUS_INVALID, "there is no such kind of starting point");
    }
    enum status status = take_end(reader, options, error);
    if (status != STATUS_OK ||
        (options->from != WEIR_AT_SEQUENCE_NUMBER && options->from != WEIR_AFTER_SEQUENCE_NUMBER)) {
        return status;
    }
    struct seqnum seqnum;
    status = take_sequence(reader, options->sequence_number, &seqnum, error);
    if (status != STATUS_OK) {
        return status;
    }
    reader->opening.has_position = true;
    reader->opening.position_created_s = seqnum.created_s;
    reader->opening.position_offset = seqnum.offset;
    return STATUS_OK;
}

enum status reader_open(struct weir_client *client, const char *stream, uint32_t shard,
                        const struct weir_reader_options *options, bool wants_details,
                        uint32_t timeout_ms, weir_reader_opened_fn *opened, void *context,
                        struct weir_reader **out, struct error *error)
{
    static const struct weir_reader_options defaults = {.from = WEIR_TRIM_HORIZON};
    enum status status = check_stream_name(stream, error);
    if (status != STATUS_OK) {
        return status;
    }
    struct weir_reader *reader = calloc(1, sizeof(*reader));
    if (reader == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    reader->shard = shard;
    reader->wants_details = wants_details;
    status = take_options(reader, options != NULL ? options : &defaults, error);
    if (status != STATUS_OK) {
        free(reader);
        return status;
    }
    CHECK(pthread_mutex_init(&reader->lock, NULL) == 0);
    list_init(&reader->watcher.node);
    list_init(&reader->undecoded);
    reader->coder = &reader->own_coder;
    reader->client = client;
    reader->opening.mail.run = on_open;
    reader->opening.timeout_ms = handle_timeout(timeout_ms);
    reader->opening.opened = opened;
    reader->opening.context = context;
    (void)snprintf(reader->opening.name, sizeof(reader->opening.name), "%s", stream);
    if (out != NULL) {
        *out = reader;
    }
    net_mailbox_send(client->mailbox, &reader->opening.mail);
    return STATUS_OK;
}
