/* Functions of time: steps, parts, and Java's format letters. */
#include <stdio.h>
#include <stdlib.h>

#include "base/date.h"
#include "lib/delivery/name/zone.h"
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

/* A run of one letter, or text as it stands. */
struct part {
    uint8_t letter; /* 0: text */
    size_t count;
    struct bytes text;
};

static bool is_letter(uint8_t byte)
{
    return (byte >= 'a' && byte <= 'z') || (byte >= 'A' && byte <= 'Z');
}

/* Between quotes is text; two quotes are one. */
static struct part next_part(struct bytes format, size_t *at)
{
    const uint8_t *from = format.data + *at;
    size_t left = format.size - *at, size = 1;
    if (from[0] == '\'') {
        const uint8_t *end = left > 1 ? memchr(from + 1, '\'', left - 1) : NULL;
        size_t inside = end ? (size_t)(end - from - 1) : left - 1;
        *at += inside + 1 + (end != NULL);
        return inside > 0 ? (struct part){.text = bytes_of(from + 1, inside)}
                          : (struct part){.text = bytes_of("'", 1)};
    }
    while (is_letter(from[0]) && size < left && from[size] == from[0]) {
        size++;
    }
    *at += size;
    return is_letter(from[0]) ? (struct part){.letter = from[0], .count = size}
                              : (struct part){.text = bytes_of(from, 1)};
}

/* `value` is from 0 to 9999. */
static void print_padded(int value, int width, char out[32])
{
    int digits = 1 + (value > 9) + (value > 99) + (value > 999);
    digits = digits > width ? digits : width;
    out[digits] = '\0';
    for (; digits > 0; value /= 10) {
        out[--digits] = (char)('0' + value % 10);
    }
}

/* z is CET, Z +0100, X +01, and three X +01:00. */
static void print_zone(const struct part *part, const struct zone_at *zone, char out[32])
{
    int minutes = zone ? zone->offset_s / 60 : 0;
    bool is_iso = part->letter == 'X';
    if (part->letter == 'z') {
        (void)snprintf(out, 32, "%s", zone ? zone->abbreviation : "UTC");
    } else if (is_iso && minutes == 0) {
        (void)snprintf(out, 32, "Z");
    } else if (is_iso && part->count == 1 && minutes % 60 == 0) {
        (void)snprintf(out, 32, "%+03d", minutes / 60);
    } else {
        (void)snprintf(out, 32, "%c%02d%s%02d", minutes < 0 ? '-' : '+', abs(minutes) / 60,
                       is_iso && part->count > 2 ? ":" : "", abs(minutes) % 60);
    }
}

/* The text of one run; false: the letter means nothing. */
static bool print_part(const struct part *part, struct civil c, const struct zone_at *zone,
                       char out[32])
{
    int width = (int)(part->count > 9 ? 9 : part->count);
    int hour_12 = c.hour % 12 == 0 ? 12 : c.hour % 12;
    int value;
    switch (part->letter) {
    case 'y':
        value = part->count == 2 ? (int)(c.year % 100) : (int)c.year;
        break;
    case 'M':
        if (part->count > 2) {
            (void)snprintf(out, 32, "%.*s", part->count == 3 ? 3 : 9,
                           date_month_names[c.month - 1]);
            return true;
        }
        value = c.month;
        break;
    case 'E':
        (void)snprintf(out, 32, "%.*s", part->count < 4 ? 3 : 9,
                       date_weekday_names[date_of_days(date_days(c.year, c.month, c.day)).weekday]);
        return true;
    case 'a':
        (void)snprintf(out, 32, "%s", c.hour < 12 ? "AM" : "PM");
        return true;
    case 'z':
    case 'Z':
    case 'X':
        print_zone(part, zone, out);
        return true;
    case 'd':
        value = c.day;
        break;
    case 'H':
        value = c.hour;
        break;
    case 'h':
        value = hour_12;
        break;
    case 'm':
        value = c.minute;
        break;
    case 's':
        value = c.second;
        break;
    case 'S':
        if (zone) { /* a fraction */
            memset(out, '0', 32);
            print_padded(c.ms, 3, out);
            out[3] = '0';
            out[width] = '\0';
            return true;
        }
        value = c.ms;
        break;
    default:
        return false;
    }
    print_padded(value, width, out);
    return true;
}

