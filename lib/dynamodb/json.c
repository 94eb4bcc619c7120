#include "lib/dynamodb/json.h"

#include "base/text.h"

#define INVALID_VALUES "One or more parameter values were invalid: "

struct reading {
    struct json_reader json;
    struct bytes *why;
};

static enum status refuse(struct reading *in, const char *why)
{
    *in->why = bytes_of_string(why);
    return STATUS_VALIDATION;
}

/* ---- growing lists ---- */

struct growing {
    struct attribute *items;
    uint32_t count, capacity;
};

static struct attribute *grow(struct arena *arena, struct growing *list)
{
    if (list->count == list->capacity) {
        uint32_t capacity = list->capacity == 0 ? 4 : list->capacity * 2;
        struct attribute *items = arena_take(arena, capacity * sizeof(*items));
        if (items == NULL) {
            return NULL;
        }
        if (list->count > 0) {
            memcpy(items, list->items, list->count * sizeof(*items));
        }
        list->items = items;
        list->capacity = capacity;
    }
    return &list->items[list->count++];
}

/* ---- values ---- */

static enum status read_value(struct reading *in, struct attribute *out);

static enum status read_base64(struct reading *in, struct bytes *out)
{
    struct bytes text = {0};
    enum status status = json_read_string(&in->json, &text);
    uint8_t *bytes = arena_take_bytes(in->json.arena, base64_decoded_max(text.size) + 1);
    size_t size = 0;
    if (status != STATUS_OK || bytes == NULL) {
        return status != STATUS_OK ? status : STATUS_NO_MEMORY;
    }
    if (base64_decode(text, bytes, &size) != BASE64_OK) {
        return STATUS_INVALID;
    }
    *out = bytes_of(bytes, size);
    return STATUS_OK;
}

static enum status read_number(struct reading *in, struct bytes *out)
{
    struct bytes text = {0};
    struct number number;
    char plain[NUMBER_TEXT_MAX];
    enum status status = json_read_string(&in->json, &text);
    if (status != STATUS_OK) {
        return status;
    }
    const char *why = number_parse(text, &number);
    if (why != NULL) {
        return refuse(in, why);
    }
    size_t size = number_text(&number, plain);
    bool same = size == text.size && memcmp(plain, text.data, size) == 0;
    *out = same ? text : arena_copy(in->json.arena, bytes_of(plain, size));
    return out->data == NULL ? STATUS_NO_MEMORY : STATUS_OK;
}

static enum status read_scalar(struct reading *in, enum attribute_kind kind, struct bytes *out)
{
    if (json_peek(&in->json) != '"') {
        return STATUS_INVALID;
    }
    return kind == ATTRIBUTE_N   ? read_number(in, out)
           : kind == ATTRIBUTE_B ? read_base64(in, out)
                                 : json_read_string(&in->json, out);
}

static enum status read_truth(struct reading *in, struct attribute *out)
{
    (void)json_peek(&in->json);
    out->truth = json_take_word(&in->json, "true");
    if (!out->truth && !json_take_word(&in->json, "false")) {
        return STATUS_INVALID;
    }
    if (out->kind == ATTRIBUTE_NULL && !out->truth) {
        return refuse(in, INVALID_VALUES "Null attribute value types must have the value of true");
    }
    return STATUS_OK;
}

static enum status read_item(struct reading *in, enum attribute_kind of, struct attribute *item)
{
    if (of == ATTRIBUTE_M) {
        enum status status =
            json_peek(&in->json) == '"' ? json_read_name(&in->json, &item->name) : STATUS_INVALID;
        return status == STATUS_OK ? read_value(in, item) : status;
    }
    if (of == ATTRIBUTE_L) {
        return read_value(in, item);
    }
    item->kind = attribute_member_kind(of);
    return read_scalar(in, item->kind, &item->bytes);
}

static enum status check_members(struct reading *in, struct attribute *out)
{
    const struct attribute *twice = out->kind == ATTRIBUTE_L ? NULL : attribute_sort(out);
    if (attribute_is_set(out->kind) && out->count == 0) {
        return refuse(
            in, out->kind == ATTRIBUTE_SS   ? INVALID_VALUES "An string set  may not be empty"
                : out->kind == ATTRIBUTE_NS ? INVALID_VALUES "An number set  may not be empty"
                                            : INVALID_VALUES "Binary sets should not be empty");
    }
    if (twice != NULL) {
        return refuse(in, out->kind == ATTRIBUTE_M ? INVALID_VALUES "A map has the same name twice"
                                                   : INVALID_VALUES
                              "Input collection contains duplicates.");
    }
    return STATUS_OK;
}

