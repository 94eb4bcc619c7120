#include "lib/sql/task/task.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/cleanup.h"
#include "base/formats.h"
#include "base/minmax.h"
#include "lib/record/file/objects.h"
#include "lib/sql/operator/archive.h"
#include "lib/sql/operator/standard.h"
#include "lib/sql/operator/table.h"
#include "lib/sql/store/pager.h"
#include "lib/sql/task/output.h"

struct feed { /* of an input */
    struct task *task;
    struct op *op; /* of its stream */
    struct batch *batch;
    struct arena texts;
    struct task_record record; /* that is being read */
};

struct task {
    struct plan *plan;
    struct arena arena;
    struct feed *feeds;
    struct errors *errors;
    struct pager pager;
    struct op *watermark; /* NULL: none */
    int64_t now;
    int64_t restate_ms; /* when operators with `restates` do; TIME_NEVER: none is to */
    bool is_by_shard;
    bool is_one_by_one; /* rows do not come in batches, or only in runs */
    struct feed *last;  /* that has read the last record */
    struct task_counts counts;
    struct task_observer observer;   /* whose from_ms is the later of these two: */
    int64_t observed_ms, counted_ms; /* of task_observe(), and of the latest record */
    int64_t settled_ms, settling_ms; /* of the last task_settle(), and of one under way or 0 */
    void (*output)(void *context, size_t stream, const struct batch *rows);
    void *context;
    void (*on_rejection)(void *context, const struct task_rejection *rejection);
    void *rejection_context;
};

/* ---- what operators say ---- */

static void on_output(void *context, size_t stream, const struct batch *rows)
{
    struct task *task = context;
    output_give_admitted(task->plan, stream, rows, task->output, task->context);
}

/* An error counts before a position exactly if a snapshot there would not raise it again. */
static int64_t counting_time(const struct task *task, const struct flow_fault *fault)
{
    int64_t time = errors_fault_time(fault);
    if (!task->plan->has_state) {
        return time;
    }
    time = task->settling_ms != 0 && time >= task->settling_ms ? task->settling_ms - 1 : time;
    return time > task->settled_ms ? time : task->settled_ms;
}

static void tell_rejection(const struct task *task, int64_t counting_ms,
                           struct task_rejection rejection)
{
    if (task->on_rejection && task->observer.on_event && counting_ms >= task->observer.from_ms) {
        task->on_rejection(task->rejection_context, &rejection);
    }
}

static void on_fault(void *context, const struct flow_fault *fault)
{
    struct task *task = context;
    if (fault->fault == FAULT_MEMORY) {
        flow_fail(&task->plan->flow, "out of memory");
        return;
    }
    task->counts.errors++;
    task->plan->flow.has_late_rows |= fault->fault == FAULT_LATE_ROW;
    task_observer_tell(&task->observer, counting_time(task, fault), fault_name(fault->fault));
    tell_rejection(
        task, counting_time(task, fault),
        (struct task_rejection){.name = fault_name(fault->fault),
                                .time_ms = errors_fault_time(fault),
                                .origin = fault->is_result ? 0 : fault->batch->origins[fault->row],
                                .fault = fault});
    errors_add_fault(task->errors, fault);
}

bool task_wants_errors(const struct task *task)
{
    const struct plan *plan = task->plan;
    bool is_wanted = false;
    for (size_t i = 0; i < plan->stream_count; i++) {
        is_wanted |= plan->streams[i].kind == STREAM_ERRORS && plan->streams[i].is_read;
    }
    for (size_t i = 0; i < plan->output_count; i++) {
        is_wanted |= plan->streams[plan->outputs[i].stream].kind == STREAM_ERRORS;
    }
    return is_wanted;
}

bool task_needs_ranges(const struct task *task)
{
    return task->watermark && task->plan->rules >= SQL_RULES_2;
}

static bool takes_runs(const struct task *task)
{
    const struct plan *plan = task->plan;
    bool takes = !task_wants_errors(task);
    for (size_t i = 0; takes && i < plan->input_count; i++) {
        takes = operator_takes_runs(plan->streams[plan->inputs[i].stream].op, task->watermark);
    }
    return takes;
}

