/* Requests. The table, and not the input, bounds the depth of the recursion. */
#include "base/check.h"
#include "base/varint.h"
#include "broker/kafka/wire/shape.h"

struct decoder {
    struct reader in;
    struct arena *arena;
    int16_t version;
    bool is_flexible;
    size_t elements;   /* so far */
    const char *field; /* the latest, for the error */
};

/* Signed and big-endian. */
static int64_t take_number(struct decoder *d, size_t size)
{
    struct bytes bytes = reader_take(&d->in, size);
    uint64_t number = bytes.size > 0 && bytes.data[0] >= 0x80 ? UINT64_MAX : 0;
    for (size_t i = 0; i < bytes.size; i++) {
        number = number << 8 | bytes.data[i];
    }
    return (int64_t)number;
}

/* Of a string, bytes or a list, and at most the bytes that remain. False: null, or a failure. */
static bool take_length(struct decoder *d, size_t fixed_bytes, bool may_be_null, size_t *out)
{
    int64_t length =
        d->is_flexible ? (int64_t)(reader_varint(&d->in) - 1) : take_number(d, fixed_bytes);
    d->in.failed |= length < 0 ? !may_be_null : (uint64_t)length > d->in.rest.size;
    *out = length < 0 || d->in.failed ? 0 : (size_t)length;
    return length >= 0 && !d->in.failed;
}

static struct bytes take_bytes(struct decoder *d, size_t fixed_bytes, bool may_be_null)
{
    size_t size;
    if (!take_length(d, fixed_bytes, may_be_null, &size)) {
        return (struct bytes){0};
    }
    d->in.failed |= fixed_bytes == sizeof(int16_t) && size > INT16_MAX;
    return size == 0 ? bytes_of_string("") : reader_take(&d->in, size);
}

static const char *take_string(struct decoder *d, bool may_be_null)
{
    struct bytes text = take_bytes(d, sizeof(int16_t), may_be_null);
    if (text.size == 0) {
        return (const char *)text.data;
    }
    const char *copy = (const char *)arena_copy(d->arena, text).data;
    d->in.failed |= copy == NULL || strlen(copy) != text.size;
    return copy;
}

static void skip_tags(struct decoder *d)
{
    for (uint64_t n = d->is_flexible ? reader_varint(&d->in) : 0; n > 0 && !d->in.failed; n--) {
        (void)reader_varint(&d->in);
        (void)reader_take(&d->in, reader_varint(&d->in));
    }
}

static void take_struct(struct decoder *d, const struct kafka_shape *shape, uint8_t *message);

static struct any_list take_list(struct decoder *d, const struct kafka_field *field)
{
    struct any_list list = {0};
    size_t count;
    list.is_null = !take_length(d, sizeof(int32_t), field_may_be_null(field, d->version), &count);
    d->elements += count;
    if (d->elements > KAFKA_ELEMENTS_MAX) {
        d->in.failed = true;
        return list;
    }
    const struct kafka_shape *shape = field->kind == FIELD_LIST ? field->element() : NULL;
    size_t size = shape != NULL                 ? shape->size
                  : field->kind == FIELD_INT32S ? sizeof(int32_t)
                                                : sizeof(const char *);
    list.at = kafka_make_values(d->arena, size, count, &list.count);
    d->in.failed |= list.at == NULL;
    for (size_t i = 0; i < list.count && !d->in.failed; i++) {
        if (shape != NULL) {
            take_struct(d, shape, (uint8_t *)list.at + i * size);
        } else if (field->kind == FIELD_INT32S) {
            ((int32_t *)list.at)[i] = (int32_t)take_number(d, sizeof(int32_t));
        } else {
            ((const char **)list.at)[i] = take_string(d, false);
        }
    }
    return list;
}

static void take_field(struct decoder *d, const struct kafka_field *field, void *at)
{
    bool may_be_null = field_may_be_null(field, d->version);
    switch (field->kind) {
    case FIELD_BOOL:
    case FIELD_INT8:
    case FIELD_INT16:
    case FIELD_INT32:
    case FIELD_INT64:
        field_set_number(field->kind, at, take_number(d, field_number_bytes(field->kind)));
        return;
    case FIELD_UUID: {
        struct bytes id = reader_take(&d->in, sizeof(struct kafka_uuid));
        if (id.size > 0) {
            memcpy(at, id.data, id.size);
        }
        return;
    }
    case FIELD_STRING:
        *(const char **)at = take_string(d, may_be_null);
        return;
    case FIELD_RAW_STRING:
        *(struct bytes *)at = take_bytes(d, sizeof(int16_t), may_be_null);
        return;
    case FIELD_BYTES:
        *(struct bytes *)at = take_bytes(d, sizeof(int32_t), may_be_null);
        return;
    case FIELD_INT32S:
    case FIELD_STRINGS:
    case FIELD_LIST: {
        const struct any_list list = take_list(d, field);
        memcpy(at, &list, sizeof(list));
        return;
    }
    case FIELD_PIECES: /* only responses have them */
        break;
    }
    UNREACHABLE();
}

static void take_struct(struct decoder *d, const struct kafka_shape *shape, uint8_t *message)
{
    kafka_set_defaults(shape, message);
    for (size_t i = 0; i < shape->count && !d->in.failed; i++) {
        const struct kafka_field *field = &shape->fields[i];
        if (field_is_in(field, d->version)) {
            d->field = field->name;
            take_field(d, field, message + field->offset);
        }
    }
    skip_tags(d);
}

enum status kafka_decode(struct bytes frame, struct arena *arena, struct kafka_header *header,
                         union kafka_in *in, struct error *error)
{
    struct decoder d = {.in = reader_of(frame), .arena = arena, .field = "client_id"};
    int16_t key = (int16_t)take_number(&d, sizeof(int16_t));
    d.version = (int16_t)take_number(&d, sizeof(int16_t));
    *header = (struct kafka_header){.api = kafka_api_of_key(key),
                                    .version = d.version,
                                    .correlation_id = (int32_t)take_number(&d, sizeof(int32_t)),
                                    .client_id = ""};
    if (d.in.failed) {
        return error_set(error, STATUS_INVALID, "a request ends within its header");
    }
    if (header->api == KAFKA_APIS) {
        return error_set(error, STATUS_UNSUPPORTED, "requests with key %d are not supported", key);
    }
    const struct kafka_api_row *row = &kafka_apis[header->api];
    if (d.version < row->lowest || d.version > row->highest) {
        return error_set(error, STATUS_UNSUPPORTED,
                         "version %d of %s is not supported, only %d to %d", d.version, row->name,
                         row->lowest, row->highest);
    }
    const char *client_id = take_string(&d, true); /* its length is never compact */
    header->client_id = client_id == NULL ? "" : client_id;
    d.is_flexible = d.version >= row->flexible;
    skip_tags(&d);
    take_struct(&d, row->request(), (uint8_t *)in);
    if (d.elements > KAFKA_ELEMENTS_MAX || arena->failed) {
        return error_set(error, STATUS_TOO_LARGE, "a %s request has too many entries", row->name);
    }
    return d.in.failed ? error_set(error, STATUS_INVALID, "version %d of %s is malformed at %s",
                                   d.version, row->name, d.field)
                       : STATUS_OK;
}
