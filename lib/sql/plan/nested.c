/* Nested types: which have a common one, and conversions between them. */
#include "lib/sql/plan/nested.h"

#include "lib/sql/record/nested.h"

static bool is_typed(const struct planner *planner)
{
    return planner->plan->rules >= SQL_RULES_2;
}

static const struct json_shape *shape_of(const struct planner *planner, struct type type)
{
    return &planner->script->shapes[type.precision];
}

struct type nested_type(struct planner *planner, struct json_shape shape)
{
    struct type type = type_json(SHAPE_ANY);
    if (!shape_add(planner->script->shapes, shape, planner->plan->rules, &type)) {
        plan_error(planner, (struct place){.line = planner->line, .column = 1}, "use JSON for some",
                   "there are too many ARRAY, MAP and ROW types");
    }
    return type;
}

struct type nested_strings(struct planner *planner, bool is_map)
{
    struct json_shape shape = {.is_object = is_map, .element = type_string()};
    shape.key = is_map ? type_string() : shape.key;
    return is_typed(planner) ? nested_type(planner, shape) : type_json(SHAPE_ANY);
}

static struct bytes type_text(struct planner *planner, struct type type, unsigned depth)
{
    enum { SHOWN_BYTES = 60 };
    struct arena *arena = &planner->plan->arena;
    char name[TYPE_TEXT_BYTES];
    if (!type_is_nested(type) || depth == 0) {
        type_print(type, name);
        return arena_format(arena, "%s", type_is_nested(type) ? "…" : name);
    }
    const struct json_shape *shape = shape_of(planner, type);
    struct bytes text = type_text(planner, shape->element, depth - 1);
    if (!shape->fields) {
        type_print(shape->key, name);
        return shape->is_object ? arena_format(arena, "MAP<%s, %.*s>", name, NAME_ARGUMENTS(text))
                                : arena_format(arena, "ARRAY<%.*s>", NAME_ARGUMENTS(text));
    }
    const struct definition *field = shape->fields;
    for (text.size = 0; field && text.size < SHOWN_BYTES; field = field->next) {
        struct bytes inner = type_text(planner, field->type, depth - 1);
        text = arena_format(arena, "%.*s%.*s %.*s%s", NAME_ARGUMENTS(text),
                            NAME_ARGUMENTS(field->spelling), NAME_ARGUMENTS(inner),
                            field->next ? ", " : "");
    }
    return arena_format(arena, "ROW<%.*s%s>", NAME_ARGUMENTS(text), field ? "…" : "");
}

const char *plan_type_text(struct planner *planner, struct type type)
{
    struct bytes text = type_text(planner, type, 3);
    return text.data ? (const char *)text.data : "";
}

/* ---- common types ---- */

/* Within a nested value, JSON takes anything. */
static bool common_part(struct planner *planner, struct type a, struct type b, struct type *out)
{
    if (type_is_any_json(a) || type_is_any_json(b)) {
        *out = type_json(SHAPE_ANY);
        return true;
    }
    return plan_spend(planner, 1) && plan_common(planner, a, b, out);
}

/* With the names of `a`. */
static bool common_fields(struct planner *planner, const struct json_shape *a,
                          const struct json_shape *b, struct definition **out)
{
    bool by_position = shape_converts_by_position(b, a);
    const struct definition *left = a->fields, *right = b->fields;
    for (; left && right; left = left->next, right = right->next, out = &(*out)->next) {
        const struct definition *other = by_position ? right : shape_field(b, left->spelling);
        if (!other || !(*out = plan_take(planner, sizeof(**out)))) {
            return false;
        }
        **out = *left;
        if (!common_part(planner, left->type, other->type, &(*out)->type)) {
            return false;
        }
    }
    return !left && !right;
}

bool plan_common(struct planner *planner, struct type a, struct type b, struct type *out)
{
    if (!is_typed(planner) || !type_is_json(a) || !type_is_json(b) || a.precision == b.precision) {
        return type_common(a, b, out);
    }
    const struct json_shape *left = shape_of(planner, a), *right = shape_of(planner, b);
    struct json_shape shape = {.is_object = left->is_object};
    bool is_nested = type_is_nested(a) && type_is_nested(b) &&
                     left->is_object == right->is_object &&
                     type_common(left->key, right->key, &shape.key) &&
                     common_part(planner, left->element, right->element, &shape.element) &&
                     common_fields(planner, left, right, &shape.fields);
    *out = is_nested ? nested_type(planner, shape) : type_json(SHAPE_ANY);
    return true;
}

