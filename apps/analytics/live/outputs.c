#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "apps/analytics/live/internal.h"
#include "base/array.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/crc32c.h"
#include "base/hash.h"
#include "base/idmap.h"
#include "base/random.h"
#include "client/producer/marks.h"
#include "client/producer/transcode.h"
#include "lib/kafka_batch/kafka_batch.h"
#include "lib/sql/task/output.h"

enum {
    IDENTITY_BYTES = 1024,
    ROWS_AT_ONCE = 64,
    BYTES_AT_ONCE = 1024 * 1024,
    UNFLUSHED_BYTES_MAX = 64 * 1024 * 1024, /* of all shards' own producers together */
};

struct output {
    const struct plan_output *plan;
    const struct plan_stream *stream;
    struct weir_producer *producer;
    /* Of shards that are read by themselves, by number; NULL: none yet. */
    struct weir_producer **own;
    size_t own_count, own_capacity;
    char name[WEIR_STREAM_NAME_BYTES];
    int64_t end;     /* of live_part.ends; 0: none */
    bool is_rewrite; /* an output's second entry, for the rows of live_options.rewrite */
};

/* A partition key with rows that may not be stored yet. */
struct unflushed_key {
    struct idmap_node node; /* by its hash */
    const struct shard *from;
};

struct outputs {
    const struct live_options *options;
    struct arena arena;
    struct output *list;
    size_t count;
    struct weir_stream *exchange; /* of a reader */
    uint64_t put, unflushed_bytes;
    bool has_unflushed_rewrite;
    bool orders_keys;            /* outputs_order_keys() */
    struct idmap unflushed_keys; /* then */
    struct json text;
    pthread_mutex_t lock;
    struct weir_error error; /* under the lock: of the first record that could not be put */
};

/* Only Kafka's records can have null as their value. Here that is each one without data. */
static void transcode_tombstones(struct bytes records, bool compresses, struct buf *out)
{
    struct kafka_builder builder = {.out = out, .time_ms = clock_unix_ms()};
    while (records.size > 0) {
        struct record record;
        CHECK(record_next(&records, &record) == STATUS_OK);
        /* Without memory, the task's next life writes the rows again. */
        CHECK(kafka_builder_add(&builder, record.key,
                                record.data.size > 0 ? record.data : (struct bytes){0}) ==
              STATUS_OK);
    }
    if (compresses) {
        kafka_builder_compress(&builder);
    }
    kafka_builder_finish(&builder);
}

/* Each OUTPUT has an identity of its own, since several may write one stream; and so has `from`. */
static bool open_producer(const struct live_options *options, const struct output *output,
                          const struct shard *from, struct weir_producer **out,
                          struct weir_error *error)
{
    const struct plan *plan = options->plan;
    char identity[IDENTITY_BYTES], shard[IDENTITY_BYTES / 2] = "";
    struct weir_producer_options how = {.linger_ms = 1}; /* rows come in batches already */
    if (from) {
        const struct plan_input *input = &plan->inputs[from->input];
        (void)snprintf(shard, sizeof(shard), "/%.*s/%.*s/%s",
                       NAME_ARGUMENTS(plan->streams[input->stream].name),
                       NAME_ARGUMENTS(input->source), from->id);
    } else if (output->is_rewrite) {
        (void)snprintf(shard, sizeof(shard), "/rewrite.%" PRId64 ".%" PRIx32,
                       options->rewrite.until_ms, options->text_sum);
    }
    if (options->identity) {
        char suffix[16] = "";
        uint32_t generation =
            handover_generation(options->generations, (size_t)(output->plan - plan->outputs));
        if (generation != 0) {
            (void)snprintf(suffix, sizeof(suffix), "-%u", generation);
        }
        (void)snprintf(identity, sizeof(identity), "%s%s/%.*s/%s%s", options->identity, suffix,
                       NAME_ARGUMENTS(output->stream->name), output->name, shard);
        how.identity = identity;
    } else if (output->plan->format.writes_tombstones) { /* producer_transcode() needs one */
        (void)snprintf(identity, sizeof(identity), "sql-run/%" PRIx64, random_u64());
        how.identity = identity;
    }
    if (weir_producer_open(options->client, output->name, &how, options->timeout_ms, out, error) !=
        WEIR_OK) {
        return false;
    }
    if (output->plan->format.writes_tombstones) {
        producer_transcode(*out, transcode_tombstones);
    }
    return true;
}

uint32_t live_output_sum(const struct plan *plan, struct bytes generations, size_t output)
{
    struct bytes name = plan->streams[plan->outputs[output].stream].name;
    struct bytes target = plan->outputs[output].target;
    uint32_t sum = crc32c(handover_generation(generations, output), name.data, name.size);
    return crc32c(sum + 1, target.data, target.size) | 1;
}