struct task *task_new(struct plan *plan, const struct task_limits *limits,
                      void (*output)(void *context, size_t stream, const struct batch *rows),
                      void *context)
{
    struct task *task = calloc(1, sizeof(*task));
    if (!task) {
        return NULL;
    }
    task->plan = plan;
    task->now = INT64_MIN;
    task->restate_ms = TIME_NEVER;
    /* The ways of all errors meet, and their order must not depend on where batches end. */
    task->is_one_by_one = plan->needs_order || task_wants_errors(task);
    task->output = output;
    task->context = context;
    task->feeds = arena_take(&task->arena, (plan->input_count + 1) * sizeof(struct feed));
    task->errors = errors_new(&task->arena, plan);
    for (size_t i = 0; task->feeds && i < plan->input_count; i++) {
        const struct plan_stream *stream = &plan->streams[plan->inputs[i].stream];
        task->feeds[i] =
            (struct feed){task, stream->op, batch_new(&task->arena, stream->width), {0}, {0}};
    }
    task->watermark = watermark_connect(&task->arena, plan->operators, plan->operator_count);
    plan->flow.has_runs = task->is_one_by_one && takes_runs(task);
    if (limits->scratch) {
        plan->flow.scratch = scratch_new(limits->scratch, limits->scratch_max);
    }
    if (task->arena.failed || (limits->scratch && !plan->flow.scratch)) {
        task_free(task);
        return NULL;
    }
    task->pager.scratch = plan->flow.scratch;
    task->pager.budget = limits->memory ? limits->memory : SIZE_MAX;
    plan->flow.pager = &task->pager;
    plan->flow.limit = limits->memory;
    plan->flow.output = on_output;
    plan->flow.fault = on_fault;
    plan->flow.context = task;
    return task;
}

void task_free(struct task *task)
{
    if (task) {
        for (size_t i = 0; task->feeds && i < task->plan->input_count; i++) {
            arena_release(&task->feeds[i].texts);
        }
        if (task->errors) {
            errors_release(task->errors);
        }
        pager_release(&task->pager);
        arena_release(&task->arena);
        free(task);
    }
}

/* Also those of what reads the error stream. That ends, since a second shows only so many. */
static void flush_errors(struct task *task)
{
    while (errors_flush(task->errors)) {
    }
}

/* ---- time ---- */

static void tell_time(struct task *task, int64_t now)
{
    for (size_t i = 0; i < task->plan->operator_count; i++) {
        operator_time(task->plan->operators[i], now);
    }
}

int64_t task_next_time(const struct task *task)
{
    int64_t next = task->is_by_shard ? TIME_NEVER : errors_next_time(task->errors);
    for (size_t i = 0; i < task->plan->operator_count; i++) {
        int64_t own = operator_next_time(task->plan->operators[i]);
        next = own < next ? own : next;
    }
    return next;
}

/* Where ways meet, everything happens in the order of its time: each window's end by itself. */
static void advance(struct task *task, int64_t now)
{
    if (task->is_one_by_one) {
        for (int64_t next = task_next_time(task);
             next <= now && next != TIME_NEVER && !task->plan->flow.failed;
             next = task_next_time(task)) {
            task->plan->flow.now = next;
            if (!task->is_by_shard) {
                errors_time(task->errors, next);
                flush_errors(task);
            }
            tell_time(task, next);
            flush_errors(task);
        }
    }
    tell_time(task, now);
}

/* ---- records ---- */

static void flush(struct feed *feed)
{
    if (feed->batch->count > 0) {
        operator_push(feed->op, 0, feed->batch);
        feed->batch->count = 0;
    }
}

static void on_row(void *context)
{
    struct feed *feed = context;
    task_record_stamp(&feed->record, feed->batch);
    if (++feed->batch->count == BATCH_ROWS ||
        (feed->task->is_one_by_one && !feed->task->plan->flow.has_runs)) {
        flush(feed);
        errors_next_row(feed->task->errors);
    }
}

