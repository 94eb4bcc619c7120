/* PutRecord and PutRecordBatch: one batch in one shard, chosen by who sends from where. So a
 * producer's records keep their order, a call is stored whole or not at all, and a call that an SDK
 * repeats is stored once. */
#include <stdio.h>
#include <string.h>

#include "base/hash_key.h"
#include "base/hex.h"
#include "base/random.h"
#include "base/sha256.h"
#include "broker/gateway/firehose/internal.h"
#include "broker/gateway/leader_call.h"
#include "broker/stream/history/meter.h"
#include "broker/stream/shard/payload_cache.h"
#include "proto/schema/data.pb-c.h"
#include "proto/wire/batch.h"
#include "proto/wire/call_token.h"
#include "proto/wire/seqnum.h"

enum {
    BATCH_MAX = 4 * 1024 * 1024,
    NEW_ROUTE_MS = 200, /* between two looks at the metadata, if they do not change */
    UNKNOWN_MS = 1000,  /* a stream that another broker has just told the client of */
    KEY_BYTES = METER_FIREHOSE_KEY_BYTES + 1,
    DIGEST_BYTES = 32,
};

struct put {
    struct call *call;
    struct batch_builder batch;
    struct kept_batch *kept; /* has the batch's memory, if it may come back; else NULL */
    struct bytes bytes;
    uint32_t count;
    uint32_t next_closed; /* for gateway_put_shard() */
    bool single;
    char key[KEY_BYTES]; /* of all its records */
    struct hash_key hash;
    uint64_t created_s, unknown_until_ms;
    Weir__Put message;
    struct leader_call leader;
};

static struct put *put_of(const struct gateway_request *r)
{
    const struct call *call = r->state;
    return call->put;
}

/* ---- answers ---- */

static void write_record_id(struct json *json, const struct put *put, const Weir__PutReply *reply,
                            uint32_t at)
{
    char text[SEQNUM_DECIMAL_BYTES];
    const struct seqnum seqnum = {.created_s = put->created_s,
                                  .shard_number = (uint32_t)put->message.shard,
                                  .generation = reply->generation,
                                  .offset = reply->base_offset + at,
                                  .record_s = reply->append_ms / 1000};
    seqnum_to_decimal(&seqnum, text);
    json_string(json, "RecordId", text);
}

static void stored(struct put *put, const Weir__PutReply *reply)
{
    const struct route_stream *stream =
        route_stream_by_name(put->call->r->options->route, put->call->spec.source);
    struct json json = {.compact = true};
    json_object_begin(&json, NULL);
    if (put->single) {
        write_record_id(&json, put, reply, 0);
    } else {
        json_number(&json, "FailedPutCount", 0);
        json_array_begin(&json, "RequestResponses");
        for (uint32_t i = 0; i < put->count; i++) {
            json_object_begin(&json, NULL);
            write_record_id(&json, put, reply, i);
            json_object_end(&json);
        }
        json_array_end(&json);
    }
    json_bool(&json, "Encrypted", stream != NULL && stream->attributes->encrypted);
    json_object_end(&json);
    gateway_respond_json(put->call->r, &json);
}

static void fail(struct put *put, enum status status, const char *text)
{
    if (status_is_of_key(status)) {
        call_refuse(put->call, "InvalidKMSResourceException", "%s", text);
    } else {
        call_refuse(put->call, "ServiceUnavailableException",
                    "Service is unavailable. Back off and retry the operation. (%s)", text);
    }
}

/* There is no stream: either the delivery reads another one, or it is not there. */
static void no_stream(struct call *call)
{
    call_refuse(call, "InvalidSourceException",
                "This operation is not permitted on KinesisStreamAsSource delivery stream type.");
}

/* ---- to the shard ---- */

static void route_put(struct gateway_request *r);

