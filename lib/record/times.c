#include "lib/record/times.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "base/date.h"
#include "lib/record/numeral.h"
#include "lib/record/time_pattern.h"

enum { TEXT_BYTES = 128, OFFSET_HOURS_MAX = 18 };

#define DAY_US ((int64_t)DAY_S * SECOND_US)
static const int64_t SECONDS_BELOW = 100000000000; /* as milliseconds that is in 1973 */
static const int64_t YEAR_10000_MS = 253402300800000;

static const char unknown[] = "it is not a time such as 2026-02-01T10:00:00Z or a Unix time";
static const char no_such_time[] = "there is no such day or time";
static const char ambiguous_order[] =
    "the order of year, month and day is ambiguous; write it as 2026-02-01";
static const char ambiguous_zone[] =
    "a zone's name without an offset is ambiguous; write Z, UTC or +01:00";
static const char ambiguous_digits[] =
    "it is ambiguous whether the digits are a date or a Unix time; write it as 2026-02-01";

/* A text that is being read, and what it has said so far. */
struct reading {
    const char *at;
    int year, month, day, hour, minute, second, us;
    int offset_s; /* east of UTC */
    bool has_zone;
    const char *why;
};

/* ---- tokens ---- */

static size_t digits_at(const char *at)
{
    return strspn(at, "0123456789");
}

static bool take(struct reading *r, const char *any_of)
{
    bool is_there = *r->at != '\0' && strchr(any_of, *r->at) != NULL;
    r->at += is_there;
    return is_there;
}

static void skip_blanks(struct reading *r)
{
    static const char narrow_space[] = "\xe2\x80\xaf"; /* Java 20 puts it before AM and PM */
    r->at += strspn(r->at, " ");
    r->at += strncmp(r->at, narrow_space, 3) == 0 ? 3 : 0;
}

/* The next `count` characters, which are digits. */
static int take_fixed(struct reading *r, size_t count)
{
    int number = 0;
    while (count-- > 0) {
        number = number * 10 + (*r->at++ - '0');
    }
    return number;
}

/* All digits that are here, if they are `least` to `most`. */
static bool take_number(struct reading *r, size_t least, size_t most, int *out)
{
    size_t count = digits_at(r->at);
    if (count < least || count > most) {
        return false;
    }
    *out = take_fixed(r, count);
    return true;
}

static size_t letters_at(const char *at)
{
    size_t count = 0;
    while (isalpha((unsigned char)at[count]) != 0) {
        count++;
    }
    return count;
}

static bool take_word(struct reading *r, const char *word)
{
    size_t count = letters_at(r->at);
    bool is_there = count == strlen(word) && strncasecmp(r->at, word, count) == 0;
    r->at += is_there ? count : 0;
    return is_there;
}

/* A month or weekday, or at least three letters of it. Its number from 1; 0: there is none. */
static int take_name(struct reading *r, const char *const *names, int count)
{
    size_t letters = letters_at(r->at);
    for (int i = 0; letters >= 3 && i < count; i++) {
        if (strncasecmp(r->at, names[i], letters) == 0) {
            r->at += letters;
            return i + 1;
        }
    }
    return 0;
}

static bool reject(struct reading *r, const char *why)
{
    r->why = why;
    return false;
}

/* ---- the time of day, and the zone ---- */

/* 10:00, 10:00:00,123 PM, or without colons 1000 and 100000.5 */
static bool take_clock(struct reading *r)
{
    size_t digits = digits_at(r->at);
    bool has_seconds = digits == 6;
    if (digits == 4 || digits == 6) {
        r->hour = take_fixed(r, 2);
        r->minute = take_fixed(r, 2);
        r->second = take_fixed(r, digits - 4);
    } else if (take_number(r, 1, 2, &r->hour) && take(r, ":") && take_number(r, 1, 2, &r->minute)) {
        has_seconds = take(r, ":");
        if (has_seconds && !take_number(r, 1, 2, &r->second)) {
            return false;
        }
    } else {
        return false;
    }
    if (has_seconds && take(r, ".,")) {
        for (int weight = SECOND_US / 10; isdigit((unsigned char)*r->at) != 0; weight /= 10) {
            r->us += weight * take_fixed(r, 1);
        }
    }
    skip_blanks(r);
    bool is_pm = take_word(r, "pm");
    if (is_pm || take_word(r, "am")) {
        if (r->hour < 1 || r->hour > 12) {
            return reject(r, no_such_time);
        }
        r->hour = r->hour % 12 + (is_pm ? 12 : 0);
    }
    return true;
}

