/* SubscribeToShard: an event stream fed by waiting reads of the shard's leader, which knows whose
 * turn it is (proto/schema/data.proto, `consumer`). */
#include <stdio.h>

#include "base/random.h"
#include "base/trace.h"
#include "broker/gateway/kinesis/internal.h"
#include "broker/gateway/kinesis/shard_read.h"
#include "lib/aws/event_stream.h"

enum {
    LIFE_MS = 5 * 60 * 1000,
    HEARTBEAT_MS = 4000, /* an empty event when nothing has come for so long */
    PATIENCE_MS = HEARTBEAT_MS + ATTEMPT_MS,
    FAILURE_MS = 20 * 1000, /* without a leader, a subscription ends */
    CHILDREN_MS = 50,       /* until the children of a closed shard are known */
    SEEK_MS = 1000,         /* then it goes on without */
    EVENT_BYTES = 1024 * 1024,
    EVENT_RECORDS = 10000,
};

struct subscription {
    struct gateway_request *r;
    struct list node;
    const char *arn; /* the consumer's */
    uint32_t stream;
    uint64_t shard, created_s, offset;
    uint32_t generation;
    uint64_t consumer, consumer_created_s, id, ends_ms;
    bool begun; /* the answer's head is out */
    bool over;  /* nothing more is read */
    bool gone;  /* nobody listens any more */
    bool reading, stalled;
    bool sought;    /* where the first record within retention is, since the last that was sent */
    int64_t credit; /* bytes that may be sent now, thousandths */
    uint64_t credit_ms; /* as of when */
    struct position position;

    struct arena arena; /* of one read and its event */
    struct leader_call call;
    struct shard_read shard_read;
    Weir__Read read;
    Weir__Resolve resolve;
    struct buf piece; /* what the client has no room for */
};

static void read_next(struct subscription *s);
static void seek(struct subscription *s, uint64_t oldest_ms);

static void record_sample(const struct subscription *s, enum history_metric metric, uint64_t value)
{
    const struct history_subject subject = {s->stream, s->consumer_created_s};
    history_record(api_history(s->r->options->api), subject, metric, value);
}

/* ---- the end ---- */

static void finish(struct subscription *s, bool aborted)
{
    struct gateway_request *r = s->r;
    list_remove(&s->node);
    buf_release(&s->piece);
    arena_release(&s->arena);
    net_timer_stop(r->options->loop, &r->timer);
    gateway_stream_end(r, aborted);
}

static void slot_freed(struct leader_call *call, const struct leader_reply *reply)
{
    (void)reply;
    finish(call->owner, false);
}

/* Tells the leader that the consumer may come again at once. */
static void leave(struct subscription *s)
{
    struct gateway_request *r = s->r;
    s->over = true;
    s->stalled = false; /* what waits for room stays here: the leader's answer ends it */
    if (gateway_is_closing(r->gateway)) {
        finish(s, true);
        return;
    }
    s->read.begin = false;
    s->read.end = true;
    s->read.wait_ms = 0;
    arena_release(&s->arena);
    s->call = (struct leader_call){.r = r,
                                   .shard = s->shard,
                                   .method = RPC_READ,
                                   .done = slot_freed,
                                   .owner = s,
                                   .arena = &s->arena,
                                   .deadline_ms = gateway_now_ms(r->gateway) + ATTEMPT_MS};
    gateway_call_leader(&s->call, &s->read.base, (struct bytes){0});
}

static void cancelled(struct http_request *http)
{
    struct gateway_request *r = http->data;
    struct subscription *s = r->state;
    s->gone = true;
    if (s->over) {
        if (s->stalled) {
            finish(s, true); /* what waited for room was the last; nothing else ends it */
        }
        return;
    }
    if (s->reading) {
        s->over = true;
        leader_call_cancel(&s->call);
    } else if (s->stalled || net_timer_is_set(&r->timer)) {
        net_timer_stop(r->options->loop, &r->timer);
        leave(s);
    }
}

/* In good order: the client subscribes anew, and hears then why it cannot. */
static void end_one(struct subscription *s)
{
    if (s->over) {
        return;
    }
    if (s->reading) {
        leader_call_cancel(&s->call);
    } else if (s->stalled || net_timer_is_set(&s->r->timer)) {
        net_timer_stop(s->r->options->loop, &s->r->timer);
        leave(s);
    }
}

void subscriptions_end(void *kinesis)
{
    struct kinesis *k = kinesis;
    LIST_FOR_EACH_SAFE (node, &k->subscriptions) {
        end_one(CONTAINER_OF(node, struct subscription, node));
    }
}

