#include <stdlib.h>

#include "apps/analytics/exchange/exchange.h"
#include "base/check.h"
#include "base/formats.h"
#include "base/minmax.h"
#include "lib/sql/operator/codec.h"
#include "lib/sql/operator/standard.h"
#include "lib/sql/plan/partition.h"

enum { ALL_WRITERS = INT32_MAX, MOMENTS_A_PIECE = 4096 };

enum { BLOCK_WITHOUT_POSITIONS = 2 }; /* the format that release 1.3 reads */

struct outgoing {
    struct encoder block;
    struct encoder rows; /* of the present record */
    int64_t time_ms;     /* of the last ITEM_SOURCE */
    size_t input;
    uint32_t shard;
    size_t earlier;         /* bytes of the block before that millisecond */
    struct moments moments; /* of the records that its writer counts */
};

/* Gets the rows of an input in place of the watermark. */
struct probe {
    struct op op;
    struct event_path path;
    int64_t arrival_ms, peak_ms; /* the highest event time of the rows that arrived then */
    struct shard_range range;    /* in this shard */
};

struct sender {
    struct sender_options options;
    struct arena arena, texts;
    struct batch *row;
    struct encoder piece;
    struct task_counts counts;
    const char *last_error;
    struct flow flow;                      /* of the probes */
    struct probe *probes[PLAN_INPUTS_MAX]; /* NULL: no other writer needs its event times */
    const struct task_record *record;      /* the present one, and where it is from */
    size_t input;
    uint32_t shard;
    struct outgoing *first_lane; /* that has got a row of it; NULL: none has */
    bool has_errors, is_unreadable, failed;
    bool has_positions; /* some record has had one, so blocks are of the newest format */
    struct outgoing lanes[];
};

static void on_probe_rows(struct op *op, unsigned side, const struct rows *rows)
{
    (void)side;
    struct probe *probe = (struct probe *)op;
    int64_t time = watermark_time_of(probe->path.watermark, probe->path.side, rows);
    probe->peak_ms = time > probe->peak_ms ? time : probe->peak_ms;
}

/* The row's writer computes the columns too, and counts the error. */
static void on_probe_fault(void *context, const struct flow_fault *fault)
{
    struct sender *sender = context;
    sender->failed |= fault->fault == FAULT_MEMORY;
}

static struct probe *probe_new(struct sender *sender, struct event_path path)
{
    static const struct operator_kind kind = {
        .name = "probe", .takes_any_order = true, .rows = on_probe_rows};
    struct probe *probe = path.watermark ? arena_take(&sender->arena, sizeof(*probe)) : NULL;
    if (!probe) {
        return NULL;
    }
    *probe = (struct probe){
        .op = {.kind = &kind, .flow = &sender->flow}, .path = path, .peak_ms = INT64_MIN};
    for (size_t i = 0; i < path.count; i++) {
        path.projections[i]->flow = &sender->flow;
        path.projections[i]->next = i + 1 < path.count ? path.projections[i + 1] : &probe->op;
    }
    return probe;
}

struct sender *sender_new(const struct sender_options *options)
{
    const struct plan *plan = options->plan;
    struct sender *sender = calloc(1, sizeof(*sender) + options->writers * sizeof(struct outgoing));
    size_t width = 0;
    if (!sender) {
        return NULL;
    }
    for (size_t i = 0; i < plan->input_count; i++) {
        width = max_u64(width, plan->streams[plan->inputs[i].stream].width);
        sender->probes[i] =
            options->writers > 1 ? probe_new(sender, plan_event_path(plan, i)) : NULL;
    }
    sender->flow =
        (struct flow){.host = plan->flow.host, .fault = on_probe_fault, .context = sender};
    sender->options = *options;
    sender->row = batch_new(&sender->arena, width);
    if (sender->arena.failed) {
        sender_free(sender);
        return NULL;
    }
    return sender;
}

