/* An application's text, and behind a zero byte the lines of a replay: what is planned also runs. */
#include "lib/sql/task/task.h"
#include "tests/fuzz/fuzz.h"

static bool ignore(void *context, struct bytes lines)
{
    (void)context;
    (void)lines;
    return true;
}

static void plan_and_run(const uint8_t *data, size_t size, const struct plan_given *given)
{
    const uint8_t *zero = size > 0 ? memchr(data, 0, size) : NULL;
    size_t length = zero ? (size_t)(zero - data) : size;
    struct sql_errors errors = {0};
    struct plan *plan = plan_new(bytes_of(data, length), given, &errors);
    if (!plan) {
        struct buf text = {0};
        for (size_t i = 0; i < errors.count; i++) {
            sql_error_print(&errors.list[i], "sql", bytes_of(data, length), &text);
        }
        buf_release(&text);
        return;
    }
    struct buf text = {0};
    plan_explain(plan, &text);
    const struct task_limits limits = {.memory = 16 << 20};
    struct replay *replay = replay_new(plan, &limits, ignore, NULL);
    if (replay && zero && replay_lines(replay, bytes_of(zero + 1, size - length - 1))) {
        (void)replay_end(replay);
    }
    replay_free(replay);
    buf_release(&text);
    plan_free(plan);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    plan_and_run(data, size, NULL);
    plan_and_run(data, size, &(struct plan_given){.is_bounded = true});
    return 0;
}
