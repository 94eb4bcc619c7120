/* The frame of a unit test. Each test is a sentence that must hold, and registers itself:
 *
 *     TEST(a_short_frame_is_refused)
 *     {
 *         assert_int_equal(…);
 *     }
 *
 * Tests run in the order in which they stand. tests/unit/CMakeLists.txt finds the files. */
#pragma once

#include <setjmp.h> /* the five that cmocka.h wants before it */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

void test_add(const char *name, CMUnitTestFunction run, CMFixtureFunction begin,
              CMFixtureFunction end);

/* The same between begin() and end(), of which either may be NULL; `state` is what they make. */
/* NOLINTBEGIN(bugprone-macro-parentheses): a function's name takes none */
#define TEST_IN(begin, end, name)                             \
    static void name(void **state);                           \
    __attribute__((constructor)) static void add_##name(void) \
    {                                                         \
        test_add(#name, name, begin, end);                    \
    }                                                         \
    static void name(__attribute__((unused)) void **state)
/* NOLINTEND(bugprone-macro-parentheses) */

#define TEST(name) TEST_IN(NULL, NULL, name)

/* Two structs have the same bytes from one field to another, between which is no padding: that may
 * hold anything. */
#define assert_fields_equal(a, b, first, last)    \
    assert_memory_equal(&(a)->first, &(b)->first, \
                        (size_t)((const char *)(&(a)->last + 1) - (const char *)&(a)->first))

/* BEFORE_TESTS { … }: once for the whole program. */
#define BEFORE_TESTS __attribute__((constructor)) static void before_tests(void)
