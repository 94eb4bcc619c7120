/* A reader's questions to brokers, and what it makes of the answers. */
#include <inttypes.h>
#include <string.h>

#include "base/backoff.h"
#include "base/clock.h"
#include "base/minmax.h"
#include "client/reader/reader.h"

enum { LEADER_TRIES = 3 };  /* then a follower is asked once */
enum { STALE_MAP_S = 300 }; /* for how long the KPL may still aggregate for a shard's parent */

static const struct route_shard *shard_row(const struct weir_reader *reader)
{
    const struct route *metadata = cluster_metadata(reader->client->cluster);
    const struct route_stream *stream = route_stream(metadata, reader->stream);
    return stream != NULL && reader->shard < stream->shard_count ? &stream->shards[reader->shard]
                                                                 : NULL;
}

static bool is_deleted(const struct weir_reader *reader)
{
    const struct route *metadata = cluster_metadata(reader->client->cluster);
    return route_version(metadata) != 0 && route_stream_alive(metadata, reader->stream) == NULL;
}

/* The leader; without one any replica with which we have a session, in turn. NULL: none yet. */
struct session *reader_choose(struct weir_reader *reader)
{
    struct cluster *cluster = reader->client->cluster;
    const struct route_shard *row = shard_row(reader);
    uint32_t serial;
    if (row == NULL) {
        return NULL;
    }
    bool trust_leader =
        reader->failures % (LEADER_TRIES + 1) != LEADER_TRIES && !reader->avoids_leader;
    struct session *session = cluster_replica(cluster, row, row->leader_broker, &reader->serial);
    if (session != NULL && trust_leader) {
        reader->target = row->leader_broker;
        return session;
    }
    struct route_voter voters[ROUTE_VOTERS_MAX];
    uint32_t count = route_voters(row, voters);
    for (uint32_t i = 0; i < count; i++) {
        uint32_t broker = voters[(reader->turns + i) % count].broker;
        struct session *other = cluster_replica(cluster, row, broker, &serial);
        if (other != NULL && broker != row->leader_broker) {
            reader->turns += i + 1;
            reader->target = broker;
            reader->serial = serial;
            return other;
        }
    }
    reader->target = row->leader_broker;
    return session;
}

static void on_retry(struct net_timer *timer)
{
    struct weir_reader *reader = CONTAINER_OF(timer, struct weir_reader, retry);
    reader_look(reader);
    reader_end_if_over(reader);
}

void reader_back_off(struct weir_reader *reader)
{
    uint64_t ms = backoff_jittered_ms(cluster_rng(reader->client->cluster), READ_BACKOFF_MIN_MS,
                                      READ_BACKOFF_MAX_MS, reader->failures++);
    reader->failed_ms = clock_steady_ms();
    if (reader->failing_ms == 0) {
        reader->failing_ms = reader->failed_ms;
    }
    if (reader->failures > 1) {
        cluster_doubt(reader->client->cluster, reader->stream);
    }
    handle_timer(reader->client, &reader->retry, clock_steady_ms() + ms, on_retry);
}

static struct decode_source source_of(struct weir_reader *reader)
{
    const struct route_shard *row = shard_row(reader);
    return (struct decode_source){.shard = (uint64_t)reader->stream << 32 | reader->shard,
                                  .created_s = reader->created_s,
                                  .offset = reader->offset,
                                  .coder = reader->coder,
                                  .decoded_max = reader->decoded_max,
                                  .deaggregate = reader->deaggregate,
                                  .range = row != NULL && row->shard != 0 ? row->range
                                                                          : hash_range_of(0, 1)};
}

static void ask(struct weir_reader *reader, enum reader_question question, enum rpc_method method,
                const ProtobufCMessage *body, uint32_t timeout_ms)
{
    struct session *session = reader_choose(reader);
    if (session != NULL && reader_verify_first(reader, session)) {
        return;
    }
    struct session_payload payload = {.body = body};
    enum status status = STATUS_UNAVAILABLE;
    if (session != NULL) {
        status =
            session_call(session, method, payload, timeout_ms, &reader->request, reader_on_reply);
    }
    if (status == STATUS_OK) {
        reader->asked = question;
    } else if (status == STATUS_DENIED) {
        reader_fail(reader, status, "the certificate's role may not read");
    } else {
        reader_back_off(reader);
    }
}

