#include "broker/queue/relay/relay.h"

#include <stdlib.h>

#include "base/array.h"
#include "base/minmax.h"
#include "base/trace.h"
#include "broker/queue/relay/mark.h"
#include "proto/schema/data.pb-c.h"
#include "proto/wire/batch.h"

enum {
    RECEIVE_BYTES = 1024 * 1024,
    VISIBILITY_MS = 5000,
    CALL_MS = 4000,
    PAUSE_MS = 100,
    SCAN_MS = 5000, /* besides after each change */
    COMPLAIN_MS = 60 * 1000,
};

static const uint8_t format = FORMAT_TOPIC;

struct relays {
    struct router *router;
    struct catalog *catalog;
    struct front *front;
    struct catalog_listener listener;
    struct net_timer timer;
    struct relay **all; /* by rising topic */
    size_t count, capacity;
    bool closing;
};

/* How far the way of the topic through its streams and their shards has been followed. All zero: not
 * at all. */
struct position {
    uint64_t place; /* all places with a lower `since` have ended */
    uint32_t shard; /* in that place, all of the topic's shards with a lower number are sealed */
    bool is_read;   /* that shard's mark has been read, and `sequence` is set */
    uint32_t sequence;
    struct relay_mark mark;
    uint64_t end_shard, end_offset; /* of the END before this place, until that has a record */
    uint64_t last_shard, last_end; /* after the topic's last record in this place; 0: it has none */
};

struct relay {
    struct relays *set;
    uint64_t topic, entrance;
    bool is_running;
    bool is_idle; /* the topic is deleted, and the last receive found nothing */
    struct position at;
    uint64_t failing_ms; /* since when; 0: it is not */
    struct net_timer timer;

    /* Of one round: receive, put, delete. */
    struct arena arena;
    struct batch_builder batch;
    uint8_t token[BATCH_TOKEN_BYTES];
    const Weir__QueueReceiveReply *received;
    struct front_call front;
    struct routed_call routed;
    union {
        Weir__QueueReceive receive;
        Weir__QueueSettle settle;
        Weir__ProducerMark mark;
        Weir__Put put;
    } request;
};

static void on_round_timer(struct net_timer *timer);
static void advance(struct relay *r);

static struct net_loop *loop_of(const struct relays *set)
{
    return set->router->options.loop;
}

static void next_round(struct relay *r, uint64_t after_ms)
{
    struct net_loop *loop = loop_of(r->set);
    r->is_running =
        !r->set->closing &&
        net_timer_start(loop, &r->timer, net_now_ms(loop) + after_ms, on_round_timer) == STATUS_OK;
}

static void fail(struct relay *r, const char *why)
{
    const Weir__TopicRow *topic = catalog_topic_get(r->set->catalog, r->topic);
    uint64_t now_ms = net_now_ms(loop_of(r->set));
    if (r->failing_ms == 0) {
        r->failing_ms = now_ms;
    } else if (topic != NULL && now_ms >= r->failing_ms + COMPLAIN_MS) {
        trace(TRACE_ERROR, "topics", "topic %s: published messages wait in its entrance: %s",
              topic->name, why);
        r->failing_ms = now_ms;
    }
    r->at.is_read = false;
    next_round(r, min_u64(PAUSE_MS + (now_ms - r->failing_ms) / 8, CALL_MS));
}

static void call_front(struct relay *r, enum rpc_method method, ProtobufCMessage *request,
                       void (*done)(struct front_call *, ProtobufCMessage *, const struct error *))
{
    r->front = (struct front_call){.method = method,
                                   .queue = r->entrance,
                                   .request = request,
                                   .arena = &r->arena,
                                   .done = done};
    front_start(r->set->front, &r->front);
}

static void aim_at_shard(struct relay *r, uint64_t shard, enum rpc_method method,
                         void (*done)(struct routed_call *, const struct leader_reply *))
{
    r->routed = (struct routed_call){.router = r->set->router,
                                     .arena = &r->arena,
                                     .shard = shard,
                                     .method = method,
                                     .deadline_ms = net_now_ms(loop_of(r->set)) + CALL_MS,
                                     .done = done};
}

