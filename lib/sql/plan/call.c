/* Operators and functions: which code computes them, and with which types. */
#include <stdio.h>

#include "base/check.h"
#include "lib/sql/plan/final.h"
#include "lib/sql/plan/nested.h"

static const struct type quotient = {.kind = TYPE_DOUBLE, .precision = QUOTIENT_DIGITS};

static struct expression *make(struct call *call, struct type type, expression_fn *run)
{
    return expression_call(call->arena, type, run, call->arguments, call->count);
}

struct expression *scalar_new(struct binder *binder, const struct node *node, struct type type,
                              scalar_fn *run, struct expression *const *arguments, size_t count)
{
    struct expression *e =
        expression_call(&binder->planner->plan->arena, type, run_scalar, arguments, count);
    if (e) {
        bool is_ksqldbs = follows_ksqldb(binder->planner) && is_call(node, "SPLIT");
        e->scalar = follows_flink(binder->planner) && !is_ksqldbs ? scalar_in_flink(run) : run;
        e->rules = binder->planner->plan->rules;
        e->line = node->place.line;
        e->column = node->place.column;
        call_allow_null(binder->planner, node, e);
    }
    return e;
}

struct expression *call_scalar(struct call *call, struct type type, scalar_fn *run)
{
    struct expression *e =
        scalar_new(call->binder, call->node, type, run, call->arguments, call->count);
    if (e && function_find(call->node->name, NULL)) {
        e->subject = (const char *)arena_copy(call->arena, call->node->name).data;
    }
    return e;
}

struct expression *call_refuse(struct call *call, const char *hint, const char *text)
{
    plan_error(call->binder->planner, call->node->place, hint, "%s", text);
    return NULL;
}

bool call_is_corrected(const struct call *call)
{
    return plan_corrects(call->binder->planner->plan);
}

/* All arguments; false: one had an error. */
static bool bind_arguments(struct call *call, size_t from)
{
    const struct nodes *nodes = &call->node->arguments;
    if (nodes->count > ARGUMENTS_MAX) {
        (void)call_refuse(call, NULL, "there are too many arguments");
        return false;
    }
    struct binder inner = *call->binder;
    inner.caller = call->node;
    for (; from < nodes->count; from++) {
        const struct node *it = nodes->list[from];
        bool is_array = from == 0 && is_call(call->node, "[]");
        call->arguments[from] = bind_node(&inner, is_array ? prefer_typed_array(&inner, it) : it);
        if (!call->arguments[from]) {
            return false;
        }
    }
    call->count = nodes->count;
    return true;
}

struct expression *call_as(struct call *call, size_t i, struct type type, const char *what)
{
    call->arguments[i] =
        convert_to(call->binder, call->node->arguments.list[i], call->arguments[i], type, what);
    return call->arguments[i];
}

/* ---- comparisons and logic ---- */

/* A literal takes the type of the other side: "time" > '2026-03-01'. */
static bool adopt(struct call *call)
{
    for (size_t i = 0; i < 2; i++) {
        struct type other = call->arguments[!i]->type;
        union cell value;
        if (call->node->arguments.list[i]->kind == NODE_LITERAL &&
            type_is_text(call->arguments[i]->type) && type_is_time(other) &&
            constant_of(call->arguments[i], &value)) {
            int64_t ms;
            if (!time_parse(other.kind, value.text, &ms)) {
                return false;
            }
            call->arguments[i] =
                expression_constant(call->arena, other, (union cell){.integer = ms});
        }
    }
    return call->arguments[0] && call->arguments[1];
}