void sender_free(struct sender *sender)
{
    if (!sender) {
        return;
    }
    for (uint32_t i = 0; i < sender->options.writers; i++) {
        buf_release(&sender->lanes[i].block.buf);
        buf_release(&sender->lanes[i].rows.buf);
        free(sender->lanes[i].moments.list);
    }
    buf_release(&sender->piece.buf);
    arena_release(&sender->arena);
    free(sender);
}

/* Part of the format: a key must stay with its writer through upgrades. */
static uint32_t writer_of(const struct sender *sender, const struct plan_stream *stream)
{
    uint64_t hash = 0, keys = sender->options.writers > 1 ? sender->options.keys[sender->input] : 0;
    for (size_t i = 0; keys != 0 && i < stream->count; i++, keys >>= 1) {
        const struct column *column = &sender->row->columns[COLUMN_FIRST + i];
        if ((keys & 1) && !column->nulls[0]) {
            hash = cell_hash(stream->columns[i].type, column->cells[0], hash);
        } else if ((keys & 1) && plan_broadcasts_nulls(sender->options.plan, sender->input)) {
            return ALL_WRITERS;
        }
    }
    return partition_task(hash, sender->options.writers);
}

static void add_text(struct encoder *out, struct bytes text)
{
    cell_encode(out, type_of(TYPE_VARCHAR), (union cell){.text = text}, text.data == NULL);
}

static struct encoder *begin_item(const struct sender *sender, struct outgoing *lane,
                                  enum exchange_item item)
{
    const struct task_record *record = sender->record;
    struct encoder *out = &lane->block;
    bool is_later = out->buf.size == 0 || record->time_ms != lane->time_ms;
    if (is_later || sender->input != lane->input || sender->shard != lane->shard) {
        lane->earlier = is_later ? out->buf.size : lane->earlier;
        lane->time_ms = record->time_ms;
        lane->input = sender->input;
        lane->shard = sender->shard;
        integer_encode(out, ITEM_SOURCE);
        integer_encode(out, lane->time_ms);
        integer_encode(out, (int64_t)lane->input);
        integer_encode(out, lane->shard);
        add_text(out, record->shard);
        if (record->range.end > 0) {
            integer_encode(out, ITEM_RANGE);
            integer_encode(out, record->range.first);
            integer_encode(out, record->range.end);
        }
    }
    integer_encode(out, item);
    return out;
}

static void add_position(const struct sender *sender, struct outgoing *lane)
{
    const struct record_position *position = &sender->record->position;
    if (position->is_known) {
        struct encoder *out = begin_item(sender, lane, ITEM_POSITION);
        integer_encode(out, (int64_t)position->offset);
        integer_encode(out, position->sub_sequence);
        integer_encode(out, position->size);
    }
}

static void add_rows(const struct sender *sender, struct outgoing *lane)
{
    const struct task_record *record = sender->record;
    enum exchange_item item = !sender->has_errors ? ITEM_ROWS
                              : record->parts     ? ITEM_PARSED
                                                  : ITEM_RECORD;
    add_position(sender, lane);
    struct encoder *out = begin_item(sender, lane, item);
    add_text(out, record->key);
    add_text(out, record->sequence_number);
    bytes_encode(out, sender->has_errors ? record->data : encoded(&lane->rows));
    if (item == ITEM_PARSED) {
        bytes_encode(out, encoded(&lane->rows));
    }
    (void)encoder_reset(&lane->rows);
}

/* Of the present row, to all writers but its own. */
static void share_event_time(struct sender *sender, struct probe *probe, uint32_t writer)
{
    bool goes_on = probe->arrival_ms == sender->record->time_ms &&
                   shard_range_equal(probe->range, sender->record->range);
    int64_t before = goes_on ? probe->peak_ms : INT64_MIN;
    probe->range = sender->record->range;
    probe->arrival_ms = sender->record->time_ms;
    probe->peak_ms = before;
    task_record_stamp(sender->record, sender->row);
    sender->row->count = 1;
    operator_push(probe->path.count > 0 ? probe->path.projections[0] : &probe->op, 0, sender->row);
    sender->row->count = 0;
    for (uint32_t i = 0; probe->peak_ms > before && i < sender->options.writers; i++) {
        struct outgoing *lane = &sender->lanes[i];
        if (i == writer) {
            continue;
        }
        if (lane->rows.buf.size > 0) { /* earlier rows of the same record */
            add_rows(sender, lane);
        }
        integer_encode(begin_item(sender, lane, ITEM_EVENT), probe->path.side);
        integer_encode(&lane->block, probe->peak_ms);
    }
}

