#include "broker/kafka/wire/wire.h"

#include <stdio.h>

#include "base/crc32c.h"
#include "base/hex.h"
#include "broker/kafka/wire/shape.h"
#include "tests/support/test.h"

/* ---- every version, against kafka-python (make_vectors.py) ---- */

/* Gives the fields of a message the values of make_vectors.py, or checks that they have them. */
struct walk {
    struct arena *arena;
    int16_t version;
    bool has_nulls, checks;
};

static void walk_value(const struct walk *w, void *at, const void *value, size_t size)
{
    if (w->checks) {
        assert_memory_equal(at, value, size);
    } else {
        memcpy(at, value, size);
    }
}

static void walk_text(const struct walk *w, enum field_kind kind, void *at, struct bytes text)
{
    const char *string = text.data == NULL ? NULL : (const char *)arena_copy(w->arena, text).data;
    if (!w->checks) {
        memcpy(at, kind == FIELD_STRING ? (void *)&string : (void *)&text,
               kind == FIELD_STRING ? sizeof(string) : sizeof(text));
        return;
    }
    const char *found = *(const char **)at;
    assert_int_equal(found == NULL, string == NULL);
    if (found != NULL) {
        assert_true(
            bytes_equal(kind == FIELD_STRING ? bytes_of_string(found) : *(struct bytes *)at, text));
    }
}

static void walk_struct(const struct walk *w, const struct kafka_shape *shape, uint8_t *message);

static void walk_list(const struct walk *w, const struct kafka_field *f, void *at, bool is_null)
{
    const struct bytes text = bytes_of(f->name, strnlen(f->name, 5));
    const uint32_t number = crc32c(0, f->name, strlen(f->name));
    size_t size = f->kind == FIELD_LIST     ? f->element()->size
                  : f->kind == FIELD_INT32S ? sizeof(int32_t)
                  : f->kind == FIELD_PIECES ? sizeof(struct bytes)
                                            : sizeof(char *);
    uint32_t count = is_null ? 0 : f->kind == FIELD_LIST && w->has_nulls ? 1 : 2;
    struct any_list list = {
        .at = arena_take(w->arena, 2 * size), .count = count, .is_null = is_null};
    memcpy(w->checks ? &list : at, w->checks ? at : &list, sizeof(list));
    assert_int_equal(list.count, count);
    assert_int_equal(list.is_null, is_null);
    for (uint32_t i = 0; i < count; i++) {
        uint8_t *element = (uint8_t *)list.at + i * size;
        if (f->kind == FIELD_LIST) {
            walk_struct(w, f->element(), element);
        } else if (f->kind == FIELD_INT32S) {
            walk_value(w, element, &number, sizeof(number));
        } else if (f->kind == FIELD_STRINGS) {
            walk_text(w, FIELD_STRING, element, text);
        } else {
            walk_text(w, FIELD_BYTES, element,
                      i == 0 ? bytes_of(text.data, 2) : bytes_of(text.data + 2, text.size - 2));
        }
    }
}

static void walk_struct(const struct walk *w, const struct kafka_shape *shape, uint8_t *message)
{
    for (const struct kafka_field *f = shape->fields; f < shape->fields + shape->count; f++) {
        const char *name = f->preset == INT32_MIN ? "operations" : f->name;
        const uint64_t number = crc32c(0, name, strlen(name)) * UINT64_C(0x100000001);
        bool is_null = w->has_nulls && field_may_be_null(f, w->version);
        bool is_in = field_is_in(f, w->version);
        uint8_t *at = message + f->offset;
        struct kafka_uuid id = {0};
        int64_t value;
        if (f->kind <= FIELD_INT64) {
            int64_t given = (int64_t)(f->kind == FIELD_BOOL ? number % 2 : number);
            field_set_number(f->kind, &value, is_in ? given : f->preset);
            walk_value(w, at, &value, field_number_bytes(f->kind));
        } else if (!is_in) {
            continue;
        } else if (f->kind == FIELD_UUID) {
            memcpy(id.bytes, f->name, strlen(f->name));
            walk_value(w, at, &id, sizeof(id));
        } else if (f->kind < FIELD_PIECES) {
            walk_text(w, f->kind, at,
                      is_null ? (struct bytes){0} : bytes_of(f->name, strnlen(f->name, 5)));
        } else {
            walk_list(w, f, at, is_null);
        }
    }
}

