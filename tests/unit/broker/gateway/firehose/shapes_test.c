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

TEST(a_name_fits_the_buffer_of_a_call)
{
    assert_int_equal(firehose_shape_DeliveryStreamName.max, FIREHOSE_NAME_BYTES - 1);
}
