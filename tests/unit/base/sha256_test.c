#include <openssl/evp.h>
#include <openssl/hmac.h>

#include "base/hex.h"
#include "base/sha256.h"
#include "tests/support/test.h"

TEST(a_hash_in_parts_is_that_of_the_whole)
{
    uint8_t whole[SHA256_BYTES], parts[SHA256_BYTES];
    char text[2 * SHA256_BYTES + 1];
    struct sha256 hash = sha256_begin();
    sha256_add(&hash, bytes_of_string("a"));
    sha256_add(&hash, bytes_of(NULL, 0));
    sha256_add(&hash, bytes_of_string("bc"));
    sha256_end(&hash, parts);
    sha256_of(bytes_of_string("abc"), whole);
    assert_memory_equal(whole, parts, sizeof(whole));
    hex_write(whole, sizeof(whole), text);
    assert_string_equal(text, "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad");
}

TEST(a_mac_is_that_of_openssl_for_keys_below_and_above_a_block)
{
    uint8_t data[200], ours[SHA256_BYTES], theirs[SHA256_BYTES];
    for (size_t i = 0; i < sizeof(data); i++) {
        data[i] = (uint8_t)(i * 37 + 11);
    }
    for (size_t key = 0; key <= 130; key++) {
        const struct bytes parts[] = {bytes_of(data, key / 2), bytes_of(data + key / 2, 70)};
        sha256_mac(bytes_of(data + 9, key), parts, 2, ours);
        assert_non_null(HMAC(EVP_sha256(), data + 9, (int)key, data, key / 2 + 70, theirs, NULL));
        assert_memory_equal(ours, theirs, sizeof(ours));
    }
}

TEST(a_mac_may_replace_its_key)
{
    uint8_t key[SHA256_BYTES] = {1, 2, 3}, apart[SHA256_BYTES];
    const struct bytes text = bytes_of_string("us-east-1");
    sha256_mac(bytes_of(key, sizeof(key)), &text, 1, apart);
    sha256_mac(bytes_of(key, sizeof(key)), &text, 1, key);
    assert_memory_equal(key, apart, sizeof(key));
}
