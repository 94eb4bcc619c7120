#include "tests/unit/broker/storage/log/world.h"
#include "tests/support/test.h"

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

void world_open(struct world *w)
{
    fake_disk_init(&w->fake, 11);
    fixture_init(&w->f);
    w->f.options.disk = &w->fake.disk;
    fixture_open(&w->f);
    uint64_t lsn;
    assert_int_equal(store_create_shard(w->f.store, 1, 1, 0, &w->log, &lsn), STATUS_OK);
    fixture_wait(&w->f, lsn);
    /* The journal's spare files are made in the background: faults are for what follows. */
    assert_int_equal(store_sync(w->f.store, true), STATUS_OK);
}

void world_close(struct world *w)
{
    fixture_release(&w->f);
    fake_disk_release(&w->fake);
}

void world_reopen(struct world *w)
{
    fixture_close(&w->f);
    fixture_open(&w->f);
    w->log = store_find_shard(w->f.store, 1);
    assert_non_null(w->log);
}

enum status world_append(struct world *w, size_t payload, uint64_t *out_lsn)
{
    struct batch_header header;
    struct bytes batch =
        test_batch(w->log, 1, 2, payload, 1000 + fixture_last(w->log).end, &header);
    struct log_appended appended;
    enum status status = shard_log_admit(w->log, batch.size);
    if (status == STATUS_OK) {
        status = shard_log_append(w->log, &header, &batch, 1, &appended);
    }
    if (status == STATUS_OK) {
        *out_lsn = appended.lsn;
    }
    return status;
}

void world_fill(struct world *w, uint32_t batches)
{
    uint64_t lsn = 0;
    for (uint32_t i = 0; i < batches; i++) {
        lsn = fixture_append(&w->f, w->log, 1, 2, 1000);
    }
    fixture_wait(&w->f, lsn);
}

void world_fill_when_there_is_room(struct world *w, uint32_t batches)
{
    uint64_t lsn = 0;
    for (uint32_t i = 0; i < batches; i++) {
        enum status status;
        for (int tries = 0; (status = world_append(w, 1000, &lsn)) != STATUS_OK && tries < 200000;
             tries++) {
            store_check_space(w->f.store);
            store_flush(w->f.store);
            assert_int_equal(store_poll(w->f.store, &w->f.synced), STATUS_OK);
            (void)usleep(300);
        }
        assert_int_equal(status, STATUS_OK);
    }
    fixture_wait(&w->f, lsn);
}

void world_fill_disk(struct world *w)
{
    uint64_t lsn = 0;
    enum status status;
    FAKE_SET(&w->fake, full_after, w->fake.grown);
    do {
        status = world_append(w, 3000, &lsn);
        store_flush(w->f.store);
        assert_int_equal(store_poll(w->f.store, &w->f.synced), STATUS_OK);
        (void)usleep(status == STATUS_BUSY ? 300 : 0);
    } while (status == STATUS_OK || status == STATUS_BUSY);
    assert_int_equal(status, STATUS_DISK_FULL);
    fixture_wait(&w->f, lsn);
}

void world_poll(struct world *w, int ms)
{
    while (ms-- > 0) {
        assert_int_equal(store_poll(w->f.store, &w->f.synced), STATUS_OK);
        (void)usleep(1000);
    }
}

void world_spoil(const struct world *w, const char *name, uint64_t at)
{
    char path[256];
    (void)snprintf(path, sizeof(path), "%s/%s", w->f.dir, name);
    int fd = open(path, O_RDWR | O_CLOEXEC);
    assert_true(fd >= 0);
    uint8_t byte;
    assert_int_equal(pread(fd, &byte, 1, (off_t)at), 1);
    byte ^= 0x10;
    assert_int_equal(pwrite(fd, &byte, 1, (off_t)at), 1);
    (void)close(fd);
}
