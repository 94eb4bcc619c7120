/* REGEX_LOG_PARSE and its like: one text becomes several columns, which are named r.COLUMN1 … */
#include "lib/sql/plan/query.h"

/* host ident user [time] "request" status bytes */
static const char common_log[] = "^(\\S+) (\\S+) (\\S+) \\[([^\\]]+)\\] \"([^\"]*)\" (\\S+) (\\S+)";
static const char combined_log[] =
    "^(\\S+) (\\S+) (\\S+) \\[([^\\]]+)\\] \"([^\"]*)\" (\\S+) (\\S+) \"([^\"]*)\" \"([^\"]*)\"";
/* Mar  1 10:00:00 host message */
static const char system_log[] = "^(?:<\\d+>)?(\\w{3} +\\d+ [\\d:]+) (\\S+) (.*)$";

struct split {
    struct query *query;
    const struct item *item;
    const struct node *call;
    struct bytes record;
};

static struct node *literal(struct split *split, struct type type, union cell value)
{
    struct node *node = plan_take(split->query->planner, sizeof(*node));
    if (node) {
        *node = (struct node){
            .kind = NODE_LITERAL, .place = split->call->place, .type = type, .value = value};
    }
    return node;
}

/* `name`(the text, further ones, number) AS record."column" */
static bool add(struct split *split, const char *name, const struct nodes *more, int64_t number,
                struct bytes column, struct type type)
{
    struct planner *planner = split->query->planner;
    size_t count = more->count + 2;
    struct node *call = plan_take(planner, sizeof(*call)),
                *cast = plan_take(planner, sizeof(*cast));
    struct node **arguments = plan_take(planner, (count + 1) * sizeof(struct node *));
    if (!call || !cast || !arguments) {
        return false;
    }
    arguments[0] = split->call->arguments.list[0];
    arguments[1] = literal(split, type_of(TYPE_INTEGER), (union cell){.integer = number});
    for (size_t i = 0; i < more->count; i++) {
        arguments[2 + i] = more->list[i];
    }
    arguments[count] = call;
    *call = (struct node){.kind = NODE_CALL,
                          .place = split->call->place,
                          .name = bytes_of_string(name),
                          .arguments = {count, arguments}};
    *cast = (struct node){.kind = NODE_CALL,
                          .place = split->call->place,
                          .name = bytes_of_string("CAST"),
                          .type = type,
                          .arguments = {1, arguments + count}};
    return arguments[1] && query_add(split->query, cast, column, split->record);
}

static size_t groups_of(struct bytes pattern)
{
    size_t count = 0;
    for (size_t i = 0; i < pattern.size; i++) {
        bool is_escaped = i > 0 && pattern.data[i - 1] == '\\';
        bool is_group =
            pattern.data[i] == '(' && (i + 1 == pattern.size || pattern.data[i + 1] != '?');
        count += is_group && !is_escaped;
    }
    return count;
}

static bool by_pattern(struct split *split, struct bytes pattern)
{
    struct node *node = literal(split, type_of(TYPE_VARCHAR), (union cell){.text = pattern});
    struct nodes more = {1, &node};
    size_t count = groups_of(pattern);
    if (count == 0 || count > 100) {
        plan_error(split->query->planner, split->call->place,
                   "each column is a (group) of the pattern", "the pattern has %zu groups", count);
        return false;
    }
    for (size_t i = 1; i <= count; i++) {
        struct bytes name = arena_format(&split->query->planner->plan->arena, "COLUMN%zu", i);
        if (!node || !add(split, "REGEX GROUP", &more, (int64_t)i, name, type_of(TYPE_VARCHAR))) {
            return false;
        }
    }
    return true;
}

/* 'name TYPE type, …', or how many. */
static bool by_columns(struct split *split, const char *name, const struct nodes *more)
{
    struct planner *planner = split->query->planner;
    const struct node *columns = split->call->arguments.list[1];
    if (type_is_integer(columns->type)) {
        for (int64_t i = 1; i <= columns->value.integer && i <= 100; i++) {
            struct bytes column = arena_format(&planner->plan->arena, "COLUMN%lld", (long long)i);
            if (!add(split, name, more, i, column, type_of(TYPE_VARCHAR))) {
                return false;
            }
        }
        return true;
    }
    size_t before = planner->errors->count;
    const struct definition *list = sql_parse_columns(columns->value.text, planner->plan->rules,
                                                      &planner->plan->arena, planner->errors);
    for (size_t i = before; i < planner->errors->count; i++) {
        planner->errors->list[i].place = columns->place;
    }
    int64_t number = 1;
    bool is_fixed = more->count == 0;
    for (; list; list = list->next, number++) {
        int64_t place = is_fixed ? ((int64_t)list->start << 32) + list->characters : number;
        if (!add(split, name, more, place, list->name, list->type)) {
            return false;
        }
    }
    planner->failed |= number == 1;
    return number > 1;
}

bool record_item(struct query *query, const struct item *item, bool *out_is_one)
{
    static const struct {
        const char *name;
        size_t least;
    } names[] = {{"REGEX_LOG_PARSE", 2},       {"FAST_REGEX_LOG_PARSE", 2},
                 {"FAST_REGEX_LOG_PARSER", 2}, {"W3C_LOG_PARSE", 1},
                 {"SYS_LOG_PARSE", 1},         {"VARIABLE_COLUMN_LOG_PARSE", 3},
                 {"FIXED_COLUMN_LOG_PARSE", 2}};
    const struct node *call = item->value;
    size_t i = 0, count = sizeof(names) / sizeof(names[0]);
    while (i < count && !is_call(call, names[i].name)) {
        i++;
    }
    *out_is_one = i < count;
    if (!*out_is_one) {
        return true;
    }
    struct split split = {query, item, call, item->alias.size > 0 ? item->alias : call->name};
    const struct nodes *arguments = &call->arguments;
    for (size_t k = 1; k < arguments->count; k++) {
        if (arguments->list[k]->kind != NODE_LITERAL) {
            plan_error(query->planner, arguments->list[k]->place, NULL, "this must be a constant");
            return false;
        }
    }
    if (arguments->count < names[i].least) {
        plan_error(query->planner, call->place, NULL, "%.*s needs %zu arguments",
                   NAME_ARGUMENTS(call->name), names[i].least);
        return false;
    }
    struct bytes second = arguments->count > 1 ? arguments->list[1]->value.text : bytes_of("", 0);
    if (i < 3) {
        return by_pattern(&split, second);
    }
    if (i == 3) {
        bool is_combined = bytes_equal(second, bytes_of_string("COMBINED"));
        return by_pattern(&split, bytes_of_string(is_combined ? combined_log : common_log));
    }
    if (i == 4) {
        return by_pattern(&split, bytes_of_string(system_log));
    }
    struct nodes more = {i == 5 ? arguments->count - 2 : 0, arguments->list + 2};
    return by_columns(&split, i == 5 ? "FIELD" : "CHARACTERS", &more);
}
