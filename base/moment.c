#include "base/moment.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#include "base/quantity.h"

enum { LOCAL = INT32_MAX, MINUTES_MAX = 24 * 60 };

struct typed {
    int year, month, day, hour, minute, second;
    uint32_t ms;
    int zone;         /* minutes east of Greenwich, or LOCAL */
    bool has_no_date; /* it is today's */
};

static enum status refuse(struct error *error, const char *text, const char *why)
{
    return error_set(error, STATUS_INVALID, "'%.60s' is not a time: %s", text, why);
}

/* Exactly `digits` of them. */
static bool take_digits(const char **text, int digits, int *out)
{
    int value = 0;
    for (int i = 0; i < digits; i++) {
        char c = (*text)[i];
        if (c < '0' || c > '9') {
            return false;
        }
        value = value * 10 + (c - '0');
    }
    *text += digits;
    *out = value;
    return true;
}

static bool take_char(const char **text, const char *of)
{
    if (**text == '\0' || strchr(of, **text) == NULL) {
        return false;
    }
    (*text)++;
    return true;
}

static bool take_word(const char **text, const char *word)
{
    size_t size = strlen(word);
    bool is = strncasecmp(*text, word, size) == 0 && strchr(" T", (*text)[size]) != NULL;
    *text += is ? size : 0;
    return is;
}

/* ---- pieces of a date ---- */

/* "14:00", "14:00:05.250". */
static bool take_clock(const char **text, struct typed *out)
{
    const char *at = *text;
    int hour = 0;
    if (!take_digits(&at, 2, &hour) || !take_char(&at, ":") || !take_digits(&at, 2, &out->minute)) {
        return false;
    }
    out->hour = hour;
    if (take_char(&at, ":")) {
        if (!take_digits(&at, 2, &out->second)) {
            return false;
        }
        if (take_char(&at, ".,")) {
            uint32_t weight = 100;
            for (; *at >= '0' && *at <= '9'; at++, weight /= 10) {
                out->ms += weight * (uint32_t)(*at - '0');
            }
        }
    }
    *text = at;
    return true;
}

/* "Z", "UTC", "+01:00", "+0100", "-05"; nothing is the local zone. */
static bool take_zone(const char **text, int *out)
{
    const char *at = *text + strspn(*text, " ");
    int hours = 0, minutes = 0;
    *out = LOCAL;
    if (*at == '\0') {
        *text = at;
        return true;
    }
    if (strcasecmp(at, "Z") == 0 || strcasecmp(at, "UTC") == 0 || strcasecmp(at, "GMT") == 0) {
        *text = at + strlen(at);
        *out = 0;
        return true;
    }
    bool west = *at == '-';
    if (!take_char(&at, "+-") || !take_digits(&at, 2, &hours)) {
        return false;
    }
    (void)take_char(&at, ":");
    (void)take_digits(&at, 2, &minutes);
    *out = (west ? -1 : 1) * (hours * 60 + minutes);
    *text = at;
    return hours * 60 + minutes < MINUTES_MAX && minutes < 60;
}

/* ---- from the calendar to milliseconds ---- */

static struct tm parts_of(const struct typed *typed, int is_summer)
{
    return (struct tm){.tm_year = typed->year - 1900,
                       .tm_mon = typed->month - 1,
                       .tm_mday = typed->day,
                       .tm_hour = typed->hour,
                       .tm_min = typed->minute,
                       .tm_sec = typed->second,
                       .tm_isdst = is_summer};
}

/* Whether it is this clock time in the local zone, with or without summer time. */
static bool local_second(const struct typed *typed, int is_summer, time_t *out)
{
    struct tm parts = parts_of(typed, is_summer);
    *out = mktime(&parts);
    return parts.tm_isdst == is_summer && parts.tm_hour == typed->hour &&
           parts.tm_min == typed->minute && parts.tm_mday == typed->day;
}

static enum status local_to_ms(const struct typed *typed, const char *text, time_t *out,
                               struct error *error)
{
    time_t winter = 0, summer = 0;
    bool in_winter = local_second(typed, 0, &winter), in_summer = local_second(typed, 1, &summer);
    if (in_winter && in_summer && winter != summer) {
        return refuse(error, text,
                      "clocks were put back then, so it was twice: add its offset, such as +01:00");
    }
    if (!in_winter && !in_summer) {
        return refuse(error, text, "clocks were put forward then, so it never was");
    }
    *out = in_winter ? winter : summer;
    return STATUS_OK;
}

static enum status to_ms(const struct typed *typed, const char *text, uint64_t *out_ms,
                         struct error *error)
{
    struct tm parts = parts_of(typed, 0);
    time_t seconds = timegm(&parts);
    if (parts.tm_mday != typed->day || parts.tm_mon != typed->month - 1 || typed->hour > 23 ||
        typed->minute > 59 || typed->second > 60) {
        return refuse(error, text, "there is no such day or hour");
    }
    if (typed->zone == LOCAL) {
        enum status status = local_to_ms(typed, text, &seconds, error);
        if (status != STATUS_OK) {
            return status;
        }
    } else {
        seconds -= (time_t)typed->zone * 60;
    }
    if (seconds < 0) {
        return refuse(error, text, "it is before 1970");
    }
    *out_ms = (uint64_t)seconds * 1000 + typed->ms;
    return STATUS_OK;
}

/* ---- the forms ---- */

