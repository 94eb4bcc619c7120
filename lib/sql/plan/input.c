/* Inputs as queries see them: with computed columns, and in the order of arrival or of event time.
 *
 * Only queries that need event time read behind the watermark. The others get each row at once, late
 * ones included. */
#include "base/crc32c.h"
#include "lib/sql/plan/internal.h"

/* The extended rows are again a stream, which many queries may read. */
static bool extend_input(struct planner *planner, struct relation *rows, const struct item *items)
{
    bool is_good = relation_extend(planner, rows, items) &&
                   relation_pipe(planner, rows, stream_op_new(&planner->plan->arena, SIZE_MAX));
    rows->is_stream |= is_good; /* after an error, its feed may be the projection */
    return is_good;
}

/* The stream has the columns that are not read from the value last. They take their declared places. */
static void place_parts(const struct definition *columns, const struct plan_stream *stream,
                        struct relation *rows)
{
    size_t next = columns_in_value(stream->columns, stream->count), place = 0;
    for (const struct definition *d = columns; d; d = d->next) {
        if (!d->computed && d->part != PART_VALUE) {
            struct visible column = rows->columns[next];
            memmove(&rows->columns[place + 1], &rows->columns[place],
                    (next++ - place) * sizeof(column));
            rows->columns[place] = column;
        }
        place += !d->computed;
    }
}

/* Computed columns take their declared places among the others, before the hidden ones. */
static bool add_computed(struct planner *planner, const struct definition *columns,
                         struct relation *rows)
{
    struct item *items = NULL, **end = &items;
    for (const struct definition *d = columns; d; d = d->next) {
        if (d->computed && (*end = plan_take(planner, sizeof(**end))) != NULL) {
            **end = (struct item){.value = d->computed, .alias = d->name, .spelling = d->spelling};
            end = &(*end)->next;
        }
    }
    size_t next = rows->count, place = 0;
    if (!items) {
        return true;
    }
    if (!extend_input(planner, rows, items)) {
        return false;
    }
    for (const struct definition *d = columns; d; d = d->next, place++) {
        if (d->computed) {
            struct visible column = rows->columns[next];
            memmove(&rows->columns[place + 1], &rows->columns[place],
                    (next++ - place) * sizeof(column));
            rows->columns[place] = column;
        }
    }
    return true;
}

static void find_time_column(struct planner *planner, struct input_rows *input,
                             const struct event_time *clause)
{
    const struct binder binder = {.planner = planner, .relation = &input->rows};
    const struct visible *column = name_resolve(&binder, clause->time, false);
    if (column && column->type.kind != TYPE_TIMESTAMP) {
        plan_error(
            planner, clause->time->place,
            "declare it TIMESTAMP, which also reads seconds or milliseconds since 1970, or compute one: t AS TO_TIMESTAMP(…)",
            "the column of a WATERMARK must be a TIMESTAMP");
    } else if (column) {
        planner->has_local_event_time |= column->zone != NULL;
        input->event_time = *clause;
        input->time_column = (size_t)(column - input->rows.columns);
    }
}

/* The time becomes the hidden column ROWTIME, which a query can so read without waiting. */
static void compute_time_column(struct planner *planner, struct input_rows *input,
                                const struct event_time *clause)
{
    const struct item item = {.value = clause->time, .alias = bytes_of_string("ROWTIME")};
    struct relation *rows = &input->rows;
    if (!extend_input(planner, rows, &item)) {
        return;
    }
    while (!rows->columns[input->time_column].is_rowtime) {
        input->time_column++;
    }
    rows->columns[input->time_column] = rows->columns[--rows->count];
    rows->columns[input->time_column].is_hidden = true;
    input->event_time = *clause;
}

static void add_arrival_time(struct planner *planner, struct place place, const char *name,
                             struct relation *rows)
{
    const struct item item = {.value = made_row_time(planner, place, 0),
                              .alias = bytes_of_string(name)};
    if (extend_input(planner, rows, &item)) {
        rows->columns[rows->count - 1].is_hidden = true;
    }
}