static bool is_still_allowed(struct subscription *s)
{
    const struct route_stream *stream = route_stream(s->r->options->route, s->stream);
    struct arn arn;
    if (stream == NULL || !arn_parse(bytes_of_string(s->arn), &arn)) {
        return false;
    }
    const struct access_resource consumer = {.kind = ARN_CONSUMER,
                                             .name = stream->name,
                                             .arn = s->arn,
                                             .stream = stream->attributes,
                                             .consumer = stream_consumer(stream, arn.consumer)};
    bool is_registered = consumer.consumer != NULL &&
                         consumer.consumer->created_s == s->consumer_created_s &&
                         consumer.consumer->state == WEIR__CONSUMER_STATE__CONSUMER_ACTIVE;
    return is_registered && gateway_still_allows(s->r, &consumer);
}

void subscriptions_check_permissions(void *kinesis)
{
    struct kinesis *k = kinesis;
    LIST_FOR_EACH_SAFE (node, &k->subscriptions) {
        struct subscription *s = CONTAINER_OF(node, struct subscription, node);
        if (!is_still_allowed(s)) {
            end_one(s);
        }
    }
}

/* ---- sending ---- */

/* False: it goes on when there is room, or it is over. */
static bool send(struct subscription *s)
{
    enum status status = s->gone ? STATUS_UNAVAILABLE : http_stream_write(s->r->http, &s->piece);
    if (status == STATUS_BUSY && !s->gone) {
        s->stalled = true;
        return false;
    }
    buf_release(&s->piece);
    if (status != STATUS_OK || s->gone) {
        leave(s);
        return false;
    }
    return true;
}

static void rested(struct net_timer *timer)
{
    struct gateway_request *r = CONTAINER_OF(timer, struct gateway_request, timer);
    read_next(r->state);
}

/* How long the subscription must rest: a second's worth may go at once, more than that is paid back
 * before the next read. Heartbeats come in time whatever the rate. */
static uint64_t rest_ms(struct subscription *s)
{
    const struct gateway_request *r = s->r;
    uint64_t rate = api_limits_of(r->options->api, s->shard).subscription_bytes;
    uint64_t now_ms = gateway_now_ms(r->gateway), elapsed_ms = now_ms - s->credit_ms;
    if (rate == 0) {
        return 0;
    }
    int64_t most = (int64_t)(rate * 1000);
    uint64_t missing = s->credit < most ? (uint64_t)(most - s->credit) : 0;
    s->credit = elapsed_ms > missing / rate ? most : s->credit + (int64_t)(rate * elapsed_ms);
    s->credit_ms = now_ms;
    uint64_t rest = s->credit >= 0 ? 0 : (uint64_t)-s->credit / rate + 1;
    return rest < HEARTBEAT_MS ? rest : HEARTBEAT_MS;
}

static void go_on(struct subscription *s)
{
    struct gateway_request *r = s->r;
    uint64_t rest = s->over ? 0 : rest_ms(s);
    if (s->over || gateway_now_ms(r->gateway) >= s->ends_ms) {
        finish(s, false);
    } else if (rest == 0 ||
               net_timer_start(r->options->loop, &r->timer, gateway_now_ms(r->gateway) + rest,
                               rested) != STATUS_OK) {
        read_next(s);
    }
}

static void writable(struct http_request *http)
{
    struct gateway_request *r = http->data;
    struct subscription *s = r->state;
    if (s->stalled) {
        s->stalled = false;
        if (send(s)) {
            go_on(s);
        }
    }
}

NODISCARD static enum status begin_answer(struct subscription *s)
{
    struct gateway_request *r = s->r;
    s->begun = true;
    stats_stream(&kinesis_of(r)->stats, s->stream)->subscribe_success++;
    record_sample(s, HISTORY_SUBSCRIBE_SUCCESS, 1);
    record_sample(s, HISTORY_SUBSCRIBE_EXCEEDED, 0);
    r->http->cancelled = cancelled;
    r->http->writable = writable;
    gateway_stream_begin(r, EVENT_STREAM_CONTENT_TYPE);
    return event_stream_initial(&s->piece);
}

