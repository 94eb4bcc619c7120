#include "tests/unit/lib/dynamodb/item.h"

#include <stdio.h>
#include <stdlib.h>

#include "lib/dynamodb/key.h"
#include "tests/support/test.h"

/* ---- JSON ---- */

static const char *refusal(const char *json)
{
    static char text[512];
    struct attribute out;
    struct bytes why = {0};
    enum status status = item_from_json(bytes_of_string(json), &item_arena, &out, &why);
    assert_int_not_equal(status, STATUS_OK);
    (void)snprintf(text, sizeof(text), "%.*s", status == STATUS_VALIDATION ? (int)why.size : 7,
                   status == STATUS_VALIDATION ? (const char *)why.data : "INVALID");
    return text;
}

TEST_IN(NULL, item_end, items_come_back_as_they_were)
{
    static const char *const same[] = {
        "{}",
        "{\"a\":{\"S\":\"\"},\"b\":{\"B\":\"AAH/\"},\"c\":{\"BOOL\":false},\"d\":{\"NULL\":true}}",
        "{\"l\":{\"L\":[{\"L\":[]},{\"M\":{}}]},\"ns\":{\"NS\":[\"-1\",\"2\",\"10\"]}}",
        "{\"schl\\u00fcssel \\\"x\\\"\":{\"S\":\"z\\n\"}}",
    };
    for (size_t i = 0; i < sizeof(same) / sizeof(*same); i++) {
        struct attribute first = item(same[i]), second, third;
        struct buf encoded = {0};
        assert_int_equal(attribute_encode(&first, &encoded), STATUS_OK);
        struct bytes rest = buf_bytes(&encoded);
        assert_int_equal(attribute_decode(&rest, &item_arena, &second), STATUS_OK);
        assert_int_equal(rest.size, 0);
        assert_true(attribute_equal(&first, &second));
        third = item(text_of(&second));
        assert_true(attribute_equal(&first, &third));
        for (size_t cut = 0; cut < encoded.size; cut++) {
            rest = bytes_of(encoded.data, cut);
            assert_int_equal(attribute_decode(&rest, &item_arena, &second), STATUS_INVALID);
        }
        buf_release(&encoded);
    }
    struct attribute numbers = item("{\"n\":{\"N\":\"7.0E-6\"},\"s\":{\"NS\":[\"10\",\"2.0\"]}}");
    assert_string_equal(text_of(&numbers),
                        "{\"n\":{\"N\":\"0.000007\"},\"s\":{\"NS\":[\"2\",\"10\"]}}");
}