/* +01, +0100, +01:00, +1:00 */
static bool take_offset(struct reading *r)
{
    int sign = *r->at == '-' ? -1 : 1, hours = 0, minutes = 0;
    if (!take(r, "+-")) {
        return false;
    }
    if (digits_at(r->at) == 4) {
        hours = take_fixed(r, 2);
        minutes = take_fixed(r, 2);
    } else if (!take_number(r, 1, 2, &hours) || (take(r, ":") && !take_number(r, 2, 2, &minutes))) {
        return false;
    }
    r->offset_s = sign * (hours * 3600 + minutes * 60);
    return (hours <= OFFSET_HOURS_MAX && minutes < 60) || reject(r, no_such_time);
}

/* Behind an offset Java writes [Europe/Berlin], JavaScript (Central European Time) and Go CET. */
static void skip_zone_name(struct reading *r)
{
    skip_blanks(r);
    const char *end = *r->at == '['   ? strchr(r->at, ']')
                      : *r->at == '(' ? strchr(r->at, ')')
                                      : NULL;
    size_t letters = letters_at(r->at);
    r->at = end != NULL ? end + 1 : letters >= 3 && letters <= 5 ? r->at + letters : r->at;
    if (strncmp(r->at, " m=", 3) == 0) { /* Go's reading of the monotonic clock */
        r->at += 3 + strspn(r->at + 3, "+-.0123456789");
    }
}

/* Also true when there is none. */
static bool take_zone(struct reading *r)
{
    skip_blanks(r);
    bool is_utc =
        take_word(r, "z") || take_word(r, "utc") || take_word(r, "gmt") || take_word(r, "ut");
    if (*r->at == '+' || *r->at == '-') {
        if (!take_offset(r)) {
            return false;
        }
        (void)(r->offset_s == 0 && take_word(r, "z")); /* Python's isoformat() + "Z" */
    } else if (!is_utc) {
        return (letters_at(r->at) < 2 && *r->at != '[') || reject(r, ambiguous_zone);
    }
    skip_zone_name(r);
    r->has_zone = true;
    return true;
}

/* What may follow the date: nothing, a zone, or the time of day and a zone. */
static bool take_rest(struct reading *r, const char *separators)
{
    bool is_separated = take(r, separators);
    skip_blanks(r);
    if (is_separated && isdigit((unsigned char)*r->at) != 0) {
        return take_clock(r) && take_zone(r);
    }
    /* A minus could be a sign or a separator, as in the folder name 2026-02-01-10. */
    bool is_hour = *r->at == '-' && strchr(r->at, ':') == NULL;
    return !is_hour && (!is_separated || *r->at != '\0') && take_zone(r);
}

/* ---- dates ---- */

/* 2026-02-01, 2026/2/1, 2026.02.01, 2026-Feb-01 or 20260201 */
static bool take_year_first(struct reading *r)
{
    bool is_compact = digits_at(r->at) == 8;
    r->year = take_fixed(r, 4);
    if (is_compact) {
        r->month = take_fixed(r, 2);
        r->day = take_fixed(r, 2);
        return take_rest(r, "Tt _");
    }
    const char separator[] = {*r->at, '\0'};
    if (!take(r, "-/.")) {
        return false;
    }
    r->month = take_name(r, date_month_names, 12);
    return (r->month > 0 || take_number(r, 1, 2, &r->month)) && take(r, separator) &&
           take_number(r, 1, 2, &r->day) && take_rest(r, "Tt _");
}