static struct expression *compare(struct call *call, int64_t parameter)
{
    struct type common;
    if (!align_text_with_number(call->binder->planner, &call->arguments[0], &call->arguments[1])) {
        return NULL;
    }
    struct type left = call->arguments[0]->type, right = call->arguments[1]->type;
    if (!type_common(left, right, &common) && adopt(call)) {
        left = call->arguments[0]->type;
        right = call->arguments[1]->type;
    }
    if (!plan_common(call->binder->planner, left, right, &common)) {
        char a[TYPE_TEXT_BYTES], b[TYPE_TEXT_BYTES], hint[128];
        type_print(left, a);
        type_print(right, b);
        (void)snprintf(hint, sizeof(hint), "convert one side: CAST(… AS %s)",
                       type_is_text(left) ? b : a);
        const char *of_times = conversion_hint(left, right);
        plan_error(call->binder->planner, call->node->place, of_times ? of_times : hint,
                   "%s and %s cannot be compared", a, b);
        return NULL;
    }
    if (type_is_quotient(common) && !call_correct_quotients(call)) {
        return NULL;
    }
    bool are_exact = type_is_exact(left) && type_is_exact(right); /* 19 digits may not hold both */
    if (!are_exact &&
        (!call_as(call, 0, common, "this side") || !call_as(call, 1, common, "this side"))) {
        return NULL;
    }
    struct expression *e =
        make(call, type_of(TYPE_BOOLEAN), parameter < 0 ? run_distinct : run_compare);
    if (e) {
        e->parameter = parameter;
    }
    return e;
}

static struct expression *logic(struct call *call, expression_fn *run)
{
    for (size_t i = 0; i < call->count; i++) {
        call->arguments[i] = bind_boolean(call->binder, call->node->arguments.list[i], "this side");
        if (!call->arguments[i]) {
            return NULL;
        }
    }
    return make(call, type_of(TYPE_BOOLEAN), run);
}

/* IS TRUE and IS FALSE convert as TRY_CAST does, because a member of JSON is text. */
static struct expression *truth_test(struct call *call)
{
    const struct type from = call->arguments[0]->type, to = type_of(TYPE_BOOLEAN);
    if ((type_is_text(from) || type_is_number(from)) && call_is_corrected(call)) {
        call->arguments[0] = call_scalar(call, to, scalar_try_cast);
    }
    return call_with(make(call, to, run_is), is_call(call->node, "IS TRUE"));
}

/* ---- arithmetic ---- */

static struct expression *arithmetic_types(struct call *call, const char *sign)
{
    char a[TYPE_TEXT_BYTES], b[TYPE_TEXT_BYTES];
    type_print(call->arguments[0]->type, a);
    type_print(call->arguments[1]->type, b);
    plan_error(call->binder->planner, call->node->place,
               arithmetic_hint(call->arguments[0]->type, sign[0], call->arguments[1]->type),
               "the operation %s %s %s is not defined", a, sign, b);
    return NULL;
}

/* Times and intervals; anything else is left to numbers. */
static struct expression *time_arithmetic(struct call *call, const char *sign, expression_fn *run)
{
    struct type left = call->arguments[0]->type, right = call->arguments[1]->type;
    struct type span = type_of(TYPE_INTERVAL);
    bool is_sum = sign[0] == '+' || sign[0] == '-';
    if (is_sum && type_is_time(left) && right.kind == TYPE_INTERVAL) {
        return make(call, call_moved_type(call, 0, 1), run);
    }
    if (sign[0] == '+' && type_is_time(right) && left.kind == TYPE_INTERVAL) {
        return make(call, call_moved_type(call, 1, 0), run);
    }
    if (sign[0] == '-' && type_is_time(left) && type_is_time(right)) {
        struct expression *interval = make(call, span, run);
        return left.kind == TYPE_DATE && right.kind == TYPE_DATE ? call_days(call, interval)
                                                                 : interval;
    }
    if (is_sum && left.kind == TYPE_INTERVAL && right.kind == TYPE_INTERVAL) {
        return make(call, left, run);
    }
    bool scales = !is_sum && left.kind == TYPE_INTERVAL && type_is_number(right);
    bool turned = sign[0] == '*' && right.kind == TYPE_INTERVAL && type_is_number(left);
    if (!scales && !turned) {
        return call_adds_days(call, sign[0]) ? call_add_days(call, run)
                                             : arithmetic_types(call, sign);
    }
    struct expression *interval = call->arguments[turned], *factor = call->arguments[!turned];
    bool is_whole = type_is_integer(factor->type);
    call->arguments[0] = interval;
    call->arguments[1] =
        expression_convert(call->arena, factor, type_of(is_whole ? TYPE_BIGINT : TYPE_DOUBLE));
    return is_whole ? make(call, interval->type, run)
                    : call_with(call_scalar(call, interval->type, scalar_scale_interval), sign[0]);
}

