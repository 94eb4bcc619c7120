/* Protobuf's wire format as values. Fields can come in any order, and more than once: the last occurrence of
 * a scalar counts, those of a message are merged, and those of a list are joined. */
#include "base/array.h"
#include "base/varint.h"
#include "lib/serde/output.h"

/* One occurrence of a field. */
struct wire_value {
    unsigned wire;
    uint64_t number;
    struct bytes bytes; /* also of a group */
};

static bool wire_is_cut_off(struct serde_output *o)
{
    return output_fail(o, STATUS_INVALID, "is cut off, or is not in Protobuf's wire format");
}

/* Anything but a group. */
__attribute__((always_inline)) static inline struct wire_value wire_take(struct reader *in,
                                                                         unsigned wire)
{
    struct wire_value value = {.wire = wire};
    if (wire == WIRE_VARINT) {
        value.number = reader_varint(in);
        return value;
    }
    value.number = wire == WIRE_BYTES ? reader_varint(in) : wire == WIRE_32 ? 4 : 8;
    if (value.number > in->rest.size ||
        (wire != WIRE_BYTES && wire != WIRE_32 && wire != WIRE_64)) {
        in->failed = true;
        return value;
    }
    value.bytes = bytes_of(in->rest.data, value.number);
    in->rest = bytes_of(in->rest.data + value.number, in->rest.size - value.number);
    if (wire != WIRE_BYTES) {
        value.number = wire == WIRE_32 ? get_u32(value.bytes.data) : get_u64(value.bytes.data);
    }
    return value;
}

/* Returns what is behind it. */
static struct reader wire_take_group(struct reader rest, struct bytes *out)
{
    struct reader *in = &rest;
    const uint8_t *from = in->rest.data, *end = from;
    for (size_t depth = 1; depth > 0 && !in->failed;) {
        end = in->rest.data;
        unsigned wire = reader_varint(in) & 7;
        if (wire == WIRE_GROUP || wire == WIRE_GROUP_END) {
            depth = wire == WIRE_GROUP ? depth + 1 : depth - 1;
        } else {
            (void)wire_take(in, wire);
        }
    }
    *out = bytes_of(from, (size_t)(end - from));
    return rest;
}

const struct serde_field *protobuf_field(const struct serde_type *type, int64_t number)
{
    ARRAY_SEARCH(uint32_t, at, type->count, type->sorted[at]->number < number);
    return at < type->count && type->sorted[at]->number == number ? type->sorted[at] : NULL;
}

static inline bool wire_fits(struct serde_output *o, const struct serde_type *type, unsigned wire)
{
    bool is_packed = type->kind == KIND_ARRAY && wire == WIRE_BYTES;
    type = type->kind == KIND_ARRAY ? type->item : type;
    if (type->kind == KIND_UNDEFINED) {
        return output_fail(o, STATUS_INVALID,
                           "has the type %.80s, which neither the schema nor its references define",
                           (const char *)type->name.data);
    }
    return wire == type->wire || is_packed || (wire == WIRE_GROUP && type->kind == KIND_RECORD) ||
           output_fail(o, STATUS_INVALID,
                       "has wire type %u instead of %u, so it was written with another schema",
                       wire, type->wire);
}