/* 01 Feb 2026 10:00:00 GMT (mail, HTTP), 01/Feb/2026:10:00:00 +0000 (web servers' logs) */
static bool take_day_first(struct reading *r)
{
    if (!take_number(r, 1, 2, &r->day) || !take(r, " -/.")) {
        return false;
    }
    r->month = take_name(r, date_month_names, 12);
    if (r->month == 0) {
        return digits_at(r->at) > 0 && reject(r, ambiguous_order);
    }
    if (!take(r, " -/.")) {
        return false;
    }
    return take_number(r, 4, 4, &r->year) ? take_rest(r, " :,") : reject(r, ambiguous_order);
}

/* Feb 1, 2026 10:00:00 AM, or with the year last: Feb  1 10:00:00 UTC 2026 */
static bool take_month_first(struct reading *r)
{
    r->month = take_name(r, date_month_names, 12);
    skip_blanks(r);
    if (r->month == 0 || !take_number(r, 1, 2, &r->day)) {
        return false;
    }
    (void)take(r, ",");
    skip_blanks(r);
    if (take_number(r, 4, 4, &r->year)) {
        return take_rest(r, " ,");
    }
    if (!take_clock(r) || !take_zone(r)) {
        return false;
    }
    skip_blanks(r);
    return take_number(r, 4, 4, &r->year) || reject(r, "it has no year");
}

static bool exists(const struct reading *r)
{
    return r->month >= 1 && r->month <= 12 && r->day >= 1 &&
           r->day <= date_month_days(r->year, r->month) && r->hour <= 23 && r->minute <= 59 &&
           r->second <= 60;
}

/* Without the zone's offset. */
static int64_t local_us(const struct reading *r)
{
    int seconds = r->hour * 3600 + r->minute * 60 + r->second;
    return date_days(r->year, r->month, r->day) * DAY_US + (int64_t)seconds * SECOND_US + r->us;
}

static bool copy_text(struct bytes text, char out[TEXT_BYTES])
{
    if (text.size == 0 || text.size >= TEXT_BYTES || memchr(text.data, 0, text.size) != NULL) {
        return false;
    }
    memcpy(out, text.data, text.size);
    out[text.size] = '\0';
    return true;
}

/* .NET's /Date(1769940000000+0100)/, behind the parenthesis: milliseconds in UTC, and the offset of
 * the writer. */
static const char *read_dotnet(struct reading *r, struct iso_time *out)
{
    int64_t sign = take(r, "-") ? -1 : 1, ms = 0;
    size_t digits = digits_at(r->at);
    if (digits == 0 || digits > 15) {
        return unknown;
    }
    while (digits-- > 0) {
        ms = ms * 10 + take_fixed(r, 1);
    }
    if (ms >= YEAR_10000_MS || (*r->at != ')' && !take_offset(r)) || strcmp(r->at, ")/") != 0) {
        return r->why;
    }
    *out = (struct iso_time){.local_us = sign * ms * 1000 + (int64_t)r->offset_s * SECOND_US,
                             .offset_s = r->offset_s,
                             .has_zone = true};
    return NULL;
}

const char *times_read_text(struct bytes text, struct iso_time *out)
{
    static const char dotnet[] = "/Date(";
    char copy[TEXT_BYTES];
    if (times_read_iso(text, out) && out->has_date && !out->is_doubtful) {
        return NULL;
    }
    if (!copy_text(text, copy)) {
        return unknown;
    }
    struct reading r = {.at = copy, .why = unknown};
    if (strncmp(copy, dotnet, sizeof(dotnet) - 1) == 0) {
        r.at += sizeof(dotnet) - 1;
        return read_dotnet(&r, out);
    }
    if (take_name(&r, date_weekday_names, 7) > 0) {
        (void)take(&r, ",");
        skip_blanks(&r);
    }
    size_t digits = digits_at(r.at);
    bool good = digits == 4 || digits == 8 ? take_year_first(&r)
                : digits > 0               ? take_day_first(&r)
                                           : take_month_first(&r);
    if (!good || *r.at != '\0') {
        return r.why;
    }
    if (!exists(&r)) {
        return no_such_time;
    }
    *out =
        (struct iso_time){.local_us = local_us(&r), .offset_s = r.offset_s, .has_zone = r.has_zone};
    return NULL;
}