static void ask_start(struct weir_reader *reader)
{
    static const Weir__PositionType types[] = {
        [WEIR_TRIM_HORIZON] = WEIR__POSITION_TYPE__POSITION_TRIM_HORIZON,
        [WEIR_LATEST] = WEIR__POSITION_TYPE__POSITION_LATEST,
        [WEIR_AT_SEQUENCE_NUMBER] = WEIR__POSITION_TYPE__POSITION_AT_OFFSET,
        [WEIR_AFTER_SEQUENCE_NUMBER] = WEIR__POSITION_TYPE__POSITION_AFTER_OFFSET,
        [WEIR_AT_TIMESTAMP] = WEIR__POSITION_TYPE__POSITION_AT_TIMESTAMP,
    };
    Weir__Resolve resolve = WEIR__RESOLVE__INIT;
    resolve.shard = (uint64_t)reader->stream << 32 | reader->shard;
    resolve.type = types[reader->opening.from];
    resolve.offset = reader->opening.position_offset;
    resolve.timestamp_ms = reader->opening.from_ms;
    ask(reader, ASK_START, RPC_RESOLVE, &resolve.base, ANSWER_MS);
}

static void ask_tip(struct weir_reader *reader)
{
    Weir__Resolve resolve = WEIR__RESOLVE__INIT;
    resolve.shard = (uint64_t)reader->stream << 32 | reader->shard;
    resolve.type = WEIR__POSITION_TYPE__POSITION_LATEST;
    ask(reader, ASK_TIP, RPC_RESOLVE, &resolve.base, ANSWER_MS);
}

static void on_fetched(void *context, const struct session_reply *reply,
                       struct records_block *block);

/* False: the handle has to read by itself. */
static bool ask_fetcher(struct weir_reader *reader, const Weir__Read *read)
{
    struct weir_client *client = reader->client;
    if (!reader->is_behind || client->backlog_bytes < BACKLOG_BYTES) {
        return false;
    }
    struct session *session = reader_choose(reader);
    const struct route_broker *broker =
        route_broker(cluster_metadata(client->cluster), reader->target);
    if (session == NULL || broker == NULL) {
        return false;
    }
    if (reader_verify_first(reader, session)) {
        return true;
    }
    struct fetch_request request = {.broker = broker->id,
                                    .disk_gen = session_disk_gen(session),
                                    .endpoint.port = broker->port,
                                    .read = *read,
                                    .timeout_ms = ANSWER_MS + read->wait_ms,
                                    .source = source_of(reader),
                                    .done = on_fetched,
                                    .context = reader};
    memcpy(request.endpoint.host, broker->host, sizeof(request.endpoint.host));
    reader->fetch = fetch_start(client, &reader->seat, &request);
    reader->asked = reader->fetch != NULL ? ASK_READ : ASK_NOTHING;
    return reader->fetch != NULL;
}

/* A fetch is over at once. Any other question still gets its reply. */
static void withdraw(struct weir_reader *reader)
{
    if (reader->fetch != NULL) {
        fetch_abandon(reader->fetch);
        reader->fetch = NULL;
        reader->asked = ASK_NOTHING;
    } else if (reader->asked != ASK_NOTHING) {
        session_cancel(&reader->request);
    }
}

