/* In-application streams, which give their rows to all readers. */
#include "base/minmax.h"
#include "lib/sql/operator/internal.h"
#include "lib/sql/operator/needed.h"

struct subscriber {
    struct subscriber *next;
    struct op *reader;
    unsigned side;
};

struct stream {
    struct op op;
    size_t index;
    int64_t latest; /* time of the rows that were exported */
    struct subscriber *first, **end;
    const struct expression *time; /* see stream_op_require_time(); NULL: none */
    struct batch *timed;
};

/* ---- runs ---- */

enum { FORK_READERS_MAX = 8, VISITS_MAX = 1000 };

/* Whether nothing that is given to it comes out before time goes on. */
static bool only_collects(const struct op *op)
{
    while (op->kind->is_row_by_row && op->next) {
        op = op->next;
    }
    return op->waits_for_time && (op->follows_watermark || !op->own_time);
}

/* Gives each row to all readers before the next row, as if they had come one by one. Successive rows
 * that only one reader wants go together. */
static void interleave(const struct stream *stream, const struct batch *batch)
{
    const struct subscriber *readers[FORK_READERS_MAX];
    uint16_t chosen[FORK_READERS_MAX][BATCH_ROWS];
    struct rows left[FORK_READERS_MAX];
    size_t count = 0;
    for (const struct subscriber *s = stream->first; s; s = s->next) {
        if (only_collects(s->reader)) {
            operator_push(s->reader, s->side, batch);
        } else {
            readers[count] = s;
            left[count] = operator_filter(s->reader, batch, chosen[count]);
            count++;
        }
    }
    while (!stream->op.flow->failed) {
        size_t first = 0, first_row = BATCH_ROWS, second_row = BATCH_ROWS;
        for (size_t i = 0; i < count; i++) {
            size_t row = left[i].count > 0 ? left[i].selection[0] : BATCH_ROWS;
            second_row = min_u64(second_row, max_u64(row, first_row));
            first = row < first_row ? i : first;
            first_row = min_u64(row, first_row);
        }
        if (first_row == BATCH_ROWS) {
            return;
        }
        struct rows run = left[first];
        run.count = 1;
        while (run.count < left[first].count && run.selection[run.count] < second_row) {
            run.count++;
        }
        left[first].selection += run.count;
        left[first].count -= run.count;
        operator_take(readers[first]->reader, readers[first]->side, &run);
    }
}

struct walk {
    const struct op *watermark;
    size_t *visits;
    bool is_row_by_row; /* each record has given at most one row so far */
    bool is_good;
};

/* A stream has no use for a selection of rows. */
static bool can_interleave(const struct stream *stream)
{
    size_t count = 0;
    bool has_stream = false;
    for (const struct subscriber *s = stream->first; s; s = s->next, count++) {
        has_stream |= s->reader->kind == stream->op.kind;
    }
    return count <= FORK_READERS_MAX && !has_stream;
}

static void stream_rows(struct op *op, unsigned side, const struct rows *rows);

static void walk_on(struct op *op, void *context)
{
    struct walk *before = context, walk = *before;
    const struct stream *stream =
        op->kind->rows == stream_rows ? CONTAINER_OF(op, struct stream, op) : NULL;
    if (stream && stream->first && stream->first->next) {
        walk.is_good &= walk.is_row_by_row && can_interleave(stream);
    }
    walk.is_good &= ++*walk.visits <= VISITS_MAX;
    walk.is_row_by_row =
        op == walk.watermark || (walk.is_row_by_row && (stream || op->kind->is_row_by_row));
    if (walk.is_good) {
        operator_each_reader(op, walk_on, &walk);
    }
    before->is_good = walk.is_good;
}

bool operator_takes_runs(struct op *input, const struct op *watermark)
{
    struct walk walk = {watermark, &(size_t){0}, true, true};
    walk_on(input, &walk);
    return walk.is_good;
}

/* ---- the operator ---- */

static const struct batch *rows_with_time(struct stream *stream, const struct batch *batch)
{
    const uint8_t *nulls = stream->time ? batch->columns[stream->time->index].nulls : NULL;
    if (!nulls || !memchr(nulls, 1, batch->count)) {
        return batch;
    }
    stream->timed->count = 0;
    for (size_t r = 0; r < batch->count; r++) {
        if (nulls[r]) {
            operator_report_no_time(&stream->op, stream->time, batch, r);
        } else {
            batch_copy_row(batch, r, stream->timed, stream->timed->count++, 0);
        }
    }
    return stream->timed;
}

