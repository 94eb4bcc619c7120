/* Protobuf's wire format as JSON. Fields can come in any order, and more than once. So a message is read
 * in two passes: the first notes where its values are, and the second writes them in the schema's order. */
#include <inttypes.h>
#include <stdio.h>

#include "base/array.h"
#include "base/varint.h"
#include "lib/serde/output.h"

enum { NOTES_AT_FIRST = 256, NOTES_MAX = 1 << 21, WIRE_ABSENT = 7 };

/* One occurrence of a field. A message's notes begin with one for each field and each oneof. Further
 * occurrences of a list or of a message follow, and are linked. */
struct wire_note {
    uint64_t
        value; /* of bytes and groups: offset << 32 | size. Of a oneof: the number that is set */
    uint32_t next; /* 0: none */
    uint32_t last : 29, wire : 3;
};

struct protobuf_decoder {
    struct serde_output *out;
    const uint8_t *payload;
    struct wire_note *notes; /* a stack, which moves when it grows */
    uint32_t count, capacity;
};

static bool wire_is_cut_off(struct protobuf_decoder *d)
{
    return output_fail(d->out, STATUS_INVALID, "is cut off, or is not in Protobuf's wire format");
}

static bool notes_grow(struct protobuf_decoder *d, uint32_t more)
{
    if (d->count + more > NOTES_MAX) {
        return output_fail(d->out, STATUS_TOO_LARGE, "has more than %d values", NOTES_MAX);
    }
    uint32_t capacity = 2 * d->capacity;
    while (capacity < d->count + more) {
        capacity *= 2;
    }
    struct wire_note *notes = malloc(capacity * sizeof(*notes));
    if (notes == NULL) {
        return output_fail(d->out, STATUS_NO_MEMORY, "needs more memory than there is");
    }
    memcpy(notes, d->notes, d->count * sizeof(*notes));
    free(d->capacity > NOTES_AT_FIRST ? d->notes : NULL);
    d->notes = notes;
    d->capacity = capacity;
    return true;
}

static inline bool notes_add(struct protobuf_decoder *d, uint32_t more)
{
    if (d->count + more > d->capacity && !notes_grow(d, more)) {
        return false;
    }
    for (; more > 0; more--) {
        d->notes[d->count++] = (struct wire_note){.wire = WIRE_ABSENT};
    }
    return true;
}

static struct bytes wire_bytes(const struct protobuf_decoder *d, uint64_t value)
{
    return bytes_of(d->payload + (value >> 32), (uint32_t)value);
}

/* ---- the first pass ---- */

/* Anything but a group. */
static inline uint64_t wire_take(const struct protobuf_decoder *d, struct reader *in, unsigned wire)
{
    if (wire == WIRE_32 || wire == WIRE_64) {
        return wire == WIRE_32 ? reader_u32(in) : reader_u64(in);
    }
    uint64_t number = reader_varint(in);
    if (wire == WIRE_VARINT) {
        return number;
    }
    if (wire != WIRE_BYTES || number > in->rest.size) {
        in->failed = true;
        return 0;
    }
    uint64_t offset = (uint64_t)(in->rest.data - d->payload);
    in->rest = bytes_of(in->rest.data + number, in->rest.size - number);
    return offset << 32 | number;
}

static uint64_t wire_take_group(const struct protobuf_decoder *d, struct reader *in)
{
    const uint8_t *from = in->rest.data, *end = from;
    for (size_t depth = 1; depth > 0 && !in->failed;) {
        end = in->rest.data;
        unsigned wire = reader_varint(in) & 7;
        if (wire == WIRE_GROUP || wire == WIRE_GROUP_END) {
            depth = wire == WIRE_GROUP ? depth + 1 : depth - 1;
        } else {
            (void)wire_take(d, in, wire);
        }
    }
    return (uint64_t)(from - d->payload) << 32 | (uint64_t)(end - from);
}

