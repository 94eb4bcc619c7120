/* The journal on kernels and disks that lack something. */
#include <errno.h>
#include <liburing.h>
#include <string.h>

#include "tests/support/journal_home.h"
#include "tests/support/test.h"

enum { NO_PROBE = -1, LARGE_SECTOR = 16384 };

static int missing = NO_PROBE; /* or an operation */

/* NOLINTBEGIN(bugprone-reserved-identifier): the linker's names */
struct io_uring_probe *__real_io_uring_get_probe_ring(struct io_uring *ring);
struct io_uring_probe *__wrap_io_uring_get_probe_ring(struct io_uring *ring);

struct io_uring_probe *__wrap_io_uring_get_probe_ring(struct io_uring *ring)
{
    struct io_uring_probe *probe =
        missing == NO_PROBE ? NULL : __real_io_uring_get_probe_ring(ring);
    if (probe != NULL) {
        probe->ops[missing].flags = 0;
    }
    return probe;
}
/* NOLINTEND(bugprone-reserved-identifier) */

static const struct journal_visitor no_records;

TEST(a_thread_writes_where_io_uring_lacks_an_operation)
{
    static const int cases[] = {NO_PROBE, IORING_OP_WRITE, IORING_OP_WRITE_FIXED};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct journal_home home;
        struct journal_view view;
        missing = cases[i];
        journal_home_init(&home, NULL);
        home.options.backend = JOURNAL_BACKEND_AUTO;
        journal_home_format(&home);
        journal_home_start(&home, &no_records);
        journal_view(home.journal, &view);
        assert_false(view.uring);
        assert_true(view.writes > 0);
        journal_home_release(&home);
    }
}

static ssize_t write_large_sectors(void *context, int fd, const struct iovec *from, int count,
                                   uint64_t at)
{
    return from->iov_len % LARGE_SECTOR != 0 ? -EINVAL
                                             : disk_os()->write(context, fd, from, count, at);
}

TEST(a_rejected_write_is_reported_with_its_errno)
{
    struct disk disk = *disk_os();
    struct journal_home home;
    struct error at_format, at_start;
    disk.is_os = false;
    disk.write = write_large_sectors;
    journal_home_init(&home, &disk);
    assert_int_equal(journal_format(&home.options, &at_format), STATUS_IO);
    assert_non_null(strstr(at_format.text, strerror(EINVAL)));

    disk.write = disk_os()->write;
    journal_home_format(&home);
    journal_home_recover(&home, &no_records);
    disk.write = write_large_sectors;
    assert_int_equal(journal_start(home.journal, &at_start), STATUS_IO);
    assert_non_null(strstr(at_start.text, strerror(EINVAL)));
    journal_home_release(&home);
}
