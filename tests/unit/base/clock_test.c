#include "base/clock.h"

#include "tests/support/test.h"

TEST(a_wait_without_news_lasts_until_its_moment)
{
    pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    pthread_cond_t news = PTHREAD_COND_INITIALIZER;
    uint64_t began_ms = clock_steady_ms();
    const struct timespec until = clock_after_ms(30);
    assert_int_equal(pthread_mutex_lock(&lock), 0);
    while (clock_wait(&news, &lock, until)) {
    }
    assert_int_equal(pthread_mutex_unlock(&lock), 0);
    assert_true(clock_steady_ms() - began_ms >= 30);
}

TEST(whole_seconds_are_not_left_in_the_nanoseconds)
{
    const struct timespec span = clock_timespec(2500001);
    assert_int_equal(span.tv_sec, 2);
    assert_int_equal(span.tv_nsec, 500001000);
}
