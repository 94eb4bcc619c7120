/* One record while it is decoded: its values, and their JSON. Private to this folder.
 *
 * A decoder gives values as they were written. One that means more than that is SERDE_UNREAD until
 * value_interpret(): its type says which member of the value is set. A union then has one item, and the
 * number of its branch in `scale`.
 *
 * Functions return false after a failure. Their callers then stop, and add their field to the path. */
#pragma once

#include "lib/serde/types.h"
#include "lib/serde/value.h"

enum { OUTPUT_PATH_NAMES = 6, OUTPUT_SCALAR_BYTES = 64 };

struct serde_output {
    struct arena *arena; /* of values */
    size_t values_left;
    struct buf *buf;
    size_t size_max; /* of `buf` */
    size_t end;      /* the lesser of that and its capacity */
    unsigned depth;
    enum status status;
    char *cause;                          /* of ERROR_TEXT_BYTES; it can follow "field x " */
    struct bytes path[OUTPUT_PATH_NAMES]; /* the innermost name first */
    unsigned path_count;                  /* may be above OUTPUT_PATH_NAMES */
};

bool output_fail(struct serde_output *o, enum status status, const char *format, ...)
    __attribute__((format(printf, 3, 4), cold));
bool output_fail_in(struct serde_output *o, const struct serde_field *field);
bool output_lacks_memory(struct serde_output *o);
/* Such as: the Avro record's field items.price is cut off. `language` may be "". */
enum status output_report(const struct serde_output *o, const char *language, struct error *error);

/* Private to output_take(). */
void output_refuse_values(struct serde_output *o, size_t count) __attribute__((cold));

/* Values that are not initialized. NULL after a failure. */
static inline struct serde_value *output_take(struct serde_output *o, size_t count)
{
    const size_t slack = _Alignof(struct serde_value) - 1;
    uint8_t *room = count <= o->values_left
                        ? arena_take_bytes(o->arena, count * sizeof(struct serde_value) + slack)
                        : NULL;
    if (room == NULL) {
        output_refuse_values(o, count);
        return NULL;
    }
    o->values_left -= count;
    return (void *)(room + (-(uintptr_t)room & slack));
}

/* One more item of a list, which is null. The list's capacity is in `scale`, and grows by about `more`. */
struct serde_value *output_next_item(struct serde_output *o, struct serde_value *list, size_t more);

/* Private to output_room(). */
bool output_grow(struct serde_output *o, size_t more);

static inline bool output_room(struct serde_output *o, size_t more)
{
    return o->buf->size + more <= o->end || output_grow(o, more);
}

/* `text` is not empty. */
static inline bool output_raw(struct serde_output *o, struct bytes text)
{
    if (!output_room(o, text.size)) {
        return false;
    }
    memcpy(o->buf->data + o->buf->size, text.data, text.size);
    o->buf->size += text.size;
    return true;
}

static inline bool output_word(struct serde_output *o, const char *word)
{
    return output_raw(o, bytes_of_string(word));
}

static inline bool output_key(struct serde_output *o, const struct serde_field *field,
                              bool is_first)
{
    return output_raw(o, bytes_of(field->json.data + is_first, field->json.size - is_first));
}

/* Before a nested value. The caller decrements `depth` behind it. */
static inline bool output_descend(struct serde_output *o)
{
    return ++o->depth <= SERDE_DEPTH_MAX ||
           output_fail(o, STATUS_TOO_LARGE, "is nested more than %d deep", SERDE_DEPTH_MAX);
}

bool output_integer(struct serde_output *o, int64_t number);
/* The fewest digits that give it back, always with a point or an exponent. */
bool output_real(struct serde_output *o, double number, bool is_float);
bool output_string(struct serde_output *o, struct bytes text);
bool output_hex(struct serde_output *o, struct bytes bytes);
/* From big-endian two's complement. */
bool output_decimal(struct serde_output *o, struct bytes unscaled, int64_t scale);
/* Since 1970 and within the years 1 to 9999, since midnight, or as a duration. Returns the end. */
char *output_time_text(char to[OUTPUT_SCALAR_BYTES], enum serde_meaning meaning, int64_t seconds,
                       uint32_t nanos);

/* value.c */

/* For a value that is SERDE_UNREAD. Only a union stays so. The items of a nested value are not changed. */
bool value_interpret(struct serde_output *o, struct serde_value *value);
bool output_value(struct serde_output *o, struct serde_value value);

static inline struct serde_value value_of_integer(const struct serde_type *type, int64_t number)
{
    bool is_plain = type->meaning == MEANS_ITSELF && type->kind != KIND_ENUM &&
                    (type->kind != KIND_UINT64 || number >= 0);
    return (struct serde_value){
        .kind = is_plain ? SERDE_INTEGER : SERDE_UNREAD, .type = type, .integer = number};
}

/* From its IEEE 754 bits. */
static inline struct serde_value value_of_real(const struct serde_type *type, uint64_t bits)
{
    struct serde_value value = {.kind = SERDE_DOUBLE, .type = type};
    float single = 0;
    memcpy(&value.real, &bits, sizeof(bits));
    if (type->kind == KIND_FLOAT) {
        memcpy(&single, &(uint32_t){(uint32_t)bits}, sizeof(single));
        value.kind = SERDE_FLOAT;
        value.real = (double)single;
    }
    return value;
}

/* serde.c */

extern const char *const serde_languages[];

/* The record's type, and its payload without compression and without Protobuf's index of the message. Sets
 * o->values_left. */
bool serde_open(struct serde_output *o, const struct serde_schema *schema,
                const struct framing *record, struct serde_type **out_type,
                struct bytes *out_payload);

/* The decoders. */
bool avro_decode(struct serde_output *o, const struct serde_type *type, enum framing_kind framing,
                 struct bytes payload, struct serde_value *out);
/* A field's default. */
bool avro_decode_default(struct serde_output *o, const struct serde_field *field,
                         struct serde_value *out);
bool protobuf_decode(struct serde_output *o, const struct serde_type *message, struct bytes payload,
                     struct serde_value *out);
/* Sets `defaults` and `plain_tag`, once the types of its fields are known. */
void protobuf_prepare(struct serde_type *message);
/* Or an enum's symbol. NULL: there is none. */
const struct serde_field *protobuf_field(const struct serde_type *type, int64_t number);
bool json_schema_decode(struct serde_output *o, const struct serde_schema *schema,
                        struct bytes payload);
