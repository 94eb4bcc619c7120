/* PutRecord and PutRecords: records are grouped by shard, one batch each, sent to the leaders in
 * parallel. What meets a shard that has just been closed goes to its children. */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/random.h"
#include "base/sha256.h"
#include "broker/gateway/kinesis/put_private.h"
#include "broker/stream/quota/quota.h"
#include "broker/stream/shard/payload_cache.h"
#include "lib/aws/validate.h"
#include "proto/net/flat.h"
#include "proto/wire/call_token.h"

enum {
    REQUEST_BYTES_MAX = 10 * 1024 * 1024,
    NEW_ROUTE_MS = 200,
    CACHE_LINE_BYTES = 64,
    /* In a request of many records, small batches share their allocations. */
    MANY_RECORDS = 32,
    SMALL_BATCH_BYTES = 2048,
    /* All of a request: the Kinesis Producer Library gives up after 6 s, and puts the records anew. */
    PUT_MS = 5500,
    /* Kinesis's first sequence numbers were shorter, and lower than all of ours. Programs begin
     * with "0" or "1" before they have one. */
    FIRST_FORM_DIGITS = 36,
};

/* A batch under way. */
struct group {
    struct leader_call call;
    struct put *put;
    Weir__Put message;
    struct buf batch;        /* empty if it is in put->batches */
    struct kept_batch *kept; /* has the batch's memory, if it may come back; else NULL */
    struct put_entry *first;
    struct put_outcome outcome;
    struct group *next; /* in put->replied */
};

/* ---- retries ---- */

/* What the request's batches are known by: the SDKs send one id with all attempts of a call. Without
 * it, or where that is switched off, only our own attempts are the same. */
static void make_request_key(struct put *put)
{
    struct gateway_request *r = put->r;
    struct invocation invocation = gateway_put_invocation(r);
    const struct token_keys *keys = r->options->token_keys(r->options->context);
    struct bytes id = invocation.id;
    put->is_retry = invocation.is_retry;
    put->attempt = CALL_ATTEMPT_UNKNOWN;
    if (id.size == 0 || keys == NULL || keys->count == 0) {
        random_fill(put->request, sizeof(put->request));
        return;
    }
    put->attempt = invocation.attempt;
    const struct bytes text[] = {bytes_of(r->body_hash, sizeof(r->body_hash)),
                                 bytes_of(r->caller.access_key, strlen(r->caller.access_key) + 1),
                                 id};
    sha256_mac(bytes_of(keys->keys[0].bytes, TOKEN_KEY_BYTES), text, 3, put->request);
}

/* Puts the token of this shard's part of the request into the batch. It covers which records those
 * are, so that a different part is never taken for a retry. */
NODISCARD static enum status mark(const struct put *put, const struct put_entry *first,
                                  struct bytes batch)
{
    uint8_t text[sizeof(put->request) + 8 + PUT_ENTRIES_MAX / 8] = {0}, digest[32];
    uint8_t *sent = text + sizeof(put->request) + 8;
    struct batch_header h;
    memcpy(text, put->request, sizeof(put->request));
    put_u64(text + sizeof(put->request), first->shard);
    for (const struct put_entry *e = first; e != NULL; e = e->next) {
        size_t i = (size_t)(e - put->entries);
        sent[i / 8] = (uint8_t)(sent[i / 8] | 1U << i % 8);
    }
    if (batch_header_decode(batch, &h) != STATUS_OK) {
        return STATUS_INTERNAL;
    }
    sha256_of(bytes_of(text, sizeof(text)), digest);
    const struct sigv4_result *caller = &put->r->caller;
    const struct call_attempt attempt = {.number = put->attempt,
                                         .signed_s = caller->signed_ms / 1000,
                                         .signature = caller->signature};
    call_token_make(digest, &attempt, h.dedup_token);
    batch_header_encode(&h, (uint8_t *)(uintptr_t)batch.data);
    return STATUS_OK;
}

/* ---- sending ---- */

static void send_all(struct put *put);

static void send_again(struct gateway_request *r)
{
    send_all(r->state);
}

