/* What ORC's specification gives as examples. */
#include "apps/delivery/orc/runs.h"

#include "base/cleanup.h"
#include "tests/support/test.h"

enum { MANY = 100 };

TEST(bytes_that_repeat_are_a_run)
{
    static const uint8_t run[] = {0x61, 0x00}, plain[] = {0xfe, 0x44, 0x45}, none[MANY] = {0};
    AUTO(buf_release) struct buf out = {0};
    assert_int_equal(runs_of_bytes(bytes_of(none, sizeof(none)), &out), STATUS_OK);
    assert_int_equal(out.size, sizeof(run));
    assert_memory_equal(out.data, run, sizeof(run));
    out.size = 0;
    assert_int_equal(runs_of_bytes(bytes_of("DE", 2), &out), STATUS_OK);
    assert_int_equal(out.size, sizeof(plain));
    assert_memory_equal(out.data, plain, sizeof(plain));
}

TEST(numbers_with_one_step_are_a_run)
{
    static const uint8_t same[] = {0x61, 0x00, 0x07}, falls[] = {0x61, 0xff, 0x64},
                         plain[] = {0xfb, 0x02, 0x03, 0x06, 0x07, 0x0b};
    static const int64_t mixed[] = {2, 3, 6, 7, 11};
    int64_t numbers[MANY];
    AUTO(buf_release) struct buf out = {0};
    for (int i = 0; i < MANY; i++) {
        numbers[i] = 7;
    }
    assert_int_equal(runs_of_numbers(numbers, MANY, false, &out), STATUS_OK);
    for (int i = 0; i < MANY; i++) {
        numbers[i] = MANY - i;
    }
    assert_int_equal(runs_of_numbers(numbers, MANY, false, &out), STATUS_OK);
    assert_int_equal(runs_of_numbers(mixed, 5, false, &out), STATUS_OK);
    assert_int_equal(out.size, sizeof(same) + sizeof(falls) + sizeof(plain));
    assert_memory_equal(out.data, same, sizeof(same));
    assert_memory_equal(out.data + sizeof(same), falls, sizeof(falls));
    assert_memory_equal(out.data + sizeof(same) + sizeof(falls), plain, sizeof(plain));
}

TEST(numbers_at_the_ends_of_their_range_have_no_step)
{
    static const int64_t numbers[] = {INT64_MIN, INT64_MAX, INT64_MIN, INT64_MAX};
    AUTO(buf_release) struct buf out = {0};
    assert_int_equal(runs_of_numbers(numbers, 4, true, &out), STATUS_OK);
    assert_int_equal(out.data[0], 0xfc);
    assert_int_equal(out.size, 1 + 4 * 10);
}