static void ask_read(struct weir_reader *reader)
{
    Weir__Read read = WEIR__READ__INIT;
    read.shard = (uint64_t)reader->stream << 32 | reader->shard;
    read.offset = reader->offset;
    read.max_bytes = reader->read_bytes;
    if (reader->fitting_bytes != 0) { /* fetchers decode only the first part of a reply */
        read.max_bytes = (uint32_t)min_u64(
            read.max_bytes, max_u64(reader->fitting_bytes, 2 * (uint64_t)BACKLOG_READ_BYTES));
    }
    read.uncounted = reader->uncounted;
    read.details = reader->wants_details;
    read.knows_gaps = true;
    reader->is_long_poll = reader->caught_up && reader->polling && reader->failing_ms == 0;
    read.wait_ms = reader->is_long_poll ? LONG_POLL_MS : reader->confirm_after_ms;
    if (reader->is_long_poll || !ask_fetcher(reader, &read)) {
        ask(reader, ASK_READ, RPC_READ, &read.base, ANSWER_MS + read.wait_ms);
    }
}

static void decode_next(struct weir_reader *reader);

/* Each time that their number has doubled. */
static void log_out_of_range(struct weir_reader *reader, size_t count)
{
    reader->out_of_range += count;
    if (reader->out_of_range > 2 * reader->out_of_range_logged) {
        reader->out_of_range_logged = reader->out_of_range;
        client_log(
            TRACE_WARNING, "reader",
            "%s, shard %u: skipped %" PRIu64
            " aggregated records so far whose keys belong to other shards. The KPL puts such records again, but other aggregators do not",
            reader->opening.name, reader->shard, reader->out_of_range);
    }
}

static void count_misrouted(struct weir_reader *reader, const struct decoded *decoded)
{
    const struct route_shard *row = decoded->out_of_range > 0 ? shard_row(reader) : NULL;
    if (row != NULL && (row->parent_count == 0 ||
                        decoded->out_of_range_ms / 1000 > reader->created_s + STALE_MAP_S)) {
        reader->misrouted += decoded->out_of_range;
    }
}

void reader_look(struct weir_reader *reader)
{
    while (reader->ready == NULL && !list_empty(&reader->undecoded) && !reader->closing) {
        decode_next(reader);
    }
    if (reader->closing || reader->asked != ASK_NOTHING || reader->fault.status != WEIR_OK ||
        reader->ready != NULL || net_timer_is_set(&reader->retry)) {
        return;
    }
    if (reader->until.reached) {
        if (reader->get.waiting) {
            reader_answer(reader, true, 0);
        }
        return;
    }
    reader_check_expiry(reader, shard_row(reader));
    if (reader->at_end && !is_deleted(reader)) {
        if (reader->get.waiting && !reader_answer_end(reader)) {
            cluster_doubt(reader->client->cluster, reader->stream); /* the children come soon */
        }
        return;
    }
    if (is_deleted(reader)) {
        reader_fail(reader, STATUS_NOT_FOUND, "the stream was deleted, or access to it was lost");
    } else if (reader->opening.opened != NULL || reader->resolve_again) {
        ask_start(reader);
    } else if (reader->get.waiting && reader->get.confirm) {
        ask_tip(reader);
    } else if (reader->push.wanted) {
        reader_ask_push(reader);
    } else if (reader->get.waiting || reader->polling || !reader->caught_up) {
        ask_read(reader);
    }
}

void reader_start(struct weir_reader *reader)
{
    reader->watcher.changed = reader_changed;
    cluster_watch(reader->client->cluster, &reader->watcher);
    reader_look(reader);
}

/* Any replica serves a backlog, and what is on its way would cross the link twice. That includes
 * the first read, which goes to a follower if that one connects before the leader. */
static bool is_worth_finishing(const struct weir_reader *reader)
{
    const struct route_broker *target =
        route_broker(cluster_metadata(reader->client->cluster), reader->target);
    return (reader->asked == ASK_READ || reader->asked == ASK_PUSH) &&
           (reader->bytes_behind > 0 || !reader->knows_lag) && reader->failures == 0 &&
           target != NULL && target->alive;
}