/* A product keeps all digits behind the point. Where they may leave too few before it, it is the
 * nearest DOUBLE. */
static struct expression *decimal_product(struct call *call)
{
    enum { SCALE_MAX = 9 };
    struct type left, right, narrowest = {.kind = TYPE_DECIMAL};
    (void)type_common(call->arguments[0]->type, narrowest, &left);
    (void)type_common(call->arguments[1]->type, narrowest, &right);
    unsigned scale = (unsigned)left.scale + right.scale;
    unsigned precision = (unsigned)left.precision + right.precision;
    if (scale > SCALE_MAX && precision >= DECIMAL_DIGITS_MAX) {
        plan_note_difference(call->binder->planner, call->node->place, DIFFERENCE_QUOTIENT);
        return call_with(call_scalar(call, quotient, scalar_exact_arithmetic), '*');
    }
    precision = precision < DECIMAL_DIGITS_MAX ? precision : DECIMAL_DIGITS_MAX;
    return make(call, (struct type){TYPE_DECIMAL, (uint8_t)precision, (uint8_t)scale, 0},
                run_multiply);
}

static struct expression *arithmetic(struct call *call, const char *sign, expression_fn *run)
{
    CHECK(call->arguments[0] && call->arguments[1]);
    struct type left = call->arguments[0]->type, right = call->arguments[1]->type, type;
    if (left.kind == TYPE_NULL || right.kind == TYPE_NULL) {
        type = left.kind == TYPE_NULL ? right : left;
        return expression_convert(
            call->arena, expression_constant(call->arena, type_of(TYPE_NULL), (union cell){0}),
            type);
    }
    if (sign[0] == '+' && type_is_text(left) && type_is_text(right) &&
        follows_ksqldb(call->binder->planner)) {
        return call_scalar(call, type_string(), function_find(bytes_of_string("||"), NULL)->run);
    }
    if (!type_is_number(left) || !type_is_number(right)) {
        return time_arithmetic(call, sign, run);
    }
    (void)type_common(left, right, &type);
    bool has_number = left.kind == TYPE_NUMBER || right.kind == TYPE_NUMBER;
    if (type.kind == TYPE_NUMBER || (has_number && sign[0] != '/')) {
        return call_with(call_scalar(call, type, scalar_exact_arithmetic), sign[0]);
    }
    if (type_is_quotient(type) && (sign[0] == '+' || sign[0] == '-') && call_is_corrected(call)) {
        return call_with(call_scalar(call, type, scalar_quotient_arithmetic), sign[0]);
    }
    if (type.kind == TYPE_DECIMAL && sign[0] == '*') {
        return decimal_product(call);
    }
    if (type.kind == TYPE_DECIMAL && sign[0] == '/') {
        plan_note_difference(call->binder->planner, call->node->place, DIFFERENCE_QUOTIENT);
        type = quotient;
    } else if (type.kind == TYPE_DECIMAL) {
        type.precision = (uint8_t)(type.precision + (type.precision < DECIMAL_DIGITS_MAX));
    } else if (type_is_integer(type)) {
        type = type_of(TYPE_BIGINT); /* what does not fit its column is found there */
    }
    return call_as(call, 0, type, "this side") && call_as(call, 1, type, "this side")
               ? make(call, type, run)
               : NULL;
}

/* ---- CASE and its like ---- */

