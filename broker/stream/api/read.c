/* READ: whole batches below the commit, from memory or from segments; waits for a record
 * when asked to. Any replica answers, up to the commit that it knows (docs/internals/replication.md, "Tips").
 * ARCHIVE_FETCH is a READ of the batches as they are stored. */
#include <stdlib.h>

#include "base/buf_pool.h"
#include "base/check.h"
#include "base/minmax.h"
#include "broker/stream/api/base_read.h"
#include "broker/stream/api/expiry.h"
#include "broker/stream/api/reply.h"
#include "lib/archive/local.h"
#include "proto/net/pace.h"

#define NOT_REFERABLE "this replica lacks what its leader has referred to"

/* A READ that could not be answered at once. */
struct pending_read {
    struct api *api;
    struct session_call *call;
    struct shard_reader reader; /* while it waits for a record */
    struct net_timer timer;
    struct api_tip tip; /* while the leadership is confirmed, since asked_ms */
    uint64_t asked_ms;
    struct log_read read; /* while it is read from segments */
    struct list queued;   /* on api->reads_queued */
    struct net_turn pace; /* while it waits for a turn with room for its reply */
    struct list paced;    /* on api->reads_paced */
    void (*resume)(struct pending_read *p);
    uint64_t shard;
    struct wish wish;
    struct api_grant grant;
    uint32_t retries;
    struct pending_read *next; /* on the free list */
};

static void reply_empty(struct api *api, struct session_call *call, struct shard *shard,
                        uint64_t offset, bool leads)
{
    (void)leads; /* the shard knows */
    api_reply_read(api, call, shard, &(struct read_result){.next_offset = offset});
}

/* wish.tip: the reader wants to know whether there is nothing, or whether nothing is known here. */
static void reply_nothing(struct api *api, struct session_call *call, struct shard *shard,
                          struct wish wish)
{
    if (!wish.uncounted) {
        shard->counters.iterator_age_ms = 0;
        api_record_read(api, shard, 0, 0, wish.is_native);
    }
    if (wish.tip && shard->open && !shard->sealed && !api_knows_tip(api, shard)) {
        api_confirm(api, call, shard, wish.offset, reply_empty);
    } else {
        reply_empty(api, call, shard, wish.offset, false);
    }
}

static uint64_t end_of(const struct shard *shard, const struct wish *wish)
{
    if (wish->is_referred) {
        return api_referred_end(shard, wish);
    }
    return wish->is_fetch ? archive_fetch_end(shard->commit, shard->end) : shard->commit;
}

/* Continues a result that is empty or has one piece. A reply that ends early costs GetRecords another
 * READ, perhaps from another loop or broker. */
static void add_from_memory(struct api *api, struct shard *shard, const struct wish *wish,
                            struct read_result *result)
{
    uint64_t end = end_of(shard, wish);
    size_t bytes = result->piece_count == 0 ? 0 : api->pieces[0].size;
    for (uint32_t count = 1; count > 0 && bytes < wish->max_bytes;) {
        uint32_t room = API_TAIL_BATCHES - result->piece_count;
        size_t rest = wish->max_bytes - bytes;
        count = shard_log_tail(shard->log, result->next_offset, end, rest, api->batches, room);
        if (count == 0) {
            count =
                shard_log_cached(shard->log, result->next_offset, end, rest, api->batches, room);
        }
        for (const struct log_batch *batch = api->batches; batch < api->batches + count; batch++) {
            bytes += batch->bytes.size;
            bool is_wanted =
                bytes <= wish->max_bytes &&
                (wish->max_records == 0 || batch->base < wish->offset + wish->max_records);
            if (result->piece_count > 0 && !is_wanted) {
                return;
            }
            api->pieces[result->piece_count++] = batch->bytes;
            result->next_offset = batch->base + batch->count;
            result->last_ms = batch->append_ms;
        }
    }
}

/* False: neither the tail nor the cache has the offset. */
static bool reply_from_memory(struct api *api, struct session_call *call, struct shard *shard,
                              const struct wish *wish)
{
    struct read_result result = {.pieces = api->pieces, .next_offset = wish->offset};
    add_from_memory(api, shard, wish, &result);
    if (result.piece_count == 0) {
        return false;
    }
    api_reply_batches(api, call, shard, wish, &result);
    return true;
}

/* ---- what waits ---- */

