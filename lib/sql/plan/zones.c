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
    planner->has_zones = true;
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

/* Whether the expression `name` gives this result of local_zone(). */
static bool is_zone(const struct binder *binder, const struct node *zone, const struct node *name)
{
    if (zone->kind == NODE_STAR) {
        const struct visible *column =
            name->kind == NODE_NAME && binder->relation && !binder->parameters
                ? name_resolve(binder, name, true)
                : NULL;
        return column && column->names_zone == zone;
    }
    if (binder->parameters && zone->kind == NODE_NAME && name->kind == NODE_NAME && !zone->parent &&
        !name->parent) {
        return bytes_equal(zone->name, name->name);
    }
    return node_same(binder, zone, name);
}

/* The zone of a local time that the call was given and may return. It is certain only in a choice among
 * times of one zone. */
static const struct node *passed_zone(const struct binder *binder, const struct node *node)
{
    if (is_call(node, "FROM TIME ZONE") || is_call(node, "PARSE TIME")) {
        return NULL;
    }
    const struct node *zone = NULL;
    size_t count = node->arguments.count, values = 0;
    for (size_t i = 0; i < count && plan_spend(binder->planner, 1); i++) {
        const struct node *argument = node->arguments.list[i];
        bool is_condition = is_call(node, "CASE") && i % 2 == 0 && i + 1 < count;
        bool is_other = i == 1 && is_among(node->name, " LAG NTH_VALUE NULLIF ");
        if (is_condition || is_other ||
            (argument->kind == NODE_LITERAL && argument->type.kind == TYPE_NULL)) {
            continue;
        }
        const struct node *own = local_zone(binder, argument);
        bool is_of_row = is_among(node->name, " CASE COALESCE NULLIF ") ||
                         is_call(node, "GREATER OF") || is_call(node, "LESSER OF");
        bool is_of_other_row = is_among(node->name, " FIRST_VALUE LAST_VALUE NTH_VALUE LAG ");
        if ((own && !is_of_row && !(is_of_other_row && own->kind == NODE_LITERAL)) ||
            (values++ > 0 && own != zone && !(own && zone && is_zone(binder, zone, own)))) {
            return &uncertain_zone;
        }
        zone = own;
    }
    return zone;
}

/* The function of the file that it calls, or NULL. */
static const struct statement *find_function(const struct planner *planner, const struct node *node)
{
    const struct statement *s =
        node->kind == NODE_CALL && !node->is_built_in ? planner->statements : NULL;
    while (s && !(s->body && bytes_equal(s->name, node->name))) {
        s = s->next;
    }
    return s;
}

/* A zone for use outside of the binder that has found it. */
static const struct node *constant_zone(const struct node *zone)
{
    return !zone || zone->kind == NODE_LITERAL ? zone : &uncertain_zone;
}

static bool is_utc(const struct node *zone)
{
    return zone->kind == NODE_LITERAL && type_is_text(zone->type) &&
           is_among(zone->value.text, " UTC GMT Z ETC/UTC ETC/GMT +00:00 ");
}

/* Of a call of a function of the file. */
static const struct node *returned_zone(const struct binder *binder, const struct node *node,
                                        const struct statement *function)
{
    struct planner *planner = binder->planner;
    struct parameter *parameters =
        plan_take(planner, (node->arguments.count + 1) * sizeof(*parameters));
    struct parameter *last = NULL;
    size_t count = 0;
    if (!parameters || !plan_spend(planner, 1)) {
        return NULL;
    }
    for (const struct definition *d = function->columns; d && count < node->arguments.count;
         d = d->next) {
        const struct node *given = local_zone(binder, node->arguments.list[count]);
        parameters[count] =
            (struct parameter){.next = last, .name = d->name, .zone = constant_zone(given)};
        last = &parameters[count++];
    }
    const struct binder inside = {
        .planner = planner, .relation = &(struct relation){0}, .parameters = last};
    const struct node *zone = local_zone(&inside, function->body);
    for (size_t i = 0; zone && zone->kind == NODE_NAME && !zone->parent && i < count; i++) {
        if (bytes_equal(parameters[i].name, zone->name)) {
            return is_utc(node->arguments.list[i]) ? NULL : node->arguments.list[i];
        }
    }
    return constant_zone(zone);
}

