/* The responses that PutRecords and PutRecord write by themselves, against the general encoder. */
#include "lib/aws/api.h"
#include "proto/wire/seqnum.h"
#include "tests/support/test.h"
#include "tests/unit/broker/gateway/kinesis/testbed.h"

static void check_response(enum api_encoding encoding, bool is_encrypted, uint32_t count,
                           bool is_single)
{
    static struct testbed f;
    Weir__StreamAttributes attributes = WEIR__STREAM_ATTRIBUTES__INIT;
    const struct testbed_shard gone = {.phase = WEIR__SHARD_PHASE__SHARD_DELETED};
    const struct testbed_shard open = {.last = 0xff, .phase = WEIR__SHARD_PHASE__SHARD_ACTIVE};
    testbed_open(&f);
    attributes.encrypted = is_encrypted;
    f.attributes = &attributes;
    f.is_cbor = encoding == API_CBOR;
    testbed_shards(&f, (const struct testbed_shard[]){gone, gone, open}, 3);

    struct arena arena = {0};
    struct value *in = value_new(&arena, VALUE_STRUCT), *out = value_new(&arena, VALUE_STRUCT);
    value_add_text(&arena, in, "StreamName", "s");
    struct value *records = NULL, *results = NULL;
    if (!is_single) {
        value_add_int(&arena, out, "FailedRecordCount", 0);
        records = value_add_list(&arena, in, "Records");
        results = value_add_list(&arena, out, "Records");
    }
    struct seqnum seqnum = {.created_s = route_shard(f.route, SHARD_ID)->created_s,
                            .shard_number = 2,
                            .record_s = f.world.wall_ms / 1000};
    for (seqnum.offset = 1; seqnum.offset <= count; seqnum.offset++) {
        char sequence[SEQNUM_DECIMAL_BYTES];
        struct value *record = is_single ? in : value_add_struct(&arena, records, NULL);
        struct value *result = is_single ? out : value_add_struct(&arena, results, NULL);
        seqnum_to_decimal(&seqnum, sequence);
        value_add_text(&arena, record, "PartitionKey", "k");
        value_add_blob(&arena, record, "Data", bytes_of_string("d"));
        value_add_text(&arena, result, "SequenceNumber", sequence);
        value_add_text(&arena, result, "ShardId", "shardId-000000000002");
    }
    value_add_text(&arena, out, "EncryptionType", is_encrypted ? "KMS" : NULL);
    struct buf request = {0}, wanted = {0};
    assert_int_equal(api_encode(encoding, in, &request), STATUS_OK);
    assert_int_equal(api_encode(encoding, out, &wanted), STATUS_OK);
    assert_int_equal(testbed_call(&f, is_single ? "PutRecord" : "PutRecords", "%.*s",
                                  (int)request.size, (const char *)request.data),
                     200);
    assert_memory_equal(f.answer, wanted.data, wanted.size);
    assert_int_equal(f.answer[wanted.size], 0);
    buf_release(&request);
    buf_release(&wanted);
    arena_release(&arena);
    testbed_close(&f);
}

TEST(the_response_has_the_bytes_of_the_general_encoder)
{
    check_response(API_JSON, false, 1, false);
    check_response(API_JSON, true, 500, false);
    check_response(API_CBOR, false, 500, false);
    check_response(API_CBOR, true, 1, false);
}

TEST(so_has_that_of_a_single_put)
{
    check_response(API_JSON, false, 1, true);
    check_response(API_JSON, true, 1, true);
    check_response(API_CBOR, false, 1, true);
    check_response(API_CBOR, true, 1, true);
}
