/* What the SQS API reads from a request: forms, names and message attributes. */
#include "tests/support/test.h"

#include "broker/gateway/sqs/shapes.h"
#include "lib/aws/body.h"
#include "lib/aws/json.h"
#include "lib/aws/message_attribute.h"
#include "lib/aws/message_names.h"

static void assert_text(struct bytes got, const char *wanted)
{
    if (!bytes_equal(got, bytes_of_string(wanted))) {
        fail_msg("'%.*s', not '%s'", PRINT_BYTES(got), wanted);
    }
}

/* `json` is empty for a form that must be rejected. */
static void assert_form(const struct shape *shape, const char *form, const char *json)
{
    struct arena arena = {0};
    struct api_error error;
    struct buf out = {0};
    const struct value *value;
    if (body_decode(AWS_QUERY, shape, bytes_of_string(form), true, &arena, &value, &error) ==
        STATUS_OK) {
        assert_int_equal(json_encode(value, &out), STATUS_OK);
    }
    assert_text(buf_bytes(&out), json);
    buf_release(&out);
    arena_release(&arena);
}

TEST(flattened_lists_and_maps_in_the_spellings_of_clients)
{
    const char *list = "{\"MessageAttributeNames\":[\"a\"]}",
               *map = "{\"Attributes\":{\"a\":\"\"}}";
    assert_form(&sqs_shape_ReceiveMessage, "MessageAttributeName.1=a", list);
    assert_form(&sqs_shape_ReceiveMessage, "MessageAttributeNames.1=a", list);
    assert_form(&sqs_shape_ReceiveMessage, "MessageAttributeName=a", list);
    assert_form(&sqs_shape_SetAttributes, "Attribute.1.Value=&Attribute.1.Name=a", map);
    assert_form(&sqs_shape_SetAttributes, "Attribute.Name=a&Attribute.Value=", map);
    assert_form(&sqs_shape_SetAttributes,
                "Attributes.entry.1.key=a&Attributes.entry.1.value=", map);
    assert_form(&sqs_shape_SendBatch, "Entries=", "{\"Entries\":[]}");
}

TEST(malformed_forms_are_rejected)
{
    static const char *const forms[] = {
        "MessageAttribute.0.Name=a",
        "MessageAttribute.2.Name=a",
        "MessageAttribute.-1.Name=a",
        "MessageAttribute.1.Other=a",
        "MessageAttribute.1.Name=a&MessageAttribute.1.Name=b",
        "MessageAttribute.1.Value.BinaryValue=A",
        "MessageBody=a&MessageBody=a",
        "MessageBody.1=a",
        "DelaySeconds=1e3",
        "DelaySeconds=-0",
        "DelaySeconds=",
        "DelaySeconds=18446744073709551617",
    };
    for (size_t i = 0; i < sizeof(forms) / sizeof(*forms); i++) {
        assert_form(&sqs_shape_SendMessage, forms[i], "");
    }
}

TEST(urls_and_arns_name_queues_of_this_account_only)
{
    static const char *const urls[][2] = {
        {"https://host:1/12/a.fifo", "a.fifo"},
        {"/12/a/", "a"},
        {"a", "a"},
        {"https://host/13/a", ""},
        {"/12/stream/a", ""},
        {"/12/a.b", ""},
        {"/12/.fifo", ""},
        {"http://h:1/queue/a", "a"},
        {"http://h/a", "a"},
        {"http://h//12//a//", "a"},
        {"http://h/13/queue/a", ""},
        {"http://h/13//a", ""},
        {"http://h", ""},
        {"http://", ""},
        {"", ""},
    };
    static const char *const arns[][2] = {
        {"arn:aws:sqs:r:12:a", "a"}, {"arn:aws:sqs:s:12:a", ""},        {"arn:aws:sqs:r:13:a", ""},
        {"arn:aws:sns:r:12:a", ""},  {"arn:aws:sqs:r:12:stream/a", ""}, {"a", ""},
    };
    for (size_t i = 0; i < sizeof(urls) / sizeof(*urls); i++) {
        assert_text(sqs_name_in_url(bytes_of_string(urls[i][0]), "12"), urls[i][1]);
    }
    for (size_t i = 0; i < sizeof(arns) / sizeof(*arns); i++) {
        assert_text(sqs_name_in_arn(bytes_of_string(arns[i][0]), "r", "12"), arns[i][1]);
    }
}

TEST(the_digest_of_attributes_goes_by_the_byte_order_of_their_names)
{
    const char *json = "{\"ab\":{\"DataType\":\"Binary.x\",\"BinaryValue\":\"AP8=\"},"
                       "\"a\":{\"DataType\":\"Number\",\"StringValue\":\"1\"},"
                       "\"Z\":{\"DataType\":\"String\",\"StringValue\":\"z\"}}";
    struct arena arena = {0};
    struct api_error error;
    struct message_attributes all;
    const struct value *map;
    struct value *out = value_new(&arena, VALUE_STRUCT);
    assert_int_equal(
        json_decode(&sqs_shape_MessageAttributes, bytes_of_string(json), &arena, &map, &error),
        STATUS_OK);
    assert_int_equal(message_attributes_read(map, &all, NULL), STATUS_OK);
    assert_false(message_attributes_insert(&all, &all.items[1]));
    message_attributes_add_md5(&arena, out, "md5", &all);
    assert_text(value_bytes(out, "md5"), "d0d665c6448f747044b06d14ba6c7655");
    arena_release(&arena);
}
