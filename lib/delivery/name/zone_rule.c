#include "lib/delivery/name/zone_rule.h"

#include <ctype.h>
#include <string.h>

#include "base/date.h"

/* "CET" or "<+0530>". */
static bool take_name(const char **at, char out[ZONE_SHORT_BYTES])
{
    bool quoted = **at == '<';
    const char *from = *at + (quoted ? 1 : 0), *to = from;
    while (quoted ? *to != '\0' && *to != '>' : isalpha((unsigned char)*to) != 0) {
        to++;
    }
    size_t length = (size_t)(to - from);
    if (length < 1 || length >= ZONE_SHORT_BYTES || (quoted && *to != '>')) {
        return false;
    }
    memcpy(out, from, length);
    out[length] = '\0';
    *at = to + (quoted ? 1 : 0);
    return true;
}

static bool take_number(const char **at, int *out)
{
    int value = 0, digits = 0;
    for (; isdigit((unsigned char)**at) != 0 && digits < 4; digits++, (*at)++) {
        value = value * 10 + (**at - '0');
    }
    *out = value;
    return digits > 0;
}

/* "-1", "+5:30", "2:00:00" as seconds. */
static bool take_time(const char **at, int32_t *out_s)
{
    int sign = **at == '-' ? -1 : 1;
    *at += **at == '-' || **at == '+';
    int32_t total = 0;
    for (int unit = 3600; unit >= 1; unit /= 60) {
        int value = 0;
        if (!take_number(at, &value)) {
            return false;
        }
        total += value * unit;
        if (**at != ':' || unit == 1) {
            break;
        }
        (*at)++;
    }
    *out_s = sign * total;
    return true;
}

static bool take_change(const char **at, struct zone_change *out)
{
    if (*(*at)++ != ',') {
        return false;
    }
    *out = (struct zone_change){.kind = 'D', .time_s = 2 * 3600};
    if (**at == 'M' || **at == 'J') {
        out->kind = *(*at)++;
    }
    bool good = true;
    if (out->kind == 'M') {
        good = take_number(at, &out->month) && *(*at)++ == '.' && take_number(at, &out->week) &&
               *(*at)++ == '.' && out->month >= 1 && out->month <= 12 && out->week >= 1 &&
               out->week <= 5;
    }
    good = good && take_number(at, &out->day) && out->day <= (out->kind == 'M' ? 6 : 365);
    if (good && **at == '/') {
        (*at)++;
        good = take_time(at, &out->time_s);
    }
    return good;
}

bool zone_rule_parse(const char *text, struct zone_rule *out)
{
    const char *at = text;
    struct zone_rule rule = {.there = true};
    int32_t west_s = 0;
    if (!take_name(&at, rule.standard.abbreviation) || !take_time(&at, &west_s)) {
        return false;
    }
    rule.standard.offset_s = -west_s;
    if (*at != '\0') {
        rule.has_summer = true;
        if (!take_name(&at, rule.summer.abbreviation)) {
            return false;
        }
        rule.summer.offset_s = rule.standard.offset_s + 3600;
        if (*at != ',') {
            if (!take_time(&at, &west_s)) {
                return false;
            }
            rule.summer.offset_s = -west_s;
        }
        if (!take_change(&at, &rule.begins) || !take_change(&at, &rule.ends) || *at != '\0') {
            return false;
        }
    }
    *out = rule;
    return true;
}

/* When it happens in that year, on the clock that counts until then. */
static int64_t change_s(const struct zone_change *change, int64_t year)
{
    int64_t day = 0;
    if (change->kind == 'M') {
        int64_t first = date_days(year, change->month, 1);
        int64_t next =
            change->month == 12 ? date_days(year + 1, 1, 1) : date_days(year, change->month + 1, 1);
        day = first + (change->day - date_of_days(first).weekday + 7) % 7 +
              (int64_t)(change->week - 1) * 7;
        day -= day >= next ? 7 : 0;
    } else {
        bool behind_leap = change->kind == 'J' && date_is_leap(year) && change->day >= 60;
        day = date_days(year, 1, 1) + change->day - (change->kind == 'J') + behind_leap;
    }
    return day * DAY_S + change->time_s;
}

void zone_rule_find(const struct zone_rule *rule, int64_t unix_s, struct zone_at *out)
{
    *out = rule->standard;
    if (rule->has_summer) {
        int64_t local = unix_s + rule->standard.offset_s;
        int64_t year = date_of_days((local - (local < 0 ? DAY_S - 1 : 0)) / DAY_S).year;
        int64_t begins = change_s(&rule->begins, year) - rule->standard.offset_s;
        int64_t ends = change_s(&rule->ends, year) - rule->summer.offset_s;
        bool summer = begins < ends ? unix_s >= begins && unix_s < ends
                                    : unix_s >= begins || unix_s < ends; /* in the south */
        *out = summer ? rule->summer : rule->standard;
    }
}