/* The last event of a stream that fails, or an ordinary error when it has not begun. */
static void fail(struct subscription *s, enum exception exception, const char *text)
{
    struct gateway_request *r = s->r;
    s->over = true;
    if (s->gone) {
        finish(s, true);
        return;
    }
    if (!s->begun) {
        list_remove(&s->node);
        arena_release(&s->arena);
        buf_release(&s->piece);
        gateway_reject(r, exception, "%s", text);
        return;
    }
    struct api_error error;
    status_ignore(api_error_set(&error, &r->arena, exception, "%s", text), "it is INVALID");
    if (event_stream_exception(&error, &s->piece) != STATUS_OK) {
        finish(s, true);
    } else if (send(s)) {
        finish(s, false);
    }
}

static enum exception exception_of(enum status status)
{
    return status_is_of_key(status) || status == STATUS_NOT_FOUND ? exception_of_status(status)
                                                                  : EXCEPTION_INTERNAL_FAILURE;
}

/* ---- events ---- */

static void add_continuation(struct subscription *s, struct value *event)
{
    const struct seqnum seqnum = {
        .created_s = s->created_s,
        .shard_number = (uint32_t)s->shard,
        .generation = s->generation,
        .offset = s->offset == 0 ? 0 : s->offset - 1,
        .record_s = s->offset == 0 ? s->created_s : CONTINUATION_S + s->position.check.newest_s};
    char text[SEQNUM_DECIMAL_BYTES];
    seqnum_to_decimal(&seqnum, text);
    value_add_text(&s->arena, event, "ContinuationSequenceNumber", text);
}

/* Puts the event of a read behind what waits to be sent. */
static void make_event(struct subscription *s, const Weir__ReadReply *reply,
                       const struct leader_reply *raw, struct record_page *page)
{
    struct gateway_request *r = s->r;
    const struct route_stream *stream = route_stream(r->options->route, s->stream);
    uint64_t last_ms = 0;
    struct value *event = value_new(&s->arena, VALUE_STRUCT);
    struct records records = {.coder = &kinesis_of(r)->coder,
                              .page = page,
                              .shard = s->shard,
                              .created_s = s->created_s,
                              .oldest_ms = stream == NULL ? 0 : oldest_kept_ms(r, stream),
                              .offset = s->offset,
                              .newest_s = s->position.check.newest_s,
                              .count_max = EVENT_RECORDS,
                              .bytes_max = EVENT_BYTES};
    struct error error;
    if (records_take(r, &records, raw, reply->next_offset, &last_ms, &error) != STATUS_OK) {
        fail(s, exception_of(error.status), error.text);
        return;
    }
    if (last_ms != 0 && last_ms < records.oldest_ms && !s->sought) {
        seek(s, records.oldest_ms); /* there may be gigabytes like these */
        return;
    }
    s->sought = s->sought && records.count == 0;
    s->offset = records.offset;
    s->position.check.newest_s = records.newest_s;
    s->credit -= (int64_t)records.bytes * 1000;
    uint64_t behind_ms = 0;
    if (records.full || reply->behind_ms > 0 || !reply->tip) {
        behind_ms = records_waited_ms(&records, reply->behind_ms > 0 ? last_ms : 0,
                                      gateway_wall_ms(r->gateway));
    }
    if (!records.full && reply->next_offset > s->offset) {
        s->offset = reply->next_offset;
    }
    bool ended = reply->ended && !records.full;
    if (ended && !add_children(r, event, s->shard)) {
        ended = false;
        if (records.count == 0 && s->begun) {
            /* The end is told together with the children, and they are on their way. */
            if (net_timer_start(r->options->loop, &r->timer,
                                gateway_now_ms(r->gateway) + CHILDREN_MS, rested) != STATUS_OK) {
                fail(s, EXCEPTION_INTERNAL_FAILURE, status_text(STATUS_NO_MEMORY));
            }
            return;
        }
    }
    if (!ended) {
        add_continuation(s, event);
    }
    value_add_int(&s->arena, event, "MillisBehindLatest", (int64_t)behind_ms);
    s->over = ended;
    struct stream_stats *stats = stats_stream(&kinesis_of(r)->stats, s->stream);
    stats->event_success++;
    stats->event_bytes += records.bytes;
    stats->event_records += records.count;
    stats->event_behind_ms = behind_ms;
    record_sample(s, HISTORY_EVENT_SUCCESS, 1);
    record_sample(s, HISTORY_EVENT_BYTES, records.bytes);
    record_sample(s, HISTORY_EVENT_RECORDS, records.count);
    record_sample(s, HISTORY_EVENT_BEHIND, behind_ms);
    enum status status = s->begun ? STATUS_OK : begin_answer(s);
    if (status == STATUS_OK) {
        status = record_page_end_event(page, s->arena.failed ? NULL : event, &s->piece);
    }
    if (status != STATUS_OK) {
        fail(s, EXCEPTION_INTERNAL_FAILURE, status_text(status));
    } else if (send(s)) {
        go_on(s);
    }
}

