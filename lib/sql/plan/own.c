/* Calls of the functions that an application creates. */
#include "lib/sql/plan/call.h"

/* RETURNS NULL ON NULL INPUT: CASE WHEN a IS NULL THEN NULL … ELSE result END */
static struct expression *unless_null(struct call *call, struct expression *result)
{
    struct expression *parts[2 * ARGUMENTS_MAX + 1];
    struct expression *null = expression_constant(call->arena, type_of(TYPE_NULL), (union cell){0});
    for (size_t i = 0; i < call->count; i++) {
        parts[2 * i] = expression_call(call->arena, type_of(TYPE_BOOLEAN), run_is_null,
                                       &call->arguments[i], 1);
        parts[2 * i + 1] = null;
    }
    parts[2 * call->count] = result;
    return expression_call(call->arena, result->type, run_case, parts, 2 * call->count + 1);
}

struct expression *call_own(struct call *call, const struct statement *function)
{
    struct parameter *parameters = NULL;
    const struct definition *definition = function->columns;
    for (size_t i = 0; i < call->count || definition; i++, definition = definition->next) {
        if (!definition || i == call->count) {
            return call_refuse(call, NULL, "wrong number of arguments for this function");
        }
        struct parameter *parameter = plan_take(call->binder->planner, sizeof(*parameter));
        if (!parameter ||
            !call_as(call, i, type_as_declared(call->binder->planner, definition->type),
                     "this argument")) {
            return NULL;
        }
        *parameter =
            (struct parameter){.next = parameters,
                               .zone = column_zone(call->binder, call->node->arguments.list[i],
                                                   call->arguments[i]->type),
                               .name = definition->name,
                               .value = call->arguments[i]};
        parameters = parameter;
    }
    struct relation none = {0};
    struct binder inside = {
        .planner = call->binder->planner, .relation = &none, .parameters = parameters};
    struct expression *result =
        bind_as(&inside, function->body, type_as_declared(inside.planner, function->type),
                "the function's result");
    return result && function->null_on_null ? unless_null(call, result) : result;
}
