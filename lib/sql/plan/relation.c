/* Adding operators to the plan, and connecting them. */
#include "lib/sql/plan/internal.h"

enum { PLAN_MIB_MAX = 512 };

bool plan_has_budget(struct planner *planner)
{
    const struct plan_given *given = planner->given;
    size_t bytes = planner->plan->arena.taken;
    struct error error;
    if (!plan_spend(planner, 0)) {
        (void)error_set(&error, STATUS_INVALID,
                        "planning the application takes more than the limit of %u million steps",
                        plan_steps_max(planner) / 1000000);
    } else if (bytes > (size_t)PLAN_MIB_MAX << 20) {
        (void)error_set(&error, STATUS_INVALID, "planning the application takes more than %d MiB",
                        PLAN_MIB_MAX);
    } else if (!given || !given->may_take || given->may_take(given->context, bytes, &error)) {
        return true;
    }
    planner->attempt->is_aborted = true;
    plan_error(planner, (struct place){1, 1, 0, 1}, "split it into several applications", "%s",
               error.text);
    return false;
}

bool plan_has_room(struct planner *planner)
{
    if (!plan_has_budget(planner)) {
        return false;
    }
    if (planner->plan->operator_count == PLAN_OPERATORS_MAX) {
        plan_error(planner, (struct place){1, 1, 0, 1}, "split it into several applications",
                   "the application needs more than %d operators", PLAN_OPERATORS_MAX);
        return false;
    }
    return true;
}

bool plan_add(struct planner *planner, struct op *op, bool own_time)
{
    struct plan *plan = planner->plan;
    if (!op || !plan_has_room(planner)) {
        planner->failed = true;
        return false;
    }
    op->flow = &plan->flow;
    op->pump = planner->pump;
    op->line = planner->line;
    op->own_time = own_time;
    plan->operators[plan->operator_count++] = op;
    return true;
}

void plan_set_ttl(struct planner *planner, struct op *op, unsigned side,
                  const struct source *source)
{
    int64_t ttl_ms = plan_ttl(planner, source);
    if (ttl_ms > 0 && operator_set_ttl(op, side, ttl_ms) && !planner->is_trial) {
        planner->plan->has_ttl = true;
        planner->plan->needs_order |= op->own_time; /* for flow.now */
    }
}

/* Hidden columns are no part of a row that people see. */
const bool *relation_shown(struct planner *planner, const struct relation *relation)
{
    bool *shown = plan_take(planner, relation->width * sizeof(bool));
    for (size_t i = 0; shown && i < relation->count; i++) {
        shown[relation->columns[i].index] |= !relation->columns[i].is_hidden;
    }
    return shown;
}

bool relation_connect(struct planner *planner, const struct relation *relation, struct op *reader,
                      unsigned side)
{
    bool is_first = reader->types == NULL; /* of a stream's writers */
    reader->clock = is_first || reader->clock == relation->clock ? relation->clock : reader;
    reader->has_row_times |= !relation->at_window_ends;
    reader->types = relation->types;
    reader->width = relation->width;
    reader->shown = relation->count > 0 ? relation_shown(planner, relation) : NULL;
    reader->retraction = relation->is_updating ? relation->retraction : 0;
    if (!relation->is_stream) {
        relation->feed->next = reader;
        relation->feed->side = side;
        return true;
    }
    if (planner->is_trial) {
        return true;
    }
    if (relation->stream != SIZE_MAX) {
        planner->plan->streams[relation->stream].is_read = true;
    }
    bool is_subscribed = stream_op_subscribe(&planner->plan->arena, relation->feed, reader, side);
    planner->failed |= !is_subscribed;
    return is_subscribed;
}

bool relation_pipe(struct planner *planner, struct relation *relation, struct op *op)
{
    if (!plan_add(planner, op, relation->own_time) || !relation_connect(planner, relation, op, 0)) {
        return false;
    }
    relation->feed = op;
    relation->is_stream = false;
    relation->stream = SIZE_MAX;
    return true;
}

