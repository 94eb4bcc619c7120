/* Reports are kept until they are stored, in bounded memory. */
#include <stdio.h>

#include "broker/stream/history/meter.h"
#include "tests/support/test.h"

static bool name_by_id(void *context, Weir__UsageRow__Kind kind, uint64_t id, Weir__UsageRow *out)
{
    static char name[24];
    (void)context;
    (void)snprintf(name, sizeof(name), "r%u", (unsigned)id);
    weir__usage_row__init(out);
    out->kind = kind;
    out->name = name;
    return id != 0;
}

static struct meter *new_meter(void)
{
    return meter_new(&(struct meter_options){.sender = UINT64_MAX, .find_owner = name_by_id});
}

static void receipt(struct meter *meter, uint64_t received, uint64_t stored)
{
    meter_take_receipt(meter, &(Weir__UsageReceipt){.received = received, .stored = stored});
}

static void expect_next(struct meter *meter, uint64_t sequence, size_t rows)
{
    Weir__UsageReport report;
    assert_true(meter_next(meter, &report));
    assert_int_equal(report.sequence, sequence);
    assert_int_equal(report.n_rows, rows);
}

TEST(a_new_controller_gets_what_its_predecessor_has_not_stored)
{
    struct meter *meter = new_meter();
    Weir__UsageReport report;
    for (uint64_t id = 0; id <= USAGE_REPORT_ROWS_MAX + 5; id++) {
        meter_put(meter, USAGE_KIND(STREAM), id, 10, 1);
    }
    assert_false(meter_next(meter, &report));
    assert_int_equal(meter_seal(meter), USAGE_REPORT_ROWS_MAX + 5);
    expect_next(meter, 1, USAGE_REPORT_ROWS_MAX);
    receipt(meter, 1, 0);
    expect_next(meter, 2, 5);
    receipt(meter, 2, 1);
    expect_next(meter, 0, 0);
    receipt(meter, 1, 1);
    expect_next(meter, 2, 5);
    receipt(meter, 2, 2);
    assert_false(meter_next(meter, &report));
    meter_free(meter);
}

TEST(without_a_controller_amounts_add_up_and_none_is_lost)
{
    enum { SEALS = 3 * METER_REPORTS_MAX };
    struct meter *meter = new_meter();
    uint64_t requests = 0, reports = 0;
    for (int i = 0; i < SEALS; i++) {
        meter_requests(meter, USAGE_KIND(QUEUE), 7, 2);
        (void)meter_seal(meter);
    }
    for (Weir__UsageReport report; meter_next(meter, &report); reports++) {
        requests += report.rows[0]->amounts[USAGE_REQUESTS];
        receipt(meter, report.sequence, report.sequence);
        (void)meter_seal(meter);
    }
    assert_int_equal(requests, 2 * SEALS);
    assert_int_equal(reports, METER_REPORTS_MAX + 1);
    meter_free(meter);
}