static struct pending_read *pending_read(struct api *api, struct session_call *call, uint64_t shard)
{
    struct pending_read *p = api->free_reads;
    if (p != NULL) {
        api->free_reads = p->next;
    } else {
        p = calloc(1, sizeof(*p));
        if (p == NULL) {
            session_reply_error(call, STATUS_NO_MEMORY, NULL, "broker-%u is out of memory",
                                api->options.broker);
            return NULL;
        }
        list_init(&p->queued);
        list_init(&p->paced);
    }
    p->api = api;
    p->call = call;
    p->shard = shard;
    p->retries = 0;
    p->grant = api_grant_now(api);
    p->read.hint = (struct log_read_hint){0};
    call->data = p;
    return p;
}

static void recycle(struct pending_read *p)
{
    net_timer_stop(p->api->options.loop, &p->timer);
    shard_wait_cancel(&p->reader);
    list_remove(&p->queued);
    buf_pool_give(&p->read.data);
    p->call = NULL;
    p->next = p->api->free_reads;
    p->api->free_reads = p;
}

void api_free_reads(struct api *api)
{
    while (api->free_reads != NULL) {
        struct pending_read *p = api->free_reads;
        api->free_reads = p->next;
        free(p);
    }
}

/* The call's last reply has been given. */
static void refuse(struct pending_read *p, enum status status, const char *text)
{
    CHECK(p->call != NULL);
    p->call->cancelled = NULL;
    api_refuse(p->api, p->call, p->shard, status, text);
    recycle(p);
}

/* ---- waiting for a turn with room ---- */

static void serve(struct pending_read *p);

static bool must_wait_for_room(const struct api *api, const struct shard *shard,
                               const struct wish *wish)
{
    return !pace_has_room(api->options.loop) &&
           shard_log_bytes_between(shard->log, wish->offset, shard->commit, NULL) >=
               PACE_SMALL_BYTES;
}

static void on_room(struct net_turn *pace)
{
    struct pending_read *p = CONTAINER_OF(pace, struct pending_read, pace);
    list_remove(&p->paced);
    p->resume(p);
}

static void resume_with_room(struct pending_read *p, void (*resume)(struct pending_read *p))
{
    const struct shard *shard =
        p->api->closing ? NULL : shards_find(p->api->options.shards, p->shard);
    if (shard == NULL || !must_wait_for_room(p->api, shard, &p->wish)) {
        resume(p);
        return;
    }
    p->resume = resume;
    list_push(&p->api->reads_paced, &p->paced);
    net_turn_init(&p->pace, on_room);
    pace_wait(p->api->options.loop, &p->pace);
}

/* ---- segments ---- */

static void read_done(struct log_read *read);

static void start_read(struct pending_read *p, struct shard *shard)
{
    struct log_read *read = &p->read;
    read->log = shard->log;
    read->offset = p->wish.offset;
    /* The reply goes on from memory, so one batch that is missing there costs only its own read. */
    read->end = min_u64(end_of(shard, &p->wish), shard_log_next_cached(shard->log, read->offset));
    read->max_bytes = p->wish.max_bytes;
    read->max_records = p->wish.max_records;
    read->done = read_done;
    read->owner = p;
    read->no_wait = shard_skipped_end(shard, read->offset) != 0;
    buf_pool_give(&read->data);
    read->data = buf_pool_take(0, 2 * read->max_bytes); /* it grows as needed */
    enum status status = store_read(shards_store(p->api->options.shards), read);
    if (status != STATUS_OK) {
        /* NOT_FOUND: it left the tail and is not in segments yet */
        status = status == STATUS_NOT_FOUND ? STATUS_BUSY : status;
        refuse(p, status, status_text(status));
        return;
    }
    p->api->reading++;
}

static void start_queued(struct api *api)
{
    while (api->reading < API_READS_MAX && !list_empty(&api->reads_queued)) {
        struct pending_read *p =
            CONTAINER_OF(list_pop(&api->reads_queued), struct pending_read, queued);
        serve(p);
    }
}

void api_refuse_queued(struct api *api)
{
    while (!list_empty(&api->reads_queued)) {
        struct pending_read *p =
            CONTAINER_OF(list_pop(&api->reads_queued), struct pending_read, queued);
        refuse(p, STATUS_CLOSING, status_text(STATUS_CLOSING));
    }
    while (!list_empty(&api->reads_paced)) {
        struct pending_read *p = CONTAINER_OF(api->reads_paced.next, struct pending_read, paced);
        net_turn_cancel(&p->pace);
        on_room(&p->pace); /* it finds the api closing */
    }
}

/* The last header of a run of whole, checked batches. */
static uint64_t last_append_ms(struct bytes data)
{
    struct batch_header h = {0};
    while (data.size > 0 && batch_header_decode(data, &h) == STATUS_OK &&
           batch_bytes(&h) <= data.size) {
        data = bytes_of(data.data + batch_bytes(&h), data.size - batch_bytes(&h));
    }
    return h.append_ms;
}