/* "1766498400", with a fraction, or in milliseconds or less. */
static enum status read_number(const char *text, uint64_t *out_ms, struct error *error)
{
    size_t digits = strspn(text, "0123456789");
    uint64_t number = 0;
    int end = 0;
    /* NOLINTNEXTLINE(cert-err34-c): 19 digits fit */
    if (digits > 19 || sscanf(text, "%" SCNu64 "%n", &number, &end) != 1) {
        return refuse(error, text, "it is too large a number");
    }
    if (digits == 8 && text[end] == '\0' && (text[0] == '1' || text[0] == '2')) {
        return error_set(error, STATUS_INVALID,
                         "'%s' has two readings: the day %.4s-%.2s-%.2s, and seconds since 1970, "
                         "which are %s.0",
                         text, text, text + 4, text + 6, text);
    }
    uint32_t ms = 0, weight = 100;
    if (text[end] == '.') {
        for (end++; text[end] >= '0' && text[end] <= '9'; end++, weight /= 10) {
            ms += weight * (uint32_t)(text[end] - '0');
        }
    }
    if (text[end] != '\0') {
        return refuse(error, text, "write 2026-12-23 14:00, 1h or seconds since 1970");
    }
    *out_ms = digits <= 11   ? number * 1000 + ms
              : digits <= 14 ? number
              : digits <= 17 ? number / 1000
                             : number / 1000000;
    return STATUS_OK;
}

/* "12/23/2026" and "23.12.2026": which is the month? */
static bool has_other_order(const char *text)
{
    int day = 0, month = 0, year = 0;
    char first = 0, second = 0;
    /* NOLINTNEXTLINE(cert-err34-c): four digits fit */
    return sscanf(text, "%2d%c%2d%c%4d", &day, &first, &month, &second, &year) == 5 &&
           first == second && strchr("/.-", first) != NULL;
}

/* The day that `now_ms` is in, `ago` days before. */
static void take_day(uint64_t now_ms, int ago, struct typed *out)
{
    time_t now = (time_t)(now_ms / 1000);
    struct tm parts;
    (void)localtime_r(&now, &parts);
    parts.tm_mday -= ago;
    parts.tm_hour = 12; /* there is a noon each day, and not always a midnight */
    parts.tm_isdst = -1;
    (void)mktime(&parts);
    out->year = parts.tm_year + 1900;
    out->month = parts.tm_mon + 1;
    out->day = parts.tm_mday;
}

/* False: no date and no clock time begins here. */
static bool take_typed(const char **text, uint64_t now_ms, bool is_future, struct typed *out)
{
    const char *at = *text;
    *out = (struct typed){.zone = LOCAL};
    if (take_word(&at, "today") || take_word(&at, "yesterday")) {
        take_day(now_ms, strncasecmp(*text, "y", 1) == 0 ? 1 : 0, out);
    } else if (is_future && take_word(&at, "tomorrow")) {
        take_day(now_ms, -1, out);
    } else if (take_clock(&at, out)) {
        take_day(now_ms, 0, out);
        out->has_no_date = true;
        *text = at;
        return take_zone(text, &out->zone) && **text == '\0';
    } else if (!take_digits(&at, 4, &out->year) || !take_char(&at, "-") ||
               !take_digits(&at, 2, &out->month) || !take_char(&at, "-") ||
               !take_digits(&at, 2, &out->day)) {
        return false;
    }
    if (*at != '\0' && (!take_char(&at, "Tt ") || !take_clock(&at, out))) {
        return false;
    }
    *text = at;
    return take_zone(text, &out->zone) && **text == '\0';
}

/* "1h", "-1h", "1h ago", "now". */
static bool take_ago(const char *text, uint64_t now_ms, uint64_t *out_ms)
{
    const char *at = text;
    uint64_t ago_ms = 0;
    if (strcasecmp(text, "now") == 0) {
        *out_ms = now_ms;
        return true;
    }
    (void)take_char(&at, "-");
    if (!quantity_take_duration(&at, 0, &ago_ms)) {
        return false;
    }
    at += strspn(at, " ");
    *out_ms = ago_ms > now_ms ? 0 : now_ms - ago_ms;
    return *at == '\0' || strcasecmp(at, "ago") == 0;
}

static enum status read_moment(const char *text, uint64_t now_ms, bool is_future, uint64_t *out_ms,
                               struct error *error)
{
    const char *at = text + strspn(text, " ");
    struct typed typed;
    if (take_ago(at, now_ms, out_ms)) {
        return STATUS_OK;
    }
    if (at[0] == '@') {
        at++;
    }
    if (at[0] != '\0' && strspn(at, "0123456789.") == strlen(at) && !has_other_order(at)) {
        return read_number(at, out_ms, error);
    }
    const char *end = at;
    if (take_typed(&end, now_ms, is_future, &typed)) {
        uint64_t ms = 0;
        enum status status = to_ms(&typed, text, &ms, error);
        if (status == STATUS_OK && !is_future && typed.has_no_date && ms > now_ms) {
            return refuse(error, text,
                          "it is still to come today: 'yesterday HH:MM', or with a date");
        }
        *out_ms = status == STATUS_OK ? ms : *out_ms;
        return status;
    }
    return refuse(
        error, text,
        has_other_order(at) ? "day and month may be either: write 2026-12-23"
        : is_future
            ? "write 2026-12-23 14:00, 2026-12-23T14:00:00Z, 14:00, tomorrow 14:00 or seconds since 1970"
            : "write 2026-12-23 14:00, 2026-12-23T14:00:00Z, 1h (ago), "
              "yesterday or seconds since 1970");
}

enum status moment_read(const char *text, uint64_t now_ms, uint64_t *out_ms, struct error *error)
{
    return read_moment(text, now_ms, false, out_ms, error);
}

enum status moment_read_future(const char *text, uint64_t now_ms, uint64_t *out_ms,
                               struct error *error)
{
    return read_moment(text, now_ms, true, out_ms, error);
}
