/* weirctl usage: reads a period from the controllers, and adds it up. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "apps/cli/common/input.h"
#include "apps/cli/common/values.h"
#include "apps/cli/usage/report.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/date.h"
#include "base/minmax.h"
#include "client/admin/admin.h"
#include "proto/schema/team.pb-c.h"

/* ---- the command line ---- */

/* The first hour of a month, counted from January of the year 0. */
static uint32_t first_hour_of_month(int64_t month)
{
    return (uint32_t)(date_days(month / 12, (int)(month % 12) + 1, 1) * USAGE_DAY_HOURS);
}

static int64_t month_at(uint64_t unix_ms)
{
    const struct date date = date_of_days((int64_t)(unix_ms / 1000 / DAY_S));
    return date.year * 12 + date.month - 1;
}

static int64_t read_month(struct values *values, uint64_t now_ms)
{
    const char *text = values_text(values, "--month");
    if (text == NULL || strcmp(text, "this") == 0 || strcmp(text, "last") == 0) {
        return month_at(now_ms) - (text != NULL && text[0] == 'l');
    }
    char *end = NULL;
    long year = strtol(text, &end, 10), month = *end == '-' ? strtol(end + 1, &end, 10) : 0;
    bool is_month = *end == '\0' && year >= 1970 && year <= 9999 && month >= 1 && month <= 12;
    values_require(values, is_month,
                   "--month takes YEAR-MONTH such as 2027-01, this or last, not '%.40s'", text);
    return is_month ? year * 12 + month - 1 : month_at(now_ms);
}

static uint32_t hour_at(uint64_t unix_ms)
{
    return (uint32_t)min_u64(unix_ms / USAGE_HOUR_MS, INT32_MAX);
}

/* Both ends go back to the full hour, so that periods which touch share no usage. Only an end in
 * the current hour goes forward. */
static void read_usage_period(struct values *values, Weir__GetUsage *out)
{
    uint64_t now_ms = clock_unix_ms();
    int64_t month = read_month(values, now_ms);
    bool has_from = values_text(values, "--from") != NULL;
    bool has_until = values_text(values, "--until") != NULL;
    values_exclusive(values, "--month", "--from");
    values_exclusive(values, "--month", "--until");
    values_require(values, has_from || !has_until, "--until needs --from");
    out->from_hour = first_hour_of_month(month);
    out->until_hour = first_hour_of_month(month + 1);
    if (has_from) {
        uint64_t from_ms = values_time(values, "--from", 0);
        uint64_t until_ms = values_time(values, "--until", now_ms);
        bool ends_now = hour_at(until_ms) == hour_at(now_ms) && until_ms % USAGE_HOUR_MS != 0;
        values_require(values, from_ms < until_ms, "--from must be before %s",
                       has_until ? "--until" : "now");
        out->from_hour = hour_at(from_ms);
        out->until_hour = (uint32_t)max_u64(hour_at(until_ms) + ends_now, out->from_hour + 1);
    }
}

/* True: it is `second`. */
static bool read_either(struct values *values, const char *option, const char *first,
                        const char *second)
{
    const char *text = values_text(values, option);
    bool is_second = text != NULL && strcmp(text, second) == 0;
    values_require(values, text == NULL || is_second || strcmp(text, first) == 0,
                   "%s takes %s or %s, not '%.40s'", option, first, second,
                   text == NULL ? "" : text);
    return is_second;
}

/* NULL: there is no price list, or it has an error. */
static const struct prices *read_price_list(struct values *values, struct prices *out)
{
    AUTO(buf_release) struct buf file = {0};
    struct error error;
    const char *path = values_text(values, "--prices");
    path = path != NULL ? path : getenv("WEIR_PRICES");
    const char *encoding = values_text(values, INPUT_ENCODING);
    if (path == NULL || path[0] == '\0') {
        values_require(values, encoding == NULL, "--encoding needs a price list");
        return NULL;
    }
    enum status status = input_read(path, (size_t)4 * PRICES_BYTES_MAX, &file);
    status = status == STATUS_OK ? prices_read(buf_bytes(&file), encoding, out, &error)
                                 : error_set(&error, status, "%s", strerror(errno));
    values_require(values, status == STATUS_OK, "the price list %s: %s", path,
                   status == STATUS_OK ? "" : error.text);
    return status == STATUS_OK ? out : NULL;
}

/* ---- the report ---- */

/* `team`: NULL for all. The period in `request` becomes the one that the rows are of. */
static int fetch_usage(const struct program *program, Weir__GetUsage *request, const char *team,
                       struct usage_sheet *sheet, struct usage_report *report)
{
    do {
        AUTO(arena_release) struct arena arena = {0};
        struct admin_read read = {RPC_USAGE, &request->base, &weir__usage__descriptor, &arena,
                                  NULL};
        struct weir_error error;
        if (admin_read(program->client, &read, program->timeout_ms, &error) != WEIR_OK) {
            return program_error(program, &error);
        }
        const Weir__Usage *page = read.reply;
        for (size_t i = 0; i < page->n_rows; i++) {
            if ((team == NULL || strcmp(team, page->rows[i]->team) == 0) &&
                usage_sheet_add(sheet, page->rows[i]) == NULL) {
                return program_fail(program, WEIR_NO_MEMORY, "out of memory");
            }
        }
        if (request->page == 0) {
            report->recorded_from_ms = page->since_ms;
            report->recorded_until_ms = page->until_ms;
        }
        request->from_hour = page->from_hour;
        request->until_hour = page->until_hour;
        request->page = page->next;
    } while (request->page != 0);
    return EXIT_CODE_OK;
}

