/* The usual spellings of times, which are tried before all others: see times.h. */
#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/date.h"
#include "lib/record/times.h"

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

/* At least five bytes are there, and the fifth is the separator. */
static bool take_date(struct scan *scan, struct iso_time *out)
{
    int year, month, day;
    const uint8_t *behind_year = scan->at + 4; /* in 26-3-1 any number may be the year */
    if (!take_digits(scan, 4, &year) || scan->at != behind_year || !take_byte(scan, *behind_year) ||
        !take_digits(scan, 2, &month) || !take_byte(scan, *behind_year) ||
        !take_digits(scan, 2, &day) || month < 1 || month > 12) {
        return false;
    }
    out->local_us = date_days(year, month, day) * DAY_S * SECOND_US;
    return day >= 1 && day <= date_month_days(year, month);
}

static bool take_clock(struct scan *scan, struct iso_time *out)
{
    int hour, minute, second = 0, us = 0, digit;
    if (!take_digits(scan, 2, &hour) || !take_byte(scan, ':') || !take_digits(scan, 2, &minute)) {
        return false;
    }
    bool has_seconds = take_byte(scan, ':');
    if (has_seconds && !take_digits(scan, 2, &second)) {
        return false;
    }
    if (take_byte(scan, '.') || (has_seconds && take_byte(scan, ','))) {
        out->is_doubtful |= !has_seconds;
        for (int weight = SECOND_US / 10; take_digits(scan, 1, &digit); weight /= 10) {
            us += digit * weight;
        }
    }
    out->local_us += (int64_t)(hour * 3600 + minute * 60 + second) * SECOND_US + us;
    return hour < 24 && minute < 60 && second < 60;
}

static bool take_word(struct scan *scan, const char *word)
{
    size_t size = strlen(word);
    bool is_there = (size_t)(scan->end - scan->at) >= size && memcmp(scan->at, word, size) == 0;
    scan->at += is_there ? size : 0;
    return is_there;
}

/* Z, UTC, GMT, +01, +0100 or +01:00, also behind a blank. */
static bool take_offset(struct scan *scan, struct iso_time *out)
{
    (void)take_byte(scan, ' ');
    out->has_zone = scan->at < scan->end;
    if (!out->has_zone || take_byte(scan, 'Z') || take_byte(scan, 'z') || take_word(scan, "UTC") ||
        take_word(scan, "GMT")) {
        return true;
    }
    bool is_west = take_byte(scan, '-');
    int hours, minutes = 0;
    if ((!is_west && !take_byte(scan, '+')) || !take_digits(scan, 2, &hours)) {
        return false;
    }
    (void)take_byte(scan, ':');
    out->is_doubtful |= scan->end - scan->at != 2 || hours > 14;
    if (scan->at < scan->end && !take_digits(scan, 2, &minutes)) {
        return false;
    }
    out->offset_s = (is_west ? -1 : 1) * (hours * 3600 + minutes * 60);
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

bool times_read_iso(struct bytes text, struct iso_time *out)
{
    if (text.size == 0) {
        return false;
    }
    struct scan scan = trimmed(text);
    *out = (struct iso_time){.is_doubtful = (size_t)(scan.end - scan.at) < text.size};
    out->has_date = scan.end - scan.at > 4 && (scan.at[4] == '-' || scan.at[4] == '/') &&
                    !memchr(scan.at, ':', 4);
    if (out->has_date && !take_date(&scan, out)) {
        return false;
    }
    if (scan.at == scan.end) {
        return out->has_date;
    }
    if (out->has_date && !take_byte(&scan, ' ') && !take_byte(&scan, 'T') &&
        !take_byte(&scan, 't')) {
        return false;
    }
    out->has_clock = scan.at < scan.end;
    out->is_doubtful |= !out->has_clock;
    return !out->has_clock ||
           (take_clock(&scan, out) && take_offset(&scan, out) && scan.at == scan.end);
}

bool times_read_epoch_ms(struct bytes text, int64_t *out_ms)
{
    enum { MS_DIGITS = 13 };
    size_t whole = text.size;
    int digits = 0;
    int64_t ms = 0;
    for (size_t i = 0; i < text.size; i++) {
        uint8_t c = text.data[i];
        if (c == '.' && whole == text.size) {
            whole = i;
        } else if (c < '0' || c > '9') {
            return false;
        } else if (digits < MS_DIGITS) {
            ms = ms * 10 + (c - '0');
            digits++;
        }
    }
    for (; digits < MS_DIGITS; digits++) {
        ms *= 10;
    }
    *out_ms = ms;
    return whole == 10 || whole == 13 || whole == 16 || whole == 19;
}

const char *times_write_iso(const struct iso_time *time, char out[TIMES_ISO_BYTES])
{
    int64_t seconds = times_floor(time->local_us, SECOND_US), days = times_floor(seconds, DAY_S);
    int second = (int)(seconds - days * DAY_S), minutes = abs(time->offset_s) / 60;
    struct date date = date_of_days(days);
    size_t size = 0;
    CHECK(time->has_date || time->has_clock);
    if (time->has_date) {
        size = (size_t)snprintf(out, TIMES_ISO_BYTES, "%04d-%02d-%02d%s", (int)date.year,
                                date.month, date.day, time->has_clock ? "T" : "");
    }
    if (!time->has_clock) {
        return out;
    }
    size += (size_t)snprintf(out + size, TIMES_ISO_BYTES - size, "%02d:%02d:%02d.%06d",
                             second / 3600, second / 60 % 60, second % 60,
                             (int)(time->local_us - seconds * SECOND_US));
    while (out[size - 1] == '0') {
        size--;
    }
    size -= out[size - 1] == '.';
    out[size] = '\0';
    if (time->has_zone) {
        (void)snprintf(out + size, TIMES_ISO_BYTES - size, "%c%02d:%02d",
                       time->offset_s < 0 ? '-' : '+', minutes / 60, minutes % 60);
    }
    return out;
}
