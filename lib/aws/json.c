#include "lib/aws/json.h"

#include <math.h>

#include "base/json_reader.h"
#include "base/text.h"
#include "lib/aws/api_decode.h"
#include "lib/aws/tree.h"

/* A body that is read, and where to say what does not fit its shape. */
struct body {
    struct json_reader json;
    struct api_error *error;
};

static enum status blob_error(struct body *in, struct bytes text, enum base64_result result,
                              size_t place)
{
    struct bytes shown = utf8_cut(text, 256);
    if (result == BASE64_LENGTH) {
        return api_error_set(in->error, in->json.arena, EXCEPTION_SERIALIZATION,
                             "'%.*s' can not be converted to a Blob: Base64 encoded length is "
                             "expected a multiple of 4 bytes but found: %zu",
                             PRINT_BYTES(shown), text.size);
    }
    if (result == BASE64_CHARACTER) {
        struct bytes character = bytes_of(text.data + place, text.size - place);
        size_t size = 1;
        while (size < character.size && (character.data[size] & 0xc0) == 0x80) {
            size++;
        }
        return api_error_set(in->error, in->json.arena, EXCEPTION_SERIALIZATION,
                             "'%.*s' can not be converted to a Blob: Invalid Base64 character: "
                             "'%.*s'",
                             PRINT_BYTES(shown), (int)size, (const char *)character.data);
    }
    /* The spelling is AWS's. */
    return api_error_set(in->error, in->json.arena, EXCEPTION_SERIALIZATION,
                         "'%.*s' can not be converted to a Blob: Invalid last non-pad Base64 "
                         "character dectected",
                         PRINT_BYTES(shown));
}

static enum status read_blob(struct body *in, struct bytes *out)
{
    struct bytes text = {0};
    bool escaped;
    enum status status = json_read_raw(&in->json, &text, &escaped);
    if (status == STATUS_OK && escaped) {
        status = json_unescape(&in->json, text, &text);
    }
    if (status != STATUS_OK) {
        return status;
    }
    uint8_t *data = arena_take_bytes(in->json.arena, base64_decoded_max(text.size));
    if (!data) {
        return STATUS_NO_MEMORY;
    }
    size_t size = 0;
    enum base64_result result = base64_decode(text, data, &size);
    if (result != BASE64_OK) {
        /* What is not a string at all comes first. */
        return json_has_controls(text) || !utf8_is_valid(text) ? STATUS_INVALID
                                                               : blob_error(in, text, result, size);
    }
    *out = bytes_of(data, size);
    return STATUS_OK;
}

/* ---- what a shape wants ---- */

static enum status read_value(struct body *in, const struct shape *shape, struct value **out);

static enum status read_list(struct body *in, const struct shape *shape, struct value *list)
{
    in->json.at++;
    if (json_take(&in->json, ']')) {
        return STATUS_OK;
    }
    do {
        struct value *item = NULL;
        enum status status = read_value(in, shape->element, &item);
        if (status == STATUS_OK && !item) {
            item = value_new(in->json.arena, VALUE_NULL);
            status = item ? STATUS_OK : STATUS_NO_MEMORY;
        }
        if (status == STATUS_OK && list->count >= API_LIST_ITEMS_MAX) {
            status = STATUS_INVALID;
        }
        if (status != STATUS_OK) {
            return status;
        }
        value_append(list, bytes_of(NULL, 0), item);
    } while (json_take(&in->json, ','));
    return json_take(&in->json, ']') ? STATUS_OK : STATUS_INVALID;
}

static enum status read_map_item(struct body *in, const struct shape *shape, struct value *map)
{
    struct bytes name = {0};
    struct value *item = NULL;
    enum status status = json_read_name(&in->json, &name);
    if (status == STATUS_OK) {
        status = read_value(in, shape->element, &item);
    }
    if (status == STATUS_OK && !item) {
        item = value_new(in->json.arena, VALUE_NULL);
        status = item ? STATUS_OK : STATUS_NO_MEMORY;
    }
    bool is_large = shape->max > API_MAP_ITEMS_MAX;
    if (status == STATUS_OK && map->count >= (is_large ? shape->max : API_MAP_ITEMS_MAX)) {
        status = STATUS_INVALID;
    }
    if (status == STATUS_OK && is_large) {
        value_append(map, name, item); /* looking for each name would take quadratic time */
    } else if (status == STATUS_OK) {
        (void)value_put(map, name, item);
    }
    return status;
}

