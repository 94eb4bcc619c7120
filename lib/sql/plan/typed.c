/* Functions whose result type depends on their arguments: parts of JSON, GREATEST, TRY_CAST. */
#include "lib/sql/operator/nested.h"
#include "lib/sql/plan/nested.h"

/* ---- JSON ---- */

/* What is declared of the first argument. NULL: it cannot be JSON, and an error was added. */
static const struct json_shape *shape_of(struct call *call)
{
    struct planner *planner = call->binder->planner;
    struct type type = call->arguments[0]->type;
    if (!type_is_text(type) && type.kind != TYPE_NULL) {
        (void)call_refuse(
            call, "declare the column as JSON, ARRAY<type>, MAP<STRING, type> or ROW<name type, …>",
            "this value has no members or elements");
        return NULL;
    }
    if (planner->whole_rows[type.precision]) {
        planner->plan->relies_on_old_rules =
            "its SQL expects a whole ROW from UNNEST(…) AS t(x), which would then give its only field";
    }
    return &planner->script->shapes[type.precision];
}

static struct expression *part(struct call *call, struct type type, scalar_fn *run,
                               int64_t parameter)
{
    struct expression *e = call_scalar(call, type.kind == TYPE_NULL ? type_string() : type, run);
    if (e) {
        e->subject = "reading a nested value as its declared type ";
        const struct planner *planner = call->binder->planner;
        e->memory = planner->plan->rules >= SQL_RULES_2 ? planner->script->shapes : NULL;
    }
    return call_with(e, parameter);
}

static struct expression *field_of_row(struct call *call, const struct json_shape *shape,
                                       struct bytes name)
{
    for (const struct definition *field = shape->fields; field; field = field->next) {
        if (is_same_in_any_case(field->name, name)) {
            call->arguments[1] = expression_constant(call->arena, type_string(),
                                                     (union cell){.text = field->spelling});
            return part(call, field->type, scalar_json_member, field->is_unquoted);
        }
    }
    plan_error(call->binder->planner, call->node->place,
               "add it to the ROW<…>, or write JSON_VALUE(x, '$.name')",
               "this row has no field \"%.*s\"", NAME_ARGUMENTS(name));
    return NULL;
}

/* x.name and x[1] have the declared type, or are text. x->0 is JSON and x->>0 text. */
enum access { ACCESS_DOT, ACCESS_BRACKETS, ACCESS_ARROW, ACCESS_TEXT_ARROW };

static struct expression *access_part(struct call *call, int64_t how)
{
    const struct json_shape *shape = shape_of(call);
    union cell name;
    if (!shape) {
        return NULL;
    }
    bool has_other_keys = shape->key.kind != TYPE_NULL && !type_is_text(shape->key);
    if (has_other_keys &&
        (!call_as(call, 1, shape->key, "the key") || !call_as(call, 1, type_string(), "the key"))) {
        return NULL;
    }
    bool is_typed = how <= ACCESS_BRACKETS, is_named = type_is_text(call->arguments[1]->type);
    struct type type = is_typed              ? shape->element
                       : how == ACCESS_ARROW ? type_json(SHAPE_ANY)
                                             : type_string();
    if (call->arguments[0]->type.precision > SHAPE_ANY && shape->is_object != is_named) {
        return call_refuse(
            call, "write array[1], map['key'] or row.field; UNNEST gives a row for each element",
            is_named ? "an array has no named members" : "only an array has numbered elements");
    }
    if (!is_named) {
        if (is_typed && type_is_integer(call->arguments[1]->type) &&
            constant_of(call->arguments[1], &name) && name.integer == 0) {
            return call_refuse(call, "write array[1]", "elements are numbered from 1");
        }
        return call_as(call, 1, type_of(TYPE_BIGINT), "the index")
                   ? part(call, type, scalar_json_element, is_typed)
                   : NULL;
    }
    if (is_typed && shape->fields && constant_of(call->arguments[1], &name)) {
        return field_of_row(call, shape, name.text);
    }
    return part(call, type, scalar_json_member, how == ACCESS_DOT);
}

static struct expression *by_path(struct call *call, int64_t wanted)
{
    union cell path;
    if (!shape_of(call) || !call_as(call, 1, type_string(), "the path")) {
        return NULL;
    }
    if (constant_of(call->arguments[1], &path) && !json_path_is_valid(path.text)) {
        return call_refuse(
            call,
            "write '$.a.b' or '$.list[0]'; for all elements, CROSS JOIN UNNEST(JSON_QUERY(x, '$.list'))",
            "this JSON path is not supported");
    }
    struct type type = wanted == JSON_WANTED_EXISTENCE     ? type_of(TYPE_BOOLEAN)
                       : is_call(call->node, "JSON_QUERY") ? type_json(SHAPE_ANY)
                                                           : call->node->type;
    return part(call, type, scalar_json_path, wanted);
}

static struct expression *convert_json(struct call *call, int64_t to_json)
{
    return to_json ? call_scalar(call, type_json(SHAPE_ANY), scalar_to_json)
                   : part(call, call->node->type, scalar_from_json, 0);
}