static void on_error(void *context, const struct record_error *error)
{
    struct feed *feed = context;
    feed->task->counts.errors++;
    task_observer_tell_read(&feed->task->observer, &feed->record, error->name);
    if (feed->record.counted_ms == 0) {
        tell_rejection(feed->task, feed->record.time_ms,
                       (struct task_rejection){error->name, feed->record.time_ms,
                                               feed->record.origin, error, NULL});
    }
    errors_add_record(feed->task->errors, feed->op, error, feed->record.time_ms, feed->record.data);
}

static void put_foreign(struct task *task, const struct task_record *record)
{
    for (size_t i = 0; i < task->plan->input_count; i++) {
        flush(&task->feeds[i]);
    }
    if (task->watermark && watermark_side_at(task->watermark, record->event_side)) {
        watermark_observe(task->watermark, record->event_side, record->time_ms, record->event_ms);
    }
}

/* After all rows from before its time, and before all others. */
static void restate(struct task *task)
{
    struct plan *plan = task->plan;
    int64_t time = task->restate_ms;
    task->restate_ms = TIME_NEVER;
    task_settle(task, time);
    plan->flow.now = time;
    for (size_t i = 0; i < plan->operator_count; i++) {
        if (plan->operators[i]->restates) {
            plan->operators[i]->restates = false;
            operator_restate(plan->operators[i]);
        }
    }
    errors_emit_deferred(task->errors, time);
    flush_errors(task);
}

void task_put(struct task *task, size_t input, const struct task_record *record)
{
    struct feed *feed = &task->feeds[input];
    if (task->plan->flow.failed) {
        return;
    }
    if (record->time_ms >= task->restate_ms) {
        restate(task);
    }
    if (task->is_one_by_one && task->last &&
        (task->last != feed || record->time_ms != task->now ||
         !shard_range_equal(record->range, task->plan->flow.shard))) {
        flush(task->last);
    }
    if (task->observer.on_event && task->now < task->observer.from_ms &&
        record->time_ms >= task->observer.from_ms) {
        task_settle(task, INT64_MIN); /* errors of earlier rows must not get this record's time */
    }
    if (record->counted_ms != task->counted_ms) {
        task_settle(task, INT64_MIN);
        int64_t counted_ms = task->counted_ms = record->counted_ms;
        task->observer.from_ms = counted_ms > task->observed_ms ? counted_ms : task->observed_ms;
    }
    task->last = feed;
    if (task->is_one_by_one && record->time_ms > task->now) {
        advance(task, record->time_ms);
    }
    task->now = task->plan->flow.now = record->time_ms;
    task->plan->flow.shard = record->range;
    if (record->is_foreign) {
        put_foreign(task, record);
        return;
    }
    task->counts.records++;
    task_observer_tell_read(&task->observer, record, NULL);
    feed->record = *record;
    struct record_parts room, *parts = task_record_parts(record, task->plan, input, &room);
    struct record_sink sink = {feed->batch, COLUMN_FIRST, &feed->texts, on_row,
                               on_error,    feed,         record->key,  parts};
    if (record->read) {
        record->read(record->read_context, record->data, &sink);
    } else {
        record_read(task->plan->inputs[input].reader, record->data, &sink);
    }
    if (feed->texts.taken > RECORD_UNPACKED_MAX) {
        flush(feed); /* a round of small records can unpack to gigabytes */
        arena_release(&feed->texts);
    }
    if (task->is_one_by_one) { /* their place among other rows must not depend on rounds */
        flush_errors(task);
    }
}

void task_settle(struct task *task, int64_t now_ms)
{
    if (now_ms > task->restate_ms) {
        restate(task);
    }
    for (size_t i = 0; i < task->plan->input_count; i++) {
        flush(&task->feeds[i]);
        if (task->feeds[i].texts.chunks) {
            arena_release(&task->feeds[i].texts);
        }
    }
    if (now_ms != INT64_MIN) {
        task->settling_ms = now_ms;
        advance(task, now_ms);
    }
    flush_errors(task);
    task->settling_ms = 0;
    task->settled_ms = now_ms > task->settled_ms ? now_ms : task->settled_ms;
}

void task_turn(struct task *task, struct error_tally *tally)
{
    task->is_by_shard = !task->plan->has_state;
    task_settle(task, INT64_MIN);
    if (task->is_by_shard) {
        errors_use_tally(task->errors, tally);
    }
}