struct common_outputs live_compare_outputs(const struct plan *old, struct bytes old_generations,
                                           const struct plan *plan, struct bytes generations)
{
    struct common_outputs common = {0};
    for (size_t i = 0; i < plan->output_count; i++) {
        uint32_t identity = live_output_sum(plan, generations, i);
        bool existed = false, keeps_marks = false;
        for (size_t k = 0; k < old->output_count; k++) {
            existed |= bytes_equal(old->outputs[k].target, plan->outputs[i].target);
            keeps_marks |= live_output_sum(old, old_generations, k) == identity;
        }
        if (existed && !plan->streams[plan->outputs[i].stream].is_updating) {
            common.exist = true;
            common.lose_marks |= (uint32_t)!keeps_marks << i;
        }
    }
    return common;
}

static bool is_rewritten(const struct outputs *outputs, size_t stream)
{
    const struct live_options *options = outputs->options;
    return rewrite_has_stream(&options->rewrite, options->plan, stream);
}

static bool open_output(struct outputs *outputs, size_t number, bool is_rewrite,
                        struct weir_error *error)
{
    const struct live_options *options = outputs->options;
    struct output *output = &outputs->list[outputs->count++];
    uint32_t sum = live_output_sum(options->plan, options->generations, number);
    output->plan = &options->plan->outputs[number];
    output->stream = &options->plan->streams[output->plan->stream];
    (void)snprintf(output->name, sizeof(output->name), "%.*s", (int)output->plan->target.size,
                   (const char *)output->plan->target.data);
    output->is_rewrite = is_rewrite;
    for (size_t i = 0; !is_rewrite && i < SCHEDULE_STREAMS_MAX; i++) {
        output->end = options->part.ends[i].output == sum ? options->part.ends[i].end : output->end;
    }
    return (options->skipped_outputs >> number & 1) ||
           (is_rewrite && !is_rewritten(outputs, output->plan->stream)) ||
           open_producer(options, output, NULL, &output->producer, error);
}

/* Without an identity: writers skip what comes twice. */
static bool open_exchange(struct outputs *outputs, struct weir_error *error)
{
    const struct live_options *options = outputs->options;
    const char *name = options->part.exchange;
    const struct weir_producer_options how = {.linger_ms = 1};
    return weir_stream_describe(options->client, name, false, options->timeout_ms,
                                &outputs->exchange, error) == WEIR_OK &&
           weir_producer_open(options->client, name, &how, options->timeout_ms,
                              &outputs->list[outputs->count++].producer, error) == WEIR_OK;
}

struct outputs *outputs_open(const struct live_options *options, struct weir_error *error)
{
    bool is_reader = layout_stage(&options->part.layout, options->part.task) == STAGE_READ;
    size_t count = is_reader ? 1 : options->plan->output_count;
    struct outputs *outputs = calloc(1, sizeof(*outputs));
    if (!outputs) {
        error->status = WEIR_NO_MEMORY;
        return NULL;
    }
    (void)pthread_mutex_init(&outputs->lock, NULL);
    outputs->options = options;
    outputs->text.compact = true;
    size_t entries = options->rewrite.outputs != 0 ? 2 * count : count;
    outputs->list = arena_take(&outputs->arena, (entries + 1) * sizeof(struct output));
    for (size_t i = 0; outputs->list && i < entries; i++) {
        if (!(is_reader ? open_exchange(outputs, error)
                        : open_output(outputs, i < count ? i : i - count, i >= count, error))) {
            outputs_close(outputs);
            return NULL;
        }
    }
    if (outputs->arena.failed) {
        error->status = WEIR_NO_MEMORY;
        outputs_close(outputs);
        return NULL;
    }
    return outputs;
}

/* Any thread. */
static void fail(struct outputs *outputs, enum weir_status status, const char *text)
{
    (void)pthread_mutex_lock(&outputs->lock);
    if (outputs->error.status == WEIR_OK) {
        outputs->error.status = status;
        (void)snprintf(outputs->error.text, sizeof(outputs->error.text),
                       "cannot write a row to the output stream: %.200s",
                       text ? text : weir_status_text(status));
    }
    (void)pthread_mutex_unlock(&outputs->lock);
}

static void on_ack(const struct weir_ack *ack, void *context)
{
    if (ack->status != WEIR_OK) {
        fail(context, ack->status, ack->text);
    }
}

/* A shard's first row waits until all others are stored: its parents' have the same keys. NULL: it has
 * failed. */
