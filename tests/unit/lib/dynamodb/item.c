#include "tests/unit/lib/dynamodb/item.h"

#include <stdio.h>

#include "tests/support/test.h"

struct arena item_arena;

int item_end(void **state)
{
    (void)state;
    arena_release(&item_arena);
    return 0;
}

struct attribute item(const char *json)
{
    struct attribute out;
    struct bytes why = {0};
    assert_int_equal(item_from_json(bytes_of_string(json), &item_arena, &out, &why), STATUS_OK);
    return out;
}

const char *text_of(const struct attribute *from)
{
    static char text[8192];
    struct json json = {.compact = true};
    item_to_json(&json, NULL, from);
    assert_false(json.failed);
    assert_true(json.out.size < sizeof(text));
    (void)snprintf(text, sizeof(text), "%.*s", (int)json.out.size, (const char *)json.out.data);
    json_release(&json);
    return text;
}

struct placeholders placeholders(const char *names, const char *values)
{
    struct placeholders out = {0};
    struct bytes text = bytes_of_string(names);
    struct json_reader json = {
        .at = text.data, .end = text.data + text.size, .arena = &item_arena, .depth_max = 1};
    out.names = arena_take(&item_arena, (text.size + 1) * sizeof(*out.names));
    (void)json_take(&json, '{');
    while (json_peek(&json) == '"') {
        struct placeholder *name = &out.names[out.name_count++];
        assert_int_equal(json_read_name(&json, &name->token), STATUS_OK);
        assert_int_equal(json_peek(&json), '"');
        assert_int_equal(json_read_string(&json, &name->name), STATUS_OK);
        (void)json_take(&json, ',');
    }
    assert_true(text.size == 0 || json_take(&json, '}'));
    struct attribute map = item(values[0] == '\0' ? "{}" : values);
    out.values = arena_take(&item_arena, (map.count + 1) * sizeof(*out.values));
    for (uint32_t i = 0; i < map.count; i++) {
        out.values[i].token = map.items[i].name;
        out.values[i].value = &map.items[i];
    }
    out.value_count = map.count;
    return out;
}
