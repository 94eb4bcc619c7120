/* What PutRecord and PutRecords answer. */
#include "broker/gateway/kinesis/put_private.h"
#include "lib/aws/cbor_head.h"
#include "proto/schema/site_rules.h"

static void sequence_of(const struct put_entry *e, char out[SEQNUM_DECIMAL_BYTES])
{
    const struct seqnum seqnum = {.created_s = e->created_s,
                                  .shard_number = (uint32_t)e->shard,
                                  .generation = e->generation,
                                  .offset = e->offset,
                                  .record_s = e->append_ms / 1000};
    seqnum_to_decimal(&seqnum, out);
}

static struct bytes shard_name(struct gateway_request *r, uint64_t shard)
{
    char id[SHARD_ID_BYTES];
    shard_id_text((uint32_t)shard, id);
    return arena_copy(&r->arena, bytes_of_string(id));
}

/* `id` is the shard's name, in the arena: records that follow one another share it. */
static void add_success(struct gateway_request *r, struct value *to, const struct put_entry *e,
                        struct bytes id)
{
    uint8_t *sequence = arena_take_bytes(&r->arena, SEQNUM_DECIMAL_BYTES);
    if (sequence == NULL) {
        return; /* the arena has failed, and so will the answer */
    }
    sequence_of(e, (char *)sequence);
    value_add_bytes(&r->arena, to, "SequenceNumber", bytes_of(sequence, SEQNUM_DECIMAL_BYTES - 1));
    value_add_bytes(&r->arena, to, "ShardId", id);
}

void put_refuse_ordering(struct gateway_request *r, struct bytes stream)
{
    gateway_reject(r, TEXT_ORDERING_NUMBER,
                   PRINT_BYTES(value_bytes(r->input, "SequenceNumberForOrdering")),
                   PRINT_BYTES(stream), gateway_account(r->gateway));
}

/* A shard of a fenced cluster replies BUSY, whose own text speaks of a limit. NULL: it has another cause. */
static const char *put_fence_text(const struct put *put, enum status status)
{
    return status == STATUS_BUSY ? site_refusal(route_settings(put->r->options->route)) : NULL;
}

static void add_failure(struct put *put, struct value *to, const struct put_entry *e)
{
    struct arena *arena = &put->r->arena;
    char id[SHARD_ID_BYTES];
    shard_id_text((uint32_t)e->shard, id);
    const char *account = gateway_account(put->r->gateway);
    if (e->state == PUT_THROTTLED) {
        value_add_text(arena, to, "ErrorCode", "ProvisionedThroughputExceededException");
        value_add_format(arena, to, "ErrorMessage",
                         "Rate exceeded for shard %s in stream %s under account %s.%s%s", id,
                         put->stream, account, put->quota != NULL ? " " : "",
                         put->quota != NULL ? put->quota : "");
    } else {
        const char *fence = put_fence_text(put, e->status);
        value_add_text(arena, to, "ErrorCode", "InternalFailure");
        value_add_format(arena, to, "ErrorMessage",
                         "Internal service failure for shard %s in stream %s under account %s: %s.",
                         id, put->stream, account, fence != NULL ? fence : status_text(e->status));
    }
}

/* ---- when all records are stored: the bytes of answer(), without a tree of values ---- */

enum { RESULT_BYTES_MAX = 112, RESULTS_FRAME_BYTES = 80 };

/* In CBOR, the octal escapes are the heads of maps and texts. */
#define PUT_EITHER(at, is_json, json, cbor)                      \
    ((uint8_t *)((is_json) ? mempcpy(at, json, sizeof(json) - 1) \
                           : mempcpy(at, cbor, sizeof(cbor) - 1)))

static inline uint8_t *put_result(uint8_t *at, bool is_json, const struct put_entry *e)
{
    at = PUT_EITHER(at, is_json, "{\"SequenceNumber\":\"", "\242\156SequenceNumber\170\070");
    sequence_of(e, (char *)at);
    at += SEQNUM_DECIMAL_BYTES - 1;
    at = PUT_EITHER(at, is_json, "\",\"ShardId\":\"", "\147ShardId\164");
    shard_id_text((uint32_t)e->shard, (char *)at);
    at += strlen("shardId-000000000000");
    return PUT_EITHER(at, is_json, "\"},", "");
}