static void reply_from_segments(struct pending_read *p, struct shard *shard)
{
    struct bytes data = buf_bytes(&p->read.data);
    p->call->cancelled = NULL;
    p->api->pieces[0] = data;
    struct read_result result = {.pieces = p->api->pieces,
                                 .piece_count = 1,
                                 .next_offset = p->read.next,
                                 .last_ms = last_append_ms(data),
                                 .read = &p->read};
    add_from_memory(p->api, shard, &p->wish, &result);
    api_reply_batches(p->api, p->call, shard, &p->wish, &result);
    recycle(p);
}

/* False: the damage there is not given up. The archive takes only batches that are stored. */
static bool reply_gap(struct pending_read *p, const struct shard *shard)
{
    bool is_own = shard != NULL && !p->wish.is_fetch && !p->wish.is_referred;
    uint64_t end = !is_own ? 0 : shard_skipped_end(shard, p->wish.offset);
    if (end == 0 || end > shard->commit) {
        return false;
    }
    uint8_t batch[BATCH_HEADER_BYTES + EPOCH_START_BYTES];
    struct batch_header h;
    batch_make_gap(shard->id, p->wish.offset, end, shard_newest_ms(shard), batch, &h);
    struct bytes piece = bytes_of(batch, sizeof(batch));
    const struct read_result result = {
        .pieces = &piece, .piece_count = 1, .next_offset = batch_end(&h), .last_ms = h.append_ms};
    p->call->cancelled = NULL;
    api_reply_read(p->api, p->call, shard, &result);
    return true;
}

static void finish_read(struct pending_read *p)
{
    const struct log_read *read = &p->read;
    struct api *api = p->api;
    CHECK(api->reading > 0 && p->call != NULL);
    api->reading--;
    struct shard *shard = api->closing ? NULL : shards_find(api->options.shards, p->shard);
    if (p->call->gone) {
        refuse(p, STATUS_CANCELLED, status_text(STATUS_CANCELLED));
    } else if (shard != NULL && !api_grant_holds(api, &p->grant, p->call, p->shard)) {
        refuse(p, STATUS_BUSY, API_GRANT_ENDED);
    } else if (shard != NULL && p->wish.is_referred && read->next > end_of(shard, &p->wish)) {
        refuse(p, STATUS_STALE, NOT_REFERABLE);
    } else if (read->status == STATUS_OK && shard != NULL) {
        reply_from_segments(p, shard);
    } else if (read->status == STATUS_NOT_FOUND && shard != NULL && p->retries++ < 3) {
        serve(p); /* trimmed meanwhile, or in the tail after all */
    } else if (read->status == STATUS_CORRUPT && reply_gap(p, shard)) {
        recycle(p);
    } else if (read->status == STATUS_CORRUPT) {
        refuse(p, STATUS_CORRUPT,
               "the stored records there are damaged; another replica may serve");
    } else {
        enum status status = read->status == STATUS_OK          ? STATUS_CLOSING
                             : read->status == STATUS_NOT_FOUND ? STATUS_BUSY
                                                                : read->status;
        refuse(p, status, status_text(status));
    }
    if (!api->closing) {
        start_queued(api);
    }
}

static void read_done(struct log_read *read)
{
    resume_with_room(read->owner, finish_read);
}

static void queue_read(struct pending_read *p, struct shard *shard)
{
    if (p->api->reading >= API_READS_MAX) {
        list_push(&p->api->reads_queued, &p->queued);
    } else {
        start_read(p, shard);
    }
}

/* There is something below the commit at its offset, or it was trimmed. */
static void serve(struct pending_read *p)
{
    struct api *api = p->api;
    struct session_call *call = p->call;
    CHECK(call != NULL);
    struct shard *shard = api->closing ? NULL : shards_find(api->options.shards, p->shard);
    if (shard == NULL) {
        refuse(p, api->closing ? STATUS_CLOSING : STATUS_NOT_FOUND, "the shard is gone");
    } else if (call->gone) {
        refuse(p, STATUS_CANCELLED, status_text(STATUS_CANCELLED));
    } else if (!api_grant_holds(api, &p->grant, call, p->shard)) {
        refuse(p, STATUS_BUSY, API_GRANT_ENDED);
    } else if (p->wish.is_referred && p->wish.offset >= end_of(shard, &p->wish)) {
        refuse(p, STATUS_STALE, NOT_REFERABLE);
    } else if (api_is_beside_log(shard, &p->wish)) {
        call->cancelled = NULL;
        const struct wish wish = p->wish;
        recycle(p);
        api_read_trimmed(api, call, shard, &wish);
    } else if (p->wish.offset >= shard->commit && !p->wish.is_referred) {
        call->cancelled = NULL;
        reply_nothing(api, call, shard, p->wish);
        recycle(p);
    } else if (api_refer(api, call, shard, &p->wish) ||
               reply_from_memory(api, call, shard, &p->wish)) {
        recycle(p);
    } else {
        queue_read(p, shard);
    }
}