static struct expression *choice(struct call *call, expression_fn *run)
{
    const struct nodes *nodes = &call->node->arguments;
    struct expression **all =
        plan_take(call->binder->planner, (nodes->count + 1) * sizeof(struct expression *));
    struct type type = {0};
    bool is_case = run == run_case;
    for (size_t i = 0; all && i < nodes->count; i++) {
        bool is_when = is_case && i % 2 == 0 && i + 1 < nodes->count;
        all[i] = is_when ? bind_boolean(call->binder, nodes->list[i], "the condition")
                         : bind_node(call->binder, nodes->list[i]);
        if (!all[i]) {
            return NULL;
        }
        if (!is_when && !plan_common(call->binder->planner, type, all[i]->type, &type)) {
            char a[TYPE_TEXT_BYTES], b[TYPE_TEXT_BYTES];
            type_print(type, a);
            type_print(all[i]->type, b);
            plan_error(call->binder->planner, nodes->list[i]->place,
                       "convert one of them with CAST", "the results are %s and %s", a, b);
            return NULL;
        }
    }
    for (size_t i = 0; all && i < nodes->count; i++) {
        if (!is_case || i % 2 == 1 || i + 1 == nodes->count) {
            all[i] = plan_convert(call->binder->planner, all[i], type);
        }
    }
    return all ? expression_call(call->arena, type, run, all, nodes->count) : NULL;
}

/* NULLIF(a, b): CASE WHEN a = b THEN NULL ELSE a END */
static struct expression *null_if(struct call *call)
{
    struct expression *value = call->arguments[0];
    struct expression *equal = compare(call, COMPARE_EQUAL);
    if (value->argument_count > 0 && value->type.kind != TYPE_NULL) { /* compute it only once */
        struct expression *e = expression_call(call->arena, value->type, run_null_if, &equal, 1);
        if (e) {
            e->memory = value;
        }
        return e;
    }
    struct expression *null = expression_constant(call->arena, type_of(TYPE_NULL), (union cell){0});
    struct expression *parts[] = {equal, expression_convert(call->arena, null, value->type), value};
    return equal ? expression_call(call->arena, value->type, run_case, parts, 3) : NULL;
}

/* ---- by name ---- */

static struct type parameter_type(char letter)
{
    switch (letter) {
    case 't':
        return type_of(TYPE_VARCHAR);
    case 'i':
        return type_of(TYPE_BIGINT);
    case 'd':
        return type_of(TYPE_DOUBLE);
    case 'm':
        return type_of(TYPE_TIMESTAMP);
    case 'D':
        return type_of(TYPE_DATE);
    case 'T':
        return type_of(TYPE_TIME);
    case 'j':
        return type_json(SHAPE_ANY);
    case 'o':
        return type_of(TYPE_BOOLEAN);
    default:
        return type_of(TYPE_INTERVAL);
    }
}

/* `is_last`: the function has no form for fractions, so a whole number is made of what is one as a
 * rule. */
static bool parameter_takes(char letter, struct type type, bool is_last)
{
    switch (letter) {
    case 't':
        return type_has_bytes(type) || type.kind == TYPE_NULL;
    case 'i':
        return type_is_integer(type) || type.kind == TYPE_NULL ||
               (is_last &&
                (type.kind == TYPE_NUMBER || (type.kind == TYPE_DECIMAL && type.scale == 0) ||
                 (type.kind == TYPE_DOUBLE && type.length == FRACTION_CUT)));
    case 'T':
        return type.kind == TYPE_TIME || type.kind == TYPE_TIMESTAMP || type.kind == TYPE_NULL;
    case 'd':
        return type_is_number(type) || type.kind == TYPE_NULL;
    case 'm':
        return type.kind == TYPE_TIMESTAMP || type.kind == TYPE_DATE || type.kind == TYPE_NULL;
    default:
        return type.kind == TYPE_INTERVAL || type.kind == TYPE_NULL;
    }
}

static bool fits(const struct call *call, const struct function *function)
{
    size_t i = 0;
    bool may_lack = false;
    const struct function *next = function_find(call->node->name, function);
    bool is_last = !next || next->parameters[0] != 'd';
    for (const char *p = function->parameters; *p; p++) {
        if (*p == '?') {
            may_lack = true;
        } else if (i == call->count) {
            return may_lack;
        } else if (!parameter_takes(*p, call->arguments[i++]->type, is_last)) {
            return false;
        }
    }
    return i == call->count;
}

/* Text joins with anything that has a text. */
static void texts(struct call *call)
{
    for (size_t i = 0; is_call(call->node, "||") && i < call->count; i++) {
        if (!type_is_text(call->arguments[i]->type)) {
            call->arguments[i] =
                expression_convert(call->arena, call->arguments[i], type_of(TYPE_VARCHAR));
        }
    }
}

