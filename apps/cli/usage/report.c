#include "apps/cli/usage/report.h"

#include <inttypes.h>
#include <string.h>

#include "apps/cli/common/print.h"
#include "apps/cli/common/text.h"
#include "base/date.h"

struct usage_text {
    char text[64];
};

static struct usage_text usage_date(const char *format, uint64_t unix_ms)
{
    struct usage_text out = {0};
    (void)date_write(out.text, sizeof(out.text), format, unix_ms);
    return out;
}

/* For programs. A millisecond is 0.00000028 hours. */
static struct usage_text exact_amount(const struct usage_line *line, enum usage_unit unit)
{
    struct usage_text out;
    uint64_t amount = line->amounts[unit];
    if (usage_definitions[unit].is_time && amount > 0) {
        (void)snprintf(out.text, sizeof(out.text), "%.7f", (double)amount / USAGE_HOUR_MS);
    } else {
        (void)snprintf(out.text, sizeof(out.text), "%" PRIu64, amount);
    }
    return out;
}

static struct usage_text exact_cost(const struct usage_line *line)
{
    struct usage_text out;
    (void)snprintf(out.text, sizeof(out.text), "%.6f", line->cost);
    return out;
}

/* Sums that leave something out say so beside the result. */
static void warn_of_gaps(const struct program *program, const struct usage_report *report)
{
    (void)fflush(stdout);
    if (report->recorded_from_ms > report->total.from_ms) {
        (void)fprintf(stderr, "%s: usage before %s is not recorded\n", program->name,
                      usage_date(DATE_ISO, report->recorded_from_ms).text);
    }
    for (enum usage_unit unit = 0; unit < USAGE_UNITS; unit++) {
        if ((report->unpriced >> unit & 1) != 0) {
            (void)fprintf(stderr, "%s: the costs leave out usage that has no price: %s\n",
                          program->name, usage_definitions[unit].item);
        }
    }
}

/* ---- table ---- */

#define USAGE_MINUTE "%Y-%m-%d %H:%M"

static const struct {
    const char *heading;
    const char *size_suffix; /* NULL: it is no size */
} usage_columns[USAGE_UNITS] = {
    [USAGE_SHARD_MS] = {">SHARD-H", NULL},
    [USAGE_PUT_BYTES] = {">PUT", ""},
    [USAGE_PUT_RECORDS] = {">RECORDS", NULL},
    [USAGE_READ_BYTES] = {">READ", ""},
    [USAGE_STORED_BYTE_HOURS] = {">STORED", "-h"},
    [USAGE_REQUESTS] = {">REQUESTS", NULL},
    [USAGE_DELIVERED_BYTES] = {">DELIVERED", ""},
    [USAGE_CONVERTED_BYTES] = {">CONVERTED", ""},
    [USAGE_TASK_MS] = {">TASK-H", NULL},
    [USAGE_PAYLOAD_UNITS] = {">UNITS", NULL},
    [USAGE_CONSUMER_SHARD_MS] = {">CONSUMER-H", NULL},
    [USAGE_ON_DEMAND_MS] = {">ON-DEMAND-H", NULL},
    [USAGE_NOTIFICATIONS] = {">NOTIFICATIONS", NULL},
    [USAGE_HTTP_NOTIFICATIONS] = {">BY-HTTP", NULL},
    [USAGE_NOTIFIED_BYTES] = {">NOTIFIED", ""},
};

static void add_amount_cell(struct table *table, enum usage_unit unit, uint64_t amount)
{
    char size[TEXT_SIZE_BYTES];
    if (amount == 0) {
        table_add(table, TABLE_FAINT, "-");
    } else if (usage_definitions[unit].is_time) {
        table_add(table, TABLE_PLAIN, "%.2f", (double)amount / USAGE_HOUR_MS);
    } else if (usage_columns[unit].size_suffix != NULL) {
        text_size(amount, size);
        table_add(table, TABLE_PLAIN, "%s%s", size, usage_columns[unit].size_suffix);
    } else {
        table_add(table, TABLE_PLAIN, "%" PRIu64, amount);
    }
}

static void add_usage_row(struct table *table, const struct usage_report *report,
                          const struct usage_line *line)
{
    bool is_total = line == &report->total;
    if (report->has_steps) {
        table_add(table, TABLE_PLAIN, "%s",
                  is_total ? "" : usage_date(USAGE_MINUTE, line->from_ms).text);
    }
    table_add(table, TABLE_PLAIN, "%s",
              is_total                ? "(total)"
              : line->team[0] == '\0' ? "(none)"
                                      : line->team);
    if (!report->by_team) {
        table_add(table, TABLE_PLAIN, "%s%s%s", line->kind, is_total ? "" : "/", line->name);
    }
    for (enum usage_unit unit = 0; unit < USAGE_UNITS; unit++) {
        if (report->total.amounts[unit] > 0) {
            add_amount_cell(table, unit, line->amounts[unit]);
        }
    }
    if (report->prices != NULL) {
        table_add(table, TABLE_PLAIN, "%.2f", line->cost);
    }
}

