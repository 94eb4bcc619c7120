/* ARRAY[…], MAP[…] and ROW(…), and the functions of arrays and maps. */
#include "lib/sql/operator/nested.h"
#include "lib/sql/plan/nested.h"

/* A call with any number of arguments. */
struct making {
    struct call *call;
    struct planner *planner;
    struct expression **values;
    size_t count;
};

static struct expression *scalar(const struct making *m, struct type type, scalar_fn *run,
                                 struct expression *const *arguments, size_t count)
{
    return scalar_new(m->call->binder, m->call->node, type, run, arguments, count);
}

static struct expression *text(const struct making *m, const char *constant)
{
    return constant ? expression_constant(m->call->arena, type_string(),
                                          (union cell){.text = bytes_of_string(constant)})
                    : NULL;
}

static const struct json_shape *shape_of(const struct making *m, const struct expression *e)
{
    return &m->planner->script->shapes[e->type.precision];
}

static struct type array_of(const struct making *m, struct type element)
{
    return nested_type(m->planner, (struct json_shape){.element = element});
}

/* ---- constructors ---- */

/* The type that a value has within another. An interval is written as its seconds. */
static struct type part_type(struct type type)
{
    return type.kind == TYPE_INTERVAL                  ? (struct type){TYPE_DECIMAL, 19, 3, 0}
           : type_is_text(type) && !type_is_json(type) ? type_string()
                                                       : type;
}

/* The canonical text of a value, also of NULL. */
static struct expression *part(const struct making *m, struct expression *value)
{
    value = nested_key(m->planner, value);
    struct expression *either[] = {scalar(m, type_string(), scalar_nested_text, &value, 1),
                                   text(m, "null")};
    return expression_call(m->call->arena, type_string(), run_coalesce, either, 2);
}

/* Overwrites `pieces`. */
static struct expression *concatenate(const struct making *m, struct type type,
                                      struct expression **pieces, size_t count)
{
    while (count > ARGUMENTS_MAX) {
        size_t made = 0;
        for (size_t i = 0; i < count; i += ARGUMENTS_MAX) {
            pieces[made++] = scalar(m, type_string(), scalar_nested_pieces, pieces + i,
                                    count - i < ARGUMENTS_MAX ? count - i : ARGUMENTS_MAX);
        }
        count = made;
    }
    return scalar(m, type, scalar_nested_pieces, pieces, count);
}

static struct expression **new_pieces(const struct making *m)
{
    return plan_take(m->planner, (2 * m->count + 2) * sizeof(struct expression *));
}

/* Of every `stride`th value. Without a common type it is JSON. */
static struct expression *array_from(const struct making *m, size_t first, size_t stride)
{
    struct expression **pieces = new_pieces(m), *comma = text(m, ",");
    struct type type = type_of(TYPE_NULL);
    bool is_typed = true, has_json = false;
    size_t count = 0;
    if (!pieces) {
        return NULL;
    }
    for (size_t i = first; is_typed && i < m->count; i += stride) {
        has_json |= type_is_json(m->values[i]->type);
        is_typed = plan_common(m->planner, type, m->values[i]->type, &type) &&
                   has_json == type_is_json(type);
    }
    pieces[count++] = text(m, "[");
    for (size_t i = first; i < m->count; i += stride) {
        pieces[count++] =
            part(m, is_typed ? plan_convert(m->planner, m->values[i], type) : m->values[i]);
        pieces[count++] = comma;
    }
    count -= count > 1;
    pieces[count++] = text(m, "]");
    return concatenate(m, is_typed ? array_of(m, part_type(type)) : type_json(SHAPE_ANY), pieces,
                       count);
}

static struct expression *make_array(struct making *m, int unused)
{
    (void)unused;
    return array_from(m, 0, 1);
}

