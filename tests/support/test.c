#include "tests/support/test.h"

#include <stdio.h>
#include <stdlib.h>

static struct CMUnitTest *tests;
static size_t count;

void test_add(const char *name, CMUnitTestFunction run, CMFixtureFunction begin,
              CMFixtureFunction end)
{
    struct CMUnitTest *grown = realloc(tests, (count + 1) * sizeof(*tests));
    if (grown == NULL) {
        abort();
    }
    tests = grown;
    tests[count++] = (struct CMUnitTest){
        .name = name, .test_func = run, .setup_func = begin, .teardown_func = end};
}

static void keep_part(size_t part, size_t parts)
{
    size_t kept = 0;
    for (size_t i = part - 1; part <= parts && i < count; i += parts) {
        tests[kept++] = tests[i];
    }
    count = kept;
}

/* usage: NAME_test [PART PARTS], where the parts count from 1 */
int main(int argc, char **argv)
{
    if (argc == 3) {
        keep_part(strtoul(argv[1], NULL, 10), strtoul(argv[2], NULL, 10));
        if (count == 0) {
            (void)fputs("this part has no tests\n", stderr);
            return 1;
        }
    }
    (void)setvbuf(stdout, NULL, _IOLBF, 0); /* or the log of one that hangs does not name it */
    int failed = _cmocka_run_group_tests("tests", tests, count, NULL, NULL);
    free(tests);
    return failed;
}
