/* Functions of numbers whose results keep every digit of a DECIMAL or a NUMBER. */
#include "lib/sql/plan/call.h"

static struct type decimal(unsigned precision, unsigned scale)
{
    precision = precision < DECIMAL_DIGITS_MAX ? precision : DECIMAL_DIGITS_MAX;
    return (struct type){TYPE_DECIMAL, (uint8_t)precision, (uint8_t)scale, 0};
}

/* Of a whole number, too, the result is a DECIMAL, but not in Flink: it decides ROUND(n) / 2. */
static struct expression *round_exact(struct call *call)
{
    struct type type = call->arguments[0]->type;
    union cell digits = {.integer = 0};
    if (call->count == 2 && !constant_of(call->arguments[1], &digits)) {
        digits.integer = type.scale;
    }
    unsigned scale = digits.integer < 0            ? 0
                     : digits.integer < type.scale ? (unsigned)digits.integer
                                                   : type.scale;
    unsigned precision = type.kind == TYPE_DECIMAL ? type.precision + 1U : DECIMAL_DIGITS_MAX;
    bool stays_whole = type_is_integer(type) && follows_flink(call->binder->planner);
    type = stays_whole ? type_of(TYPE_BIGINT) : decimal(precision, scale);
    return call_with(call_scalar(call, type, scalar_exact_round), is_call(call->node, "TRUNCATE"));
}

static struct expression *of_one(struct call *call, bool *out_is_one)
{
    struct type type = call->arguments[0]->type;
    int what = is_call(call->node, "ABS")                                      ? 'a'
               : is_call(call->node, "FLOOR")                                  ? 'f'
               : is_call(call->node, "CEIL") || is_call(call->node, "CEILING") ? 'c'
                                                                               : 0;
    *out_is_one = what != 0 && call->node->unit == UNIT_NONE &&
                  (type.kind == TYPE_DECIMAL || type.kind == TYPE_NUMBER);
    if (what != 'a' && type.kind == TYPE_DECIMAL) {
        type = decimal(type.precision - type.scale + 1U, 0);
    }
    return *out_is_one ? call_with(call_scalar(call, type, scalar_exact_unary), what) : NULL;
}

static struct expression *of_two(struct call *call, bool *out_is_one)
{
    struct type a = call->arguments[0]->type, b = call->arguments[1]->type, type;
    int what = is_call(call->node, "MOD") ? '%' : is_call(call->node, "STEP") ? 's' : 0;
    if (what != 0 && type_is_number(a) && type_is_number(b) && type_common(a, b, &type) &&
        type_is_quotient(type) && call_is_corrected(call)) {
        *out_is_one = true;
        return call_with(call_scalar(call, type, scalar_quotient_arithmetic), what);
    }
    *out_is_one = what != 0 && (type_is_exact(a) || a.kind == TYPE_NUMBER) &&
                  (type_is_exact(b) || b.kind == TYPE_NUMBER) && type_common(a, b, &type) &&
                  !type_is_integer(type);
    if (!*out_is_one) {
        return NULL;
    }
    type = type.kind == TYPE_DECIMAL ? decimal(type.precision + 1U, type.scale) : type;
    return call_with(call_scalar(call, type, scalar_exact_arithmetic), what);
}

struct expression *call_exact(struct call *call, bool *out_is_one)
{
    *out_is_one = false;
    if (is_among(call->node->name, " ROUND TRUNCATE ")) {
        *out_is_one =
            (call->count == 1 || (call->count == 2 && type_is_integer(call->arguments[1]->type))) &&
            type_is_exact(call->arguments[0]->type);
        return *out_is_one ? round_exact(call) : NULL;
    }
    return call->count == 1   ? of_one(call, out_is_one)
           : call->count == 2 ? of_two(call, out_is_one)
                              : NULL;
}

bool call_correct_quotients(struct call *call)
{
    for (size_t i = 0; i < call->count; i++) {
        struct expression **argument = &call->arguments[i];
        if (type_is_quotient((*argument)->type) && call_is_corrected(call)) {
            *argument = scalar_new(call->binder, call->node, (*argument)->type,
                                   scalar_exact_quotient, argument, 1);
            if (!*argument) {
                return false;
            }
        }
    }
    return true;
}

struct expression *quotient_key(struct planner *planner, struct expression *e)
{
    const struct node node = {.place = planner->outermost ? planner->outermost->place
                                                          : (struct place){1, 1, 0, 1}};
    struct call call = {.binder = &(struct binder){.planner = planner},
                        .node = &node,
                        .arguments = {e},
                        .count = 1};
    return e && call_correct_quotients(&call) ? call.arguments[0] : NULL;
}
