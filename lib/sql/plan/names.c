#include <stdarg.h>
#include <stdio.h>

#include "lib/record/path.h"
#include "lib/sql/plan/internal.h"

/* An expression may be bound twice, and a view is planned at each use. False: the list is full. */
static bool add_once(struct sql_errors *errors, struct place place, const char *hint,
                     const char *text)
{
    for (size_t i = 0; i < errors->count; i++) {
        if (errors->list[i].place.offset == place.offset &&
            strcmp(errors->list[i].text, text) == 0) {
            return true;
        }
    }
    bool has_room = errors->count < SQL_ERRORS_MAX;
    sql_error_add(errors, place, hint, "%s", text);
    return has_room;
}

void plan_error(struct planner *planner, struct place place, const char *hint, const char *format,
                ...)
{
    char text[256];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    planner->failed = true;
    (void)add_once(planner->errors, place, hint, text);
}

bool plan_corrects(struct plan *plan)
{
    plan->lacks_correction |= plan->rules < SQL_RULES_3;
    return plan->rules >= SQL_RULES_3;
}

void plan_warn(struct plan *plan, struct place place, const char *hint, const char *format, ...)
{
    char text[256] = "warning: ";
    size_t at = strlen(text);
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text + at, sizeof(text) - at, format, arguments);
    va_end(arguments);
    if (!add_once(&plan->warnings, place, hint, text)) {
        struct sql_error *last = &plan->warnings.list[SQL_ERRORS_MAX - 1];
        (void)snprintf(last->hint, sizeof(last->hint), "there are more warnings; only %d are shown",
                       SQL_ERRORS_MAX);
    }
}

void plan_refuse_new(struct planner *planner, struct place place, const char *hint,
                     const char *format, ...)
{
    char text[256];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    if (is_new_text(planner)) {
        plan_error(planner, place, hint, "%s", text);
    } else {
        plan_warn(planner->plan, place, hint, "%s", text);
    }
}

bool is_same_name(const struct planner *planner, struct bytes a, struct bytes b)
{
    (void)plan_spend(planner, 1);
    return planner->script->has_standard ? is_same_in_any_case(a, b) : bytes_equal(a, b);
}

const struct statement *statement_find(const struct planner *planner, enum statement_kind kind,
                                       struct bytes name)
{
    const struct statement *s = planner->statements;
    while (s && (s->kind != kind || !is_same_name(planner, s->name, name))) {
        s = s->next;
    }
    return s;
}

struct plan_stream *plan_stream_find(const struct plan *plan, struct bytes name)
{
    for (size_t i = 0; i < plan->stream_count; i++) {
        if ((plan->streams[i].is_standard ? is_same_in_any_case
                                          : bytes_equal)(plan->streams[i].name, name)) {
            return &plan->streams[i];
        }
    }
    /* error_stream, as people write it without quotes */
    bool is_errors = bytes_equal(name, bytes_of_string("ERROR_STREAM"));
    return is_errors ? plan_stream_find(plan, bytes_of_string("error_stream")) : NULL;
}

struct plan_table *plan_table_find(const struct plan *plan, struct bytes name)
{
    for (size_t i = 0; i < plan->table_count; i++) {
        if ((plan->tables[i].is_standard ? is_same_in_any_case : bytes_equal)(plan->tables[i].name,
                                                                              name)) {
            return &plan->tables[i];
        }
    }
    return NULL;
}

/* ---- columns ---- */

static bool differs_in_case(struct bytes a, struct bytes b)
{
    for (size_t i = 0; i < a.size && i < b.size; i++) {
        if ((a.data[i] | 0x20) != (b.data[i] | 0x20)) {
            return false;
        }
    }
    return a.size == b.size;
}

static bool is_named(const struct visible *column, const struct node *node)
{
    bool is_same = bytes_equal(column->name, node->name) ||
                   (column->any_case && !node->quoted && differs_in_case(column->name, node->name));
    if (!is_same) {
        return false;
    }
    if (node->record.size > 0) { /* t.r.c */
        return bytes_equal(column->source, node->qualifier) &&
               bytes_equal(column->record, node->record);
    }
    return node->qualifier.size == 0 || bytes_equal(column->source, node->qualifier) ||
           (column->record.size > 0 && bytes_equal(column->record, node->qualifier));
}

