/* Avro's binary encoding as values, and the JSON of its defaults. */
#include <inttypes.h>

#include "base/minmax.h"
#include "base/varint.h"
#include "lib/record/scalar.h"
#include "lib/record/scan.h"
#include "lib/serde/output.h"

/* Of nulls and empty records in all arrays of a record. Nothing else bounds their number. */
enum { AVRO_EMPTY_ITEMS_MAX = 65536 };

static const struct serde_type avro_key = {.kind = KIND_STRING};

struct avro_decoder {
    struct serde_output *out;
    struct reader in;
    uint64_t empty_items;
};

static bool avro_is_cut_off(struct avro_decoder *d)
{
    return output_fail(d->out, STATUS_INVALID, "is cut off, or was written with another schema");
}

__attribute__((always_inline)) static inline bool avro_take_long(struct avro_decoder *d,
                                                                 int64_t *out)
{
    *out = unzigzag(reader_varint(&d->in));
    return !d->in.failed || avro_is_cut_off(d);
}

static inline bool avro_take_fixed(struct avro_decoder *d, uint64_t size, struct bytes *out)
{
    *out = bytes_of(d->in.rest.data, size <= d->in.rest.size ? size : 0);
    d->in.rest = bytes_of(out->data + out->size, d->in.rest.size - out->size);
    return out->size == size || avro_is_cut_off(d);
}

__attribute__((always_inline)) static inline bool avro_take_bytes(struct avro_decoder *d,
                                                                  struct bytes *out)
{
    int64_t size = 0;
    return avro_take_long(d, &size) && avro_take_fixed(d, (uint64_t)size, out);
}

/* A union's branch or an enum's symbol. NULL after a failure. */
static inline const struct serde_field *avro_take_choice(struct avro_decoder *d,
                                                         const struct serde_type *type)
{
    int64_t index = 0;
    if (!avro_take_long(d, &index)) {
        return NULL;
    }
    if ((uint64_t)index >= type->count) {
        (void)output_fail(d->out, STATUS_INVALID, "has the index %" PRId64 ", but its %s has %u %s",
                          index, type->kind == KIND_ENUM ? "enum" : "union", type->count,
                          type->kind == KIND_ENUM ? "symbols" : "branches");
        return NULL;
    }
    return &type->fields[index];
}

/* NOLINTBEGIN(misc-no-recursion): at most SERDE_DEPTH_MAX deep */

static bool avro_read_nested(struct avro_decoder *d, const struct serde_type *type,
                             struct serde_value *out);

__attribute__((always_inline)) static inline bool avro_read_value(struct avro_decoder *d,
                                                                  const struct serde_type *type,
                                                                  struct serde_value *out)
{
    const struct serde_field *choice = NULL;
    struct bytes bytes;
    int64_t number = 0;
    if (type->kind == KIND_NULLABLE) {
        if ((choice = avro_take_choice(d, type)) == NULL) {
            return false;
        }
        type = choice->type;
    }
    *out = (struct serde_value){.type = type};
    switch ((unsigned)type->kind) {
    case KIND_NULL:
        return true;
    case KIND_BOOLEAN:
        out->kind = SERDE_BOOLEAN;
        return avro_take_fixed(d, 1, &bytes) &&
               ((out->integer = bytes.data[0]) <= 1 ||
                output_fail(d->out, STATUS_INVALID, "is neither true nor false"));
    case KIND_INT32:
    case KIND_INT64:
        if (!avro_take_long(d, &number)) {
            return false;
        }
        *out = value_of_integer(type, number);
        return type->kind == KIND_INT64 || number == (int32_t)number ||
               output_fail(d->out, STATUS_INVALID, "is too large for an int");
    case KIND_FLOAT:
    case KIND_DOUBLE:
        if (!avro_take_fixed(d, type->kind == KIND_FLOAT ? 4 : 8, &bytes)) {
            return false;
        }
        *out = value_of_real(type, bytes.size == 4 ? get_u32(bytes.data) : get_u64(bytes.data));
        return true;
    case KIND_STRING:
    case KIND_BYTES:
        out->kind = SERDE_UNREAD;
        return avro_take_bytes(d, &out->bytes);
    case KIND_FIXED:
        out->kind = SERDE_UNREAD;
        return avro_take_fixed(d, type->size, &out->bytes);
    case KIND_ENUM:
        choice = avro_take_choice(d, type);
        *out = value_of_integer(type, choice != NULL ? choice - type->fields : 0);
        return choice != NULL;
    default:
        return avro_read_nested(d, type, out);
    }
}

