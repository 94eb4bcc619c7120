/* Forms of the query protocol, decoded as each request of SQS and SNS, and the names and attributes in them. */
#include "broker/gateway/sns/shapes.h"
#include "broker/gateway/sqs/shapes.h"
#include "lib/aws/body.h"
#include "lib/aws/message_attribute.h"
#include "lib/aws/message_names.h"
#include "lib/topics/endpoint.h"
#include "tests/fuzz/fuzz.h"

static const struct shape *const inputs[] = {
#define OPERATION(name, handler, input, ...) &sqs_shape_##input,
#include "broker/gateway/sqs/api.def"
#define OPERATION(name, handler, input, ...) &sns_shape_##input,
#include "broker/gateway/sns/api.def"
};

/* Attributes that are accepted can be written and read again. */
static void check_attributes(struct arena *arena, const struct value *message)
{
    struct message_attributes first, second;
    struct value *out = value_new(arena, VALUE_STRUCT);
    struct error error;
    if (message_attributes_read(value_get(message, "MessageAttributes"), &first, &error) ==
        STATUS_OK) {
        message_attributes_write(arena, out, "map", &first);
        CHECK(message_attributes_read(value_get(out, "map"), &second, &error) == STATUS_OK);
        message_attributes_add_md5(arena, out, "first", &first);
        message_attributes_add_md5(arena, out, "second", &second);
        CHECK(bytes_equal(value_bytes(out, "first"), value_bytes(out, "second")));
    }
}

/* Without its password, an endpoint is still one. */
static void check_endpoint(struct arena *arena, struct bytes url)
{
    struct endpoint first, second;
    if (endpoint_parse(url, "http", arena, &first) == NULL) {
        CHECK(endpoint_parse(first.bare, "http", arena, &second) == NULL);
        CHECK(second.secret.size == 0);
    }
}

static void check_request(const struct shape *shape, struct bytes body, struct arena *arena)
{
    const struct body_envelope envelope = {&(struct xml_dialect){.xmlns = "x"}, "Fuzz", "id"};
    const struct value *strict, *lenient;
    struct api_error error;
    struct buf xml = {0};
    if (body_decode(AWS_QUERY, shape, body, true, arena, &strict, &error) != STATUS_OK) {
        CHECK(error.text.size > 0);
        return;
    }
    CHECK(body_decode(AWS_QUERY, shape, body, false, arena, &lenient, &error) == STATUS_OK);
    CHECK(value_equal(strict, lenient));
    CHECK(body_encode(AWS_QUERY, &envelope, strict, &xml) == STATUS_OK);
    CHECK(message_text_valid(buf_bytes(&xml)) == xml.size);
    buf_release(&xml);
    CHECK(sqs_name_in_url(value_bytes(strict, "QueueUrl"), "1").size <= SQS_NAME_MAX);
    CHECK(sqs_name_in_arn(value_bytes(strict, "SourceArn"), "r", "1").size <= SQS_NAME_MAX);
    check_endpoint(arena, value_bytes(strict, "Endpoint"));
    check_attributes(arena, strict);
    VALUE_FOR_EACH(entry, value_get(strict, "Entries"))
    {
        check_attributes(arena, entry);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    for (size_t i = 0; i < sizeof(inputs) / sizeof(const struct shape *); i++) {
        struct arena arena = {0};
        check_request(inputs[i], bytes_of(data, size), &arena);
        arena_release(&arena);
    }
    return 0;
}
