/* A request's records go to one shard of their topic's stream as one batch, with a call token. So
 * they are stored all or none, and once even if an SDK repeats the request. */
#include "base/formats.h"
#include "broker/gateway/controller_call.h"
#include "broker/gateway/leader_call.h"
#include "broker/gateway/sns/private.h"
#include "proto/schema/in_arena.h"
#include "proto/wire/batch.h"
#include "proto/wire/call_token.h"

enum {
    NEW_ROUTE_MS = 100, /* between two looks at the metadata, if they do not change */
};

/* As Put.after: no shard has passed this offset, so it rejects a batch that it does not have. */
#define ONLY_IF_DUPLICATE UINT64_MAX

struct append {
    Weir__TopicRecord *records;
    uint32_t count;
    void (*on_stored)(struct sns_request *q, uint64_t shard, uint64_t first_offset);
    const uint8_t *token;
    uint64_t place_since; /* the topic's places before this revision have no earlier attempt */
    uint32_t next_closed; /* the first shard that may have an earlier attempt and was not asked */
    struct batch_builder batch;
    Weir__Put put;
    struct leader_call call;
};

struct bytes sns_pack(struct sns_request *q, const Weir__TopicRecord *record)
{
    uint8_t *data = arena_take_bytes(q->arena, 1 + weir__topic_record__get_packed_size(record));
    if (data == NULL) {
        return bytes_of(NULL, 0);
    }
    data[0] = FORMAT_TOPIC;
    return bytes_of(data, 1 + weir__topic_record__pack(record, data + 1));
}

static void route_batch(struct gateway_request *r);

static void await_route(struct sns_request *q, const char *why)
{
    if (gateway_now_ms(q->r->gateway) + NEW_ROUTE_MS >= q->r->deadline_ms) {
        gateway_fail(q->r, STATUS_UNAVAILABLE, why);
    } else {
        gateway_wait(q->r, route_version(q->r->options->route) + 1, NEW_ROUTE_MS, route_batch);
    }
}

static void on_put_reply(struct leader_call *call, const struct leader_reply *reply)
{
    struct sns_request *q = call->owner;
    const Weir__PutReply *stored =
        reply->status == STATUS_OK
            ? weir__put_reply__unpack(IN_ARENA(q->arena), reply->body.size, reply->body.data)
            : NULL;
    bool was_closed = (uint32_t)call->shard + 1 == q->append->next_closed;
    if (stored != NULL) {
        q->append->on_stored(q, call->shard, stored->base_offset);
    } else if (q->append->put.after == ONLY_IF_DUPLICATE &&
               (reply->status == STATUS_INVALID || reply->status == STATUS_NOT_FOUND)) {
        q->append->place_since += !was_closed;
        q->append->next_closed = was_closed ? q->append->next_closed : 0;
        route_batch(q->r);
    } else if (reply->status == STATUS_SEALED && was_closed) {
        route_batch(q->r); /* its children are known */
    } else if (reply->status == STATUS_SEALED || reply->status == STATUS_NOT_FOUND ||
               reply->status == STATUS_KEY_UNAVAILABLE) {
        await_route(q, reply->text);
    } else {
        gateway_fail(q->r, reply->status, reply->text);
    }
}

/* Messages get the revision of the row that has chosen their stream. Empty: out of memory. */
static struct bytes build_batch(struct sns_request *q, struct hash_key hash)
{
    struct append *a = q->append;
    struct record records[SNS_BATCH_MAX];
    struct batch_header header;
    size_t size = 0;
    for (uint32_t i = 0; i < a->count; i++) {
        if (a->records[i].kind == WEIR__TOPIC_RECORD__KIND__MESSAGE) {
            a->records[i].revision = catalog_version(q->r->options->catalog);
        }
        records[i] = (struct record){record_no_key, sns_pack(q, &a->records[i]), hash, true};
        size += batch_record_bytes(&records[i]);
    }
    batch_builder_release(&a->batch);
    bool good = !q->arena->failed && batch_builder_reserve(&a->batch, size) == STATUS_OK;
    for (uint32_t i = 0; good && i < a->count; i++) {
        good = batch_builder_add(&a->batch, &records[i]) == STATUS_OK;
    }
    struct bytes batch = good ? batch_builder_finish(&a->batch, 0, 0, 0) : bytes_of(NULL, 0);
    if (!good || batch_header_decode(batch, &header) != STATUS_OK) {
        return bytes_of(NULL, 0);
    }
    memcpy(header.dedup_token, a->token, CALL_TOKEN_BYTES);
    batch_header_encode(&header, (uint8_t *)(uintptr_t)batch.data);
    return batch;
}

/* The next former place that may have an earlier attempt, or else the one that takes messages. */
static const Weir__TopicPlace *choose_place(struct sns_request *q, const Weir__TopicRow *row)
{
    struct append *a = q->append;
    const Weir__TopicPlace *place = row->places[0];
    for (size_t i = 1; i < row->n_places; place = row->places[i++]) {
        if (place->since >= a->place_since && place->closed_ms >= gateway_put_began_ms(q->r) &&
            route_stream(q->r->options->route, place->stream) != NULL) {
            break;
        }
    }
    a->next_closed = place->since == a->place_since ? a->next_closed : 0;
    a->place_since = place->since;
    return place;
}

static void route_batch(struct gateway_request *r)
{
    struct sns_request *q = r->state;
    struct append *a = q->append;
    const Weir__TopicRow *row = catalog_topic_get(r->options->catalog, q->topic);
    if (row == NULL) {
        sns_respond_missing(q);
        return;
    }
    const Weir__TopicPlace *place = choose_place(q, row);
    const struct hash_key hash = {.high = place->spread ? get_u64(a->token) : row->id};
    const struct route_stream *stream = route_stream(r->options->route, place->stream);
    const struct route_shard *shard =
        stream == NULL ? NULL : gateway_put_shard(r, stream, hash, &a->next_closed);
    if (shard == NULL) {
        await_route(q, "The topic has no shard that takes messages yet.");
        return;
    }
    struct bytes batch = build_batch(q, hash);
    if (batch.size == 0) {
        gateway_fail(q->r, STATUS_NO_MEMORY, NULL);
        return;
    }
    weir__put__init(&a->put);
    a->put.shard = shard->shard;
    a->put.after = place == row->places[row->n_places - 1] ? 0 : ONLY_IF_DUPLICATE;
    a->put.encrypt = stream->attributes->encrypted;
    a->call = (struct leader_call){.r = r,
                                   .shard = shard->shard,
                                   .method = RPC_PUT,
                                   .is_retry = gateway_put_invocation(r).is_retry,
                                   .done = on_put_reply,
                                   .owner = q};
    gateway_call_leader(&a->call, &a->put.base, batch);
}

static void release_batch(struct gateway_request *r)
{
    struct sns_request *q = r->state;
    batch_builder_release(&q->append->batch);
}

void sns_append(struct sns_request *q, Weir__TopicRecord *records, uint32_t count,
                void (*on_stored)(struct sns_request *q, uint64_t shard, uint64_t first_offset))
{
    const uint8_t *token = messaging_token(q->r, true).data;
    token = token != NULL ? token : gateway_retry_id(q->r).data; /* for our own attempts */
    q->append = arena_take(q->arena, sizeof(*q->append));
    if (q->append == NULL || token == NULL) {
        gateway_fail(q->r, STATUS_NO_MEMORY, NULL);
        return;
    }
    *q->append = (struct append){records, count, on_stored, token, .next_closed = 0};
    q->r->on_free = release_batch;
    route_batch(q->r);
}