void task_finish(struct task *task)
{
    task_settle(task, task->now);
    if (task->watermark) {
        operator_finish(task->watermark);
    }
    if (task->is_one_by_one) {
        advance(task, TIME_NEVER - 1);
    }
    for (size_t i = 0; i < task->plan->operator_count; i++) {
        operator_finish(task->plan->operators[i]);
    }
    flush_errors(task);
}

/* ---- snapshots ---- */

bool task_needs_snapshots(const struct plan *plan, int64_t budget_ms)
{
    for (size_t i = 0; i < plan->operator_count; i++) {
        budget_ms -= operator_reach(plan->operators[i], 0);
        if (budget_ms < 0 || plan->operators[i]->is_open_ended) {
            return true;
        }
    }
    return false;
}

static uint32_t format_of(const struct flow *flow)
{
    return flow->rules == SQL_RULES_1 ? OLDEST_SQL_STATE : USUAL_SQL_STATE;
}

/* From format 2 on, each operator's state has a format of its own: that of the plan it comes from. */
static void persist_operator(struct op *op, struct op *from, struct archive *archive)
{
    uint32_t outer = archive->version;
    if (outer >= 2 && !op->kind->takes_any_order) {
        archive_flag(archive, &op->refeeds);
        archive_flag(archive, &op->restates);
        archive->version = (uint32_t)archive_count(archive, format_of(from->flow), outer);
    }
    if (outer >= 3) {
        op->drained_ms = from->drained_ms > op->drained_ms ? from->drained_ms : op->drained_ms;
        archive_integer(archive, &op->drained_ms);
        op->flow->drained_ms =
            (int64_t)max_u64((uint64_t)op->flow->drained_ms, (uint64_t)op->drained_ms);
    }
    operator_persist(from, archive);
    archive->version = outer;
}

/* All but the caller's own state, which comes last. Without a `migration`, all is the task's own. */
static void persist(struct task *task, const struct task_migration *migration,
                    struct archive *archive)
{
    struct plan *plan = task->plan;
    struct task *old = migration && migration->old ? migration->old : task;
    uint32_t layout = 0;
    archive->version = (uint32_t)max_u64(format_of(&plan->flow), format_of(&old->plan->flow));
    for (size_t i = 0; i < plan->operator_count; i++) {
        layout = operator_layout(plan->operators[i], layout);
        archive->version = plan->operators[i]->refeeds ? USUAL_SQL_STATE : archive->version;
    }
    if (plan->flow.drained_ms != 0 || old->plan->flow.drained_ms != 0 ||
        errors_have_deferred(old->errors)) {
        archive->version = FORMAT_SQL_STATE;
    }
    archive_begin(archive);
    if (archive_count(archive, layout, UINT32_MAX) != layout) {
        archive_fail(archive, STATUS_INVALID);
    }
    archive_integer(archive, &old->now);
    archive_integer(archive, &plan->flow.now);
    if (archive->version >= 2) {
        archive_integer(archive, &task->restate_ms);
    }
    errors_persist(old->errors, archive, &old->arena);
    for (size_t i = 0; i < plan->operator_count && archive_is_good(archive); i++) {
        struct op *kept = migration ? migration->diff->after.operators[i].other : NULL;
        persist_operator(plan->operators[i], kept ? kept : plan->operators[i], archive);
    }
}

static bool save(struct task *task, const struct task_migration *migration, struct bytes extra,
                 struct archive *archive)
{
    task_settle(task, INT64_MIN);
    if (task_failure(task)) {
        return false;
    }
    persist(task, migration, archive);
    archive_bytes(archive, &extra);
    return archive_end(archive) == STATUS_OK;
}

bool task_save(struct task *task, struct bytes extra,
               bool (*write)(void *context, struct bytes bytes), void *context)
{
    return save(task, NULL, extra, &(struct archive){.write = write, .context = context});
}