/* ---- deleting ---- */

/* What was not deleted comes again, and is then below the mark. */
static void on_deleted(struct front_call *call, ProtobufCMessage *reply, const struct error *error)
{
    struct relay *r = CONTAINER_OF(call, struct relay, front);
    if (reply == NULL) {
        fail(r, error->text);
    } else {
        r->failing_ms = 0;
        next_round(r, 0);
    }
}

static void delete_received(struct relay *r)
{
    size_t count = r->received->n_messages;
    Weir__QueueSettle *settle = &r->request.settle;
    weir__queue_settle__init(settle);
    Weir__QueueSettle__Entry *entries = arena_take(&r->arena, count * sizeof(*entries));
    settle->entries = arena_take(&r->arena, count * sizeof(Weir__QueueSettle__Entry *));
    if (entries == NULL || settle->entries == NULL) {
        fail(r, status_text(STATUS_NO_MEMORY));
        return;
    }
    for (size_t i = 0; i < count; i++) {
        weir__queue_settle__entry__init(&entries[i]);
        entries[i].handle = r->received->messages[i]->handle;
        settle->entries[settle->n_entries++] = &entries[i];
    }
    call_front(r, RPC_QUEUE_SETTLE, &settle->base, on_deleted);
}

/* ---- putting ---- */

/* A named producer for each place, since a topic may return to a stream. */
static uint64_t producer_of(const struct relay *r)
{
    return (r->topic + r->at.place * UINT64_C(0x9e3779b97f4a7c15)) | UINT64_C(1) << 63;
}

/* Of the batch before `end` in the shard that has replied. Returns whether the place has ended. */
static bool take_token(struct relay *r, const uint8_t *token, uint64_t end)
{
    r->at.end_shard = 0;
    r->at.last_shard = r->routed.shard;
    r->at.last_end = end;
    r->at.mark = relay_mark_advance(r->at.mark, token);
    if (token[8] == TOKEN_ENDED) {
        r->at = (struct position){.place = r->at.place + 1,
                                  .mark = r->at.mark,
                                  .end_shard = r->routed.shard,
                                  .end_offset = end - 1};
    }
    return token[8] == TOKEN_ENDED;
}

/* NULL: the round has failed. */
static const void *unpack(struct relay *r, const struct leader_reply *reply,
                          const ProtobufCMessageDescriptor *descriptor)
{
    const void *message =
        reply->status == STATUS_OK ? leader_reply_unpack(reply, descriptor, &r->arena) : NULL;
    if (message == NULL) {
        fail(r, reply->status != STATUS_OK ? reply->text : status_text(STATUS_NO_MEMORY));
    }
    return message;
}

static void on_mark_reply(struct routed_call *call, const struct leader_reply *reply)
{
    struct relay *r = CONTAINER_OF(call, struct relay, routed);
    const Weir__ProducerMarkReply *mark = unpack(r, reply, &weir__producer_mark_reply__descriptor);
    if (mark == NULL) {
        return;
    }
    if (!mark->known || mark->mark.len != BATCH_TOKEN_BYTES ||
        !take_token(r, mark->mark.data, mark->end)) {
        r->at.shard += mark->sealed ? 1 : 0;
        r->at.is_read = !mark->sealed;
        r->at.sequence = mark->next_sequence;
    }
    advance(r);
}

/* Under a key that is disabled or destroyed, a former place takes no END, nor any other relay's
 * messages. It ends with its last record. */
static void end_without_record(struct relay *r)
{
    bool is_empty = r->at.last_shard == 0;
    r->at = (struct position){.place = r->at.place + 1,
                              .mark = r->at.mark,
                              .end_shard = is_empty ? r->at.end_shard : r->at.last_shard,
                              .end_offset = is_empty ? r->at.end_offset : r->at.last_end};
    advance(r);
}