TEST_IN(NULL, item_end, what_no_item_can_have_is_refused)
{
    static const char *const cases[][2] = {
        {"{\"a\":{}}", "must contain exactly one"},
        {"{\"a\":{\"X\":\"1\"}}", "must contain exactly one"},
        {"{\"a\":{\"S\":\"1\",\"N\":\"1\"}}", "more than one datatypes set"},
        {"{\"a\":{\"SS\":[]}}", "may not be empty"},
        {"{\"a\":{\"NS\":[\"1\",\"1.0\"]}}", "contains duplicates"},
        {"{\"a\":{\"N\":\"x\"}}", "cannot be converted to a numeric value"},
        {"{\"a\":{\"NULL\":false}}", "must have the value of true"},
        {"{\"a\":{\"N\":1}}", "INVALID"},
        {"{\"a\":\"b\"}", "INVALID"},
        {"{\"a\":{\"B\":\"?\"}}", "INVALID"},
        {"{\"a\":{\"S\":\"1\"}", "INVALID"},
        {"[]", "INVALID"},
        {"{} {}", "INVALID"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        if (strstr(refusal(cases[i][0]), cases[i][1]) == NULL) {
            fail_msg("%s: %s", cases[i][0], refusal(cases[i][0]));
        }
    }
    char deep[2000] = "{\"a\":";
    for (int i = 0; i < 100; i++) {
        (void)strncat(deep, "{\"L\":[", sizeof(deep) - strlen(deep) - 1);
    }
    assert_string_equal(refusal(deep), "INVALID");
}

/* ---- keys ---- */

static const struct key_schema schema = {.hash = {(const uint8_t *)"h", 1},
                                         .hash_kind = ATTRIBUTE_S,
                                         .range = {(const uint8_t *)"r", 1},
                                         .range_kind = ATTRIBUTE_N};

static struct buf key_of(const char *json)
{
    struct attribute of = item(json);
    struct buf key = {0};
    struct bytes why;
    assert_int_equal(key_encode(&schema, &of, &item_arena, &key, &why), STATUS_OK);
    return key;
}

/* Which of the ranges -5, 0, 2, 10 a query finds, one bit each. */
static unsigned found(uint32_t step, const char *low, const char *high)
{
    static const char *const ranges[] = {"-5", "0", "2", "10"};
    struct buf from = {0}, to = {0};
    struct bytes why = {0};
    struct attribute values = item("{\"h\":{\"S\":\"a\\u0000b\"}}");
    struct key_query query = {.hash_name = schema.hash, .hash = values.items[0], .step = step};
    if (low != NULL) {
        query.range_name = schema.range;
        query.low = (struct attribute){.kind = ATTRIBUTE_N, .bytes = bytes_of_string(low)};
        query.high = (struct attribute){.kind = ATTRIBUTE_N, .bytes = bytes_of_string(high)};
    }
    assert_int_equal(key_bounds(&schema, &query, &item_arena, &from, &to, &why), STATUS_OK);
    unsigned bits = 0;
    for (unsigned i = 0; i < 4; i++) {
        char json[100];
        (void)snprintf(json, sizeof(json), "{\"h\":{\"S\":\"a\\u0000b\"},\"r\":{\"N\":\"%s\"}}",
                       ranges[i]);
        struct buf key = key_of(json);
        bool is_in = bytes_compare(buf_bytes(&key), buf_bytes(&from)) >= 0 &&
                     bytes_compare(buf_bytes(&key), buf_bytes(&to)) < 0;
        bits |= is_in ? 1U << i : 0;
        buf_release(&key);
    }
    buf_release(&from);
    buf_release(&to);
    return bits;
}

TEST_IN(NULL, item_end, a_query_finds_the_ranges_that_fit)
{
    assert_int_equal(found(0, NULL, NULL), 15);
    assert_int_equal(found(STEP_EQUAL, "2", ""), 4);
    assert_int_equal(found(STEP_LESS, "2", ""), 3);
    assert_int_equal(found(STEP_AT_MOST, "2", ""), 7);
    assert_int_equal(found(STEP_GREATER, "2", ""), 8);
    assert_int_equal(found(STEP_AT_LEAST, "2", ""), 12);
    assert_int_equal(found(STEP_BETWEEN, "0", "2"), 6);
}

TEST_IN(NULL, item_end, a_key_lacks_nothing)
{
    static const char *const cases[][2] = {
        {"{\"r\":{\"N\":\"1\"}}", "Missing the key h"},
        {"{\"h\":{\"N\":\"1\"},\"r\":{\"N\":\"1\"}}", "expected: S actual: N"},
        {"{\"h\":{\"S\":\"\"},\"r\":{\"N\":\"1\"}}", "cannot contain an empty string"},
        {"{\"h\":{\"S\":\"a\"}}", "Missing the key r"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct attribute of = item(cases[i][0]);
        struct buf key = {0};
        struct bytes why = {0};
        assert_int_equal(key_encode(&schema, &of, &item_arena, &key, &why), STATUS_VALIDATION);
        assert_non_null(memmem(why.data, why.size, cases[i][1], strlen(cases[i][1])));
        buf_release(&key);
    }
}

TEST(segments_cover_all_slots)
{
    static const uint32_t totals[] = {1, 3, 10, 1000000};
    for (size_t i = 0; i < sizeof(totals) / sizeof(*totals); i++) {
        assert_int_equal(key_segment_slot(0, totals[i]), 0);
        assert_int_equal(key_segment_slot(totals[i], totals[i]), UINT64_C(1) << 32);
        assert_true(key_segment_slot(1, totals[i]) > 0);
    }
}