static void check_vector(struct bytes request, uint32_t response_crc, struct walk *w,
                         enum kafka_api api)
{
    struct kafka_header header;
    struct kafka_frame frame = {0};
    union kafka_in in;
    union kafka_out out = {0};
    struct error error;
    for (size_t size = 0; size < request.size; size++) {
        assert_int_equal(kafka_decode(bytes_of(request.data, size), w->arena, &header, &in, &error),
                         STATUS_INVALID);
    }
    assert_int_equal(kafka_decode(request, w->arena, &header, &in, &error), STATUS_OK);
    assert_true(header.api == api && header.version == w->version && header.correlation_id == 7);
    assert_string_equal(header.client_id, "c");
    w->checks = true;
    walk_struct(w, kafka_apis[api].request(), (uint8_t *)&in);
    w->checks = false;
    walk_struct(w, kafka_apis[api].response(), (uint8_t *)&out);
    assert_int_equal(kafka_encode(&header, &out, true, &frame), STATUS_OK);
    if (crc32c(0, frame.own.data, frame.own.size) != response_crc) {
        fail_msg("version %d of the response to %s differs", w->version, kafka_apis[api].name);
    }
    kafka_frame_release(&frame);
}

TEST(every_version_agrees_with_another_implementation)
{
    FILE *vectors = fopen(VECTORS, "re");
    assert_non_null(vectors);
    for (unsigned api = 0; api < KAFKA_APIS; api++) {
        for (int i = 2 * kafka_apis[api].lowest; i < 2 * (kafka_apis[api].highest + 1); i++) {
            char line[2048];
            uint8_t request[sizeof(line) / 2], crc[4] = {0};
            struct arena arena = {0};
            struct walk w = {.arena = &arena, .version = (int16_t)(i / 2), .has_nulls = i % 2};
            assert_non_null(fgets(line, sizeof(line), vectors));
            size_t size = strcspn(line, " ") / 2;
            assert_true(hex_read(line, size, request) && hex_read(line + 2 * size + 1, 4, crc));
            check_vector(bytes_of(request, size), __builtin_bswap32(get_u32(crc)), &w,
                         (enum kafka_api)api);
            arena_release(&arena);
        }
    }
    assert_int_equal(fgetc(vectors), EOF);
    assert_int_equal(fclose(vectors), 0);
}

/* ---- bad requests ---- */

#define FRAME(text) bytes_of(text, sizeof(text) - 1)
#define METADATA_1  "\0\3\0\1\0\0\0\7\xff\xff"
#define METADATA_9  "\0\3\0\x09\0\0\0\7\xff\xff"

static enum status decode(struct bytes frame, size_t *out_taken, struct error *error)
{
    struct arena arena = {.limit = ARENA_REQUEST_LIMIT};
    struct kafka_header header;
    union kafka_in in;
    enum status status = kafka_decode(frame, &arena, &header, &in, error);
    *out_taken = arena.taken;
    arena_release(&arena);
    return status;
}

TEST(a_count_beyond_the_frame_allocates_nothing)
{
    const struct bytes frames[] = {
        FRAME(METADATA_1 "\x7f\xff\xff\xff"),
        FRAME(METADATA_1 "\0\1\0\0abc"),
        FRAME(METADATA_9 "\0\xff\xff\xff\xff\x07"),
        FRAME(METADATA_9 "\0\xff\xff\xff\xff\xff\xff\xff\xff\x7f"),
    };
    for (size_t i = 0; i < sizeof(frames) / sizeof(frames[0]); i++) {
        struct error error;
        size_t taken;
        assert_int_equal(decode(frames[i], &taken, &error), STATUS_INVALID);
        assert_non_null(strstr(error.text, "of Metadata is malformed at topics"));
        assert_int_equal(taken, 0);
    }
}

