/* PutRecord and PutRecordBatch: one batch in one shard, chosen by who sends from where. So a
 * producer's records keep their order, a call is stored whole or not at all, and a call that an SDK
 * repeats is stored once. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <openssl/rand.h>

#include "base/hash_key.h"
#include "base/hex.h"
#include "base/sha256.h"
#include "broker/gateway/firehose/internal.h"
#include "broker/kept/kept.h"
#include "proto/schema/data.pb-c.h"
#include "proto/wire/batch.h"
#include "proto/wire/call_token.h"
#include "proto/wire/seqnum.h"

enum {
    BATCH_MAX = 4 * 1024 * 1024,
    RECORDS_MAX = 500,
    ATTEMPT_MS = 2000,
    RETRY_MS = 20,
    UNKNOWN_MS = 1000, /* a stream that another broker has just told the client of */
    KEY_BYTES = 33,
    DIGEST_BYTES = 32,
};

struct put {
    struct list node; /* firehose.puts */
    struct call *call;
    struct batch_builder batch;
    struct kept_batch *kept; /* has the batch's memory, if it may come back; else NULL */
    struct bytes bytes;
    uint32_t count;
    bool single;
    char key[KEY_BYTES]; /* of all its records */
    struct hash_key hash;
    uint64_t shard, created_s, unknown_until_ms;
    Weir__Put message;
    struct bytes packed;
    struct session_call local;
    struct session_request remote;
    struct net_timer timer;
};

static void go(struct put *put);

/* ---- answers ---- */

static void write_record_id(struct json *json, const struct put *put, const Weir__PutReply *reply,
                            uint32_t at)
{
    char text[SEQNUM_DECIMAL_BYTES];
    const struct seqnum seqnum = {.created_s = put->created_s,
                                  .shard_number = (uint32_t)put->shard,
                                  .generation = reply->generation,
                                  .offset = reply->base_offset + at,
                                  .record_s = reply->append_ms / 1000};
    seqnum_to_decimal(&seqnum, text);
    json_string(json, "RecordId", text);
}

/* The batch's memory goes first: nothing is under way any more. */
static void finish(struct put *put)
{
    net_timer_stop(put->call->f->options.loop, &put->timer);
    list_remove(&put->node);
    batch_builder_release(&put->batch);
    if (put->kept != NULL) {
        kept_let_go(put->kept);
    }
    service_release(put->call->r);
}

static void stored(struct put *put, const Weir__PutReply *reply)
{
    const struct route_stream *stream =
        route_stream_by_name(put->call->f->options.route, put->call->spec.source);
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
    call_answer(put->call, &json);
    finish(put);
}

static void fail(struct put *put, enum status status, const char *text)
{
    if (status_is_of_key(status)) {
        call_refuse(put->call, "InvalidKMSResourceException", "%s", text);
    } else {
        call_refuse(put->call, "ServiceUnavailableException",
                    "Service is unavailable. Back off and retry the operation. (%s)", text);
    }
    finish(put);
}

/* There is no stream: either the delivery reads another one, or it is not there. */
static void no_stream(struct call *call)
{
    call_refuse(call, "InvalidSourceException",
                "This operation is not permitted on KinesisStreamAsSource delivery stream type.");
}

/* ---- one attempt after another ---- */

static void again(struct net_timer *timer)
{
    go(CONTAINER_OF(timer, struct put, timer));
}

static void retry(struct put *put, enum status status, const char *text)
{
    struct net_loop *loop = put->call->f->options.loop;
    uint64_t now_ms = net_now_ms(loop);
    bool may = status_is_retryable(status) || status == STATUS_SEALED ||
               status == STATUS_NOT_FOUND || status == STATUS_CLOSING;
    if (!may || put->call->f->closing || now_ms + RETRY_MS >= put->call->r->deadline_ms ||
        net_timer_start(loop, &put->timer, now_ms + RETRY_MS, again) != STATUS_OK) {
        fail(put, status, text);
    }
}