static bool is_named_in_any_case(const struct visible *column, const struct node *node)
{
    return is_same_in_any_case(column->name, node->name) && node->record.size == 0 &&
           (node->qualifier.size == 0 || is_same_in_any_case(column->source, node->qualifier));
}

/* Whether the name begins with that part and a dot; then they are taken off. */
static bool take_part(struct bytes *name, struct bytes part)
{
    bool is_there = name->size > part.size && name->data[part.size] == '.' &&
                    differs_in_case(bytes_of(name->data, part.size), part);
    *name = is_there ? bytes_of(name->data + part.size + 1, name->size - part.size - 1) : *name;
    return is_there;
}

/* user.id and clicks.user.id find the column "user.id". */
static bool is_path(const struct visible *column, const struct node *node)
{
    struct bytes rest = column->name;
    bool has_source = node->record.size > 0 && bytes_equal(column->source, node->qualifier);
    return node->qualifier.size > 0 && (has_source || take_part(&rest, node->qualifier)) &&
           (node->record.size == 0 || take_part(&rest, node->record)) &&
           (node->quoted ? bytes_equal(rest, node->name) : differs_in_case(rest, node->name));
}

/* city finds the column "address.city", if that was found in records. */
static bool is_last_part(const struct visible *column, const struct node *node)
{
    const uint8_t *dot = column->any_case && !column->is_hidden
                             ? memrchr(column->name.data, '.', column->name.size)
                             : NULL;
    struct visible part = *column;
    if (dot) {
        part.name = bytes_of(dot + 1, column->name.size - (size_t)(dot + 1 - column->name.data));
    }
    return dot && is_named(&part, node);
}

void column_note_read(struct planner *planner, const struct visible *column)
{
    struct plan *plan = planner->plan;
    if (!column->any_case || planner->is_checking) {
        return;
    }
    for (int is_renamed = 0; is_renamed < 2; is_renamed++) { /* then it may be any of them */
        for (size_t i = 0; i < plan->input_count; i++) {
            struct plan_stream *stream = &plan->streams[plan->inputs[i].stream];
            for (size_t k = 0; k < stream->count; k++) {
                bool is_it = stream->columns[k].name.data == column->name.data;
                stream->columns[k].is_unused &= !is_it && !is_renamed;
                if (is_it) {
                    return;
                }
            }
        }
    }
}

enum { HINT_BYTES = 256 };

/* The nearest of these names, else some of them. */
static void write_hint(struct bytes name, const struct bytes *names, size_t count,
                       char hint[HINT_BYTES])
{
    struct bytes near = name_nearest(name, names, count);
    if (near.size > 0 && differs_in_case(near, name)) {
        (void)snprintf(hint, HINT_BYTES,
                       "there is \"%.*s\": names in quotes keep their case, others "
                       "become upper case",
                       NAME_ARGUMENTS(near));
    } else if (near.size > 0) {
        (void)snprintf(hint, HINT_BYTES, "did you mean \"%.*s\"?", NAME_ARGUMENTS(near));
    } else {
        size_t at = (size_t)snprintf(hint, HINT_BYTES, "there are");
        for (size_t i = 0; i < count && at < 180; i++) {
            at += (size_t)snprintf(hint + at, HINT_BYTES - at, "%s \"%.*s\"", i > 0 ? "," : "",
                                   (int)(names[i].size > 40 ? 40 : names[i].size),
                                   (const char *)names[i].data);
        }
    }
}