TEST(the_elements_of_a_request_are_limited)
{
    static uint8_t frame[14 + 2 * (KAFKA_ELEMENTS_MAX + 1)] = METADATA_1;
    struct error error;
    size_t taken;
    put_u32(frame + 10, __builtin_bswap32(KAFKA_ELEMENTS_MAX));
    assert_int_equal(decode(bytes_of(frame, sizeof(frame)), &taken, &error), STATUS_OK);
    put_u32(frame + 10, __builtin_bswap32(KAFKA_ELEMENTS_MAX + 1));
    assert_int_equal(decode(bytes_of(frame, sizeof(frame)), &taken, &error), STATUS_TOO_LARGE);
    assert_int_equal(taken, 0);
}

TEST(a_name_is_neither_null_nor_cut_short_by_a_zero)
{
    struct error error;
    size_t taken;
    assert_int_equal(decode(FRAME(METADATA_1 "\0\0\0\1\0\3a.b"), &taken, &error), STATUS_OK);
    assert_int_equal(decode(FRAME(METADATA_1 "\0\0\0\1\0\3a\0b"), &taken, &error), STATUS_INVALID);
    assert_int_equal(decode(FRAME(METADATA_1 "\0\0\0\1\xff\xff"), &taken, &error), STATUS_INVALID);
}

TEST(unknown_tags_are_skipped_and_unknown_versions_named)
{
    struct error error;
    size_t taken;
    assert_int_equal(decode(FRAME(METADATA_9 "\1\5\2xy"
                                             "\2\2t\1\x63\1z"
                                             "\1\0\0\2\0\0\1\1x"),
                            &taken, &error),
                     STATUS_OK);
    assert_int_equal(decode(FRAME(METADATA_9 "\1\5\x7fxy"), &taken, &error), STATUS_INVALID);
    assert_int_equal(decode(FRAME("\0\1\0\3\0\0\0\7"), &taken, &error), STATUS_UNSUPPORTED);
    assert_string_equal(error.text, "version 3 of Fetch is not supported, only 4 to 12");
    assert_int_equal(decode(FRAME("\0\x18\0\0\0\0\0\7"), &taken, &error), STATUS_UNSUPPORTED);
}

/* ---- responses ---- */

static void gather(void *buf, struct bytes piece)
{
    assert_int_equal(buf_append(buf, piece.data, piece.size), STATUS_OK);
}

TEST(long_record_sets_are_borrowed_and_come_out_the_same)
{
    static const uint8_t large[KAFKA_PIECE_BYTES] = {1, 2, 3};
    struct bytes pieces[] = {{large, 9}, {large, sizeof(large)}, {large, sizeof(large)}};
    struct kafka_fetch_partition_result partition = {.records = {.at = pieces, .count = 3}};
    struct kafka_fetch_topic_result topic = {.partitions = {.at = &partition, .count = 1}};
    const union kafka_out out = {.fetch = {.responses = {.at = &topic, .count = 1}}};
    for (int16_t version = 11; version <= 12; version++) { /* the first ends with a piece */
        const struct kafka_header header = {.api = KAFKA_API_FETCH, .version = version};
        struct kafka_frame borrowed = {0}, copied = {0};
        struct buf sent = {0};
        assert_int_equal(kafka_encode(&header, &out, true, &borrowed), STATUS_OK);
        assert_int_equal(kafka_encode(&header, &out, false, &copied), STATUS_OK);
        assert_int_equal(borrowed.own.size, copied.own.size - 2 * sizeof(large));
        kafka_frame_each(&borrowed, gather, &sent);
        assert_true(bytes_equal(buf_bytes(&sent), buf_bytes(&copied.own)));
        buf_release(&sent);
        kafka_frame_release(&borrowed);
        kafka_frame_release(&copied);
    }
}

TEST(a_string_that_is_too_long_fails_the_response)
{
    static char name[INT16_MAX + 2];
    memset(name, 'a', sizeof(name) - 1);
    const struct kafka_header header = {.api = KAFKA_API_DESCRIBE_CLUSTER};
    const union kafka_out out = {.describe_cluster = {.cluster_id = name}};
    struct kafka_frame frame = {0};
    assert_int_equal(kafka_encode(&header, &out, false, &frame), STATUS_TOO_LARGE);
    kafka_frame_release(&frame);
}
