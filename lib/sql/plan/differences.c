#include "lib/sql/plan/differences.h"

#include "lib/sql/plan/call.h"

enum { NO_FILE = 0, FLINK_FILE = 1, KSQLDB_FILE = 2, PLAIN_FILE = 4, ANY_FILE = 7, REFUSED = 8 };

static const struct {
    unsigned files;
    const char *text, *remedy;
} differences[] = {
#define DIFFERENCE(name, files, engine, what, here, there, remedy) \
    {files, what " " here "; in " engine " it " there, remedy},
#include "lib/sql/plan/differences.def"
#undef DIFFERENCE
};

void plan_note_difference(struct planner *planner, struct place place, enum difference which)
{
    const struct sql_errors *told = &planner->plan->warnings;
    const struct script *script = planner->script;
    unsigned file = script->is_ksqldb ? KSQLDB_FILE : script->is_flink ? FLINK_FILE : PLAIN_FILE;
    bool is_due = follows_flink(planner) && (differences[which].files & file) != 0 &&
                  !(planner->has_no_late_rows && which == DIFFERENCE_LATE_GROUP);
    if (is_due && (differences[which].files & REFUSED) && is_new_text(planner)) {
        plan_error(planner, place, differences[which].remedy, "%s", differences[which].text);
        return;
    }
    for (size_t i = 0; is_due && i < told->count; i++) {
        is_due = !strstr(told->list[i].text, differences[which].text);
    }
    if (is_due) {
        plan_warn(planner->plan, place, differences[which].remedy, "%s", differences[which].text);
    }
}

void script_note_differences(struct planner *planner)
{
    const struct script *script = planner->script;
    bool is_corrected = script->has_short_column || script->is_flink || script->is_ksqldb;
    planner->plan->lacks_correction |=
        script->has_misread_join || (is_corrected && planner->plan->rules < SQL_RULES_9);
    if (script->changing_hint.line > 0 && is_new_text(planner)) {
        plan_error(
            planner, script->changing_hint,
            "remove it; options belong in the table's WITH, or in CREATE TABLE t WITH (…) LIKE base",
            "this hint changes results in Flink, and Weir cannot follow it");
    }
}

/* ---- calls ---- */

static void note_if(const struct call *call, bool applies, enum difference which)
{
    if (applies) {
        plan_note_difference(call->binder->planner, call->node->place, which);
    }
}

/* Whether the application has called one of these, and not only a definition of rewrite.c. */
static bool is_written(const struct call *call, const char *names)
{
    const struct node *node = call->node;
    return node->written.size > 0 ? is_among(node->written, names)
                                  : !node->is_built_in && is_among(node->name, names);
}

static struct type type_at(const struct call *call, size_t i)
{
    return i < call->count ? call->arguments[i]->type : type_of(TYPE_NULL);
}

/* Whether the argument is text that may have `part`; for "", that may be empty. */
static bool may_have(const struct call *call, size_t i, const char *part)
{
    union cell value;
    if (!type_is_text(type_at(call, i))) {
        return false;
    }
    if (!constant_of(call->arguments[i], &value)) {
        return part[0] != '\0' || !is_call(call->node->arguments.list[i], "NULLIF");
    }
    return part[0] == '\0' ? value.text.size == 0
                           : value.text.size > 0 &&
                                 memmem(value.text.data, value.text.size, part, strlen(part));
}

/* Of the first argument. */
static bool may_have_fraction(const struct call *call)
{
    const struct node *node = call->node->arguments.list[0];
    const struct node *digits = node->arguments.count == 2 ? node->arguments.list[1] : NULL;
    struct type type = type_at(call, 0);
    bool is_whole = node->kind == NODE_CALL &&
                    is_among(node->written.size > 0 ? node->written : node->name,
                             " FLOOR CEIL CEILING ROUND TRUNC TRUNCATE SIGN ") &&
                    (!digits || (digits->kind == NODE_LITERAL && digits->value.integer == 0));
    return !is_whole && (type_is_double(type) ? type.length != FRACTION_CUT
                                              : type.kind == TYPE_DECIMAL && type.scale > 0);
}

