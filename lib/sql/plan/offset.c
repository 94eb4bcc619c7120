/* Time attributes: columns that keep a known distance from ROWTIME. Operators know only ROWTIME, so
 * this is how a window or a join on such a column is planned. */
#include <stdio.h>
#include <stdlib.h>

#include "lib/sql/plan/internal.h"

#define OFFSET_MS_MAX (INT64_C(1) << 50)

bool is_time_call(const struct node *node)
{
    return is_call(node, "ROW TIME") || is_call(node, "ARRIVAL TIME");
}

static struct time_offset moved(struct time_offset offset, int64_t low_ms, int64_t high_ms)
{
    offset.low_ms += low_ms;
    offset.high_ms += high_ms;
    bool is_near = llabs(offset.low_ms) < OFFSET_MS_MAX && llabs(offset.high_ms) < OFFSET_MS_MAX;
    return offset.is_known && is_near ? offset : (struct time_offset){0};
}

static struct time_offset offset_of_call(const struct binder *binder, const struct node *node)
{
    node = node_in_dialect(binder->planner, node);
    const struct node *second = node->arguments.count == 2 ? node->arguments.list[1] : NULL;
    bool has_interval =
        second && second->kind == NODE_LITERAL && second->type.kind == TYPE_INTERVAL;
    int64_t ms = has_interval ? second->value.integer : unit_ms(node->unit);
    struct time_offset first = time_offset_of(binder, node->arguments.list[0]);
    if (has_interval && (is_call(node, "+") || is_call(node, "-"))) {
        return is_call(node, "+") ? moved(first, ms, ms) : moved(first, -ms, -ms);
    }
    if (ms > 0 && (is_call(node, "STEP") || is_call(node, "FLOOR"))) {
        return moved(first, 1 - ms, 0);
    }
    return is_call(node, "CAST") && node->type.kind == TYPE_TIMESTAMP ? first
                                                                      : (struct time_offset){0};
}

struct time_offset time_offset_of(const struct binder *binder, const struct node *node)
{
    const struct binder rows = {.planner = binder->planner, .relation = binder->relation};
    const struct time_offset unknown = {0}, none = {.is_known = true};
    for (size_t i = 0; binder->grouping && i < binder->grouping->nodes.count; i++) {
        if (node_same(&rows, binder->grouping->nodes.list[i], node)) {
            /* The term has the value of the window's last millisecond. */
            struct rising rising = rising_of(binder, node);
            int64_t back = rising.ends_here ? -1 : 0;
            return rising.kind == TERM_TIMED ? moved(time_offset_of(&rows, node), back, back)
                                             : unknown;
        }
    }
    if (node->kind == NODE_NAME) {
        const struct visible *column = name_resolve(&rows, node, true);
        return !column ? unknown : column->index == COLUMN_TIME ? none : column->offset;
    }
    return is_time_call(node)          ? none
           : node->arguments.count > 0 ? offset_of_call(binder, node)
                                       : unknown;
}

bool mentions_event_time(const struct binder *binder, const struct node *node)
{
    const struct visible *column =
        node->kind == NODE_NAME ? name_resolve(binder, node, true) : NULL;
    bool found = column && column->is_event_time;
    for (size_t i = 0; !found && i < node->arguments.count; i++) {
        found = mentions_event_time(binder, node->arguments.list[i]);
    }
    return found;
}

bool copies_event_time(const struct binder *binder, const struct node *node)
{
    if (is_call(node, "MAX") && node->arguments.count == 1) {
        node = node->arguments.list[0];
    }
    const struct visible *column =
        node->kind == NODE_NAME ? name_resolve(binder, node, true) : NULL;
    return column && column->copies_event_time;
}

size_t relation_event_time(const struct relation *rows)
{
    for (size_t i = 0; i < rows->count; i++) {
        if (rows->columns[i].copies_event_time && rows->columns[i].type.kind == TYPE_TIMESTAMP) {
            return rows->columns[i].index;
        }
    }
    return 0;
}

void note_time_use(const struct binder *binder, const struct node *node)
{
    if (mentions_event_time(binder, node)) {
        binder->planner->needs_event_time = true;
    }
}

void column_set_offset(struct planner *planner, struct visible *column, struct time_offset offset)
{
    static const struct relation no_columns;
    column->offset = offset;
    column->rising = NULL;
    if (!offset_is_exact(offset)) {
        return;
    }
    struct rising *rising = plan_take(planner, sizeof(*rising));
    struct binder *binder = plan_take(planner, sizeof(*binder));
    if (rising && binder) {
        *binder = (struct binder){.planner = planner, .relation = &no_columns};
        *rising = rising_of(binder, made_row_time(planner, (struct place){0}, offset.low_ms));
        column->rising = rising;
    }
}

struct time_offset time_attribute(struct binder *binder, const struct node *node,
                                  const char *clause)
{
    const struct expression *value = bind_node(binder, node);
    if (!value) {
        return (struct time_offset){0};
    }
    struct time_offset offset = time_offset_of(binder, node);
    note_time_use(binder, node);
    if (!offset.is_known) {
        char hint[512];
        struct bytes name = node->kind == NODE_NAME && value->type.kind == TYPE_TIMESTAMP
                                ? node->spelling
                                : bytes_of_string("t");
        (void)snprintf(
            hint, sizeof(hint),
            "use a TIMESTAMP that the input's CREATE TABLE declares with WATERMARK FOR %.*s AS %.*s - INTERVAL '5' SECOND; or use ROWTIME",
            NAME_ARGUMENTS(name), NAME_ARGUMENTS(name));
        plan_error(
            binder->planner, node->place,
            is_call(node, "AT TIME ZONE")
                ? "for local days, GROUP BY DATE_TRUNC('day', t AT TIME ZONE 'Europe/Berlin')"
            : mentions_event_time(binder, node)
                ? "use the WATERMARK column itself, or window_time of an earlier window; a join keeps it only with time bounds in both directions"
                : hint,
            "%s needs a time attribute, but rows do not come in the order of this value", clause);
    }
    return offset;
}
