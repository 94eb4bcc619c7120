#include "broker/gateway/cloudwatch/expression.h"

#include <math.h>
#include <stdio.h>

#include "tests/support/test.h"

enum { NOW = 30000000 };

/* The result of an expression over the series a and b, or its error. "-": no data point. */
static const char *evaluate(const char *text)
{
    static char shown[256];
    const double none = (double)NAN;
    double values[][4] = {{60, none, 300, none}, {2, 5, 0, none}};
    struct arena arena = {0};
    struct reading reading = {.arena = &arena,
                              .has_data = true,
                              .start_minute = NOW - 4,
                              .end_minute = NOW,
                              .now_minute = NOW};
    struct value *stat = value_new(&arena, VALUE_STRUCT), *in = value_new(&arena, VALUE_STRUCT);
    struct query queries[3] = {[2] = {.input = in, .id = bytes_of_string("e")}};
    struct time_series series[2];
    (void)value_add_struct(&arena, stat, "MetricStat");
    value_add_text(&arena, in, "Expression", text);
    for (size_t i = 0; i < 2; i++) {
        series[i] = (struct time_series){.grid = reading_grid(&reading, 60), .values = values[i]};
        queries[i] = (struct query){stat,
                                    bytes_of(&"ab"[i], 1),
                                    QUERY_DONE,
                                    {.kind = OPERAND_SERIES, .series = &series[i], .count = 1}};
    }
    struct evaluation e = {.reading = &reading, .queries = queries, .query_count = 3};
    struct operand result = expression_evaluate(&e, &queries[2]);
    struct bytes out = arena_format(&arena, " %g", result.scalar);
    out.size = result.kind == OPERAND_SCALAR ? out.size : 0;
    for (uint32_t i = 0; i < result.count * 4; i++) {
        double value = result.series[i / 4].values[i % 4];
        out = isnan(value) ? arena_format(&arena, "%.*s -", PRINT_BYTES(out))
                           : arena_format(&arena, "%.*s %g", PRINT_BYTES(out), value);
    }
    out = reading_has_failed(&reading) ? reading.fault.text : bytes_of(out.data + 1, out.size - 1);
    (void)snprintf(shown, sizeof(shown), "%.*s", PRINT_BYTES(out));
    arena_release(&arena);
    return shown;
}

TEST(operators_and_functions)
{
    static const char *const cases[][2] = {
        {"1 + 2*3 - 8/4/2 ", "6"},
        {"-2^2 + 2^3^2", "508"},
        {"1 < 2 AND 2 <= 1 OR 3 == 3", "1"},
        {"a + b", "62 5 300 -"},
        {"a / b", "30 0 - -"},
        {"600 / a", "10 - 2 -"},
        {"a / PERIOD(a)", "1 - 5 -"},
        {"SUM(a)", "360"},
        {"AVG([a, b])", "31 5 150 -"},
        {"MIN(METRICS())", "2 5 0 -"},
        {"METRICS('b') * 2", "4 10 0 -"},
        {"RATE(a)", "- - 2 -"},
        {"FILL(a, 0)", "60 0 300 0"},
        {"FILL([a, b], REPEAT)", "60 60 300 300 2 5 0 0"},
        {"IF(b > 2, 1, a)", "60 1 300 -"},
        {"CEIL(ABS(-b / 2))", "1 3 0 -"},
        {"TIME_SERIES(MAX(b))", "5 5 5 5"},
        {"REMOVE_EMPTY([a / 0, b])", "2 5 0 -"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        assert_string_equal(evaluate(cases[i][0]), cases[i][1]);
    }
}

TEST(errors_name_their_cause)
{
    static const char *const cases[][2] = {
        {"", "expected a number"},
        {"a b", "an operator at 'b'"},
        {"a + c", "the id of a query at 'c'"},
        {"SUM(a", "',' or ')'"},
        {"'a", "quotation mark"},
        {"[a, 1]", "only time series"},
        {"[a] + [b]", "at most one array"},
        {"e + 1", "refers to itself"},
        {"PERIOD(1)", "PERIOD has the wrong"},
        {"IF(a, a, a, a)", "IF has the wrong"},
        {"FILL(a, LINEAR)", "LINEAR is not supported"},
        {"SORT([a], AVG, DESC, 3)", "SORT is not supported"},
        {"SEARCH('a OR b', 'Sum')", "from 'OR b' on"},
        {"SELECT SUM(IncomingBytes) FROM x", "Metrics Insights"},
    };
    char deep[2000] = {0};
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        assert_non_null(strstr(evaluate(cases[i][0]), cases[i][1]));
    }
    memset(deep, '(', sizeof(deep) - 1);
    assert_non_null(strstr(evaluate(deep), "less nesting"));
}

TEST(a_grid_covers_only_what_the_history_has_at_its_resolution)
{
    struct reading week = {.start_minute = NOW - 7 * 1440, .end_minute = NOW, .now_minute = NOW};
    assert_int_equal(reading_grid(&week, 60).count, 180);
    assert_int_equal(reading_grid(&week, 420).first_minute, NOW - 175);
    assert_int_equal(reading_grid(&week, 900).count, 96);
    assert_int_equal(reading_grid(&week, 604800).count, 1);
}
