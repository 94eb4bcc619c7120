#include "tests/bench/file_paths.h"

#include <fcntl.h>
#include <stdatomic.h>
#include <stdio.h>

#include "tests/support/store_fixture.h"
#include "tests/support/test.h"

enum { BATCH_RECORDS = 50, BATCH_BYTES = 5000, ROUNDS = 60, ROUND_BATCHES = 80, LIMIT = 100 };
enum { FDS_MAX = 1024 };

static struct {
    atomic_ulong opens, reads, bytes, list_writes;
    atomic_int list_fd; /* the list of extents that was last opened for writing */
    atomic_bool is_segment[FDS_MAX];
    atomic_ulong segment_writes;
} counted;

static int open_counted(void *context, const char *path, int flags)
{
    int fd = disk_os()->open(context, path, flags);
    counted.opens++;
    assert_true(fd < FDS_MAX);
    if (fd >= 0) {
        counted.is_segment[fd] = strstr(path, ".log") != NULL;
    }
    if (strstr(path, ".extents") != NULL && (flags & O_ACCMODE) == O_RDWR) {
        counted.list_fd = fd;
    } else if (fd == counted.list_fd) {
        counted.list_fd = -1;
    }
    return fd;
}

static ssize_t read_counted(void *context, int fd, void *to, size_t size, uint64_t at)
{
    ssize_t got = disk_os()->read(context, fd, to, size, at);
    counted.reads++;
    counted.bytes += got > 0 ? (unsigned long)got : 0;
    return got;
}

static ssize_t write_counted(void *context, int fd, const struct iovec *from, int count,
                             uint64_t at)
{
    counted.list_writes += fd == counted.list_fd ? 1 : 0;
    counted.segment_writes += counted.is_segment[fd] ? 1 : 0;
    return disk_os()->write(context, fd, from, count, at);
}

/* As GetRecords does: it asks for one record more, and keeps no hint. */
static void read_pages(struct store_fixture *f, uint64_t *offset, uint32_t pages)
{
    counted.opens = counted.reads = counted.bytes = 0;
    for (uint32_t i = 0; i < pages; i++, *offset += LIMIT) {
        struct log_read read = {.log = store_find_shard(f->store, 1),
                                .offset = *offset,
                                .end = UINT64_MAX,
                                .max_bytes = 1024 * 1024,
                                .max_records = LIMIT + 1};
        assert_int_equal(fixture_read(f, &read), STATUS_OK);
        buf_release(&read.data);
    }
}

/* As PutRecords calls of 500 small records leave them, in a ring and journal of the default sizes. */
static void print_wide_writes(const struct disk *disk)
{
    enum { SHARDS = 200, CALLS = 120, PAYLOAD_BYTES = 600 };
    struct store_fixture f;
    fixture_init(&f);
    f.options.disk = disk;
    f.options.segment_bytes = f.options.journal_file_bytes = f.options.ring_bytes =
        64 * 1024 * 1024;
    fixture_open(&f);
    struct shard_log *log[SHARDS];
    for (uint32_t i = 0; i < SHARDS; i++) {
        log[i] = fixture_create(&f, i + 1);
    }
    counted.segment_writes = 0;
    for (uint32_t call = 0; call < CALLS; call++) {
        uint64_t lsn = 0;
        for (uint32_t i = 0; i < SHARDS; i++) {
            lsn = fixture_append(&f, log[i], 1, 3, PAYLOAD_BYTES);
        }
        fixture_wait(&f, lsn);
    }
    assert_int_equal(store_sync(f.store, true), STATUS_OK);
    (void)printf("file-writes-200-shards %lu\n", (unsigned long)counted.segment_writes);
    fixture_release(&f);
}

void print_file_costs(void)
{
    struct store_fixture f;
    struct disk disk = *disk_os();
    disk.open = open_counted;
    disk.read = read_counted;
    disk.write = write_counted;
    disk.is_os = false;
    counted.list_fd = -1;
    fixture_init(&f);
    f.options.disk = &disk;
    f.options.segment_bytes = 64 * 1024 * 1024;
    f.options.journal_file_bytes = 4 * 1024 * 1024;
    f.options.journal_files = 16;
    f.options.ring_bytes = 16 * 1024 * 1024;
    f.options.bulk_bytes = 4096;
    fixture_open(&f);
    struct shard_log *log = fixture_create(&f, 1);
    for (uint32_t round = 0; round < ROUNDS; round++) {
        for (uint32_t i = 0; i < ROUND_BATCHES; i++) {
            (void)fixture_append(&f, log, 1, BATCH_RECORDS, BATCH_BYTES);
        }
        assert_int_equal(store_sync(f.store, true), STATUS_OK);
    }
    (void)printf("file-list-writes %lu\n", counted.list_writes * 100 / (ROUNDS * ROUND_BATCHES));
    uint64_t offset = ROUNDS * ROUND_BATCHES * BATCH_RECORDS / 2 + 10;
    read_pages(&f, &offset, 1);
    read_pages(&f, &offset, 100);
    (void)printf("file-opens %lu\nfile-reads %lu\nfile-bytes %lu\n", (unsigned long)counted.opens,
                 (unsigned long)counted.reads, (unsigned long)counted.bytes);
    fixture_close(&f);
    fixture_open(&f);
    assert_int_equal(store_sync(f.store, true), STATUS_OK);
    read_pages(&f, &offset, 1);
    (void)printf("file-bytes-first %lu\n", (unsigned long)counted.bytes);
    read_pages(&f, &offset, 100);
    (void)printf("file-bytes-restarted %lu\n", (unsigned long)counted.bytes);
    fixture_release(&f);
    print_wide_writes(&disk);
}
