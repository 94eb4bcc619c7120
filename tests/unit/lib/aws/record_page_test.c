/* A page against api_encode() of the same values. */
#include "base/buf_pool.h"
#include "base/rng.h"
#include "lib/aws/record_page.h"
#include "tests/support/test.h"

#define PICK(rng, array) ((array)[rng_below(rng, sizeof(array) / sizeof((array)[0]))])

static const char sequence[] = "49590338271490256608559692538361571095921575989136588898";
static uint8_t noise[70000];

static struct page_record random_record(struct rng *rng)
{
    static const char *const keys[] = {
        "", "k", "a \"quoted\\\" key\n", "gr\xc3\xbc\xc3\x9f", "\xff\x7f", sequence};
    static const int64_t times[] = {0, 1700000000000, 1700000000120, 1700000000123, INT64_MIN};
    static const size_t sizes[] = {0, 1, 2, 23, 24, 200, 255, 256};
    return (struct page_record){
        .sequence = sequence,
        .arrival_ms = PICK(rng, times),
        .data = bytes_of(noise, rng_once_in(rng, 200) ? sizeof(noise) : PICK(rng, sizes)),
        .key = rng_once_in(rng, 9) ? bytes_of(noise, 256) : bytes_of_string(PICK(rng, keys)),
        .is_encrypted = rng_once_in(rng, 2) != 0};
}

static void add_to_tree(struct arena *arena, struct value *list, const struct page_record *record)
{
    struct value *item = value_add_struct(arena, list, NULL);
    value_add_text(arena, item, "SequenceNumber", record->sequence);
    value_add_time(arena, item, "ApproximateArrivalTimestamp", record->arrival_ms);
    value_add_blob(arena, item, "Data", record->data);
    if (record->key.size > 0) {
        value_add_bytes(arena, item, "PartitionKey", record->key);
    }
    value_add_text(arena, item, "EncryptionType", record->is_encrypted ? "KMS" : NULL);
}

static struct value *with_rest(struct arena *arena, struct value *to)
{
    value_add_text(arena, to, "NextShardIterator", "next");
    value_add_int(arena, to, "MillisBehindLatest", 1234);
    return to;
}

static void compare(struct rng *rng, enum api_encoding encoding, uint32_t count)
{
    struct arena arena = {0};
    struct buf expected = {0};
    struct record_page page = {0};
    struct value *tree = value_new(&arena, VALUE_STRUCT);
    struct value *list = value_add_list(&arena, tree, "Records");
    size_t before = rng_below(rng, 100);
    assert_int_equal(buf_append(&expected, noise, before), STATUS_OK);
    assert_int_equal(buf_append(&page.out, noise, before), STATUS_OK);
    record_page_begin(&page, encoding);
    for (uint32_t i = 0; i < count; i++) {
        const struct page_record record = random_record(rng);
        record_page_reserve(&page, rng_below(rng, 2), rng_below(rng, 100));
        record_page_add(&page, &record);
        add_to_tree(&arena, list, &record);
    }
    assert_int_equal(record_page_end(&page, with_rest(&arena, value_new(&arena, VALUE_STRUCT))),
                     STATUS_OK);
    assert_int_equal(api_encode(encoding, with_rest(&arena, tree), &expected), STATUS_OK);
    assert_true(bytes_equal(buf_bytes(&page.out), buf_bytes(&expected)));
    buf_release(&expected);
    buf_release(&page.out);
    arena_release(&arena);
}

TEST(a_page_has_the_bytes_of_its_tree)
{
    static const uint32_t counts[] = {0, 1, 2, 23, 24, 255, 256, 1000};
    struct rng rng;
    rng_init(&rng, 1);
    for (size_t i = 0; i < sizeof(noise); i++) {
        noise[i] = (uint8_t)rng_next(&rng);
    }
    for (size_t i = 0; i < sizeof(counts) / sizeof(counts[0]); i++) {
        compare(&rng, API_JSON, counts[i]);
        compare(&rng, API_CBOR, counts[i]);
    }
}

TEST(a_record_without_room_fails_the_page)
{
    struct arena arena = {0};
    struct record_page page = {0};
    record_page_begin(&page, API_CBOR);
    record_page_add(&page,
                    &(struct page_record){.sequence = sequence, .data = {noise, SIZE_MAX / 2}});
    record_page_add(&page, &(struct page_record){.sequence = sequence});
    assert_int_equal(record_page_end(&page, with_rest(&arena, value_new(&arena, VALUE_STRUCT))),
                     STATUS_NO_MEMORY);
    buf_release(&page.out);
    arena_release(&arena);
}

TEST(a_large_page_uses_the_memory_of_the_one_before)
{
    enum { BYTES = 1024 * 1024 };
    const uint8_t *first = NULL;
    buf_pool_set_limit(4 * BYTES);
    for (size_t i = 0; i < 3; i++) {
        struct record_page page = {0};
        record_page_begin(&page, API_JSON);
        record_page_reserve(&page, 1000, BYTES + i * 1000);
        first = i == 0 ? page.out.data : first;
        assert_ptr_equal(page.out.data, first);
        assert_memory_equal(page.out.data, "{\"Records\":[", page.out.size);
        buf_pool_give(&page.out);
    }
    struct buf kept = buf_pool_take(0, SIZE_MAX);
    assert_ptr_equal(kept.data, first);
    buf_release(&kept);
    buf_pool_set_limit(0);
}
