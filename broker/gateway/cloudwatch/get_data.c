/* GetMetricData: checks the queries, and writes their series in pages. The token of the next page is
 * the number of a series times 2^32, plus the minute of its next data point. */
#include <ctype.h>
#include <inttypes.h>
#include <math.h>

#include "broker/gateway/cloudwatch/expression.h"
#include "broker/gateway/cloudwatch/private.h"

enum { QUERIES_MAX = 500, ID_MAX = 255, LABEL_MAX = 1024, PAGE_POINTS = 100800, RESULT_COST = 100 };

static bool is_text(struct bytes text, const char *other)
{
    return bytes_equal(text, bytes_of_string(other));
}

/* ---- queries ---- */

static bool is_id(struct bytes id)
{
    bool good = id.size > 0 && id.size <= ID_MAX && islower(id.data[0]);
    for (size_t i = 1; good && i < id.size; i++) {
        good = isalnum(id.data[i]) || id.data[i] == '_';
    }
    return good;
}

/* What is wrong with the next query, or NULL. */
static const char *check_query(const struct evaluation *e, const struct value *in)
{
    struct bytes id = value_bytes(in, "Id");
    if (!is_id(id)) {
        return "needs an Id of letters, digits and underscores that begins with a lowercase letter";
    }
    for (uint32_t i = 0; i < e->query_count; i++) {
        if (bytes_equal(e->queries[i].id, id)) {
            return "has the Id of an earlier one";
        }
    }
    if (value_has(in, "MetricStat") == value_has(in, "Expression")) {
        return "needs either MetricStat or Expression";
    }
    if (value_bytes(in, "Label").size > LABEL_MAX) {
        return "has a Label of more than 1024 bytes";
    }
    bool is_ours = value_bytes(in, "AccountId").size == 0 ||
                   value_is(in, "AccountId", gateway_account(e->reading->r->gateway));
    return is_ours ? NULL : "has the AccountId of another account, which is not supported";
}

static void read_queries(struct evaluation *e, const struct value *list)
{
    if (value_count(list) == 0 || value_count(list) > QUERIES_MAX) {
        reading_fail(e->reading, "MetricDataQueries must have 1 to %d members.", QUERIES_MAX);
        return;
    }
    e->queries = arena_take(e->reading->arena, value_count(list) * sizeof(*e->queries));
    VALUE_FOR_EACH(in, e->queries == NULL ? NULL : list)
    {
        const char *wrong = check_query(e, in);
        if (wrong != NULL) {
            reading_fail(e->reading, "Query %u %s.", e->query_count + 1, wrong);
            return;
        }
        e->queries[e->query_count++] = (struct query){.input = in, .id = value_bytes(in, "Id")};
    }
}

/* ---- labels ---- */

/* The value of ${name} in a dynamic label. */
static struct bytes label_value(struct reading *reading, const struct time_series *series,
                                struct bytes name)
{
    static const struct metric none = {.name_space = "", .name = ""};
    static const char dimension[] = "PROP('Dim.";
    const struct metric *metric = series->metric != NULL ? series->metric : &none;
    const char *const properties[][2] = {
        {"PROP('AccountId')", gateway_account(reading->r->gateway)},
        {"PROP('MetricName')", metric->name},
        {"PROP('Namespace')", metric->name_space},
        {"PROP('Region')", reading->r->caller.region},
        {"PROP('Stat')", statistic_names[series->statistic]},
    };
    for (size_t i = 0; i < sizeof(properties) / sizeof(*properties); i++) {
        if (is_text(name, properties[i][0])) {
            return bytes_of_string(properties[i][1]);
        }
    }
    if (is_text(name, "PROP('Period')")) {
        return arena_format(reading->arena, "%u", series->grid.period_minutes * 60);
    }
    size_t head = strlen(dimension), tail = strlen("')");
    if (name.size > head + tail && memcmp(name.data, dimension, head) == 0) {
        const char *value =
            metric_dimension(metric, bytes_of(name.data + head, name.size - head - tail));
        return bytes_of_string(value == NULL ? "" : value);
    }
    if (!is_text(name, "LABEL")) {
        reading_fail(reading, "${%.*s} in a label is not supported.", PRINT_BYTES(name));
    }
    return series->label;
}

