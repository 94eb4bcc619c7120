/* PUT: one batch into one shard, answered when it is committed. */
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/minmax.h"
#include "broker/stream/api/internal.h"
#include "broker/stream/history/meter.h"
#include "broker/stream/quota/quota.h"
#include "proto/net/flat.h"
#include "proto/route/kafka.h"
#include "proto/schema/command_version.h"
#include "proto/wire/call_token.h"

static void recycle(struct pending_put *p)
{
    p->api->admission.uncommitted -= p->batch_bytes;
    p->next = p->api->free_puts;
    p->api->free_puts = p;
}

void api_count_put(struct api *api, uint64_t shard, uint64_t bytes, uint64_t records,
                   uint64_t throttled)
{
    /* Between the commit and this call the shard may have been dropped. */
    struct shard *found = shards_find(api->options.shards, shard);
    if (found != NULL) {
        found->counters.in_bytes += bytes;
        found->counters.in_records += records;
        shard_touch(found);
        api_record_put(api, shard, bytes, records, throttled);
    }
}

static void put_done(struct shard_put *put)
{
    struct pending_put *p = CONTAINER_OF(put, struct pending_put, put);
    if (put->status == STATUS_OK && !put->duplicate) {
        api_count_put(p->api, p->shard, p->bytes, p->records, p->refused_count);
        meter_payload_units(p->api->options.meter, (uint32_t)(p->shard >> 32), p->payload_units);
    }
    if (put->status == STATUS_OK) {
        uint64_t took_us = net_clock_us() - p->came_us;
        histogram_note(&p->api->committed, took_us);
        Weir__PutReply reply = WEIR__PUT_REPLY__INIT;
        reply.base_offset = put->base_offset;
        reply.append_ms = put->append_ms;
        reply.generation = put->generation;
        reply.duplicate = put->duplicate;
        reply.pace_ms = (uint32_t)max_u64(put->pace_ms, max_u64(p->pace_ms, api_pace_ms(p->api)));
        if (reply.pace_ms == 0 && api_is_congested(p->api, took_us)) {
            reply.pace_ms = 1;
        }
        reply.hold_ms = p->hold_ms;
        if (p->refused_count > 0) {
            reply.refused = (ProtobufCBinaryData){.len = sizeof(p->refused), .data = p->refused};
        }
        session_reply(p->call, (struct session_payload){.body = &reply.base});
    } else {
        const char *text = put->status == STATUS_UNCERTAIN
                               ? "the shard's leader changed while the batch was not yet "
                                 "committed: it may or may not be in the log"
                               : status_text(put->status);
        api_refuse(p->api, p->call, p->shard, put->status, text);
    }
    recycle(p);
}

static struct pending_put *pending_put(struct api *api)
{
    struct pending_put *p = api->free_puts;
    if (p != NULL) {
        api->free_puts = p->next;
        return p;
    }
    return calloc(1, sizeof(*p));
}

/* ---- limits ---- */

/* All records from the one at `first` on. */
static void refuse_from(struct pending_put *p, uint32_t first, uint32_t count)
{
    memset(p->refused, 0, sizeof(p->refused));
    for (uint32_t i = first; i < count; i++) {
        p->refused[i / 8] = (uint8_t)(p->refused[i / 8] | 1U << i % 8);
    }
    p->refused_count = count - first;
}

/* Builds the batch of the first `count` records. It keeps the token of the whole: when that is sent
 * again, because the answer was lost, the log says how many of its records were taken, and so the
 * answer is the same. */
NODISCARD static enum status keep_first(struct api *api, const struct batch_header *h,
                                        struct bytes payload, uint32_t count, struct bytes *out)
{
    struct record record;
    struct batch_header kept;
    batch_builder_reset(&api->kept);
    for (uint32_t i = 0; i < count; i++) {
        enum status status = record_next(&payload, &record);
        if (status == STATUS_OK) {
            status = batch_builder_add(&api->kept, &record);
        }
        if (status != STATUS_OK) {
            return status;
        }
    }
    struct bytes batch =
        batch_builder_finish(&api->kept, h->producer_id, h->producer_epoch, h->producer_seq);
    enum status status = batch_header_decode(batch, &kept);
    if (status == STATUS_OK) {
        memcpy(kept.dedup_token, h->dedup_token, sizeof(kept.dedup_token));
        batch_header_encode(&kept, (uint8_t *)(uintptr_t)batch.data);
        *out = batch;
    }
    return status;
}

/* Judges the records of a limited put. THROTTLED: none may come; INVALID: not a batch that can be
 * judged. *batch becomes what may come. */