uint8_t time_format_unknown_letter(struct bytes format)
{
    for (size_t at = 0; at < format.size;) {
        struct part part = next_part(format, &at);
        char room[32];
        if (part.letter != 0 && !print_part(&part, civil_of(0), NULL, room)) {
            return part.letter;
        }
    }
    return 0;
}

bool time_format_has_zone(struct bytes format)
{
    bool has = false;
    for (size_t at = 0; !has && at < format.size;) {
        uint8_t letter = next_part(format, &at).letter;
        has = letter == 'z' || letter == 'Z' || letter == 'X';
    }
    return has;
}

enum fault time_format_print(struct scalar *scalar, struct bytes format, int64_t local_ms,
                             const struct zone_at *zone, union cell *out)
{
    enum { BYTES_PER_LETTER_MAX = ZONE_SHORT_BYTES }; /* of z */
    const struct civil time = civil_of(local_ms);
    uint8_t *text;
    enum fault fault = scalar_text(scalar, format.size * BYTES_PER_LETTER_MAX, &text, out);
    out->text.size = 0;
    for (size_t at = 0; fault == FAULT_NONE && at < format.size;) {
        struct part part = next_part(format, &at);
        char room[32];
        if (part.letter != 0 && !print_part(&part, time, zone, room)) {
            return FAULT_INVALID_ARGUMENT;
        }
        struct bytes piece = part.letter != 0 ? bytes_of_string(room) : part.text;
        memcpy(text + out->text.size, piece.data, piece.size);
        out->text.size += piece.size;
    }
    return fault;
}

enum fault scalar_timestamp_to_char(struct scalar *s, const union cell *a, union cell *out)
{
    return time_format_print(s, a[0].text, a[1].integer, NULL, out);
}

/* ---- reading ---- */

struct reading {
    struct bytes text;
    size_t at;
    struct civil time;
    bool is_afternoon, has_half, has_zone;
    bool has_fractions; /* any number of S is one */
    int64_t offset_ms;
};

static bool read_digits(struct reading *r, size_t most, int *out)
{
    size_t begin = r->at;
    int value = 0;
    while (r->at < r->text.size && r->at - begin < most && r->text.data[r->at] >= '0' &&
           r->text.data[r->at] <= '9') {
        value = value * 10 + (r->text.data[r->at++] - '0');
    }
    *out = value;
    return r->at > begin;
}

static bool read_word(struct reading *r, const char *word, size_t size)
{
    if (r->text.size - r->at < size) {
        return false;
    }
    for (size_t i = 0; i < size; i++) {
        if ((r->text.data[r->at + i] | 0x20) != ((uint8_t)word[i] | 0x20)) {
            return false;
        }
    }
    r->at += size;
    return true;
}

static bool read_name(struct reading *r, const char *const *names, size_t count, int *out)
{
    for (size_t i = 0; i < count; i++) {
        if (read_word(r, names[i], strlen(names[i])) || read_word(r, names[i], 3)) {
            *out = (int)i + 1;
            return true;
        }
    }
    return false;
}

static bool read_offset(struct reading *r)
{
    int hours, minutes = 0;
    r->has_zone = true;
    if (read_word(r, "Z", 1)) {
        return true;
    }
    bool has_name = read_word(r, "UTC", 3) || read_word(r, "GMT", 3); /* as in GMT+02:00 */
    bool is_west = r->at < r->text.size && r->text.data[r->at] == '-';
    if (r->at >= r->text.size || (!is_west && r->text.data[r->at] != '+')) {
        return has_name;
    }
    r->at++;
    if (!read_digits(r, 2, &hours)) {
        return false;
    }
    r->at += r->at < r->text.size && r->text.data[r->at] == ':';
    (void)read_digits(r, 2, &minutes);
    int64_t ms = (int64_t)hours * MS_HOUR + (int64_t)minutes * MS_MINUTE;
    r->offset_ms = is_west ? ms : -ms;
    return hours < 24 && minutes < 60;
}