static void on_put_reply(struct routed_call *call, const struct leader_reply *reply)
{
    struct relay *r = CONTAINER_OF(call, struct relay, routed);
    if (r->token[8] == TOKEN_ENDED && status_is_of_key(reply->status) &&
        reply->status != STATUS_KEY_UNAVAILABLE) {
        end_without_record(r);
        return;
    }
    const Weir__PutReply *stored = unpack(r, reply, &weir__put_reply__descriptor);
    if (stored == NULL) {
        return;
    }
    r->at.sequence += r->batch.count;
    (void)take_token(r, r->token, stored->base_offset + r->batch.count);
    advance(r);
}

/* Fields that are appended to a packed message become part of it. */
NODISCARD static enum status add_record(struct relay *r, struct bytes start,
                                        const Weir__TopicRecord *rest)
{
    size_t size = start.size + weir__topic_record__get_packed_size(rest);
    uint8_t *data = arena_take_bytes(&r->arena, size);
    if (data == NULL) {
        return STATUS_NO_MEMORY;
    }
    memcpy(data, start.data, start.size);
    (void)weir__topic_record__pack(rest, data + start.size);
    return batch_builder_add(&r->batch, &(struct record){.key = record_no_key,
                                                         .data = bytes_of(data, size),
                                                         .hash_key.high = r->topic,
                                                         .has_hash_key = true});
}

NODISCARD static enum status add_begin(struct relay *r)
{
    Weir__TopicRecord record = WEIR__TOPIC_RECORD__INIT;
    record.topic = r->topic;
    record.revision = catalog_version(r->set->catalog);
    record.kind = WEIR__TOPIC_RECORD__KIND__BEGIN;
    record.end_shard = r->at.end_shard;
    record.end_offset = r->at.end_offset;
    return add_record(r, bytes_of(&format, 1), &record);
}

NODISCARD static enum status add_end(struct relay *r, const Weir__TopicPlace *next)
{
    Weir__TopicRecord record = WEIR__TOPIC_RECORD__INIT;
    record.topic = r->topic;
    record.revision = next->since;
    record.kind = WEIR__TOPIC_RECORD__KIND__END;
    relay_mark_write(r->at.mark, TOKEN_ENDED, r->token);
    return add_record(r, bytes_of(&format, 1), &record);
}

static bool is_relayed(const struct relay *r, const Weir__QueueMessage *message)
{
    return relay_mark_covers(r->at.mark, message->sequence_number, message->sent_ms);
}

NODISCARD static enum status add_messages(struct relay *r)
{
    enum status status = STATUS_OK;
    uint64_t mark_ms = r->at.mark.newest_ms;
    for (size_t i = 0; i < r->received->n_messages && status == STATUS_OK; i++) {
        const Weir__QueueMessage *message = r->received->messages[i];
        Weir__TopicRecord ids = WEIR__TOPIC_RECORD__INIT;
        ids.message_id = message->message_id;
        ids.sequence_number = message->sequence_number;
        mark_ms = max_u64(mark_ms, message->sent_ms);
        if (!is_relayed(r, message)) {
            relay_mark_write((struct relay_mark){message->sequence_number, mark_ms}, TOKEN_GOES_ON,
                             r->token);
            status = add_record(r, bytes_of(message->body.data, message->body.len), &ids);
        }
    }
    return status;
}

/* `next`: the place behind this one, or NULL. */
static void put(struct relay *r, uint64_t shard, const Weir__TopicPlace *next)
{
    batch_builder_reset(&r->batch);
    struct batch_header h;
    enum status status = r->at.end_shard != 0 ? add_begin(r) : STATUS_OK;
    if (status == STATUS_OK) {
        status = next != NULL ? add_end(r, next) : add_messages(r);
    }
    if (status == STATUS_OK) {
        status = batch_header_decode(
            batch_builder_finish(&r->batch, producer_of(r), 0, r->at.sequence), &h);
    }
    if (status != STATUS_OK) {
        fail(r, status_text(status));
        return;
    }
    memcpy(h.dedup_token, r->token, sizeof(r->token));
    batch_header_encode(&h, r->batch.buf.data);
    weir__put__init(&r->request.put);
    r->request.put.shard = shard;
    aim_at_shard(r, shard, RPC_PUT, on_put_reply);
    routed_call_start(&r->routed, &r->request.put.base, buf_bytes(&r->batch.buf));
}