static bool avro_read_record(struct avro_decoder *d, const struct serde_type *type,
                             struct serde_value *out)
{
    struct serde_value *item = output_take(d->out, type->count);
    if (item == NULL) {
        return false;
    }
    out->items = item;
    out->count = type->count;
    for (const struct serde_field *field = type->fields, *end = field + type->count; field < end;
         field++) {
        if (!avro_read_value(d, field->type, item++)) {
            return output_fail_in(d->out, field);
        }
    }
    return true;
}

static bool avro_read_branch(struct avro_decoder *d, const struct serde_type *type,
                             struct serde_value *out)
{
    const struct serde_field *branch = avro_take_choice(d, type);
    if (branch == NULL || branch->type->kind == KIND_NULL) {
        out->kind = SERDE_NULL;
        return branch != NULL;
    }
    struct serde_value *item = output_next_item(d->out, out, 1);
    out->scale = (int32_t)(branch - type->fields);
    return (item != NULL && avro_read_value(d, branch->type, item)) ||
           output_fail_in(d->out, branch);
}

static bool avro_read_block(struct avro_decoder *d, uint64_t count, struct serde_value *list)
{
    const struct serde_type *type = list->type;
    for (; count > 0; count--) {
        const size_t before = d->in.rest.size, more = min_u64(count, before + 1);
        struct serde_value *item = NULL;
        if (type->kind == KIND_MAP && ((item = output_next_item(d->out, list, 2 * more)) == NULL ||
                                       !avro_read_value(d, &avro_key, item))) {
            return false;
        }
        if ((item = output_next_item(d->out, list, more)) == NULL ||
            !avro_read_value(d, type->item, item)) {
            return false;
        }
        if (d->in.rest.size < before && count - 1 > d->in.rest.size) {
            return avro_is_cut_off(d);
        }
        if (d->in.rest.size == before && d->empty_items++ + count > AVRO_EMPTY_ITEMS_MAX) {
            return output_fail(d->out, STATUS_TOO_LARGE,
                               "has more than %d items that take no bytes", AVRO_EMPTY_ITEMS_MAX);
        }
    }
    return true;
}

/* An array or a map. A block with a negative count also has its size. */
static bool avro_read_blocks(struct avro_decoder *d, struct serde_value *list)
{
    int64_t count = 0, size = 0;
    do {
        if (!avro_take_long(d, &count) || (count < 0 && !avro_take_long(d, &size)) ||
            !avro_read_block(d, count < 0 ? 0 - (uint64_t)count : (uint64_t)count, list)) {
            return false;
        }
    } while (count != 0);
    return true;
}

__attribute__((noinline)) static bool avro_read_nested(struct avro_decoder *d,
                                                       const struct serde_type *type,
                                                       struct serde_value *out)
{
    out->kind = SERDE_UNREAD;
    bool is_good =
        output_descend(d->out) && (type->kind == KIND_RECORD  ? avro_read_record(d, type, out)
                                   : type->kind == KIND_UNION ? avro_read_branch(d, type, out)
                                                              : avro_read_blocks(d, out));
    d->out->depth--;
    return is_good;
}

/* ---- defaults; they fail without a cause ---- */

static bool default_read(struct serde_output *o, const struct serde_type *type,
                         const struct node *json, struct serde_value *out);

/* Each character stands for the byte with its number. */
static bool default_read_bytes(struct serde_output *o, struct bytes text, struct serde_value *out)
{
    uint8_t *to = arena_take_bytes(o->arena, text.size + 1);
    size_t size = 0;
    for (size_t i = 0; to != NULL && i < text.size; i++) {
        bool is_pair = text.data[i] >= 0x80 && i + 1 < text.size;
        to[size++] =
            is_pair ? (uint8_t)(text.data[i] << 6 | (text.data[i + 1] & 0x3f)) : text.data[i];
        i += is_pair;
    }
    out->bytes = bytes_of(to, size);
    return to != NULL && (out->type->kind != KIND_FIXED || size == out->type->size);
}

