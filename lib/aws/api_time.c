#include "lib/aws/api_time.h"

#include <stdio.h>

#include "base/date.h"

struct moment moment_of(uint64_t unix_ms)
{
    uint64_t seconds = unix_ms / 1000;
    struct date date = date_of_days((int64_t)(seconds / DAY_S));
    int left = (int)(seconds % DAY_S);
    return (struct moment){.year = (int)(date.year % 10000),
                           .month = date.month,
                           .day = date.day,
                           .hour = left / 3600,
                           .minute = left / 60 % 60,
                           .second = left % 60};
}

void moment_text(uint64_t unix_ms, char out[MOMENT_TEXT_BYTES])
{
    struct moment m = moment_of(unix_ms);
    (void)snprintf(out, MOMENT_TEXT_BYTES, "%04d-%02d-%02dT%02d:%02d:%02dZ", m.year, m.month, m.day,
                   m.hour, m.minute, m.second);
}

bool moment_unix_ms(const struct moment *moment, uint64_t *out)
{
    enum { LEAP_YEAR = 2000 };
    if (moment->year < 1970 || moment->month < 1 || moment->month > 12 || moment->day < 1 ||
        moment->day > date_month_days(LEAP_YEAR, moment->month) || moment->hour > 23 ||
        moment->minute > 59 || moment->second > 59) {
        return false;
    }
    int64_t seconds = date_days(moment->year, moment->month, moment->day) * DAY_S +
                      moment->hour * 3600 + moment->minute * 60 + moment->second;
    *out = (uint64_t)seconds * 1000;
    return true;
}