int usage_print_table(const struct program *program, const struct usage_report *report)
{
    const char *headings[USAGE_UNITS + 4] = {"FROM"};
    char cost[PRICES_CURRENCY_BYTES + 8];
    size_t columns = report->has_steps;
    headings[columns++] = "TEAM";
    if (!report->by_team) {
        headings[columns++] = "RESOURCE";
    }
    for (enum usage_unit unit = 0; unit < USAGE_UNITS; unit++) {
        if (report->total.amounts[unit] > 0) {
            headings[columns++] = usage_columns[unit].heading;
        }
    }
    if (report->prices != NULL) {
        const char *currency = report->prices->currency;
        (void)snprintf(cost, sizeof(cost), ">COST%s%s", currency[0] != '\0' ? " " : "", currency);
        headings[columns++] = cost;
    }
    (void)printf("%s from %s until %s UTC\n", report->count == 0 ? "no usage" : "usage",
                 usage_date(USAGE_MINUTE, report->total.from_ms).text,
                 usage_date(USAGE_MINUTE, report->total.until_ms).text);
    int code = EXIT_CODE_OK;
    if (report->count > 0) {
        struct table table;
        table_init(&table, headings, columns);
        for (size_t i = 0; i < report->count; i++) {
            add_usage_row(&table, report, &report->lines[i]);
        }
        add_usage_row(&table, report, &report->total);
        code = program_print_table(program, &table);
    }
    warn_of_gaps(program, report);
    return code;
}

/* ---- CSV ---- */

/* Quoted, and with an apostrophe where a spreadsheet would see a formula. */
static void print_text_cell(const char *text)
{
    (void)printf(",\"%s", text[0] != '\0' && strchr("=+-@", text[0]) != NULL ? "'" : "");
    for (size_t size; *text != '\0'; text += size) {
        size = *text == '"' ? 1 : strcspn(text, "\"");
        (void)print_data(*text == '"' ? bytes_of_string("\"\"") : bytes_of(text, size));
    }
    (void)printf("\"");
}

static void print_csv_line(const struct usage_report *report, const struct usage_line *line)
{
    (void)printf("%s,%s", usage_date(DATE_ISO, line->from_ms).text,
                 usage_date(DATE_ISO, line->until_ms).text);
    print_text_cell(line->team);
    if (!report->by_team) {
        char resource[512]; /* after its kind, no reader takes 007 or 1e5 for a number */
        (void)snprintf(resource, sizeof(resource), "%s/%s", line->kind, line->name);
        print_text_cell(line->kind);
        print_text_cell(resource);
    }
    for (enum usage_unit unit = 0; unit < USAGE_FIRST_UNITS; unit++) {
        (void)printf(",%s", exact_amount(line, unit).text);
    }
    if (report->prices != NULL) {
        (void)printf(",%s", exact_cost(line).text);
        print_text_cell(report->prices->currency);
    }
    for (enum usage_unit unit = USAGE_FIRST_UNITS; unit < USAGE_UNITS; unit++) {
        (void)printf(",%s", exact_amount(line, unit).text);
    }
    (void)printf("\n");
}

int usage_print_csv(const struct program *program, const struct usage_report *report)
{
    (void)printf("from,until,team%s", report->by_team ? "" : ",kind,resource");
    for (enum usage_unit unit = 0; unit < USAGE_UNITS; unit++) {
        /* Spreadsheets know the cost by its position, so later units come after it. */
        bool follows_cost = unit == USAGE_FIRST_UNITS && report->prices != NULL;
        (void)printf("%s,%s", follows_cost ? ",cost,currency" : "", usage_definitions[unit].column);
    }
    (void)printf("\n");
    for (size_t i = 0; i < report->count; i++) {
        print_csv_line(report, &report->lines[i]);
    }
    warn_of_gaps(program, report);
    return ferror(stdout) == 0 || program_reader_is_gone()
               ? EXIT_CODE_OK
               : program_fail(program, WEIR_IO, "cannot write the report");
}

/* ---- JSON ---- */

static void write_text_or_null(struct json *json, const char *key, const char *text)
{
    if (text[0] == '\0') {
        json_null(json, key);
    } else {
        json_string(json, key, text);
    }
}

static void write_amounts(struct json *json, const struct usage_report *report,
                          const struct usage_line *line)
{
    for (enum usage_unit unit = 0; unit < USAGE_UNITS; unit++) {
        const struct usage_text amount = exact_amount(line, unit);
        json_raw(json, usage_definitions[unit].column, bytes_of_string(amount.text));
    }
    const struct usage_text cost = exact_cost(line);
    json_raw(json, "cost", bytes_of_string(report->prices != NULL ? cost.text : "null"));
}

int usage_print_json(const struct program *program, const struct usage_report *report)
{
    struct json json = {0};
    json_object_begin(&json, NULL);
    json_number(&json, "from_ms", report->total.from_ms);
    json_number(&json, "until_ms", report->total.until_ms);
    json_number(&json, "recorded_from_ms", report->recorded_from_ms);
    json_number(&json, "recorded_until_ms", report->recorded_until_ms);
    write_text_or_null(&json, "currency", report->prices != NULL ? report->prices->currency : "");
    json_array_begin(&json, "unpriced");
    for (enum usage_unit unit = 0; unit < USAGE_UNITS; unit++) {
        if ((report->unpriced >> unit & 1) != 0) {
            json_string(&json, NULL, usage_definitions[unit].item);
        }
    }
    json_array_end(&json);
    json_array_begin(&json, "rows");
    for (const struct usage_line *line = report->lines; line < report->lines + report->count;
         line++) {
        json_object_begin(&json, NULL);
        json_number(&json, "from_ms", line->from_ms);
        json_number(&json, "until_ms", line->until_ms);
        write_text_or_null(&json, "team", line->team);
        if (!report->by_team) {
            json_string(&json, "kind", line->kind);
            json_string(&json, "name", line->name);
        }
        write_amounts(&json, report, line);
        json_object_end(&json);
    }
    json_array_end(&json);
    json_object_begin(&json, "total");
    write_amounts(&json, report, &report->total);
    json_object_end(&json);
    json_object_end(&json);
    return program_print_json(program, &json);
}
