/* GetMetricStatistics: several statistics of one metric. */
#include "broker/gateway/cloudwatch/private.h"
#include "broker/gateway/cloudwatch/reading.h"

static struct value *get_statistics(struct reading *reading)
{
    const struct value *in = reading->r->input;
    struct arena *arena = reading->arena;
    bool is_wanted[STATISTICS] = {0};
    if (value_count(value_get(in, "ExtendedStatistics")) > 0) {
        reading_fail(reading, "The parameter ExtendedStatistics is not supported. Use Statistics.");
    } else if (value_count(value_get(in, "Statistics")) == 0) {
        reading_fail(reading, "The parameter Statistics must name at least one statistic.");
    }
    VALUE_FOR_EACH(name, value_get(in, "Statistics"))
    {
        is_wanted[reading_statistic(reading, value_own_bytes(name))] = true;
    }
    struct grid grid = reading_grid(reading, value_int(in, "Period", 0));
    const struct selection *s = reading_select_named(reading, in, value_bytes(in, "Unit"), grid);
    struct value *out = value_new(arena, VALUE_STRUCT);
    struct value *points = value_add_list(arena, out, "Datapoints");
    value_add_bytes(arena, out, "Label", value_bytes(in, "MetricName"));
    for (uint32_t i = 0; s != NULL && i < grid.count; i++) {
        if (s->periods[i].count == 0) {
            continue;
        }
        struct value *point = value_add_struct(arena, points, NULL);
        value_add_time(arena, point, "Timestamp", grid_time_ms(grid, i));
        for (enum statistic k = 0; k < STATISTICS; k++) {
            if (is_wanted[k]) {
                value_add_real(arena, point, statistic_names[k],
                               samples_statistic(&s->periods[i], k));
            }
        }
        value_add_text(arena, point, "Unit", s->metric.unit);
    }
    return out;
}

void cloudwatch_get_statistics(struct gateway_request *r)
{
    reading_run(r, get_statistics);
}
