/* USAGE: adds up the stored rows of a period, some resources at a time. */
#include "base/cleanup.h"
#include "base/minmax.h"
#include "controller/active/teams/usage.h"
#include "controller/context/rights.h"
#include "controller/state/db/usage.h"

enum { REPORT_READ_ROWS = 20000, REPORT_SHEET_ROWS = 4000 }; /* after which a page ends */

struct usage_page {
    struct usage_sheet sheet;
    Weir__UsageRow like;
    uint32_t step_hours;
    size_t read_rows;
    bool has_failed;
};

static void add_to_page(void *context, uint32_t hour, const uint64_t amounts[USAGE_UNITS])
{
    struct usage_page *page = context;
    page->like.hour = page->step_hours == 0 ? 0 : hour - hour % page->step_hours;
    page->like.amounts = (uint64_t *)(uintptr_t)amounts;
    page->like.n_amounts = USAGE_UNITS;
    page->has_failed |= usage_sheet_add(&page->sheet, &page->like) == NULL;
    page->read_rows++;
}

static uint32_t midnight_at_or_before(uint32_t hour)
{
    return hour - hour % USAGE_DAY_HOURS;
}

/* Whole days come from their own rows, and the rest from those of hours. */
static void read_period(struct db *db, uint64_t resource, const Weir__Usage *period,
                        struct usage_page *page)
{
    uint32_t from = period->from_hour, until = period->until_hour;
    uint32_t first_day = midnight_at_or_before(from + USAGE_DAY_HOURS - 1);
    uint32_t last_day = midnight_at_or_before(until);
    if (page->step_hours == 1 || first_day >= last_day) {
        first_day = last_day = until;
    }
    const struct db_usage_range ranges[] = {
        {1, from, first_day}, {USAGE_DAY_HOURS, first_day, last_day}, {1, last_day, until}};
    for (size_t i = 0; i < sizeof(ranges) / sizeof(ranges[0]); i++) {
        db_usage_each(db, resource, ranges[i], add_to_page, page);
    }
}

/* NULL, or why it cannot be reported. Adjacent periods stay adjacent. */
static const char *choose_period(const struct controller *c, const Weir__GetUsage *in,
                                 Weir__Usage *out)
{
    enum { HOUR_MAX = INT32_MAX, NOON = USAGE_DAY_HOURS / 2 };
    uint32_t fine = db_usage_first_hour(controller_clock_ms(c));
    uint32_t from = in->from_hour, until = (uint32_t)min_u64(in->until_hour, HOUR_MAX);
    if (from >= until || (in->step_hours > 1 && in->step_hours != USAGE_DAY_HOURS)) {
        return "the period must begin before its end, and have steps of an hour or a day";
    }
    if (in->step_hours == 1 && from < fine) {
        return "hours are kept for today and the 7 days before it: report earlier usage by day";
    }
    out->from_hour = from < fine ? midnight_at_or_before(from + NOON) : from;
    out->until_hour = until < fine ? midnight_at_or_before(until + NOON) : until;
    return out->from_hour < out->until_hour
               ? NULL
               : "after 7 days, usage is kept by whole days in UTC: choose a longer period";
}

void usage_reply(struct controller *c, struct session_call *call, const Weir__GetUsage *in)
{
    Weir__Usage reply = WEIR__USAGE__INIT;
    const char *refusal = choose_period(c, in, &reply);
    if (refusal != NULL) {
        session_reply_error(call, STATUS_INVALID, NULL, "%s", refusal);
        return;
    }
    uint64_t now_ms = controller_clock_ms(c), began_ms = db_usage_mark(c->db, DB_USAGE_BEGAN_MS);
    uint32_t kept = db_usage_first_day(now_ms);
    reply.since_ms = max_u64(began_ms != 0 ? began_ms : now_ms, (uint64_t)kept * USAGE_HOUR_MS);
    reply.until_ms = db_usage_mark(c->db, DB_USAGE_LEVELS_MS);
    Weir__Usage stored = reply; /* without days that wait to be deleted */
    stored.from_hour = (uint32_t)max_u64(stored.from_hour, kept);
    struct usage_page page = {.like = WEIR__USAGE_ROW__INIT, .step_hours = in->step_hours};
    struct db_usage_resource resource = {.id = in->page};
    while (reply.next == 0 && db_usage_resource_next(c->db, resource.id, &resource)) {
        page.like.kind = (Weir__UsageRow__Kind)resource.kind;
        page.like.name = in->without_names ? page.like.name : resource.name;
        page.like.team = resource.team;
        page.read_rows += 4; /* for the searches */
        if (rights_see_usage(c, call, resource.team)) {
            read_period(c->db, resource.id, &stored, &page);
        }
        if (page.read_rows >= REPORT_READ_ROWS || page.sheet.count >= REPORT_SHEET_ROWS) {
            reply.next = resource.id;
        }
    }
    reply.rows = page.sheet.rows;
    reply.n_rows = page.sheet.count;
    if (page.has_failed) {
        reply_no_memory(call);
    } else {
        reply_message(call, &reply.base);
    }
    usage_sheet_release(&page.sheet);
}
