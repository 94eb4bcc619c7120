/* Functions with a time zone. A constant zone is looked up here, any other for each row. */
#include "lib/sql/operator/zones.h"

#include "lib/sql/plan/call.h"

/* NULL: an error was added, or memory is short. */
static struct zone_argument *bind_zone(struct call *call)
{
    static const char hint[] =
        "write a name such as 'Europe/Berlin' or 'UTC', or an offset such as '+02:00'";
    struct planner *planner = call->binder->planner;
    const struct expression *given = call->arguments[call->count - 1];
    struct zone_argument *zone = plan_take(planner, sizeof(*zone));
    struct error error = {.text = "a time zone must be text"};
    union cell name;
    if (!zone) {
        return NULL;
    }
    zone->loaded = &planner->plan->zones;
    zone->is_constant = constant_of(given, &name);
    if (!type_is_text(given->type) ||
        (zone->is_constant && zone_select(zone, name.text, &error) != STATUS_OK)) {
        plan_error(planner, call->node->arguments.list[call->count - 1]->place, hint, "%s",
                   error.text);
        return NULL;
    }
    return zone;
}

/* Whether the call ends DATE_TRUNC(unit, t, zone) with a unit that is shorter than a day. */
static bool truncates_clock(const struct node *node)
{
    const struct node *local = node->arguments.list[0];
    return is_call(local, "FLOOR") && local->unit != UNIT_NONE && local->unit < UNIT_DAY &&
           is_call(local->arguments.list[0], "AT TIME ZONE");
}

/* The local time may occur twice, so the result is computed from `t` itself. */
static struct expression *floor_in_zone(struct call *call, struct zone_argument *zone)
{
    const struct node *local = call->node->arguments.list[0];
    const struct type type = type_of(TYPE_TIMESTAMP);
    call->arguments[0] =
        bind_as(call->binder, local->arguments.list[0]->arguments.list[0], type, "this");
    struct expression *e = call_scalar(call, type, scalar_floor_in_zone);
    if (e) {
        e->memory = zone;
        e->subject = "truncating in a time zone ";
    }
    return call_with(e, unit_ms(local->unit));
}

const struct node uncertain_zone = {.kind = NODE_STAR};

static const struct node *local_zone(const struct binder *binder, const struct node *node);

/* Whether the call may return a local time that it was given. */
static bool passes_local_time(const struct binder *binder, const struct node *node)
{
    if (is_call(node, "FROM TIME ZONE") || is_call(node, "PARSE TIME")) {
        return false;
    }
    size_t count = node->arguments.count;
    for (size_t i = 0; i < count && plan_spend(binder->planner, 1); i++) {
        bool is_condition = is_call(node, "CASE") && i % 2 == 0 && i + 1 < count;
        if (!is_condition && local_zone(binder, node->arguments.list[i])) {
            return true;
        }
    }
    return false;
}

/* Whether it calls a function of the file whose body has AT TIME ZONE. */
static bool makes_local_time(const struct planner *planner, const struct node *node)
{
    for (const struct statement *s = planner->statements; s && node->kind == NODE_CALL;
         s = s->next) {
        if (s->body && bytes_equal(s->name, node->name)) {
            return mentions_name(s->body, bytes_of_string("AT TIME ZONE"));
        }
    }
    return false;
}

/* The zone in which the expression is a local time, perhaps rounded or moved. NULL: none is known. */
static const struct node *local_zone(const struct binder *binder, const struct node *node)
{
    while (node->kind == NODE_CALL && node->arguments.count > 0 &&
           (is_among(node->name, " FLOOR CEIL CEILING STEP CAST MIN MAX + - ") ||
            is_call(node, "START OF QUARTER") || is_call(node, "ADD MONTHS"))) {
        bool is_turned = is_call(node, "+") && node->arguments.count == 2 &&
                         node->arguments.list[0]->type.kind == TYPE_INTERVAL;
        node = node->arguments.list[is_turned];
    }
    for (const struct parameter *p = binder->parameters; p && node->kind == NODE_NAME;
         p = p->next) {
        if (bytes_equal(p->name, node->name)) {
            return p->zone;
        }
    }
    if (node->kind == NODE_NAME && binder->relation && !binder->parameters) {
        const struct visible *column = name_resolve(binder, node, true);
        return column ? column->zone : NULL;
    }
    if (!is_call(node, "AT TIME ZONE")) {
        return makes_local_time(binder->planner, node) || passes_local_time(binder, node)
                   ? &uncertain_zone
                   : NULL;
    }
    const struct node *zone = node->arguments.list[1];
    const struct node *inner = local_zone(binder, node->arguments.list[0]);
    bool is_utc = zone->kind == NODE_LITERAL && type_is_text(zone->type) &&
                  is_among(zone->value.text, " UTC GMT Z ");
    return is_utc || (inner && node_same(binder, inner, zone)) ? NULL : zone;
}