static bool is_binary_fraction(struct type type)
{
    return type_is_double(type) && !type_is_quotient(type);
}

/* Of the elements and fields of two nested types. */
static void note_members(const struct call *call, struct type from, struct type to)
{
    if (!type_is_nested(from) || !type_is_nested(to)) {
        note_if(call, type_is_integer(to) && type_is_number(from) && !type_is_integer(from),
                DIFFERENCE_CAST_ROUNDS);
        return;
    }
    const struct json_shape *shapes = call->binder->planner->script->shapes;
    const struct json_shape *old = &shapes[from.precision], *new = &shapes[to.precision];
    bool is_by_name = old->fields && new->fields && !shape_converts_by_position(old, new);
    note_members(call, old->element, new->element);
    for (const struct definition *a = old->fields, *b = new->fields;
         a &&b &&plan_spend(call->binder->planner, 1); a = a->next, b = b->next) {
        note_if(call, is_by_name && !is_same_in_any_case(a->name, b->name), DIFFERENCE_ROW_CAST);
        note_members(call, a->type, b->type);
    }
}

static void note_cast(const struct call *call)
{
    struct type from = type_at(call, 0), to = call->node->type;
    bool prints = type_is_text(to) && !type_is_json(to), is_decimal = to.kind == TYPE_DECIMAL;
    note_if(call, type_is_integer(to) && may_have_fraction(call), DIFFERENCE_CAST_ROUNDS);
    note_if(call,
            is_decimal && to.precision == DECIMAL_DIGITS_MAX && to.scale == 0 &&
                (may_have_fraction(call) || type_is_text(from)),
            DIFFERENCE_BARE_NUMERIC);
    note_if(call, is_decimal && to.scale > 0 && is_binary_fraction(from), DIFFERENCE_BINARY_HALF);
    note_if(call, type_is_text(from) && (type_is_exact(to) || to.kind == TYPE_BOOLEAN),
            DIFFERENCE_TEXT_TO_VALUE);
    note_if(call, type_is_text(from) && type_is_time(to), DIFFERENCE_TIME_TEXT);
    note_if(call,
            is_call(call->node, "TRY CAST") && type_is_integer(to) && type_is_number(from) &&
                from.kind > to.kind,
            DIFFERENCE_TRY_OVERFLOW);
    if (type_is_nested(to)) {
        note_members(call, from, to);
    }
    note_if(call, to.kind == TYPE_CHAR, DIFFERENCE_PADDING);
    note_if(call, prints && type_is_double(from) && to.length < DOUBLE_TEXT_MAX,
            DIFFERENCE_SHORT_DOUBLE);
    note_if(call, prints && type_is_nested(from), DIFFERENCE_NESTED_TEXT);
    note_if(call,
            prints && from.kind == TYPE_TIMESTAMP &&
                call->binder->planner->script->has_other_time_digits,
            DIFFERENCE_TIME_DIGITS);
}

static void note_text(const struct call *call)
{
    struct node *const *nodes = call->node->arguments.list;
    note_if(call, is_written(call, " UPPER INITCAP "), DIFFERENCE_LETTERS);
    note_if(call, is_written(call, " LPAD RPAD ") && !is_call(nodes[0], "CAST"), DIFFERENCE_EMOJI);
    note_if(call, is_written(call, " OVERLAY "), DIFFERENCE_OVERLAY);
    note_if(call, is_written(call, " REPLACE SPLIT SPLIT_INDEX REGEXP ") && may_have(call, 1, ""),
            DIFFERENCE_EMPTY_PATTERN);
    bool is_similar = is_call(call->node, "SIMILAR TO");
    note_if(call,
            (is_similar || (is_call(call->node, "LIKE") && !nodes[call->count - 1]->is_built_in)) &&
                may_have(call, 1, "_"),
            DIFFERENCE_UNDERSCORE);
    note_if(call, is_similar && (may_have(call, 1, ".") || may_have(call, 1, "SPACE:")),
            DIFFERENCE_SIMILAR);
    note_if(call,
            is_written(call, " REGEXP_REPLACE ") &&
                (may_have(call, 2, "$") || may_have(call, 2, "\\")),
            DIFFERENCE_GROUPS);
    note_if(call, is_written(call, " LEFT RIGHT ") && is_call(nodes[call->count - 1], "NEGATE"),
            DIFFERENCE_NEGATIVE_LENGTH);
}