/* ---- waiting for a record ---- */

static void woken(struct shard_reader *reader)
{
    struct pending_read *p = CONTAINER_OF(reader, struct pending_read, reader);
    net_timer_stop(p->api->options.loop, &p->timer);
    if (reader->status == STATUS_OK) {
        resume_with_room(p, serve);
    } else {
        refuse(p, reader->status, status_text(reader->status));
    }
}

static void waited(struct net_timer *timer)
{
    struct pending_read *p = CONTAINER_OF(timer, struct pending_read, timer);
    shard_wait_cancel(&p->reader);
    serve(p);
}

static void cancelled(struct session_call *call)
{
    struct pending_read *p = call->data;
    if (p->reader.pending || !list_empty(&p->queued)) {
        refuse(p, STATUS_CANCELLED, status_text(STATUS_CANCELLED));
    } /* else finish_read() or serve() answers */
}

static void wait_for_record(struct api *api, struct session_call *call, struct shard *shard,
                            const Weir__Read *request)
{
    struct pending_read *p = pending_read(api, call, shard->id);
    if (p == NULL) {
        return;
    }
    uint32_t wait_ms =
        request->wait_ms < API_WAIT_MS_MAX ? request->wait_ms : (uint32_t)API_WAIT_MS_MAX;
    p->wish = api_wish_of(call, shard, request);
    p->reader.offset = request->offset;
    p->reader.woken = woken;
    enum status status = shard_wait(shard, &p->reader);
    if (status == STATUS_OK) {
        status = net_timer_start(api->options.loop, &p->timer,
                                 net_now_ms(api->options.loop) + wait_ms, waited);
    }
    if (status != STATUS_OK) {
        refuse(p, status,
               status == STATUS_BUSY ? "too many readers wait at this shard" : status_text(status));
        return;
    }
    call->cancelled = cancelled;
}

/* GetRecords has to say whether its last record is the newest. It would need a second READ for that,
 * perhaps from another loop or broker. */
static bool should_confirm_first(const struct api *api, const struct shard *shard,
                                 const struct wish *wish)
{
    return wish->tip && wish->limited && shard->open && !shard->sealed && shard->alone_ms == 0 &&
           !api_knows_tip(api, shard) &&
           (wish->max_records == 0 || shard->commit - wish->offset < wish->max_records) &&
           shard_log_bytes_between(shard->log, wish->offset, shard->commit, NULL) <=
               wish->max_bytes;
}

static void on_confirmed(struct api_tip *tip, bool leads)
{
    struct pending_read *p = CONTAINER_OF(tip, struct pending_read, tip);
    struct shard *shard = leads ? shards_find(p->api->options.shards, p->shard) : NULL;
    if (shard != NULL) {
        shard_confirmed(shard, p->asked_ms);
        p->wish.is_confirmed = true;
    }
    resume_with_room(p, serve);
}

static void read_records(struct api *api, struct session_call *call, struct shard *shard,
                         const struct wish *wish)
{
    bool confirms = should_confirm_first(api, shard, wish);
    if (!confirms &&
        (api_refer(api, call, shard, wish) ||
         (!must_wait_for_room(api, shard, wish) && reply_from_memory(api, call, shard, wish)))) {
        return;
    }
    struct pending_read *p = pending_read(api, call, shard->id);
    if (p == NULL) {
        return;
    }
    p->wish = *wish;
    p->wish.is_confirmed = api_knows_tip(api, shard);
    call->cancelled = cancelled;
    if (confirms) {
        p->tip = (struct api_tip){.shard = shard->id, .done = on_confirmed};
        p->asked_ms = net_now_ms(api->options.loop);
        api->options.confirm(api->options.context, &p->tip);
    } else {
        resume_with_room(p, serve);
    }
}

void api_read_wish(struct api *api, struct session_call *call, struct shard *shard,
                   const struct wish *wish)
{
    CHECK(wish->offset < shard->commit);
    if (api_is_beside_log(shard, wish)) {
        api_read_trimmed(api, call, shard, wish);
    } else {
        read_records(api, call, shard, wish);
    }
}