static bool default_read_items(struct serde_output *o, const struct node *json,
                               struct serde_value *out)
{
    const struct serde_type *type = out->type;
    struct serde_value *item = NULL;
    for (uint32_t i = 0; i < type->count; i++) {
        const struct node *member = node_get(json, (const char *)type->fields[i].name.data);
        if ((item = output_next_item(o, out, type->count)) == NULL ||
            !(member != NULL ? default_read(o, type->fields[i].type, member, item)
                             : avro_decode_default(o, &type->fields[i], item))) {
            return false;
        }
    }
    NODE_FOR_EACH(one, type->kind != KIND_RECORD ? json : NULL)
    {
        if (type->kind == KIND_MAP && (item = output_next_item(o, out, 2)) != NULL) {
            *item =
                (struct serde_value){.kind = SERDE_STRING, .type = &avro_key, .bytes = one->name};
        }
        if ((item = output_next_item(o, out, 1)) == NULL ||
            !default_read(o, type->item, one, item)) {
            return false;
        }
    }
    return true;
}

/* A union's default belongs to the first branch that it fits. */
static bool default_read(struct serde_output *o, const struct serde_type *type,
                         const struct node *json, struct serde_value *out)
{
    const enum serde_kind kind = type->kind;
    const unsigned depth = o->depth;
    bool is_good = false;
    *out = (struct serde_value){.kind = SERDE_UNREAD, .type = type};
    if (kind == KIND_UNION || kind == KIND_NULLABLE) {
        for (uint32_t i = 0; !is_good && i < type->count; i++) {
            is_good = default_read(o, type->fields[i].type, json, out);
        }
    } else if (kind >= KIND_ARRAY) {
        is_good = json->kind == (kind == KIND_ARRAY ? NODE_LIST : NODE_OBJECT) &&
                  output_descend(o) && default_read_items(o, json, out);
    } else if (json->kind == NODE_STRING && kind >= KIND_STRING) {
        out->bytes = json->text;
        out->kind = kind == KIND_STRING || kind == KIND_ENUM ? SERDE_STRING : SERDE_UNREAD;
        is_good = out->kind == SERDE_STRING || default_read_bytes(o, json->text, out);
    } else if (json->kind == NODE_OTHER && kind <= KIND_BOOLEAN) {
        out->kind = kind == KIND_NULL ? SERDE_NULL : SERDE_BOOLEAN;
        out->integer = serde_is(json->text, "true");
        is_good = out->integer || serde_is(json->text, kind == KIND_NULL ? "null" : "false");
    } else if (json->kind == NODE_OTHER && kind <= KIND_INT64) {
        is_good = scalar_read_integer(json->text, INT64_MAX, &out->integer) == NULL;
        *out = value_of_integer(type, out->integer);
    } else if (json->kind == NODE_OTHER && kind <= KIND_DOUBLE) {
        out->kind = kind == KIND_FLOAT ? SERDE_FLOAT : SERDE_DOUBLE;
        is_good = scalar_read_real(json->text, kind == KIND_FLOAT, &out->real) == NULL;
    }
    o->depth = depth;
    return is_good;
}

bool avro_decode_default(struct serde_output *o, const struct serde_field *field,
                         struct serde_value *out)
{
    struct json_reader json = scan_of(field->fallback, o->arena);
    struct node tree;
    json.depth_max = JSON_DEPTH_MAX;
    return field->fallback.size > 0 && node_read(&json, o->arena, &tree) == STATUS_OK &&
           default_read(o, field->type, &tree, out);
}

/* NOLINTEND(misc-no-recursion) */

bool avro_decode(struct serde_output *o, const struct serde_type *type, enum framing_kind framing,
                 struct bytes payload, struct serde_value *out)
{
    struct avro_decoder d = {.out = o, .in = reader_of(payload)};
    /* Confluent's serializers leave out the length if the whole schema is "bytes". */
    if (framing == FRAMING_CONFLUENT && type->kind == KIND_BYTES && type->meaning == MEANS_ITSELF) {
        *out = (struct serde_value){.kind = SERDE_BYTES, .type = type, .bytes = payload};
        return true;
    }
    return avro_read_value(&d, type, out) &&
           (d.in.rest.size == 0 ||
            output_fail(o, STATUS_INVALID,
                        "has %zu bytes behind its end, so it was written with another schema",
                        d.in.rest.size));
}