/* A row that has waited in the watermark still reads a table, and the clock, as of its arrival. */
static void keep_arrival_time(struct planner *planner, const struct statement *input,
                              struct relation *rows)
{
    const struct statement *table = planner->statements;
    while (table && !(table->kind == STATEMENT_INPUT && table->has_primary_key)) {
        table = table->next;
    }
    if (table && !input->has_primary_key) {
        add_arrival_time(planner, input->place, ARRIVAL_COLUMN, rows);
    }
    if (planner->plan->rules >= SQL_RULES_5 && !input->has_primary_key) {
        add_arrival_time(planner, input->place, CLOCK_COLUMN, rows);
    }
}

void input_declare(struct planner *planner, const struct statement *input)
{
    const struct plan *plan = planner->plan;
    struct input_rows *own = &planner->inputs[plan->input_count - 1];
    const struct plan_stream *stream = &plan->streams[plan->inputs[plan->input_count - 1].stream];
    if (!relation_of_stream(planner, stream, &own->rows)) {
        return;
    }
    place_parts(input->columns, stream, &own->rows);
    if (add_computed(planner, input->columns, &own->rows) && input->event_time.time) {
        (input->event_time.is_option ? compute_time_column : find_time_column)(planner, own,
                                                                               &input->event_time);
        keep_arrival_time(planner, input, &own->rows);
    }
    if (own->event_time.lateness_ms < planner->script->grace_ms) { /* inputs share one watermark */
        own->event_time.lateness_ms = planner->script->grace_ms;
    }
}

/* Of an input with ksqlDB's event time. A window emits once here, so ksqlDB's default would delay it by a day. */
static void require_grace(struct planner *planner, const struct event_time *clause)
{
    static const char hint[] =
        "say how late a record may be: WINDOW TUMBLING (SIZE 1 HOUR, GRACE PERIOD 1 MINUTE), or WITHIN 1 HOUR GRACE PERIOD 1 MINUTE";
    const struct script *script = planner->script;
    if (script->no_grace.line > 0 && is_new_text(planner)) {
        if (planner->errors->count == 0) {
            plan_error(
                planner, script->no_grace, hint,
                "this needs a GRACE PERIOD: ksqlDB counts a record that is up to 24 hours late, but here results wait for that period");
        }
    } else if (!clause->is_implicit && !script->has_grace) {
        plan_warn(planner->plan, clause->time->place, hint,
                  "without a GRACE PERIOD, a record that is out of order may be a LATE_ROW");
    }
}

/* Behind the watermark, arrival time neither rises nor is it ROWTIME. */
static bool read_sorted(struct planner *planner, struct input_rows *input, struct relation *out)
{
    struct plan *plan = planner->plan;
    if (!planner->watermark &&
        !plan_add(planner, planner->watermark = watermark_new(&plan->arena), false)) {
        return false;
    }
    if (!input->sorted &&
        !plan_add(planner, input->sorted = stream_op_new(&plan->arena, SIZE_MAX), true)) {
        return false;
    }
    planner->awaits_end |= planner->has_no_late_rows;
    if (input->event_time.is_option && !planner->has_no_late_rows) {
        require_grace(planner, &input->event_time);
    }
    column_note_read(planner, &input->rows.columns[input->time_column]);
    plan->needs_order = true;
    out->feed = input->sorted;
    out->own_time = true;
    out->clock = planner->watermark;
    for (size_t i = 0; i < out->count; i++) {
        struct visible *column = &out->columns[i];
        column_set_offset(planner, column, (struct time_offset){0});
        if (column->index == COLUMN_TIME && !column->is_rowtime && i != input->time_column) {
            column->name = bytes_of("", 0);
        }
    }
    return true;
}

