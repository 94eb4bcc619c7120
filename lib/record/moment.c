#include "lib/record/moment.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#include "base/date.h"
#include "base/quantity.h"
#include "lib/record/times.h"

enum { TEXT_BYTES = 160 };

static enum status refuse(struct error *error, const char *text, const char *why)
{
    return error_set(error, STATUS_INVALID, "'%.60s' is not a time: %s", text, why);
}

static bool take_word(const char **text, const char *word)
{
    size_t size = strlen(word);
    bool is = strncasecmp(*text, word, size) == 0 && strchr(" T", (*text)[size]) != NULL;
    *text += is ? size : 0;
    return is;
}

/* ---- from the calendar to milliseconds ---- */

/* Whether it is this clock time in the local zone, with or without summer time. */
static bool local_second(int64_t clock_s, int is_summer, time_t *out)
{
    int64_t days = times_floor(clock_s, DAY_S);
    int second = (int)(clock_s - days * DAY_S);
    struct tm parts = {.tm_year = 70,
                       .tm_mday = (int)days + 1,
                       .tm_hour = second / 3600,
                       .tm_min = second / 60 % 60,
                       .tm_sec = second % 60,
                       .tm_isdst = is_summer};
    *out = mktime(&parts);
    return parts.tm_isdst == is_summer && *out + parts.tm_gmtoff == clock_s;
}

static enum status local_to_unix(int64_t clock_s, const char *text, time_t *out,
                                 struct error *error)
{
    time_t winter = 0, summer = 0;
    bool in_winter = local_second(clock_s, 0, &winter),
         in_summer = local_second(clock_s, 1, &summer);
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

static enum status to_ms(const struct iso_time *typed, const char *text, uint64_t *out_ms,
                         struct error *error)
{
    int64_t clock_s = times_floor(typed->local_us, SECOND_US);
    time_t seconds = clock_s - typed->offset_s;
    if (!typed->has_zone && local_to_unix(clock_s, text, &seconds, error) != STATUS_OK) {
        return STATUS_INVALID;
    }
    if (seconds < 0) {
        return refuse(error, text, "it is before 1970");
    }
    *out_ms = (uint64_t)(seconds * 1000 + (typed->local_us - clock_s * SECOND_US) / 1000);
    return STATUS_OK;
}

/* ---- the forms ---- */

/* "1766498400", with a fraction, or in milliseconds or less. */
static enum status read_number(const char *text, uint64_t *out_ms, struct error *error)
{
    int64_t us = 0;
    if (strlen(text) == 8 && strchr(text, '.') == NULL && (text[0] == '1' || text[0] == '2')) {
        return error_set(error, STATUS_INVALID,
                         "'%s' has two readings: the day %.4s-%.2s-%.2s, and seconds since 1970, "
                         "which are %s.0",
                         text, text, text + 4, text + 6, text);
    }
    const char *why = times_read_timestamp(bytes_of_string(text), false, &us);
    if (why != NULL || us < 0) {
        return refuse(error, text, why != NULL ? why : "it is before 1970");
    }
    *out_ms = (uint64_t)us / 1000;
    return STATUS_OK;
}

static bool begins_with_clock(const char *text)
{
    return text[strspn(text, "0123456789")] == ':';
}

/* With a date in place of "today" and its like, or before a time of day. */
static const char *with_date(const char *text, uint64_t now_ms, bool is_future,
                             char room[TEXT_BYTES])
{
    int days = take_word(&text, "yesterday") ? -1 : is_future && take_word(&text, "tomorrow");
    bool is_clock = begins_with_clock(text);
    if (days == 0 && !is_clock && !take_word(&text, "today")) {
        return text;
    }
    time_t now = (time_t)(now_ms / 1000);
    struct tm parts;
    (void)localtime_r(&now, &parts);
    struct date date = date_of_days(times_floor(now + parts.tm_gmtoff, DAY_S) + days);
    (void)snprintf(room, TEXT_BYTES, "%d-%d-%d%s%.120s", (int)date.year, date.month, date.day,
                   is_clock ? " " : "", text);
    return room;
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
    at += *at == '-';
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
    if (take_ago(at, now_ms, out_ms)) {
        return STATUS_OK;
    }
    at += at[0] == '@';
    if (at[0] != '\0' && strspn(at, "0123456789.") == strlen(at) &&
        strchr(at, '.') == strrchr(at, '.')) {
        return read_number(at, out_ms, error);
    }
    char room[TEXT_BYTES];
    struct iso_time typed;
    const char *why =
        times_read_text(bytes_of_string(with_date(at, now_ms, is_future, room)), &typed);
    if (why == NULL) {
        uint64_t ms = 0;
        enum status status = to_ms(&typed, text, &ms, error);
        if (status == STATUS_OK && !is_future && begins_with_clock(at) && ms > now_ms) {
            return refuse(error, text,
                          "it is still to come today: 'yesterday HH:MM', or with a date");
        }
        *out_ms = status == STATUS_OK ? ms : *out_ms;
        return status;
    }
    return refuse(
        error, text,
        times_is_ambiguous_order(why) ? "day and month may be either: write 2026-12-23"
        : !times_is_unknown(why)      ? why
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