NODISCARD static enum status apply_limits(struct api *api, struct shard *shard,
                                          const struct api_limits *rates, struct pending_put *p,
                                          struct bytes *batch, struct limits_cost *out_cost)
{
    struct batch_header h;
    struct error error;
    enum status status = batch_decode(*batch, &h);
    if (status != STATUS_OK || h.count > LIMITS_RECORDS_MAX) {
        return STATUS_INVALID;
    }
    struct token_batch original;
    status = shard_find_original(shard, &h, &original);
    if (status == STATUS_EXISTS) {
        refuse_from(p, original.count, h.count);
        return STATUS_OK; /* a retry takes nothing more */
    }
    if (shard->sealed || shard->seal_end != 0 || !shard->producers_built || status == STATUS_BUSY) {
        return STATUS_OK; /* shard_put() decides: "throttled" would deny an earlier attempt */
    }
    struct bytes payload = bytes_of(batch->data + BATCH_HEADER_BYTES, h.payload_bytes);
    status = codec_open(&api->coder, &h, payload, &payload);
    if (status == STATUS_OK) {
        status = batch_check_records(&h, payload, &error);
    }
    if (status != STATUS_OK) {
        return status == STATUS_CORRUPT ? STATUS_INVALID : status;
    }
    p->put.checked = true;
    p->put.opened = payload;
    uint32_t taken = limits_judge(api->limits, rates, p->shard, net_now_ms(api->options.loop),
                                  payload, h.count, out_cost);
    refuse_from(p, taken, h.count);
    p->hold_ms = out_cost->hold_ms;
    shard->counters.write_exceeded += p->refused_count;
    shard_touch(shard);
    if (taken < h.count) {
        api_measure_throttled(api, p->shard, payload, taken, h.count);
    }
    if (taken == 0) {
        api_record_put(api, p->shard, 0, 0, p->refused_count);
        return STATUS_THROTTLED;
    }
    if (p->refused_count == 0) {
        return STATUS_OK;
    }
    p->put.checked = false; /* what is left is another batch */
    return keep_first(api, &h, payload, taken, batch);
}

/* True: shard_put() will append nothing. It finds the duplicate, or is BUSY until it can tell. */
static bool may_be_retry(const struct shard *shard, struct bytes batch)
{
    static const uint8_t no_token[CALL_TOKEN_BYTES];
    struct batch_header h;
    if (batch_header_decode(batch, &h) != STATUS_OK ||
        memcmp(h.dedup_token, no_token, sizeof(no_token)) == 0) {
        return false;
    }
    struct token_batch original;
    enum status status = shard_find_original(shard, &h, &original);
    return status == STATUS_EXISTS || status == STATUS_BUSY;
}

/* ---- quotas ---- */

struct quota *api_quota_of(const struct api *api, uint64_t shard)
{
    const struct route_stream *stream = route_stream(api->options.route, (uint32_t)(shard >> 32));
    return stream == NULL ? NULL
                          : quotas_of_stream(api->options.quotas, stream->id, stream->name,
                                             stream->attributes);
}

/* Only what would be appended is THROTTLED: the sender of a retry must learn that it is stored. */
static bool exceeds_quota(struct api *api, struct session_call *call, const struct shard *shard,
                          struct quota *quota)
{
    struct batch_header h;
    struct token_batch original;
    struct error error;
    /* A subscription's copy into a stream is a worker's put. */
    bool has_room = (call->caller.role == RPC_ROLE_WORKER
                         ? quota_has_room_for_copy
                         : quota_has_room)(quota, net_now_ms(api->options.loop));
    if (has_room || !shard->open || shard->sealed || shard->seal_end != 0 ||
        batch_header_decode(call->attachment, &h) != STATUS_OK ||
        shard_find_original(shard, &h, &original) != STATUS_OK) {
        return false;
    }
    enum status status = quota_reject(quota, &error);
    api_record_put(api, shard->id, 0, 0, h.count);
    api_refuse(api, call, shard->id, status, error.text);
    return true;
}

static const struct hash_range *range_for_ordinals(const struct api *api, const struct shard *shard)
{
    const struct route_shard *row =
        shard_has_ordinals(shard) ? route_shard(api->options.route, shard->id) : NULL;
    return row == NULL ? NULL : &row->range;
}

/* ---- Kafka's records from another cluster ---- */

static bool is_copied_from_kafka(struct bytes batch)
{
    enum { AT_CODEC = 47 };
    return batch.size >= BATCH_HEADER_BYTES && batch.data[AT_CODEC] == CODEC_KAFKA;
}

/* As shard_put(), for a payload as Kafka's producers send it (client/producer/transcode.h). It becomes
 * the stored payload in its place. */