/* A new leader, a lost session, a deleted stream. */
void reader_changed(struct cluster_watcher *watcher)
{
    struct weir_reader *reader = CONTAINER_OF(watcher, struct weir_reader, watcher);
    const struct route_shard *row = shard_row(reader);
    if (cluster_is_closing(reader->client->cluster)) {
        reader_fail(reader, STATUS_CLOSING, "the client is being closed");
        reader_end_if_over(reader);
        return;
    }
    if (reader->at_end) {
        reader_look(reader);
        reader_end_if_over(reader);
        return;
    }
    uint32_t serial;
    bool better =
        !reader->avoids_leader && row != NULL && row->leader_broker != 0 &&
        row->leader_broker != reader->target &&
        cluster_replica(reader->client->cluster, row, row->leader_broker, &serial) != NULL;
    if (better && is_worth_finishing(reader)) {
        reader->push.moves_at_tip = true;
        better = false;
    }
    if (reader->asked != ASK_NOTHING && (better || is_deleted(reader))) {
        withdraw(reader);
        reader_look(reader);
        reader_end_if_over(reader);
    } else if (reader->asked == ASK_NOTHING && net_timer_is_set(&reader->retry)) {
        net_timer_stop(reader->client->loop, &reader->retry); /* no reason to wait longer */
        reader_look(reader);
        reader_end_if_over(reader);
    }
}

void reader_stop(struct weir_reader *reader)
{
    cluster_unwatch(&reader->watcher);
    net_timer_stop(reader->client->loop, &reader->retry);
    net_timer_stop(reader->client->loop, &reader->patience);
    reader_push_stop(reader);
    withdraw(reader);
}

void reader_drop_undecoded(struct weir_reader *reader)
{
    while (!list_empty(&reader->undecoded)) {
        weir_records_free(
            &CONTAINER_OF(list_pop(&reader->undecoded), struct records_block, node)->records);
    }
}

/* ---- answers ---- */

NODISCARD static enum status take_start(struct weir_reader *reader, struct bytes body)
{
    Weir__Position *position = weir__position__unpack(NULL, body.size, body.data);
    if (position == NULL) {
        return STATUS_CORRUPT;
    }
    reader->offset = position->offset;
    reader->is_gapless = position->gapless;
    weir__position__free_unpacked(position, NULL);
    reader->resolve_again = false;
    bool learns = reader->opening.learns_history && reader->history.end == 0 &&
                  reader->opening.from != WEIR_TRIM_HORIZON;
    if (learns || reader->opening.from == WEIR_LATEST) { /* it may read nothing for long */
        reader->history = (struct read_history){.end = reader->offset};
        reader->verify.serial = 0; /* the check learns the time */
    }
    reader_opened(reader);
    return STATUS_OK;
}

NODISCARD static enum status take_tip(struct weir_reader *reader, struct bytes body)
{
    Weir__Position *position = weir__position__unpack(NULL, body.size, body.data);
    if (position == NULL) {
        return STATUS_CORRUPT;
    }
    uint64_t tip = position->offset;
    uint64_t promised_ms = position->promised_ms;
    weir__position__free_unpacked(position, NULL);
    if (!reader->get.confirm) {
        return STATUS_OK; /* whoever wanted to know has not waited; the next get asks anew */
    }
    reader->get.confirm = false;
    if (reader->offset >= tip) {
        reader->promised_ms = promised_ms;
        reader_answer(reader, true, 0);
        reader->promised_ms = 0;
    } else {
        reader->caught_up = false; /* whoever answered the read did not know of all yet */
        reader_back_off(reader);
    }
    return STATUS_OK;
}

static void nothing_there(struct weir_reader *reader, uint64_t behind_ms)
{
    reader->caught_up = true;
    if (!reader->get.waiting) {
        return;
    }
    if (reader->confirm_tip) {
        reader->get.confirm = true; /* reader_look() asks for it */
    } else if (reader->get.wait_ms == 0) {
        reader_answer(reader, true, behind_ms);
    }
}

static void drop_what_follows(struct weir_reader *reader, enum status why)
{
    reader_drop_undecoded(reader);
    if (reader->asked == ASK_PUSH) {
        reader_push_end(reader, why); /* its last reply says what became of it */
    }
}