/* Of literal integers and intervals (in milliseconds), and their products. False: it is something else. */
static bool find_constant(const struct node *node, double *out)
{
    struct node *const *list = node->arguments.list;
    double a = 0, b = -1;
    if (node->kind == NODE_LITERAL) {
        *out = (double)node->value.integer;
        return node->type.kind == TYPE_INTERVAL || type_is_integer(node->type);
    }
    bool is_known =
        node->arguments.count == 2
            ? is_call(node, "*") && find_constant(list[0], &a) && find_constant(list[1], &b)
            : node->arguments.count == 1 && is_call(node, "NEGATE") && find_constant(list[0], &a);
    *out = a * b;
    return is_known;
}

static bool is_whole_days(const struct node *node)
{
    if (is_call(node, "*") && node->arguments.count == 2) {
        return is_whole_days(node->arguments.list[0]) || is_whole_days(node->arguments.list[1]);
    }
    return node->kind == NODE_LITERAL && node->type.kind == TYPE_INTERVAL &&
           node->value.integer % MS_DAY == 0;
}

/* The `t` of STEP(t - origin BY size) + origin, as which DATE_BIN and weeks are defined; else NULL. */
static const struct node *binned_time(const struct node *node)
{
    static const char *const calls[] = {"+", "STEP", "-"};
    bool is_built_in = false;
    for (size_t i = 0; i < sizeof(calls) / sizeof(calls[0]); i++) {
        if (!is_call(node, calls[i]) || node->arguments.count != 2) {
            return NULL;
        }
        is_built_in |= node->is_built_in;
        node = node->arguments.list[0];
    }
    return is_built_in ? node : NULL;
}

static bool is_shift(const struct node *node)
{
    return (is_call(node, "+") || is_call(node, "-")) && node->arguments.count == 2 &&
           !binned_time(node);
}

/* The index of the time among the operands of a shift. */
static size_t shifted_operand(const struct node *node)
{
    const struct node *first = node->arguments.list[0];
    return is_call(node, "+") && (first->type.kind == TYPE_INTERVAL || is_call(first, "*"));
}

/* Whether adding `ms` removes the offset of the zone, and that has no summer time. */
static bool removes_offset(struct planner *planner, double ms, const struct node *zone)
{
    enum { JANUARY_2026_S = 1767225600, JULY_2026_S = 1782864000 };
    struct zone_argument rules = {.loaded = &planner->plan->zones};
    if (zone->kind != NODE_LITERAL || !type_is_text(zone->type) ||
        zone_select(&rules, zone->value.text, &(struct error){0}) != STATUS_OK) {
        return false;
    }
    struct zone_at january = rules.fixed, july = rules.fixed;
    if (rules.zone) {
        zone_find(rules.zone, JANUARY_2026_S, &january);
        zone_find(rules.zone, JULY_2026_S, &july);
    }
    return january.offset_s == july.offset_s && -ms == (double)january.offset_s * MS_SECOND;
}

static bool is_literal(const struct node *node)
{
    return is_call(node, "CAST") ? is_literal(node->arguments.list[0]) : node->kind == NODE_LITERAL;
}

/* A literal interval, or a multiple of one. */
static bool is_interval(const struct node *node)
{
    if (is_call(node, "*") && node->arguments.count == 2) {
        return is_interval(node->arguments.list[0]) || is_interval(node->arguments.list[1]);
    }
    return node->kind == NODE_LITERAL && node->type.kind == TYPE_INTERVAL;
}