static void on_reply(struct put *put, enum status status, const char *text, struct bytes body)
{
    Weir__PutReply *reply =
        status == STATUS_OK ? weir__put_reply__unpack(NULL, body.size, body.data) : NULL;
    if (put->kept != NULL && (reply == NULL || reply->duplicate)) {
        kept_forget(put->kept); /* it was not appended now */
    }
    if (reply != NULL) {
        stored(put, reply);
        weir__put_reply__free_unpacked(reply, NULL);
    } else {
        retry(put, status == STATUS_OK ? STATUS_INTERNAL : status, text);
    }
}

static void remote_done(struct session_request *request, const struct session_reply *reply)
{
    if (!reply->more) {
        on_reply(CONTAINER_OF(request, struct put, remote), reply->status, reply->error.text,
                 reply->body);
    }
}

static void local_done(struct session_call *call, const struct session_payload *payload,
                       const struct error *error, const char *hint)
{
    struct put *put = CONTAINER_OF(call, struct put, local);
    (void)hint;
    if (error != NULL) {
        retry(put, error->status, error->text);
        return;
    }
    size_t size = protobuf_c_message_get_packed_size(payload->body);
    uint8_t *body = arena_take_bytes(&put->call->r->arena, size + 1);
    if (body == NULL) {
        fail(put, STATUS_NO_MEMORY, status_text(STATUS_NO_MEMORY));
        return;
    }
    (void)protobuf_c_message_pack(payload->body, body);
    on_reply(put, STATUS_OK, "", bytes_of(body, size));
}

static void send(struct put *put, const struct route_shard *shard)
{
    const struct firehose_options *options = &put->call->f->options;
    uint64_t now_ms = net_now_ms(options->loop);
    if (shard->leader_broker == options->broker) {
        put->local = (struct session_call){
            .caller = {.role = RPC_ROLE_BROKER, .id = options->broker},
            .method = RPC_PUT,
            .body = put->packed,
            .attachment = put->bytes,
            .deadline_ms = now_ms + ATTEMPT_MS,
            .local = local_done,
        };
        (void)api_called(options->api, &put->local);
        return;
    }
    struct session *session = shard->leader_broker == 0
                                  ? NULL
                                  : options->broker_session(options->context, shard->leader_broker);
    enum status status =
        session == NULL
            ? STATUS_UNAVAILABLE
            : session_call(session, RPC_PUT,
                           (struct session_payload){
                               .body = &put->message.base, .pieces = &put->bytes, .piece_count = 1},
                           ATTEMPT_MS, &put->remote, remote_done);
    if (status != STATUS_OK) {
        retry(put, status, "the shard's leader cannot be reached");
    }
}

/* The message names the shard, which another attempt may change. */
static bool pack_message(struct put *put, const struct route_stream *stream,
                         const struct route_shard *shard)
{
    const struct firehose_options *options = &put->call->f->options;
    weir__put__init(&put->message);
    if (put->kept == NULL && options->kept != NULL && !stream->attributes->encrypted &&
        route_is_follower(shard, options->broker)) {
        put->kept = kept_add(options->kept, &put->batch.buf);
        put->bytes = put->kept == NULL ? put->bytes : buf_bytes(&put->kept->buf);
        put->message.keeps = put->kept != NULL;
    }
    put->message.shard = put->shard;
    put->message.encrypt = stream->attributes->encrypted;
    size_t size = protobuf_c_message_get_packed_size(&put->message.base);
    uint8_t *packed = arena_take_bytes(&put->call->r->arena, size + 1);
    if (packed != NULL) {
        (void)protobuf_c_message_pack(&put->message.base, packed);
        put->packed = bytes_of(packed, size);
    }
    return packed != NULL;
}

static void go(struct put *put)
{
    struct call *call = put->call;
    const struct route_stream *stream =
        route_stream_by_name(call->f->options.route, call->spec.source);
    stream = firehose_owns(stream) ? stream : NULL;
    const struct route_shard *shard = stream == NULL ? NULL : route_find(stream, put->hash);
    if (stream == NULL && net_now_ms(call->f->options.loop) > put->unknown_until_ms) {
        struct service_request *r = call->r;
        service_hold(r);
        finish(put);
        call_fetch(call, no_stream);
        service_release(r);
    } else if (shard == NULL) {
        retry(put, STATUS_UNAVAILABLE, "the delivery stream has no shard that takes records yet");
    } else {
        put->shard = shard->shard;
        put->created_s = shard->created_s;
        if (pack_message(put, stream, shard)) {
            send(put, shard);
        } else {
            fail(put, STATUS_NO_MEMORY, status_text(STATUS_NO_MEMORY));
        }
    }
}