static void record_put(const struct put *put, uint32_t stream, uint64_t bytes, uint64_t ok,
                       uint64_t throttled)
{
    struct history *history = api_history(put->r->options->api);
    const struct history_subject subject = {.resource = stream};
    if (put->single) {
        history_record(history, subject, HISTORY_PUT_BYTES, bytes);
        history_record(history, subject, HISTORY_PUT_LATENCY, request_age_ms(put->r));
        history_record(history, subject, HISTORY_PUT_SUCCESS, ok);
        return;
    }
    history_record(history, subject, HISTORY_PUTS_BYTES, bytes);
    history_record(history, subject, HISTORY_PUTS_LATENCY, request_age_ms(put->r));
    history_record(history, subject, HISTORY_PUTS_SUCCESS, ok > 0);
    history_record(history, subject, HISTORY_PUTS_RECORDS, ok);
    history_record(history, subject, HISTORY_PUTS_TOTAL, put->count);
    history_record(history, subject, HISTORY_PUTS_SUCCESSFUL, ok);
    history_record(history, subject, HISTORY_PUTS_FAILED, put->count - ok - throttled);
    history_record(history, subject, HISTORY_PUTS_THROTTLED, throttled);
}

static void note_put(const struct put *put)
{
    struct kinesis *k = kinesis_of(put->r);
    const struct route_stream *stream = route_stream_by_name(put->r->options->route, put->stream);
    if (stream == NULL) {
        return;
    }
    struct stream_stats *stats = stats_stream(&k->stats, stream->id);
    uint64_t bytes = 0, ok = 0, throttled = 0;
    for (uint32_t i = 0; i < put->count; i++) {
        const struct put_entry *e = &put->entries[i];
        ok += e->state == PUT_DONE ? 1 : 0;
        throttled += e->state == PUT_THROTTLED ? 1 : 0;
        bytes += e->state == PUT_DONE ? e->record.key.size + e->record.data.size : 0;
    }
    record_put(put, stream->id, bytes, ok, throttled);
    if (put->single && ok > 0) {
        stats->put_bytes += bytes;
        stats->put_success++;
        stats->put_ms += request_age_ms(put->r);
    } else if (!put->single) {
        stats->puts_bytes += bytes;
        stats->puts_success += ok > 0 ? 1 : 0;
        stats->puts_ms += request_age_ms(put->r);
        stats->puts_records += put->count;
        stats->puts_ok += ok;
        stats->puts_throttled += throttled;
        stats->puts_failed += put->count - ok - throttled;
    }
}

static void answer_held(struct gateway_request *r)
{
    put_answer(r->state);
}

/* The entries have left the processor's cache while they waited. Fetching them in their order costs
 * much less than following the links of each batch through memory. */
static void settle_entries(struct put *put)
{
    for (size_t at = 0; at < put->count * sizeof(*put->entries); at += CACHE_LINE_BYTES) {
        __builtin_prefetch((const char *)put->entries + at);
    }
    for (; put->replied != NULL; put->replied = put->replied->next) {
        put_entries_settle(put->replied->first, &put->replied->outcome);
    }
}

/* After a round. `has_sent`: replies have come, after which the next shards can be asked. */
static void settle(struct put *put, bool has_sent)
{
    struct gateway_request *r = put->r;
    bool left = false;
    arena_release(&put->batches);
    settle_entries(put);
    for (uint32_t i = 0; i < put->count; i++) {
        left = left || put->entries[i].state == PUT_WAITING;
    }
    if (left && has_sent) {
        send_all(put);
        return;
    }
    if (left && gateway_now_ms(r->gateway) + NEW_ROUTE_MS < r->deadline_ms) {
        gateway_wait(r, route_version(r->options->route) + 1, NEW_ROUTE_MS, send_again);
        return;
    }
    for (uint32_t i = 0; i < put->count; i++) {
        if (put->entries[i].state == PUT_WAITING) {
            put->entries[i].state = PUT_FAILED;
            put->entries[i].status = STATUS_UNAVAILABLE;
        }
    }
    note_put(put);
    if (put->hold_ms > 0 && !gateway_is_stopping(r->gateway)) {
        gateway_wait(r, GATEWAY_NO_VERSION, put->hold_ms, answer_held);
    } else {
        put_answer(put);
    }
}