bool task_migrate(struct task *task, const struct task_migration *migration, struct bytes extra,
                  bool (*write)(void *context, struct bytes bytes), void *context)
{
    for (size_t i = 0; i < task->plan->operator_count; i++) {
        const struct op_diff *own = &migration->diff->after.operators[i];
        own->op->refeeds = own->refeeds || (own->other && own->other->refeeds);
        own->op->restates = own->restates || (own->other && own->other->restates);
        if (own->is_inherited) {
            table_adopt(own->op);
        }
        op_diff_convert(own);
    }
    if (migration->old) {
        errors_copy_deferred(migration->old->errors, task->errors);
    }
    task->plan->flow.now = migration->time_ms;
    task->restate_ms = migration->restate_ms;
    return save(task, migration, extra, &(struct archive){.write = write, .context = context});
}

/* The last one first, since its reader gets what the others change in it, too. */
void task_refeed(struct task *task)
{
    for (size_t i = task->plan->operator_count; i-- > 0;) {
        if (task->plan->operators[i]->refeeds) {
            task->plan->operators[i]->refeeds = false;
            operator_restate(task->plan->operators[i]);
            flush_errors(task);
        }
    }
}

enum status task_restore(struct task *task, struct buf *extra,
                         bool (*read)(void *context, void *out, size_t size), void *context)
{
    struct archive archive = {.read = read, .context = context};
    struct bytes own = {0};
    CHECK(task->counts.records == 0);
    persist(task, NULL, &archive);
    archive_bytes(&archive, &own);
    archive_fail(&archive, buf_append(extra, own.data, own.size));
    enum status status = archive_end(&archive);
    if (status == STATUS_UNSUPPORTED) {
        struct error error;
        status = format_refuse(&error, "the snapshot", archive.version, FORMAT_SQL_STATE,
                               OLDEST_SQL_STATE);
        flow_fail(&task->plan->flow, "%s", error.text);
    } else if (status != STATUS_OK) {
        flow_fail(&task->plan->flow, "the snapshot %s",
                  status == STATUS_CORRUPT   ? "is damaged"
                  : status == STATUS_INVALID ? "is of another query"
                                             : "cannot be read");
    }
    return status == STATUS_NO_MEMORY ? STATUS_IO : status;
}

/* ---- reference tables ---- */

struct filling {
    struct task *task;
    struct reference *rows;
    struct batch *batch;
    struct bytes record;
};

static void on_table_row(void *context)
{
    struct filling *filling = context;
    filling->batch->columns[COLUMN_TIME].nulls[0] = filling->batch->columns[COLUMN_KEY].nulls[0] =
        1;
    filling->batch->count = 1;
    if (!reference_add(filling->rows, filling->batch)) {
        flow_fail(&filling->task->plan->flow, "out of memory");
    }
    filling->batch->count = 0;
}

static void on_table_error(void *context, const struct record_error *error)
{
    struct filling *filling = context;
    filling->task->counts.errors++;
    errors_add_record(filling->task->errors, NULL, error, 0, filling->record);
}

void task_put_table(struct task *task, size_t number, struct bytes record)
{
    struct plan_table *table = &task->plan->tables[number];
    struct arena texts = {0};
    struct filling filling = {task, table->rows, batch_new(&texts, COLUMN_FIRST + table->count),
                              record};
    if (filling.batch) {
        struct record_sink sink = {filling.batch,  COLUMN_FIRST, &texts, on_table_row,
                                   on_table_error, &filling,     {0},    NULL};
        record_read(table->reader, record, &sink);
    }
    arena_release(&texts);
}

const char *task_failure(const struct task *task)
{
    return task->plan->flow.failed ? task->plan->flow.reason : NULL;
}

void task_observe(struct task *task, struct task_observer observer)
{
    task->observer = observer;
    task->observed_ms = observer.from_ms;
}

struct task_counts task_counts(const struct task *task)
{
    struct task_counts counts = task->counts;
    counts.spilled_bytes = pager_spilled_bytes(&task->pager);
    return counts;
}

void task_watch_rejections(struct task *task,
                           void (*watcher)(void *context, const struct task_rejection *rejection),
                           void *context)
{
    task->on_rejection = watcher;
    task->rejection_context = context;
}

struct errors *task_errors(struct task *task)
{
    return task->errors;
}

int64_t task_time(const struct task *task)
{
    return task->now;
}
