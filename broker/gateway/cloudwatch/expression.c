/* The syntax of metric math. An expression is evaluated while it is parsed, by precedence climbing. */
#include "broker/gateway/cloudwatch/expression.h"

#include <ctype.h>
#include <stdlib.h>
#include <strings.h>

enum {
    DEPTH_MAX = 64, /* of parentheses, calls and references to other queries */
    EXPRESSION_MAX = 2048,
    DEFAULT_PERIOD_S = 60,
    POWER_PRECEDENCE = 6,
};

/* An operator stands before those that are a prefix of it. */
static const struct {
    const char *text;
    enum math_operator op;
    unsigned precedence;
} operators[] = {
    {"OR", OPERATOR_OR, 1},
    {"||", OPERATOR_OR, 1},
    {"AND", OPERATOR_AND, 2},
    {"&&", OPERATOR_AND, 2},
    {"==", OPERATOR_EQUAL, 3},
    {"!=", OPERATOR_UNEQUAL, 3},
    {"<=", OPERATOR_AT_MOST, 3},
    {">=", OPERATOR_AT_LEAST, 3},
    {"<", OPERATOR_LESS, 3},
    {">", OPERATOR_GREATER, 3},
    {"+", OPERATOR_ADD, 4},
    {"-", OPERATOR_SUBTRACT, 4},
    {"*", OPERATOR_MULTIPLY, 5},
    {"/", OPERATOR_DIVIDE, 5},
    {"^", OPERATOR_POWER, POWER_PRECEDENCE},
};

struct parser {
    struct evaluation *e;
    const struct query *query;
    const char *at;
};

static struct operand parse(struct parser *p, unsigned precedence);

static struct operand fail(const struct parser *p, const char *expected)
{
    reading_fail(p->e->reading, "Error in expression '%.*s': expected %s at '%.20s'.",
                 PRINT_BYTES(p->query->id), expected, p->at);
    return (struct operand){0};
}

/* After a failure nothing is taken, which ends every loop. */
static bool take(struct parser *p, const char *text)
{
    p->at += strspn(p->at, " \t\r\n");
    bool is_next = !reading_has_failed(p->e->reading) && strncmp(p->at, text, strlen(text)) == 0;
    p->at += is_next ? strlen(text) : 0;
    return is_next;
}

static struct operand parse_array(struct parser *p)
{
    struct operand array = {0};
    do {
        struct operand item = parse(p, 0);
        if (item.kind != OPERAND_SERIES && item.kind != OPERAND_ARRAY) {
            return fail(p, "only time series in an array");
        }
        for (uint32_t i = 0; i < item.count; i++) {
            operand_append(p->e, &array, &item.series[i]);
        }
    } while (take(p, ","));
    return take(p, "]") ? array : fail(p, "']'");
}

static struct operand parse_call(struct parser *p, struct bytes name)
{
    struct operand arguments[EXPRESSION_ARGUMENTS_MAX] = {0};
    uint32_t count = 0;
    for (; !take(p, ")"); count++) {
        if (count > 0 && !take(p, ",")) {
            return fail(p, "',' or ')'");
        }
        struct operand argument = parse(p, 0);
        if (count < EXPRESSION_ARGUMENTS_MAX) {
            arguments[count] = argument;
        }
    }
    return function_call(p->e, name, arguments, count);
}

/* A function, a keyword such as REPEAT, or the id of a query. */
static struct operand parse_name(struct parser *p)
{
    struct bytes name = bytes_of(p->at, 0);
    for (; isalnum((unsigned char)*p->at) || *p->at == '_'; p->at++) {
        name.size++;
    }
    if (take(p, "(")) {
        return parse_call(p, name);
    }
    if (isupper(name.data[0])) {
        return (struct operand){.kind = OPERAND_TEXT, .text = name};
    }
    for (uint32_t i = 0; i < p->e->query_count; i++) {
        if (bytes_equal(p->e->queries[i].id, name)) {
            return expression_evaluate(p->e, &p->e->queries[i]);
        }
    }
    p->at = (const char *)name.data;
    return fail(p, "the id of a query");
}

