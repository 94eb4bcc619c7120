/* Saves, restores, drains and migrates the state of a course. */
#include "apps/analytics/live/course.h"
#include "apps/analytics/live/shape.h"
#include "lib/sql/operator/codec.h"
#include "lib/sql/operator/standard.h"
#include "lib/sql/operator/temporal.h"

static struct encoder encode_marks(const struct course *course)
{
    struct encoder marks = {0};
    for (size_t i = 0; i < course->options.plan->stream_count; i++) {
        integer_encode(&marks, (int64_t)course->last_marks[i].high);
        integer_encode(&marks, (int64_t)course->last_marks[i].low);
    }
    return marks;
}

static void decode_marks(struct reader *in, struct weir_mark *out, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        out[i].high = (uint64_t)integer_decode(in);
        out[i].low = (uint64_t)integer_decode(in);
    }
}

void course_last_times(struct bytes marks, size_t count, int64_t *out)
{
    struct reader in = reader_of(marks);
    for (size_t i = 0; i < count; i++) {
        struct weir_mark mark;
        decode_marks(&in, &mark, 1);
        out[i] = mark_time(mark);
    }
}

/* Once the watermark has released the drained rows, no window needs to skip any. */
static void end_skips(struct plan *plan)
{
    struct op *watermark = shape_find(plan, shape_is_watermark);
    if (watermark && watermark_oldest_arrival(watermark) < plan->flow.drained_ms) {
        return;
    }
    for (size_t i = 0; i < plan->operator_count; i++) {
        plan->operators[i]->drained_ms = 0;
    }
    plan->flow.drained_ms = 0;
}

bool course_save(struct course *course, bool (*write)(void *context, struct bytes bytes),
                 void *context)
{
    if (course->options.plan->flow.drained_ms != 0 && !course->follows_drain) {
        end_skips(course->options.plan);
    }
    struct encoder marks = encode_marks(course);
    bool is_saved = !marks.failed && task_save(course->task, encoded(&marks), write, context);
    buf_release(&marks.buf);
    return is_saved;
}

/* For drain.defers_errors: the new version emits those of a copy of the old one instead. */
static enum error_way drop_error(void *context, const struct error_row *row)
{
    (void)context;
    (void)row;
    return ERROR_DROPPED;
}

void course_drain(struct course *course, const struct drain *drain)
{
    course->is_silent = course->is_before_epoch = false;
    errors_set_judge(task_errors(course->task), drain->defers_errors ? drop_error : NULL, NULL);
    drain_task(course->task, course->options.plan, drain);
}

void course_empty(struct course *course, const struct drain *drain, struct plan_diff *diff,
                  const struct plan *unused)
{
    const struct plan *plan = course->options.plan;
    errors_set_judge(task_errors(course->task), drain->defers_errors ? drop_error : NULL, NULL);
    for (size_t i = 0; i < plan->stream_count; i++) {
        stream_op_export(plan->streams[i].op, SIZE_MAX);
    }
    for (size_t i = 0; i < plan->operator_count; i++) {
        if (drain->empties[i] && shape_is_join(plan->operators[i])) {
            join_freeze(plan->operators[i]);
        } else if (operator_is_temporal(plan->operators[i])) {
            temporal_freeze(plan->operators[i]);
        }
    }
    drain_operators(plan, drain->empties);
    for (size_t i = 0; i < plan->operator_count; i++) {
        if (drain->empties[i]) {
            bool keeps_own =
                watermark_side_at(plan->operators[i], 0) || shape_is_join(plan->operators[i]);
            diff->after.operators[i].other = keeps_own ? NULL : unused->operators[i];
            diff->after.operators[i].recoding = NULL;
        }
        if (drain->skips[i]) {
            unused->operators[i]->drained_ms = course->closed.time_ms;
            course->options.plan->flow.drained_ms = course->closed.time_ms;
        }
    }
}

bool course_migrate(struct course *course, const struct task_migration *migration,
                    struct bytes old_marks, bool (*write)(void *context, struct bytes bytes),
                    void *context)
{
    const struct plan_diff *diff = migration->diff;
    struct weir_mark old[PLAN_STREAMS_MAX] = {0};
    struct reader in = reader_of(old_marks);
    decode_marks(&in, old, diff->before.plan->stream_count);
    for (size_t i = 0; i < diff->after.plan->stream_count; i++) {
        if (diff->streams[i] != SIZE_MAX) {
            course->last_marks[i] = old[diff->streams[i]];
        }
    }
    for (size_t i = 0; i < course->closed.count; i++) {
        const struct closed_output *o = &course->closed.outputs[i];
        if (o->keeps_marks && mark_is_after(old[o->old_stream], course->last_marks[o->stream])) {
            course->last_marks[o->stream] = old[o->old_stream];
        }
    }
    course_pass_stored_marks(course);
    struct encoder marks = encode_marks(course);
    bool is_saved =
        !marks.failed && task_migrate(course->task, migration, encoded(&marks), write, context);
    buf_release(&marks.buf);
    return is_saved;
}

/* The marks only rise, since a single writer returns to the producer identity that it had before. */
void course_split(struct course *course, const struct course *from, const uint64_t *keys,
                  struct task_place from_place, struct task_place place)
{
    plan_split(course->options.plan, from->options.plan, keys, from_place, place);
    for (size_t i = 0; i < course->options.plan->stream_count; i++) {
        if (mark_is_after(from->last_marks[i], course->last_marks[i])) {
            course->last_marks[i] = from->last_marks[i];
        }
    }
}

enum status course_restore(struct course *course, int64_t time_ms,
                           bool (*read)(void *context, void *out, size_t size), void *context)
{
    struct buf marks = {0};
    enum status status = task_restore(course->task, &marks, read, context);
    struct reader in = reader_of(buf_bytes(&marks));
    task_refeed(course->task);
    decode_marks(&in, course->last_marks, course->options.plan->stream_count);
    course_pass_start(course, time_ms);
    course->snapshot_ms = course->last = course->settled = time_ms;
    buf_release(&marks);
    return status == STATUS_OK && (in.failed || in.rest.size > 0) ? STATUS_INVALID : status;
}