/* PutRecords' output, but for its encryption type and its end. */
static uint8_t *put_results(uint8_t *at, bool is_json, const struct put *put)
{
    at = is_json ? at : cbor_put_head(at, HEAD_MAP, 2U + put->encrypted);
    at = PUT_EITHER(at, is_json, "{\"FailedRecordCount\":0,\"Records\":[",
                    "\161FailedRecordCount\000\147Records");
    at = is_json ? at : cbor_put_head(at, HEAD_LIST, put->count);
    for (uint32_t i = 0; i < put->count; i++) {
        at = put_result(at, is_json, &put->entries[i]);
    }
    if (is_json) {
        at[-1] = ']'; /* instead of the last comma */
    }
    return at;
}

/* The same of PutRecord, whose output is one result. */
static uint8_t *put_only_result(uint8_t *at, bool is_json, const struct put *put)
{
    uint8_t *end = put_result(at, is_json, &put->entries[0]);
    if (is_json) {
        return end - strlen("},");
    }
    (void)cbor_put_head(at, HEAD_MAP, 2U + put->encrypted);
    return end;
}

static void answer_stored(const struct put *put)
{
    bool is_json = request_encoding(put->r) == API_JSON;
    struct buf body = {0};
    if (buf_reserve(&body, (size_t)put->count * RESULT_BYTES_MAX + RESULTS_FRAME_BYTES) !=
        STATUS_OK) {
        gateway_reject_status(put->r, STATUS_NO_MEMORY, NULL);
        return;
    }
    uint8_t *at = (put->single ? put_only_result : put_results)(body.data, is_json, put);
    if (put->encrypted) {
        at = PUT_EITHER(at, is_json, ",\"EncryptionType\":\"KMS\"", "\156EncryptionType\143KMS");
    }
    body.size = (size_t)(PUT_EITHER(at, is_json, "}", "") - body.data);
    gateway_respond(put->r, 200, &body);
}

static void answer_one(struct put *put)
{
    struct gateway_request *r = put->r;
    const struct put_entry *e = &put->entries[0];
    if (e->state == PUT_THROTTLED && put->quota != NULL) {
        gateway_reject_status(r, STATUS_THROTTLED, put->quota);
    } else if (e->state == PUT_THROTTLED) {
        refuse_throttled(r, e->shard, put->stream);
    } else if (e->state == PUT_FAILED && e->status == STATUS_INVALID && put->ordering.offset != 0) {
        put_refuse_ordering(r, bytes_of_string(put->stream));
    } else if (e->state == PUT_FAILED) {
        gateway_reject_status(r, e->status, put_fence_text(put, e->status));
    } else {
        answer_stored(put);
    }
}

static void answer_all(struct put *put)
{
    struct gateway_request *r = put->r;
    uint32_t failed = 0;
    enum status refusal = put_entries_refusal(put->entries, put->count);
    if (refusal != STATUS_OK) {
        gateway_reject_status(r, refusal, put_fence_text(put, refusal));
        return;
    }
    for (uint32_t i = 0; i < put->count; i++) {
        failed += put->entries[i].state != PUT_DONE;
    }
    if (failed == 0) {
        answer_stored(put);
        return;
    }
    struct value *output = value_new(&r->arena, VALUE_STRUCT);
    value_add_int(&r->arena, output, "FailedRecordCount", failed);
    struct value *list = value_add_list(&r->arena, output, "Records");
    struct bytes id = {0};
    uint64_t named = 0; /* the shard whose name `id` is */
    for (uint32_t i = 0; i < put->count; i++) {
        struct value *v = value_add_struct(&r->arena, list, NULL);
        if (put->entries[i].state == PUT_DONE) {
            if (id.size == 0 || put->entries[i].shard != named) {
                named = put->entries[i].shard;
                id = shard_name(r, named);
            }
            add_success(r, v, &put->entries[i], id);
        } else {
            add_failure(put, v, &put->entries[i]);
        }
    }
    if (put->encrypted) {
        value_add_text(&r->arena, output, "EncryptionType", "KMS");
    }
    answer(r, output);
}

void put_answer(struct put *put)
{
    if (put->single) {
        answer_one(put);
    } else {
        answer_all(put);
    }
}