static bool begins_with_decimal(const struct expression *e)
{
    return e->type.kind == TYPE_DECIMAL ||
           (e->argument_count > 0 && begins_with_decimal(e->arguments[0]));
}

static void note_time(const struct call *call)
{
    const struct node *node = call->node;
    bool parses =
        is_written(call, " TO_TIMESTAMP TO_DATE UNIX_TIMESTAMP ") && type_is_text(type_at(call, 0));
    note_if(call, parses || (is_written(call, " DATE_FORMAT ") && type_is_text(type_at(call, 1))),
            DIFFERENCE_TIME_TEXT);
    note_if(call,
            parses && is_call(node, "CHAR_TO_TIMESTAMP") &&
                (!may_have(call, 0, "yyyy") || may_have(call, 0, "X") || may_have(call, 0, "z") ||
                 (may_have(call, 0, "Z") && !may_have(call, 0, "Z'"))),
            DIFFERENCE_TIME_FORMAT);
    note_if(call, is_written(call, " EXTRACT ") && node->unit == UNIT_SECOND, DIFFERENCE_SECOND);
    note_if(call, is_written(call, " DOW EPOCH ") && type_at(call, 0).kind != TYPE_INTERVAL,
            DIFFERENCE_DOW_EPOCH);
    note_if(call,
            is_call(node, "MONTHS BETWEEN") ||
                (is_written(call, " CEIL CEILING ") && node->unit >= UNIT_MONTH),
            DIFFERENCE_MONTH_EDGE);
    note_if(call, is_written(call, " TO_TIMESTAMP_LTZ ") && begins_with_decimal(call->arguments[0]),
            DIFFERENCE_DECIMAL_EPOCH);
    note_if(call, is_written(call, " CONVERT_TZ "), DIFFERENCE_CONVERT_TZ);
}

static void note_nested(const struct call *call)
{
    note_if(call,
            is_call(call->node, "[]") && type_is_number(type_at(call, 1)) &&
                call->node->arguments.list[1]->kind != NODE_LITERAL,
            DIFFERENCE_NEGATIVE_INDEX);
    note_if(call, is_written(call, " JSON_OBJECT JSON_ARRAY JSON_ARRAYAGG JSON_QUERY "),
            DIFFERENCE_JSON_RESULT);
    note_if(call, is_written(call, " JSON_VALUE JSON_EXISTS "), DIFFERENCE_JSON_PATH);
    note_if(call, is_written(call, " JSON_STRING "), DIFFERENCE_JSON_STRING);
}

void call_note_differences(const struct call *call)
{
    const struct node *node = call->node;
    bool is_operator = node->name.size <= 2 && node->written.size == 0 && !is_call(node, "[]");
    if (call->count == 0 || is_operator || !follows_flink(call->binder->planner)) {
        return;
    }
    if ((is_call(node, "CAST") || is_call(node, "TRY CAST")) && !node->is_built_in) {
        note_cast(call);
    }
    note_if(call,
            is_written(call, " ROUND ") && call->count == 2 && is_binary_fraction(type_at(call, 0)),
            DIFFERENCE_BINARY_HALF);
    note_text(call);
    note_time(call);
    note_nested(call);
}

/* ---- others ---- */