/* Or an enum's symbol. NULL: there is none. */
static inline const struct serde_field *field_numbered(const struct serde_type *type,
                                                       int64_t number)
{
    if (number >= 1 && number <= type->count && type->kind == KIND_RECORD &&
        type->fields[number - 1].number == number) {
        return &type->fields[number - 1];
    }
    ARRAY_SEARCH(uint32_t, at, type->count, type->sorted[at]->number < number);
    return at < type->count && type->sorted[at]->number == number ? type->sorted[at] : NULL;
}

static bool wire_fits(struct protobuf_decoder *d, const struct serde_type *type, unsigned wire)
{
    bool is_packed = type->kind == KIND_ARRAY && wire == WIRE_BYTES;
    type = type->kind == KIND_ARRAY ? type->item : type;
    if (type->kind == KIND_UNDEFINED) {
        return output_fail(d->out, STATUS_INVALID,
                           "has the type %.80s, which neither the schema nor its references define",
                           (const char *)type->name.data);
    }
    return wire == type->wire || is_packed || (wire == WIRE_GROUP && type->kind == KIND_RECORD) ||
           output_fail(d->out, STATUS_INVALID,
                       "has wire type %u instead of %u, so it was written with another schema",
                       wire, type->wire);
}

/* The last occurrence of a scalar counts. Those of a message are merged, and those of a list joined. */
static inline bool note_field(struct protobuf_decoder *d, const struct serde_type *message,
                              uint32_t base, const struct serde_field *field, struct wire_note note)
{
    const uint32_t at = base + (uint32_t)(field - message->fields);
    bool is_first = d->notes[at].wire == WIRE_ABSENT || field->type->kind < KIND_ARRAY;
    if (field->oneof != 0) {
        uint64_t *chosen = &d->notes[base + message->count + field->oneof - 1].value;
        is_first |= *chosen != (uint64_t)field->number;
        *chosen = (uint64_t)field->number;
    }
    if (is_first) {
        note.last = at & (NOTES_MAX - 1);
        d->notes[at] = note;
        return true;
    }
    const uint32_t added = d->count;
    if (!notes_add(d, 1)) {
        return false;
    }
    d->notes[added] = note;
    d->notes[d->notes[at].last].next = added;
    d->notes[at].last = added & (NOTES_MAX - 1);
    return true;
}

static bool note_fields(struct protobuf_decoder *d, const struct serde_type *message, uint32_t base,
                        struct bytes bytes)
{
    for (struct reader in = reader_of(bytes); in.rest.size > 0;) {
        const uint64_t tag = reader_varint(&in);
        const struct serde_field *field = field_numbered(message, (int64_t)(tag >> 3));
        struct wire_note note = {.wire = tag & 7};
        note.value =
            note.wire == WIRE_GROUP ? wire_take_group(d, &in) : wire_take(d, &in, note.wire);
        if (in.failed || tag >> 3 == 0) {
            (void)wire_is_cut_off(d);
            return field != NULL && output_fail_in(d->out, field);
        }
        if (field != NULL &&
            !(wire_fits(d, field->type, note.wire) && note_field(d, message, base, field, note))) {
            return output_fail_in(d->out, field);
        }
    }
    return true;
}

/* Pushes the notes of a message, whose parts are `part` and the notes behind it. */
static bool note_message(struct protobuf_decoder *d, const struct serde_type *message,
                         struct wire_note part)
{
    const uint32_t base = d->count;
    bool is_good = notes_add(d, message->count + message->oneofs) &&
                   note_fields(d, message, base, wire_bytes(d, part.value));
    while (is_good && part.next != 0) {
        part = d->notes[part.next];
        is_good = note_fields(d, message, base, wire_bytes(d, part.value));
    }
    return is_good;
}

/* ---- the second pass ---- */

static bool wire_write_symbol(struct serde_output *o, const struct serde_type *type, int32_t number)
{
    const struct serde_field *symbol = field_numbered(type, number);
    char text[16];
    if (symbol != NULL) {
        return output_symbol(o, symbol);
    }
    (void)snprintf(text, sizeof(text), "\"%d\"", number);
    return output_word(o, text);
}