static enum status read_items(struct reading *in, struct attribute *out)
{
    struct growing list = {0};
    bool is_map = out->kind == ATTRIBUTE_M;
    uint8_t end = is_map ? '}' : ']';
    enum status status = STATUS_OK;
    if (!json_take(&in->json, is_map ? '{' : '[') || in->json.depth == in->json.depth_max) {
        return STATUS_INVALID;
    }
    in->json.depth++;
    if (!json_take(&in->json, end)) {
        do {
            struct attribute *item = grow(in->json.arena, &list);
            status = item == NULL ? STATUS_NO_MEMORY : read_item(in, out->kind, item);
        } while (status == STATUS_OK && json_take(&in->json, ','));
        if (status == STATUS_OK && !json_take(&in->json, end)) {
            status = STATUS_INVALID;
        }
    }
    in->json.depth--;
    out->items = list.items;
    out->count = list.count;
    return status == STATUS_OK ? check_members(in, out) : status;
}

static enum status read_content(struct reading *in, struct attribute *out)
{
    if (out->kind <= ATTRIBUTE_B) {
        return read_scalar(in, out->kind, &out->bytes);
    }
    return out->kind == ATTRIBUTE_BOOL || out->kind == ATTRIBUTE_NULL ? read_truth(in, out)
                                                                      : read_items(in, out);
}

/* {"S": "x"}; the name of a map's member is kept. */
static enum status read_value(struct reading *in, struct attribute *out)
{
    struct bytes kind = {0};
    if (!json_take(&in->json, '{')) {
        return STATUS_INVALID;
    }
    if (json_take(&in->json, '}')) {
        return refuse(in, "Supplied AttributeValue is empty, must contain exactly one of the "
                          "supported datatypes");
    }
    enum status status =
        json_peek(&in->json) == '"' ? json_read_name(&in->json, &kind) : STATUS_INVALID;
    if (status != STATUS_OK) {
        return status;
    }
    out->kind = attribute_kind_of(kind);
    if (out->kind == ATTRIBUTE_KINDS) {
        out->kind = ATTRIBUTE_NULL;
        return refuse(in, "Supplied AttributeValue is empty, must contain exactly one of the "
                          "supported datatypes");
    }
    status = read_content(in, out);
    if (status == STATUS_OK && json_take(&in->json, ',')) {
        return refuse(in, "Supplied AttributeValue has more than one datatypes set, must contain "
                          "exactly one of the supported datatypes");
    }
    return status != STATUS_OK ? status : json_take(&in->json, '}') ? STATUS_OK : STATUS_INVALID;
}

static struct reading reading_of(struct bytes json, struct arena *arena, struct bytes *why)
{
    return (struct reading){.json = {.at = json.data,
                                     .end = json.data + json.size,
                                     .arena = arena,
                                     .depth_max = JSON_DEPTH_MAX / 2},
                            .why = why};
}

static enum status end(struct reading *in, enum status status)
{
    if (in->json.arena->failed) {
        return STATUS_NO_MEMORY;
    }
    return status == STATUS_OK && json_peek(&in->json) != 0 ? STATUS_INVALID : status;
}

enum status item_from_json(struct bytes json, struct arena *arena, struct attribute *out,
                           struct bytes *why)
{
    struct reading in = reading_of(json, arena, why);
    *out = (struct attribute){.kind = ATTRIBUTE_M};
    return end(&in, read_items(&in, out));
}

enum status attribute_from_json(struct bytes json, struct arena *arena, struct attribute *out,
                                struct bytes *why)
{
    struct reading in = reading_of(json, arena, why);
    *out = (struct attribute){0};
    return end(&in, read_value(&in, out));
}

/* ---- writing ---- */

static void write_members(struct json *json, const struct attribute *a)
{
    for (uint32_t i = 0; i < a->count; i++) {
        if (a->kind == ATTRIBUTE_L) {
            attribute_to_json(json, &a->items[i]);
        } else if (a->kind == ATTRIBUTE_BS) {
            json_base64(json, NULL, a->items[i].bytes);
        } else {
            json_text(json, NULL, a->items[i].bytes);
        }
    }
}

void attribute_to_json(struct json *json, const struct attribute *a)
{
    const char *kind = attribute_kind_name(a->kind);
    json_object_begin(json, NULL);
    if (a->kind == ATTRIBUTE_M) {
        item_to_json(json, kind, a);
    } else if (a->kind == ATTRIBUTE_B) {
        json_base64(json, kind, a->bytes);
    } else if (a->kind <= ATTRIBUTE_N) {
        json_text(json, kind, a->bytes);
    } else if (a->kind == ATTRIBUTE_BOOL || a->kind == ATTRIBUTE_NULL) {
        json_bool(json, kind, a->truth || a->kind == ATTRIBUTE_NULL);
    } else {
        json_array_begin(json, kind);
        write_members(json, a);
        json_array_end(json);
    }
    json_object_end(json);
}

void item_to_json(struct json *json, const char *key, const struct attribute *item)
{
    json_object_begin(json, key);
    for (uint32_t i = 0; i < item->count; i++) {
        json_key(json, item->items[i].name);
        attribute_to_json(json, &item->items[i]);
    }
    json_object_end(json);
}
