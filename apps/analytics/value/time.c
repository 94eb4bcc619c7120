#include "apps/analytics/value/value.h"

/* Days since 1970 of the proleptic Gregorian calendar, by years that begin in March. */
static int64_t days_of(int64_t year, int month, int day)
{
    year -= month <= 2;
    int64_t era = (year >= 0 ? year : year - 399) / 400;
    int64_t of_era = year - era * 400;
    int64_t of_year = (153 * (month + (month > 2 ? -3 : 9)) + 2) / 5 + day - 1;
    return era * 146097 + of_era * 365 + of_era / 4 - of_era / 100 + of_year - 719468;
}

struct civil civil_of(int64_t ms)
{
    int64_t start = floor_to(ms, MS_DAY);
    int64_t days = start / MS_DAY + 719468;
    int64_t era = (days >= 0 ? days : days - 146096) / 146097;
    int64_t of_era = days - era * 146097;
    int64_t year = (of_era - of_era / 1460 + of_era / 36524 - of_era / 146096) / 365;
    int64_t of_year = of_era - (365 * year + year / 4 - year / 100);
    int month = (int)((5 * of_year + 2) / 153);
    int rest = (int)(ms - start);
    struct civil civil = {
        .year = year + era * 400 + (month >= 10),
        .month = month < 10 ? month + 3 : month - 9,
        .day = (int)(of_year - (153 * month + 2) / 5 + 1),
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
    return days_of(c->year, c->month, c->day) * MS_DAY + of_day;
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

/* ---- reading ---- */

struct scan {
    const uint8_t *at, *end;
};

static bool take_byte(struct scan *scan, uint8_t byte)
{
    bool is_there = scan->at < scan->end && *scan->at == byte;
    scan->at += is_there;
    return is_there;
}

/* One to `most` digits. */
static bool take_digits(struct scan *scan, int most, int *out)
{
    int value = 0, count = 0;
    for (; count < most && scan->at < scan->end && *scan->at >= '0' && *scan->at <= '9'; count++) {
        value = value * 10 + (*scan->at++ - '0');
    }
    *out = value;
    return count > 0;
}

static bool take_date(struct scan *scan, struct civil *c)
{
    static const int lengths[] = {31, 29, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
    int year;
    if (!take_digits(scan, 4, &year) || !take_byte(scan, '-') || !take_digits(scan, 2, &c->month) ||
        !take_byte(scan, '-') || !take_digits(scan, 2, &c->day)) {
        return false;
    }
    c->year = year;
    if (c->month < 1 || c->month > 12 || c->day < 1 || c->day > lengths[c->month - 1]) {
        return false;
    }
    bool is_leap = (year % 4 == 0 && year % 100 != 0) || year % 400 == 0;
    return is_leap || c->month != 2 || c->day < 29;
}

static bool take_clock(struct scan *scan, struct civil *c)
{
    if (!take_digits(scan, 2, &c->hour) || !take_byte(scan, ':') ||
        !take_digits(scan, 2, &c->minute)) {
        return false;
    }
    if (take_byte(scan, ':') && !take_digits(scan, 2, &c->second)) {
        return false;
    }
    if (take_byte(scan, '.')) {
        int digit, weight = 100;
        while (take_digits(scan, 1, &digit)) {
            c->ms += digit * weight;
            weight /= 10;
        }
    }
    return c->hour < 24 && c->minute < 60 && c->second < 60;
}

/* Z, +01, +0100 or +01:00. */
static bool take_offset(struct scan *scan, int64_t *out_ms)
{
    *out_ms = 0;
    if (scan->at == scan->end || take_byte(scan, 'Z')) {
        return true;
    }
    bool is_west = take_byte(scan, '-');
    int hours, minutes = 0;
    if ((!is_west && !take_byte(scan, '+')) || !take_digits(scan, 2, &hours)) {
        return false;
    }
    (void)take_byte(scan, ':');
    if (scan->at < scan->end && !take_digits(scan, 2, &minutes)) {
        return false;
    }
    int64_t ms = (int64_t)hours * MS_HOUR + (int64_t)minutes * MS_MINUTE;
    *out_ms = is_west ? ms : -ms;
    return hours < 24 && minutes < 60;
}

static struct scan trimmed(struct bytes text)
{
    struct scan scan = {text.data, text.data + text.size};
    while (scan.at < scan.end && *scan.at == ' ') {
        scan.at++;
    }
    while (scan.at < scan.end && scan.end[-1] == ' ') {
        scan.end--;
    }
    return scan;
}

bool time_parse(enum type_kind kind, struct bytes text, int64_t *out_ms)
{
    if (text.size == 0) {
        return false;
    }
    struct scan scan = trimmed(text);
    struct civil c = {.year = 1970, .month = 1, .day = 1};
    int64_t offset = 0;
    bool has_date = scan.end - scan.at > 4 && scan.at[4] == '-';
    if (has_date && !take_date(&scan, &c)) {
        return false;
    }
    if (has_date && scan.at < scan.end && !take_byte(&scan, ' ') && !take_byte(&scan, 'T')) {
        return false;
    }
    bool has_clock = scan.at < scan.end;
    if (has_clock && (!take_clock(&scan, &c) || !take_offset(&scan, &offset))) {
        return false;
    }
    if (scan.at != scan.end || (kind == TYPE_TIME ? !has_clock : !has_date)) {
        return false;
    }
    int64_t ms = civil_ms(&c) + offset;
    *out_ms = kind == TYPE_TIME   ? ms - floor_to(ms, MS_DAY)
              : kind == TYPE_DATE ? floor_to(ms, MS_DAY)
                                  : ms;
    return true;
}