/* ---- conversions ---- */

bool plan_converts(const struct planner *planner, struct type from, struct type to)
{
    if (!is_typed(planner) || !type_is_nested(to) || from.kind == TYPE_NULL) {
        return type_converts(from, to);
    }
    if (!type_is_nested(from)) {
        return type_is_text(from);
    }
    const struct json_shape *source = shape_of(planner, from), *target = shape_of(planner, to);
    if (!source->fields || !target->fields) {
        return source->is_object == target->is_object &&
               (target->fields || plan_converts(planner, source->element, target->element));
    }
    bool by_position = shape_converts_by_position(source, target), has_any = false;
    const struct definition *next = source->fields;
    for (const struct definition *field = target->fields; field; field = field->next) {
        const struct definition *given = by_position ? next : shape_field(source, field->spelling);
        if (given && type_is_nested(field->type) &&
            given->type.precision != field->type.precision &&
            !plan_converts(planner, given->type, field->type)) {
            return false;
        }
        has_any |= given != NULL;
        next = next ? next->next : NULL;
    }
    return has_any;
}

struct expression *nested_convert(struct planner *planner, struct expression *e, struct type to,
                                  enum on_mismatch on_mismatch)
{
    struct arena *arena = &planner->plan->arena;
    struct nested_conversion *conversion = plan_take(planner, sizeof(*conversion));
    struct expression *made =
        e && conversion ? expression_call(arena, to, run_scalar, &e, 1) : NULL;
    if (made) {
        *conversion = (struct nested_conversion){
            .shapes = planner->script->shapes,
            .from = e->type,
            .to = to,
            .time_units = planner->plan->rules >= SQL_RULES_9 ? &time_units_none : NULL};
        made->scalar = scalar_nested_convert;
        made->memory = conversion;
        made->parameter = on_mismatch;
        made->subject =
            (const char *)arena_format(arena, "converting to %s ", plan_type_text(planner, to))
                .data;
        made->line = e->line;
        made->column = e->column;
    }
    return made;
}

struct expression *plan_convert(struct planner *planner, struct expression *e, struct type to)
{
    return e && is_typed(planner) && type_is_nested(to) && type_is_text(e->type) &&
                   e->type.precision != to.precision
               ? nested_convert(planner, e, to, MISMATCH_FAULT)
               : expression_convert(&planner->plan->arena, e, to);
}

/* ---- comparisons ---- */

struct expression *nested_key(struct planner *planner, struct expression *e)
{
    return e && is_typed(planner) && type_is_any_json(e->type)
               ? nested_convert(planner, e, e->type, MISMATCH_UNCHANGED)
               : quotient_key(planner, e);
}

bool nested_align(struct planner *planner, struct expression **a, struct expression **b)
{
    struct type left = (*a)->type, right = (*b)->type, common;
    if (is_typed(planner) && type_is_text(left) && type_is_text(right) &&
        (type_is_json(left) || type_is_json(right)) && plan_common(planner, left, right, &common) &&
        !type_is_nested(common)) {
        *a = nested_convert(planner, *a, type_json(SHAPE_ANY), MISMATCH_UNCHANGED);
        *b = nested_convert(planner, *b, type_json(SHAPE_ANY), MISMATCH_UNCHANGED);
    }
    return *a && *b;
}

bool call_compare_nested(struct call *call, int comparison)
{
    struct planner *planner = call->binder->planner;
    struct expression **sides = call->arguments;
    struct type common;
    if (!nested_align(planner, &sides[0], &sides[1])) {
        return false;
    }
    if (is_typed(planner) && comparison >= COMPARE_LESS &&
        plan_common(planner, sides[0]->type, sides[1]->type, &common) && type_is_json(common)) {
        sides[0] = plan_convert(planner, sides[0], common);
        sides[1] = plan_convert(planner, sides[1], common);
        sides[0] = call_scalar(call, type_of(TYPE_BIGINT), scalar_nested_order);
        sides[1] = expression_constant(call->arena, type_of(TYPE_BIGINT), (union cell){0});
    }
    return sides[0] && sides[1];
}

bool nested_check_sortable(struct planner *planner, struct place place, struct type type)
{
    if (is_typed(planner) && type_is_nested(type)) {
        plan_error(
            planner, place,
            "use an element or a field; ANY_VALUE(x) takes any one, and ARRAY_MAX(a) the largest element",
            "values of %s cannot be sorted", plan_type_text(planner, type));
        return false;
    }
    return true;
}
