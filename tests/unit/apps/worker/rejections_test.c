/* Three workers on a fake clock. The first that does not yield sends a request every second. */
#include "apps/worker/rejections.h"

#include "lib/aws/tree.h"
#include "tests/support/test.h"

enum { WORKERS = 3, WORK = 7, SECOND = 1000, HOUR_S = 3600 };

static struct {
    struct rejections workers[WORKERS];
    int64_t now_ms;
    unsigned runner, moves, accepted, given_up;
    bool is_last_older;
} w;

static void exchange(size_t to)
{
    for (size_t from = 0; from < WORKERS; from++) {
        struct json json = {0};
        struct arena arena = {0};
        const struct value *heartbeat = NULL;
        json_object_begin(&json, NULL);
        if (from + 1 < WORKERS || !w.is_last_older) {
            rejections_write(&w.workers[from], w.now_ms, &json);
        }
        json_object_end(&json);
        assert_int_equal(tree_read(&arena, buf_bytes(&json.out), &heartbeat), STATUS_OK);
        if (from != to) {
            rejections_add_peer(&w.workers[to], heartbeat);
        }
        arena_release(&arena);
        json_release(&json);
    }
    rejections_decide(&w.workers[to], w.now_ms, true);
}

/* `rejected` has a bit for each worker. */
static void run(unsigned seconds, unsigned rejected)
{
    while (seconds-- > 0) {
        unsigned runner = WORKERS;
        w.now_ms += SECOND;
        for (unsigned i = WORKERS; i-- > 0;) {
            exchange(i);
            runner = rejections_yield(&w.workers[i], WORK) ? runner : i;
        }
        assert_true(runner < WORKERS);
        w.moves += runner != w.runner;
        w.runner = runner;
        bool is_rejected = (rejected >> runner & 1) != 0;
        bool may_move =
            rejections_note(&w.workers[runner], w.now_ms, WORK, 1, is_rejected ? 403 : 200);
        w.accepted += !is_rejected;
        w.given_up += is_rejected && !may_move;
    }
}

TEST(the_work_finds_the_one_worker_that_is_accepted_and_returns_after_a_repair)
{
    memset(&w, 0, sizeof(w));
    run(HOUR_S, 3);
    assert_in_range(w.accepted, HOUR_S - 60, HOUR_S);
    assert_in_range(w.moves, 2, 24);
    assert_int_equal(w.given_up, 0);
    run(HOUR_S, 0);
    assert_int_equal(w.runner, 0);
}

TEST(work_that_all_fail_at_moves_ever_more_rarely)
{
    memset(&w, 0, sizeof(w));
    run(6 * HOUR_S, 7);
    assert_in_range(w.moves, 3, 9);
    assert_in_range(w.given_up, 6 * HOUR_S - 60, 6 * HOUR_S);
}

TEST(nothing_moves_for_single_rejections_or_beside_an_older_worker)
{
    memset(&w, 0, sizeof(w));
    for (int i = 0; i < 20; i++) {
        run(5, 7);
        run(1, 0);
    }
    w.is_last_older = true;
    run(60, 1);
    assert_int_equal(w.moves, 0);
}
