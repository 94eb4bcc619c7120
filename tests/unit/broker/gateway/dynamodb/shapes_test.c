#include "broker/gateway/dynamodb/shapes.h"

#include <stdio.h>

#include "tests/support/shapes.h"

TEST(a_table_is_named_by_its_name_or_arn)
{
    assert_validated(&dynamodb_shape_DescribeTableInput, "{\"TableName\": \"tbl\"}", NULL);
    assert_validated(&dynamodb_shape_DescribeTableInput,
                     "{\"TableName\": \"arn:aws:dynamodb:r:1:table/tbl\"}", NULL);
    assert_validated(&dynamodb_shape_DescribeTableInput, "{\"TableName\": \"\"}",
                     ONE_FAULT
                     "'' at 'tableName" MUST
                     "satisfy regular expression pattern: (arn:.*:table/)?[a-zA-Z0-9_.-]{3,255}");
    assert_validated(&dynamodb_shape_DescribeTableInput, "{\"TableName\": \"ab\"}",
                     ONE_FAULT
                     "'ab' at 'tableName" MUST
                     "satisfy regular expression pattern: (arn:.*:table/)?[a-zA-Z0-9_.-]{3,255}");
    assert_validated(&dynamodb_shape_DescribeTableInput, "{\"TableName\": \"a b\"}",
                     ONE_FAULT
                     "'a b' at 'tableName" MUST
                     "satisfy regular expression pattern: (arn:.*:table/)?[a-zA-Z0-9_.-]{3,255}");
    assert_validated(&dynamodb_shape_DescribeTableInput, "{\"TableName\": \"arn:aws:s3:::tbl\"}",
                     ONE_FAULT
                     "'arn:aws:s3:::tbl' at 'tableName" MUST
                     "satisfy regular expression pattern: (arn:.*:table/)?[a-zA-Z0-9_.-]{3,255}");
    assert_validated(&dynamodb_shape_DescribeTableInput, "{\"TableName\": \"arn::table/\"}",
                     ONE_FAULT
                     "'arn::table/' at 'tableName" MUST
                     "satisfy regular expression pattern: (arn:.*:table/)?[a-zA-Z0-9_.-]{3,255}");
    assert_true(bytes_equal(table_name_of(bytes_of_string("arn:aws:dynamodb:r:1:table/tbl")),
                            bytes_of_string("tbl")));
}

TEST(what_handlers_rely_on_is_required)
{
    assert_validated(&dynamodb_shape_PutItemInput, "{\"TableName\": \"tbl\"}",
                     ONE_FAULT "null at 'item" MUST "not be null");
    assert_validated(&dynamodb_shape_GetItemInput, "{\"TableName\": \"tbl\"}",
                     ONE_FAULT "null at 'key" MUST "not be null");
    assert_validated(&dynamodb_shape_UpdateItemInput, "{\"TableName\": \"tbl\"}",
                     ONE_FAULT "null at 'key" MUST "not be null");
    assert_validated(&dynamodb_shape_DeleteItemInput, "{\"TableName\": \"tbl\"}",
                     ONE_FAULT "null at 'key" MUST "not be null");
    assert_validated(&dynamodb_shape_TransactGetItemsInput, "{\"TransactItems\": [{}]}",
                     ONE_FAULT "null at 'transactItems.1.member.get" MUST "not be null");
    assert_validated(&dynamodb_shape_TransactWriteItemsInput,
                     "{\"TransactItems\": [{\"Delete\": {\"TableName\": \"tbl\"}}]}",
                     ONE_FAULT "null at 'transactItems.1.member.delete.key" MUST "not be null");
    assert_validated(&dynamodb_shape_BatchWriteItemInput,
                     "{\"RequestItems\": {\"tbl\": [{\"PutRequest\": {}}]}}",
                     ONE_FAULT "null at 'requestItems.tbl.member.1.member.putRequest.item" MUST
                               "not be null");
    assert_validated(&dynamodb_shape_BatchWriteItemInput, "{\"RequestItems\": {\"tbl\": []}}",
                     ONE_FAULT "'[]' at 'requestItems.tbl.member" MUST
                               "have length greater than or equal to 1");
}

TEST(numbers_and_words_are_validated)
{
    assert_validated(&dynamodb_shape_ScanInput, "{\"TableName\": \"tbl\", \"Limit\": 0}",
                     ONE_FAULT "'0' at 'limit" MUST "have value greater than or equal to 1");
    assert_validated(&dynamodb_shape_ScanInput, "{\"TableName\": \"tbl\", \"Limit\": 2147483647}",
                     NULL);
    assert_validated(&dynamodb_shape_AttributeValueUpdate, "{\"Action\": \"SET\"}",
                     ONE_FAULT "'SET' at 'action" MUST
                               "satisfy enum value set: [ADD, PUT, DELETE]");
}

TEST(some_rules_of_aws_are_relaxed)
{
    assert_validated(&dynamodb_shape_ProvisionedThroughput,
                     "{\"ReadCapacityUnits\": 0, \"WriteCapacityUnits\": 0}", NULL);
    assert_validated(&dynamodb_shape_QueryInput, "{\"TableName\": \"tbl\", \"IndexName\": \"i\"}",
                     NULL);
}

TEST(an_update_may_name_many_attributes)
{
    enum { COUNT = 2 * API_MAP_ITEMS_MAX };
    static char body[COUNT * 16];
    size_t at = (size_t)snprintf(body, sizeof(body),
                                 "{\"TableName\":\"tbl\",\"Key\":{},\"AttributeUpdates\":{");
    for (int i = 0; i < COUNT; i++) {
        at += (size_t)snprintf(body + at, sizeof(body) - at, "\"a%d\":{}%s", i,
                               i + 1 < COUNT ? "," : "}}");
    }
    assert_validated(&dynamodb_shape_UpdateItemInput, body, NULL);
}
