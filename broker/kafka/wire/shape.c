#include "broker/kafka/wire/shape.h"

#define ALL              .since = 0
#define FROM(version)    .since = (version)
#define UNTIL(version)   .before = ((version) + 1)
#define NULLABLE         .is_nullable = true
#define NULLABLE_FROM(v) .is_nullable = true, .null_since = (v)
#define DEFAULT(number)  .preset = (number)
#define FIELD(of, id, ...) \
    {.name = #id, .kind = FIELD_##of, .offset = offsetof(self, id), __VA_ARGS__},
#define BOOL(...)         FIELD(BOOL, __VA_ARGS__)
#define INT8(...)         FIELD(INT8, __VA_ARGS__)
#define INT16(...)        FIELD(INT16, __VA_ARGS__)
#define INT32(...)        FIELD(INT32, __VA_ARGS__)
#define INT64(...)        FIELD(INT64, __VA_ARGS__)
#define UUID(...)         FIELD(UUID, __VA_ARGS__)
#define STRING(...)       FIELD(STRING, __VA_ARGS__)
#define RAW_STRING(...)   FIELD(RAW_STRING, __VA_ARGS__)
#define BYTES(...)        FIELD(BYTES, __VA_ARGS__)
#define PIECES(...)       FIELD(PIECES, __VA_ARGS__)
#define INT32S(...)       FIELD(INT32S, __VA_ARGS__)
#define STRINGS(...)      FIELD(STRINGS, __VA_ARGS__)
#define LIST(id, of, ...) FIELD(LIST, id, .element = kafka_##of##_shape, __VA_ARGS__)
/* A function gives `self` a scope, so that the table need not name the struct in every field. */
#define STRUCT(name, ...)                                                                    \
    const struct kafka_shape *kafka_##name##_shape(void)                                     \
    {                                                                                        \
        typedef struct kafka_##name self;                                                    \
        static const struct kafka_field fields[] = {__VA_ARGS__};                            \
        static const struct kafka_shape shape = {fields, sizeof(fields) / sizeof(fields[0]), \
                                                 sizeof(self)};                              \
        return &shape;                                                                       \
    }
#define API(...)
#include "broker/kafka/wire/messages.def"
#undef API
#undef STRUCT

const struct kafka_api_row kafka_apis[KAFKA_APIS] = {
#define STRUCT(...)
#define API(ID, name, ...) \
    {__VA_ARGS__, kafka_##name##_request_shape, kafka_##name##_response_shape},
#include "broker/kafka/wire/messages.def"
#undef API
#undef STRUCT
};

enum kafka_api kafka_api_of_key(int16_t key)
{
    unsigned api = 0;
    while (api < KAFKA_APIS && kafka_apis[api].key != key) {
        api++;
    }
    return (enum kafka_api)api;
}

void field_set_number(enum field_kind kind, void *at, int64_t number)
{
    if (kind == FIELD_BOOL) {
        *(bool *)at = number != 0;
    } else if (kind == FIELD_INT8) {
        *(int8_t *)at = (int8_t)number;
    } else if (kind == FIELD_INT16) {
        *(int16_t *)at = (int16_t)number;
    } else if (kind == FIELD_INT32) {
        *(int32_t *)at = (int32_t)number;
    } else {
        *(int64_t *)at = number;
    }
}

void kafka_set_defaults(const struct kafka_shape *shape, void *message)
{
    memset(message, 0, shape->size);
    for (const struct kafka_field *f = shape->fields; f < shape->fields + shape->count; f++) {
        void *at = (uint8_t *)message + f->offset;
        if (f->preset != 0) {
            field_set_number(f->kind, at, f->preset);
        } else if (f->kind == FIELD_STRING && !f->is_nullable) {
            *(const char **)at = "";
        }
    }
}

void *kafka_make_values(struct arena *arena, size_t size, size_t count, uint32_t *out_count)
{
    static max_align_t nothing;
    void *at = count == 0 ? &nothing : NULL;
    if (count > INT32_MAX) {
        arena->failed = true;
    } else if (count > 0) {
        at = arena_take(arena, size * count);
    }
    *out_count = at == NULL ? 0 : (uint32_t)count;
    return at;
}

void *kafka_make_structs(struct arena *arena, const struct kafka_shape *shape, size_t count,
                         uint32_t *out_count)
{
    uint8_t *at = kafka_make_values(arena, shape->size, count, out_count);
    for (size_t i = 0; at != NULL && i < count; i++) {
        kafka_set_defaults(shape, at + i * shape->size);
    }
    return at;
}