/* Of a nested type it is an empty list, or a message that has no items yet. */
__attribute__((always_inline)) static inline struct serde_value wire_scalar(
    const struct serde_type *type, struct wire_value from)
{
    const uint64_t bits = from.number;
    switch ((unsigned)type->kind) {
    case KIND_INT32:
        return value_of_integer(
            type, (int32_t)(type->is_zigzag ? unzigzag((uint32_t)bits) : (int64_t)bits));
    case KIND_INT64:
    case KIND_UINT64:
        return value_of_integer(type, type->is_zigzag ? unzigzag(bits) : (int64_t)bits);
    case KIND_UINT32:
        return value_of_integer(type, (uint32_t)bits);
    case KIND_ENUM:
        return value_of_integer(type, (int32_t)bits);
    case KIND_FLOAT:
    case KIND_DOUBLE:
        return value_of_real(type, bits);
    case KIND_BOOLEAN:
        return (struct serde_value){.kind = SERDE_BOOLEAN, .type = type, .integer = bits != 0};
    case KIND_STRING:
    case KIND_BYTES:
        return (struct serde_value){.kind = SERDE_UNREAD, .type = type, .bytes = from.bytes};
    default:
        return (struct serde_value){.kind = type->kind >= KIND_ARRAY ? SERDE_UNREAD : SERDE_NULL,
                                    .type = type};
    }
}

static inline struct serde_value wire_zero(const struct serde_type *type)
{
    return wire_scalar(type, (struct wire_value){.bytes = bytes_of("", 0)});
}

void protobuf_prepare(struct serde_type *message)
{
    for (uint32_t i = 0; i < message->count; i++) {
        struct serde_field *field = &message->fields[i];
        const struct serde_type *type = field->type;
        if (!field->is_optional && type->kind != KIND_RECORD) {
            message->defaults[i] = wire_zero(type);
        }
        if (type->kind != KIND_UNDEFINED && field->oneof == 0 &&
            (type->kind < KIND_ARRAY || (type->kind == KIND_RECORD && type->wire == WIRE_BYTES))) {
            field->plain_tag = (uint32_t)field->number << 3 | type->wire;
        }
    }
}

/* NOLINTBEGIN(misc-no-recursion): at most SERDE_DEPTH_MAX deep */

static bool wire_read_message(struct serde_output *o, const struct serde_type *type,
                              struct bytes bytes, struct serde_value *message);

static bool wire_read_entry(struct serde_output *o, struct bytes bytes, struct serde_value *map)
{
    const struct serde_type *type = map->type->entry;
    struct serde_value entry = {0};
    o->depth--; /* the map is one level */
    bool is_good = wire_read_message(o, type, bytes, &entry);
    o->depth++;
    for (size_t i = 0; is_good && i < 2; i++) {
        const struct serde_type *part = type->fields[i].type;
        struct serde_value *item = output_next_item(o, map, 8);
        if (item != NULL) {
            *item = entry.items[i].kind != SERDE_NULL ? entry.items[i] : wire_zero(part);
        }
        is_good = item != NULL &&
                  (part->kind != KIND_RECORD || wire_read_message(o, part, bytes_of("", 0), item));
    }
    return is_good;
}

/* One occurrence of a list or a map. */
__attribute__((noinline)) static bool wire_read_items(struct serde_output *o,
                                                      struct wire_value from,
                                                      struct serde_value *list)
{
    const struct serde_type *type = list->type->item;
    if (list->type->kind == KIND_MAP) {
        return wire_read_entry(o, from.bytes, list);
    }
    bool is_packed = from.wire == WIRE_BYTES && type->wire != WIRE_BYTES;
    struct reader packed = reader_of(is_packed ? from.bytes : bytes_of("", 0));
    for (bool is_first = !is_packed; is_first || packed.rest.size > 0; is_first = false) {
        struct serde_value *item = output_next_item(o, list, 4);
        if (item == NULL) {
            return false;
        }
        *item = wire_scalar(type, is_packed ? wire_take(&packed, type->wire) : from);
        if (packed.failed
                ? !wire_is_cut_off(o)
                : type->kind == KIND_RECORD && !wire_read_message(o, type, from.bytes, item)) {
            return false;
        }
    }
    return true;
}

