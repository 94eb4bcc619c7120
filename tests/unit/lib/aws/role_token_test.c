#include "lib/aws/role_token.h"

#include "tests/support/test.h"

static const uint8_t key[ROLE_TOKEN_KEY_BYTES] = {2}, nonce[12] = {3};

TEST(the_first_four_keys_are_sealed_as_in_release_557dabd)
{
    /* The tag that the release computes, which depends on every byte before it. */
    static const uint8_t tag[] = {0xe0, 0x31, 0x5c, 0x34, 0x39, 0xa9, 0xe8, 0xab,
                                  0xd5, 0xa9, 0xf7, 0x2b, 0x56, 0x81, 0xbb, 0x6c};
    struct role_keys keys = {.day = {{.date = "19700112"}, {.date = "19700113"}}}, opened;
    uint8_t sealed[ROLE_KEYS_SEALED_BYTES];
    for (int day = 0; day < ROLE_TOKEN_DAYS; day++) {
        for (int service = 0; service < SIGNING_FIRST_SERVICES; service++) {
            memset(keys.day[day].key[service], 16 * day + service + 1, SIGNING_KEY_BYTES);
        }
    }
    assert_int_equal(role_keys_seal(key, "WEITA", nonce, &keys, sealed), STATUS_OK);
    assert_memory_equal(sealed + sizeof(sealed) - sizeof(tag), tag, sizeof(tag));
    struct bytes whole = bytes_of(sealed, sizeof(sealed));
    assert_int_equal(role_keys_open(key, "WEITA", whole, &opened), STATUS_OK);
    assert_memory_equal(&opened, &keys, sizeof(keys));
    assert_int_equal(role_keys_open(key, "WEITB", whole, &opened), STATUS_CORRUPT);
}

TEST(keys_of_a_later_service_are_bound_to_access_key_and_service)
{
    const struct role_service_keys keys = {.key = {{7}, {8}}};
    struct role_service_keys opened;
    uint8_t sealed[ROLE_SERVICE_KEYS_SEALED_BYTES];
    assert_int_equal(role_service_keys_seal(key, "WEITA", "sqs", nonce, &keys, sealed), STATUS_OK);
    struct bytes whole = bytes_of(sealed, sizeof(sealed));
    assert_int_equal(role_service_keys_open(key, "WEITA", "sqs", whole, &opened), STATUS_OK);
    assert_memory_equal(&opened, &keys, sizeof(keys));

    assert_int_equal(role_service_keys_open(key, "WEITB", "sqs", whole, &opened), STATUS_CORRUPT);
    assert_int_equal(role_service_keys_open(key, "WEITA", "sns", whole, &opened), STATUS_CORRUPT);
    assert_int_equal(role_service_keys_open(key, "WEITAs", "qs", whole, &opened), STATUS_CORRUPT);
    whole.size--;
    assert_int_equal(role_service_keys_open(key, "WEITA", "sqs", whole, &opened), STATUS_CORRUPT);
}

TEST(the_longest_message_makes_a_token_that_brokers_read)
{
    static const uint8_t message[ROLE_TOKEN_MESSAGE_MAX + 1];
    for (size_t size = ROLE_TOKEN_MESSAGE_MAX; size <= sizeof(message); size++) {
        struct arena arena = {0};
        struct bytes text, read;
        assert_int_equal(role_token_sign(bytes_of(message, size), key, &arena, &text), STATUS_OK);
        assert_int_equal(role_token_read(text, &arena, &read),
                         size == ROLE_TOKEN_MESSAGE_MAX ? STATUS_OK : STATUS_INVALID);
        arena_release(&arena);
    }
}
