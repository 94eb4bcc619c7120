/* UNION ALL. Columns have the types of the target; without one, those of the first part, or in
 * standard SQL those that hold the values of all parts. */
#include "lib/sql/plan/nested.h"
#include "lib/sql/plan/query.h"

/* A column of a union is a time attribute if it is one in each part. */
static void merge_offsets(struct planner *planner, struct relation *all,
                          const struct relation *part)
{
    for (size_t i = 0; i < all->count && i < part->count; i++) {
        struct visible *column = &all->columns[i];
        struct time_offset a = column->offset, b = part->columns[i].offset;
        bool is_known =
            planner->is_standard && a.is_known && b.is_known && all->clock == part->clock;
        struct time_offset both = {true, a.low_ms < b.low_ms ? a.low_ms : b.low_ms,
                                   a.high_ms > b.high_ms ? a.high_ms : b.high_ms};
        column->is_event_time |= part->columns[i].is_event_time;
        column->copies_event_time &= part->columns[i].copies_event_time;
        column_set_offset(planner, column, is_known ? both : (struct time_offset){0});
    }
}

/* A target with the relation's columns. False: out of memory. */
static bool target_like(struct planner *planner, const struct relation *rows, struct target *out)
{
    size_t count = rows->width - COLUMN_FIRST;
    struct plan_stream *like = plan_take(planner, sizeof(*like));
    struct record_column *columns = plan_take(planner, (count + 1) * sizeof(*columns));
    if (!like || !columns) {
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        columns[i] = (struct record_column){.name = rows->columns[i].name,
                                            .type = rows->types[COLUMN_FIRST + i]};
    }
    *like =
        (struct plan_stream){.name = bytes_of_string("UNION"), .columns = columns, .count = count};
    *out = (struct target){like, NULL, count};
    return true;
}

static bool convert_part(struct planner *planner, struct relation *part, struct type *types)
{
    struct arena *arena = &planner->plan->arena;
    struct expression **columns = plan_take(planner, part->width * sizeof(struct expression *));
    for (size_t i = 0; columns && i < part->width; i++) {
        columns[i] = plan_convert(planner, expression_column(arena, part->types[i], i), types[i]);
    }
    if (!columns ||
        !relation_pipe(planner, part, project_new(arena, columns, part->width, false))) {
        return false;
    }
    part->types = types;
    for (size_t i = 0; i < part->count; i++) {
        part->columns[i].type = types[part->columns[i].index];
    }
    return true;
}

static bool unify_types(struct planner *planner, const struct select *select,
                        struct relation *parts, size_t count)
{
    size_t width = parts[0].width;
    struct type *types = plan_take(planner, width * sizeof(*types));
    bool is_good = types != NULL;
    for (size_t k = 0; is_good && k < count; k++, select = select->union_all) {
        size_t i = 0;
        while (i < width && i < parts[k].width &&
               plan_common(planner, types[i], parts[k].types[i], &types[i])) {
            i++;
        }
        is_good = i == width && i == parts[k].width;
        if (!is_good) {
            plan_error(planner, select->place,
                       "select as many columns in each part, and CAST them to one type",
                       "the parts of this union differ in column %zu", i - COLUMN_FIRST + 1);
        }
    }
    for (size_t k = 0; is_good && k < count; k++) {
        is_good = convert_part(planner, &parts[k], types);
    }
    return is_good;
}

static bool plan_part(struct planner *planner, const struct select *select,
                      const struct target *target, struct relation *out)
{
    return plan_one_query(planner, select, target, out) &&
           (!out->retraction ||
            relation_require_appends(planner, out, select->place, "an inner UNION"));
}

static bool plan_union(struct planner *planner, const struct select *select,
                       const struct target *target, struct relation *out)
{
    size_t count = 0;
    for (const struct select *part = select; part; part = part->union_all) {
        count++;
    }
    bool unifies = !target && planner->is_standard;
    struct relation *parts = plan_take(planner, count * sizeof(*parts));
    struct op *all = stream_op_new(&planner->plan->arena, SIZE_MAX);
    struct target same;
    if (!parts || !plan_part(planner, select, target, &parts[0]) ||
        !plan_add(planner, all, parts[0].own_time) ||
        (!target && !target_like(planner, &parts[0], &same))) {
        return false;
    }
    const struct select *part = select->union_all;
    for (size_t k = 1; k < count; k++, part = part->union_all) {
        if (!plan_part(planner, part, target || unifies ? target : &same, &parts[k])) {
            return false;
        }
    }
    if (unifies && !unify_types(planner, select, parts, count)) {
        return false;
    }
    *out = parts[0];
    for (const struct relation *rows = parts; rows < parts + count; rows++) {
        rows->feed->next = all;
        merge_offsets(planner, out, rows);
        for (size_t i = 0; i < out->count && i < rows->count; i++) {
            out->columns[i].may_change |= rows->columns[i].may_change;
            out->columns[i].zone =
                common_zone(planner, out->columns[i].zone, rows->columns[i].zone);
        }
        out->is_updating |= rows->is_updating;
        out->own_time |= rows->own_time;
        out->clock = rows->clock == out->clock ? out->clock : all;
        out->at_window_ends &= rows->at_window_ends;
    }
    planner->plan->needs_order = true;
    out->feed = all;
    out->is_stream = true;
    return !planner->failed;
}

bool plan_query(struct planner *planner, const struct select *select, const struct target *target,
                struct relation *out)
{
    select = planner->is_final && select->in_final ? select->in_final : select;
    if (!select->union_all) {
        return plan_one_query(planner, select, target, out);
    }
    const struct demand outer = planner->demand;
    planner->demand.reader = NULL; /* its names are those of the first part only */
    bool is_good = plan_union(planner, select, target, out);
    planner->demand = outer;
    return is_good;
}
