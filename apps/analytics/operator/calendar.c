/* Functions of months and of time zones. */
#include "apps/analytics/operator/functions.h"
#include "base/date.h"
#include "lib/delivery/name/zone.h"

static enum fault time_result(int64_t ms, union cell *out)
{
    out->integer = ms;
    return time_is_valid(ms) ? FAULT_NONE : FAULT_OVERFLOW;
}

/* The 31st becomes the last day of a shorter month. */
static int64_t plus_months(int64_t ms, int64_t months)
{
    struct civil c = civil_of(ms);
    months += c.year * 12 + c.month - 1;
    c.year = floor_to(months, 12) / 12;
    c.month = (int)(months - c.year * 12) + 1;
    int last = date_month_days(c.year, c.month);
    c.day = c.day < last ? c.day : last;
    return civil_ms(&c);
}

enum fault scalar_add_months(struct scalar *s, const union cell *a, union cell *out)
{
    enum { MONTHS_MAX = 12 * 10000 };
    (void)s;
    return a[1].integer < -MONTHS_MAX || a[1].integer > MONTHS_MAX
               ? FAULT_OVERFLOW
               : time_result(plus_months(a[0].integer, a[1].integer), out);
}

/* Whole months. */
enum fault scalar_months_between(struct scalar *s, const union cell *a, union cell *out)
{
    (void)s;
    bool is_back = a[1].integer < a[0].integer;
    int64_t early = a[is_back].integer, late = a[!is_back].integer;
    struct civil from = civil_of(early), to = civil_of(late);
    int64_t months = (to.year - from.year) * 12 + to.month - from.month;
    months -= plus_months(early, months) > late;
    out->integer = is_back ? -months : months;
    return FAULT_NONE;
}

enum fault scalar_start_of_quarter(struct scalar *s, const union cell *a, union cell *out)
{
    (void)s;
    struct civil c = civil_of(a[0].integer);
    const struct civil start = {.year = c.year, .month = c.month - (c.month - 1) % 3, .day = 1};
    return time_result(civil_ms(&start), out);
}

static int64_t offset_at(const struct scalar *s, int64_t utc_ms)
{
    if (!*s->memory) {
        return s->e->parameter;
    }
    struct zone_at at;
    zone_find(*s->memory, floor_to(utc_ms, MS_SECOND) / MS_SECOND, &at);
    return (int64_t)at.offset_s * MS_SECOND;
}

enum fault scalar_to_local_time(struct scalar *s, const union cell *a, union cell *out)
{
    return time_result(a[0].integer + offset_at(s, a[0].integer), out);
}

/* A local time that occurs twice, or not at all, takes the offset from before the change. */
enum fault scalar_from_local_time(struct scalar *s, const union cell *a, union cell *out)
{
    int64_t local = a[0].integer;
    int64_t before = offset_at(s, local - MS_DAY), after = offset_at(s, local + MS_DAY);
    bool is_after = offset_at(s, local - before) != before && offset_at(s, local - after) == after;
    return time_result(local - (is_after ? after : before), out);
}