/* Consumers subscribe at the Kinesis interface of a broker, which speaks for them. Anybody else
 * could take their places, and fill the memory with places of consumers that there are not. */
static bool speaks_for_consumers(const struct session_call *call)
{
    return call->local != NULL || call->caller.role == RPC_ROLE_BROKER;
}

/* Slots and limits are the leader's business; a read that needs either goes nowhere else while
 * there is one. False: the call is answered. */
static bool may_read(struct api *api, struct session_call *call, struct shard *shard,
                     const Weir__Read *request)
{
    uint64_t now_ms = net_now_ms(api->options.loop);
    if (request->consumer != 0 && speaks_for_consumers(call)) {
        if (request->end) {
            slots_end(api->slots, shard->id, request->consumer, request->subscription);
            reply_nothing(api, call, shard,
                          (struct wish){.offset = request->offset, .uncounted = true});
            return false;
        }
        enum status status = request->begin ? slots_begin(api->slots, shard->id, request->consumer,
                                                          request->subscription, now_ms)
                                            : slots_check(api->slots, shard->id, request->consumer,
                                                          request->subscription, now_ms);
        if (status != STATUS_OK) {
            api_refuse(api, call, shard->id, status,
                       "another subscription of this consumer to the shard has begun");
            return false;
        }
    }
    const struct api_limits rates = api_limits_of(api, shard->id);
    bool is_call = request->limit == WEIR__READ__LIMIT__CALL;
    bool is_throttled = request->limit != WEIR__READ__LIMIT__NONE &&
                        !limits_may_read(api->limits, &rates, shard->id, now_ms, is_call);
    if (is_call) {
        api_record_read_limit(api, shard->id, is_throttled);
    }
    if (is_throttled) {
        shard->counters.read_exceeded++;
        shard_touch(shard);
        api_refuse(api, call, shard->id, STATUS_THROTTLED, "the shard's limit is reached");
        return false;
    }
    return true;
}

static void read_request(struct api *api, struct session_call *call, struct shard *shard,
                         const Weir__Read *request)
{
    const struct wish wish = api_wish_of(call, shard, request);
    if (wish.is_referred) {
        read_records(api, call, shard, &wish);
        return;
    }
    if (request->taken != NULL && call->caller.role == RPC_ROLE_BROKER) {
        api_count_read(api, shard, &wish, request->taken);
        reply_empty(api, call, shard, shard->commit, false);
        return;
    }
    if (!wish.is_fetch &&
        (!may_read(api, call, shard, request) ||
         (wish.offset < shard->commit && api_reject_deleted(api, call, shard, wish.offset)))) {
        return;
    }
    if (shard->role == REPLICA_HALTED) {
        api_refuse(api, call, shard->id, STATUS_CORRUPT, "this replica is halted");
    } else if (api_is_beside_log(shard, &wish)) {
        api_read_trimmed(api, call, shard, &wish);
    } else if (request->offset >= shard->commit && !shard->sealed &&
               shards_are_out(api->options.shards)) {
        api_refuse(api, call, shard->id, STATUS_NOT_LEADER,
                   "this broker's disk has failed; newer records are on other replicas");
    } else if (request->offset >= shard->commit && (request->wait_ms == 0 || shard->sealed)) {
        reply_nothing(api, call, shard, wish);
    } else if (request->offset >= shard->commit) {
        wait_for_record(api, call, shard, request);
    } else {
        read_records(api, call, shard, &wish);
    }
}

void api_read(struct api *api, struct session_call *call)
{
    Weir__Read *request = weir__read__unpack(NULL, call->body.size, call->body.data);
    if (request == NULL) {
        session_reply_error(call, STATUS_INVALID, NULL, "READ: the message cannot be decoded");
        return;
    }
    bool is_fetch = call->method == RPC_ARCHIVE_FETCH;
    if (is_fetch) { /* it never waits, and counts for nothing */
        request->wait_ms = 0;
        request->limit = WEIR__READ__LIMIT__NONE;
        request->tip = false;
        request->uncounted = true;
    }
    if (request->max_bytes == 0) {
        request->max_bytes = API_READ_BYTES;
    } else if (request->max_bytes > API_READ_BYTES_MAX) {
        request->max_bytes = API_READ_BYTES_MAX;
    }
    if (call->session != NULL && session_queued(call->session) > SESSION_QUEUE_MAX / 2) {
        session_reply_error(call, STATUS_BUSY, NULL,
                            "the client has not read earlier responses yet");
    } else {
        struct shard *shard = api_shard(api, call, request->shard);
        if (shard != NULL) {
            read_request(api, call, shard, request);
        }
    }
    weir__read__free_unpacked(request, NULL);
}
