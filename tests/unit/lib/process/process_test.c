/* What every server process does when it begins. */
#include <sys/resource.h>

#include "lib/process/process.h"
#include "tests/support/test.h"

TEST(a_server_may_open_as_many_files_as_it_is_allowed)
{
    struct rlimit limit;
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &limit), 0);
    limit.rlim_cur = limit.rlim_max / 2;
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &limit), 0);
    struct process process = {0};
    struct error error;
    assert_int_equal(process_open(&process, &(struct process_options){0}, "", &error), STATUS_OK);
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &limit), 0);
    assert_int_equal(limit.rlim_cur, limit.rlim_max);
    process_close(&process);
}
