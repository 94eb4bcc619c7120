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
}

/* Of a batch whose two tables have that many writes. */
static enum status check_batch(uint32_t first, uint32_t second)
{
    struct arena arena = {0};
    struct api_error error = {0};
    struct value *input = value_new(&arena, VALUE_STRUCT);
    struct value *tables = value_add_map(&arena, input, "RequestItems");
    struct value *lists[] = {value_add_list(&arena, tables, "one"),
                             value_add_list(&arena, tables, "two")};
    for (uint32_t i = 0; i < first + second; i++) {
        value_add_struct(&arena, lists[i >= first], NULL);
    }
    uint32_t count = 0;
    enum status status = dynamodb_check_batch_write(input, &arena, &count, &error);
    assert_int_equal(count, first + second);
    assert_true(status == STATUS_OK || error.exception == EXCEPTION_VALIDATION);
    arena_release(&arena);
    return status;
}

TEST(a_batch_is_limited_over_all_its_tables)
{
    assert_int_equal(check_batch(0, 0), STATUS_INVALID);
    assert_int_equal(check_batch(0, 1), STATUS_OK);
    assert_int_equal(check_batch(20, 5), STATUS_OK);
    assert_int_equal(check_batch(20, 6), STATUS_INVALID);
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

TEST(released_requests_may_omit_members)
{
    assert_validated(&dynamodb_shape_GlobalSecondaryIndex,
                     "{\"KeySchema\": [{\"AttributeName\": \"k\"}]}", NULL);
    assert_validated(&dynamodb_shape_ProvisionedThroughput, "{\"ReadCapacityUnits\": 1}", NULL);
    assert_validated(&dynamodb_shape_AttributeDefinition, "{}", NULL);
    assert_validated(&dynamodb_shape_TagResourceInput, "{\"ResourceArn\": \"tbl\"}", NULL);
    assert_validated(&dynamodb_shape_TagResourceInput,
                     "{\"ResourceArn\": \"tbl\", \"Tags\": [{\"Key\": \"a\"}, {}]}", NULL);
    assert_validated(&dynamodb_shape_UntagResourceInput, "{\"ResourceArn\": \"tbl\"}", NULL);
    assert_validated(&dynamodb_shape_KeysAndAttributes, "{}", NULL);
}

TEST(released_requests_may_have_empty_values)
{
    assert_validated(&dynamodb_shape_ListTablesInput,
                     "{\"Limit\": 0, \"ExclusiveStartTableName\": \"\"}", NULL);
    assert_validated(
        &dynamodb_shape_ScanInput,
        "{\"TableName\": \"tbl\", \"TotalSegments\": 0, \"Select\": \"\", \"AttributesToGet\": []}",
        NULL);
    assert_validated(&dynamodb_shape_Projection,
                     "{\"ProjectionType\": \"\", \"NonKeyAttributes\": []}", NULL);
    assert_validated(&dynamodb_shape_KeySchemaElement,
                     "{\"AttributeName\": \"k\", \"KeyType\": \"\"}", NULL);
    assert_validated(&dynamodb_shape_UpdateTableInput,
                     "{\"TableName\": \"tbl\", \"BillingMode\": \"\"}", NULL);
    assert_validated(
        &dynamodb_shape_PutItemInput,
        "{\"TableName\": \"tbl\", \"Item\": {}, \"ReturnValues\": \"\", \"ConditionalOperator\": \"\"}",
        NULL);
    assert_validated(
        &dynamodb_shape_Put,
        "{\"TableName\": \"tbl\", \"Item\": {}, \"ReturnValuesOnConditionCheckFailure\": \"\"}",
        NULL);
    assert_validated(&dynamodb_shape_ExpectedAttributeValue, "{\"ComparisonOperator\": \"\"}",
                     NULL);
    assert_validated(&dynamodb_shape_AttributeValueUpdate, "{\"Action\": \"\"}", NULL);
    assert_validated(&dynamodb_shape_BatchGetItemInput,
                     "{\"RequestItems\": {\"tbl\": {\"Keys\": []}}}", NULL);
    assert_validated(&dynamodb_shape_BatchWriteItemInput, "{\"RequestItems\": {\"tbl\": []}}",
                     NULL);
}

TEST(members_without_effect_are_not_validated)
{
    assert_validated(&dynamodb_shape_GetItemInput,
                     "{\"TableName\": \"tbl\", \"Key\": {}, \"ConsistentRead\": 1}", NULL);
    assert_validated(&dynamodb_shape_AttributeDefinition,
                     "{\"AttributeName\": \"unused\", \"AttributeType\": \"BOOL\"}", NULL);
}

/* `before`, a name and `after` make a valid body, whatever the name's length. */
static void assert_any_length(const struct shape *shape, const char *before, const char *after)
{
    static const int lengths[] = {1, 2000};
    for (size_t i = 0; i < sizeof(lengths) / sizeof(*lengths); i++) {
        char body[2200];
        (void)snprintf(body, sizeof(body), "%s%0*d%s", before, lengths[i], 0, after);
        assert_validated(shape, body, NULL);
    }
}

TEST(released_requests_may_have_names_of_any_length)
{
    assert_any_length(&dynamodb_shape_GlobalSecondaryIndex,
                      "{\"KeySchema\": [{\"AttributeName\": \"k\"}], \"IndexName\": \"", "\"}");
    assert_any_length(&dynamodb_shape_KeySchemaElement, "{\"AttributeName\": \"", "\"}");
    assert_any_length(&dynamodb_shape_Projection, "{\"NonKeyAttributes\": [\"", "\"]}");
    assert_any_length(&dynamodb_shape_Tag, "{\"Key\": \"", "\"}");
    assert_any_length(&dynamodb_shape_Tag, "{\"Value\": \"", "\"}");
    assert_any_length(&dynamodb_shape_ListTablesInput, "{\"ExclusiveStartTableName\": \"", "\"}");
    assert_any_length(&dynamodb_shape_DescribeTableInput,
                      "{\"TableName\": \"arn:", ":table/tbl\"}");
    assert_any_length(&dynamodb_shape_TransactWriteItemsInput,
                      "{\"TransactItems\": [{}], \"ClientRequestToken\": \"", "\"}");
}

TEST(an_unknown_word_is_not_taken_for_the_default)
{
    assert_validated(&dynamodb_shape_UpdateTableInput,
                     "{\"TableName\": \"tbl\", \"BillingMode\": \"x\"}",
                     ONE_FAULT "'x' at 'billingMode" MUST
                               "satisfy enum value set: [PROVISIONED, PAY_PER_REQUEST]");
    assert_validated(&dynamodb_shape_Projection, "{\"ProjectionType\": \"x\"}",
                     ONE_FAULT "'x' at 'projectionType" MUST
                               "satisfy enum value set: [ALL, KEYS_ONLY, INCLUDE]");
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