static void group_done(struct leader_call *call, const struct leader_reply *reply)
{
    struct group *group = call->owner;
    struct put *put = group->put;
    Weir__PutReply storage;
    const Weir__PutReply *message = NULL;
    enum status status = reply->status;
    if (status == STATUS_OK) {
        message = flat_unpack(&weir__put_reply__descriptor, reply->body, &storage, &put->r->arena);
        status = message == NULL ? STATUS_INTERNAL : STATUS_OK;
    }
    struct put_outcome outcome = {.status = status};
    if (message != NULL) {
        outcome.base_offset = message->base_offset;
        outcome.append_ms = message->append_ms;
        outcome.generation = message->generation;
        outcome.refused = bytes_of(message->refused.data, message->refused.len);
        put->hold_ms = message->hold_ms > put->hold_ms ? message->hold_ms : put->hold_ms;
    } else if (status == STATUS_THROTTLED && quota_is_reason(reply->text)) {
        put->quota = (const char *)arena_copy(&put->r->arena, bytes_of_string(reply->text)).data;
    }
    group->outcome = outcome;
    group->next = put->replied;
    put->replied = group;
    if (group->kept != NULL) {
        if (message == NULL || message->duplicate || message->refused.len > 0) {
            kept_abandon(group->kept); /* it was not appended as it is */
        }
        kept_let_go(group->kept);
    }
    buf_release(&group->batch);
    put->calls--;
    if (put->calls == 0) {
        settle(put, true);
    }
}

/* Of the shard's own numbers: those of its ancestors are lower anyway. 0: none. */
static uint64_t number_before(const struct put *put, uint64_t shard)
{
    const struct route_shard *s = route_shard(put->r->options->route, shard);
    bool same = s != NULL && put->ordering.shard_number == (uint32_t)shard &&
                put->ordering.created_s == s->created_s &&
                put->ordering.generation == s->generation;
    return same ? put->ordering.offset : 0;
}

/* *out is valid until the group is done. */
NODISCARD static enum status build_batch(struct group *group, const struct route_stream *stream,
                                         struct batch_builder *builder, struct bytes *out)
{
    struct put *put = group->put;
    batch_builder_reset(builder);
    enum status status = put_entries_batch(group->first, builder);
    if (status == STATUS_OK) {
        *out = batch_builder_finish(builder, 0, 0, 0);
        status = mark(put, group->first, *out);
    }
    if (status != STATUS_OK) {
        return status;
    }
    if (gateway_compress(put->r, stream, *out, &group->batch)) {
        *out = buf_bytes(&group->batch);
        return STATUS_OK;
    }
    if (put->count >= MANY_RECORDS && out->size <= SMALL_BATCH_BYTES) {
        *out = arena_copy(&put->batches, *out);
        return out->data != NULL ? STATUS_OK : STATUS_NO_MEMORY;
    }
    group->batch = builder->buf;
    builder->buf = (struct buf){0};
    return STATUS_OK;
}

/* Sends the batch that begins with `first`. */
NODISCARD static enum status send_group(struct put *put, const struct route_stream *stream,
                                        struct put_entry *first, struct batch_builder *builder)
{
    struct gateway_request *r = put->r;
    struct group *group = arena_take(&r->arena, sizeof(*group));
    if (group == NULL) {
        return STATUS_NO_MEMORY;
    }
    group->first = first;
    group->put = put;
    struct bytes batch = {0};
    enum status status = build_batch(group, stream, builder, &batch);
    if (status != STATUS_OK) {
        return status;
    }
    if (batch.size >= KEPT_PAYLOAD_MIN && r->options->keeps_batches && !put->encrypted &&
        route_is_follower(route_shard(r->options->route, first->shard), r->options->broker)) {
        group->kept = kept_new(&group->batch);
        batch = group->kept == NULL ? batch : buf_bytes(&group->kept->buf);
    }
    weir__put__init(&group->message);
    group->message.keeps = group->kept != NULL;
    group->message.shard = first->shard;
    group->message.limited = true;
    group->message.encrypt = put->encrypted;
    group->message.after = put->single ? number_before(put, first->shard) : 0;
    group->call = (struct leader_call){.r = r,
                                       .shard = first->shard,
                                       .method = RPC_PUT,
                                       .is_retry = put->is_retry,
                                       .kept = group->kept,
                                       .done = group_done,
                                       .owner = group};
    put->calls++;
    gateway_call_leader(&group->call, &group->message.base, batch);
    return STATUS_OK;
}