/* ---- numbers ---- */

/* yyyyMMdd, yyyyMMddHHmm, yyyyMMddHHmmss or yyyyMMddHHmmssSSS of the years 1900 to 2199. Ten digits
 * are always Unix seconds: those of the 2030s begin with 19 and 20. */
bool times_spelled_by_digits(const struct numeral *n, int64_t *out_us)
{
    size_t digits = n->whole.size;
    bool is_plain = n->is_plain || (digits == 14 && !n->is_negative && n->exponent == 0);
    if (!is_plain || (digits != 8 && digits != 12 && digits != 14 && digits != 17)) {
        return false;
    }
    struct reading r = {.at = (const char *)n->whole.data};
    r.year = take_fixed(&r, 4);
    r.month = take_fixed(&r, 2);
    r.day = take_fixed(&r, 2);
    r.hour = take_fixed(&r, digits >= 12 ? 2 : 0);
    r.minute = take_fixed(&r, digits >= 12 ? 2 : 0);
    r.second = take_fixed(&r, digits >= 14 ? 2 : 0);
    r.us = take_fixed(&r, digits == 17 ? 3 : 0) * 1000;
    for (size_t i = 0, weight = SECOND_US / 10; i < n->fraction.size && i < 6; i++, weight /= 10) {
        r.us += (int)weight * (n->fraction.data[i] - '0');
    }
    if (r.year < 1900 || r.year > 2199 || !exists(&r)) {
        return false;
    }
    *out_us = local_us(&r);
    return true;
}

static const char too_large[] = "it is too large for a Unix time";

/* A fraction is rounded: it may have been a double. */
static const char *read_count(const struct numeral *n, enum time_unit unit, int64_t *out_us)
{
    const int128 limit = (int128)YEAR_10000_MS * 1000;
    const bool is_nanos = unit == TIME_UNIT_NANOS;
    int128 value = 0;
    if (!numeral_scale(n, is_nanos ? 0 : 3 * (TIME_UNIT_MICROS - (int)unit) + 1, &value,
                       &(bool){false})) {
        return too_large;
    }
    value = is_nanos ? value / 1000 - (value % 1000 < 0) : (value + (value < 0 ? -5 : 5)) / 10;
    if (value >= limit || value <= -limit) {
        return too_large;
    }
    *out_us = (int64_t)value;
    return NULL;
}

/* The unit follows from the magnitude. */
static const char *read_unix(const struct numeral *n, int64_t *out_us)
{
    int128 value = 0;
    if (!numeral_scale(n, 0, &value, &(bool){false}) || value > INT64_MAX || value < -INT64_MAX) {
        return too_large;
    }
    int64_t size = (int64_t)(value < 0 ? -value : value);
    return read_count(n,
                      size < SECONDS_BELOW          ? TIME_UNIT_SECONDS
                      : size < YEAR_10000_MS        ? TIME_UNIT_MILLIS
                      : size < YEAR_10000_MS * 1000 ? TIME_UNIT_MICROS
                                                    : TIME_UNIT_NANOS,
                      out_us);
}

const char *times_read_in(enum time_unit unit, struct bytes text, int64_t *out_us)
{
    struct numeral n;
    if (!numeral_read(text, &n)) {
        return unknown;
    }
    return unit != TIME_UNIT_DIGITS              ? read_count(&n, unit, out_us)
           : times_spelled_by_digits(&n, out_us) ? NULL
                                                 : unknown;
}

