/* The memo of what a shard has sent to another cluster. */
#include "apps/delivery/destination/weir/history.h"

#include "tests/support/test.h"

static struct sent_span span_of(uint32_t tag, uint64_t first, uint64_t last)
{
    return (struct sent_span){7, tag, {first, 1}, {last, 3}, 1800000000};
}

TEST(a_lease_has_one_span_and_only_its_run_reads_it)
{
    struct sent_history history = {.run = 2, .stream = UINT32_MAX, .recoveries = 5};
    const struct sent_span spans[] = {span_of(1, 0, 9), span_of(1, 10, 19), span_of(2, 20, 29)};
    for (size_t i = 0; i < 3; i++) {
        history_add(&history, &spans[i]);
    }
    const struct lease_memo memo = history_write(&history, 1000);
    const struct sent_history read = history_read(&memo, 2);
    const struct sent_span wanted[] = {span_of(1, 0, 19), spans[2]};
    assert_int_equal(read.count, 2);
    assert_memory_equal(read.spans, wanted, sizeof(wanted));
    assert_true(read.stream == UINT32_MAX && read.recoveries == 5 && !read.is_cut);
    assert_int_equal(history_read(&memo, 3).count, 0);
    assert_int_equal(history_read(&(struct lease_memo){"1800000000000 2 5 0 1/2"}, 2).count, 0);
    const struct lease_memo later = history_write(&(struct sent_history){0}, 65536);
    assert_true(strcmp(later.text, memo.text) > 0);
}

TEST(the_newest_spans_stay_and_the_memo_says_that_others_are_gone)
{
    struct sent_history history = {0};
    for (uint32_t tag = UINT32_MAX - 20; tag < UINT32_MAX; tag++) {
        const struct sent_span span = span_of(tag, UINT64_MAX - 1, UINT64_MAX);
        history_add(&history, &span);
    }
    const struct lease_memo memo = history_write(&history, 1800000000000);
    const struct sent_history read = history_read(&memo, 0);
    assert_true(read.is_cut && read.count >= 3);
    assert_int_equal(read.spans[read.count - 1].tag, UINT32_MAX - 1);
}
