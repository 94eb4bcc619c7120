#include "apps/status/deliveries.h"

#include <stdio.h>

#include <weir/definitions.h>

#include "lib/delivery/spec/report.h"
#include "lib/delivery/spec/spec.h"

static bool is_failing(const struct weir_definitions *list, const struct weir_definition *delivery)
{
    struct report report;
    for (size_t i = 0; !delivery->paused && i < list->report_count; i++) {
        const struct weir_report *from = &list->reports[i];
        if (from->definition == delivery->id &&
            report_parse(bytes_of(from->body, from->body_size), &report) == STATUS_OK &&
            report.trouble[0] != '\0') {
            return true;
        }
    }
    return false;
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

enum weir_status deliveries_find_failing(struct weir_client *client, uint32_t timeout_ms,
                                         struct judge_finding *out)
{
    const struct weir_define_options options = {
        .what = WEIR_DEFINE_LIST, .definition.kind = SPEC_KIND, .want_reports = true};
    struct weir_definitions *list = NULL;
    const char *first = NULL;
    unsigned count = 0;
    enum weir_status status = weir_define(client, &options, timeout_ms, &list, NULL);
    if (status != WEIR_OK) {
        return status;
    }
    for (size_t i = 0; i < list->count; i++) {
        if (is_failing(list, &list->definitions[i]) && count++ == 0) {
            first = list->definitions[i].name;
        }
    }
    out->code = NULL;
    if (first != NULL) {
        describe(first, count - 1, out);
    }
    weir_definitions_free(list);
    return WEIR_OK;
}
