/* What the search leaves out: times, retries, barriers and replays. */
#include "apps/topics/fanout/fanout.h"

#include "base/minmax.h"
#include "tests/support/test.h"

enum { DAY_MS = 24 * 3600 * 1000 };

static struct fanout_limits limits = {1000, 100, 1000, 10, 1000, 0, 0};
static const struct fanout_failure away = {.keep_until_ms = DAY_MS, .is_away = true};
static const struct fanout_failure kept = {.keep_until_ms = DAY_MS};
static struct fanout_pass pass;
static struct fanout_source source;
static const struct fanout_item *sent;

static void begin(bool is_ordered, uint64_t messages, uint64_t barrier)
{
    fanout_pass_init(&pass, &limits, 0);
    fanout_source_init(&source, &pass, is_ordered);
    for (uint64_t i = 0; i < messages; i++) {
        (void)fanout_offer(&source, 1, (struct fanout_message){i, &pass, 1, i == barrier});
        fanout_pass_advance(&pass, i + 1);
    }
}

/* ---- a subscriber with three retries, which responds at once ---- */

enum { MESSAGES = 20000, RETRIES = 3, RETRY_MS = 20000, MINUTE_MS = 60000 };

static struct {
    bool (*fails)(uint64_t offset);
    struct fanout_failure failure;
    uint64_t now_ms;
    unsigned requests, writes, accepted, repeated, given_up;
    bool is_accepted[MESSAGES];
} s;

static bool all(uint64_t offset)
{
    return offset < MESSAGES;
}

static bool none(uint64_t offset)
{
    return !all(offset);
}

static bool odd(uint64_t offset)
{
    return offset % 2 == 1;
}

static bool all_but_three(uint64_t offset)
{
    return offset != 3000 && offset != 9000 && offset != MESSAGES - 1;
}

static bool all_but_one(uint64_t offset)
{
    return offset != 2000;
}

static void subscribe(bool (*fails)(uint64_t offset), struct fanout_failure failure, uint32_t spans)
{
    memset(&s, 0, sizeof(s));
    s.fails = fails;
    s.failure = failure;
    limits.spans = limits.stored_spans = spans;
    begin(false, MESSAGES, FANOUT_NONE);
    s.now_ms = 1;
}

static void respond(uint64_t offset)
{
    bool is_expired = s.now_ms >= DAY_MS, accepts = !is_expired && !s.fails(offset);
    s.requests += !is_expired;
    s.failure.retry_ms = sent->retries < RETRIES ? s.now_ms + RETRY_MS : FANOUT_NONE;
    if (accepts || is_expired || !fanout_failed(&source, s.now_ms, offset, s.failure)) {
        fanout_done(&source, s.now_ms, offset, 1, accepts);
        ++*(!accepts ? &s.given_up : s.is_accepted[offset] ? &s.repeated : &s.accepted);
        s.is_accepted[offset] |= accepts;
    }
    assert_true(source.parked.spans.count <= limits.spans);
}

static void run_until(uint64_t end_ms)
{
    while (s.now_ms < end_ms) {
        if (fanout_send(&source, s.now_ms, &sent) > 0) {
            respond(sent->message.offset);
        } else if (fanout_needs_read(&source)) {
            assert_true(
                fanout_load(&source, s.now_ms,
                            (struct fanout_message){fanout_wanted(&source), &pass, 1, false}));
        } else if (fanout_cursor_change(&source, s.now_ms) != FANOUT_UNCHANGED) {
            fanout_cursor_written(&source, s.now_ms);
            s.writes++;
        } else {
            assert_true(fanout_due_ms(&source) > s.now_ms);
            s.now_ms = min_u64(fanout_due_ms(&source), end_ms);
        }
    }
}

