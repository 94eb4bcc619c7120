#include "lib/kafka_topic/consumer.h"

#include <stdio.h>

#include "tests/support/test.h"

static void note_assigned(struct bytes topic, uint32_t partition, void *context)
{
    char *text = context;
    (void)snprintf(text + strlen(text), 20, "%.*s/%u ", (int)topic.size, (const char *)topic.data,
                   partition);
}

TEST(an_assignment_is_read_up_to_its_user_data_and_never_beyond_its_end)
{
    static const uint8_t whole[] = {0, 3, 0, 0, 0, 2, 0, 1,   'a', 0,   0,   0,   2,
                                    0, 0, 0, 0, 0, 0, 1, 2,   0,   2,   'b', 'c', 0,
                                    0, 0, 1, 0, 0, 0, 7, 255, 255, 255, 255};
    for (size_t size = 0; size <= sizeof(whole); size++) {
        char text[100] = "";
        bool is_whole = size >= sizeof(whole) - 4;
        assert_int_equal(kafka_assignment_each(bytes_of(whole, size), note_assigned, text),
                         is_whole || size == 0);
        assert_int_equal(strcmp(text, "a/0 a/258 bc/7 ") == 0, is_whole);
    }
}

TEST(the_offsets_that_a_recovery_skips_are_no_lag)
{
    const uint64_t jump = UINT64_C(1) << 40;
    assert_int_equal(kafka_records_between(5, 12), 7);
    assert_int_equal(kafka_records_between(12, 5), 0);
    assert_int_equal(kafka_records_between(12, jump + 12), 0);
    assert_int_equal(kafka_records_between(5, 2 * jump + 12), 7);
    assert_int_equal(kafka_records_between(15, jump + 12), 0);
}