static struct expression *by_name(struct call *call)
{
    const struct typed_function *typed = typed_function_find(call->node);
    if (typed) {
        return call->count == typed->count
                   ? typed->bind(call, typed->variant)
                   : call_refuse(call, typed->hint, "wrong number of arguments for this function");
    }
    if (is_call(call->node, "UNIX_TIMESTAMP") && call->count == 1 && !call->node->is_built_in &&
        call->binder->planner->is_standard) {
        return call_unix_timestamp(call, type_is_text(call->arguments[0]->type));
    }
    const struct function *first = function_find(call->node->name, NULL), *found = first;
    CHECK(first); /* whoever calls us has found it */
    texts(call);
    while (found && !fits(call, found)) {
        found = function_find(call->node->name, found);
    }
    if (!found) {
        return call_misfit(call, first);
    }
    if (!call_check(call)) {
        return NULL;
    }
    bool has_quotient = call->count > 0 && type_is_quotient(call->arguments[0]->type);
    bool stays_date = is_call(call->node, "ADD MONTHS") && call->count > 0 &&
                      call->arguments[0]->type.kind == TYPE_DATE &&
                      follows_flink(call->binder->planner);
    size_t i = 0;
    for (const char *p = found->parameters; *p && i < call->count; p++) {
        if (*p != '?' && !type_is_text(call->arguments[i]->type)) { /* text is never cut here */
            call->arguments[i] =
                expression_convert(call->arena, call->arguments[i], parameter_type(*p));
        }
        i += *p != '?';
    }
    struct type result =
        parameter_type(found->result == '=' ? found->parameters[0] : found->result);
    result = found->result == 'j' ? nested_strings(call->binder->planner, false) : result;
    result = has_quotient && is_call(call->node, "ABS") ? quotient : result;
    return call_with(call_scalar(call, stays_date ? type_of(TYPE_DATE) : result, found->run),
                     call_reads_fractions(call) ||
                         (has_quotient && is_among(call->node->name, " ROUND TRUNCATE ")));
}

/* ---- the table of operators ---- */

static struct expression *operation(struct call *call, bool *out_is_one)
{
    static const struct {
        const char *sign;
        expression_fn *run;
    } numbers[] = {{"+", run_add}, {"-", run_subtract}, {"*", run_multiply}, {"/", run_divide}};
    static const char *const comparisons[] = {"=", "<>", "<", "<=", ">", ">="};
    *out_is_one = true;
    for (size_t i = 0; i < 4; i++) {
        if (is_call(call->node, numbers[i].sign)) {
            return arithmetic(call, numbers[i].sign, numbers[i].run);
        }
    }
    for (int i = 0; i < 6; i++) {
        if (is_call(call->node, comparisons[i])) {
            call_check_comparison(call);
            return call_compare_nested(call, i) ? compare(call, i) : NULL;
        }
    }
    if (is_call(call->node, "IS DISTINCT")) {
        return call_compare_nested(call, -1) ? compare(call, -1) : NULL;
    }
    if (is_call(call->node, "IS NULL")) {
        return make(call, type_of(TYPE_BOOLEAN), run_is_null);
    }
    if (is_call(call->node, "IS TRUE") || is_call(call->node, "IS FALSE")) {
        return truth_test(call);
    }
    if (is_call(call->node, "NEGATE")) {
        struct type type = call->arguments[0]->type;
        bool has_sign = type_is_number(type) || type.kind == TYPE_INTERVAL;
        if (type.kind == TYPE_NUMBER) {
            return call_with(call_scalar(call, type, scalar_exact_unary), '-');
        }
        return has_sign ? make(call, type, run_negate)
                        : call_refuse(call, NULL, "only numbers have a sign");
    }
    *out_is_one = false;
    return NULL;
}

