/* Numbers of items: decimal and exact, up to 38 digits, from 1E-130 to 9.9…E+125. Pure. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/bytes.h"

enum {
    NUMBER_DIGITS_MAX = 38,
    NUMBER_TEXT_MAX = 176, /* "-0.", 129 zeros and 38 digits, and a zero byte */
    NUMBER_SORTED_MAX = 42,
};

/* 0.DIGITS * 10^exponent; without digits: zero. Neither the first nor the last digit is 0. */
struct number {
    bool negative;
    uint8_t count;
    uint8_t digit[NUMBER_DIGITS_MAX];
    int exponent;
};

/* "12", "-1.50", "7.0E-6". NULL: it is one; else a sentence that says why it is none of ours. */
const char *number_parse(struct bytes text, struct number *out);
/* Without an exponent, and without zeros that say nothing: equal numbers have equal texts. Returns
 * its length; there is a zero behind it. */
size_t number_text(const struct number *number, char out[NUMBER_TEXT_MAX]);

/* Less than 0, 0, more than 0. */
int number_compare(const struct number *a, const struct number *b);
/* As number_parse(): NULL, or why the sum is none of ours. */
const char *number_add(const struct number *a, const struct number *b, struct number *out);

/* Bytes that memcmp() orders as number_compare() orders numbers; returns how many. No two begin with
 * each other. */
size_t number_sorted(const struct number *number, uint8_t out[NUMBER_SORTED_MAX]);
