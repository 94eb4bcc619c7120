/* Functions of time: steps, parts, and Java's format letters. */
#include "lib/record/times.h"
#include "lib/sql/operator/functions.h"

/* A result that is a time must lie in the years that can be written. */
static enum fault check_time(const struct scalar *s, int64_t value)
{
    return !type_is_time(s->e->type) || time_is_valid(value) ? FAULT_NONE : FAULT_OVERFLOW;
}

enum fault scalar_to_timestamp(struct scalar *s, const union cell *a, union cell *out)
{
    *out = a[0];
    return check_time(s, out->integer);
}

enum fault scalar_unix_timestamp(struct scalar *s, const union cell *a, union cell *out)
{
    (void)s;
    *out = a[0];
    return FAULT_NONE;
}

enum fault scalar_difference(struct scalar *s, const union cell *a, union cell *out)
{
    (void)s;
    return __builtin_sub_overflow(a[1].integer, a[0].integer, &out->integer) ? FAULT_OVERFLOW
                                                                             : FAULT_NONE;
}

enum fault scalar_floor_step(struct scalar *s, const union cell *a, union cell *out)
{
    out->integer = floor_to(a[0].integer, s->e->parameter);
    return FAULT_NONE;
}

enum fault scalar_ceil_step(struct scalar *s, const union cell *a, union cell *out)
{
    int64_t step = s->e->parameter, start = floor_to(a[0].integer, step);
    out->integer = start;
    if (start == a[0].integer) {
        return FAULT_NONE;
    }
    return __builtin_add_overflow(start, step, &out->integer) ? FAULT_OVERFLOW
                                                              : check_time(s, out->integer);
}

enum fault scalar_floor_month(struct scalar *s, const union cell *a, union cell *out)
{
    int64_t months = s->e->parameter;
    bool is_ceil = months < 0;
    struct civil c = civil_of(a[0].integer);
    struct civil start = {
        .year = c.year, .month = months == 1 || months == -1 ? c.month : 1, .day = 1};
    out->integer = civil_ms(&start);
    if (is_ceil && out->integer != a[0].integer) {
        start.year += months == -12 || start.month == 12;
        start.month = months == -12 || start.month == 12 ? 1 : start.month + 1;
        out->integer = civil_ms(&start);
    }
    return check_time(s, out->integer);
}

/* Of an interval the parts are what is left below the next larger one. */
enum fault scalar_extract(struct scalar *s, const union cell *a, union cell *out)
{
    struct civil c = civil_of(a[0].integer);
    bool is_interval = s->e->arguments[0]->type.kind == TYPE_INTERVAL;
    switch (s->e->parameter) {
    case '0':
        out->integer = 0;
        break;
    case 'y':
        out->integer = c.year;
        break;
    case 'M':
        out->integer = c.month;
        break;
    case 'd':
        out->integer = is_interval ? a[0].integer / MS_DAY : c.day;
        break;
    case 'h':
        out->integer = is_interval ? a[0].integer / MS_HOUR % 24 : c.hour;
        break;
    case 'm':
        out->integer = is_interval ? a[0].integer / MS_MINUTE % 60 : c.minute;
        break;
    default:
        out->number =
            (double)(is_interval ? a[0].integer % MS_MINUTE : c.second * MS_SECOND + c.ms) /
            MS_SECOND;
    }
    return FAULT_NONE;
}

/* ---- formats ---- */

enum fault scalar_written_date(struct scalar *s, const union cell *a, union cell *out)
{
    struct iso_time iso;
    if (a[0].text.size < sizeof("2026-03-01") || !times_read_iso(a[0].text, &iso) ||
        !iso.has_date || iso.offset_s == 0) {
        *out = a[0];
        return FAULT_NONE;
    }
    uint8_t *text;
    enum fault fault = scalar_text(s, TIME_TEXT_BYTES, &text, out);
    if (fault == FAULT_NONE) {
        out->text.size = time_print(TYPE_DATE, times_floor(iso.local_us, 1000), (char *)text);
    }
    return fault;
}

enum fault time_format_print(struct scalar *scalar, struct time_pattern pattern,
                             const struct zoned_time *time, union cell *out)
{
    uint8_t *text;
    enum fault fault = scalar_text(scalar, pattern.rest.size * TIME_PATTERN_GROWTH, &text, out);
    out->text.size = 0;
    return fault != FAULT_NONE || time_pattern_write(pattern, time, text, &out->text.size)
               ? fault
               : FAULT_INVALID_ARGUMENT;
}

enum fault scalar_timestamp_to_char(struct scalar *s, const union cell *a, union cell *out)
{
    const struct time_pattern pattern = {.dialect = TIME_DIALECT_KINESIS, .rest = a[0].text};
    const struct zoned_time time = {.local_ms = a[1].integer, .abbreviation = "UTC"};
    return time_format_print(s, pattern, &time, out);
}

enum fault scalar_char_to_timestamp(struct scalar *s, const union cell *a, union cell *out)
{
    const struct time_pattern pattern = {.dialect = s->e->parameter != 0 ? TIME_DIALECT_SQL
                                                                         : TIME_DIALECT_KINESIS,
                                         .rest = a[0].text};
    int64_t us;
    if (time_pattern_read(pattern, a[1].text, &us) != TIME_MATCHES) {
        return FAULT_INVALID_ARGUMENT;
    }
    (void)cell_convert(type_of(TYPE_TIMESTAMP), (union cell){.integer = times_floor(us, 1000)},
                       s->e->type, NULL, out);
    return check_time(s, out->integer);
}