const char *times_read_timestamp(struct bytes text, bool is_quoted, int64_t *out_us)
{
    struct numeral n;
    bool has_year = text.size > 4 && text.data[4] == '-' && text.data[3] <= '9';
    if (has_year || !numeral_read(text, &n)) {
        struct iso_time parts;
        const char *why = times_read_text(text, &parts);
        *out_us = why == NULL ? parts.local_us - (int64_t)parts.offset_s * SECOND_US : 0;
        return why;
    }
    size_t digits = n.whole.size;
    if (n.is_plain && (digits == 10 || digits == 13) && *text.data != '0') { /* most are */
        *out_us = (int64_t)n.digits * (digits == 10 ? SECOND_US : 1000);
        return NULL;
    }
    if (times_spelled_by_digits(&n, out_us)) { /* as a Unix time 8 digits are in 1970, 12 in 1976 */
        return digits == 12 || (digits == 8 && !is_quoted) ? ambiguous_digits : NULL;
    }
    /* "2026", "202602", "260201", "01022026", or a day of a spreadsheet */
    bool is_short =
        n.is_plain && ((digits >= 4 && digits <= 8) || (digits > 8 && *text.data == '0'));
    return is_quoted && is_short ? ambiguous_digits : read_unix(&n, out_us);
}

const char *times_read_local(struct bytes text, int64_t *out_us)
{
    struct numeral n;
    int64_t us = 0;
    const char *why = NULL;
    if (!numeral_read(text, &n)) {
        struct iso_time parts = {0};
        why = times_read_text(text, &parts);
        us = parts.local_us;
    } else if (times_spelled_by_digits(&n, &us)) {
        why = n.whole.size == 12 ? ambiguous_digits : NULL;
    } else { /* a small number may count days or seconds */
        why = n.whole.size <= 8 ? ambiguous_digits : read_unix(&n, &us);
    }
    *out_us = us;
    return why == unknown ? "it is not a date such as 2026-02-01" : why;
}

const char *times_read_date(struct bytes text, int64_t *out_days)
{
    int64_t us = 0;
    const char *why = times_read_local(text, &us);
    return why != NULL ? why : times_local_as_date(us, out_days);
}

const char *times_local_as_date(int64_t us, int64_t *out_days)
{
    *out_days = us / DAY_US;
    return us % DAY_US == 0 ? NULL : "its time of day would be lost; use a timestamp column";
}

bool times_is_ambiguous_order(const char *why)
{
    return why == ambiguous_order;
}

bool times_is_unknown(const char *why)
{
    return why == unknown;
}

bool times_has_offset(struct bytes text, int64_t *out_us)
{
    struct iso_time parts;
    if (times_read_text(text, &parts) != NULL) {
        return false;
    }
    *out_us = parts.local_us - (int64_t)parts.offset_s * SECOND_US;
    return parts.offset_s != 0;
}

/* ---- formats that a definition names ---- */

enum time_unit times_unit_of_format(struct bytes format)
{
    static const char *const names[] = {[TIME_UNIT_SECONDS] = "seconds",
                                        [TIME_UNIT_MILLIS] = "millis",
                                        [TIME_UNIT_MICROS] = "micros",
                                        [TIME_UNIT_NANOS] = "nanos"};
    for (enum time_unit unit = TIME_UNIT_SECONDS; unit <= TIME_UNIT_NANOS; unit++) {
        if (format.size == strlen(names[unit]) &&
            strncasecmp((const char *)format.data, names[unit], format.size) == 0) {
            return unit;
        }
    }
    return TIME_UNIT_NONE;
}

const char *times_read_formatted(const char *formats, struct bytes text, int64_t *out_us)
{
    const char *why = unknown;
    for (const char *format = formats;
         why != NULL && text.size > 0 && text.size < TEXT_BYTES && *format != '\0';) {
        const struct time_pattern pattern = {.dialect = TIME_DIALECT_JODA,
                                             .rest = bytes_of(format, strcspn(format, "\n"))};
        enum time_unit unit = times_unit_of_format(pattern.rest);
        if (unit != TIME_UNIT_NONE) {
            const char *own = times_read_in(unit, text, out_us);
            why = own != unknown ? own : why;
        } else {
            enum time_match match = time_pattern_read(pattern, text, out_us);
            why = match == TIME_MATCHES ? NULL : match == TIME_DOES_NOT_EXIST ? no_such_time : why;
        }
        format += pattern.rest.size;
        format += *format == '\n';
    }
    return why;
}
