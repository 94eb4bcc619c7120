/* The rule that a zone follows for ever, as the tz database has it in words: the TZ variable of
 * POSIX, "CET-1CEST,M3.5.0,M10.5.0/3". Pure. Private to this folder. */
#pragma once

#include "lib/delivery/name/zone.h"

struct zone_change {
    char kind; /* 'M' month.week.day; 'J' day of 1 to 365, never 29 February; 'D' from 0 */
    int month, week, day; /* week 5: the last one; day 0: Sunday, or the day of the year */
    int32_t time_s;       /* after midnight there */
};

struct zone_rule {
    bool there, has_summer;
    struct zone_at standard, summer;
    struct zone_change begins, ends; /* of summer time */
};

/* False: it is none. */
bool zone_rule_parse(const char *text, struct zone_rule *out);
void zone_rule_find(const struct zone_rule *rule, int64_t unix_s, struct zone_at *out);