/* ---- reading ---- */

/* Two clients that share a consumer by mistake find it in this sentence. */
static const char *in_use_text(struct subscription *s)
{
    struct gateway_request *r = s->r;
    struct arn arn = {0};
    char id[SHARD_ID_BYTES];
    shard_id_text((uint32_t)s->shard, id);
    (void)arn_parse(value_bytes(r->input, "ConsumerARN"), &arn);
    struct bytes text = arena_format(
        &r->arena, "Another active subscription exists for this consumer: %s:%.*s:%s:%.*s",
        gateway_account(r->gateway), PRINT_BYTES(arn.stream), id, PRINT_BYTES(arn.consumer));
    return text.data == NULL ? "" : (const char *)text.data;
}

static void refuse_read(struct subscription *s, enum status status)
{
    if (status == STATUS_IN_USE) {
        stats_stream(&kinesis_of(s->r)->stats, s->stream)->subscribe_exceeded++;
        record_sample(s, HISTORY_SUBSCRIBE_SUCCESS, 0);
        record_sample(s, HISTORY_SUBSCRIBE_EXCEEDED, 1);
        fail(s, EXCEPTION_RESOURCE_IN_USE, in_use_text(s));
    } else if (status == STATUS_NOT_FOUND) {
        fail(s, EXCEPTION_RESOURCE_NOT_FOUND, "The shard does not exist any more.");
    } else {
        fail(s, exception_of(status), status_text(status));
    }
}

static void resolved(struct leader_call *call, const struct leader_reply *reply)
{
    struct subscription *s = call->owner;
    s->reading = false;
    if (s->gone) {
        leave(s);
        return;
    }
    uint64_t offset = 0;
    enum status status = leader_reply_offset(reply, &offset);
    if (status != STATUS_OK && s->resolve.type == WEIR__POSITION_TYPE__POSITION_TRIM_HORIZON) {
        refuse_read(s, status);
        return;
    }
    s->offset = offset > s->offset ? offset : s->offset;
    read_next(s);
}

static void ask(struct subscription *s, Weir__PositionType type, uint64_t time_ms, uint32_t most_ms)
{
    weir__resolve__init(&s->resolve);
    s->reading = true;
    s->call = (struct leader_call){.r = s->r,
                                   .shard = s->shard,
                                   .done = resolved,
                                   .owner = s,
                                   .arena = &s->arena,
                                   .deadline_ms = gateway_now_ms(s->r->gateway) + most_ms};
    leader_call_resolve(&s->call, &s->resolve, type, time_ms);
}

/* What was there is no longer kept. */
static void resolve(struct subscription *s)
{
    ask(s, WEIR__POSITION_TYPE__POSITION_TRIM_HORIZON, 0, FAILURE_MS);
}

/* What is there is over its retention, and only kept because files are dropped as a whole. */
static void seek(struct subscription *s, uint64_t oldest_ms)
{
    s->sought = true;
    ask(s, WEIR__POSITION_TYPE__POSITION_AT_TIMESTAMP, oldest_ms, SEEK_MS);
}

static void was_read(struct leader_call *call, const struct leader_reply *reply)
{
    struct subscription *s = call->owner;
    s->reading = false;
    bool is_revoked = !s->gone && (reply->status == STATUS_CANCELLED /* by end_one() */ ||
                                   (reply->status == STATUS_OK && !is_still_allowed(s)));
    bool is_stopping = gateway_is_stopping(s->r->gateway);
    if (s->gone || is_revoked || is_stopping) {
        if (s->begun) {
            leave(s);
        } else {
            fail(s, EXCEPTION_SERVICE_UNAVAILABLE,
                 is_stopping ? status_text(STATUS_CLOSING) : PERMISSIONS_CHANGED);
        }
        return;
    }
    if (reply->status == STATUS_EXPIRED) {
        resolve(s);
        return;
    }
    Weir__ReadReply *message =
        reply->status != STATUS_OK
            ? NULL
            : weir__read_reply__unpack(NULL, reply->body.size, reply->body.data);
    if (message == NULL) {
        refuse_read(s, reply->status == STATUS_OK ? STATUS_INTERNAL : reply->status);
        return;
    }
    s->read.begin = false;
    struct record_page page = {0};
    record_page_begin_event(&page);
    make_event(s, message, reply, &page);
    buf_release(&page.out);
    weir__read_reply__free_unpacked(message, NULL);
}