static struct weir_producer *producer_of(struct outputs *outputs, struct output *output,
                                         const struct shard *from)
{
    struct weir_error error = {.status = WEIR_OK};
    if (!from || !outputs->options->identity) {
        return output->producer;
    }
    while (output->own_count <= from->number) {
        if (!ARRAY_ROOM(output->own, output->own_count, output->own_capacity)) {
            fail(outputs, WEIR_NO_MEMORY, NULL);
            return NULL;
        }
        output->own[output->own_count++] = NULL;
    }
    struct weir_producer **own = &output->own[from->number];
    bool waits = !*own || outputs->unflushed_bytes > UNFLUSHED_BYTES_MAX;
    if ((waits && !outputs_flush(outputs, &error)) ||
        (!*own && !open_producer(outputs->options, output, from, own, &error))) {
        fail(outputs, error.status, error.text);
        return NULL;
    }
    return *own;
}

/* Their data and keys lie one behind the other in outputs->text. Returns how many it has taken. */
static size_t write_rows(struct outputs *outputs, const struct output *output,
                         const struct batch *rows, size_t first,
                         struct weir_record out[ROWS_AT_ONCE])
{
    struct buf *text = &outputs->text.out;
    text->size = 0;
    size_t count = 0;
    for (; count < ROWS_AT_ONCE && first + count < rows->count && text->size < BYTES_AT_ONCE;
         count++) {
        size_t before = text->size;
        size_t key_size =
            output_write(outputs->options->plan, output->plan, rows, first + count, &outputs->text);
        out[count] = (struct weir_record){
            .data_size = text->size - before - key_size, .key_size = key_size, .context = outputs};
    }
    for (size_t i = 0, at = 0; i < count && !outputs->text.failed; i++) {
        out[i].data = text->data + at;
        out[i].key = text->data + at + out[i].data_size;
        at += out[i].data_size + out[i].key_size;
    }
    outputs->unflushed_bytes += text->size;
    return count;
}

void outputs_order_keys(struct outputs *outputs)
{
    outputs->orders_keys = true;
}

static struct unflushed_key *find_key(const struct outputs *outputs, uint64_t hash)
{
    return (struct unflushed_key *)idmap_find(&outputs->unflushed_keys, hash);
}

/* Each input shard has its own producer, whose rows could overtake another's. False: it has failed. */
static bool await_keys(struct outputs *outputs, const struct shard *from,
                       const struct weir_record *records, size_t count)
{
    uint64_t hashes[ROWS_AT_ONCE];
    bool has_rival = false;
    for (size_t i = 0; i < count; i++) {
        hashes[i] = hash_name(bytes_of(records[i].key, records[i].key_size));
        const struct unflushed_key *key = find_key(outputs, hashes[i]);
        has_rival |= key && key->from != from;
    }
    struct weir_error error;
    if (has_rival && !outputs_flush(outputs, &error)) {
        fail(outputs, error.status, error.text);
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        if (find_key(outputs, hashes[i])) {
            continue;
        }
        struct unflushed_key *key = malloc(sizeof(*key));
        if (!key) {
            fail(outputs, WEIR_NO_MEMORY, NULL);
            return false;
        }
        *key = (struct unflushed_key){.node.key = hashes[i], .from = from};
        idmap_insert(&outputs->unflushed_keys, &key->node);
    }
    return true;
}

static void put_rows(struct outputs *outputs, struct output *output, const struct shard *from,
                     const struct batch *rows, const struct weir_mark *marks)
{
    struct weir_record records[ROWS_AT_ONCE];
    struct weir_producer *producer = producer_of(outputs, output, from);
    size_t first = 0;
    while (first < rows->count && (marks[first].low == 0 ||
                                   (output->end != 0 && mark_rank(marks[first]) <= output->end))) {
        first++;
    }
    for (size_t count = 0; producer && first < rows->count; first += count) {
        count = write_rows(outputs, output, rows, first, records);
        if (outputs->orders_keys && producer != output->producer && !outputs->text.failed &&
            !await_keys(outputs, from, records, count)) {
            return;
        }
        for (size_t i = 0; i < count; i++) {
            if (outputs->options->identity) {
                records[i].mark = marks[first + i];
            } else if (output->plan->format.writes_tombstones) {
                records[i].mark.low = outputs->put + i + 1;
            }
        }
        for (size_t at = 0; at < count;) {
            size_t taken = 0;
            enum weir_status status =
                outputs->text.failed
                    ? WEIR_NO_MEMORY
                    : weir_put_many(producer, records + at, count - at, on_ack, &taken);
            outputs->put += taken;
            if (status != WEIR_OK && status != WEIR_EXISTS) {
                fail(outputs, status, NULL);
                return;
            }
            at += taken + 1; /* and the one that is there already */
        }
    }
}