static void report_unknown(const struct binder *binder, const struct node *node)
{
    enum { NAMES_MAX = 1024 };
    const struct relation *relation = binder->relation;
    struct bytes names[NAMES_MAX];
    size_t count = 0;
    bool has_source = node->qualifier.size == 0;
    for (size_t i = 0; i < relation->count && count < NAMES_MAX; i++) {
        bool is_there =
            node->qualifier.size == 0 || bytes_equal(relation->columns[i].source, node->qualifier);
        has_source |= is_there;
        if (is_there && !relation->columns[i].is_hidden) {
            names[count++] = relation->columns[i].name;
        }
    }
    char hint[HINT_BYTES] = "";
    if (!has_source) {
        (void)snprintf(
            hint, sizeof(hint), "FROM has \"%.*s\"",
            NAME_ARGUMENTS(relation->count ? relation->columns[0].source : bytes_of("", 0)));
        plan_error(binder->planner, node->place, relation->count ? hint : NULL,
                   "FROM has no stream \"%.*s\"", NAME_ARGUMENTS(node->qualifier));
        return;
    }
    struct bytes name =
        binder->planner->is_standard && node->spelling.size > 0 ? node->spelling : node->name;
    if (plan_spend(binder->planner, count * name.size * NODE_STEPS)) {
        write_hint(name, names, count, hint);
    }
    if (mentions_name(node, bytes_of_string("window_start")) ||
        mentions_name(node, bytes_of_string("window_end"))) {
        (void)snprintf(
            hint, sizeof(hint),
            "FROM TABLE(TUMBLE(TABLE s, DESCRIPTOR(t), INTERVAL '1' MINUTE)) adds it; with GROUP BY, use it outside of aggregates, and filter by it in HAVING");
    }
    plan_error(binder->planner, node->place, count ? hint : NULL, "there is no column \"%.*s\"",
               NAME_ARGUMENTS(name));
}

static void report_ambiguous(const struct binder *binder, const struct node *node,
                             const struct visible *a, const struct visible *b)
{
    char hint[2 * HINT_BYTES];
    bool is_one_stream = bytes_equal(a->source, b->source) && !bytes_equal(a->name, b->name);
    (void)snprintf(hint, sizeof(hint), "specify \"%.*s\" or \"%.*s\"", NAME_ARGUMENTS(a->name),
                   NAME_ARGUMENTS(b->name));
    plan_error(binder->planner, node->place, is_one_stream ? hint : "qualify it: stream.column",
               is_one_stream ? "the column name \"%.*s\" is ambiguous"
                             : "several streams have a column \"%.*s\"",
               NAME_ARGUMENTS(node->name));
}

/* Discovery calls the field "Unit price" COL_Unitprice. The field's own name finds it, too. */
static bool is_renamed_field(const struct plan *plan, const struct visible *column,
                             const struct node *node)
{
    if (!column->any_case || column->name.size < 4 || memcmp(column->name.data, "COL_", 4) != 0 ||
        node->record.size > 0 ||
        (node->qualifier.size > 0 && !is_same_in_any_case(column->source, node->qualifier))) {
        return false;
    }
    for (size_t i = 0; i < plan->input_count; i++) {
        const struct plan_stream *stream = &plan->streams[plan->inputs[i].stream];
        for (size_t k = 0; k < stream->count; k++) {
            if (stream->columns[k].name.data == column->name.data &&
                stream->columns[k].path.size > 0) {
                struct path_steps steps = path_steps_of(stream->columns[k].path);
                return is_same_in_any_case(path_next(&steps).name, node->name) &&
                       steps.rest.size == 0;
            }
        }
    }
    return false;
}

/* Of two, neither is meant. */
static const struct visible *find_renamed_field(const struct plan *plan,
                                                const struct relation *relation,
                                                const struct node *node)
{
    const struct visible *found = NULL;
    size_t count = 0;
    for (size_t i = 0; i < relation->count; i++) {
        if (is_renamed_field(plan, &relation->columns[i], node)) {
            found = &relation->columns[i];
            count++;
        }
    }
    return count == 1 ? found : NULL;
}