/* Behind its fields, a message has an item for each oneof: the one of its fields that is set. */
__attribute__((always_inline)) static inline bool wire_read_field(struct serde_output *o,
                                                                  const struct serde_type *message,
                                                                  const struct serde_field *field,
                                                                  struct wire_value from,
                                                                  struct serde_value *items)
{
    const struct serde_type *type = field->type;
    struct serde_value *item = &items[field - message->fields];
    if (field->oneof != 0) {
        struct serde_value *chosen = &items[message->count + field->oneof - 1];
        if (chosen->items != NULL && chosen->items != item) {
            items[chosen->items - items] = (struct serde_value){0};
        }
        chosen->items = item;
    }
    if (type->kind < KIND_ARRAY) {
        *item = wire_scalar(type, from);
        return true;
    }
    if (type->kind == KIND_RECORD) {
        return wire_read_message(o, type, from.bytes, item);
    }
    *item = item->kind == SERDE_NULL ? wire_zero(type) : *item;
    bool is_good = output_descend(o) && wire_read_items(o, from, item);
    o->depth--;
    return is_good;
}

/* Any field, from behind its tag. Returns what follows it, which has no `data` after a failure. */
__attribute__((noinline)) static struct bytes wire_read_any(struct serde_output *o,
                                                            const struct serde_type *type,
                                                            uint64_t tag, struct bytes rest,
                                                            struct serde_value *items)
{
    const uint64_t at = (tag >> 3) - 1;
    const struct serde_field *field =
        at < type->count && (uint64_t)type->fields[at].number == at + 1
            ? &type->fields[at]
            : protobuf_field(type, (int64_t)(tag >> 3));
    struct reader in = reader_of(rest);
    struct wire_value from = {.wire = WIRE_GROUP};
    if ((tag & 7) == WIRE_GROUP) {
        struct bytes group;
        in = wire_take_group(in, &group);
        from.bytes = group;
    } else {
        from = wire_take(&in, tag & 7);
    }
    if (in.failed || tag >> 3 == 0
            ? wire_is_cut_off(o)
            : field == NULL || (wire_fits(o, field->type, from.wire) &&
                                wire_read_field(o, type, field, from, items))) {
        return in.rest;
    }
    (void)(field != NULL && output_fail_in(o, field));
    return bytes_of(NULL, 0);
}

/* Merges into *message, which may be null. Most fields are plain, and at the places of their numbers. */
static bool wire_read_message(struct serde_output *o, const struct serde_type *type,
                              struct bytes bytes, struct serde_value *message)
{
    struct serde_value *items = (struct serde_value *)(uintptr_t)message->items;
    if (!output_descend(o)) {
        return false;
    }
    if (items == NULL) {
        if ((items = output_take(o, type->count + type->oneofs)) == NULL) {
            return false;
        }
        memcpy(items, type->defaults, (type->count + type->oneofs) * sizeof(*items));
    }
    *message = (struct serde_value){
        .kind = SERDE_UNREAD, .type = type, .items = items, .count = type->count};
    for (struct reader in = reader_of(bytes); in.rest.size > 0;) {
        const uint64_t tag = reader_varint(&in), at = (tag >> 3) - 1;
        if (at < type->count && type->fields[at].plain_tag == tag) {
            const struct serde_type *inner = type->fields[at].type;
            const struct wire_value from = wire_take(&in, tag & 7);
            if (in.failed) {
                return wire_is_cut_off(o) || output_fail_in(o, &type->fields[at]);
            }
            if (inner->kind != KIND_RECORD) {
                items[at] = wire_scalar(inner, from);
            } else if (!wire_read_message(o, inner, from.bytes, &items[at])) {
                return output_fail_in(o, &type->fields[at]);
            }
        } else if ((in = reader_of(wire_read_any(o, type, tag, in.rest, items))).rest.data ==
                   NULL) {
            return false;
        }
    }
    o->depth--;
    return true;
}

/* NOLINTEND(misc-no-recursion) */

bool protobuf_decode(struct serde_output *o, const struct serde_type *message, struct bytes payload,
                     struct serde_value *out)
{
    *out = (struct serde_value){0};
    return wire_read_message(o, message, payload, out);
}
