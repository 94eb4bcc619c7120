/* Items, conditions and changes as clients send them ("t", then a line each: item, values, condition,
 * changes), and as brokers send them to controllers ("p", then bytes). */
#include <string.h>

#include "lib/dynamodb/expression.h"
#include "lib/dynamodb/json.h"
#include "tests/fuzz/fuzz.h"

static struct bytes line(struct bytes *rest)
{
    const uint8_t *end = rest->size == 0 ? NULL : memchr(rest->data, '\n', rest->size);
    size_t size = end == NULL ? rest->size : (size_t)(end - rest->data);
    struct bytes found = bytes_of(rest->data, size);
    *rest = bytes_of(rest->data + size, rest->size - size);
    if (rest->size > 0) {
        *rest = bytes_of(rest->data + 1, rest->size - 1);
    }
    return found;
}

/* What was read is written and read as the same. */
static void check_item(const struct attribute *item, struct arena *arena)
{
    struct buf encoded = {0};
    struct json json = {.compact = true};
    struct attribute again;
    struct bytes why;
    CHECK(attribute_encode(item, &encoded) == STATUS_OK);
    struct bytes rest = buf_bytes(&encoded);
    CHECK(attribute_decode(&rest, arena, &again) == STATUS_OK);
    CHECK(rest.size == 0);
    CHECK(attribute_equal(item, &again));
    item_to_json(&json, NULL, item);
    CHECK(item_from_json(buf_bytes(&json.out), arena, &again, &why) == STATUS_OK);
    json_release(&json);
    buf_release(&encoded);
}

static void run_text(struct bytes rest, struct arena *arena)
{
    struct bytes why = {0};
    struct attribute item, values, after;
    struct placeholder value[64] = {0};
    struct placeholders all = {.values = value};
    struct buf condition = {0}, changes = {0};
    bool holds;
    if (item_from_json(line(&rest), arena, &item, &why) != STATUS_OK ||
        item_from_json(line(&rest), arena, &values, &why) != STATUS_OK) {
        return;
    }
    check_item(&item, arena);
    for (uint32_t i = 0; i < values.count && i < 64; i++) {
        value[i] = (struct placeholder){.token = values.items[i].name, .value = &values.items[i]};
        all.value_count = i + 1;
    }
    struct expression expression = {.kind = "Expression",
                                    .text = line(&rest),
                                    .placeholders = &all,
                                    .arena = arena,
                                    .why = &why};
    if (expression_condition(&expression, &condition) == STATUS_OK) {
        CHECK(program_holds(buf_bytes(&condition), &item, arena, &holds) == STATUS_OK);
    }
    expression.text = line(&rest);
    if (expression_changes(&expression, &changes) == STATUS_OK) {
        enum status status = change_apply(buf_bytes(&changes), &item, arena, &after, &why);
        CHECK(status == STATUS_OK || (status == STATUS_VALIDATION && why.size > 0));
        if (status == STATUS_OK) {
            check_item(&after, arena);
        }
    }
    buf_release(&condition);
    buf_release(&changes);
}

static void run_bytes(struct bytes bytes, struct arena *arena)
{
    struct attribute item = {.kind = ATTRIBUTE_M}, out;
    struct bytes why = {0}, rest = bytes;
    bool holds;
    (void)change_touches(bytes, bytes_of("a", 1));
    status_ignore(attribute_decode(&rest, arena, &item), "any answer will do");
    if (item.kind == ATTRIBUTE_M) {
        status_ignore(program_holds(bytes, &item, arena, &holds), "as above");
        status_ignore(program_value(bytes, &item, arena, &out, &why), "as above");
        status_ignore(change_apply(bytes, &item, arena, &out, &why), "as above");
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena arena = {.limit = 64 << 20};
    if (size > 0 && data[0] == 'p') {
        run_bytes(bytes_of(data + 1, size - 1), &arena);
    } else if (size > 1) {
        run_text(bytes_of(data + 2, size - 2), &arena);
    }
    arena_release(&arena);
    return 0;
}