/* Moves the position to the first shard of the place that may take the topic's records. A child has a
 * higher number than its parents. 0: it is not known yet. */
static uint64_t find_shard(struct relay *r, const Weir__TopicPlace *place)
{
    const struct route_stream *stream = route_stream(r->set->router->options.route, place->stream);
    if (place->since != r->at.place) {
        r->at.place = place->since;
        r->at.shard = 0;
        r->at.is_read = false;
    }
    for (uint32_t n = r->at.shard; stream != NULL && n < stream->shard_count; n++) {
        const struct route_shard *shard = &stream->shards[n];
        if (shard->shard != 0 && shard->phase != WEIR__SHARD_PHASE__SHARD_DELETED &&
            hash_range_has(shard->range, (struct hash_key){.high = r->topic})) {
            r->at.is_read = r->at.is_read && n == r->at.shard;
            r->at.shard = n;
            return shard->shard;
        }
    }
    return 0;
}

static void advance(struct relay *r)
{
    if (is_relayed(r, r->received->messages[r->received->n_messages - 1])) {
        delete_received(r);
        return;
    }
    const Weir__TopicRow *topic = catalog_topic_get(r->set->catalog, r->topic);
    size_t i = 0, count = topic == NULL || r->set->closing ? 0 : topic->n_places;
    while (i < count && topic->places[i]->since < r->at.place) {
        i++;
    }
    uint64_t shard = i < count ? find_shard(r, topic->places[i]) : 0;
    if (shard == 0) {
        fail(r, "this broker does not know the topic's shard");
    } else if (r->at.is_read) {
        put(r, shard, i + 1 < count ? topic->places[i + 1] : NULL);
    } else {
        weir__producer_mark__init(&r->request.mark);
        r->request.mark.shard = shard;
        r->request.mark.producer = producer_of(r);
        aim_at_shard(r, shard, RPC_PRODUCER_MARK, on_mark_reply);
        routed_call_start(&r->routed, &r->request.mark.base, (struct bytes){0});
    }
}

/* ---- receiving ---- */

static void on_received(struct front_call *call, ProtobufCMessage *reply, const struct error *error)
{
    struct relay *r = CONTAINER_OF(call, struct relay, front);
    if (reply == NULL) {
        fail(r, error->text);
        return;
    }
    r->received = CONTAINER_OF(reply, Weir__QueueReceiveReply, base);
    const Weir__TopicRow *topic = catalog_topic_get(r->set->catalog, r->topic);
    r->is_idle = r->received->n_messages == 0 && topic != NULL && topic->deleted_ms != 0;
    if (r->received->n_messages > 0) {
        advance(r);
    } else if (r->is_idle) {
        /* A publish may still be under way. The entrance goes only with the deleted topic, after
         * days. It is checked without holding a long poll and its memory. */
        r->failing_ms = 0;
        arena_release(&r->arena);
        next_round(r, FRONT_WAIT_MS_MAX);
    } else {
        r->failing_ms = 0;
        next_round(r, PAUSE_MS / 10); /* a broker that stops does not wait */
    }
}

static bool leads(const struct relays *set, const Weir__QueueRow *entrance)
{
    const struct router_options *options = &set->router->options;
    const struct route_shard *ledger =
        entrance == NULL
            ? NULL
            : route_shard(options->route,
                          entrance->layouts[entrance->n_layouts - 1]->parts[0]->ledger);
    return ledger != NULL && ledger->leader_broker == options->broker &&
           options->find_exit(options->context, ledger->shard, options->broker)->loop ==
               options->loop;
}

