/* CAST, TRY_CAST and x::type. The last is PostgreSQL's, so it does not follow Flink. */
#include "lib/sql/operator/nested.h"
#include "lib/sql/plan/nested.h"

struct type type_as_declared(const struct planner *planner, struct type type)
{
    if (follows_ksqldb(planner) && planner->plan->rules >= SQL_RULES_9 &&
        type.kind == TYPE_VARCHAR && !type_is_json(type)) {
        return type_string();
    }
    return follows_flink(planner) ? type_unlimited(type) : type;
}

/* 1.0 and TRUE. ksqlDB has the first, too. */
static bool prints_as_flink(const struct call *call)
{
    const struct planner *planner = call->binder->planner;
    struct type from = call->arguments[0]->type, to = call->node->type;
    bool is_double = type_is_double(from) && from.kind != TYPE_NUMBER && !type_is_quotient(from) &&
                     from.length != FRACTION_CUT;
    return follows_flink(planner) && !call->node->is_built_in && type_is_text(to) &&
           !type_is_json(to) &&
           (is_double ? to.length >= DOUBLE_TEXT_MAX
                      : from.kind == TYPE_BOOLEAN && !follows_ksqldb(planner));
}

struct expression *keep_written_date(struct binder *binder, const struct node *node,
                                     struct expression *e, struct type to)
{
    union cell value;
    if (to.kind != TYPE_DATE || !type_is_text(e->type) || !binder->planner->is_standard ||
        (constant_of(e, &value) && value.text.size < sizeof("2026-03-01")) ||
        !call_is_corrected(&(struct call){.binder = binder, .node = node})) {
        return e;
    }
    return scalar_new(binder, node, e->type, scalar_written_date, &e, 1);
}

struct expression *call_cast(struct call *call, int64_t tries)
{
    struct type from = call->arguments[0]->type;
    struct type to = type_as_declared(call->binder->planner, call->node->type);
    call->arguments[0] = keep_written_date(call->binder, call->node, call->arguments[0], to);
    bool rounds = type_is_integer(to) && from.length == FRACTION_ROUNDED;
    if (!call->arguments[0] || (rounds && !call_correct_quotients(call))) {
        return NULL;
    }
    if (tries && type_is_nested(to) && call->binder->planner->plan->rules >= SQL_RULES_2) {
        struct expression *given = call->arguments[0], *e = call_as(call, 0, to, "this");
        return e == given ? e : call_with(e, MISMATCH_NULL);
    }
    if (prints_as_flink(call)) {
        call->arguments[0] = call_scalar(call, type_string(), scalar_text_in_flink);
    } else if (tries && type_converts(from, to)) {
        return call_scalar(call, to, scalar_try_cast);
    } else if (from.kind == TYPE_DOUBLE && from.length == FRACTION_CUT_BY_COLUMN) {
        from.length = FRACTION_ROUNDED;
        (void)call_as(call, 0, from, "this");
    }
    return call_as(call, 0, to, "this");
}

/* PostgreSQL, too, takes 15 digits of a DOUBLE. */
struct expression *call_numeric(struct call *call, int64_t unused)
{
    (void)unused;
    struct type from = call->arguments[0]->type;
    const struct type exact = {TYPE_DECIMAL, DECIMAL_DIGITS_MAX, from.scale, 0};
    const struct type nearest = {.kind = TYPE_DOUBLE, .precision = QUOTIENT_DIGITS};
    bool may_be_long = type_is_text(from) || from.kind == TYPE_NUMBER;
    if (may_be_long) {
        plan_note_difference(call->binder->planner, call->node->place, DIFFERENCE_NUMERIC_DIGITS);
    }
    return call_as(call, 0, type_is_exact(from) ? exact : nearest, "this");
}

bool align_text_with_number(struct planner *planner, struct expression **a, struct expression **b)
{
    struct expression **text = type_is_text((*a)->type) ? a : b, **other = text == a ? b : a;
    struct type common;
    if (planner->is_standard && type_is_text((*text)->type) && type_is_number((*other)->type) &&
        !plan_common(planner, (*a)->type, (*b)->type, &common)) {
        *text = plan_convert(planner, *text, type_of(TYPE_NUMBER));
    }
    return *text != NULL;
}