/* Of `t ± a ± b …`. It is uncertain if the last terms may be the text's own conversion to UTC. */
static const struct node *shifted_zone(const struct binder *binder, const struct node *node)
{
    const struct node *base = node->arguments.list[shifted_operand(node)];
    const struct node *other = node->arguments.list[1 - shifted_operand(node)];
    const struct node *zone = local_zone(binder, base);
    if (!zone && is_call(node, "+") && (!is_interval(other) || is_literal(base))) {
        /* The base may be a computed interval, a number, or the origin of a number. */
        return local_zone(binder, other) ? &uncertain_zone : NULL;
    }
    double sum_ms = 0;
    for (; zone && is_shift(node) && plan_spend(binder->planner, 1);
         node = node->arguments.list[shifted_operand(node)]) {
        const struct node *term = node->arguments.list[1 - shifted_operand(node)];
        double ms = 0;
        if (is_whole_days(term)) {
            continue;
        }
        bool is_known = find_constant(term, &ms);
        sum_ms += is_call(node, "-") ? -ms : ms;
        if (!is_known || removes_offset(binder->planner, sum_ms, zone)) {
            return &uncertain_zone;
        }
    }
    return zone;
}

/* Of ROWTIME, and so of the bounds of windows. */
static const struct node *row_time_zone(const struct binder *binder)
{
    bool is_event_time = binder->relation && binder->relation->own_time;
    return is_event_time && binder->planner->has_local_event_time ? &uncertain_zone : NULL;
}

/* Of a column, a member of one, or an alias. */
static const struct node *named_zone(const struct binder *binder, const struct node *node)
{
    const struct visible *column = name_resolve(binder, node, true);
    if (column) {
        return column->is_rowtime ? row_time_zone(binder) : column->zone;
    }
    const struct node *member = member_access(binder, node);
    const struct node *meant = member ? member : aliased_node(binder, binder->aliases, node);
    struct binder plain = *binder;
    plain.aliases = NULL;
    return meant ? local_zone(&plain, meant) : NULL;
}

static const struct node *find_local_zone(const struct binder *binder, const struct node *node)
{
    while (node->kind == NODE_CALL && node->arguments.count > 0 &&
           (is_among(node->name, " FLOOR CEIL CEILING STEP CAST MIN MAX + - ") ||
            is_call(node, "START OF QUARTER") || is_call(node, "ADD MONTHS"))) {
        if (is_shift(node)) {
            return shifted_zone(binder, node);
        }
        const struct node *binned = binned_time(node);
        node = binned ? binned : node->arguments.list[0];
    }
    for (const struct parameter *p = binder->parameters; p && node->kind == NODE_NAME;
         p = p->next) {
        if (bytes_equal(p->name, node->name)) {
            return p->zone;
        }
    }
    if (node->kind == NODE_NAME && binder->relation && !binder->parameters) {
        return named_zone(binder, node);
    }
    if (is_call(node, "ROW TIME")) {
        return row_time_zone(binder);
    }
    if (is_call(node, "FORMAT TIME") && node->arguments.count == 3 &&
        !is_utc(node->arguments.list[2])) {
        return &uncertain_zone;
    }
    if (!is_call(node, "AT TIME ZONE")) {
        const struct statement *function = find_function(binder->planner, node);
        return function ? returned_zone(binder, node, function) : passed_zone(binder, node);
    }
    const struct node *zone = node->arguments.list[1];
    const struct node *inner = local_zone(binder, node->arguments.list[0]);
    return is_utc(zone) || (inner && is_zone(binder, inner, zone)) ? NULL : zone;
}

/* The zone in which the expression is a local time, perhaps rounded or moved. NULL: none is known. */
static const struct node *local_zone(const struct binder *binder, const struct node *node)
{
    struct planner *planner = binder->planner;
    if (planner->depth >
        2 * SQL_CHAIN_MAX) { /* a function that is never expanded may name itself */
        return NULL;
    }
    planner->depth++;
    const struct node *zone = find_local_zone(binder, node);
    planner->depth--;
    return zone;
}

