#include <stdio.h>

#include "tests/support/test.h"
#include "tests/unit/lib/dynamodb/item.h"

static const char start[] =
    "{\"n\":{\"N\":\"1\"},\"s\":{\"S\":\"x\"},\"tags\":{\"SS\":[\"a\",\"b\"]},"
    "\"l\":{\"L\":[{\"N\":\"1\"},{\"N\":\"2\"},{\"N\":\"3\"}]},"
    "\"m\":{\"M\":{\"k\":{\"S\":\"v\"}}}}";
static const char values[] =
    "{\":one\":{\"N\":\"1\"},\":s\":{\"S\":\"y\"},\":tags\":{\"SS\":[\"c\",\"b\"]},"
    "\":all\":{\"SS\":[\"a\",\"b\"]},\":l\":{\"L\":[{\"S\":\"z\"}]},\":ns\":{\"NS\":[\"1\"]}}";

static char answer[4096];

/* The item afterwards, or the sentence that refuses it. */
static const char *after(const char *update, const char *of)
{
    struct placeholders all = placeholders("{\"#n\":\"n\"}", values);
    struct buf changes = {0};
    struct bytes why = {0};
    struct attribute old = item(of), now;
    const struct expression expression = {.kind = "UpdateExpression",
                                          .text = bytes_of_string(update),
                                          .placeholders = &all,
                                          .arena = &item_arena,
                                          .why = &why};
    enum status status = expression_changes(&expression, &changes);
    if (status == STATUS_OK) {
        status = change_apply(buf_bytes(&changes), &old, &item_arena, &now, &why);
    }
    assert_true(status == STATUS_OK || status == STATUS_VALIDATION);
    assert_string_equal(text_of(&old), text_of(&(struct attribute[]){item(of)}[0]));
    (void)snprintf(answer, sizeof(answer), "%.*s", status == STATUS_OK ? 4095 : (int)why.size,
                   status == STATUS_OK ? text_of(&now) : (const char *)why.data);
    buf_release(&changes); /* names are borrowed from them */
    return answer;
}

TEST_IN(NULL, item_end, changes_do_what_they_do_at_aws)
{
    static const char *const cases[][3] = {
        {"SET #n = #n + :one", "{\"n\":{\"N\":\"1\"}}", "{\"n\":{\"N\":\"2\"}}"},
        {"SET a = :one - :one, b = :s", "{}", "{\"a\":{\"N\":\"0\"},\"b\":{\"S\":\"y\"}}"},
        {"SET a = b, b = a", "{\"a\":{\"N\":\"1\"},\"b\":{\"N\":\"2\"}}",
         "{\"a\":{\"N\":\"2\"},\"b\":{\"N\":\"1\"}}"},
        {"SET n = if_not_exists(n, :s)", "{\"n\":{\"N\":\"1\"}}", "{\"n\":{\"N\":\"1\"}}"},
        {"SET n = if_not_exists(x, :s)", "{\"n\":{\"N\":\"1\"}}", "{\"n\":{\"S\":\"y\"}}"},
        {"SET l = list_append(l, :l)", "{\"l\":{\"L\":[{\"N\":\"1\"}]}}",
         "{\"l\":{\"L\":[{\"N\":\"1\"},{\"S\":\"z\"}]}}"},
        {"SET l[0] = :s, l[9] = :one", "{\"l\":{\"L\":[{\"N\":\"1\"}]}}",
         "{\"l\":{\"L\":[{\"S\":\"y\"},{\"N\":\"1\"}]}}"},
        {"SET m.k = :one, m.j = :s", "{\"m\":{\"M\":{\"k\":{\"S\":\"v\"}}}}",
         "{\"m\":{\"M\":{\"j\":{\"S\":\"y\"},\"k\":{\"N\":\"1\"}}}}"},
        {"REMOVE l[0], l[1], x, m.k",
         "{\"l\":{\"L\":[{\"N\":\"1\"},{\"N\":\"2\"},{\"N\":\"3\"}]},\"m\":{\"M\":{\"k\":{\"S\":\"v\"}}}}",
         "{\"l\":{\"L\":[{\"N\":\"3\"}]},\"m\":{\"M\":{}}}"},
        {"ADD n :one, t :tags", "{\"t\":{\"SS\":[\"a\",\"b\"]}}",
         "{\"n\":{\"N\":\"1\"},\"t\":{\"SS\":[\"a\",\"b\",\"c\"]}}"},
        {"DELETE t :tags", "{\"t\":{\"SS\":[\"a\",\"b\"]}}", "{\"t\":{\"SS\":[\"a\"]}}"},
        {"DELETE t :all, u :all", "{\"t\":{\"SS\":[\"a\",\"b\"]}}", "{}"},
        {"set a = :s remove b add c :one", "{\"b\":{\"N\":\"1\"}}",
         "{\"a\":{\"S\":\"y\"},\"c\":{\"N\":\"1\"}}"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        assert_string_equal(after(cases[i][0], cases[i][1]), cases[i][2]);
    }
}

TEST_IN(NULL, item_end, what_values_do_not_allow_changes_nothing)
{
    static const char *const cases[][2] = {
        {"SET s = s + :one", "incorrect data type"},
        {"SET s = x", "does not exist in the item"},
        {"SET x.y = :s", "document path provided in the update expression is invalid"},
        {"SET s.y = :s", "document path provided in the update expression is invalid"},
        {"ADD s :one", "incorrect data type"},
        {"ADD tags :ns", "incorrect data type"},
        {"ADD n :s", "Incorrect operand type for operator or function; operator: ADD"},
        {"DELETE n :one", "operator: DELETE"},
        {"SET s = :s, s = :one", "Two document paths overlap"},
        {"SET m = :s REMOVE m.k", "Two document paths overlap"},
        {"SET s = :s SET n = :one", "can only be used once"},
        {"SET s = :s, ", "token: \"<EOF>\""},
        {"UPDATE s", "Syntax error; token: \"UPDATE\""},
        {"REMOVE", "Syntax error"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        if (strstr(after(cases[i][0], start), cases[i][1]) == NULL) {
            fail_msg("%s: %s", cases[i][0], answer);
        }
    }
}

TEST_IN(NULL, item_end, only_what_was_named_is_told)
{
    struct placeholders all = placeholders("", values);
    struct buf changes = {0}, paths = {0};
    struct bytes why;
    struct attribute old = item(start), out;
    struct expression expression = {.kind = "UpdateExpression",
                                    .text = bytes_of_string("SET n = :one, m.k = :s REMOVE x"),
                                    .placeholders = &all,
                                    .arena = &item_arena,
                                    .why = &why};
    assert_int_equal(expression_changes(&expression, &changes), STATUS_OK);
    change_project(buf_bytes(&changes), &old, &item_arena, &out);
    assert_string_equal(text_of(&out), "{\"m\":{\"M\":{\"k\":{\"S\":\"v\"}}},\"n\":{\"N\":\"1\"}}");
    assert_true(change_touches(buf_bytes(&changes), bytes_of_string("m")));
    assert_false(change_touches(buf_bytes(&changes), bytes_of_string("k")));
    expression.text = bytes_of_string("s, l[1], m.absent");
    assert_int_equal(expression_paths(&expression, &paths), STATUS_OK);
    paths_project(buf_bytes(&paths), &old, &item_arena, &out);
    assert_string_equal(text_of(&out), "{\"l\":{\"L\":[{\"N\":\"2\"}]},\"s\":{\"S\":\"x\"}}");
    buf_release(&changes);
    buf_release(&paths);
}