static void encode_row(const struct sender *sender, const struct plan_stream *stream,
                       struct encoder *out)
{
    integer_encode(out, (int64_t)stream->count);
    for (size_t i = 0; i < stream->count; i++) {
        const struct column *column = &sender->row->columns[COLUMN_FIRST + i];
        cell_encode(out, stream->columns[i].type, column->cells[0], column->nulls[0]);
    }
}

static void on_row(void *context)
{
    struct sender *sender = context;
    const struct plan *plan = sender->options.plan;
    const struct plan_stream *stream = &plan->streams[plan->inputs[sender->input].stream];
    uint32_t writer = writer_of(sender, stream);
    if (writer == ALL_WRITERS) {
        for (uint32_t i = 0; i < sender->options.writers; i++) {
            encode_row(sender, stream, &sender->lanes[i].rows);
        }
        return;
    }
    encode_row(sender, stream, &sender->lanes[writer].rows);
    sender->first_lane = sender->first_lane ? sender->first_lane : &sender->lanes[writer];
    if (sender->probes[sender->input]) {
        sender->row->width = stream->width;
        share_event_time(sender, sender->probes[sender->input], writer);
    }
}

/* A plan that is divided by key has no use for its error stream. */
static void on_error(void *context, const struct record_error *error)
{
    struct sender *sender = context;
    sender->has_errors = sender->options.writers == 1;
    sender->counts.errors += !sender->has_errors;
    sender->last_error = sender->has_errors ? NULL : error->name;
    int64_t kind = strcmp(error->name, "COERCION") == 0 ? PARSED_COERCION : PARSED_MALFORMED;
    if (sender->has_errors && sender->record->parts) {
        integer_encode(&sender->lanes[0].rows, kind);
        bytes_encode(&sender->lanes[0].rows, bytes_of_string(error->text));
    } else if (!sender->has_errors && !sender->is_unreadable && sender->record->position.is_known) {
        add_position(sender, sender->lanes);
        integer_encode(begin_item(sender, sender->lanes, ITEM_UNREADABLE), kind);
        bytes_encode(&sender->lanes[0].block, bytes_of_string(error->text));
    }
    sender->is_unreadable = true;
}

/* The writer that computes a record counts it, so that its errors are in the same tally. */
static void count_for_writer(struct sender *sender, uint64_t errors)
{
    struct moments *moments = &(sender->first_lane ? sender->first_lane : sender->lanes)->moments;
    if (sender->options.sends_counts && sender->options.writers > 1 &&
        sender->record->counted_ms == 0) {
        moments_add(moments, (struct moment_counts){sender->record->time_ms, 1, errors});
        sender->failed |= moments->failed;
    }
}

const char *sender_take_error(struct sender *sender)
{
    const char *name = sender->last_error;
    sender->last_error = NULL;
    return name;
}

void sender_put(struct sender *sender, size_t input, uint32_t shard,
                const struct task_record *record)
{
    struct record_parts parts;
    const struct record_sink sink = {
        .batch = sender->row,
        .first = COLUMN_FIRST,
        .arena = &sender->texts,
        .row = on_row,
        .error = on_error,
        .context = sender,
        .key = record->key,
        .parts = task_record_parts(record, sender->options.plan, input, &parts)};
    CHECK(record->time_ms >= sender->options.from_ms);
    sender->record = record;
    sender->input = input;
    sender->shard = shard;
    sender->has_errors = sender->is_unreadable = false;
    sender->has_positions |= record->position.is_known;
    sender->counts.records++;
    sender->first_lane = NULL;
    uint64_t errors_before = sender->counts.errors;
    record_read(sender->options.plan->inputs[input].reader, record->data, &sink);
    count_for_writer(sender, sender->counts.errors - errors_before);
    for (uint32_t i = 0; i < sender->options.writers; i++) {
        /* The marks of a single writer count records without rows too. */
        if (sender->lanes[i].rows.buf.size > 0 || sender->options.writers == 1) {
            add_rows(sender, &sender->lanes[i]);
        }
    }
    sender->failed |= sender->texts.failed || sender->flow.failed;
    if (sender->texts.chunks) {
        arena_release(&sender->texts);
    }
}

