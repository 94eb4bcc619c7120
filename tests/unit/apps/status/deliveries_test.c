/* Which deliveries count as failing. */
#include "apps/status/deliveries.h"

#include "lib/delivery/spec/report.h"
#include "tests/support/test.h"

static struct weir_report report_of(uint64_t definition, const struct json *body)
{
    return (struct weir_report){
        .definition = definition, .body = body->out.data, .body_size = body->out.size};
}

TEST(a_running_delivery_fails_if_any_of_its_workers_has_trouble)
{
    struct json well = {0}, troubled = {0};
    report_write(&(struct report){0}, &well);
    report_write(&(struct report){.trouble = "no such bucket"}, &troubled);
    const struct weir_definition definitions[] = {{.id = 9, .name = "paused", .paused = true},
                                                  {.id = 8, .name = "well"},
                                                  {.id = 7, .name = "first"},
                                                  {.id = 20, .name = "unreported"},
                                                  {.id = 2, .name = "second"}};
    const struct weir_report reports[] = {
        report_of(8, &well),     report_of(9, &troubled),
        report_of(7, &well),     report_of(2, &troubled),
        report_of(7, &troubled), report_of(2, &troubled),
        report_of(5, &troubled), {.definition = 8, .body = "{", .body_size = 1}};
    struct weir_definitions list = {.definitions = definitions, .count = 5, .reports = reports};
    struct judge_finding finding;

    assert_true(deliveries_judge(&list, &finding));
    assert_null(finding.code);

    list.report_count = sizeof(reports) / sizeof(reports[0]);
    assert_true(deliveries_judge(&list, &finding));
    assert_string_equal(finding.what, "delivery first and 1 more are failing");

    list.count = 2;
    assert_true(deliveries_judge(&list, &finding));
    assert_null(finding.code);
    json_release(&well);
    json_release(&troubled);
}
