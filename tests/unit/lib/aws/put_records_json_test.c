/* The direct decoder of PutRecords accepts nothing that api_parse() refuses, and gives the same input. */
#include "lib/aws/put_records_json.h"

#include <stdio.h>
#include <stdlib.h>

#include "tests/support/test.h"

static const char *const usual[] = {
    "{\"StreamName\":\"s\",\"Records\":[{\"Data\":\"aGk=\",\"PartitionKey\":\"k\"}]}",
    " {\"Records\": [{\"PartitionKey\": \"\\u00e9\\\"\", \"Data\": \"\"},\n"
    "  { \"Data\" : \"YWJj\" , \"PartitionKey\" : \"\xc3\xa9\" } ],\r\n\t\"StreamARN\": "
    "\"arn:aws:kinesis:us-east-1:123456789012:stream/s\"} ",
};

/* The body is copied, so that a sanitizer sees a read behind its end. */
static bool is_taken(const char *text, size_t size)
{
    struct arena arena = {0};
    uint8_t *copy = malloc(size + (size == 0));
    assert_non_null(copy);
    memcpy(copy, text, size);
    const struct value *direct = put_records_json_decode(bytes_of(copy, size), &arena), *parsed;
    if (direct != NULL) {
        struct api_error error;
        assert_int_equal(api_parse(api_operations[API_PutRecords].input, API_JSON,
                                   bytes_of(copy, size), &arena, &parsed, &error),
                         STATUS_OK);
        assert_true(value_equal(direct, parsed));
    }
    arena_release(&arena);
    free(copy);
    return direct != NULL;
}

TEST(usual_bodies_are_taken_and_every_change_of_a_byte_is_judged_alike)
{
    for (size_t i = 0; i < sizeof(usual) / sizeof(usual[0]); i++) {
        char text[256];
        size_t size = strlen(usual[i]);
        assert_true(is_taken(usual[i], size));
        for (size_t at = 0; at < size; at++) {
            (void)is_taken(usual[i], at);
            memcpy(text, usual[i], size);
            for (int byte = 0; byte < 256; byte++) {
                text[at] = (char)byte;
                (void)is_taken(text, size);
            }
            memmove(text + at, text + at + 1, size - at - 1);
            (void)is_taken(text, size - 1);
        }
    }
}

TEST(unusual_bodies_are_left_to_the_general_decoder)
{
    static const char *const unusual[] = {
        "{\"Records\":[]}",
        "{\"StreamName\":\"s\"}",
        "{\"Records\":[{\"Data\":\"aGk=\"}]}",
        "{\"Records\":[{\"Data\":\"aGk=\",\"PartitionKey\":\"\"}]}",
        "{\"Records\":[{\"Data\":\"aG\\/=\",\"PartitionKey\":\"k\"}]}",
        "{\"Records\":[{\"Data\":\"\",\"PartitionKey\":\"k\",\"ExplicitHashKey\":\"1\"}]}",
        "{\"Records\":[{\"Data\":\"\",\"PartitionKey\":\"k\"}],\"DryRun\":\"true\"}",
        "{\"Records\":[{\"Data\":\"\",\"PartitionKey\":\"k\"}],\"StreamName\":\"a b\"}",
        "{\"Records\":[{\"Data\":\"\",\"PartitionKey\":\"k\"}],\"Records\":null}",
    };
    for (size_t i = 0; i < sizeof(unusual) / sizeof(unusual[0]); i++) {
        assert_false(is_taken(unusual[i], strlen(unusual[i])));
    }
}

static bool takes_records(uint32_t count, int key_bytes)
{
    static char text[200000];
    int size = snprintf(text, sizeof(text), "{\"Records\":[");
    for (uint32_t i = 0; i < count; i++) {
        size += snprintf(text + size, sizeof(text) - (size_t)size,
                         "{\"Data\":\"\",\"PartitionKey\":\"%0*d\"}%s", i > 0 ? key_bytes : 1, 0,
                         i + 1 < count ? "," : "]}");
    }
    return is_taken(text, (size_t)size);
}

TEST(the_limits_are_those_of_the_shapes)
{
    assert_true(takes_records(500, 256));
    assert_false(takes_records(501, 1));
    assert_false(takes_records(2, 257));
}