/* Tries again when the metadata may show a shard that takes the records. */
static void await_route(struct put *put, enum status status, const char *text)
{
    struct gateway_request *r = put->call->r;
    if (gateway_is_closing(r->gateway) ||
        gateway_now_ms(r->gateway) + NEW_ROUTE_MS >= r->deadline_ms) {
        fail(put, status, text);
    } else {
        gateway_wait(r, route_version(r->options->route) + 1, NEW_ROUTE_MS, route_put);
    }
}

static void on_put_reply(struct leader_call *leader, const struct leader_reply *reply)
{
    struct put *put = leader->owner;
    Weir__PutReply *message =
        reply->status == STATUS_OK
            ? weir__put_reply__unpack(NULL, reply->body.size, reply->body.data)
            : NULL;
    if (put->kept != NULL && (message == NULL || message->duplicate)) {
        kept_abandon(put->kept); /* it was not appended now */
    }
    if (message != NULL) {
        stored(put, message);
        weir__put_reply__free_unpacked(message, NULL);
    } else if (reply->status == STATUS_OK) {
        fail(put, STATUS_INTERNAL, "the leader's reply cannot be read");
    } else if (reply->status == STATUS_SEALED && (uint32_t)leader->shard + 1 == put->next_closed) {
        route_put(put->call->r); /* its children are known */
    } else if (reply->status == STATUS_SEALED || reply->status == STATUS_NOT_FOUND) {
        await_route(put, reply->status, reply->text);
    } else {
        fail(put, reply->status, reply->text);
    }
}

static void send_put(struct put *put, const struct route_stream *stream,
                     const struct route_shard *shard)
{
    struct gateway_request *r = put->call->r;
    struct buf packed = {0};
    if (put->leader.r == NULL && gateway_compress(r, stream, put->bytes, &packed)) { /* once */
        buf_release(&put->batch.buf);
        put->batch.buf = packed;
        put->bytes = buf_bytes(&packed);
    }
    weir__put__init(&put->message);
    if (put->kept == NULL && r->options->keeps_batches && !stream->attributes->encrypted &&
        route_is_follower(shard, r->options->broker)) {
        put->kept = kept_new(&put->batch.buf);
        put->bytes = put->kept == NULL ? put->bytes : buf_bytes(&put->kept->buf);
        put->message.keeps = put->kept != NULL;
    }
    put->message.shard = shard->shard;
    put->message.encrypt = stream->attributes->encrypted;
    put->created_s = shard->created_s;
    put->leader = (struct leader_call){.r = r,
                                       .shard = shard->shard,
                                       .method = RPC_PUT,
                                       .is_retry = gateway_put_invocation(r).is_retry,
                                       .kept = put->kept,
                                       .done = on_put_reply,
                                       .owner = put};
    gateway_call_leader(&put->leader, &put->message.base, put->bytes);
}

static void route_put(struct gateway_request *r)
{
    struct put *put = put_of(r);
    const struct route_stream *stream =
        route_stream_by_name(r->options->route, put->call->spec.source);
    stream = firehose_owns(stream) ? stream : NULL;
    const struct route_shard *shard =
        stream == NULL ? NULL : gateway_put_shard(r, stream, put->hash, &put->next_closed);
    if (stream == NULL && gateway_now_ms(r->gateway) >= put->unknown_until_ms) {
        call_fetch(put->call, no_stream);
    } else if (shard == NULL) {
        await_route(put, STATUS_UNAVAILABLE,
                    "the delivery stream has no shard that takes records yet");
    } else {
        send_put(put, stream, shard);
    }
}

/* ---- the batch ---- */

/* Who sends from where: the shard, and the partition key of all their records. */
static void choose_key(struct put *put)
{
    const struct gateway_request *r = put->call->r;
    uint8_t digest[DIGEST_BYTES];
    char text[256];
    int length = snprintf(text, sizeof(text), "%s %s", r->caller.access_key, r->http->source);
    sha256_of(bytes_of(text, (size_t)length), digest);
    hex_write(digest, (KEY_BYTES - 1) / 2, put->key);
    put->hash = hash_key_of_partition_key(bytes_of_string(put->key));
}

