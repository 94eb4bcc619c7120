#include "base/hex.h"
#include "tests/support/test.h"

TEST(uuids_have_their_groups_and_random_ones_their_marks)
{
    uint8_t bytes[UUID_BYTES];
    char text[UUID_TEXT_BYTES];
    for (size_t i = 0; i < sizeof(bytes); i++) {
        bytes[i] = (uint8_t)(0xf0 - 15 * i);
    }
    uuid_write(bytes, text);
    assert_string_equal(text, "f0e1d2c3-b4a5-9687-7869-5a4b3c2d1e0f");
    uuid_write_random(bytes, text);
    assert_string_equal(text, "f0e1d2c3-b4a5-4687-b869-5a4b3c2d1e0f");
    hex_write(bytes, 0, text);
    assert_string_equal(text, "");
}
