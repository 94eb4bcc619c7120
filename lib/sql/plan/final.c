/* Final rows: the order of a relation, ORDER BY, and the sources that only such a query has. */
#include "lib/sql/plan/final.h"

/* Such a clock is that of a union of several, too. */
bool relation_lose_order(struct planner *planner, struct relation *rows)
{
    rows->own_time = true;
    rows->at_window_ends = false;
    rows->clock = stream_op_new(&planner->plan->arena, SIZE_MAX);
    planner->failed |= !rows->clock;
    return rows->clock != NULL;
}

bool relation_scan(struct planner *planner, struct relation *rows)
{
    if (!rows->table || !planner->is_final) {
        return true;
    }
    rows->feed = scan_new(&planner->plan->arena, rows->table->rows);
    rows->table = NULL;
    return plan_add(planner, rows->feed, true) && relation_lose_order(planner, rows);
}

bool relation_rank(struct planner *planner, struct relation *rows, struct top_options options)
{
    options.types = rows->types;
    options.width = rows->width;
    options.window = &whole_input;
    options.keeps_rows = true;
    size_t count = rows->count;
    bool is_good = relation_pipe(planner, rows, top_new(&planner->plan->arena, &options)) &&
                   relation_append(planner, rows, type_of(TYPE_BIGINT)) &&
                   relation_append(planner, rows, type_of(TYPE_BOOLEAN));
    rows->count = count;
    return is_good && relation_lose_order(planner, rows);
}

bool select_check_streaming(struct planner *planner, const struct select *select)
{
    static const struct {
        const char *error, *hint;
    } refusals[] = {
        [NEEDS_END_OFFSET] = {"OFFSET is", ASK_HISTORY "filter rows with WHERE"},
        [NEEDS_END_FOLLOWING] = {"windows with following rows are",
                                 ASK_HISTORY "end the window at the current row"},
        [NEEDS_END_UNION] = {"a UNION that removes duplicates is",
                             ASK_HISTORY "write UNION ALL, and SELECT DISTINCT around it"},
        [NEEDS_END_SET] = {"EXCEPT and INTERSECT are", ASK_HISTORY "join the two streams"},
        [NEEDS_END_IN] = {"IN (SELECT …) is", ASK_HISTORY "join the two streams"},
        [NEEDS_END_SUBQUERY] = {"a SELECT in this place is",
                                ASK_HISTORY "put the query into FROM, and JOIN it"}};
    if (planner->is_final || select->needs_end == NEEDS_NO_END) {
        return true;
    }
    plan_error(planner, select->needs_end_place, refusals[select->needs_end].hint,
               "%s not supported on a stream without an end", refusals[select->needs_end].error);
    return false;
}

/* It is the group of no rows. */
bool plan_single_row(struct planner *planner, struct relation *out)
{
    *out = (struct relation){.stream = SIZE_MAX,
                             .feed = group_new(&planner->plan->arena, &whole_input, NULL, 0),
                             .width = COLUMN_FIRST,
                             .types = plan_take(planner, COLUMN_FIRST * sizeof(struct type)),
                             .columns = plan_take(planner, sizeof(struct visible))};
    if (!out->types || !out->columns || !plan_add(planner, out->feed, true)) {
        return false;
    }
    out->types[COLUMN_TIME] = type_of(TYPE_TIMESTAMP);
    out->types[COLUMN_KEY] = type_of(TYPE_VARCHAR);
    return relation_lose_order(planner, out);
}

/* The last column of `rows` is true in those of the right side. */
const struct select *select_of_set(struct planner *planner, const struct select *select,
                                   const struct relation *rows)
{
    struct place place = select->place;
    size_t count = rows->width - COLUMN_FIRST - 1;
    struct select *grouped = plan_take(planner, sizeof(*grouped));
    struct item *items = plan_take(planner, count * sizeof(*items));
    struct nodes group = {count, plan_take(planner, count * sizeof(struct node *))};
    if (!grouped || !items || !group.list) {
        return NULL;
    }
    for (size_t i = 0; i < count; i++) {
        group.list[i] = made_column(planner, place, rows, i);
        items[i] =
            (struct item){.next = i + 1 < count ? &items[i + 1] : NULL, .value = group.list[i]};
    }
    const struct node *is_right = made_column(planner, place, rows, count);
    const struct node *has_right = made_call(planner, place, "ANY", is_right, NULL);
    const struct node *has_left =
        made_call(planner, place, "NOT", made_call(planner, place, "EVERY", is_right, NULL), NULL);
    *grouped = *select;
    grouped->items = items;
    grouped->group = group;
    grouped->group_place = place;
    grouped->having = select->set == SET_INTERSECT
                          ? made_call(planner, place, "AND", has_left, has_right)
                          : made_call(planner, place, "NOT", has_right, NULL);
    return grouped;
}

const struct node *final_ordered_node(const struct query *query, const struct order *order)
{
    const struct node *node = order->value;
    if (order->next && is_call(node, "IS NULL") && node->arguments.list[0] == order->next->value) {
        return made_call(query->planner, node->place, "IS NULL",
                         final_ordered_node(query, order->next), NULL);
    }
    const struct node *found = query_ordered_node(query, node);
    size_t count = 0;
    if (found == node && node->kind == NODE_LITERAL && node->type.kind == TYPE_INTEGER) {
        plan_error(query->planner, node->place, "columns are numbered from 1",
                   "the SELECT has no column of this number");
    }
    if (found != node || node->kind != NODE_NAME || node->qualifier.size > 0) {
        return found;
    }
    for (size_t i = 0; i < query->result_count; i++) {
        if (is_same_in_any_case(query->results[i].name, node->name)) {
            found = query->results[i].node;
            count++;
        }
    }
    return count == 1 ? found : node;
}

/* With a LIMIT, it keeps only the rows up to that. */
bool query_sort(struct query *query, struct relation *out)
{
    struct planner *planner = query->planner;
    const struct select *select = query->select;
    struct sort_term *terms = plan_take(planner, GROUP_KEYS_MAX * sizeof(*terms));
    struct top_options options = {
        .terms = terms,
        .limit = select->has_limit ? (int64_t)select->offset + select->limit + 1 : INT64_MAX};
    if (!terms || !relation_require_appends(planner, out, select->place, "ORDER BY")) {
        return false;
    }
    for (const struct order *order = select->order; order; order = order->next) {
        out->width--;
    }
    size_t width = out->width;
    for (const struct order *order = select->order; order; order = order->next) {
        size_t at = width + options.term_count;
        terms[options.term_count++] = sort_term_of(
            planner, order, expression_column(&planner->plan->arena, out->types[at], at));
    }
    if (planner->plan->arena.failed || !relation_rank(planner, out, options)) {
        return false;
    }
    out->width = width;
    return relation_extend(planner, out, NULL);
}