static bool wire_write_scalar(struct protobuf_decoder *d, const struct serde_type *type,
                              uint64_t value)
{
    struct serde_output *o = d->out;
    enum serde_kind kind = type->kind;
    if (kind == KIND_STRING || kind == KIND_BYTES) {
        return kind == KIND_STRING ? output_string(o, wire_bytes(d, value))
                                   : output_hex(o, wire_bytes(d, value));
    }
    if (kind == KIND_INT64 || kind == KIND_INT32) {
        int64_t number = type->is_zigzag ? unzigzag(kind == KIND_INT32 ? (uint32_t)value : value)
                                         : (int64_t)value;
        return output_integer(o, type, kind == KIND_INT32 ? (int32_t)number : number);
    }
    if (kind == KIND_UINT64 || kind == KIND_UINT32) {
        return output_unsigned(o, kind == KIND_UINT32 ? (uint32_t)value : value);
    }
    if (kind == KIND_DOUBLE || kind == KIND_FLOAT) {
        return output_real(o, value, kind == KIND_FLOAT);
    }
    return kind == KIND_ENUM      ? wire_write_symbol(o, type, (int32_t)value)
           : kind != KIND_BOOLEAN ? output_word(o, "null")
           : value != 0           ? output_word(o, "true")
                                  : output_word(o, "false");
}

/* `fields` are in the order of protobuf_schema.c's definitions. */
static bool wire_write_well_known(struct protobuf_decoder *d, const struct serde_type *type,
                                  const struct wire_note *fields)
{
    enum { NANOS = 1000000000 };
    int64_t seconds = (int64_t)fields[0].value, nanos = (int32_t)fields[1].value;
    if (type->meaning == MEANS_SCALED_DECIMAL) {
        return output_decimal(d->out, wire_bytes(d, fields[0].value), (int32_t)fields[2].value);
    }
    if (type->meaning == MEANS_DATE) { /* any part can be 0, as in a birthday without a year */
        char text[48];
        (void)snprintf(text, sizeof(text), "\"%04d-%02d-%02d\"", (int32_t)fields[0].value,
                       (int32_t)fields[1].value, (int32_t)fields[2].value);
        return output_word(d->out, text);
    }
    if (type->meaning == MEANS_TIME) {
        seconds = (int32_t)fields[0].value * INT64_C(3600) +
                  (int32_t)fields[1].value * INT64_C(60) + (int32_t)fields[2].value;
        nanos = (int32_t)fields[3].value;
    }
    if (nanos <= -NANOS || nanos >= NANOS || seconds == INT64_MIN) {
        return output_fail(d->out, STATUS_INVALID, "is not a valid %s",
                           (const char *)type->name.data);
    }
    return output_time(d->out, type->meaning, seconds - (nanos < 0),
                       (uint32_t)(nanos < 0 ? nanos + NANOS : nanos));
}

/* NOLINTBEGIN(misc-no-recursion): at most SERDE_DEPTH_MAX deep */

/* A note that is absent gives the type's zero. */
static bool wire_write_value(struct protobuf_decoder *d, const struct serde_type *type,
                             struct wire_note note);

static bool wire_write_entry(struct protobuf_decoder *d, const struct serde_type *entry,
                             struct wire_note note)
{
    const uint32_t base = d->count;
    const struct serde_type *key = entry->fields[0].type;
    bool is_good = note_message(d, entry, note) &&
                   (key->kind == KIND_STRING || output_word(d->out, "\"")) &&
                   wire_write_scalar(d, key, d->notes[base].value) &&
                   output_word(d->out, key->kind == KIND_STRING ? ":" : "\":") &&
                   wire_write_value(d, entry->fields[1].type, d->notes[base + 1]);
    d->count = base;
    return is_good;
}

/* One occurrence of a list or a map. Writes a comma behind each item. */
static bool wire_write_items(struct protobuf_decoder *d, const struct serde_type *list,
                             struct wire_note note)
{
    const struct serde_type *item = list->item;
    note.next = 0;
    if (list->kind == KIND_MAP || note.wire != WIRE_BYTES || item->wire == WIRE_BYTES) {
        return (list->kind == KIND_MAP ? wire_write_entry(d, list->entry, note)
                                       : wire_write_value(d, item, note)) &&
               output_word(d->out, ",");
    }
    for (struct reader packed = reader_of(wire_bytes(d, note.value)); packed.rest.size > 0;) {
        uint64_t value = wire_take(d, &packed, item->wire);
        if (packed.failed ? !wire_is_cut_off(d)
                          : !wire_write_scalar(d, item, value) || !output_word(d->out, ",")) {
            return false;
        }
    }
    return true;
}

