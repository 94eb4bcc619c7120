#include "lib/aws/put_records_json.h"

#include "base/json_reader.h"
#include "base/text.h"
#include "lib/aws/validate.h"

struct put_body {
    struct json_reader json;
    const struct shape *list, *data, *key;
};

struct put_values {
    struct value record, data, key;
};

/* `quoted` is a member's name with its quotes. Stops at its value. */
static inline bool take_member_name(struct json_reader *json, const char *quoted)
{
    size_t size = strlen(quoted);
    if ((size_t)(json->end - json->at) < size || memcmp(json->at, quoted, size) != 0) {
        return false;
    }
    json->at += size;
    return true;
}

static inline void pass_blanks(struct json_reader *json)
{
    if (json->at < json->end && *json->at <= ' ') {
        (void)json_peek(json);
    }
}

/* With the blanks before and behind it. */
static inline bool take_sign(struct json_reader *json, uint8_t sign)
{
    pass_blanks(json);
    if (json->at == json->end || *json->at != sign) {
        return false;
    }
    json->at++;
    pass_blanks(json);
    return true;
}

/* A backslash is no character of Base64, so text with escapes fails. */
static bool take_data(struct put_body *in, struct value *out)
{
    struct json_reader *json = &in->json;
    if (json->at == json->end || *json->at != '"') {
        return false;
    }
    const uint8_t *begin = json->at + 1, *quote = memchr(begin, '"', (size_t)(json->end - begin));
    if (quote == NULL) {
        return false;
    }
    json->at = quote + 1;
    struct bytes text = bytes_of(begin, (size_t)(quote - begin));
    uint8_t *data = arena_take_bytes(json->arena, base64_decoded_max(text.size));
    size_t size = 0;
    if (data == NULL || base64_decode(text, data, &size) != BASE64_OK) {
        return false;
    }
    *out = (struct value){
        .kind = VALUE_BLOB, .name = bytes_of_string("Data"), .bytes = bytes_of(data, size)};
    return (int64_t)size <= in->data->max;
}

/* A key has no more characters than bytes. */
static bool take_key(struct put_body *in, struct value *out)
{
    *out = (struct value){.kind = VALUE_STRING, .name = bytes_of_string("PartitionKey")};
    return json_read_string(&in->json, &out->bytes) == STATUS_OK && out->bytes.size > 0 &&
           (int64_t)out->bytes.size <= in->key->max;
}

static bool take_data_member(struct put_body *in, struct value *out)
{
    return take_member_name(&in->json, "\"Data\"") && take_sign(&in->json, ':') &&
           take_data(in, out);
}

static bool take_key_member(struct put_body *in, struct value *out)
{
    return take_member_name(&in->json, "\"PartitionKey\"") && take_sign(&in->json, ':') &&
           take_key(in, out);
}

static struct value *take_put_record(struct put_body *in)
{
    struct json_reader *json = &in->json;
    struct put_values *v = arena_take(json->arena, sizeof(*v));
    if (v == NULL || !take_sign(json, '{')) {
        return NULL;
    }
    bool is_data_first = json->end - json->at > 1 && json->at[1] == 'D';
    bool is_good = is_data_first ? take_data_member(in, &v->data) && take_sign(json, ',') &&
                                       take_key_member(in, &v->key)
                                 : take_key_member(in, &v->key) && take_sign(json, ',') &&
                                       take_data_member(in, &v->data);
    v->record.kind = VALUE_STRUCT;
    v->record.count = 2;
    v->record.items.first = is_data_first ? &v->data : &v->key;
    v->record.items.last = is_data_first ? &v->key : &v->data;
    v->record.items.first->next = v->record.items.last;
    return is_good && take_sign(json, '}') ? &v->record : NULL;
}

static bool take_put_records(struct put_body *in, struct value *list)
{
    if (!take_sign(&in->json, '[')) {
        return false;
    }
    do {
        struct value *record = list->count < in->list->max ? take_put_record(in) : NULL;
        if (record == NULL) {
            return false;
        }
        value_append(list, bytes_of(NULL, 0), record);
    } while (take_sign(&in->json, ','));
    return take_sign(&in->json, ']');
}

/* The records, or a string such as the stream's name. */
static bool take_input_member(struct put_body *in, const struct shape *shape, struct value *input,
                              struct value **out_records)
{
    struct bytes name;
    const struct shape_member *member =
        json_read_name(&in->json, &name) == STATUS_OK ? shape_member(shape, name) : NULL;
    if (member == NULL || value_has(input, member->name)) {
        return false;
    }
    bool is_list = member->shape == in->list;
    struct value *value = value_new(in->json.arena, is_list ? VALUE_LIST : VALUE_STRING);
    if (value == NULL) {
        return false;
    }
    value_append(input, bytes_of_string(member->name), value);
    pass_blanks(&in->json);
    if (is_list) {
        *out_records = value;
        return take_put_records(in, value);
    }
    return member->shape->type == SHAPE_STRING &&
           json_read_string(&in->json, &value->bytes) == STATUS_OK;
}

/* The records have been checked, so the first stands for all. */
static bool is_input_valid(const struct shape *shape, const struct value *input,
                           struct value *records, struct arena *arena)
{
    struct api_error error;
    struct value *second = records->items.first->next;
    records->items.first->next = NULL;
    enum status status = validate(shape, input, arena, &error);
    records->items.first->next = second;
    return status == STATUS_OK;
}

static const struct shape *member_shape(const struct shape *structure, const char *name)
{
    return shape_member(structure, bytes_of_string(name))->shape;
}

const struct value *put_records_json_decode(struct bytes body, struct arena *arena)
{
    const struct shape *shape = api_operations[API_PutRecords].input;
    const struct shape *list = member_shape(shape, "Records");
    struct value *input = body.size > 0 ? value_new(arena, VALUE_STRUCT) : NULL, *records = NULL;
    if (input == NULL) {
        return NULL;
    }
    struct put_body in = {.json = {.at = body.data,
                                   .end = body.data + body.size,
                                   .arena = arena,
                                   .depth_max = API_DEPTH_MAX},
                          .list = list,
                          .data = member_shape(list->element, "Data"),
                          .key = member_shape(list->element, "PartitionKey")};
    bool is_good = take_sign(&in.json, '{');
    do {
        is_good = is_good && take_input_member(&in, shape, input, &records);
    } while (is_good && take_sign(&in.json, ','));
    is_good = is_good && take_sign(&in.json, '}') && in.json.at == in.json.end && records != NULL;
    return is_good && is_input_valid(shape, input, records, arena) ? input : NULL;
}