static void restart(bool reads_detail)
{
    uint64_t open[FANOUT_OPEN_MAX];
    struct buf detail = {0};
    struct fanout_cursor cursor = fanout_cursor(&source, s.now_ms, open, &detail);
    cursor.detail.size *= reads_detail;
    fanout_source_release(&source);
    fanout_source_init(&source, &pass, false);
    fanout_restore(&source, s.now_ms, cursor);
    buf_release(&detail);
}

static void expect_end(unsigned accepted)
{
    run_until(DAY_MS + MINUTE_MS);
    assert_int_equal(s.accepted, accepted);
    assert_true(fanout_is_idle(&source));
    fanout_source_release(&source);
}

TEST(a_subscriber_that_is_away_for_a_day_costs_one_write_and_few_retries)
{
    subscribe(all, away, MESSAGES);
    run_until(DAY_MS);
    assert_in_range(s.requests, MESSAGES, MESSAGES + 1000);
    assert_int_equal(s.writes, 1);
    assert_int_equal(fanout_checkpoint(&pass), MESSAGES);
    expect_end(0);
    assert_int_equal(s.given_up, MESSAGES);
}

TEST(each_message_gets_exactly_its_retries_also_over_a_restart)
{
    subscribe(odd, (struct fanout_failure){0}, MESSAGES);
    run_until(RETRY_MS);
    assert_int_equal(s.accepted, MESSAGES / 2);
    assert_int_equal(s.requests, MESSAGES);
    assert_int_equal(fanout_retried(&source), MESSAGES / 2);
    run_until(RETRY_MS * 3 / 2);
    restart(true);
    expect_end(MESSAGES / 2);
    assert_int_equal(s.requests, MESSAGES + RETRIES * MESSAGES / 2);
}

TEST(more_failures_than_spans_cause_only_repetitions)
{
    for (int reads_detail = 0; reads_detail < 2; reads_detail++) {
        subscribe(odd, kept, 64);
        run_until(2);
        assert_int_equal(s.accepted, MESSAGES / 2);
        restart(reads_detail);
        s.fails = none;
        expect_end(MESSAGES);
        assert_in_range(s.repeated, 1, MESSAGES / 2);
    }
    subscribe(odd, (struct fanout_failure){0}, 64);
    run_until(UINT64_C(10) * MINUTE_MS);
    assert_int_equal(fanout_oldest(&source), FANOUT_NONE);
    expect_end(MESSAGES / 2);
}

TEST(a_run_of_bad_messages_that_looks_like_an_outage_holds_up_no_other)
{
    subscribe(all_but_three, away, 1000);
    run_until(RETRY_MS);
    assert_int_equal(s.accepted, 3);
    run_until(UINT64_C(10) * MINUTE_MS);
    s.fails = none;
    expect_end(MESSAGES);
}

TEST(a_good_message_within_such_a_run_is_sent_at_once)
{
    subscribe(all_but_one, away, MESSAGES);
    run_until(2);
    assert_int_equal(s.requests, MESSAGES);
    assert_int_equal(s.accepted, 1);
    s.fails = none;
    expect_end(MESSAGES);
}

TEST(after_an_outage_one_success_brings_all_kept_messages_and_gives_up_one_at_most)
{
    subscribe(all, kept, 1000);
    run_until(UINT64_C(10) * MINUTE_MS);
    assert_int_equal(s.given_up, 0);
    s.fails = odd;
    run_until(UINT64_C(15) * MINUTE_MS);
    assert_int_equal(s.accepted, MESSAGES / 2);
    assert_in_range(s.given_up, 1, s.accepted + s.repeated);
    expect_end(MESSAGES / 2);
}

TEST(messages_that_fail_among_accepted_ones_are_kept_while_none_is_repeated)
{
    subscribe(odd, kept, 2 * MESSAGES);
    run_until(UINT64_C(60) * MINUTE_MS);
    assert_int_equal(s.given_up, 0);
    s.fails = none;
    expect_end(MESSAGES);
    assert_int_equal(s.repeated, 0);
}

