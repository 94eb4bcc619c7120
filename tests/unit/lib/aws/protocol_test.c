#include "lib/aws/protocol.h"

#include "lib/aws/cbor.h"
#include "lib/aws/json.h"
#include "tests/support/test.h"

static const char *body_of(enum aws_protocol protocol, const char *prefix, const char *text)
{
    static char out[512];
    struct buf body = {0};
    const struct aws_fault fault = {.code = "Wrong", .text = bytes_of_string(text), .http = 400};
    assert_int_equal(aws_fault_encode(protocol, prefix, &fault, "id-1", &body), STATUS_OK);
    assert_true(body.size < sizeof(out));
    memcpy(out, body.data, body.size);
    out[body.size] = '\0';
    buf_release(&body);
    return out;
}

TEST(a_protocol_is_known_by_its_headers)
{
    static const struct {
        const char *smithy, *type;
        int protocol; /* -1: none */
    } cases[] = {
        {"", "application/x-amz-json-1.0", AWS_JSON_1_0},
        {"", "Application/X-Amz-Json-1.1; charset=UTF-8", AWS_JSON_1_1},
        {"", "application/x-www-form-urlencoded;charset=utf-8", AWS_QUERY},
        {"rpc-v2-cbor", "application/cbor", AWS_CBOR},
        {"rpc-v2-json", "application/cbor", -1},
        {"", "application/cbor", -1},
        {"", "application/x-amz-json-1.10", -1},
        {"", "", -1},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        enum aws_protocol found = AWS_JSON_1_0;
        bool is_known = aws_protocol_of(bytes_of_string(cases[i].smithy),
                                        bytes_of_string(cases[i].type), &found);
        assert_int_equal(is_known ? (int)found : -1, cases[i].protocol);
    }
}

TEST(faults_are_told_in_the_form_of_the_request)
{
    assert_string_equal(body_of(AWS_JSON_1_0, "a#", "say \"no\""),
                        "{\"__type\":\"a#Wrong\",\"message\":\"say \\\"no\\\"\"}");
    assert_non_null(strstr(body_of(AWS_QUERY, NULL, "a < b & \x01\xff"),
                           "<Type>Sender</Type>\n    <Code>Wrong</Code>\n"
                           "    <Message>a &lt; b &amp; ?"
                           "?</Message>"));
    assert_string_equal(body_of(AWS_CBOR, NULL, "no"), "\xa2\x66__type\x65Wrong\x67message\x62no");
}

TEST(forms_are_taken_apart)
{
    struct arena arena = {0};
    struct form form;
    assert_int_equal(
        form_parse(bytes_of_string("Action=Do&a.b.1=x%26y+z&empty=&alone"), &arena, &form),
        STATUS_OK);
    assert_int_equal(form.count, 4);
    assert_true(bytes_equal(form_get(&form, "a.b.1"), bytes_of_string("x&y z")));
    assert_int_equal(form_get(&form, "empty").size, 0);
    assert_null(form_get(&form, "other").data);
    assert_int_equal(form_parse(bytes_of_string("a=%2"), &arena, &form), STATUS_INVALID);
    assert_int_equal(form_parse(bytes_of_string("a=%zz"), &arena, &form), STATUS_INVALID);
    assert_int_equal(form_parse(bytes_of_string(""), &arena, &form), STATUS_OK);
    assert_int_equal(form.count, 0);
    arena_release(&arena);
}

/* {Name, Sizes: [real]} */
static const struct shape name = {.name = "Name", .type = SHAPE_STRING};
static const struct shape size = {.name = "Size", .type = SHAPE_DOUBLE};
static const struct shape sizes = {.name = "Sizes", .type = SHAPE_LIST, .element = &size};
static const struct shape_member one_members[] = {{"Name", &name, true}, {"Sizes", &sizes, false}};
static const struct shape one = {.name = "One",
                                 .type = SHAPE_STRUCTURE,
                                 .members = one_members,
                                 .member_count = 2};