static void send_block(struct sender *sender, uint32_t writer, int64_t until_ms)
{
    struct outgoing *lane = &sender->lanes[writer];
    size_t size = lane->time_ms < until_ms ? lane->block.buf.size : lane->earlier;
    struct reader block =
        reader_of(bytes_of(size > 0 ? lane->block.buf.data : (const void *)"", size));
    do {
        struct encoder *piece = encoder_reset(&sender->piece);
        integer_encode(piece, sender->has_positions ? FORMAT_SQL_BLOCK
                              : sender->options.plan->rules == SQL_RULES_1
                                  ? OLDEST_SQL_BLOCK
                                  : BLOCK_WITHOUT_POSITIONS);
        integer_encode(piece, sender->options.from_ms);
        integer_encode(piece, until_ms);
        integer_encode(piece, (int64_t)size);
        integer_encode(piece, (int64_t)(size - block.rest.size));
        raw_encode(piece,
                   reader_take(&block, min_u64(block.rest.size, sender->options.piece_bytes)));
        sender->failed |= piece->failed || lane->block.failed || lane->rows.failed;
        if (!sender->failed) {
            sender->options.on_piece(sender->options.context, writer, encoded(piece));
        }
    } while (block.rest.size > 0);
    buf_consume(&lane->block.buf, size);
    lane->earlier = 0;
}

static void send_moments(struct sender *sender, uint32_t writer, int64_t until_ms)
{
    struct moments *moments = &sender->lanes[writer].moments;
    struct encoder list = {0};
    size_t count = 0;
    while (count < moments->count && moments->list[count].time_ms < until_ms) {
        count++;
    }
    for (size_t at = 0; at < count && !sender->failed;) {
        struct encoder *piece = encoder_reset(&sender->piece);
        (void)encoder_reset(&list);
        for (size_t end = min_u64(count, at + MOMENTS_A_PIECE); at < end; at++) {
            integer_encode(&list, moments->list[at].time_ms);
            integer_encode(&list, (int64_t)moments->list[at].records);
            integer_encode(&list, (int64_t)moments->list[at].errors);
        }
        const int64_t head[] = {OLDEST_SQL_BLOCK, 0, 0, (int64_t)list.buf.size, 0};
        for (size_t i = 0; i < sizeof(head) / sizeof(head[0]); i++) {
            integer_encode(piece, head[i]);
        }
        raw_encode(piece, encoded(&list));
        sender->failed |= piece->failed || list.failed;
        if (!sender->failed) {
            sender->options.on_piece(sender->options.context, writer, encoded(piece));
        }
    }
    (void)moments_take(moments, until_ms);
    buf_release(&list.buf);
}

bool sender_flush(struct sender *sender, int64_t until_ms)
{
    if (until_ms > sender->options.from_ms) {
        for (uint32_t i = 0; i < sender->options.writers; i++) {
            send_moments(sender, i, until_ms);
            send_block(sender, i, until_ms);
        }
        sender->options.from_ms = until_ms;
    }
    return !sender->failed;
}

size_t sender_buffered(const struct sender *sender)
{
    size_t bytes = 0;
    for (uint32_t i = 0; i < sender->options.writers; i++) {
        bytes += sender->lanes[i].block.buf.size;
    }
    return bytes;
}

struct task_counts sender_counts(const struct sender *sender)
{
    return sender->counts;
}
