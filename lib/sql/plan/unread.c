/* Which columns of a view or an inner SELECT its reader leaves unread. This goes by names alone, before
 * the reader is bound: in doubt a column is read. */
#include "lib/sql/plan/query.h"

static bool window_names(const struct window *window, struct bytes name);
static bool nodes_name(const struct nodes *nodes, struct bytes name);

bool mentions_name(const struct node *node, struct bytes name)
{
    return node && (is_same_in_any_case(node->name, name) ||
                    (node->query && mentions_name(node->query->where, name)) ||
                    mentions_name(node->parent, name) || window_names(node->over, name) ||
                    nodes_name(&node->arguments, name));
}

static bool nodes_name(const struct nodes *nodes, struct bytes name)
{
    bool found = false;
    for (size_t i = 0; !found && i < nodes->count; i++) {
        found = mentions_name(nodes->list[i], name);
    }
    return found;
}

static bool order_names(const struct order *order, struct bytes name)
{
    while (order && !mentions_name(order->value, name)) {
        order = order->next;
    }
    return order != NULL;
}

static bool window_names(const struct window *window, struct bytes name)
{
    while (window && !nodes_name(&window->partition, name) && !order_names(window->order, name)) {
        window = window->next;
    }
    return window != NULL;
}

static bool source_names(const struct source *source, struct bytes name)
{
    return source &&
           ((source->columns.count > 0 && !source->array) || mentions_name(source->on, name) ||
            mentions_name(source->as_of, name) || mentions_name(source->array, name) ||
            (source->window && mentions_name(source->window->time, name)) ||
            source_names(source->left, name) || source_names(source->right, name));
}

static bool has_over(const struct node *node)
{
    bool has = node->over != NULL;
    for (size_t i = 0; !has && i < node->arguments.count; i++) {
        has = has_over(node->arguments.list[i]);
    }
    return has;
}

bool query_is_read(const struct query *query, const struct result *result)
{
    const struct select *reader = query->planner->demand.reader;
    struct bytes name = result->name;
    bool may_be_shared = query->binder.grouping || has_over(result->node); /* an aggregate */
    if (!reader || may_be_shared || !query->planner->is_standard || query->select->distinct ||
        reader->set || name.size == 0 || memchr(name.data, '.', name.size)) {
        return true;
    }
    if (!plan_spend(query->planner, reader->size + result->node->size)) {
        return true;
    }
    for (const struct item *item = reader->items; item; item = item->next) {
        if (item->value->kind == NODE_STAR || mentions_name(item->value, name)) {
            return true;
        }
    }
    return source_names(reader->from, name) || mentions_name(reader->where, name) ||
           nodes_name(&reader->group, name) || nodes_name(&reader->partition, name) ||
           mentions_name(reader->having, name) || mentions_name(reader->qualify, name) ||
           window_names(reader->windows, name) || order_names(reader->order, name) ||
           (reader->window && mentions_name(reader->window->time, name));
}
