#include "apps/console/request/command_line.h"
#include "base/cleanup.h"
#include "tests/support/test.h"

static const char *join(struct arena *arena, const char *text, const struct words *words)
{
    for (size_t i = 0; i < words->count; i++) {
        text = (const char *)arena_format(arena, "%s[%s]", text, words->list[i]).data;
    }
    return (const char *)arena_format(arena, "%s | ", text).data;
}

/* `wanted` is the error, or "ENVIRONMENT | OPTIONS | OPERANDS | SHOWN". */
static void check(const char *method, const char *path, const char *input, const char *wanted)
{
    AUTO(arena_release) struct arena arena = {0};
    const struct api_route *route = api_route_find(bytes_of_string(method), bytes_of_string(path));
    struct params params;
    struct command_line line;
    struct error error = {.text = "no route"};
    if (route == NULL ||
        params_parse(route, bytes_of_string(path), bytes_of_string(input), &arena, &params,
                     &error) != STATUS_OK ||
        command_line_build(route->command, &params, &arena, &line, &error) != STATUS_OK) {
        assert_string_equal(error.text, wanted);
        return;
    }
    const char *words = join(
        &arena, join(&arena, join(&arena, "", &line.environment), &line.options), &line.operands);
    assert_string_equal((const char *)arena_format(&arena, "%s%s", words, line.shown).data, wanted);
}

TEST(no_route_hides_a_later_one)
{
    for (const struct api_route *route = api_routes; route < api_routes + api_route_count;
         route++) {
        assert_ptr_equal(
            api_route_find(bytes_of_string(route->method), bytes_of_string(route->path)), route);
    }
    check("POST", "/streams//split", "", "no route");
    check("GET", "/streams/a/split", "", "no route");
}

TEST(a_wrong_parameter_is_named)
{
    check("POST", "/streams", "{\"name\": null}", "name is required");
    check("POST", "/streams", "[]", "the body must be a JSON object");
    check("POST", "/streams", "{\"name\": 1}", "name must be of type string");
    check("POST", "/streams", "{\"name\": \"a\\u0000\"}", "name contains a zero byte");
    check("POST", "/streams", "{\"shards\": 1.5}", "shards must be a non-negative whole number");
    check("POST", "/streams", "{\"shards\": 18446744073709551617}",
          "shards must be a non-negative whole number");
    check("POST", "/targets", "{\"ca_file\": \"/a\"}", "ca_file must be of type '-'");
    check("PUT", "/streams/a/kafka", "{\"state\": \"up\"}", "state must be of type 'on'|'off'");
    check("PUT", "/deliveries/a", "{\"no_create\": 1}", "no-create must be of type boolean");
    check("GET", "/denials", "name=a&name=b", "name is given twice");
    check("DELETE", "/streams/a%4", "", "the path has a malformed escape");
}

TEST(text_never_becomes_an_option_or_a_placeholder)
{
    check(
        "POST", "/streams",
        "{\"name\": \"{retention} it's\", \"retention\": \"--force\", \"allow_fewer_zones\": false}",
        " | [weirctl][stream][create][--json][--retention=--force] | [{retention} it's] | "
        "weirctl stream create '{retention} it'\\''s' --retention --force");
    check("DELETE", "/identities/role%2Fa+b", "{\"force\": true}",
          " | [weirctl][iam][delete][--force] | [role/a+b] | weirctl iam delete role/a+b --force");
}

TEST(a_secret_is_only_in_the_environment)
{
    check("PUT", "/targets/t", "{\"password\": \"p\"}",
          "[WEIR_ENDPOINT_KEY=p] | [weirctl][delivery][target][update][--json] | [t] | "
          "WEIR_ENDPOINT_KEY=... weirctl delivery target update t");
    check("PUT", "/targets/t", "{\"postgres\": \"postgres://u:p@db/\"}",
          "give the password in its own field, not in the URL");
}
