/* The calendar: days since 1 January 1970 and back (proleptic Gregorian). Pure. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

enum { DAY_S = 86400 };

struct date {
    int64_t year;
    int month, day;  /* from 1 */
    int weekday;     /* 0: Sunday */
    int day_of_year; /* from 1 */
};

bool date_is_leap(int64_t year);
int64_t date_days(int64_t year, int month, int day);
struct date date_of_days(int64_t days);