static void on_round_timer(struct net_timer *timer)
{
    /* All relays name the same attempt, so a new one gets at once what is in flight (M6). */
    static uint8_t attempt[] = "relay";
    struct relay *r = CONTAINER_OF(timer, struct relay, timer);
    arena_release(&r->arena);
    batch_builder_release(&r->batch);
    r->is_running = leads(r->set, catalog_get(r->set->catalog, r->entrance));
    if (!r->is_running) {
        return;
    }
    Weir__QueueReceive *receive = &r->request.receive;
    weir__queue_receive__init(receive);
    receive->max_messages = FRONT_ENTRIES_MAX;
    receive->max_bytes = RECEIVE_BYTES;
    receive->has_visibility = receive->has_wait = true;
    receive->visibility_ms = VISIBILITY_MS;
    receive->wait_ms = r->is_idle ? 0 : FRONT_WAIT_MS_MAX;
    receive->attempt = (ProtobufCBinaryData){sizeof(attempt), attempt};
    call_front(r, RPC_QUEUE_RECEIVE, &receive->base, on_received);
}

/* ---- the set ---- */

static void relay_free(struct relay *r)
{
    arena_release(&r->arena);
    batch_builder_release(&r->batch);
    free(r);
}

/* Without memory the next scan tries again. */
static void start_relay(void *context, const struct catalog_part *part)
{
    struct relays *set = context;
    if (part->is_dropped || part->row->topic == 0 || !leads(set, part->row)) {
        return;
    }
    ARRAY_SEARCH(size_t, at, set->count, set->all[at]->topic < part->row->topic);
    if ((at < set->count && set->all[at]->topic == part->row->topic) ||
        !array_room(&set->all, sizeof(struct relay *), set->count, &set->capacity)) {
        return;
    }
    struct relay *r = malloc(sizeof(*r));
    if (r != NULL) {
        *r = (struct relay){.set = set, .topic = part->row->topic, .entrance = part->queue};
        memmove(set->all + at + 1, set->all + at, (set->count++ - at) * sizeof(struct relay *));
        set->all[at] = r;
        next_round(r, 0);
    }
}

static void on_scan_timer(struct net_timer *timer);

static void scan_after(struct relays *set, uint64_t ms)
{
    if (!set->closing) {
        status_ignore(net_timer_start(loop_of(set), &set->timer, net_now_ms(loop_of(set)) + ms,
                                      on_scan_timer),
                      "the next change sets it");
    }
}

static void on_scan_timer(struct net_timer *timer)
{
    struct relays *set = CONTAINER_OF(timer, struct relays, timer);
    scan_after(set, SCAN_MS);
    size_t kept = 0;
    for (size_t i = 0; i < set->count; i++) {
        if (set->all[i]->is_running) {
            set->all[kept++] = set->all[i];
        } else {
            relay_free(set->all[i]);
        }
    }
    set->count = kept;
    catalog_each_pending(set->catalog, 0, start_relay, set);
}

void relays_on_route_changed(struct relays *set)
{
    scan_after(set, 0);
}

static void on_row_changed(struct catalog_listener *listener, const Weir__QueueRow *before,
                           const Weir__QueueRow *after)
{
    (void)before;
    if (after != NULL && after->topic != 0) {
        scan_after(CONTAINER_OF(listener, struct relays, listener), 0);
    }
}

struct relays *relays_new(struct router *router, struct catalog *catalog, struct front *front)
{
    struct relays *set = malloc(sizeof(*set));
    if (set != NULL) {
        *set = (struct relays){.router = router,
                               .catalog = catalog,
                               .front = front,
                               .listener.on_change = on_row_changed};
        catalog_listen(catalog, &set->listener);
    }
    return set;
}

void relays_close(struct relays *set)
{
    if (set == NULL) {
        return;
    }
    set->closing = true;
    list_remove(&set->listener.node);
    net_timer_stop(loop_of(set), &set->timer);
    for (size_t i = 0; i < set->count; i++) {
        net_timer_stop(loop_of(set), &set->all[i]->timer);
    }
}

void relays_free(struct relays *set)
{
    if (set == NULL) {
        return;
    }
    for (size_t i = 0; i < set->count; i++) {
        relay_free(set->all[i]);
    }
    free(set->all);
    free(set);
}
