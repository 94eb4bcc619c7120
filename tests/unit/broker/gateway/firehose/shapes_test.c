#include "broker/gateway/firehose/shapes.h"

#include "broker/gateway/firehose/internal.h"
#include "tests/support/shapes.h"

TEST(names_and_limits_are_validated)
{
    assert_validated(&firehose_shape_DescribeDeliveryStreamInput, "{}",
                     ONE_FAULT "null at 'deliveryStreamName" MUST "not be null");
    assert_validated(&firehose_shape_DescribeDeliveryStreamInput,
                     "{\"DeliveryStreamName\": \"a b\"}",
                     ONE_FAULT "'a b' at 'deliveryStreamName" MUST
                               "satisfy regular expression pattern: [a-zA-Z0-9_.-]+");
    assert_validated(&firehose_shape_ListDeliveryStreamsInput, "{\"Limit\": 10000}", NULL);
    assert_validated(&firehose_shape_ListDeliveryStreamsInput, "{\"Limit\": 10001}",
                     ONE_FAULT "'10001' at 'limit" MUST "have value less than or equal to 10000");
}

TEST(records_are_validated)
{
    assert_validated(&firehose_shape_PutRecordInput,
                     "{\"DeliveryStreamName\": \"a\", \"Record\": {\"Data\": \"\"}}", NULL);
    assert_validated(&firehose_shape_PutRecordInput, "{\"DeliveryStreamName\": \"a\"}",
                     ONE_FAULT "null at 'record" MUST "not be null");
    assert_validated(&firehose_shape_PutRecordBatchInput,
                     "{\"DeliveryStreamName\": \"a\", \"Records\": []}",
                     ONE_FAULT "'[]' at 'records" MUST "have length greater than or equal to 1");
    assert_validated(&firehose_shape_PutRecordBatchInput,
                     "{\"DeliveryStreamName\": \"a\", \"Records\": [{\"Data\": \"YQ==\"}, {}]}",
                     ONE_FAULT "null at 'records.2.member.data" MUST "not be null");
}

TEST(a_key_needs_no_arn)
{
    assert_validated(&firehose_shape_EncryptionInput,
                     "{\"KeyType\": \"CUSTOMER_MANAGED_CMK\", \"KeyARN\": \"alias/a\"}", NULL);
    assert_validated(&firehose_shape_EncryptionInput, "{\"KeyType\": \"x\"}",
                     ONE_FAULT "'x' at 'keyType" MUST
                               "satisfy enum value set: [AWS_OWNED_CMK, CUSTOMER_MANAGED_CMK]");
}

TEST(released_requests_stay_valid)
{
    assert_validated(&firehose_shape_DescribeDeliveryStreamInput,
                     "{\"DeliveryStreamName\": \"a\", \"Limit\": 0}", NULL);
    assert_validated(&firehose_shape_DeleteDeliveryStreamInput,
                     "{\"DeliveryStreamName\": \"a\", \"AllowForceDelete\": 1}", NULL);
    assert_validated(&firehose_shape_ListDeliveryStreamsInput,
                     "{\"ExclusiveStartDeliveryStreamName\": \"\"}", NULL);
    assert_validated(&firehose_shape_ListDeliveryStreamsInput,
                     "{\"ExclusiveStartDeliveryStreamName\": \"a b\"}", NULL);
    assert_validated(&firehose_shape_ListDeliveryStreamsInput, "{\"DeliveryStreamType\": \"\"}",
                     NULL);
    assert_validated(&firehose_shape_TagDeliveryStreamInput, "{\"DeliveryStreamName\": \"a\"}",
                     NULL);
    assert_validated(&firehose_shape_TagDeliveryStreamInput,
                     "{\"DeliveryStreamName\": \"a\", \"Tags\": {}}", NULL);
    assert_validated(
        &firehose_shape_TagDeliveryStreamInput,
        "{\"DeliveryStreamName\": \"a\", \"Tags\": [null, {\"Key\": \"k\", \"Value\": 1}]}", NULL);
    assert_validated(&firehose_shape_UntagDeliveryStreamInput, "{\"DeliveryStreamName\": \"a\"}",
                     NULL);
    assert_validated(&firehose_shape_UntagDeliveryStreamInput,
                     "{\"DeliveryStreamName\": \"a\", \"TagKeys\": []}", NULL);
    assert_validated(&firehose_shape_UntagDeliveryStreamInput,
                     "{\"DeliveryStreamName\": \"a\", \"TagKeys\": [{\"Key\": \"k\"}]}", NULL);
    assert_validated(&firehose_shape_ListTagsForDeliveryStreamInput,
                     "{\"DeliveryStreamName\": \"a\", \"Limit\": 0}", NULL);
    assert_validated(&firehose_shape_ListTagsForDeliveryStreamInput,
                     "{\"DeliveryStreamName\": \"a\", \"Limit\": 51}", NULL);
    assert_validated(&firehose_shape_ListTagsForDeliveryStreamInput,
                     "{\"DeliveryStreamName\": \"a\", \"Limit\": \"1\"}", NULL);
    assert_validated(&firehose_shape_EncryptionInput, "{}", NULL);
    assert_validated(&firehose_shape_EncryptionInput, "{\"KeyType\": \"\"}", NULL);
}

TEST(a_limit_that_is_no_number_is_absent)
{
    struct arena arena = {0};
    struct api_error error;
    const struct value *input = NULL;
    assert_int_equal(api_parse(&firehose_shape_ListDeliveryStreamsInput, API_JSON,
                               bytes_of_string("{\"Limit\": \"1\"}"), &arena, &input, &error),
                     STATUS_OK);
    assert_false(value_has(input, "Limit"));
    arena_release(&arena);
    assert_validated(&firehose_shape_ListDeliveryStreamsInput, "{\"Limit\": -1}",
                     ONE_FAULT "'-1' at 'limit" MUST "have value greater than or equal to 1");
}

TEST(a_document_that_is_no_container_has_no_items)
{
    const struct value text = {.kind = VALUE_STRING, .bytes = bytes_of_string("x")};
    const struct value number = {.kind = VALUE_INT, .number = 1};
    assert_null(value_first(&text));
    assert_null(value_first(&number));
}

TEST(a_name_fits_the_buffer_of_a_call)
{
    assert_int_equal(firehose_shape_DeliveryStreamName.max, FIREHOSE_NAME_BYTES - 1);
}
