/* The note in which a slot's lease keeps positions. */
#include "apps/analytics/definition/definition.h"
#include "tests/support/test.h"

#define NOW INT64_C(1772359200000)

enum { OLD_BYTES = 20 };

TEST(a_note_of_557dabd_is_read)
{
    uint8_t note[POSITIONS_MAX * OLD_BYTES];
    struct position read[POSITIONS_MAX];
    for (size_t count = 1; count <= POSITIONS_MAX; count++) {
        uint8_t *last = note + (count - 1) * OLD_BYTES;
        put_u64(last, count * 8);
        put_u32(last + 8, 3);
        put_u64(last + 12, (uint64_t)NOW + count);
        assert_int_equal(positions_read(bytes_of(note, count * OLD_BYTES), read), count);
        for (size_t i = 0; i < count; i++) {
            assert_int_equal(read[i].id, (i + 1) * 8);
            assert_int_equal(read[i].begin, 3);
            assert_int_equal(read[i].time_ms, (uint64_t)NOW + i + 1);
            assert_int_equal(read[i].from_ms, 0);
        }
    }
}

TEST(a_note_of_later_releases_says_from_when_records_are_needed)
{
    uint8_t note[POSITION_BYTES] = {[OLD_BYTES] = 9};
    struct position read[POSITIONS_MAX];
    put_u64(note + 12, (uint64_t)NOW);
    assert_int_equal(positions_read(bytes_of(note, sizeof(note)), read), 1);
    assert_int_equal(read[0].from_ms, NOW - 2000);
}