TEST(a_barrier_is_a_batch_of_its_own)
{
    const uint32_t batches[] = {3, 1, 10, 2};
    begin(true, 16, 3);
    for (size_t i = 0; i < 4; i++) {
        assert_int_equal(fanout_send(&source, 0, &sent), batches[i]);
        fanout_done(&source, 0, sent->message.offset, batches[i], true);
    }
    assert_true(fanout_is_idle(&source));
    fanout_source_release(&source);
}

TEST(a_replay_keeps_its_cursor_until_its_last_message_is_delivered)
{
    begin(true, 0, FANOUT_NONE);
    fanout_restore(&source, 0, (struct fanout_cursor){.offset = 7});
    fanout_detach(&source);
    assert_true(fanout_load(&source, 0, (struct fanout_message){7, &pass, 1, false}));
    fanout_skip(&source, 8, FANOUT_NONE);
    assert_int_equal(fanout_send(&source, 0, &sent), 1);
    assert_int_equal(fanout_cursor_change(&source, 0), FANOUT_UNCHANGED);
    fanout_done(&source, 0, 7, 1, true);
    assert_int_equal(fanout_cursor_change(&source, 0), FANOUT_DELETE);
    fanout_source_release(&source);
}

#define ARRIVAL_MS UINT64_C(1800000000123)

/* Replaces the source by one from its cursor, which is read as in release 1.0. Returns the time. */
static uint64_t restore_with_time(uint64_t read_end)
{
    uint64_t open[FANOUT_OPEN_MAX];
    struct buf plain = {0}, timed = {0};
    struct fanout_cursor cursor = fanout_cursor(&source, 1, open, &plain);
    assert_int_equal(fanout_detail_time(cursor.detail), 0);
    assert_int_equal(fanout_timed_detail(cursor, read_end, ARRIVAL_MS, &timed), STATUS_OK);
    cursor.detail = buf_bytes(&timed);
    bool is_ordered = source.is_ordered;
    fanout_source_release(&source);
    fanout_source_init(&source, &pass, is_ordered);
    fanout_restore(&source, 1, cursor);
    uint64_t newest_ms = fanout_detail_time(cursor.detail);
    buf_release(&plain);
    buf_release(&timed);
    return newest_ms;
}

TEST(a_cursor_with_a_time_repeats_nothing_and_keeps_its_retries)
{
    static const uint8_t detail[] = {90, 5, 3, 2, 0}; /* below 90, [5, 8) has had two retries */
    begin(false, 0, FANOUT_NONE);
    fanout_restore(&source, 1,
                   (struct fanout_cursor){.offset = 5, .detail = bytes_of(detail, sizeof(detail))});
    assert_int_equal(restore_with_time(89), 0);
    assert_int_equal(restore_with_time(90), ARRIVAL_MS);
    assert_int_equal(source.next, 90);
    assert_int_equal(source.parked.spans.count, 1);
    assert_int_equal(source.parked.spans.items[0].to, 8);
    assert_int_equal(source.parked.spans.items[0].retries, 2);
    assert_int_equal(fanout_rollback_offset(&source, 10, 40), 5);
    assert_int_equal(fanout_rollback_offset(&source, 3, 40), 3);
    fanout_source_release(&source);
}

TEST(a_replay_has_a_time_and_goes_back_only_as_far_as_the_log)
{
    for (int is_ordered = 0; is_ordered < 2; is_ordered++) {
        begin(is_ordered != 0, 0, FANOUT_NONE);
        fanout_restore(&source, 1, (struct fanout_cursor){.offset = 70});
        fanout_detach(&source);
        assert_int_equal(restore_with_time(90), ARRIVAL_MS);
        fanout_detach(&source);
        assert_int_equal(fanout_wanted(&source), 70);
        assert_int_equal(source.parked.spans.count, 0);
        assert_int_equal(fanout_rollback_offset(&source, 10, 40), 40);
        assert_int_equal(restore_with_time(69), 0);
        fanout_source_release(&source);
    }
}