static const struct shape many = {.name = "Many", .type = SHAPE_LIST, .element = &one};
static const struct shape_member all_members[] = {{"Many", &many, true}};
static const struct shape all = {.name = "All",
                                 .type = SHAPE_STRUCTURE,
                                 .members = all_members,
                                 .member_count = 1};

static struct bytes bad_field;

TEST(a_form_says_the_same_as_json_and_cbor)
{
    struct arena arena = {0};
    struct form form;
    struct api_error error;
    const struct value *of_form, *of_json, *of_cbor;
    struct buf cbor = {0}, json = {0};
    const char *text = "{\"Many\":[{\"Name\":\"a b\",\"Sizes\":[1.5,-2.0]},{\"Name\":\"c\"}]}";
    assert_int_equal(form_parse(bytes_of_string("Action=Put&Many.member.1.Name=a+b&"
                                                "Many.member.1.Sizes.member.1=1.5&"
                                                "Many.member.1.Sizes.member.2=-2&"
                                                "Many.member.2.Name=c"),
                                &arena, &form),
                     STATUS_OK);
    assert_int_equal(form_decode(&all, &form, &arena, &of_form, &bad_field), STATUS_OK);
    assert_int_equal(json_decode(&all, bytes_of_string(text), &arena, &of_json, &error), STATUS_OK);
    assert_true(value_equal(of_form, of_json));
    assert_int_equal(cbor_encode(of_json, &cbor), STATUS_OK);
    assert_int_equal(cbor_decode(&all, buf_bytes(&cbor), &arena, &of_cbor, &error), STATUS_OK);
    assert_true(value_equal(of_form, of_cbor));
    assert_int_equal(json_encode(of_cbor, &json), STATUS_OK);
    assert_true(bytes_equal(buf_bytes(&json), bytes_of_string(text)));
    static const char *const wrong[] = {"Many.member.2.Name=a", "Many.member.1.Sizes.member.1=x",
                                        "Many.member.1.Name.more=a"};
    for (size_t i = 0; i < sizeof(wrong) / sizeof(*wrong); i++) {
        assert_int_equal(form_parse(bytes_of_string(wrong[i]), &arena, &form), STATUS_OK);
        assert_int_equal(form_decode(&all, &form, &arena, &of_form, &bad_field), STATUS_INVALID);
    }
    buf_release(&cbor);
    buf_release(&json);
    arena_release(&arena);
}

TEST(members_of_a_list_are_placed_by_their_numbers)
{
    static const int text_order[] = {1, 10, 11, 2, 3, 4, 5, 6, 7, 8, 9};
    struct arena arena = {0};
    struct bytes body = bytes_of_string("Many.member.2.Name=b");
    for (size_t i = 0; i < sizeof(text_order) / sizeof(*text_order); i++) {
        body = arena_format(&arena, "%.*s&Many.member.1.Sizes.member.%d=%d", PRINT_BYTES(body),
                            text_order[i], text_order[i]);
    }
    struct form form;
    const struct value *decoded;
    assert_int_equal(form_parse(body, &arena, &form), STATUS_OK);
    assert_int_equal(form_decode(&all, &form, &arena, &decoded, &bad_field), STATUS_OK);
    const struct value *first = value_first(value_get(decoded, "Many"));
    int count = 0;
    VALUE_FOR_EACH(element, value_get(first, "Sizes"))
    {
        assert_int_equal((int)element->real, ++count);
    }
    assert_int_equal(count, 11);
    assert_true(value_is(first->next, "Name", "b"));
    assert_int_equal(form_parse(bytes_of_string("Many.member.0.Name=a"), &arena, &form), STATUS_OK);
    assert_int_equal(form_decode(&all, &form, &arena, &decoded, &bad_field), STATUS_INVALID);
    arena_release(&arena);
}
