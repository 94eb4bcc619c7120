#include "lib/dynamodb/number.h"

#include <stdlib.h>

#include "tests/support/test.h"

/* What it is told as; or the sentence that refuses it. */
static const char *shown(const char *text)
{
    static char out[2][NUMBER_TEXT_MAX];
    static int turn;
    struct number n;
    const char *why = number_parse(bytes_of_string(text), &n);
    turn = !turn;
    if (why == NULL) {
        size_t size = number_text(&n, out[turn]);
        assert_int_equal(size, strlen(out[turn]));
    }
    return why != NULL ? why : out[turn];
}

TEST(numbers_are_told_without_exponents)
{
    static const char *const cases[][2] = {
        {"0", "0"},
        {"-0.00", "0"},
        {"007", "7"},
        {"1.50", "1.5"},
        {"+12", "12"},
        {"7.0E-6", "0.000007"},
        {"1e3", "1000"},
        {"-12.34e1", "-123.4"},
        {".5", "0.5"},
        {"5.", "5"},
        {"100", "100"},
        {"0.1e1", "1"},
        {"1000000000000000000000000000000000000000", "1000000000000000000000000000000000000000"},
        {"12345678901234567890123456789012345678", "12345678901234567890123456789012345678"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        assert_string_equal(shown(cases[i][0]), cases[i][1]);
    }
    assert_int_equal(strlen(shown("1E-130")), 132);
    assert_int_equal(strlen(shown("-9.9999999999999999999999999999999999999E+125")), 127);
}

TEST(what_is_no_number_of_ours_is_refused)
{
    static const char *const words[] = {"",    "-",        ".",   "e1",    "1e",
                                        "1e+", "0x10",     "1 ",  " 1",    "1,5",
                                        "NaN", "Infinity", "--1", "1.2.3", "1e1.5"};
    for (size_t i = 0; i < sizeof(words) / sizeof(*words); i++) {
        assert_non_null(strstr(shown(words[i]), "cannot be converted"));
    }
    assert_non_null(strstr(shown("123456789012345678901234567890123456789"), "38 significant"));
    assert_non_null(strstr(shown("1e126"), "overflow"));
    assert_non_null(strstr(shown("1e99999999999999"), "overflow"));
    assert_non_null(strstr(shown("1e-131"), "underflow"));
    assert_string_equal(shown("0e99999999999999"), "0");
}

static const char *sum(const char *a, const char *b)
{
    static char out[NUMBER_TEXT_MAX];
    struct number x, y, z;
    assert_null(number_parse(bytes_of_string(a), &x));
    assert_null(number_parse(bytes_of_string(b), &y));
    const char *why = number_add(&x, &y, &z);
    if (why == NULL) {
        (void)number_text(&z, out);
    }
    return why != NULL ? why : out;
}

TEST(sums_are_exact)
{
    assert_string_equal(sum("1", "2"), "3");
    assert_string_equal(sum("0.1", "0.2"), "0.3");
    assert_string_equal(sum("-5", "5"), "0");
    assert_string_equal(sum("1000", "-0.001"), "999.999");
    assert_string_equal(sum("-7", "3"), "-4");
    assert_string_equal(sum("99", "1"), "100");
    assert_string_equal(sum("9999999999999999999", "1"), "10000000000000000000");
    assert_non_null(strstr(sum("1e40", "1"), "38 significant"));
    assert_non_null(strstr(sum("9e125", "9e125"), "overflow"));
}

TEST(sorted_bytes_are_in_the_order_of_the_numbers)
{
    static const char *const ordered[] = {"-9e125",  "-100", "-99.5",  "-99", "-1",   "-0.1",
                                          "-1e-130", "0",    "1e-130", "0.1", "0.11", "1",
                                          "1.5",     "2",    "10",     "11",  "1e3",  "9e125"};
    enum { COUNT = sizeof(ordered) / sizeof(*ordered) };
    for (int i = 0; i < COUNT; i++) {
        for (int k = 0; k < COUNT; k++) {
            struct number a, b;
            uint8_t x[NUMBER_SORTED_MAX] = {0}, y[NUMBER_SORTED_MAX] = {0};
            assert_null(number_parse(bytes_of_string(ordered[i]), &a));
            assert_null(number_parse(bytes_of_string(ordered[k]), &b));
            (void)number_sorted(&a, x);
            (void)number_sorted(&b, y);
            int order = memcmp(x, y, sizeof(x)), wanted = (i > k) - (i < k);
            assert_int_equal((order > 0) - (order < 0), wanted);
            order = number_compare(&a, &b);
            assert_int_equal((order > 0) - (order < 0), wanted);
        }
    }
}