static struct operand parse_operand(struct parser *p)
{
    if (take(p, "-")) {
        const struct operand zero = {.kind = OPERAND_SCALAR};
        return operator_apply(p->e, OPERATOR_SUBTRACT, zero, parse(p, POWER_PRECEDENCE));
    }
    if (take(p, "(")) {
        struct operand inner = parse(p, 0);
        return take(p, ")") ? inner : fail(p, "')'");
    }
    if (take(p, "[")) {
        return parse_array(p);
    }
    if (take(p, "'") || take(p, "\"")) {
        const char *start = p->at, *end = strchr(start, start[-1]);
        if (end == NULL) {
            return fail(p, "a closing quotation mark");
        }
        p->at = end + 1;
        return (struct operand){.kind = OPERAND_TEXT,
                                .text = bytes_of(start, (size_t)(end - start))};
    }
    if (isalpha((unsigned char)*p->at)) {
        return parse_name(p);
    }
    char *end;
    double number = strtod(p->at, &end);
    if (end == p->at) {
        return fail(p, "a number, an id or a function");
    }
    p->at = end;
    return (struct operand){.kind = OPERAND_SCALAR, .scalar = number};
}

/* An operand, and the operators after it that have at least this precedence. */
static struct operand parse(struct parser *p, unsigned precedence)
{
    if (p->e->depth == DEPTH_MAX) {
        return fail(p, "less nesting");
    }
    p->e->depth++;
    struct operand left = parse_operand(p);
    for (size_t i = 0; i < sizeof(operators) / sizeof(*operators);) {
        unsigned own = operators[i].precedence;
        if (own >= precedence && take(p, operators[i].text)) {
            struct operand right = parse(p, own == POWER_PRECEDENCE ? own : own + 1);
            left = operator_apply(p->e, operators[i].op, left, right);
            i = 0;
        } else {
            i++;
        }
    }
    p->e->depth--;
    return left;
}

/* The query's own, or else that of the request's first metric. */
static int64_t period_of(const struct evaluation *e, const struct query *query)
{
    const struct value *stat = NULL;
    for (uint32_t i = 0; i < e->query_count && stat == NULL; i++) {
        stat = value_get(e->queries[i].input, "MetricStat");
    }
    return value_int(query->input, "Period", value_int(stat, "Period", DEFAULT_PERIOD_S));
}

static struct operand evaluate_text(struct evaluation *e, const struct query *query)
{
    struct parser p = {e, query, value_text(e->reading->arena, query->input, "Expression")};
    if (p.at == NULL || strlen(p.at) > EXPRESSION_MAX) {
        reading_fail(e->reading, "An expression is text of at most %d bytes.", EXPRESSION_MAX);
        return (struct operand){0};
    }
    if (take(&p, "") && strncasecmp(p.at, "SELECT ", strlen("SELECT ")) == 0) {
        reading_fail(e->reading, "Metrics Insights queries (SELECT) are not supported. Use "
                                 "MetricStat or SEARCH.");
    }
    int64_t outer_period_s = e->period_s;
    e->period_s = period_of(e, query);
    struct operand result = parse(&p, 0);
    e->period_s = outer_period_s;
    return *p.at == '\0' ? result : fail(&p, "an operator");
}

static struct operand evaluate_metric(struct evaluation *e, const struct value *stat)
{
    enum statistic statistic = reading_statistic(e->reading, value_bytes(stat, "Stat"));
    struct grid grid = reading_grid(e->reading, value_int(stat, "Period", 0));
    const struct value *metric = value_get(stat, "Metric");
    const struct selection *s =
        reading_select_named(e->reading, metric, value_bytes(stat, "Unit"), grid);
    struct operand result = operand_of_selection(e, s, grid, statistic);
    if (result.count > 0) {
        result.series->label = value_bytes(metric, "MetricName");
    }
    return result;
}

struct operand expression_evaluate(struct evaluation *e, struct query *query)
{
    if (query->state == QUERY_RUNNING) {
        reading_fail(e->reading, "The expression '%.*s' refers to itself.", PRINT_BYTES(query->id));
    } else if (query->state == QUERY_NEW && !reading_has_failed(e->reading)) {
        const struct value *stat = value_get(query->input, "MetricStat");
        query->state = QUERY_RUNNING;
        query->result = stat != NULL ? evaluate_metric(e, stat) : evaluate_text(e, query);
        query->state = QUERY_DONE;
    }
    return query->result;
}
