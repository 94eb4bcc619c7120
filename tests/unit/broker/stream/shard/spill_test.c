/* Spilled tokens, with a real store. The batches go only to the table, not to the log. */
#include "broker/stream/shard/spill.h"

#include <errno.h>
#include <malloc.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <sys/resource.h>

#include "base/rng.h"
#include "broker/stream/shard/internal.h"
#include "tests/support/test.h"
#include "tests/unit/broker/stream/shard/world.h"

static const uint64_t FIRST_CALL_MS = UINT64_C(1800000000000);

/* Its append time is that of a shard with 1,000 calls a second. */
static struct batch_header call_at(uint64_t call, uint32_t attempt, uint64_t offset)
{
    struct batch_header h = {
        .base_offset = offset, .count = 1, .append_ms = FIRST_CALL_MS + offset};
    struct rng rng;
    rng_init(&rng, call);
    uint8_t hash[CALL_TOKEN_CALL_BYTES] = {0}, signature[8];
    put_u64(hash, rng_next(&rng));
    put_u64(signature, offset);
    call_token_make(hash, &(struct call_attempt){attempt, offset / 1000, signature}, h.dedup_token);
    return h;
}

static void add_call(struct shard *shard, struct batch_header h)
{
    producers_wrote(shard, &h, false);
}

static void add_calls(struct shard *shard, uint64_t first, uint64_t end)
{
    for (uint64_t i = first; i < end; i++) {
        add_call(shard, call_at(i, 1, i));
        world_await_spill(shard);
    }
}

/* -1: it is new. -2: that is not known, even after a read. */
static int64_t original_of(struct shard *shard, struct batch_header h)
{
    struct token_batch original;
    enum status status = shard_find_original(shard, &h, &original);
    for (int i = 0; i < 2 && status == STATUS_BUSY; i++) { /* a chunk may come meanwhile */
        world_await_spill(shard);
        status = shard_find_original(shard, &h, &original);
    }
    return status == STATUS_EXISTS ? (int64_t)original.base : status == STATUS_OK ? -1 : -2;
}

static struct shard *open_shard(struct world *w)
{
    world_open(w);
    world_settle(w);
    assert_true(world_shard(w, 1)->producers_built);
    return world_shard(w, 1);
}

static size_t heap_kib(void)
{
    const struct mallinfo2 info = mallinfo2();
    return (info.uordblks + info.hblkhd) / 1024;
}

TEST(a_leader_at_the_quota_knows_the_whole_window_in_less_memory_than_release_1_0)
{
    enum { END = TOKENS_MAX + 100000, RELEASE_1_0_KIB = 3584 };
    struct world w = {0};
    struct shard *shard = open_shard(&w);
    size_t before = heap_kib();
    uint32_t delayed = 0;
    for (uint64_t i = 0; i < END; i++) {
        const struct batch_header h = call_at(i, 1, i);
        struct token_batch original;
        enum status status = shard_find_original(shard, &h, &original);
        assert_int_not_equal(status, STATUS_EXISTS);
        delayed += status == STATUS_BUSY ? 1 : 0;
        add_calls(shard, i, i + 1);
        if (i % 1000 == 0) {
            assert_in_range(heap_kib(), 0, before + RELEASE_1_0_KIB);
        }
    }
    assert_in_range(delayed, 0, 3);
    for (uint64_t i = END - TOKENS_MAX; i < END; i += 997) {
        assert_int_equal(original_of(shard, call_at(i, 2, END)), i);
    }
    assert_int_equal(original_of(shard, call_at(0, 2, END)), -1);

    struct batch_header similar = call_at(END / 2, 2, END);
    similar.dedup_token[CALL_TOKEN_CALL_BYTES - 1] = 1; /* the filter does not see this byte */
    assert_int_equal(original_of(shard, similar), -1);

    for (uint64_t i = END; i <= END + TOKEN_EXPIRY_MS; i += 1000) {
        add_calls(shard, i, i + 1);
    }
    assert_null(shard->spill);
    world_close(&w);
}

TEST(spilling_changes_no_result_with_reused_ids_and_truncations)
{
    struct world w = {0};
    struct shard *shard = open_shard(&w);
    struct token_table all = {0};
    struct rng rng;
    rng_init(&rng, 1);
    uint64_t end = 0;
    for (uint32_t step = 1; step <= 400000; step++) {
        uint64_t earlier = rng_between(&rng, 0, end);
        const struct batch_header h = call_at(step % 4 == 0 ? earlier : end, 1, end);
        add_call(shard, h);
        assert_int_equal(token_table_add(&all, &h), STATUS_OK);
        end++;
        if (step % 130000 == 0 || step == 57344) { /* the latter: while a chunk is written */
            end = step == 57344 ? 5000 : end - 70000;
            producers_cut(shard, end);
            token_table_truncate(&all, end);
        }
        if (step % 199 == 0) {
            uint64_t call = rng_between(&rng, 0, end + end / 4);
            const struct batch_header again = call_at(call, 1 + step % 2, call);
            token_table_index(&all);
            const struct token_batch known = token_table_find(&all, &again);
            assert_int_equal(original_of(shard, again), known.count > 0 ? (int64_t)known.base : -1);
            world_await_spill(shard);
        }
    }
    token_table_clear(&all);
    world_close(&w);
}

