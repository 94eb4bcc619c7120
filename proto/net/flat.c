#include "proto/net/flat.h"

#include "base/check.h"
#include "base/varint.h"
#include "proto/schema/in_arena.h"

/* NOLINTNEXTLINE(bugprone-macro-parentheses): `type` is a type */
#define MEMBER(type, message, offset) (*(type *)((uintptr_t)(message) + (offset)))

enum { LIST_TAG = 1 << 3 | PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED, SHORT_LENGTH_MAX = 127 };

static bool is_varint32(const ProtobufCFieldDescriptor *field)
{
    return field->type == PROTOBUF_C_TYPE_UINT32 || field->type == PROTOBUF_C_TYPE_BOOL;
}

/* A type without fields has NULL for them. */
static const ProtobufCFieldDescriptor *end_of_fields(const ProtobufCMessageDescriptor *type)
{
    return type->n_fields == 0 ? type->fields : type->fields + type->n_fields;
}

uint8_t *flat_pack(const ProtobufCMessage *message, uint8_t out[FLAT_BYTES_MAX])
{
    const ProtobufCMessageDescriptor *type = message->descriptor;
    const ProtobufCFieldDescriptor *field = type->fields, *end = end_of_fields(type);
    if (type->n_fields > FLAT_FIELDS_MAX || message->n_unknown_fields > 0) {
        return NULL;
    }
    for (; field < end; field++) {
        uint64_t number = 0;
        if (field->quantifier_offset != 0) {
            if (field->label != PROTOBUF_C_LABEL_REPEATED ||
                MEMBER(size_t, message, field->quantifier_offset) > 0) {
                return NULL;
            }
        } else if (field->type == PROTOBUF_C_TYPE_UINT64) {
            number = MEMBER(uint64_t, message, field->offset);
        } else if (field->type == PROTOBUF_C_TYPE_BOOL) {
            number = MEMBER(protobuf_c_boolean, message, field->offset) != 0;
        } else if (field->type == PROTOBUF_C_TYPE_UINT32 ||
                   field->type == PROTOBUF_C_TYPE_FIXED32) {
            number = MEMBER(uint32_t, message, field->offset);
        } else if (field->type != PROTOBUF_C_TYPE_BYTES ||
                   MEMBER(ProtobufCBinaryData, message, field->offset).len > 0) {
            return NULL;
        }
        if (number != 0 && field->type == PROTOBUF_C_TYPE_FIXED32) {
            out = put_varint(out, field->id << 3 | PROTOBUF_C_WIRE_TYPE_32BIT);
            put_u32(out, (uint32_t)number);
            out += 4;
        } else if (number != 0) {
            out = put_varint(put_varint(out, field->id << 3), number);
        }
    }
    return out;
}

/* False: it is not what flat_pack() writes. */
static bool unpack_numbers(const ProtobufCMessageDescriptor *type, struct bytes in, void *out)
{
    const ProtobufCFieldDescriptor *field = type->fields, *end = end_of_fields(type);
    struct reader reader = {.rest = in};
    protobuf_c_message_init(type, out);
    while (reader.rest.size > 0 && !reader.failed) {
        uint64_t tag = reader_varint(&reader);
        while (field < end && field->id != tag >> 3) {
            field++;
        }
        if (field == end || field->quantifier_offset != 0) {
            return false;
        }
        if (tag % 8 == PROTOBUF_C_WIRE_TYPE_VARINT && field->type == PROTOBUF_C_TYPE_UINT64) {
            MEMBER(uint64_t, out, field->offset) = reader_varint(&reader);
        } else if (tag % 8 == PROTOBUF_C_WIRE_TYPE_VARINT && is_varint32(field)) {
            uint64_t number = reader_varint(&reader);
            MEMBER(uint32_t, out, field->offset) =
                field->type == PROTOBUF_C_TYPE_BOOL ? number != 0 : (uint32_t)number;
        } else if (tag % 8 == PROTOBUF_C_WIRE_TYPE_32BIT &&
                   field->type == PROTOBUF_C_TYPE_FIXED32 && reader.rest.size >= 4) {
            MEMBER(uint32_t, out, field->offset) = get_u32(reader.rest.data);
            reader.rest = bytes_of(reader.rest.data + 4, reader.rest.size - 4);
        } else {
            return false;
        }
        field++;
    }
    return !reader.failed;
}

void *flat_unpack(const ProtobufCMessageDescriptor *type, struct bytes in, void *storage,
                  struct arena *arena)
{
    return unpack_numbers(type, in, storage)
               ? storage
               : protobuf_c_message_unpack(type, IN_ARENA(arena), in.size, in.data);
}

/* ---- lists ---- */

static const ProtobufCFieldDescriptor *list_field(const ProtobufCMessageDescriptor *type)
{
    const ProtobufCFieldDescriptor *field = type->fields;
    CHECK(type->n_fields == 1 && field->id == 1 && field->label == PROTOBUF_C_LABEL_REPEATED &&
          field->type == PROTOBUF_C_TYPE_MESSAGE);
    return field;
}

struct bytes flat_pack_list(const ProtobufCMessage *list, struct arena *arena)
{
    const ProtobufCFieldDescriptor *field = list_field(list->descriptor);
    size_t count = MEMBER(size_t, list, field->quantifier_offset);
    uint8_t *begin = arena_take_bytes(arena, count * (2 + SHORT_LENGTH_MAX) + FLAT_BYTES_MAX),
            *at = begin;
    for (size_t i = 0; i < count && begin != NULL; i++) {
        uint8_t *end = flat_pack(MEMBER(ProtobufCMessage **, list, field->offset)[i], at + 2);
        if (end == NULL || end - at > 2 + SHORT_LENGTH_MAX) {
            return (struct bytes){0};
        }
        at[0] = LIST_TAG;
        at[1] = (uint8_t)(end - at - 2);
        at = end;
    }
    return begin == NULL ? (struct bytes){0} : bytes_of(begin, (size_t)(at - begin));
}

void *flat_unpack_list(const ProtobufCMessageDescriptor *type, struct bytes in, struct arena *arena)
{
    const ProtobufCFieldDescriptor *field = list_field(type);
    const ProtobufCMessageDescriptor *item_type = field->descriptor;
    size_t count = 0, at = 0;
    for (; at + 2 <= in.size && in.data[at] == LIST_TAG && in.data[at + 1] <= SHORT_LENGTH_MAX;
         count++) {
        at += 2U + in.data[at + 1];
    }
    if (at != in.size || count == 0) {
        return protobuf_c_message_unpack(type, IN_ARENA(arena), in.size, in.data);
    }
    ProtobufCMessage *list = arena_take(arena, type->sizeof_message);
    void **items = (void **)arena_take(arena, count * sizeof(*items));
    uint8_t *storage = arena_take(arena, count * item_type->sizeof_message);
    if (list == NULL || items == NULL || storage == NULL) {
        return NULL;
    }
    const uint8_t *item = in.data;
    for (size_t i = 0; i < count; i++, item += 2 + item[1], storage += item_type->sizeof_message) {
        items[i] = flat_unpack(item_type, bytes_of(item + 2, item[1]), storage, arena);
        if (items[i] == NULL) {
            return NULL;
        }
    }
    protobuf_c_message_init(type, list);
    MEMBER(size_t, list, field->quantifier_offset) = count;
    MEMBER(void **, list, field->offset) = items;
    return list;
}