/* False also for a user who may not list the teams. */
static bool is_unknown_team(const struct program *program, const char *name)
{
    AUTO(arena_release) struct arena arena = {0};
    Weir__Empty request = WEIR__EMPTY__INIT;
    struct admin_read read = {RPC_TEAMS, &request.base, &weir__teams__descriptor, &arena, NULL};
    struct weir_error error;
    bool is_unknown = admin_read(program->client, &read, program->timeout_ms, &error) == WEIR_OK;
    const Weir__Teams *all = read.reply;
    for (size_t i = 0; is_unknown && i < all->n_teams; i++) {
        is_unknown = strcmp(all->teams[i]->team->name, name) != 0;
    }
    return is_unknown;
}

static int compare_usage_rows(const void *left, const void *right)
{
    const Weir__UsageRow *a = *(const Weir__UsageRow *const *)left;
    const Weir__UsageRow *b = *(const Weir__UsageRow *const *)right;
    int order = (a->hour > b->hour) - (a->hour < b->hour);
    order = order != 0 ? order : strcmp(a->team, b->team);
    order = order != 0 ? order : (int)a->kind - (int)b->kind;
    return order != 0 ? order : strcmp(a->name, b->name);
}

static void add_to_usage_line(struct usage_line *line, const Weir__UsageRow *row, double cost)
{
    for (enum usage_unit unit = 0; unit < USAGE_UNITS; unit++) {
        line->amounts[unit] += usage_amount(row, unit);
    }
    line->cost += cost;
}

/* A team's kinds of resources are priced one by one, and then share a line. */
static void fill_usage_lines(struct usage_report *report, struct usage_sheet *sheet,
                             const Weir__GetUsage *request)
{
    uint64_t from_ms = (uint64_t)request->from_hour * USAGE_HOUR_MS;
    uint64_t until_ms = (uint64_t)request->until_hour * USAGE_HOUR_MS;
    report->total = (struct usage_line){
        .team = "", .kind = "", .name = "", .from_ms = from_ms, .until_ms = until_ms};
    if (sheet->count > 0) {
        qsort((void *)sheet->rows, sheet->count, sizeof(Weir__UsageRow *), compare_usage_rows);
    }
    for (size_t i = 0; i < sheet->count; i++) {
        const Weir__UsageRow *row = sheet->rows[i], *before = i > 0 ? sheet->rows[i - 1] : NULL;
        if (!report->by_team || before == NULL || before->hour != row->hour ||
            strcmp(before->team, row->team) != 0) {
            uint64_t step_ms = (uint64_t)row->hour * USAGE_HOUR_MS;
            uint64_t end_ms = step_ms + (uint64_t)request->step_hours * USAGE_HOUR_MS;
            report->lines[report->count++] = (struct usage_line){
                .team = row->team,
                .kind = usage_kind_name(row->kind),
                .name = row->name,
                .from_ms = max_u64(from_ms, step_ms),
                .until_ms = report->has_steps ? min_u64(until_ms, end_ms) : until_ms};
        }
        double cost =
            report->prices == NULL ? 0 : prices_cost(report->prices, row, &report->unpriced);
        add_to_usage_line(&report->lines[report->count - 1], row, cost);
        add_to_usage_line(&report->total, row, cost);
    }
}

int run_usage(struct program *program, const char *const *words)
{
    AUTO(usage_sheet_release) struct usage_sheet sheet = {0};
    struct values values = {.program = program};
    Weir__GetUsage request = WEIR__GET_USAGE__INIT;
    struct prices prices;
    struct usage_report report = {.has_steps = values_text(&values, "--every") != NULL};
    (void)words;
    read_usage_period(&values, &request);
    request.without_names = report.by_team = read_either(&values, "--by", "resource", "team");
    if (report.has_steps) {
        request.step_hours = read_either(&values, "--every", "day", "hour") ? 1 : USAGE_DAY_HOURS;
    }
    values_exclusive(&values, "--csv", "--json");
    report.prices = read_price_list(&values, &prices);
    int code = values_finish(&values);
    const char *team = values_text(&values, "--team");
    if (code == EXIT_CODE_OK) {
        code = fetch_usage(program, &request, team, &sheet, &report);
    }
    if (code != EXIT_CODE_OK) {
        return code;
    }
    /* A deleted team keeps its rows. */
    if (team != NULL && team[0] != '\0' && sheet.count == 0 && is_unknown_team(program, team)) {
        return program_fail(program, WEIR_NOT_FOUND, "there is no team %s", team);
    }
    AUTO(free_pointer) struct usage_line *lines = calloc(sheet.count + 1, sizeof(*lines));
    if (lines == NULL) {
        return program_fail(program, WEIR_NO_MEMORY, "out of memory");
    }
    report.lines = lines;
    fill_usage_lines(&report, &sheet, &request);
    return program->json                           ? usage_print_json(program, &report)
           : values_text(&values, "--csv") != NULL ? usage_print_csv(program, &report)
                                                   : usage_print_table(program, &report);
}
