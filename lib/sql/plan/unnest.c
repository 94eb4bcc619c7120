/* CROSS JOIN UNNEST(array): a row for each element. */
#include "lib/sql/operator/nested.h"
#include "lib/sql/plan/nested.h"

struct naming {
    struct planner *planner;
    const struct source *source;
    struct item *first, **end;
    size_t count;
};

/* `name` is used where the alias has none for it. */
static void add_item(struct naming *naming, struct node *value, struct bytes name)
{
    const struct nodes *given = &naming->source->columns;
    struct item *item = plan_take(naming->planner, sizeof(*item));
    if (item) {
        name = naming->count < given->count ? given->list[naming->count]->spelling : name;
        *item = (struct item){.value = value, .alias = name};
        *naming->end = item;
        naming->end = &item->next;
        naming->count++;
    }
}

/* Whether the only name stands for the whole ROW. In Flink it does not if that has one field. */
static bool names_whole_row(struct planner *planner, const struct source *source, struct type row)
{
    const struct definition *field = planner->script->shapes[row.precision].fields;
    const struct node *name = source->columns.list[0];
    if (field->next || bytes_equal(name->name, source->alias)) {
        return true;
    }
    if (planner->plan->rules >= SQL_RULES_4) {
        return false;
    }
    planner->plan->lacks_correction = planner->whole_rows[row.precision] = true;
    return true;
}

/* The element in its type, or the fields of a row if there is a name for each; and its position. */
static bool name_columns(struct planner *planner, const struct source *source, struct type array,
                         struct relation *rows)
{
    struct naming naming = {planner, source, NULL, &naming.first, 0};
    struct place place = source->place;
    struct type type = planner->script->shapes[array.precision].element;
    struct node *element = made_call(planner, place, "JSON AS",
                                     made_column(planner, place, rows, rows->count - 2), NULL);
    element->type = type.kind == TYPE_NULL ? type_string() : type;
    const struct definition *field =
        type_is_json(type) ? planner->script->shapes[type.precision].fields : NULL;
    if (!field || (source->columns.count == 1U + source->has_ordinality &&
                   names_whole_row(planner, source, type))) {
        add_item(&naming, element, bytes_of_string("element"));
        field = NULL;
    }
    for (; field; field = field->next) {
        struct node *name = made_text(planner, place, field->spelling);
        add_item(&naming, made_call(planner, place, ".", element, name), field->spelling);
    }
    if (source->has_ordinality) {
        add_item(&naming, made_column(planner, place, rows, rows->count - 1),
                 bytes_of_string("ordinality"));
    }
    if (source->columns.count > naming.count) {
        plan_error(planner, place, "write AS t(x), and select x.member",
                   "there are more names than UNNEST has columns");
        return false;
    }
    if (!relation_extend(planner, rows, naming.first)) {
        return false;
    }
    for (size_t i = rows->count - naming.count; i < rows->count; i++) {
        rows->columns[i].source = source->alias;
    }
    return true;
}

static bool has_unnest(const struct plan *plan)
{
    bool has = false;
    for (size_t i = 0; !has && i < plan->operator_count; i++) {
        has = strcmp(plan->operators[i]->kind->name, "UNNEST") == 0;
    }
    return has;
}

bool plan_unnest(struct planner *planner, const struct source *join, struct relation *rows)
{
    const struct node *on = join->on;
    bool is_always =
        !on || (on->kind == NODE_LITERAL && on->type.kind == TYPE_BOOLEAN && on->value.integer);
    if (rows->table || !is_always || (join->join != JOIN_INNER && join->join != JOIN_LEFT)) {
        plan_error(
            planner, join->place,
            "write stream CROSS JOIN UNNEST(…), or LEFT JOIN UNNEST(…) ON TRUE, and filter in WHERE",
            "this join is not supported with UNNEST");
        return false;
    }
    struct binder binder = {.planner = planner, .relation = rows};
    struct expression *array = bind_node(&binder, prefer_typed_array(&binder, join->right->array));
    if (array && type_is_nested(array->type) && planner->plan->rules >= SQL_RULES_2 &&
        planner->script->shapes[array->type.precision].key.kind != TYPE_NULL) {
        array = bind_node(&binder,
                          made_call(planner, join->place, "MAP_ENTRIES", join->right->array, NULL));
    }
    if (!array) {
        return false;
    }
    if (!type_is_text(array->type) || planner->script->shapes[array->type.precision].is_object) {
        plan_error(planner, join->right->array->place,
                   "declare it ARRAY<type> or MAP<STRING, type>", "UNNEST needs an array or a map");
        return false;
    }
    if (!type_is_json(array->type)) {
        plan_warn(
            planner->plan, join->right->array->place,
            "write CAST(… AS ARRAY<type>), or declare the column as weir sql discover prints it",
            "the elements of an undeclared array are text, in which 9 is more than 10");
    }
    bool has_local_times = column_zone(&binder, join->right->array, array->type) != NULL;
    if (!relation_pipe(planner, rows,
                       unnest_new(&planner->plan->arena, rows->width, array,
                                  join->join == JOIN_LEFT, has_unnest(planner->plan)))) {
        return false;
    }
    const struct type added[] = {type_json(SHAPE_ANY), type_of(TYPE_BIGINT)};
    for (size_t i = 0; i < 2; i++) {
        struct visible *column = relation_append(planner, rows, added[i]);
        if (!column) {
            return false;
        }
        column->is_hidden = true;
        column->zone = i == 0 && has_local_times ? &uncertain_zone : NULL;
    }
    return name_columns(planner, join->right, array->type, rows);
}