/* SSS behind a point is a fraction: .5 is half a second. Else it counts milliseconds, as in Java. */
static bool read_milliseconds(struct reading *r, const struct part *part)
{
    size_t begin = r->at;
    bool is_fraction = part->count >= 3 && begin > 0 &&
                       (r->text.data[begin - 1] == '.' || r->text.data[begin - 1] == ',');
    bool is_there = read_digits(r, 9, &r->time.ms);
    for (size_t digits = r->at - begin; digits > 3; digits--) {
        r->time.ms /= 10;
    }
    for (size_t digits = r->at - begin; (is_fraction || r->has_fractions) && digits < 3; digits++) {
        r->time.ms *= 10;
    }
    return is_there;
}

/* Behind what the format asks for, a text may only be more precise: the time of a date, the
 * fraction of a second. A zone or PM there would make it another time. */
static bool read_rest(const struct reading *r)
{
    size_t at = r->at, end = r->text.size;
    while (end > at && r->text.data[end - 1] == ' ') {
        end--;
    }
    if (at == end) {
        return true;
    }
    if (r->has_zone || (r->text.data[at] >= '0' && r->text.data[at] <= '9')) {
        return false;
    }
    end -= r->text.data[end - 1] == 'Z';
    while (at < end && r->text.data[at] != 0 && strchr("0123456789:., T", r->text.data[at])) {
        at++;
    }
    return at == end;
}

static bool read_part(struct reading *r, const struct part *part)
{
    int value, ignored;
    size_t most = part->count < 2 ? 2 : part->count > 9 ? 9 : part->count, begin = r->at;
    switch (part->letter) {
    case 'y':
        if (!read_digits(r, part->count == 2 ? 2 : 4, &value)) {
            return false;
        }
        r->time.year = part->count == 2 ? value + (value < 70 ? 2000 : 1900) : value;
        return part->count < 4 || r->at - begin == 4; /* 26 is not the year that is meant */
    case 'M':
        return part->count > 2 ? read_name(r, date_month_names, 12, &r->time.month)
                               : read_digits(r, most, &r->time.month);
    case 'E':
        return read_name(r, date_weekday_names, 7, &ignored);
    case 'a':
        r->has_half = true;
        r->is_afternoon = read_word(r, "PM", 2);
        return r->is_afternoon || read_word(r, "AM", 2);
    case 'z':
    case 'Z':
    case 'X':
        return read_offset(r);
    case 'd':
        return read_digits(r, most, &r->time.day);
    case 'H':
    case 'h':
        return read_digits(r, most, &r->time.hour);
    case 'm':
        return read_digits(r, most, &r->time.minute);
    case 's':
        return read_digits(r, most, &r->time.second);
    case 'S':
        return read_milliseconds(r, part);
    default:
        return false;
    }
}

enum fault scalar_char_to_timestamp(struct scalar *s, const union cell *a, union cell *out)
{
    struct reading r = {.text = a[1].text,
                        .time = {.year = 1970, .month = 1, .day = 1},
                        .has_fractions = s->e->parameter != 0};
    for (size_t at = 0; at < a[0].text.size;) {
        struct part part = next_part(a[0].text, &at);
        bool is_text = part.letter == 0 && r.text.size - r.at >= part.text.size &&
                       memcmp(r.text.data + r.at, part.text.data, part.text.size) == 0;
        if (is_text) {
            r.at += part.text.size;
        } else if (part.letter == 0 || !read_part(&r, &part)) {
            return FAULT_INVALID_ARGUMENT;
        }
    }
    if (!read_rest(&r) || (r.has_half && !r.is_afternoon && r.time.hour > 12)) {
        return FAULT_INVALID_ARGUMENT;
    }
    if (r.has_half && r.time.hour <= 12) {
        r.time.hour = r.time.hour % 12 + (r.is_afternoon ? 12 : 0);
    }
    struct civil *t = &r.time;
    if (t->month < 1 || t->month > 12) {
        return FAULT_INVALID_ARGUMENT;
    }
    int64_t ms = civil_ms(t);
    struct civil check = civil_of(ms);
    bool is_real =
        check.day == t->day && t->day > 0 && t->hour < 24 && t->minute < 60 && t->second < 60;
    (void)cell_convert(type_of(TYPE_TIMESTAMP), (union cell){.integer = ms + r.offset_ms},
                       s->e->type, NULL, out);
    return is_real ? check_time(s, out->integer) : FAULT_INVALID_ARGUMENT;
}
