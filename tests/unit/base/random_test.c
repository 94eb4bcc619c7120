#include <errno.h>
#include <string.h>
#include <sys/types.h>

#include "base/random.h"
#include "tests/support/test.h"

static int calls;

/* NOLINTBEGIN(bugprone-reserved-identifier): the linker's names */
ssize_t __wrap_getrandom(void *out, size_t size, unsigned flags);

/* Every other call is interrupted, and the rest give up to three bytes. */
ssize_t __wrap_getrandom(void *out, size_t size, unsigned flags)
{
    assert_int_equal(flags, 0);
    if (++calls % 2 == 1) {
        errno = EINTR;
        return -1;
    }
    size = size < 3 ? size : 3;
    memset(out, '0' + calls / 2, size);
    return (ssize_t)size;
}
/* NOLINTEND(bugprone-reserved-identifier) */

TEST(short_and_interrupted_reads_are_continued)
{
    char text[] = ".........";
    calls = 0; /* the secret of hash tables is read before main() */
    random_fill(text, 8);
    assert_string_equal(text, "11122233.");
}