static struct bytes label_of(struct reading *reading, const struct query *query,
                             struct time_series series)
{
    bool is_array = query->result.kind == OPERAND_ARRAY;
    const char *rest = value_text(reading->arena, query->input, "Label"), *open, *close;
    struct bytes label = bytes_of_string("");
    if (series.label.size == 0 || (!is_array && value_has(query->input, "Expression"))) {
        series.label = query->id;
    }
    if (rest == NULL || *rest == '\0') {
        return series.label;
    }
    if (is_array && strstr(rest, "${") == NULL) {
        return arena_format(reading->arena, "%s %.*s", rest, PRINT_BYTES(series.label));
    }
    for (; (open = strstr(rest, "${")) != NULL && (close = strchr(open, '}')) != NULL;
         rest = close + 1) {
        struct bytes value =
            label_value(reading, &series, bytes_of(open + 2, (size_t)(close - open - 2)));
        label = arena_format(reading->arena, "%.*s%.*s%.*s", PRINT_BYTES(label), (int)(open - rest),
                             rest, PRINT_BYTES(value));
    }
    return arena_format(reading->arena, "%.*s%s", PRINT_BYTES(label), rest);
}

/* ---- results ---- */

struct page {
    struct reading *reading;
    struct value *results;
    bool is_ascending;
    int64_t room;         /* for data points */
    uint64_t series;      /* the number of the next one */
    uint64_t token, next; /* of this page and of the next; 0: none */
};

static void add_points(struct page *page, const struct time_series *series, struct value *result)
{
    struct arena *arena = page->reading->arena;
    struct value *times = value_add_list(arena, result, "Timestamps");
    struct value *values = value_add_list(arena, result, "Values");
    bool is_resumed = page->token != 0 && page->series == page->token >> 32;
    for (uint32_t n = 0; n < series->grid.count; n++) {
        uint32_t i = page->is_ascending ? n : series->grid.count - 1 - n;
        int64_t time_ms = grid_time_ms(series->grid, i);
        uint64_t place = page->series << 32 | (uint64_t)time_ms / HISTORY_MINUTE_MS;
        bool was_sent =
            is_resumed && (page->is_ascending ? place < page->token : place > page->token);
        if (was_sent || !isfinite(series->values[i])) {
            continue;
        }
        if (page->room-- == 0) {
            page->next = place;
            return;
        }
        value_add_time(arena, times, NULL, time_ms);
        value_add_real(arena, values, NULL, series->values[i]);
    }
}

static void add_results(struct page *page, const struct query *query)
{
    struct arena *arena = page->reading->arena;
    for (uint32_t i = 0; i < query->result.count && page->next == 0; i++, page->series++) {
        if (page->series < page->token >> 32) {
            continue;
        }
        struct value *result = value_add_struct(arena, page->results, NULL);
        value_add_bytes(arena, result, "Id", query->id);
        value_add_bytes(arena, result, "Label",
                        label_of(page->reading, query, query->result.series[i]));
        add_points(page, &query->result.series[i], result);
        bool is_complete = page->next == 0 && value_count(page->reading->gaps) == 0;
        value_add_text(arena, result, "StatusCode", is_complete ? "Complete" : "PartialData");
    }
}

static struct value *get_data(struct reading *reading)
{
    const struct value *in = reading->r->input;
    struct value *out = value_new(reading->arena, VALUE_STRUCT);
    struct evaluation e = {.reading = reading};
    struct page page = {.reading = reading,
                        .results = value_add_list(reading->arena, out, "MetricDataResults"),
                        .is_ascending = value_is(in, "ScanBy", "TimestampAscending"),
                        .room = value_int(in, "MaxDatapoints", PAGE_POINTS)};
    page.room = page.room < PAGE_POINTS ? page.room : PAGE_POINTS;
    if (page.room < 1) {
        reading_fail(reading, "The parameter MaxDatapoints must be at least 1.");
    } else if (value_has(in, "ScanBy") && !page.is_ascending &&
               !value_is(in, "ScanBy", "TimestampDescending")) {
        reading_fail(reading, "ScanBy must be TimestampDescending or TimestampAscending.");
    } else if (cloudwatch_read_token(reading->r, &page.token, &reading->fault)) {
        read_queries(&e, value_get(in, "MetricDataQueries"));
    }
    for (uint32_t i = 0; i < e.query_count && !reading_has_failed(reading); i++) {
        struct query *query = &e.queries[i];
        struct operand result = expression_evaluate(&e, query);
        if (!value_bool(query->input, "ReturnData", true)) {
            continue;
        }
        if (result.kind == OPERAND_SCALAR || result.kind == OPERAND_TEXT) {
            reading_fail(
                reading,
                "The expression '%.*s' must return time series. Use TIME_SERIES(), or set ReturnData to false.",
                PRINT_BYTES(query->id));
        } else if (evaluation_spend(&e, (size_t)result.count * RESULT_COST) && reading->has_data) {
            add_results(&page, query);
        }
    }
    if (page.next != 0) {
        value_add_format(reading->arena, out, "NextToken", "%" PRIu64, page.next);
    }
    value_append(out, bytes_of_string("Messages"), reading->gaps);
    return out;
}

void cloudwatch_get_data(struct gateway_request *r)
{
    reading_run(r, get_data);
}