const struct visible *name_resolve(const struct binder *binder, const struct node *node,
                                   bool is_quiet)
{
    struct planner *planner = binder->planner;
    bool (*const ways[])(const struct visible *, const struct node *) = {
        planner->is_standard && !node->quoted ? is_named_in_any_case : NULL, is_named, is_path,
        is_last_part,
        planner->is_standard || planner->script->has_standard ? is_named_in_any_case : NULL};
    const struct relation *relation = binder->relation;
    const struct visible *found = node->column > 0 ? &relation->columns[node->column - 1] : NULL;
    /* Ordinary queries ask quietly for each pair of their aggregates, so that counts less. */
    size_t steps = is_quiet ? 1 + relation->count / 8 : relation->count;
    for (size_t way = 0; !found && way < sizeof(ways) / sizeof(ways[0]); way++) {
        if (ways[way] && !plan_spend(planner, steps) && is_quiet) {
            return NULL;
        }
        for (size_t i = 0; ways[way] && i < relation->count; i++) {
            const struct visible *column = &relation->columns[i];
            if (!ways[way](column, node)) {
                continue;
            }
            if (found && found->index != column->index && !column->is_hidden) {
                if (!is_quiet) {
                    report_ambiguous(binder, node, found, column);
                }
                return NULL;
            }
            found = found ? found : column;
        }
    }
    if (!found && planner->given && planner->given->describe) {
        found = find_renamed_field(planner->plan, relation, node);
    }
    if (!found && !is_quiet) {
        report_unknown(binder, node);
    }
    planner->needs_event_time |= found && found->is_hidden && !found->is_event_time &&
                                 bytes_equal(found->name, bytes_of_string("ROWTIME"));
    return found;
}

const struct node *member_access(const struct binder *binder, const struct node *node)
{
    if (node->kind != NODE_NAME || !node->parent || name_resolve(binder, node, true)) {
        return NULL;
    }
    const struct visible *column = NULL;
    for (const struct node *outer = node->parent; outer && !column; outer = outer->parent) {
        column = name_resolve(binder, outer, true);
    }
    if (!column || !type_is_text(column->type)) {
        return NULL;
    }
    struct node *name = made_text(binder->planner, node->place, node->spelling);
    return made_call(binder->planner, node->place, ".", node->parent, name);
}

/* ---- trees ---- */

static bool same_window(const struct binder *binder, const struct window *a, const struct window *b)
{
    if (a == b || !a || !b) {
        return a == b;
    }
    if (a->is_reference || b->is_reference) {
        return a->is_reference && b->is_reference && bytes_equal(a->name, b->name);
    }
    if (a->order || b->order || a->is_rows != b->is_rows || a->extent != b->extent ||
        a->partition.count != b->partition.count) {
        return false;
    }
    for (size_t i = 0; i < a->partition.count; i++) {
        if (!node_same(binder, a->partition.list[i], b->partition.list[i])) {
            return false;
        }
    }
    return true;
}

bool node_same(const struct binder *binder, const struct node *a, const struct node *b)
{
    a = node_in_dialect(binder->planner, a);
    b = node_in_dialect(binder->planner, b);
    if (follows_flink(binder->planner) && a->respects_nulls != b->respects_nulls) {
        return false;
    }
    if (!plan_spend(binder->planner, 1) || a->kind != b->kind || a->unit != b->unit ||
        a->distinct != b->distinct || a->arguments.count != b->arguments.count ||
        a->type.kind != b->type.kind || a->ignores_nulls != b->ignores_nulls) {
        return false;
    }
    if (a->kind == NODE_CALL &&
        (a->type.length != b->type.length || a->type.scale != b->type.scale ||
         a->type.precision != b->type.precision)) { /* of CAST */
        return false;
    }
    if (a->kind == NODE_NAME) {
        const struct visible *left = name_resolve(binder, a, true),
                             *right = name_resolve(binder, b, true);
        if (!left && !right && a->parent && b->parent) { /* members of JSON */
            return bytes_equal(a->name, b->name) && node_same(binder, a->parent, b->parent);
        }
        return left && right && left->index == right->index;
    }
    if (a->kind == NODE_LITERAL) {
        return a->type.scale == b->type.scale && cell_compare(a->type, a->value, b->value) == 0 &&
               (bytes_equal(a->letter_cases, b->letter_cases) ||
                binder->planner->plan->rules < SQL_RULES_3 ||
                !correction_applies(binder->planner, CORRECTION_NAME_CASES));
    }
    if (!bytes_equal(a->name, b->name) || !same_window(binder, a->over, b->over)) {
        return false;
    }
    for (size_t i = 0; i < a->arguments.count; i++) {
        if (!node_same(binder, a->arguments.list[i], b->arguments.list[i])) {
            return false;
        }
    }
    return a->query == b->query;
}
