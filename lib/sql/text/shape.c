/* The table of a script's ARRAY, MAP and ROW types. */
#include "lib/sql/text/text.h"

static bool is_same_type(struct type a, struct type b)
{
    return a.kind == b.kind && a.precision == b.precision && a.scale == b.scale &&
           a.length == b.length;
}

static bool is_same_shape(const struct json_shape *a, const struct json_shape *b)
{
    const struct definition *left = a->fields, *right = b->fields;
    while (left && right && bytes_equal(left->spelling, right->spelling) &&
           left->is_instant == right->is_instant && left->is_unquoted == right->is_unquoted &&
           is_same_type(left->type, right->type)) {
        left = left->next;
        right = right->next;
    }
    return !left && !right && a->is_instant == b->is_instant && a->is_object == b->is_object &&
           is_same_type(a->key, b->key) && is_same_type(a->element, b->element);
}

bool shape_add(struct json_shape *shapes, struct json_shape shape, enum sql_rules rules,
               struct type *out)
{
    shape.is_used = true;
    for (size_t i = SHAPE_ANY + 1; i < SQL_SHAPES_MAX; i++) {
        if (!shapes[i].is_used || (rules >= SQL_RULES_2 && is_same_shape(&shapes[i], &shape))) {
            shapes[i] = shape;
            *out = type_json((uint8_t)i);
            return true;
        }
    }
    return false;
}

const struct definition *shape_field(const struct json_shape *row, struct bytes name)
{
    const struct definition *field = row->fields;
    while (field && !is_same_in_any_case(field->spelling, name)) {
        field = field->next;
    }
    return field;
}

bool shape_converts_by_position(const struct json_shape *from, const struct json_shape *to)
{
    const struct definition *source = from->fields, *target = to->fields;
    bool has_names = true;
    for (; source && target; source = source->next, target = target->next) {
        has_names = has_names && (bytes_equal(source->spelling, target->spelling) ||
                                  shape_field(from, target->spelling));
    }
    return !has_names && !source && !target;
}
