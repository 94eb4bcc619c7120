#include "apps/status/deliveries.h"

#include <stdio.h>

#include "base/array.h"
#include "base/cleanup.h"
#include "lib/delivery/spec/report.h"
#include "lib/delivery/spec/spec.h"

static int by_value(const void *left, const void *right)
{
    const uint64_t *a = left, *b = right;
    return (*a > *b) - (*a < *b);
}

/* The ids of the definitions that a worker reports trouble of, rising. Returns their number. */
static size_t list_troubled(const struct weir_definitions *list, uint64_t *out)
{
    struct report report;
    size_t count = 0;
    for (size_t i = 0; i < list->report_count; i++) {
        const struct weir_report *from = &list->reports[i];
        if (report_parse(bytes_of(from->body, from->body_size), &report) == STATUS_OK &&
            report.trouble[0] != '\0') {
            out[count++] = from->definition;
        }
    }
    array_sort(out, count, sizeof(*out), by_value);
    return count;
}

static void describe(const char *first, unsigned others, struct judge_finding *out)
{
    *out = (struct judge_finding){.code = "delivery_failing",
                                  .kind = "delivery",
                                  .todo = "fix the cause of its last error; it retries by itself"};
    (void)snprintf(out->name, sizeof(out->name), "%s", first);
    (void)snprintf(out->command, sizeof(out->command), "weirctl delivery describe %s", out->name);
    (void)snprintf(out->what, sizeof(out->what),
                   others > 0 ? "delivery %.128s and %u more are failing"
                              : "delivery %.128s is failing",
                   first, others);
}

bool deliveries_judge(const struct weir_definitions *list, struct judge_finding *out)
{
    AUTO(free_pointer) uint64_t *troubled = calloc(list->report_count + 1, sizeof(*troubled));
    const char *first = NULL;
    unsigned count = 0;
    if (troubled == NULL) {
        return false;
    }
    size_t troubled_count = list_troubled(list, troubled);
    for (size_t i = 0; i < list->count; i++) {
        const struct weir_definition *delivery = &list->definitions[i];
        ARRAY_SEARCH(size_t, at, troubled_count, troubled[at] < delivery->id);
        bool is_failing = !delivery->paused && at < troubled_count && troubled[at] == delivery->id;
        if (is_failing && count++ == 0) {
            first = delivery->name;
        }
    }
    out->code = NULL;
    if (first != NULL) {
        describe(first, count - 1, out);
    }
    return true;
}

enum weir_status deliveries_find_failing(struct weir_client *client, uint32_t timeout_ms,
                                         struct judge_finding *out)
{
    const struct weir_define_options options = {
        .what = WEIR_DEFINE_LIST, .definition.kind = SPEC_KIND, .want_reports = true};
    struct weir_definitions *list = NULL;
    enum weir_status status = weir_define(client, &options, timeout_ms, &list, NULL);
    if (status == WEIR_OK && !deliveries_judge(list, out)) {
        status = WEIR_NO_MEMORY;
    }
    weir_definitions_free(list);
    return status;
}
