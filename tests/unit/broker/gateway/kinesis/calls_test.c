#include "broker/gateway/kinesis/calls.h"
#include "tests/support/test.h"

enum { BROKERS = 3, PING_MS = 200 };

static struct calls calls[BROKERS];

static void all_begin(const char *limits)
{
    struct error error;
    for (int i = 0; i < BROKERS; i++) {
        calls_release(&calls[i]);
        assert_int_equal(calls_init(&calls[i], limits, &error), STATUS_OK);
    }
}

static void all_tell(uint64_t now_ms)
{
    for (uint32_t from = 0; from < BROKERS; from++) {
        Weir__CallCount **list = NULL;
        size_t count = calls_tell(&calls[from], now_ms, &list);
        for (uint32_t to = 0; to < BROKERS; to++) {
            if (to != from) {
                calls_hear(&calls[to], from + 1, 7, list, count, now_ms);
            }
        }
    }
}

/* How many of the calls that come to `brokers` of them, one each 10 ms and broker, are taken. */
static int flood(uint64_t from_ms, uint64_t ms, int brokers)
{
    int taken = 0;
    for (uint64_t now_ms = from_ms; now_ms < from_ms + ms; now_ms += 10) {
        for (int i = 0; i < brokers; i++) {
            taken += calls_allow(&calls[i], API_ListStreams, (struct bytes){0}, now_ms);
        }
        if (now_ms % PING_MS == 0) {
            all_tell(now_ms);
        }
    }
    return taken;
}

TEST(one_broker_gives_the_whole_rate)
{
    all_begin("aws"); /* 5 a second, and as many at once */
    assert_in_range(flood(10000, 10000, 1), 54, 55);
}

TEST(the_rate_holds_for_all_brokers_together)
{
    all_begin("aws");
    int first = flood(10000, 1000, BROKERS);
    assert_in_range(first, 5, 15); /* before they had heard of one another */
    assert_in_range(first + flood(11000, 19000, BROKERS), 95, 115);
}

TEST(who_was_quiet_has_it_back_after_two_seconds)
{
    all_begin("aws");
    (void)flood(10000, 1000, BROKERS);
    all_tell(11000);
    assert_int_equal(flood(13400, 10, 1), 1);
    for (int i = 0; i < 4; i++) {
        assert_true(calls_allow(&calls[0], API_ListStreams, (struct bytes){0}, 13400));
    }
    assert_false(calls_allow(&calls[0], API_ListStreams, (struct bytes){0}, 13400));
}

TEST(a_broker_that_starts_again_counts_from_nothing)
{
    Weir__CallCount one = WEIR__CALL_COUNT__INIT, *list = &one;
    all_begin("aws");
    one.operation = (char *)(uintptr_t) "ListStreams";
    one.count = 1000000;
    calls_hear(&calls[0], 2, 7, &list, 1, 10000);
    assert_false(calls_allow(&calls[0], API_ListStreams, (struct bytes){0},
                             10900)); /* a second's debt, no more */
    assert_true(calls_allow(&calls[0], API_ListStreams, (struct bytes){0}, 11300));
    one.count = 3;
    calls_hear(&calls[0], 2, 7, &list, 1, 20000); /* an old ping */
    assert_true(calls_allow(&calls[0], API_ListStreams, (struct bytes){0}, 20000));
    calls_hear(&calls[0], 2, 8, &list, 1, 20000);
    assert_true(calls_allow(&calls[0], API_ListStreams, (struct bytes){0}, 20000));
    assert_false(calls_allow(&calls[0], API_ListStreams, (struct bytes){0}, 20000));
}

TEST(what_is_not_limited_and_not_known_is_passed_over)
{
    Weir__CallCount one = WEIR__CALL_COUNT__INIT, *list = &one;
    all_begin("off");
    assert_int_equal(flood(10000, 1000, BROKERS), 300);
    one.operation = (char *)(uintptr_t) "MakeCoffee"; /* of a newer broker */
    one.count = 5;
    calls_hear(&calls[0], 2, 7, &list, 1, 20000);
    all_begin("aws");
}

/* KCL and Flink ask about the consumers of all of their streams when they start. */
TEST(each_stream_has_the_whole_rate_of_what_counts_for_streams)
{
    all_begin("aws");
    for (uint32_t i = 0; i < 2000; i++) {
        struct bytes stream = bytes_of(&i, sizeof(i));
        for (int call = 0; call < 5; call++) {
            assert_true(calls_allow(&calls[0], API_ListStreamConsumers, stream, 10000));
        }
        assert_false(calls_allow(&calls[0], API_ListStreamConsumers, stream, 10000));
        assert_true(calls_allow(&calls[0], API_DescribeStreamConsumer, stream, 10000));
        assert_true(calls_allow(&calls[0], API_ListStreamConsumers, stream, 10200));
        assert_false(calls_allow(&calls[0], API_ListStreamConsumers, stream, 10200));
    }
    all_begin("off");
}