/* ROW(x, …) has Flink's names for its fields; STRUCT has a name before each value. */
static struct expression *make_row(struct making *m, int has_names)
{
    struct expression **pieces = new_pieces(m);
    struct json_shape shape = {.is_object = true};
    struct definition **end = &shape.fields;
    size_t count = 0;
    for (size_t i = 0; i < m->count; i++, end = &(*end)->next) {
        struct bytes name = has_names ? m->call->node->arguments.list[i++]->value.text
                                      : arena_format(m->call->arena, "EXPR$%zu", i);
        if (!pieces || !(*end = plan_take(m->planner, sizeof(**end)))) {
            return NULL;
        }
        **end = (struct definition){.name = name,
                                    .spelling = name,
                                    .is_unquoted = true,
                                    .type = part_type(m->values[i]->type)};
        struct json key = {.compact = true, .needs_comma = count > 0};
        if (count == 0) {
            json_object_begin(&key, NULL);
        }
        json_key(&key, name);
        m->call->arena->failed |= key.failed;
        pieces[count++] =
            text(m, (const char *)arena_copy(m->call->arena, buf_bytes(&key.out)).data);
        pieces[count++] = part(m, m->values[i]);
        json_release(&key);
    }
    pieces[count++] = text(m, "}");
    return concatenate(m, nested_type(m->planner, shape), pieces, count);
}

/* ARRAY_AGG joins these with commas. They carry the array's type through the aggregate. */
static struct expression *make_item(struct making *m, int keeps_nulls)
{
    struct expression *value = m->values[0];
    struct type type = array_of(m, part_type(value->type));
    value = keeps_nulls ? part(m, value) : nested_key(m->planner, value);
    return scalar(m, type, keeps_nulls ? scalar_nested_pieces : scalar_nested_text, &value, 1);
}

static struct expression *enclose_items(struct making *m, int unused)
{
    (void)unused;
    struct expression *pieces[] = {text(m, "["), m->values[0], text(m, "]")};
    return concatenate(m, m->values[0]->type, pieces, 3);
}

/* ---- functions ---- */

/* Text and undeclared JSON are read as an array or a map of JSON. */
static bool take_container(struct making *m, size_t i, bool is_map)
{
    struct expression *e = m->values[i];
    if (e && !type_is_nested(e->type) && (type_is_text(e->type) || e->type.kind == TYPE_NULL)) {
        struct json_shape any = {.is_object = is_map,
                                 .key = is_map ? type_string() : type_of(TYPE_NULL),
                                 .element = type_json(SHAPE_ANY)};
        e = m->values[i] = plan_convert(m->planner, e, nested_type(m->planner, any));
    }
    if (e && (!type_is_nested(e->type) || shape_of(m, e)->is_object != is_map ||
              shape_of(m, e)->fields)) {
        plan_error(m->planner, m->call->node->place, NULL, "this function needs %s, not %s",
                   is_map ? "a map" : "an array", plan_type_text(m->planner, e->type));
        return false;
    }
    return e != NULL;
}

/* Gives the first `count` values one type. */
static bool take_containers(struct making *m, size_t count, bool is_map)
{
    struct type type = type_of(TYPE_NULL);
    for (size_t i = 0; i < count; i++) {
        struct type before = type;
        if (!take_container(m, i, is_map)) {
            return false;
        }
        if (!plan_common(m->planner, type, m->values[i]->type, &type) || !type_is_nested(type)) {
            plan_error(m->planner, m->call->node->place, "convert one of them with CAST",
                       "the elements of %s and %s have no common type",
                       plan_type_text(m->planner, before),
                       plan_type_text(m->planner, m->values[i]->type));
            return false;
        }
    }
    for (size_t i = 0; i < count; i++) {
        if (!(m->values[i] = plan_convert(m->planner, m->values[i], type))) {
            return false;
        }
    }
    return true;
}

static struct expression *apply(const struct making *m, struct type type, int function)
{
    struct expression *e = scalar(m, type, scalar_array_function, m->values, m->count);
    if (e) {
        e->subject = (const char *)arena_copy(m->call->arena, m->call->node->name).data;
    }
    return call_with(e, function);
}