static void take_read(struct weir_reader *reader, struct records_block *block)
{
    uint64_t behind_ms = block->behind_ms;
    uint64_t behind_bytes = block->behind_bytes;
    uint64_t behind_gaps = block->behind_gaps;
    bool lacks_gaps = block->lacks_gaps;
    uint64_t commit = block->commit;
    uint64_t next = block->decoded.next_offset;
    size_t size = block->size;
    bool ended = block->ended;
    if (block->decoded.count > 0) {
        reader->fitting_bytes =
            (uint64_t)block->batches.size * reader->decoded_max / decoded_bytes(&block->decoded);
    }
    if (next > reader->offset) {
        reader->history.end = max_u64(reader->history.end, next);
        reader->history.newest_ms = max_u64(reader->history.newest_ms, block->decoded.newest_ms);
    }
    if (block->rest != NULL) {
        list_push(reader->undecoded.next, &block->rest->node); /* to the front */
        block->rest = NULL;
    }
    log_out_of_range(reader, block->decoded.out_of_range);
    count_misrouted(reader, &block->decoded);
    reader_keep(reader, block);
    if (reader->until.reached) {
        drop_what_follows(reader, STATUS_OK);
    } else if (reader->asked == ASK_PUSH && reader->push.moves_at_tip && next >= commit) {
        reader_push_end(reader, STATUS_OK);
    }
    uint64_t offsets = commit > next ? commit - next : 0;
    reader->records_behind = offsets > behind_gaps ? offsets - behind_gaps : 0;
    reader->behind_is_upper_bound = lacks_gaps;
    reader->bytes_behind = behind_bytes;
    reader->knows_lag = true;
    reader->is_behind = size >= BACKLOG_READ_BYTES && reader->bytes_behind >= size;
    reader->client->backlog_bytes += reader->is_behind ? size : 0;
    bool moved = next > reader->offset;
    reader->offset = next;
    reader->corrupt = 0;
    if (reader->ready != NULL) {
        reader->caught_up = false;
        reader->ready->millis_behind = behind_ms;
        reader->ready->records_behind = reader->records_behind;
        reader->ready->bytes_behind = reader->bytes_behind;
        reader->ready->next_offset = next;
        reader->ready->over = reader->until.reached;
        reader->ready->at_tip = next >= commit && !reader->confirm_tip && !ended;
        reader->at_end = ended; /* told with the next get */
        if (reader->get.waiting) {
            reader_answer(reader, false, behind_ms);
        }
    } else if (ended) {
        reader->at_end = true; /* reader_look() tells it */
    } else if (!moved) {
        if (reader->asked != ASK_PUSH || next >= commit) { /* else it waits for credit */
            nothing_there(reader, behind_ms);
        }
    } else {
        reader->caught_up = next >= commit; /* only control batches */
        if (reader->caught_up) {
            nothing_there(reader, behind_ms);
        }
    }
}

/* No repetition and no other replica can help. */
static bool is_final(enum status status)
{
    return status == STATUS_INVALID || status == STATUS_DENIED || status == STATUS_UNSUPPORTED ||
           status == STATUS_WRONG_CLUSTER || status == STATUS_NO_MEMORY ||
           (status_is_of_key(status) && status != STATUS_KEY_UNAVAILABLE);
}

static void take_failure(struct weir_reader *reader, enum reader_question asked, enum status status,
                         const char *text)
{
    if (status == STATUS_CANCELLED) {
        reader->failures = 0; /* by ourselves: there is somebody better to ask */
    } else if (status == STATUS_EXPIRED && (asked == ASK_READ || asked == ASK_PUSH)) {
        if (!list_empty(&reader->undecoded)) {
            return; /* the gap is behind those, and will be met again */
        }
        /* Retention has overtaken us: go on at the oldest that is kept, and say so. */
        reader->skipped = !MUTANT_IS(CONSUMER_MUTANT_HIDES_EXPIRY);
        reader->offset = 0;
        reader->caught_up = false;
        reader->opening.from = WEIR_TRIM_HORIZON;
        reader->resolve_again = true;
    } else if (is_final(status)) {
        reader_fail(reader, status, text);
    } else if (status == STATUS_CORRUPT && ++reader->corrupt >= CORRUPT_MAX) {
        reader_fail(reader, status, "the records there fail their checks on every replica");
    } else {
        if (reader->failures < reader->corrupt) {
            reader->failures = reader->corrupt; /* an answer, but others may have a better one */
        }
        reader_back_off(reader);
    }
}