/* ---- the batch ---- */

/* Who sends from where: the shard, and the partition key of all their records. */
static void choose_key(struct put *put)
{
    const struct service_request *r = put->call->r;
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
    const struct service_request *r = put->call->r;
    struct invocation invocation = service_invocation(r);
    struct bytes id = invocation.id;
    uint8_t digest[DIGEST_BYTES], noise[16];
    struct batch_header header;
    if (id.size == 0) { /* nobody repeats it but we */
        if (RAND_bytes(noise, sizeof(noise)) != 1) {
            return false;
        }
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

/* NULL: answered. */
static struct record *take_records(struct call *call, const struct value *list, uint32_t count)
{
    struct record *records = arena_take(&call->r->arena, count * sizeof(*records));
    uint64_t all = 0;
    uint32_t at = 0;
    VALUE_FOR_EACH(item, list)
    {
        struct bytes data = value_bytes(item, "Data");
        if (records == NULL) {
            service_refuse_status(call->r, STATUS_NO_MEMORY);
            return NULL;
        }
        all += data.size;
        records[at++] = (struct record){.data = data};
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

static void begin(struct call *call, const struct value *list, uint32_t count, bool single)
{
    struct record *records = take_records(call, list, count);
    struct put *put = records == NULL ? NULL : arena_take(&call->r->arena, sizeof(*put));
    if (records == NULL) {
        return;
    }
    if (put == NULL) {
        service_refuse_status(call->r, STATUS_NO_MEMORY);
        return;
    }
    put->call = call;
    list_push(&call->f->puts, &put->node);
    put->count = count;
    put->single = single;
    put->unknown_until_ms = net_now_ms(call->f->options.loop) + UNKNOWN_MS;
    (void)snprintf(call->spec.source, sizeof(call->spec.source), FIREHOSE_STREAM "%s", call->name);
    service_hold(call->r); /* until finish() */
    choose_key(put);
    if (build(put, records) != STATUS_OK || !mark(put)) {
        fail(put, STATUS_NO_MEMORY, status_text(STATUS_NO_MEMORY));
    } else {
        go(put);
    }
}

void firehose_put_record(struct call *call)
{
    const struct value *record = value_get(call->in, "Record");
    struct value *list = value_new(&call->r->arena, VALUE_LIST);
    struct value *copy = value_new(&call->r->arena, VALUE_STRUCT);
    if (record == NULL || record->kind != VALUE_STRUCT) {
        call_refuse(call, "ValidationException",
                    "1 validation error detected: Value at 'record' failed to satisfy constraint: "
                    "Member must not be null");
    } else if (list == NULL || copy == NULL) {
        service_refuse_status(call->r, STATUS_NO_MEMORY);
    } else {
        *copy = *record;
        copy->next = NULL;
        value_append(list, (struct bytes){0}, copy);
        begin(call, list, 1, true);
    }
}

void firehose_put_record_batch(struct call *call)
{
    const struct value *records = value_get(call->in, "Records");
    uint32_t count = value_count(records);
    if (count < 1 || count > RECORDS_MAX) {
        call_refuse(call, "ValidationException",
                    "1 validation error detected: Value at 'records' failed to satisfy constraint: "
                    "Member must have length %s",
                    count < 1 ? "greater than or equal to 1" : "less than or equal to 500");
    } else {
        begin(call, records, count, false);
    }
}

/* What is under way at another broker is answered by its session, which closes, too. */
void puts_close(struct firehose *f)
{
    LIST_FOR_EACH_SAFE (node, &f->puts) {
        struct put *put = CONTAINER_OF(node, struct put, node);
        if (net_timer_is_set(&put->timer)) {
            fail(put, STATUS_CLOSING, status_text(STATUS_CLOSING));
        }
    }
}