static uint64_t text_bytes(const struct op *op, const struct batch *batch)
{
    uint64_t bytes = 0;
    for (size_t i = COLUMN_FIRST; op->types && i < min_u64(op->width, batch->width); i++) {
        for (size_t r = 0; type_has_bytes(op->types[i]) && r < batch->count; r++) {
            bytes += batch->columns[i].nulls[r] ? 0 : batch->columns[i].cells[r].text.size;
        }
    }
    return bytes;
}

static void stream_rows(struct op *op, unsigned side, const struct rows *rows)
{
    (void)side;
    struct stream *stream = CONTAINER_OF(op, struct stream, op);
    const struct batch *batch = rows_with_time(stream, rows->batch);
    if (stream->index != SIZE_MAX && op->flow->dry_run) {
        (void)budget_spend(op->flow->dry_run, text_bytes(op, batch) / STEP_BYTES);
    } else if (stream->index != SIZE_MAX) {
        for (size_t r = 0; op->has_state && r < batch->count; r++) {
            int64_t time = batch_time(batch, r);
            stream->latest = time > stream->latest ? time : stream->latest;
        }
        op->flow->output(op->flow->context, stream->index, batch);
    }
    if (op->flow->has_runs && batch->count > 1 && stream->first && stream->first->next) {
        interleave(stream, batch);
        return;
    }
    for (struct subscriber *s = stream->first; s; s = s->next) {
        operator_push(s->reader, s->side, batch);
    }
}

/* Exported rows are known by their time and their number among the rows of that time. */
static int64_t stream_since(struct op *op, struct progress *progress)
{
    const struct stream *stream = CONTAINER_OF(op, struct stream, op);
    if (stream->index == SIZE_MAX) {
        return TIME_NEVER;
    }
    return stream->latest > progress->low ? stream->latest : progress->low;
}

static void stream_readers(struct op *op, reader_fn *visit, void *context)
{
    for (struct subscriber *s = CONTAINER_OF(op, struct stream, op)->first; s; s = s->next) {
        visit(s->reader, s->side, context);
    }
}

static bool stream_partition(const struct op *op, const bool *const in[2], bool *out)
{
    (void)op;
    memcpy(out, in[0], PARTITION_COLUMNS * sizeof(*out));
    return true;
}

static void stream_describe(struct op *op, struct lineage *l)
{
    lineage_pass(l, 0, max_u64(op->width, l->in[0].count));
}

struct op *stream_op_new(struct arena *arena, size_t index)
{
    static const struct operator_kind kind = {.name = "stream",
                                              .takes_any_order = true,
                                              .rows = stream_rows,
                                              .since = stream_since,
                                              .readers = stream_readers,
                                              .describe = stream_describe,
                                              .partition = stream_partition};
    struct stream *stream = arena_take(arena, sizeof(*stream));
    if (!stream) {
        return NULL;
    }
    stream->op.kind = &kind;
    stream->index = index;
    stream->latest = INT64_MIN;
    stream->end = &stream->first;
    return &stream->op;
}

void stream_op_export(struct op *op, size_t index)
{
    CONTAINER_OF(op, struct stream, op)->index = index;
}

bool stream_op_is_inner(const struct op *op)
{
    return op->kind->rows == stream_rows && ((const struct stream *)op)->index == SIZE_MAX;
}

bool stream_op_require_time(struct arena *arena, struct op *op, const struct expression *time)
{
    struct stream *stream = CONTAINER_OF(op, struct stream, op);
    stream->time = time;
    stream->timed = batch_new(arena, op->width);
    return stream->timed != NULL;
}

bool stream_op_subscribe(struct arena *arena, struct op *stream_op, struct op *reader,
                         unsigned side)
{
    struct stream *stream = CONTAINER_OF(stream_op, struct stream, op);
    struct subscriber *subscriber = arena_take(arena, sizeof(*subscriber));
    if (!subscriber) {
        return false;
    }
    subscriber->reader = reader;
    subscriber->side = side;
    *stream->end = subscriber;
    stream->end = &subscriber->next;
    return true;
}
