/* Requests of Kafka's protocol: their memory is bounded by their size, and what is decoded is whole. */
#include "base/crc32c.h"
#include "broker/kafka/wire/shape.h"
#include "tests/fuzz/fuzz.h"

enum { FIRST_CHUNK_BYTES = 17 * 1024, MEMORY_PER_BYTE = 256 };

static void check_struct(const struct kafka_shape *shape, const uint8_t *message);

static void check_list(const struct kafka_field *field, const void *at)
{
    struct any_list list;
    memcpy(&list, at, sizeof(list));
    CHECK(!list.is_null || (field->is_nullable && list.count == 0));
    for (size_t i = 0; i < list.count; i++) {
        if (field->kind == FIELD_LIST) {
            check_struct(field->element(), (const uint8_t *)list.at + i * field->element()->size);
        } else if (field->kind == FIELD_STRINGS) {
            CHECK(strlen(((const char **)list.at)[i]) <= INT16_MAX);
        } else {
            (void)crc32c(0, (const int32_t *)list.at + i, sizeof(int32_t));
        }
    }
}

/* Reads all that a handler could, for the sanitizer. */
static void check_struct(const struct kafka_shape *shape, const uint8_t *message)
{
    for (const struct kafka_field *f = shape->fields; f < shape->fields + shape->count; f++) {
        const void *at = message + f->offset;
        if (f->kind == FIELD_STRING) {
            const char *text = *(const char *const *)at;
            CHECK(text == NULL ? f->is_nullable : strlen(text) <= INT16_MAX);
        } else if (f->kind == FIELD_RAW_STRING || f->kind == FIELD_BYTES) {
            const struct bytes *bytes = at;
            CHECK(bytes->data != NULL || (f->is_nullable && bytes->size == 0));
            (void)crc32c(0, bytes->data, bytes->size);
        } else if (f->kind > FIELD_PIECES) {
            check_list(f, at);
        }
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena arena = {.limit = ARENA_REQUEST_LIMIT};
    struct kafka_header header;
    union kafka_in in;
    struct error error;
    if (kafka_decode(bytes_of(data, size), &arena, &header, &in, &error) == STATUS_OK) {
        const struct kafka_api_row *row = &kafka_apis[header.api];
        struct kafka_frame frame = {0};
        union kafka_out out;
        CHECK(header.version >= row->lowest && header.version <= row->highest);
        CHECK(strlen(header.client_id) < size);
        check_struct(row->request(), (const uint8_t *)&in);
        kafka_set_defaults(row->response(), &out);
        CHECK(kafka_encode(&header, &out, true, &frame) == STATUS_OK);
        kafka_frame_release(&frame);
    }
    CHECK(arena.taken <= FIRST_CHUNK_BYTES + MEMORY_PER_BYTE * size);
    arena_release(&arena);
    return 0;
}