const struct node *column_zone(const struct binder *binder, const struct node *node,
                               struct type type)
{
    if (type_is_number(type)) {
        return binder->planner->has_zones && local_zone(binder, node) ? &uncertain_zone : NULL;
    }
    return type_is_time(type) || type_is_text(type) ? constant_zone(local_zone(binder, node))
                                                    : NULL;
}

void column_link_zone(const struct binder *binder, const struct node *node, struct visible *column,
                      const struct node *name, struct visible *zone)
{
    bool may_link = type_is_text(zone->type) && !type_is_number(column->type);
    const struct node *own = may_link ? local_zone(binder, node) : NULL;
    if (own && is_zone(binder, own, name)) {
        if (!zone->names_zone) {
            zone->names_zone = made_node(binder->planner, uncertain_zone);
        }
        column->zone = zone->names_zone;
    }
}

const struct node *common_zone(struct planner *planner, const struct node *a, const struct node *b)
{
    bool is_same = a == b || (a && b && node_same(&(struct binder){.planner = planner}, a, b));
    return is_same ? constant_zone(a) : &uncertain_zone;
}

/* As in PostgreSQL, AT TIME ZONE takes a local time of that zone back to UTC. With two zones, the
 * meaning there depends on whether the column has a zone. */
static bool converts_back(const struct call *call)
{
    const struct node *zone = local_zone(call->binder, call->node->arguments.list[0]);
    if (zone && !is_zone(call->binder, zone, call->node->arguments.list[1])) {
        plan_warn(call->binder->planner->plan, call->node->place,
                  "write CONVERT_TZ(t, 'from zone', 'to zone')",
                  "AT TIME ZONE converts from UTC, but this is already a local time");
        return false;
    }
    return zone && call_is_corrected(call);
}

static struct expression *text_call(struct call *call, const char *name, struct expression *a,
                                    struct expression *b)
{
    return scalar_new(call->binder, call->node, type_of(TYPE_VARCHAR),
                      function_find(bytes_of_string(name), NULL)->run,
                      (struct expression *[]){a, b}, b ? 2 : 1);
}

/* As `whole`, but for a part of its format, whose names have this case. */
static struct expression *format_part(struct call *call, const struct expression *whole,
                                      struct bytes format, uint8_t name_case)
{
    call->arguments[0] =
        expression_constant(call->arena, type_of(TYPE_VARCHAR), (union cell){.text = format});
    struct expression *e =
        call_with(call_scalar(call, whole->type, whole->scalar), whole->parameter);
    if (!e || !plan_has_budget(call->binder->planner)) {
        return NULL;
    }
    e->memory = whole->memory;
    e->subject = whole->subject;
    return name_case == NAMES_UPPER   ? text_call(call, "UPPER", e, NULL)
           : name_case == NAMES_LOWER ? text_call(call, "LOWER", e, NULL)
                                      : e;
}

/* In TO_CHAR, MON prints MAR and mon prints mar, which Java's letters cannot express. So the format is
 * split where the case changes. */
static struct expression *in_case_of_format(struct call *call, struct expression *whole)
{
    const struct node *format = call->node->arguments.list[0];
    if ((format->name_cases & (NAMES_UPPER | NAMES_LOWER)) == 0 || !call_is_corrected(call) ||
        !correction_applies(call->binder->planner, CORRECTION_NAME_CASES)) {
        return whole;
    }
    const struct bytes cases = format->letter_cases;
    struct expression *text = NULL;
    for (size_t from = 0, to = 0; from < cases.size; from = to) {
        uint8_t own = 0;
        while (to < cases.size && (own == 0 || cases.data[to] == 0 || cases.data[to] == own)) {
            own |= cases.data[to++];
        }
        struct expression *part =
            format_part(call, whole, bytes_of(format->value.text.data + from, to - from), own);
        text = text && part ? text_call(call, "||", text, part) : part;
        if (!text) {
            return NULL;
        }
    }
    return text;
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
