/* Filtering, sorting and paging. */
#include <inttypes.h>

#include "apps/console/api/shared.h"

enum { SPARK_VALUES = 15, SPARK_STEPS = 10 };

bool page_open(struct list_page *page, struct call *call)
{
    struct bytes cursor = params_bytes(&call->params, "cursor");
    *page = (struct list_page){.query = params_text(&call->params, "q"),
                               .limit = params_number(&call->params, "limit", PAGE_DEFAULT)};
    if (page->limit == 0 || page->limit > PAGE_MAX) {
        call_fail(call, FAULT_INVALID, "limit must be from 1 to %d", PAGE_MAX);
    } else if (cursor.size > 0 && !number_parse(cursor, &page->first)) {
        call_fail(call, FAULT_INVALID, "the cursor is not that of this list");
    }
    return call->fault == FAULT_NONE;
}

bool page_takes(struct list_page *page, const char *name)
{
    if (page->query != NULL && strcasestr(name, page->query) == NULL) {
        return false;
    }
    page->total++;
    return page->total > page->first && page->total <= page->first + page->limit;
}

void page_write(const struct list_page *page, struct call *call)
{
    uint64_t next = page->first + page->limit;
    json_number(&call->json, "total", page->total);
    json_nonempty(&call->json, "cursor",
                  next < page->total ? call_format(call, "%" PRIu64, next) : NULL);
}

struct order {
    size_t column;
    int direction;
};

static int compare_rows(const void *left, const void *right, void *context)
{
    const struct list_row *a = left, *b = right;
    const struct order *order = context;
    if (order->column == 0) {
        return order->direction * strverscmp(a->name, b->name);
    }
    double x = a->figures[order->column - 1], y = b->figures[order->column - 1];
    int result = (isnan(x) != 0) - (isnan(y) != 0) + order->direction * ((x > y) - (x < y));
    return result != 0 ? result : strverscmp(a->name, b->name);
}

bool rows_sort(struct call *call, struct list_row *rows, size_t count, const char *const *columns,
               const char *by)
{
    struct order order = {.direction = by != NULL && by[0] == '-' ? -1 : 1};
    while (by != NULL && strcmp(columns[order.column], by + (order.direction < 0)) != 0) {
        if (columns[++order.column] == NULL) {
            call_fail(call, FAULT_INVALID, "sort must be %s or a numeric member", columns[0]);
            return false;
        }
    }
    qsort_r(rows, count, sizeof(*rows), compare_rows, &order);
    return true;
}

void row_write(const struct list_row *row, const char *const *columns, struct json *json)
{
    json_string(json, columns[0], row->name);
    for (size_t i = 1; columns[i] != NULL; i++) {
        json_figure(json, columns[i], row->figures[i - 1]);
    }
}

void spark_write(const struct series *series, uint64_t step, struct json *json)
{
    json_array_begin(json, "spark");
    for (uint64_t i = SPARK_VALUES; i-- > 0;) {
        json_figure(json, NULL,
                    series == NULL
                        ? UNKNOWN
                        : ceil(series_mean(series, step - i * SPARK_STEPS, SPARK_STEPS)));
    }
    json_array_end(json);
}