struct visible *relation_append(struct planner *planner, struct relation *relation,
                                struct type type)
{
    struct type *types = plan_take(planner, (relation->width + 1) * sizeof(*types));
    struct visible *columns = plan_take(planner, (relation->count + 1) * sizeof(*columns));
    if (!types || !columns) {
        return NULL;
    }
    relation->types = memcpy(types, relation->types, relation->width * sizeof(*types));
    relation->columns = memcpy(columns, relation->columns, relation->count * sizeof(*columns));
    types[relation->width] = type;
    columns[relation->count] = (struct visible){.type = type, .index = relation->width++};
    return &columns[relation->count++];
}

static struct expression *append_item(struct binder *binder, const struct item *item,
                                      struct relation *to)
{
    struct expression *value = bind_node(binder, item->value);
    struct rising *rising = plan_take(binder->planner, sizeof(*rising));
    struct visible *column =
        value && rising ? relation_append(binder->planner, to, value->type) : NULL;
    if (!column) {
        return NULL;
    }
    *rising = rising_of(binder, item->value);
    column->name = item->alias;
    column->spelling = item->spelling;
    column->rising = rising->kind != TERM_KEY ? rising : NULL;
    column->zone = column_zone(binder, item->value, value->type);
    for (size_t i = 0; column->zone == &uncertain_zone && i < binder->relation->count; i++) {
        const struct node *name =
            made_column(binder->planner, item->value->place, binder->relation, i);
        column_link_zone(binder, item->value, column, name, &to->columns[i]);
    }
    column->offset = time_offset_of(binder, item->value);
    column->is_event_time = mentions_event_time(binder, item->value);
    return value;
}

bool relation_extend(struct planner *planner, struct relation *relation, const struct item *items)
{
    struct arena *arena = &planner->plan->arena;
    size_t width = relation->width;
    for (const struct item *item = items; item; item = item->next) {
        if (++width > PROJECT_COLUMNS) {
            plan_error(planner, item->value->place, NULL, "at most %d columns", PROJECT_COLUMNS);
            return false;
        }
    }
    struct relation *before = plan_take(planner, sizeof(*before));
    struct binder *binder = plan_take(planner, sizeof(*binder));
    struct expression **columns = plan_take(planner, width * sizeof(struct expression *));
    if (!before || !binder || !columns) {
        return false;
    }
    *before = *relation;
    *binder = (struct binder){.planner = planner, .relation = before};
    struct op *op = project_new(arena, columns, width, false);
    if (!op || !relation_pipe(planner, relation, op)) {
        return false;
    }
    size_t i = 0;
    for (; i < before->width; i++) {
        columns[i] = expression_column(arena, before->types[i], i);
    }
    for (const struct item *item = items; item; item = item->next, i++) {
        columns[i] = append_item(binder, item, relation);
        if (!columns[i]) {
            return false;
        }
        op->columns.text = node_checksum(planner, op->columns.text, item->value);
    }
    return true;
}

bool relation_require_appends(struct planner *planner, const struct relation *relation,
                              struct place place, const char *what)
{
    if (relation->is_updating) {
        plan_error(
            planner, place,
            "give the inner query a window, so that its rows are final: GROUP BY window_start, window_end, or PARTITION BY them; a table with a PRIMARY KEY belongs on the right of a join",
            "%s cannot read rows that are updated later", what);
    }
    return !relation->is_updating;
}

bool relation_changes(struct planner *planner, const struct relation *relation, struct place place,
                      struct changes *out)
{
    *out = (struct changes){.retracts = planner->demand.retractions};
    if (relation->retraction) {
        out->retracted =
            expression_column(&planner->plan->arena, type_of(TYPE_BOOLEAN), relation->retraction);
    } else if (relation->is_updating) {
        plan_error(planner, place, "use CREATE VIEW instead of INSERT INTO",
                   "this query would count each update in its table as a new row");
    }
    return out->retracted || !relation->is_updating;
}