static void note_type(struct planner *planner, struct place place, struct type type)
{
    if (type_is_json(type)) {
        const struct json_shape *shape = &planner->script->shapes[type.precision];
        note_type(planner, place, shape->element);
        columns_note_differences(planner, shape->fields);
    } else if (type.kind == TYPE_CHAR) {
        plan_note_difference(planner, place, DIFFERENCE_PADDING);
    }
}

void columns_note_differences(struct planner *planner, const struct definition *columns)
{
    for (const struct definition *d = columns; d && plan_spend(planner, 1); d = d->next) {
        note_type(planner, d->place, d->type);
        if (type_is_binary(d->type)) {
            plan_note_difference(planner, d->place, DIFFERENCE_BYTES);
        }
    }
    if (planner->script->first_float.line > 0) {
        plan_note_difference(planner, planner->script->first_float, DIFFERENCE_FLOAT);
    }
}

void aggregate_note_differences(struct planner *planner, const struct node *call,
                                const struct aggregate *aggregate)
{
    enum aggregate_kind kind = aggregate->kind;
    struct type type = aggregate->argument->type;
    bool divides =
        kind == AGGREGATE_AVG || (kind >= AGGREGATE_VAR_POP && kind <= AGGREGATE_STDDEV_SAMP);
    bool has_order = kind == AGGREGATE_FIRST || kind == AGGREGATE_LAST || kind == AGGREGATE_LISTAGG;
    if (has_order && planner->has_event_time && !call->over) {
        plan_note_difference(planner, call->place, DIFFERENCE_VALUE_ORDER);
    }
    if (kind == AGGREGATE_LAG && call->arguments.count > 2) {
        plan_note_difference(planner, call->place, DIFFERENCE_LAG_DEFAULT);
    }
    if (divides && type_is_exact(type)) {
        plan_note_difference(planner, call->place,
                             type_is_integer(type) ? DIFFERENCE_AVERAGE : DIFFERENCE_QUOTIENT);
    }
}

void key_note_differences(struct planner *planner, const struct select *select,
                          const struct node *key)
{
    bool is_named = key->kind == NODE_NAME;
    if (follows_ksqldb(planner) && !(is_named && mentions_name(select->where, key->name))) {
        plan_note_difference(planner, key->place, DIFFERENCE_NULL_KEY);
    }
}

/* Also through the names of inner queries. */
static bool rounds_time(const struct binder *binder, const struct node *node)
{
    const struct visible *column =
        node->kind == NODE_NAME ? name_resolve(binder, node, true) : NULL;
    if (column && column->rising && column->rising->node) {
        return rounds_time(column->rising->binder, column->rising->node);
    }
    return node->kind == NODE_CALL && is_among(node->name, " FLOOR CEIL CEILING CAST ");
}

void rounded_time_note_differences(const struct binder *binder, const struct node *term)
{
    const struct relation *rows = binder->relation;
    if (binder->planner->has_event_time && rows->own_time && !rows->at_window_ends &&
        (rounds_time(binder, term) || copies_event_time(binder, term))) {
        plan_note_difference(binder->planner, term->place, DIFFERENCE_LATE_GROUP);
    }
}

void call_allow_null(const struct planner *planner, const struct node *call, struct expression *e)
{
    const struct script *script = planner->script;
    if (!e || !e->run || !planner->is_standard || planner->plan->rules < SQL_RULES_9 ||
        !(script->is_flink || script->is_ksqldb) || is_among(call->name, " FROM_UNIXTIME ") ||
        is_call(call, "FROM SECONDS")) {
        return;
    }
    /* Flink's job fails at a CAST of bad text, and where it divides an integer by zero. */
    bool is_cast = is_call(call, "CAST") && !call->is_built_in, is_whole = type_is_integer(e->type);
    e->null_faults = (script->is_ksqldb || !is_cast ? 1U << FAULT_INVALID_ARGUMENT : 0) |
                     (script->is_ksqldb || !is_whole ? 1U << FAULT_DIVIDE_BY_ZERO : 0) |
                     (is_whole ? 0 : 1U << FAULT_OVERFLOW);
}
