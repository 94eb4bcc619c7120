/* A service other than Kinesis describes its API in a file of its own. */
#include <stdio.h>

#include "base/json_reader.h"
#include "lib/aws/tree.h"
#include "lib/aws/validate.h"
#include "tests/support/shapes.h"

static bool begins_with_x(struct bytes text)
{
    return text.size > 0 && text.data[0] == 'x';
}

#define API_SHAPE(name) example_shape_##name
#include "lib/aws/api_declare.def"

#include "tests/unit/lib/aws/service.def"

#define API_SHAPE(name) example_shape_##name
#define API_PACKAGE     "org.example"
#include "lib/aws/api_define.def"

#include "tests/unit/lib/aws/service.def"

/* NULL: a SerializationException. */
static const struct value *decode(struct arena *arena, const char *body)
{
    struct api_error error;
    const struct value *value = NULL;
    if (api_parse(&example_shape_Input, API_JSON, bytes_of_string(body), arena, &value, &error) !=
        STATUS_OK) {
        assert_int_equal(error.exception, EXCEPTION_SERIALIZATION);
    }
    return value;
}

/* Whether a body is accepted that is `depth` containers deep in this member. */
static bool takes_depth(const char *member, size_t depth)
{
    struct arena arena = {0};
    char body[4 * JSON_DEPTH_MAX] = "";
    size_t at = (size_t)snprintf(body, sizeof(body), "{\"%s\":", member);
    memset(body + at, '[', depth - 1);
    memset(body + at + depth - 1, ']', depth - 1);
    body[at + 2 * (depth - 1)] = '}';
    bool taken = decode(&arena, body) != NULL;
    arena_release(&arena);
    return taken;
}

TEST(a_service_has_its_own_patterns)
{
    assert_validated(&example_shape_Input, "{\"Name\": \"xy\", \"Names\": [\"x\"]}", NULL);
    assert_validated(&example_shape_Input, "{\"Name\": \"y\"}",
                     ONE_FAULT "'y' at 'name" MUST "satisfy regular expression pattern: x.*");
    assert_validated(&example_shape_Input, "{\"Names\": [\"y\"]}",
                     ONE_FAULT
                     "'[y]' at 'names" MUST
                     "satisfy constraint: [Member must have length less than or equal to 4, "
                     "Member must satisfy regular expression pattern: x.*]");
}

TEST(structures_in_maps_are_validated)
{
    assert_validated(&example_shape_Input, "{\"PartMap\": {\"x\": {\"Name\": \"x\"}}}", NULL);
    assert_validated(&example_shape_Input, "{\"PartMap\": {\"x1\": {}}}",
                     ONE_FAULT "null at 'partMap.x1.member.name" MUST "not be null");
    assert_validated(&example_shape_Input, "{\"PartMap\": {\"x\": null}}",
                     ONE_FAULT "null at 'partMap.x.member" MUST "not be null");
}

TEST(messages_name_the_package_and_hide_documents)
{
    assert_validated(&example_shape_Input, "{\"Parts\": [{}, {}]}",
                     ONE_FAULT "'[org.example.Part, org.example.Part]' at 'parts" MUST
                               "have length less than or equal to 1");
    assert_validated(&example_shape_Input, "{\"Trees\": [\"secret\", [1]]}",
                     ONE_FAULT "'[Tree, Tree]' at 'trees" MUST
                               "have length less than or equal to 1");
}

TEST(documents_are_passed_through)
{
    struct arena arena = {0};
    const struct value *in =
        decode(&arena, "{\"Raw\": {\"a\": [1, null]} , \"Tree\": {\"b\": {\"c\": 2}}}");
    assert_true(bytes_equal(value_bytes(in, "Raw"), bytes_of_string("{\"a\": [1, null]}")));
    assert_int_equal(value_int(value_get(value_get(in, "Tree"), "b"), "c", 0), 2);
    in = decode(&arena, "{\"Raw\": null, \"Tree\": null}");
    assert_non_null(in);
    assert_int_equal(value_count(in), 0);
    assert_null(decode(&arena, "{\"Raw\": {\"a\"}}"));
    assert_null(decode(&arena, "{\"Tree\": [1,}"));
    assert_null(decode(&arena, "{\"Raw\":"));
    arena_release(&arena);
}

TEST(an_empty_body_is_invalid)
{
    struct arena arena = {0};
    struct api_error error;
    const struct value *value = NULL;
    const struct bytes none = {0};
    assert_int_equal(api_parse(&example_shape_Input, API_JSON, none, &arena, &value, &error),
                     STATUS_INVALID);
    assert_int_equal(tree_read(&arena, none, &value), STATUS_INVALID);
    assert_null(decode(&arena, "{\"Tree\":"));
    arena_release(&arena);
}

TEST(documents_have_a_limited_depth)
{
    assert_true(takes_depth("Tree", API_DEPTH_MAX));
    assert_false(takes_depth("Tree", API_DEPTH_MAX + 1));
    assert_true(takes_depth("Raw", JSON_DEPTH_MAX));
    assert_false(takes_depth("Raw", JSON_DEPTH_MAX + 1));
}

TEST(other_rules_get_the_same_message)
{
    struct arena arena = {0};
    struct api_error error;
    assert_int_equal(validate_reject(&error, &arena, "null", "key", "not be null"), STATUS_INVALID);
    assert_int_equal(error.exception, EXCEPTION_VALIDATION);
    assert_string_equal((const char *)arena_copy(&arena, error.text).data,
                        ONE_FAULT "null at 'key" MUST "not be null");
    validate_reject(&error, &arena, NULL, "a.b", "be below %d", 5);
    assert_string_equal((const char *)arena_copy(&arena, error.text).data,
                        ONE_FAULT "at 'a.b" MUST "be below 5");
    arena_release(&arena);
}