static void decode_next(struct weir_reader *reader)
{
    struct records_block *block =
        CONTAINER_OF(list_pop(&reader->undecoded), struct records_block, node);
    const struct decode_source source = source_of(reader);
    enum status status = records_block_decode(block, &source);
    if (status == STATUS_OK) {
        take_read(reader, block);
        return;
    }
    reader->avoids_leader = false;
    drop_what_follows(reader, status);
    if (reader->asked != ASK_PUSH) {
        take_failure(reader, ASK_READ, status, status_text(status));
    }
}

/* It is decoded when a get has room for it. */
NODISCARD static enum status keep_reply(struct weir_reader *reader,
                                        const struct session_reply *reply)
{
    if (reply->more && reply->attachment.size == 0 && reader->ready != NULL) {
        return STATUS_OK; /* heartbeats would pile up */
    }
    struct records_block *block = NULL;
    enum status status = records_block_new(reader->request.session, reply, &block);
    if (status == STATUS_OK) {
        list_push(&reader->undecoded, &block->node);
    }
    return status;
}

/* Otherwise each read of a backlog would wait for the silent leader first. */
static bool stays_with_follower(const struct weir_reader *reader, size_t bytes)
{
    const struct route_shard *row = shard_row(reader);
    return bytes > 0 && (reader->avoids_leader || reader->failures >= LEADER_TRIES) &&
           row != NULL && row->leader_broker != 0 && row->leader_broker != reader->target;
}

/* `block` is what a fetcher has made of the reply, or NULL. */
static void take_reply(struct weir_reader *reader, const struct session_reply *reply,
                       struct records_block *block)
{
    enum reader_question asked = reader->asked;
    enum status status = reply->status;
    if (asked == ASK_PUSH && !reader_push_reply(reader, reply->more, &status)) {
        return;
    }
    reader->is_behind = false;
    reader->asked = reply->more ? asked : ASK_NOTHING;
    if (asked == ASK_VERIFY && !reader->closing) {
        status = reader_verify_reply(reader, reply);
        if (status == STATUS_OK) { /* the failures still count, so the choice of a replica stays */
            reader_look(reader);
            reader_end_if_over(reader);
            return;
        }
    }
    reader->avoids_leader =
        status == STATUS_OK && asked == ASK_READ &&
        stays_with_follower(reader, block != NULL ? block->batches.size : reply->attachment.size);
    reader_note_reply(reader, status, reply);
    if (status == STATUS_OK && !reader->closing) {
        if (asked == ASK_START) {
            status = take_start(reader, reply->body);
        } else if (asked == ASK_TIP) {
            status = take_tip(reader, reply->body);
        } else if (block == NULL) {
            status = keep_reply(reader, reply);
        } else {
            take_read(reader, block);
        }
    }
    if (status != STATUS_OK && reader->asked == ASK_PUSH) {
        reader_push_end(reader, status); /* its last reply says what became of it */
    } else if (status != STATUS_OK && !reader->closing) {
        const char *text = reply->error.text[0] != '\0' ? reply->error.text : status_text(status);
        take_failure(reader, asked, status, text);
    }
    reader_look(reader);
    reader_end_if_over(reader);
}

void reader_on_reply(struct session_request *request, const struct session_reply *reply)
{
    take_reply(CONTAINER_OF(request, struct weir_reader, request), reply, NULL);
}

static void on_fetched(void *context, const struct session_reply *reply,
                       struct records_block *block)
{
    struct weir_reader *reader = context;
    CHECK(!reader->closing);
    reader->fetch = NULL;
    take_reply(reader, reply, block);
}
