#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/metrics.h"
#include "base/trace.h"
#include "lib/process/audit.h"
#include "tests/support/test.h"

#define LINE(name) "{\"eventTime\":\"2027-01-03T12:00:00Z\",\"eventName\":\"" name "\"}"

static bool comes_to_show(struct audit *audit, const char *sample)
{
    bool shows = false;
    for (int i = 0; i < 3000 && !shows; i++) {
        struct metrics m = {0};
        clock_sleep_ms(10);
        audit_write_metrics(audit, &m);
        shows = memmem(m.out.data, m.out.size, sample, strlen(sample)) != NULL;
        metrics_release(&m);
    }
    return shows;
}

/* Standard output is restored before any assertion, since it also carries the test's result. */
TEST(a_collector_that_stalls_is_told_of_its_gap_and_the_file_has_none)
{
    char directory[] = "/tmp/weir-audit-XXXXXX", path[64], page[4096] = "", printed[512] = "";
    struct net_loop *loop = net_loop_new(NULL);
    struct audit *audit = NULL;
    struct error error;
    int ends[2], saved = dup(STDOUT_FILENO);
    trace_set_sink(NULL);
    assert_non_null(mkdtemp(directory));
    assert_int_equal(pipe2(ends, O_NONBLOCK), 0);
    assert_int_equal(
        audit_open(directory, (struct audit_options){.to_stdout = true}, loop, &audit, &error),
        STATUS_OK);
    size_t pages = 0;
    while (write(ends[1], page, sizeof(page)) > 0) {
        pages++;
    }
    (void)fflush(stdout);
    (void)dup2(ends[1], STDOUT_FILENO);
    audit_write(audit, bytes_of_string(LINE("First")));
    bool has_stalled = comes_to_show(audit, "{output=\"stdout\"} 1");
    while (pages > 0 && read(ends[0], page, sizeof(page)) > 0) {
        pages--;
    }
    bool has_resumed = comes_to_show(audit, "{output=\"stdout\"} 0");
    audit_write(audit, bytes_of_string(LINE("Second")));
    audit_close(audit);
    (void)dup2(saved, STDOUT_FILENO);

    assert_true(has_stalled && has_resumed);
    assert_true(read(ends[0], printed, sizeof(printed) - 1) > 0);
    assert_null(strstr(printed, "First"));
    assert_non_null(strstr(printed, "\"2027-01-03T12:00:00Z\",\"eventName\":\"RecordsLost\""));
    assert_non_null(strstr(printed, "}\n" LINE("Second") "\n"));
    (void)snprintf(path, sizeof(path), "%s/audit/audit.log", directory);
    int file = open(path, O_RDONLY | O_CLOEXEC);
    assert_true(read(file, page, sizeof(page) - 1) > 0);
    assert_string_equal(page, LINE("First") "\n" LINE("Second") "\n");

    assert_int_equal(close(file) | close(saved) | close(ends[0]) | close(ends[1]), 0);
    assert_int_equal(unlink(path), 0);
    *strrchr(path, '/') = '\0';
    assert_int_equal(rmdir(path) | rmdir(directory), 0);
    net_loop_free(loop);
}