static struct expression *of_arrays(struct making *m, int function)
{
    size_t arrays = function == ARRAY_SLICE || function == ARRAY_SORT ? 1 : m->count;
    if (!take_containers(m, arrays, false)) {
        return NULL;
    }
    for (size_t i = arrays; i < m->count; i++) {
        struct type type = type_of(function == ARRAY_SORT ? TYPE_BOOLEAN : TYPE_BIGINT);
        m->values[i] = convert_to(m->call->binder, m->call->node, m->values[i], type, "this");
    }
    return apply(m, function == ARRAY_POSITION ? type_of(TYPE_INTEGER) : m->values[0]->type,
                 function);
}

static struct expression *one_element(struct making *m, int function)
{
    if (!take_container(m, 0, false)) {
        return NULL;
    }
    struct expression *json = apply(m, type_json(SHAPE_ANY), function);
    struct expression *e =
        scalar(m, shape_of(m, m->values[0])->element, scalar_from_json, &json, 1);
    if (e) {
        e->memory = m->planner->script->shapes;
    }
    return e;
}

static struct type entry_of(const struct making *m, const struct json_shape *map)
{
    struct definition *fields = plan_take(m->planner, 2 * sizeof(*fields));
    for (size_t i = 0; fields && i < 2; i++) {
        fields[i].name = fields[i].spelling = bytes_of_string(i == 0 ? "key" : "value");
        fields[i].type = i == 0 ? map->key : map->element;
        fields[i].next = i == 0 ? fields + 1 : NULL;
        fields[i].is_unquoted = true;
    }
    return nested_type(m->planner, (struct json_shape){.is_object = true, .fields = fields});
}

static struct expression *of_maps(struct making *m, int function)
{
    if (!take_containers(m, m->count, true)) {
        return NULL;
    }
    const struct json_shape *map = shape_of(m, m->values[0]);
    struct type type = function == MAP_UNION    ? m->values[0]->type
                       : function == MAP_KEYS   ? array_of(m, map->key)
                       : function == MAP_VALUES ? array_of(m, map->element)
                                                : array_of(m, entry_of(m, map));
    return plan_convert(m->planner, apply(m, type_json(SHAPE_ANY), function), type);
}

static struct expression *make_map(struct making *m, int has_pairs)
{
    if (has_pairs && m->count % 2 != 0) {
        return call_refuse(m->call, "write MAP[key, value, …]", "a value is missing");
    }
    if (has_pairs) {
        struct expression *keys = array_from(m, 0, 2);
        m->values[1] = array_from(m, 1, 2);
        m->values[0] = keys;
        m->count = 2;
    }
    if (!take_container(m, 0, false) || !take_container(m, 1, false)) {
        return NULL;
    }
    struct json_shape map = {.is_object = true,
                             .key = shape_of(m, m->values[0])->element,
                             .element = shape_of(m, m->values[1])->element};
    if (type_is_nested(map.key) || type_is_binary(map.key)) {
        return call_refuse(m->call, "use text, numbers or times", "a map cannot have such keys");
    }
    map.key = type_is_text(map.key) ? type_string() : map.key;
    return plan_convert(m->planner, apply(m, type_json(SHAPE_ANY), MAP_FROM_ARRAYS),
                        nested_type(m->planner, map));
}

struct expression *call_array_contains(struct call *call)
{
    struct making m = {call, call->binder->planner, call->arguments, 2};
    m.values[1] = array_from(&m, 1, 1);
    return expression_convert(call->arena, of_arrays(&m, ARRAY_POSITION), type_of(TYPE_BOOLEAN));
}