/* Elements are read in a type that neither cuts nor rounds them to the value. */
static struct expression *contains(struct call *call, int64_t unused)
{
    (void)unused;
    struct planner *planner = call->binder->planner;
    struct type array = call->arguments[0]->type, type = call->arguments[1]->type, common;
    const struct json_shape *shape = &planner->script->shapes[array.precision];
    bool is_declared =
        type_is_nested(array) && !shape->is_object && type_common(shape->element, type, &common);
    bool is_plain = !type_is_json(type) && !type_is_binary(type) &&
                    constant_of(call->arguments[1], &(union cell){0});
    if (planner->plan->rules >= SQL_RULES_2 && !is_plain && (is_declared || type_is_nested(type))) {
        return call_array_contains(call);
    }
    type = type_is_number(type) ? type_of(TYPE_NUMBER) : type_is_text(type) ? type_string() : type;
    return shape_of(call) && call_as(call, 1, type, "the value")
               ? call_scalar(call, type_of(TYPE_BOOLEAN), scalar_array_contains)
               : NULL;
}

/* '\|', '[,;]' or ',|;', but not '|' or '||'. */
static bool is_like_pattern(struct bytes text)
{
    bool has_special = false, is_mixed = false;
    for (size_t i = 0; i < text.size; i++) {
        has_special |= strchr("\\[(|*+?{", text.data[i]) != NULL;
        is_mixed |= text.data[i] != text.data[0];
    }
    return has_special && is_mixed;
}

/* Flink takes the delimiters for patterns, so one that looks like a pattern was meant as one. */
static struct expression *split_pairs(struct call *call, int64_t unused)
{
    (void)unused;
    for (size_t i = 0; i < call->count; i++) {
        union cell delimiter;
        if (!call_as(call, i, type_string(), "this")) {
            return NULL;
        }
        if (i > 0 && constant_of(call->arguments[i], &delimiter) &&
            is_like_pattern(delimiter.text)) {
            return call_refuse(
                call,
                "write the characters themselves, such as '|'; REGEXP_REPLACE can unify delimiters first",
                "patterns are not supported as delimiters");
        }
    }
    return call_with(
        call_scalar(call, nested_strings(call->binder->planner, true), scalar_split_pairs),
        follows_flink(call->binder->planner));
}

/* ---- others ---- */

static struct expression *extreme(struct call *call, int64_t sign)
{
    struct type type;
    if (!type_common(call->arguments[0]->type, call->arguments[1]->type, &type)) {
        return call_refuse(call, "convert them with CAST", "these values cannot be compared");
    }
    struct planner *planner = call->binder->planner;
    if (!nested_check_sortable(planner, call->node->place, call->arguments[0]->type) ||
        !call_as(call, 0, type, "this") || !call_as(call, 1, type, "this")) {
        return NULL;
    }
    return call_with(follows_ksqldb(planner) && planner->plan->rules >= SQL_RULES_9
                         ? expression_call(call->arena, type, run_extreme, call->arguments, 2)
                         : call_scalar(call, type, scalar_extreme),
                     sign);
}

static struct expression *row_time(struct call *call, int64_t of_arrival)
{
    if (of_arrival && call->binder->relation->own_time) {
        return call_refuse(
            call, "declare a column in the input: arrived AS PROCTIME()",
            "these rows are in event time, and no longer have their time of arrival");
    }
    return expression_column(call->arena, type_of(TYPE_TIMESTAMP), COLUMN_TIME);
}

const struct typed_function *typed_function_find(const struct node *node)
{
    static const struct typed_function functions[] = {
        {".", 2, access_part, ACCESS_DOT, ""},
        {"[]", 2, access_part, ACCESS_BRACKETS, ""},
        {"->", 2, access_part, ACCESS_ARROW, ""},
        {"->>", 2, access_part, ACCESS_TEXT_ARROW, ""},
        {"JSON_VALUE", 2, by_path, JSON_WANTED_SCALAR, "write JSON_VALUE(json, '$.path')"},
        {"JSON_QUERY", 2, by_path, JSON_WANTED_ANY, "write JSON_QUERY(json, '$.path')"},
        {"JSON_EXISTS", 2, by_path, JSON_WANTED_EXISTENCE, "write JSON_EXISTS(json, '$.path')"},
        {"JSON FIELD", 2, by_path, JSON_WANTED_ANY, ""},
        {"JSON AS", 1, convert_json, false, ""},
        {"TO_JSON", 1, convert_json, true, "write TO_JSON(x)"},
        {"ARRAY_CONTAINS", 2, contains, 0, "write ARRAY_CONTAINS(array, x)"},
        {"GREATER OF", 2, extreme, 1, ""},
        {"LESSER OF", 2, extreme, -1, ""},
        {"TRY CAST", 1, call_cast, true, ""},
        {"TO NUMERIC", 1, call_numeric, 0, ""},
        {"EPOCH SECONDS", 1, call_epoch_seconds, 0, ""},
        {"SPLIT PAIRS", 3, split_pairs, 0, ""},
        {"AT TIME ZONE", 2, call_time_zone, ZONE_TO_LOCAL, ""},
        {"FROM TIME ZONE", 2, call_time_zone, ZONE_FROM_LOCAL, ""},
        {"FORMAT TIME", 3, call_time_zone, ZONE_FORMAT, ""},
        {"PARSE TIME", 3, call_time_zone, ZONE_PARSE, ""},
        {"FROM MILLISECONDS", 1, call_from_epoch, false, ""},
        {"FROM SECONDS", 1, call_from_epoch, true, ""},
        {"FROM_UNIXTIME", 1, call_from_unixtime, 0, "write FROM_UNIXTIME(seconds [, 'format'])"},
        {"UNIX TIME", 1, call_unix_timestamp, true, ""},
        {"ROW TIME", 0, row_time, false, ""},
        {"ARRIVAL TIME", 0, row_time, true, ""},
    };
    for (size_t i = 0; i < sizeof(functions) / sizeof(functions[0]); i++) {
        if (is_call(node, functions[i].name)) {
            return &functions[i];
        }
    }
    return NULL;
}