bool relation_of_input(struct planner *planner, const struct plan_stream *stream,
                       struct relation *out)
{
    const struct plan *plan = planner->plan;
    size_t i = 0;
    while (&plan->streams[plan->inputs[i].stream] != stream) {
        i++;
    }
    struct input_rows *input = &planner->inputs[i];
    *(planner->table_use == TABLE_NONE ? &planner->stream_inputs : &planner->table_inputs) |= 1U
                                                                                              << i;
    *out = input->rows;
    out->columns = plan_take(planner, (out->count + 1) * sizeof(*out->columns));
    if (!out->columns || !input->rows.columns) {
        return false;
    }
    memcpy(out->columns, input->rows.columns, out->count * sizeof(*out->columns));
    if (!input->event_time.time) {
        return true;
    }
    if (planner->has_event_time && !read_sorted(planner, input, out)) {
        return false;
    }
    out->columns[input->time_column].is_event_time = true;
    out->columns[input->time_column].copies_event_time = true;
    column_set_offset(planner, &out->columns[input->time_column],
                      (struct time_offset){.is_known = true});
    return true;
}

static void follow(struct op *op, void *context)
{
    const struct op *clock = context;
    if (op->leader || (op->clock && op->clock != clock)) {
        return;
    }
    op->leader = clock;
    op->follows_watermark = !clock->kind->is_clock;
    if (!op->sets_time) {
        operator_each_reader(op, follow, context);
    }
}

/* The results of windows are never stragglers. */
static void admit_stragglers(struct op *op, void *clock)
{
    bool holds_rows = op->kind->finish || op->kind->next_time;
    if (op->gets_stragglers || (op->leader != clock && !op->kind->takes_any_order) ||
        op->kind->is_clock || (holds_rows && !op->kind->takes_stragglers)) {
        return;
    }
    op->gets_stragglers = true;
    if (!op->waits_for_time) {
        operator_each_reader(op, admit_stragglers, clock);
    }
}

/* Of an operator whose rows come from an input with a WATERMARK. `number` marks those that were seen. */
static void connect_clocks(struct op *op, void *context)
{
    const struct plan *plan = context;
    if (op->number == SIZE_MAX) {
        return;
    }
    op->number = SIZE_MAX;
    if (op->kind->is_clock) {
        struct op *last = op;
        op->gets_stragglers = op->is_open_ended = true;
        operator_each_reader(op, follow, op);
        operator_each_reader(op, admit_stragglers, op);
        for (size_t i = 0; i < plan->operator_count; i++) {
            if (plan->operators[i]->leader == op && plan->operators[i]->kind->next_time) {
                last->next_follower = plan->operators[i];
                last = plan->operators[i];
            }
        }
    }
    operator_each_reader(op, connect_clocks, context);
}

static struct expression *time_of(struct planner *planner, const struct input_rows *input)
{
    struct expression *time = expression_column(&planner->plan->arena, type_of(TYPE_TIMESTAMP),
                                                input->rows.columns[input->time_column].index);
    if (time) {
        time->line = input->event_time.time->place.line;
        time->column = input->event_time.time->place.column;
    }
    return time;
}

/* Columns that no query reads are NULL, and take no room while rows wait. */
static struct type *stored_types(struct planner *planner, const struct relation *rows,
                                 const struct plan_stream *stream)
{
    struct type *types = plan_take(planner, rows->width * sizeof(*types));
    for (size_t i = 0; types && i < rows->width; i++) {
        bool is_unused = i >= COLUMN_FIRST && i < COLUMN_FIRST + stream->count &&
                         stream->columns[i - COLUMN_FIRST].is_unused;
        types[i] = is_unused ? type_of(TYPE_NULL) : rows->types[i];
    }
    return types;
}

int64_t ahead_limit(const struct planner *planner, const struct event_time *clause)
{
    return clause->has_future || !is_new_text(planner) ? clause->future_ms
           : planner->awaits_end                       ? 0
                                                       : CLOCK_SKEW_MS;
}