NODISCARD static enum status put_copied(struct api *api, struct shard *shard, struct bytes batch,
                                        struct pending_put *p, struct error *error)
{
    struct batch_header h;
    if (batch_decode(batch, &h) != STATUS_OK || batch_bytes(&h) != batch.size) {
        return error_set(error, STATUS_CORRUPT, "the attachment is not one whole batch");
    }
    bool is_named = h.producer_id > INT64_MAX; /* so no producer of Kafka's protocol has its ID */
    if (h.flags != 0 || h.key_id != 0 || !is_named ||
        route_settings(api->options.route)->command_version < COMMAND_VERSION_9) {
        return error_set(error, STATUS_UNSUPPORTED,
                         "Kafka's records need a producer with an identity, no encryption, and a "
                         "cluster whose upgrade to 2.0 is finished");
    }
    const struct bytes payload = bytes_of(batch.data + BATCH_HEADER_BYTES, h.payload_bytes);
    struct kafka_batch verified;
    enum status status = kafka_batch_verify(&api->kafka_coder, payload, &verified, error);
    if (status != STATUS_OK) {
        return status == STATUS_CORRUPT ? STATUS_INVALID : status; /* sending it again is no help */
    }
    if (verified.count != h.count || h.count > BATCH_RECORDS_MAX) {
        return error_set(error, STATUS_INVALID, "the batch has %u records, and its header says %u",
                         verified.count, h.count);
    }
    const Weir__KafkaTopic *topic =
        route_topic(route_stream(api->options.route, (uint32_t)(shard->id >> 32)));
    p->put.has_created_ms = topic == NULL || !topic->log_append_time;
    p->put.created_ms = verified.created_max_ms < 0 ? 0 : (uint64_t)verified.created_max_ms;
    kafka_payload_make(&verified, !p->put.has_created_ms, (uint8_t *)(uintptr_t)payload.data);
    h.payload_crc = kafka_payload_crc(payload);
    p->bytes = verified.data_bytes;
    p->records = verified.count;
    p->payload_units = verified.payload_units;
    api_note_kafka_keys(api, shard->id, &h, payload);
    return shard_put_kafka(shard, &h, payload, &p->put, error);
}

/* ---- the put ---- */

void api_append(struct api *api, struct session_call *call, const struct put_request *request)
{
    uint64_t id = request->shard;
    struct shard *shard = api_shard(api, call, id);
    if (shard == NULL) {
        return;
    }
    if (shard->open && request->after != 0 && request->after >= shard->end &&
        !may_be_retry(shard, call->attachment)) {
        api_refuse(api, call, id, STATUS_INVALID,
                   "the record would come before the one it follows");
        return;
    }
    struct quota *quota = api_quota_of(api, id);
    if (quota != NULL && exceeds_quota(api, call, shard, quota)) {
        return;
    }
    struct pending_put *p = pending_put(api);
    if (p == NULL) {
        session_reply_error(call, STATUS_NO_MEMORY, NULL, "broker-%u is out of memory",
                            api->options.broker);
        return;
    }
    p->api = api;
    p->batch_bytes = call->attachment.size;
    api->admission.uncommitted += p->batch_bytes;
    p->call = call;
    p->shard = id;
    p->came_us = request->came_us;
    p->pace_ms = request->pace_ms;
    p->put.done = put_done;
    p->put.encrypt = request->encrypt;
    p->put.checked = p->put.has_created_ms = false;
    p->put.range = range_for_ordinals(api, shard);
    p->put.third_ms = api_third_copy_ms(api, id);
    p->refused_count = p->hold_ms = 0;
    struct limits_cost cost = {0};
    const struct api_limits rates = api_limits_of(api, id);
    struct bytes batch = call->attachment;
    struct error error = {.text = "the shard's limit is reached, or the batch cannot be judged"};
    enum status status = request->limited && shard->open
                             ? apply_limits(api, shard, &rates, p, &batch, &cost)
                             : STATUS_OK;
    const bool is_copied = is_copied_from_kafka(batch);
    p->put.keeper =
        request->keeps && !is_copied && batch.data == call->attachment.data ? call->caller.id : 0;
    status = status != STATUS_OK ? status
             : is_copied         ? put_copied(api, shard, batch, p, &error)
                                 : shard_put(shard, batch, &p->put, &error);
    if (status == STATUS_OK) {
        if (!is_copied) {
            api_measure(api, p);
        }
        quota_spend(quota, p->bytes);
        limits_spend(api->limits, &rates, id, net_now_ms(api->options.loop), &cost);
    } else {
        recycle(p);
        api_refuse(api, call, id, status, error.text);
    }
}

void api_put(struct api *api, struct session_call *call)
{
    AUTO(arena_release) struct arena arena = {0};
    Weir__Put storage;
    const Weir__Put *message = flat_unpack(&weir__put__descriptor, call->body, &storage, &arena);
    if (message == NULL) {
        session_reply_error(call, STATUS_INVALID, NULL, "PUT: the message cannot be decoded");
        return;
    }
    const struct put_request request = {.shard = message->shard,
                                        .after = message->after,
                                        .limited = message->limited,
                                        .encrypt = message->encrypt,
                                        .keeps = message->keeps && call->session != NULL &&
                                                 call->caller.role == RPC_ROLE_BROKER,
                                        .came_us = net_clock_us()};
    api_admit(api, call, &request);
}