const struct node *column_zone(const struct binder *binder, const struct node *node,
                               struct type type)
{
    const struct node *zone =
        type_is_time(type) || type_is_text(type) ? local_zone(binder, node) : NULL;
    return !zone || zone->kind == NODE_LITERAL ? zone : &uncertain_zone;
}

const struct node *common_zone(struct planner *planner, const struct node *a, const struct node *b)
{
    bool is_same = a == b || (a && b && node_same(&(struct binder){.planner = planner}, a, b));
    return is_same ? a : &uncertain_zone;
}

/* As in PostgreSQL, AT TIME ZONE takes a local time of that zone back to UTC. With two zones, the
 * meaning there depends on whether the column has a zone. */
static bool converts_back(const struct call *call)
{
    const struct node *zone = local_zone(call->binder, call->node->arguments.list[0]);
    if (zone && !node_same(call->binder, zone, call->node->arguments.list[1])) {
        plan_warn(call->binder->planner->plan, call->node->place,
                  "write CONVERT_TZ(t, 'from zone', 'to zone')",
                  "AT TIME ZONE converts from UTC, but this is already a local time");
        return false;
    }
    return zone && call_is_corrected(call);
}

/* In TO_CHAR, MON prints MAR and mon prints mar, which Java's letters cannot express. */
static struct expression *in_case_of_format(struct call *call, struct expression *text)
{
    const struct node *format = call->node->arguments.list[0];
    if ((format->name_cases & (NAMES_UPPER | NAMES_LOWER)) == 0) {
        return text;
    }
    bool is_upper = (format->name_cases & ~NAMES_NOT_LOWER) == NAMES_UPPER;
    if (!is_upper && format->name_cases != NAMES_LOWER) {
        plan_warn(call->binder->planner->plan, format->place, "join several TO_CHAR with ||",
                  "with mixed cases or quoted text, names are printed as Mar, Sun and PM");
        return text;
    }
    scalar_fn *run = function_find(bytes_of_string(is_upper ? "UPPER" : "LOWER"), NULL)->run;
    return call_is_corrected(call) &&
                   correction_applies(call->binder->planner, CORRECTION_NAME_CASES, format->place)
               ? scalar_new(call->binder, call->node, text->type, run, &text, 1)
               : text;
}

struct expression *call_time_zone(struct call *call, int64_t function)
{
    static const struct {
        scalar_fn *run;
        enum type_kind from, to;
        const char *subject;
    } functions[] = {
        [ZONE_TO_LOCAL] = {scalar_to_local_time, TYPE_TIMESTAMP, TYPE_TIMESTAMP,
                           "converting to a time zone "},
        [ZONE_FROM_LOCAL] = {scalar_from_local_time, TYPE_TIMESTAMP, TYPE_TIMESTAMP,
                             "converting from a time zone "},
        [ZONE_FORMAT] = {scalar_format_in_zone, TYPE_TIMESTAMP, TYPE_VARCHAR, "formatting a time "},
        [ZONE_PARSE] = {scalar_parse_in_zone, TYPE_VARCHAR, TYPE_TIMESTAMP, "parsing a time "},
    };
    bool has_format = function == ZONE_FORMAT || function == ZONE_PARSE;
    if (has_format && !type_is_text(call->arguments[0]->type)) {
        return call_refuse(call, "write DATE_FORMAT(t, 'yyyy-MM-dd')",
                           "a time format must be text");
    }
    /* In a computed format, stored applications have reported the other letters as errors. In
     * TO_CHAR they would have other meanings than in PostgreSQL. */
    bool is_to_char = bytes_equal(call->node->written, bytes_of_string("TO_CHAR"));
    bool is_full =
        function == ZONE_FORMAT && constant_of(call->arguments[0], &(union cell){0}) && !is_to_char;
    enum time_dialect dialect = is_full ? TIME_DIALECT_SQL_FULL : TIME_DIALECT_SQL;
    struct zone_argument *zone = bind_zone(call);
    if (!zone || (has_format && !call_check_format(call, dialect)) ||
        !call_as(call, has_format, type_of(functions[function].from), "this")) {
        return NULL;
    }
    bool is_fixed = zone->is_constant && !zone->zone;
    if (function == ZONE_FROM_LOCAL && !is_fixed && truncates_clock(call->node) &&
        call_is_corrected(call)) {
        return floor_in_zone(call, zone);
    }
    if (function == ZONE_TO_LOCAL && converts_back(call)) {
        function = ZONE_FROM_LOCAL;
    }
    struct expression *e =
        call_scalar(call, type_of(functions[function].to), functions[function].run);
    if (e) {
        zone->dialect = dialect;
        e->memory = zone;
        e->parameter = call_reads_fractions(call);
        e->subject = functions[function].subject;
    }
    return e && is_to_char ? in_case_of_format(call, e) : e;
}