static bool wire_write_list(struct protobuf_decoder *d, const struct serde_type *list,
                            struct wire_note note)
{
    struct buf *buf = d->out->buf;
    bool is_good = output_word(d->out, list->kind == KIND_MAP ? "{" : "[") &&
                   (note.wire == WIRE_ABSENT || wire_write_items(d, list, note));
    while (is_good && note.next != 0) {
        note = d->notes[note.next];
        is_good = wire_write_items(d, list, note);
    }
    buf->size -= is_good && buf->data[buf->size - 1] == ',';
    return is_good && output_word(d->out, list->kind == KIND_MAP ? "}" : "]");
}

static bool wire_write_fields(struct protobuf_decoder *d, const struct serde_type *message,
                              uint32_t base)
{
    if (!output_word(d->out, "{")) {
        return false;
    }
    for (uint32_t i = 0; i < message->count; i++) {
        const struct serde_field *field = &message->fields[i];
        bool is_null = field->oneof != 0
                           ? d->notes[base + message->count + field->oneof - 1].value !=
                                 (uint64_t)field->number
                           : field->is_optional && d->notes[base + i].wire == WIRE_ABSENT;
        if (!output_key(d->out, field, i == 0) ||
            !(is_null ? output_word(d->out, "null")
                      : wire_write_value(d, field->type, d->notes[base + i]))) {
            return output_fail_in(d->out, field);
        }
    }
    return output_word(d->out, "}");
}

static bool wire_write_message(struct protobuf_decoder *d, const struct serde_type *type,
                               struct wire_note note)
{
    const uint32_t base = d->count;
    bool is_good = note_message(d, type, note);
    if (is_good && type->meaning == MEANS_ITS_FIELD) {
        /* A Value is its field that is set. The first one is null. */
        uint64_t number = type->oneofs > 0 ? d->notes[base + type->count].value : 0;
        uint32_t at = (uint32_t)number - (number > 0);
        is_good = wire_write_value(d, type->fields[at].type, d->notes[base + at]);
    } else if (is_good) {
        is_good = type->meaning == MEANS_ITSELF ? wire_write_fields(d, type, base)
                                                : wire_write_well_known(d, type, &d->notes[base]);
    }
    d->count = base;
    return is_good;
}

static bool wire_write_value(struct protobuf_decoder *d, const struct serde_type *type,
                             struct wire_note note)
{
    if (type->kind < KIND_ARRAY) {
        return wire_write_scalar(d, type, note.value);
    }
    bool is_good =
        output_descend(d->out) && (type->kind == KIND_RECORD ? wire_write_message(d, type, note)
                                                             : wire_write_list(d, type, note));
    d->out->depth--;
    return is_good;
}

/* NOLINTEND(misc-no-recursion) */

/* ---- the message's index ---- */

bool protobuf_decode(struct serde_output *o, const struct serde_schema *schema,
                     const struct framing *framing, struct bytes payload,
                     struct serde_type **out_message)
{
    struct wire_note notes[NOTES_AT_FIRST];
    *out_message = protobuf_message(schema, framing, &payload);
    if (*out_message == NULL) {
        return output_fail(o, STATUS_INVALID,
                           framing->header != NULL
                               ? "has no header that names one of its schema's messages"
                               : "does not begin with the index of one of its schema's messages");
    }
    struct protobuf_decoder d = {
        .out = o, .payload = payload.data, .notes = notes, .capacity = NOTES_AT_FIRST};
    bool is_good = wire_write_value(&d, *out_message, (struct wire_note){.value = payload.size});
    free(d.capacity > NOTES_AT_FIRST ? d.notes : NULL);
    return is_good;
}