static void send_all(struct put *put)
{
    struct gateway_request *r = put->r;
    const struct route_stream *stream = route_stream_by_name(r->options->route, put->stream);
    if (stream == NULL || stream->state == WEIR__STREAM_STATE__STREAM_DELETING) {
        refuse_not_found(r, bytes_of_string(put->stream));
        return;
    }
    put->encrypted = stream->attributes->encrypted;
    bool has_sent = put_entries_route(put->entries, put->count, stream, gateway_put_began_ms(r));
    struct batch_builder builder = {0};
    put->calls++; /* until all are sent */
    for (uint32_t i = 0; i < put->count; i++) {
        if (put->entries[i].state == PUT_ROUTED) {
            enum status status = send_group(put, stream, &put->entries[i], &builder);
            if (status != STATUS_OK) {
                put_entries_settle(&put->entries[i], &(struct put_outcome){.status = status});
            }
        }
    }
    batch_builder_release(&builder);
    put->calls--;
    if (put->calls == 0) {
        settle(put, has_sent);
    }
}

/* ---- requests ---- */

/* A record counts with its partition key. AWS's sentence speaks of the data alone, and so does ours
 * when that is too long by itself. */
static void refuse_record(struct put *put, const struct put_entry *e, uint64_t record_max)
{
    char at[sizeof("records.500.member.data")] = "data";
    if (!put->single) {
        (void)snprintf(at, sizeof(at), "records.%u.member.data", (uint32_t)(e - put->entries) + 1);
    }
    struct api_error error;
    (void)validate_reject(&error, &put->r->arena, NULL, at,
                          "have length less than or equal to %llu%s",
                          (unsigned long long)record_max,
                          e->record.data.size > record_max ? "" : " with its partition key");
    gateway_reject_error(put->r, &error);
}

/* Names every record without a partition key. */
static void refuse_keyless(struct gateway_request *r)
{
    struct api_error error;
    enum status status = validate_requiring(api_operations[r->operation].input, r->input,
                                            "PartitionKey", &r->arena, &error);
    CHECK(status != STATUS_OK);
    gateway_reject_error(r, &error);
}

/* Of a request that is valid otherwise, so that no key is empty. */
static bool lacks_key(const struct value *records)
{
    VALUE_FOR_EACH(one, records)
    {
        if (value_bytes(one, "PartitionKey").size == 0) {
            return true;
        }
    }
    return false;
}

/* False: answered. */
static bool take_entry(struct put *put, const struct value *from, struct put_entry *out,
                       uint64_t record_max)
{
    struct gateway_request *r = put->r;
    struct bytes hash_key = value_bytes(from, "ExplicitHashKey");
    out->record.key = value_bytes(from, "PartitionKey");
    out->record.data = value_bytes(from, "Data");
    if (out->record.key.size + out->record.data.size > record_max) {
        refuse_record(put, out, record_max);
        return false;
    }
    if (put->spreads) { /* keys say nothing: put_entries_spread() */
        out->record.key = out->record.key.size == 0 ? record_no_key : out->record.key;
        return true;
    }
    char text[HASH_KEY_DECIMAL_BYTES];
    enum status status = STATUS_OK;
    if (hash_key.size > 0) {
        out->record.has_hash_key = true;
        status = hash_key.size < sizeof(text) ? STATUS_OK : STATUS_INVALID;
        if (status == STATUS_OK) {
            memcpy(text, hash_key.data, hash_key.size);
            text[hash_key.size] = '\0';
            status = hash_key_from_decimal(text, &out->record.hash_key);
        }
        if (status != STATUS_OK) {
            gateway_reject(r, TEXT_EXPLICIT_HASH_KEY, PRINT_BYTES(hash_key));
            return false;
        }
    }
    return true;
}