static void read_next(struct subscription *s)
{
    struct gateway_request *r = s->r;
    arena_release(&s->arena);
    s->arena.limit = ARENA_REQUEST_LIMIT;
    s->read.offset = s->offset;
    s->read.wait_ms = s->begun ? HEARTBEAT_MS : 0;
    s->read.max_bytes = EVENT_BYTES;
    s->read.max_records = EVENT_RECORDS;
    s->reading = true;
    s->call = (struct leader_call){
        .r = r,
        .shard = s->shard,
        .method = RPC_READ,
        .done = was_read,
        .owner = s,
        .arena = &s->arena,
        .patience_ms = s->begun ? PATIENCE_MS : 0,
        .deadline_ms =
            gateway_now_ms(r->gateway) + (s->begun ? (uint64_t)FAILURE_MS : GATEWAY_REQUEST_MS),
    };
    shard_read_start(&s->shard_read, &s->call, &s->read);
}

/* ---- the request ---- */

static void start(struct gateway_request *r, enum iterator_position position, uint64_t at)
{
    struct subscription *s = r->state;
    (void)position;
    s->offset = at;
    s->ends_ms = gateway_now_ms(r->gateway) + LIFE_MS;
    list_push(&kinesis_of(r)->subscriptions, &s->node);
    read_next(s);
}

/* FNV-1a of the consumer's ARN as we write it, whatever the client wrote: by it leaders know a
 * consumer. */
static uint64_t consumer_hash(const char *arn)
{
    uint64_t hash = UINT64_C(0xcbf29ce484222325);
    for (; *arn != '\0'; arn++) {
        hash = (hash ^ (uint8_t)*arn) * UINT64_C(0x100000001b3);
    }
    return hash == 0 ? 1 : hash;
}

static struct subscription *subscription_new(struct gateway_request *r,
                                             const struct route_stream *stream,
                                             const struct route_shard *shard,
                                             const Weir__Consumer *consumer)
{
    const char *arn = consumer_arn(r, stream->name, consumer);
    const struct value *starting = value_get(r->input, "StartingPosition");
    struct subscription *s = arena_take(&r->arena, sizeof(*s));
    if (r->arena.failed || s == NULL) {
        gateway_reject_status(r, STATUS_NO_MEMORY, NULL);
        return NULL;
    }
    s->r = r;
    s->arn = arn;
    list_init(&s->node);
    s->stream = stream->id;
    s->shard = shard->shard;
    s->created_s = shard->created_s;
    s->generation = shard->generation;
    s->consumer = consumer_hash(arn);
    s->consumer_created_s = consumer->created_s;
    weir__read__init(&s->read);
    s->read.tip = true;
    s->read.shard = s->shard;
    s->read.consumer = s->consumer;
    s->read.subscription = s->id = random_u64();
    s->read.begin = true;
    (void)snprintf(s->position.stream, sizeof(s->position.stream), "%s", stream->name);
    s->position.type = value_text(&r->arena, starting, "Type");
    s->position.sequence = value_bytes(starting, "SequenceNumber");
    s->position.timestamp = value_get(starting, "Timestamp");
    s->position.done = start;
    r->state = s;
    r->http->data = r;
    return s;
}

void handle_subscribe_to_shard(struct gateway_request *r)
{
    const Weir__Consumer *consumer = NULL;
    const struct route_stream *stream =
        request_resource(r, value_bytes(r->input, "ConsumerARN"), &consumer);
    if (stream == NULL) {
        return;
    }
    if (consumer == NULL) {
        gateway_reject(r, EXCEPTION_INVALID_ARGUMENT, "ConsumerARN is not the ARN of a consumer.");
        return;
    }
    const struct route_shard *shard = request_shard(r, stream, value_bytes(r->input, "ShardId"));
    if (shard == NULL) {
        return;
    }
    if (consumer->state != WEIR__CONSUMER_STATE__CONSUMER_ACTIVE) {
        if (!request_refresh(r, bytes_of_string(stream->name))) {
            gateway_reject(r, EXCEPTION_RESOURCE_IN_USE,
                           "Consumer %s of stream %s under account %s is not ACTIVE.",
                           consumer->name, stream->name, gateway_account(r->gateway));
        }
        return;
    }
    if (value_bool(r->input, "DryRun", false)) {
        gateway_reject(r, TEXT_DRY_RUN, api_operations[r->operation].name);
        return;
    }
    struct subscription *s = subscription_new(r, stream, shard, consumer);
    if (s != NULL) {
        position_resolve(r, &s->position, shard);
    }
}