/* By what the call's repetitions are known: its id, as SDKs send it, who sends, and what. */
static bool mark(struct put *put)
{
    const struct gateway_request *r = put->call->r;
    struct invocation invocation = gateway_put_invocation(r);
    struct bytes id = invocation.id;
    uint8_t digest[DIGEST_BYTES], noise[16];
    struct batch_header header;
    if (id.size == 0) { /* nobody repeats it but we */
        random_fill(noise, sizeof(noise));
        id = bytes_of(noise, sizeof(noise));
    }
    struct sha256 hash = sha256_begin();
    sha256_add(&hash, bytes_of(r->caller.access_key, strlen(r->caller.access_key) + 1));
    sha256_add(&hash, id);
    sha256_add(&hash, bytes_of(r->body_hash, sizeof(r->body_hash)));
    sha256_end(&hash, digest);
    if (batch_header_decode(put->bytes, &header) != STATUS_OK) {
        return false;
    }
    const struct call_attempt attempt = {.number = invocation.attempt,
                                         .signed_s = r->caller.signed_ms / 1000,
                                         .signature = r->caller.signature};
    call_token_make(digest, &attempt, header.dedup_token);
    batch_header_encode(&header, (uint8_t *)(uintptr_t)put->bytes.data);
    return true;
}

/* `item` is the first of `count` values. NULL: answered. */
static struct record *take_records(struct call *call, const struct value *item, uint32_t count)
{
    struct record *records = arena_take(&call->r->arena, count * sizeof(*records));
    uint64_t all = 0;
    if (records == NULL) {
        gateway_reject_status(call->r, STATUS_NO_MEMORY, NULL);
        return NULL;
    }
    for (uint32_t i = 0; i < count; i++, item = item->next) {
        records[i] = (struct record){.data = value_bytes(item, "Data")};
        all += records[i].data.size;
    }
    if (all > BATCH_MAX) {
        call_refuse(call, INVALID_ARGUMENT, "Records size exceeds 4 MB limit");
        return NULL;
    }
    return records;
}

static enum status build(struct put *put, struct record *records)
{
    size_t bytes = 0;
    for (uint32_t i = 0; i < put->count; i++) {
        records[i].key = bytes_of_string(put->key);
        bytes += batch_record_bytes(&records[i]);
    }
    enum status status = batch_builder_reserve(&put->batch, bytes);
    for (uint32_t i = 0; i < put->count && status == STATUS_OK; i++) {
        status = batch_builder_add(&put->batch, &records[i]);
    }
    if (status == STATUS_OK) {
        put->bytes = batch_builder_finish(&put->batch, 0, 0, 0);
    }
    return status;
}

static void release_batch(struct gateway_request *r)
{
    struct put *put = put_of(r);
    batch_builder_release(&put->batch);
    if (put->kept != NULL) {
        kept_let_go(put->kept);
    }
}

static void begin(struct call *call, const struct value *first, uint32_t count, bool single)
{
    struct record *records = take_records(call, first, count);
    struct put *put = records == NULL ? NULL : arena_take(&call->r->arena, sizeof(*put));
    if (records == NULL) {
        return;
    }
    if (put == NULL) {
        gateway_reject_status(call->r, STATUS_NO_MEMORY, NULL);
        return;
    }
    put->call = call;
    call->put = put;
    call->r->on_free = release_batch;
    put->count = count;
    put->single = single;
    put->unknown_until_ms = gateway_now_ms(call->r->gateway) + UNKNOWN_MS;
    (void)snprintf(call->spec.source, sizeof(call->spec.source), FIREHOSE_STREAM "%s", call->name);
    choose_key(put);
    if (build(put, records) != STATUS_OK || !mark(put)) {
        fail(put, STATUS_NO_MEMORY, status_text(STATUS_NO_MEMORY));
    } else {
        route_put(call->r);
    }
}

void firehose_put_record(struct call *call)
{
    begin(call, value_get(call->in, "Record"), 1, true);
}

void firehose_put_record_batch(struct call *call)
{
    const struct value *records = value_get(call->in, "Records");
    begin(call, records->items.first, value_count(records), false);
}
