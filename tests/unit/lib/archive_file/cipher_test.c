/* The encryption of the archive's objects: ranges, and all that a store could do to them. */
#include "lib/archive_file/cipher.h"

#include "base/cleanup.h"
#include "base/minmax.h"
#include "tests/support/test.h"

enum { CHUNK = CIPHER_CHUNK_BYTES, STORED = CHUNK + CIPHER_CHUNK_OVERHEAD, MOST = 3 * CHUNK + 5 };

static uint8_t text[MOST];
static struct error error;

static struct cipher_keys *keys_with(uint32_t id)
{
    struct cipher_keys *keys = cipher_keys_new();
    const struct cipher_key key = {.id = id, .secret = {(uint8_t)id}};
    assert_int_equal(cipher_keys_add(keys, &key), STATUS_OK);
    for (size_t i = 0; i < MOST; i++) {
        text[i] = (uint8_t)(i % 251 + 1);
    }
    return keys;
}

static struct buf object_of(struct cipher_keys *keys, const char *name, size_t size)
{
    struct buf out = {0};
    assert_int_equal(cipher_encrypt(keys, 1, name, bytes_of(text, size), &out, &error), STATUS_OK);
    return out;
}

/* As from a store, behind one byte that was there before. */
static enum status get(struct cipher_keys *keys, const char *name, const struct buf *object,
                       struct cipher_range plain, struct buf *out)
{
    const struct cipher_range stored = cipher_stored_range(plain);
    uint64_t from = min_u64(stored.from, object->size);
    out->size = 0;
    assert_int_equal(buf_append(out, "x", 1), STATUS_OK);
    assert_int_equal(
        buf_append(out, object->data + from, min_u64(stored.size, object->size - from)), STATUS_OK);
    return cipher_decrypt(keys, name, plain, out, 1, &error);
}

TEST(every_range_is_read_from_its_own_chunks)
{
    static const uint64_t edges[] = {1, 77, CHUNK - 1, CHUNK, CHUNK + 1, CHUNK + CHUNK, MOST};
    const size_t count = sizeof(edges) / sizeof(edges[0]);
    AUTO(cipher_keys_free) struct cipher_keys *keys = keys_with(1);
    AUTO(buf_release) struct buf out = {0};
    for (size_t i = 0; i < count; i++) {
        AUTO(buf_release) struct buf object = object_of(keys, "a", edges[i]);
        assert_int_equal(cipher_plain_bytes(object.size), edges[i]);
        assert_true(cipher_is_whole(buf_bytes(&object)));
        for (size_t k = 0; k < count * count; k++) {
            const struct cipher_range range = {edges[k / count] - 1, edges[k % count]};
            uint64_t size = min_u64(range.size, edges[i] - min_u64(edges[i], range.from));
            assert_true(cipher_stored_range(range).size <= (range.size / CHUNK + 2) * STORED);
            assert_int_equal(get(keys, "a", &object, range, &out), STATUS_OK);
            assert_int_equal(out.size, 1 + size);
            assert_memory_equal(out.data + 1, text + range.from, size);
        }
    }
}

TEST(a_wrong_bit_costs_its_chunk_and_no_other)
{
    static const uint8_t zeros[CHUNK];
    AUTO(cipher_keys_free) struct cipher_keys *keys = keys_with(1);
    AUTO(buf_release) struct buf object = object_of(keys, "a", MOST);
    AUTO(buf_release) struct buf out = {0};
    for (size_t at = 4; at < STORED; at += at < 30 || at > STORED - 2000 ? 1 : 1000) {
        object.data[STORED + at] ^= 1;
        assert_false(cipher_is_whole(buf_bytes(&object)));
        assert_int_equal(get(keys, "a", &object, (struct cipher_range){0, MOST}, &out),
                         STATUS_CORRUPT);
        assert_memory_equal(out.data + 1, text, CHUNK);
        assert_memory_equal(out.data + 1 + CHUNK, zeros, CHUNK);
        assert_memory_equal(out.data + 1 + CHUNK + CHUNK, text + CHUNK + CHUNK, CHUNK + 5);
        object.data[STORED + at] ^= 1;
    }
}

TEST(nothing_opens_under_another_name_at_another_place_or_in_plaintext)
{
    const struct cipher_range first = {0, CHUNK};
    AUTO(cipher_keys_free) struct cipher_keys *keys = keys_with(1);
    AUTO(cipher_keys_free) struct cipher_keys *others = keys_with(2);
    AUTO(buf_release) struct buf object = object_of(keys, "a", MOST);
    AUTO(buf_release) struct buf out = {0};
    assert_int_equal(get(keys, "b", &object, first, &out), STATUS_CORRUPT);
    assert_int_equal(get(others, "a", &object, first, &out), STATUS_DENIED);
    assert_int_equal(out.size, 1);
    assert_false(cipher_is_whole(bytes_of(object.data, STORED)));
    memcpy(object.data, object.data + STORED, STORED);
    assert_int_equal(get(keys, "a", &object, first, &out), STATUS_CORRUPT);
    memcpy(object.data, text, STORED);
    assert_int_equal(get(keys, "a", &object, first, &out), STATUS_CORRUPT);
}

TEST(an_object_for_another_site_opens_with_any_of_its_keys_and_has_one_content)
{
    static const uint32_t ids[] = {1, 2};
    AUTO(cipher_keys_free) struct cipher_keys *both = keys_with(1);
    AUTO(cipher_keys_free) struct cipher_keys *second = keys_with(2);
    AUTO(cipher_keys_free) struct cipher_keys *third = keys_with(3);
    AUTO(buf_release) struct buf object = {0};
    AUTO(buf_release) struct buf again = {0};
    AUTO(buf_release) struct buf out = {0};
    const struct bytes plain = bytes_of(text, MOST);
    assert_int_equal(cipher_keys_add(both, &(struct cipher_key){2, {2}}), STATUS_OK);
    assert_int_equal(cipher_encrypt_shared(both, ids, 2, "a", plain, &object, &error), STATUS_OK);
    assert_int_equal(cipher_encrypt_shared(both, ids, 2, "a", plain, &again, &error), STATUS_OK);
    assert_true(bytes_equal(buf_bytes(&object), buf_bytes(&again)));
    assert_int_equal(cipher_decrypt_shared(third, "a", buf_bytes(&object), &out, &error),
                     STATUS_DENIED);
    assert_int_equal(cipher_decrypt_shared(both, "b", buf_bytes(&object), &out, &error),
                     STATUS_CORRUPT);
    assert_int_equal(cipher_decrypt_shared(second, "a", buf_bytes(&object), &out, &error),
                     STATUS_OK);
    assert_true(bytes_equal(buf_bytes(&out), plain));
}