static enum status read_member(struct body *in, const struct shape *shape, struct value *into)
{
    struct bytes name = {0};
    enum status status = json_read_name(&in->json, &name);
    if (status != STATUS_OK) {
        return status;
    }
    const struct shape_member *member = shape_member(shape, name);
    if (!member) {
        return json_skip(&in->json);
    }
    struct value *item = NULL;
    status = read_value(in, member->shape, &item);
    if (status == STATUS_OK && !item && value_has(into, member->name)) {
        item = value_new(in->json.arena, VALUE_NULL); /* takes back what stood before */
        status = item ? STATUS_OK : STATUS_NO_MEMORY;
    }
    if (status == STATUS_OK && item) {
        (void)value_put(into, bytes_of_string(member->name), item);
    }
    return status;
}

static enum status read_members(struct body *in, const struct shape *shape, struct value *into)
{
    in->json.at++;
    if (json_take(&in->json, '}')) {
        return STATUS_OK;
    }
    do {
        enum status status = shape->type == SHAPE_MAP ? read_map_item(in, shape, into)
                                                      : read_member(in, shape, into);
        if (status != STATUS_OK) {
            return status;
        }
    } while (json_take(&in->json, ','));
    return json_take(&in->json, '}') ? STATUS_OK : STATUS_INVALID;
}

static enum status type_error(struct body *in, const struct shape *shape, enum token token)
{
    return decode_type_error(shape, token, bytes_of(NULL, 0), in->json.arena, in->error);
}

static enum status read_container(struct body *in, const struct shape *shape, struct value **out)
{
    bool is_list = *in->json.at == '[';
    if (is_list ? shape->type != SHAPE_LIST
                : shape->type != SHAPE_STRUCTURE && shape->type != SHAPE_MAP) {
        return type_error(in, shape, is_list ? TOKEN_LIST : TOKEN_MAP);
    }
    struct value *value = value_new(in->json.arena, is_list                    ? VALUE_LIST
                                                    : shape->type == SHAPE_MAP ? VALUE_MAP
                                                                               : VALUE_STRUCT);
    if (!value) {
        return STATUS_NO_MEMORY;
    }
    in->json.depth++;
    enum status status = is_list ? read_list(in, shape, value) : read_members(in, shape, value);
    in->json.depth--;
    if (status == STATUS_OK) {
        *out = value;
    }
    return status;
}

static enum status read_unchecked(struct body *in, struct bytes *out)
{
    bool escaped = false;
    enum status status = json_read_raw(&in->json, out, &escaped);
    if (status == STATUS_OK && escaped && json_unescape(&in->json, *out, out) != STATUS_OK) {
        *out = bytes_of_string("\xff");
    }
    return in->json.arena->failed ? STATUS_NO_MEMORY : status;
}

static enum status read_quoted(struct body *in, const struct shape *shape, struct value *value)
{
    if (shape->type == SHAPE_BLOB) {
        value->kind = VALUE_BLOB;
        return read_blob(in, &value->bytes);
    }
    struct bytes text = {0};
    enum status status =
        shape->is_raw ? read_unchecked(in, &text) : json_read_string(&in->json, &text);
    if (status != STATUS_OK) {
        return status;
    }
    if (shape->type == SHAPE_BOOLEAN && decode_boolean_text(text, &value->truth)) {
        value->kind = VALUE_BOOL;
        return STATUS_OK;
    }
    if (shape->type != SHAPE_STRING) {
        return decode_type_error(shape, TOKEN_STRING, text, in->json.arena, in->error);
    }
    value->kind = VALUE_STRING;
    value->bytes = text;
    return STATUS_OK;
}

static enum status read_digital(struct body *in, const struct shape *shape, struct value *value)
{
    struct json_decimal number;
    enum status status = json_read_number(&in->json, &number);
    if (status != STATUS_OK) {
        return status;
    }
    if (shape->type == SHAPE_TIMESTAMP) {
        value->kind = VALUE_TIME;
        value->number = json_integer(&number, 3);
        return STATUS_OK;
    }
    if (shape->type == SHAPE_DOUBLE) {
        value->kind = VALUE_REAL;
        value->real =
            (number.negative ? -1.0 : 1.0) * (double)number.digits * pow(10, number.exponent);
        return STATUS_OK;
    }
    if (shape->type != SHAPE_INTEGER && shape->type != SHAPE_LONG) {
        return type_error(in, shape, TOKEN_NUMBER);
    }
    value->kind = VALUE_INT;
    value->number = decode_clamp(shape, json_integer(&number, 0));
    return STATUS_OK;
}

