#include <stdio.h>

#include "base/date.h"
#include "lib/http/internal.h"

void http_date(uint64_t unix_s, char out[HTTP_DATE_BYTES])
{
    const uint64_t last_s = 253402300799; /* of the year 9999: four digits are the format */
    unix_s = unix_s < last_s ? unix_s : last_s;
    struct date date = date_of_days((int64_t)(unix_s / DAY_S));
    unsigned second = (unsigned)(unix_s % DAY_S);
    (void)snprintf(out, HTTP_DATE_BYTES, "%.3s, %02u %.3s %04u %02u:%02u:%02u GMT",
                   date_weekday_names[date.weekday], (unsigned)date.day % 100,
                   date_month_names[date.month - 1], (unsigned)date.year % 10000, second / 3600,
                   second / 60 % 60, second % 60);
}