static struct expression *special(struct call *call, bool *out_is_one)
{
    static const struct {
        const char *name;
        size_t least;
    } names[] = {{"FLOOR", 1}, {"CEIL", 1}, {"CEILING", 1}, {"STEP", 1},     {"EXTRACT", 1},
                 {"SPAN", 1},  {"CAST", 1}, {"NULLIF", 2},  {"MONOTONIC", 1}};
    size_t i = 0;
    while (i < sizeof(names) / sizeof(names[0]) && !is_call(call->node, names[i].name)) {
        i++;
    }
    *out_is_one = i < sizeof(names) / sizeof(names[0]);
    if (!*out_is_one) {
        return NULL;
    }
    if (call->count < names[i].least) {
        return call_refuse(call, NULL, "an argument is missing");
    }
    switch (i) {
    case 0:
        return call_floor(call, false);
    case 1:
    case 2:
        return call_floor(call, true);
    case 3:
        return call_step(call);
    case 4:
        return call_extract(call);
    case 5:
        return call_span(call);
    case 6:
        return call_cast(call, false);
    case 7:
        return null_if(call);
    default:
        return call->arguments[0];
    }
}

/* Whether it is an operator, or a function that is built in and no aggregate. */
static bool is_known(const struct node *node)
{
    static const char *const names[] = {
        "+",    "-",        "*",           "/",       "=",       "<>",       "<",      "<=",
        ">",    ">=",       "IS DISTINCT", "IS NULL", "IS TRUE", "IS FALSE", "NEGATE", "FLOOR",
        "CEIL", "CEILING",  "STEP",        "EXTRACT", "SPAN",    "CAST",     "NULLIF", "MONOTONIC",
        "CASE", "COALESCE", "AND",         "OR",      "NOT"};
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        if (is_call(node, names[i])) {
            return true;
        }
    }
    return function_find(node->name, NULL) || typed_function_find(node);
}

static struct expression *bind_logic(struct call *call, const struct node *node)
{
    call->count = node->arguments.count;
    return logic(call, is_call(node, "AND") ? run_and : is_call(node, "OR") ? run_or : run_not);
}

struct expression *bind_call(struct binder *binder, const struct node *node)
{
    struct call call = {.binder = binder, .node = node, .arena = &binder->planner->plan->arena};
    const struct statement *own = node->is_built_in ? NULL : binder->planner->statements;
    while (own && (own->kind != STATEMENT_FUNCTION || !bytes_equal(own->name, node->name))) {
        own = own->next;
    }
    enum aggregate_kind kind;
    bool is_one, is_aggregate = aggregate_kind_of(node->name, &kind);
    if (node->over && binder->overs &&
        (is_aggregate || is_rank_call(node) || is_call(node, "LEAD"))) {
        return bind_over(binder, node);
    }
    if (is_rank_call(node)) {
        return bind_row_number(binder, node);
    }
    if (node->has_filter && (!is_aggregate || kind >= AGGREGATE_NTH)) {
        return call_refuse(&call, "write CASE WHEN … THEN … END", "FILTER is for aggregates");
    }
    if (!own && !is_aggregate && !is_known(node)) { /* before its arguments, which may mislead */
        return call_nested(&call);
    }
    if (node->over) {
        return bind_sliding(binder, node);
    }
    /* Applications had functions of these two names before there were such aggregates. */
    if (is_aggregate && !(own && (is_call(node, "EVERY") || is_call(node, "ANY")))) {
        return bind_aggregate(binder, node);
    }
    size_t operands = is_among(node->name, " AND OR ") ? 2 : is_among(node->name, " NOT NEGATE ");
    if (operands > 0 && node->arguments.count != operands) {
        return call_refuse(&call, "write a AND b, a OR b, NOT a or -a", "wrong number of operands");
    }
    if (is_call(node, "CASE") || is_call(node, "COALESCE")) {
        return choice(&call, is_call(node, "CASE") ? run_case : run_coalesce);
    }
    if (is_call(node, "AND") || is_call(node, "OR") || is_call(node, "NOT")) {
        return bind_logic(&call, node);
    }
    if (!bind_arguments(&call, 0) || !call_use_times_as_numbers(&call)) {
        return NULL;
    }
    if (!own) {
        call_note_differences(&call);
    }
    struct expression *e = operation(&call, &is_one);
    if (!is_one && !own) {
        e = call_exact(&call, &is_one);
    }
    if (!is_one) {
        e = special(&call, &is_one);
    }
    return is_one ? e : own ? call_own(&call, own) : by_name(&call);
}
