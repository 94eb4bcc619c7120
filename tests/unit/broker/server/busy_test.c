#include "broker/server/busy.h"

#include "tests/support/test.h"

TEST(a_loop_is_as_busy_as_in_its_last_ten_seconds)
{
    struct busy busy = {0};
    struct busy_sample now = {.at_us = 5000000, .cpu_us = 700000};
    for (int second = 0; second <= BUSY_SAMPLES; second++) {
        assert_int_equal(busy.permille, 0);
        now.at_us += 1000000;
        now.cpu_us += 950000;
        busy_note(&busy, now);
    }
    assert_int_equal(busy.permille, 950);
    now.at_us += 1000000;
    busy_note(&busy, now);
    assert_int_equal(busy.permille, 855);
}
