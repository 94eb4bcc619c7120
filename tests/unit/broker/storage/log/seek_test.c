/* Searches by time while the log moves on. */
#include <semaphore.h>

#include "broker/storage/log/private.h"
#include "tests/support/store_fixture.h"
#include "tests/support/test.h"

static sem_t may_read;

static void hold_reader(struct task *task)
{
    (void)task;
    (void)sem_wait(&may_read);
}

static void on_reader_released(struct task *task)
{
    (void)task;
    assert_int_equal(sem_destroy(&may_read), 0);
}

static void on_seek_done(struct log_seek *seek)
{
    *(bool *)seek->owner = true;
}

static void empty_tail(struct store_fixture *f, struct shard_log *log, struct shard_log *other)
{
    fixture_append_many(f, other, 1, 3000, 1000);
    assert_int_equal(shard_log_tail_start(log), fixture_last(log).end);
}

TEST(a_batch_that_leaves_the_tail_during_a_seek_is_found)
{
    struct store_fixture f;
    fixture_init(&f);
    fixture_open(&f);
    struct shard_log *log = fixture_create(&f, 1), *other = fixture_create(&f, 2);
    fixture_append_many(&f, log, 1, 5, 100);
    empty_tail(&f, log, other);
    uint64_t wanted = fixture_last(log).end;
    (void)fixture_append(&f, log, 1, 2, 100); /* its time is 1000 plus its offset */

    struct keyed_task hold = {.task = {.run = hold_reader, .done = on_reader_released}, .key = 1};
    assert_int_equal(sem_init(&may_read, 0, 0), 0);
    disk_worker_submit(&f.store->shard_readers, &hold.task);
    bool is_done = false;
    struct log_seek seek = {.log = log,
                            .time_ms = 1000 + wanted,
                            .end = UINT64_MAX,
                            .done = on_seek_done,
                            .owner = &is_done};
    assert_int_equal(store_seek(f.store, &seek), STATUS_OK);
    empty_tail(&f, log, other);
    assert_int_equal(sem_post(&may_read), 0);
    while (!is_done) {
        assert_int_equal(store_poll(f.store, &f.synced), STATUS_OK);
    }
    assert_int_equal(seek.status, STATUS_OK);
    assert_int_equal(seek.offset, wanted);
    fixture_release(&f);
}