/* text/nested.c defines further ones by these. */
static const struct nested_function {
    const char *name;
    size_t least, most; /* arguments */
    struct expression *(*bind)(struct making *m, int variant);
    int variant;
    const char *usage;
} functions[] = {
    {"ARRAY", 0, SQL_CHAIN_MAX, make_array, 0, "[x, …]"},
    {"ROW", 1, SQL_CHAIN_MAX, make_row, false, "(x, …)"},
    {"STRUCT", 2, SQL_CHAIN_MAX, make_row, true, "(name := x, …)"},
    {"MAP", 2, SQL_CHAIN_MAX, make_map, true, "[key, value, …]"},
    {"ARRAY ITEM", 1, 1, make_item, true, ""},
    {"ARRAY VALUE", 1, 1, make_item, false, ""},
    {"ARRAY OF", 1, 1, enclose_items, 0, ""},
    {"ARRAY WITHOUT", 2, 2, of_arrays, ARRAY_REMOVE, ""},
    {"ARRAY FIND", 2, 2, of_arrays, ARRAY_POSITION, ""},
    {"ARRAY_CONCAT", 1, ARGUMENTS_MAX, of_arrays, ARRAY_CONCAT, "(array, …), of up to 8"},
    {"ARRAY_DISTINCT", 1, 1, of_arrays, ARRAY_UNION, "(array)"},
    {"ARRAY_UNION", 2, 2, of_arrays, ARRAY_UNION, "(array, array)"},
    {"ARRAY_INTERSECT", 2, 2, of_arrays, ARRAY_INTERSECT, "(array, array)"},
    {"ARRAY_EXCEPT", 2, 2, of_arrays, ARRAY_EXCEPT, "(array, array)"},
    {"ARRAY_REVERSE", 1, 1, of_arrays, ARRAY_REVERSE, "(array)"},
    {"ARRAY_SLICE", 3, 3, of_arrays, ARRAY_SLICE, "(array, from [, to])"},
    {"ARRAY_SORT", 3, 3, of_arrays, ARRAY_SORT, "(array [, ascending [, nulls first]])"},
    {"ARRAY_MIN", 1, 1, one_element, ARRAY_MIN, "(array)"},
    {"ARRAY_MAX", 1, 1, one_element, ARRAY_MAX, "(array)"},
    {"ELEMENT", 1, 1, one_element, ARRAY_ELEMENT, "(array)"},
    {"MAP_KEYS", 1, 1, of_maps, MAP_KEYS, "(map)"},
    {"MAP_VALUES", 1, 1, of_maps, MAP_VALUES, "(map)"},
    {"MAP_ENTRIES", 1, 1, of_maps, MAP_ENTRIES, "(map)"},
    {"MAP_UNION", 1, ARGUMENTS_MAX, of_maps, MAP_UNION, "(map, …), of up to 8"},
    {"MAP_FROM_ARRAYS", 2, 2, make_map, false, "(keys, values)"},
};

static struct expression *bind_function(struct call *call, const struct nested_function *function)
{
    const struct nodes *nodes = &call->node->arguments;
    struct making m = {call, call->binder->planner, NULL, nodes->count};
    if (m.count < function->least || m.count > function->most) {
        struct bytes hint =
            arena_format(call->arena, "write %s%s", function->name, function->usage);
        return call_refuse(call, (const char *)hint.data,
                           "wrong number of arguments for this function");
    }
    m.values = new_pieces(&m);
    for (size_t i = 0; m.values && i < m.count; i++) {
        if (!(m.values[i] = bind_node(call->binder, nodes->list[i]))) {
            return NULL;
        }
    }
    if (function->bind == of_maps && function->variant != MAP_UNION && !call->node->is_built_in) {
        plan_note_difference(call->binder->planner, call->node->place, DIFFERENCE_MAP_ORDER);
    }
    return m.values ? function->bind(&m, function->variant) : NULL;
}

struct expression *call_nested(struct call *call)
{
    bool is_possible = call->binder->planner->plan->rules >= SQL_RULES_2 && !call->node->over;
    for (size_t i = 0; is_possible && i < sizeof(functions) / sizeof(functions[0]); i++) {
        if (is_call(call->node, functions[i].name)) {
            return bind_function(call, &functions[i]);
        }
    }
    return call_unknown(call);
}