static void put_stream(struct outputs *outputs, bool is_rewrite, const struct shard *from,
                       size_t stream, const struct batch *rows, const struct weir_mark *marks)
{
    /* Behind a row that lacks, none may be stored: its mark would hide that one. */
    struct weir_error error;
    for (size_t i = 0; i < outputs->count; i++) {
        const struct drain *drain = outputs->options->drain;
        if (outputs->list[i].plan->stream == stream && outputs->list[i].producer &&
            outputs->list[i].is_rewrite == is_rewrite &&
            (!drain || (drain->old_outputs >> i & 1)) && outputs_are_good(outputs, &error)) {
            put_rows(outputs, &outputs->list[i], from, rows, marks);
        }
    }
}

void outputs_put(struct outputs *outputs, const struct shard *from, size_t stream,
                 const struct batch *rows, const struct weir_mark *marks)
{
    /* Else an earlier value of a running result could be stored last. */
    struct weir_error error;
    if (outputs->has_unflushed_rewrite && is_rewritten(outputs, stream) &&
        !outputs_flush(outputs, &error)) {
        fail(outputs, error.status, error.text);
    }
    put_stream(outputs, false, from, stream, rows, marks);
}

void outputs_rewrite(struct outputs *outputs, size_t stream, const struct batch *rows,
                     const struct weir_mark *marks)
{
    put_stream(outputs, true, NULL, stream, rows, marks);
    outputs->has_unflushed_rewrite = true;
}

void outputs_stored_marks(const struct outputs *outputs, struct weir_mark *out)
{
    const struct plan *plan = outputs->options->plan;
    for (size_t i = 0; i < plan->output_count; i++) {
        if (is_rewritten(outputs, plan->outputs[i].stream) && outputs->list[i].producer) {
            out[i] = marks_highest(outputs->list[i].producer);
        }
    }
}

void outputs_drop_ends(struct outputs *outputs)
{
    for (size_t i = 0; i < outputs->count; i++) {
        outputs->list[i].end = 0;
    }
}

void outputs_send(struct outputs *outputs, uint32_t writer, struct bytes piece)
{
    const struct live_part *part = &outputs->options->part;
    uint32_t lane = (part->task - part->layout.writers) * part->layout.writers + writer;
    if (lane >= outputs->exchange->shard_count) {
        fail(outputs, WEIR_NOT_FOUND, "the exchange has too few shards");
        return;
    }
    const struct weir_record record = {.key = "-",
                                       .key_size = 1,
                                       .data = piece.data,
                                       .data_size = piece.size,
                                       .explicit_hash_key =
                                           outputs->exchange->shards[lane].hash_first,
                                       .context = outputs};
    enum weir_status status = weir_put(outputs->list[0].producer, &record, on_ack);
    if (status != WEIR_OK) {
        fail(outputs, status, NULL);
    }
}

bool outputs_are_good(struct outputs *outputs, struct weir_error *error)
{
    (void)pthread_mutex_lock(&outputs->lock);
    bool is_good = outputs->error.status == WEIR_OK;
    if (!is_good) {
        *error = outputs->error;
    }
    (void)pthread_mutex_unlock(&outputs->lock);
    return is_good;
}

bool outputs_flush(struct outputs *outputs, struct weir_error *error)
{
    for (size_t i = 0; i < outputs->count; i++) {
        const struct output *output = &outputs->list[i];
        for (size_t k = 0; k <= output->own_count; k++) {
            struct weir_producer *producer =
                k < output->own_count ? output->own[k] : output->producer;
            if (producer && weir_producer_flush(producer, error) != WEIR_OK) {
                return false;
            }
        }
    }
    outputs->unflushed_bytes = 0;
    idmap_free_nodes(&outputs->unflushed_keys);
    outputs->has_unflushed_rewrite = false;
    return outputs_are_good(outputs, error);
}

void outputs_forget(struct outputs *outputs, const struct shard *shard)
{
    for (size_t i = 0; i < outputs->count; i++) {
        struct output *output = &outputs->list[i];
        if (shard->number < output->own_count) {
            weir_producer_close(output->own[shard->number]);
            output->own[shard->number] = NULL;
        }
    }
}

uint64_t outputs_count(const struct outputs *outputs)
{
    return outputs ? outputs->put : 0;
}

void outputs_close(struct outputs *outputs)
{
    if (outputs) {
        for (size_t i = 0; outputs->list && i < outputs->count; i++) {
            const struct output *output = &outputs->list[i];
            for (size_t k = 0; k < output->own_count; k++) {
                weir_producer_close(output->own[k]);
            }
            free(output->own);
            weir_producer_close(output->producer);
        }
        weir_stream_free(outputs->exchange);
        idmap_free_nodes(&outputs->unflushed_keys);
        json_release(&outputs->text);
        arena_release(&outputs->arena);
        (void)pthread_mutex_destroy(&outputs->lock);
        free(outputs);
    }
}