/* The number that comes must be greater, and as they all rise, this one must have been given out:
 * what is judged here is whether it can be, and the shard's leader knows the rest. False: answered.
 */
static bool take_ordering(struct put *put, const struct route_stream *stream)
{
    struct gateway_request *r = put->r;
    struct bytes text = value_bytes(r->input, "SequenceNumberForOrdering");
    if (text.size <= FIRST_FORM_DIGITS) {
        return true; /* also where there is none */
    }
    char copy[131];
    struct seqnum *seqnum = &put->ordering;
    bool good = text.size < sizeof(copy) && !put->spreads; /* else nothing orders the records */
    if (good) {
        memcpy(copy, text.data, text.size);
        copy[text.size] = '\0';
        good = seqnum_from_decimal(copy, seqnum) == STATUS_OK &&
               seqnum->shard_number < stream->shard_count &&
               seqnum->created_s == stream->shards[seqnum->shard_number].created_s &&
               seqnum->record_s <= gateway_wall_ms(r->gateway) / 1000 + 2;
    }
    if (!good) {
        put_refuse_ordering(r, bytes_of_string(stream->name));
    }
    return good;
}

static uint64_t record_bytes_max(const struct route_stream *stream)
{
    uint32_t kib = stream->attributes->max_record_kib;
    return (uint64_t)(kib == 0 ? 1024 : kib) * 1024;
}

static struct put *put_new(struct gateway_request *r, const struct route_stream *stream,
                           uint32_t count)
{
    struct put *put = arena_take(&r->arena, sizeof(*put));
    struct put_entry *entries = arena_take(&r->arena, count * sizeof(*entries));
    if (put == NULL || entries == NULL) {
        gateway_reject_status(r, STATUS_NO_MEMORY, NULL);
        return NULL;
    }
    put->r = r;
    put->entries = entries;
    put->count = count;
    put->spreads = stream->attributes->spread;
    memcpy(put->stream, stream->name, sizeof(put->stream));
    r->state = put;
    r->deadline_ms -= GATEWAY_REQUEST_MS - PUT_MS;
    return put;
}

static void send_unless_dry(struct gateway_request *r, struct put *put)
{
    if (value_bool(r->input, "DryRun", false)) {
        gateway_reject(r, TEXT_DRY_RUN, api_operations[r->operation].name);
    } else {
        make_request_key(put);
        if (put->spreads) {
            put_entries_spread(put->entries, put->count, put->request);
        } else {
            put_entries_hash(put->entries, put->count);
        }
        send_all(put);
    }
}

void handle_put_record(struct gateway_request *r)
{
    const struct route_stream *stream = request_data_stream(r);
    struct put *put = stream == NULL ? NULL : put_new(r, stream, 1);
    if (put == NULL) {
        return;
    }
    put->single = true;
    if (!put->spreads && value_bytes(r->input, "PartitionKey").size == 0) {
        refuse_keyless(r);
    } else if (take_ordering(put, stream) &&
               take_entry(put, r->input, &put->entries[0], record_bytes_max(stream))) {
        send_unless_dry(r, put);
    }
}

void handle_put_records(struct gateway_request *r)
{
    const struct route_stream *stream = request_data_stream(r);
    const struct value *records = value_get(r->input, "Records");
    struct put *put = stream == NULL ? NULL : put_new(r, stream, value_count(records));
    if (put == NULL) {
        return;
    }
    if (!put->spreads && lacks_key(records)) {
        refuse_keyless(r);
        return;
    }
    uint64_t record_max = record_bytes_max(stream);
    uint32_t at = 0;
    size_t bytes = 0;
    VALUE_FOR_EACH(one, records)
    {
        struct put_entry *e = &put->entries[at++];
        if (!take_entry(put, one, e, record_max)) {
            return;
        }
        bytes += e->record.key.size + e->record.data.size;
    }
    if (bytes > REQUEST_BYTES_MAX) {
        gateway_reject(r, EXCEPTION_INVALID_ARGUMENT, "Records size exceeds 10 MB limit");
        return;
    }
    send_unless_dry(r, put);
}
