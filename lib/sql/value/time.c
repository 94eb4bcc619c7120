#include <string.h>

#include "base/date.h"
#include "lib/record/times.h"
#include "lib/sql/value/value.h"

struct civil civil_of(int64_t ms)
{
    int64_t start = floor_to(ms, MS_DAY);
    struct date date = date_of_days(start / MS_DAY);
    int rest = (int)(ms - start);
    struct civil civil = {
        .year = date.year,
        .month = date.month,
        .day = date.day,
        .hour = rest / MS_HOUR,
        .minute = rest / MS_MINUTE % 60,
        .second = rest / MS_SECOND % 60,
        .ms = rest % MS_SECOND,
    };
    return civil;
}

int64_t civil_ms(const struct civil *c)
{
    int64_t of_day = (int64_t)c->hour * MS_HOUR + (int64_t)c->minute * MS_MINUTE +
                     (int64_t)c->second * MS_SECOND + c->ms;
    return date_days(c->year, c->month, c->day) * MS_DAY + of_day;
}

static char *put_number(char *at, int value, int digits)
{
    for (int i = digits - 1; i >= 0; i--) {
        at[i] = (char)('0' + value % 10);
        value /= 10;
    }
    return at + digits;
}

size_t time_print(enum type_kind kind, int64_t ms, char out[TIME_TEXT_BYTES])
{
    struct civil c = civil_of(ms);
    char *at = out;
    if (kind != TYPE_TIME) {
        int year = c.year < 0 ? 0 : c.year > 9999 ? 9999 : (int)c.year;
        at = put_number(at, year, 4);
        *at++ = '-';
        at = put_number(at, c.month, 2);
        *at++ = '-';
        at = put_number(at, c.day, 2);
    }
    if (kind == TYPE_TIMESTAMP) {
        *at++ = ' ';
    }
    if (kind != TYPE_DATE) {
        at = put_number(at, c.hour, 2);
        *at++ = ':';
        at = put_number(at, c.minute, 2);
        *at++ = ':';
        at = put_number(at, c.second, 2);
    }
    if (kind == TYPE_TIMESTAMP || (kind == TYPE_TIME && c.ms != 0)) {
        *at++ = '.';
        at = put_number(at, c.ms, 3);
    }
    *at = '\0';
    return (size_t)(at - out);
}

bool time_parse(enum type_kind kind, struct bytes text, int64_t *out_ms)
{
    struct iso_time iso;
    if (!times_read_iso(text, &iso) || (kind == TYPE_TIME ? !iso.has_clock : !iso.has_date)) {
        return false;
    }
    int64_t ms = times_floor(iso.local_us, 1000) - (int64_t)iso.offset_s * MS_SECOND;
    *out_ms = kind == TYPE_TIME   ? ms - floor_to(ms, MS_DAY)
              : kind == TYPE_DATE ? floor_to(ms, MS_DAY)
                                  : ms;
    return time_is_valid(ms);
}