TEST(a_storm_of_late_retries_ends)
{
    enum { RETRIES = 1024, AT_ONCE = 64 };
    struct world w = {0};
    struct shard *shard = open_shard(&w);
    add_calls(shard, 0, 60000);
    bool is_found[RETRIES] = {false};
    for (uint32_t attempt = 0; attempt < 10 * RETRIES; attempt++) {
        uint32_t i = attempt % RETRIES;
        const struct batch_header h = call_at(i, 2, i);
        is_found[i] = is_found[i] || shard_has(shard, &h) > 0;
        if (attempt % AT_ONCE == 0) {
            world_await_spill(shard);
        }
    }
    for (uint32_t i = 0; i < RETRIES; i++) {
        assert_true(is_found[i]);
    }
    world_close(&w);
}

static sem_t sync_may_end;

static void sync_slowly(struct task *task)
{
    (void)task;
    (void)sem_wait(&sync_may_end);
}

static void slow_sync_ended(struct task *task)
{
    (void)task;
    (void)sem_destroy(&sync_may_end);
}

TEST(a_search_does_not_wait_for_a_sync)
{
    struct world w = {0};
    struct shard *shard = open_shard(&w);
    add_calls(shard, 0, 60000);
    assert_int_equal(sem_init(&sync_may_end, 0, 0), 0);
    struct task slow = {.run = sync_slowly, .done = slow_sync_ended};
    store_submit(w.broker[1].store, &slow);
    assert_int_equal(original_of(shard, call_at(5, 2, 5)), 5);
    assert_int_equal(sem_post(&sync_may_end), 0);
    world_close(&w);
}

TEST(tokens_stay_in_memory_while_descriptors_are_scarce)
{
    struct world w = {0};
    struct shard *shard = open_shard(&w);
    struct store *store = w.broker[1].store;
    assert_int_equal(store_sync(store, true), STATUS_OK);
    int next = store_open_scratch(store);
    assert_true(next > 0);
    assert_int_equal(store_disk(store)->close(store_disk(store)->context, next), 0);
    struct rlimit limit;
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &limit), 0);
    const struct rlimit low = {2 * (rlim_t)next, limit.rlim_max};
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &low), 0);
    add_calls(shard, 0, 60000);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &limit), 0);
    const struct batch_header oldest = call_at(0, 2, 0);
    assert_int_equal(shard_has(shard, &oldest), 1);
    world_close(&w);
}

static atomic_bool is_disk_faulty;

static ssize_t faulty_write(void *context, int fd, const struct iovec *from, int count, uint64_t at)
{
    return is_disk_faulty ? -ENOSPC : disk_os()->write(context, fd, from, count, at);
}

static ssize_t faulty_read(void *context, int fd, void *to, size_t size, uint64_t at)
{
    ssize_t got = disk_os()->read(context, fd, to, size, at);
    if (is_disk_faulty && got > 0) {
        *(uint8_t *)to ^= 1;
    }
    return got;
}

TEST(a_faulty_file_makes_no_retry_look_new)
{
    struct disk disk = *disk_os();
    disk.write = faulty_write;
    disk.read = faulty_read;
    struct world w = {.disk = &disk};
    struct shard *shard = open_shard(&w);
    assert_int_equal(store_sync(w.broker[1].store, true), STATUS_OK);
    is_disk_faulty = true;
    add_calls(shard, 0, 70000);
    assert_int_equal(original_of(shard, call_at(0, 2, 0)), 0); /* still in memory */
    is_disk_faulty = false;
    add_calls(shard, 70000, 90000);
    assert_true(shard_token_file_has_failed(shard));
    w.now_ms += 600000;
    assert_false(shard_token_file_has_failed(shard));
    is_disk_faulty = true;
    assert_int_equal(original_of(shard, call_at(0, 2, 0)), -2);
    assert_int_equal(original_of(shard, call_at(90000, 1, 90000)), -1);
    world_await_spill(shard);
    is_disk_faulty = false;
    assert_int_equal(original_of(shard, call_at(0, 2, 0)), -2); /* the failure is held */
    assert_true(shard_token_file_has_failed(shard));
    assert_true(spill_is_idle(shard));
    w.now_ms += 1000;
    assert_int_equal(original_of(shard, call_at(0, 2, 0)), 0);

    const struct batch_header unread = call_at(1, 2, 1);
    assert_int_equal(shard_has(shard, &unread), 0);
    assert_false(spill_is_idle(shard));
    world_close(&w); /* with a read under way */
}