static enum status read_truth(struct body *in, const struct shape *shape, struct value *value)
{
    value->kind = VALUE_BOOL;
    value->truth = *in->json.at == 't';
    if (!json_take_word(&in->json, value->truth ? "true" : "false")) {
        return STATUS_INVALID;
    }
    return shape->type == SHAPE_BOOLEAN ? STATUS_OK : type_error(in, shape, TOKEN_BOOLEAN);
}

static enum status read_alone(struct body *in, const struct shape *shape, struct value **out)
{
    bool is_list = shape->type == SHAPE_LIST;
    const struct shape *wanted = is_list ? shape->element : shape->members[0].shape;
    struct bytes name = is_list ? bytes_of(NULL, 0) : bytes_of_string(shape->members[0].name);
    struct value *item = NULL,
                 *container = value_new(in->json.arena, is_list ? VALUE_LIST : VALUE_STRUCT);
    enum status status = container ? read_value(in, wanted, &item) : STATUS_NO_MEMORY;
    if (status == STATUS_OK && item) {
        value_append(container, name, item);
        *out = container;
    }
    return status;
}

/* 5 and true as "5" and "true". */
static enum status read_literal(struct body *in, struct value *value)
{
    const uint8_t *begin = in->json.at;
    enum status status = json_skip(&in->json);
    value->kind = VALUE_STRING;
    value->bytes = bytes_of(begin, (size_t)(in->json.at - begin));
    return status;
}

/* Its parser has its own limit of depth: DynamoDB's items go deeper than API_DEPTH_MAX. */
static enum status read_raw(struct body *in, struct value **out)
{
    struct json_reader json = in->json;
    json.depth_max = JSON_DEPTH_MAX;
    enum status status = json_skip(&json);
    if (status != STATUS_OK) {
        return status;
    }
    *out = value_new(json.arena, VALUE_BLOB);
    if (!*out) {
        return STATUS_NO_MEMORY;
    }
    (*out)->bytes = bytes_of(in->json.at, (size_t)(json.at - in->json.at));
    in->json.at = json.at;
    return STATUS_OK;
}

/* *out stays NULL for null. As deep as the shape, which is not recursive. */
static enum status read_value(struct body *in, const struct shape *shape, struct value **out)
{
    uint8_t first = json_peek(&in->json);
    if (shape->type == SHAPE_DOCUMENT && first != 'n') {
        return shape->is_raw ? read_raw(in, out) : tree_read_value(&in->json, out);
    }
    if (shape->is_lenient && first != '-' && (first < '0' || first > '9')) {
        return json_skip(&in->json);
    }
    if (shape->may_be_alone && first != (shape->type == SHAPE_LIST ? '[' : '{')) {
        return read_alone(in, shape, out);
    }
    if (first == '{' || first == '[') {
        return read_container(in, shape, out);
    }
    if (first == 'n') {
        return json_take_word(&in->json, "null") ? STATUS_OK : STATUS_INVALID;
    }
    struct value *value = value_new(in->json.arena, VALUE_NULL);
    if (!value) {
        return STATUS_NO_MEMORY;
    }
    enum status status;
    if (first == '"') {
        status = read_quoted(in, shape, value);
    } else if (shape->is_literal) {
        status = read_literal(in, value);
    } else if (first == 't' || first == 'f') {
        status = read_truth(in, shape, value);
    } else if (first == '-' || (first >= '0' && first <= '9')) {
        status = read_digital(in, shape, value);
    } else {
        status = STATUS_INVALID;
    }
    if (status == STATUS_OK) {
        *out = value;
    }
    return status;
}

enum status json_decode(const struct shape *shape, struct bytes body, struct arena *arena,
                        const struct value **out, struct api_error *error)
{
    struct api_error said = {.exception = EXCEPTIONS}; /* nothing, where it is no JSON at all */
    struct body in = {.json = {.at = body.data,
                               .end = body.size ? body.data + body.size : body.data,
                               .arena = arena,
                               .depth_max = API_DEPTH_MAX},
                      .error = &said};
    struct value *value = NULL;
    enum status status = read_value(&in, shape, &value);
    if (status == STATUS_OK && (json_peek(&in.json) != 0 || in.json.at != in.json.end || !value)) {
        status = STATUS_INVALID;
    }
    if (status == STATUS_OK) {
        *out = value;
        return STATUS_OK;
    }
    if (said.exception == EXCEPTIONS) {
        return status == STATUS_NO_MEMORY ? decode_no_memory(error) : decode_malformed(error);
    }
    *error = said;
    return status;
}