static bool add_side(struct planner *planner, size_t index, unsigned number, bool is_table)
{
    struct plan *plan = planner->plan;
    const struct input_rows *input = &planner->inputs[index];
    const struct event_time *clause = &input->event_time;
    struct op *op = planner->watermark;
    const struct watermark_side side = {
        .width = input->rows.width,
        .types = stored_types(planner, &input->rows, &plan->streams[plan->inputs[index].stream]),
        .time = time_of(planner, input),
        .time_sum = node_checksum(planner, 0, clause->time),
        .lateness_ms = clause->lateness_ms,
        .idle_ms = clause->idle_ms,
        .ahead_ms = ahead_limit(planner, clause),
        .future_ms = clause->future_ms,
        .next = input->sorted,
        .is_table = is_table,
        /* ksqlDB does not wait for a table. */
        .awaits_first_row =
            is_table && !clause->has_idle && !clause->is_option && is_new_text(planner)};
    if (!side.types || !side.time) {
        return false;
    }
    const int64_t lengths[] = {clause->lateness_ms, clause->idle_ms, clause->future_ms};
    op->time_sum =
        node_checksum(planner, crc32c(op->time_sum, lengths, sizeof(lengths)), clause->time);
    return watermark_add_side(&plan->arena, op, &side) &&
           relation_connect(planner, &input->rows, op, number);
}

/* If any query reads the event time, a row without it is an error for all. But a deletion needs none. */
static bool require_time(struct planner *planner, size_t index)
{
    struct plan *plan = planner->plan;
    const struct relation *rows = &planner->inputs[index].rows;
    const struct expression *time = time_of(planner, &planner->inputs[index]);
    struct op *op = rows->feed;
    op->types = stored_types(planner, rows, &plan->streams[plan->inputs[index].stream]);
    op->width = rows->width;
    op->shown = relation_shown(planner, rows);
    return time && op->types &&
           (op->types[time->index].kind == TYPE_NULL || plan->inputs[index].format.has_tombstones ||
            stream_op_require_time(&plan->arena, op, time));
}

/* Prepares the side of an input that only joins read by event time. False: it is no such input. */
static bool await_table(struct planner *planner, size_t index)
{
    enum { TABLE_IDLE_MS = 10 * MS_SECOND };
    struct input_rows *input = &planner->inputs[index];
    struct event_time *clause = &input->event_time;
    if (!(planner->awaited_inputs >> index & 1) || input->sorted || !planner->watermark) {
        return false;
    }
    clause->idle_ms = clause->has_idle ? clause->idle_ms : TABLE_IDLE_MS;
    clause->lateness_ms++; /* further versions of the watermark's own time may come */
    input->sorted = stream_op_new(&planner->plan->arena, SIZE_MAX);
    return plan_add(planner, input->sorted, true);
}

static void mark_follows_holder(struct op *op, void *context)
{
    if (!op->follows_holder) {
        op->follows_holder = true;
        operator_each_reader(op, mark_follows_holder, context);
    }
}

void connect_watermark(struct planner *planner)
{
    unsigned count = 0;
    if (planner->awaits_end) {
        watermark_await_end(planner->watermark);
    }
    for (size_t i = 0; i < planner->plan->input_count; i++) {
        bool is_table = await_table(planner, i);
        if (planner->inputs[i].sorted) {
            planner->failed |= !add_side(planner, i, count++, is_table);
            follow(planner->inputs[i].sorted, planner->watermark);
        }
    }
    for (size_t i = 0; i < planner->plan->operator_count; i++) {
        struct op *op = planner->plan->operators[i];
        if (op->follows_watermark && op->kind->next_time && !op->kind->is_told_first) {
            operator_each_reader(op, mark_follows_holder, NULL);
        }
    }
    for (size_t i = 0; i < planner->plan->input_count && planner->plan->rules >= SQL_RULES_2; i++) {
        if (planner->inputs[i].sorted && !planner->awaits_end) {
            admit_stragglers(planner->inputs[i].sorted, planner->watermark);
        }
        if (planner->inputs[i].event_time.time && !planner->failed) {
            connect_clocks(planner->inputs[i].rows.feed, planner->plan);
        }
        planner->failed |=
            planner->inputs[i].event_time.time &&
            (planner->has_late_rows || !planner->given || !planner->given->is_bounded) &&
            !require_time(planner, i);
    }
}
