/* A snapshot is a series of records, each with a chunk of its bytes. A record's partition key is the
 * snapshot's id and the chunk's position, as 16 hexadecimal digits each. */
#include "apps/analytics/snapshots/snapshots.h"

#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "apps/analytics/definition/calls.h"
#include "base/clock.h"
#include "base/derived_stream.h"
#include "base/minmax.h"
#include "base/random.h"
#include "client/admin/stream_key.h"

enum {
    CHUNK_BYTES = 256 * 1024,
    BUFFER_BYTES = 4 * 1024 * 1024,
    GENERATION_KIB = 16 * 1024,
    SNAPSHOT_KIB_MIN = GENERATION_KIB / 64, /* so that small ones go, too */
    RETENTION_HOURS = 8760,
    WAIT_MS = 500,
    MS_PER_HOUR = 3600 * 1000,
    KEY_BYTES = 33,
};

void snapshot_ref_encode(const struct snapshot_ref *ref, uint8_t out[SNAPSHOT_REF_BYTES])
{
    put_u32(out, ref->generation);
    put_u32(out + 4, ref->filled_kib);
    put_u64(out + 8, ref->id);
    put_u64(out + 16, ref->stored_ms);
    put_u64(out + 24, ref->size);
}

struct snapshot_ref snapshot_ref_decode(const uint8_t bytes[SNAPSHOT_REF_BYTES])
{
    return (struct snapshot_ref){get_u32(bytes), get_u32(bytes + 4), get_u64(bytes + 8),
                                 get_u64(bytes + 16), get_u64(bytes + 24)};
}

bool snapshot_is_due(const struct snapshot_ref *last, struct snapshot_backlog backlog,
                     int64_t interval_ms)
{
    int64_t intervals = backlog.bytes >= last->size / 4 ? 1 : backlog.bytes > 0 ? 30 : 360;
    return backlog.ms >= intervals * interval_ms;
}

/* ---- streams ---- */

struct stream_id {
    uint64_t application;
    uint32_t task, generation;
};

static const char *prefix_of(const struct snapshot_owner *owner)
{
    return owner->prefix ? owner->prefix : SNAPSHOT_STREAM_PREFIX;
}

static void format_name(const struct snapshot_owner *owner, struct stream_id id,
                        char out[WEIR_STREAM_NAME_BYTES])
{
    (void)snprintf(out, WEIR_STREAM_NAME_BYTES, "%s%" PRIu64 "_%" PRIu32 "_%" PRIu32,
                   prefix_of(owner), id.application, id.task, id.generation);
}

static bool parse_name(const struct snapshot_owner *owner, const char *name, struct stream_id *out)
{
    char again[WEIR_STREAM_NAME_BYTES], *end;
    if (strncmp(name, prefix_of(owner), strlen(prefix_of(owner))) != 0) {
        return false;
    }
    out->application = strtoull(name + strlen(prefix_of(owner)), &end, 10);
    out->task = (uint32_t)strtoull(end + (*end == '_'), &end, 10);
    out->generation = (uint32_t)strtoull(end + (*end == '_'), &end, 10);
    format_name(owner, *out, again);
    return strcmp(name, again) == 0;
}

static struct bytes chunk_key(uint64_t id, uint64_t position, char room[KEY_BYTES])
{
    return bytes_of(room,
                    (size_t)snprintf(room, KEY_BYTES, "%016" PRIx64 "%016" PRIx64, id, position));
}

/* "": the stream is not encrypted. */
static enum weir_status find_key(const struct snapshot_owner *owner, const char *name,
                                 char out[WEIR_RING_KEY_ID_BYTES], struct weir_error *error)
{
    struct weir_stream *stream = NULL;
    enum weir_status status =
        weir_stream_describe(owner->client, name, false, owner->timeout_ms, &stream, error);
    (void)snprintf(out, WEIR_RING_KEY_ID_BYTES, "%s",
                   status == WEIR_OK ? weir_stream_key(stream) : "");
    weir_stream_free(stream);
    return status;
}

/* Of the first input that is encrypted. */
static enum weir_status find_input_key(const struct snapshot_owner *owner,
                                       char out[WEIR_RING_KEY_ID_BYTES], struct weir_error *error)
{
    out[0] = '\0';
    enum weir_status status = WEIR_OK;
    for (size_t i = 0; i < owner->input_count && status == WEIR_OK && out[0] == '\0'; i++) {
        status = owner->uses_cache ? admin_stream_key_cached(owner->client, owner->inputs[i],
                                                             owner->timeout_ms, out, error)
                                   : find_key(owner, owner->inputs[i], out, error);
        if (status == WEIR_NOT_FOUND && (owner->optional_inputs >> i & 1)) {
            status = error->status = WEIR_OK;
        }
    }
    return status;
}

/* IN_USE: somebody else is changing the stream, and its brokers may not know the key yet. */
static enum weir_status set_key(const struct snapshot_owner *owner, const char *name,
                                const char *key, struct weir_error *error)
{
    const struct weir_change encrypt = {
        .type = WEIR_CHANGE_ENCRYPT, .text = key, .timeout_ms = owner->timeout_ms};
    struct weir_stream *stream = NULL;
    enum weir_status status =
        weir_stream_describe(owner->client, name, false, owner->timeout_ms, &stream, error);
    if (status == WEIR_OK && stream->state != WEIR_STREAM_ACTIVE) {
        status = call_fail(error, WEIR_IN_USE,
                           "an internal stream cannot be encrypted while it changes");
    } else if (status == WEIR_OK && strcmp(key, weir_stream_key(stream)) != 0) {
        status = weir_stream_change(owner->client, name, &encrypt, error);
    }
    weir_stream_free(stream);
    return status;
}

enum weir_status snapshots_encrypt_stream(const struct snapshot_owner *owner, const char *name,
                                          struct weir_error *error)
{
    char key[WEIR_RING_KEY_ID_BYTES];
    enum weir_status status = find_input_key(owner, key, error);
    if (status != WEIR_OK || key[0] == '\0') {
        return status;
    }
    uint64_t until_ms = clock_steady_ms() + owner->timeout_ms;
    while ((status = set_key(owner, name, key, error)) == WEIR_IN_USE &&
           clock_steady_ms() < until_ms) {
        clock_sleep_ms(WAIT_MS);
    }
    return error->status = status;
}

/* The last snapshot's stream is used again, unless it is full, gone, or has another key by now. */
static enum weir_status choose_stream(const struct snapshot_owner *owner, struct snapshot_ref *ref,
                                      char name[WEIR_STREAM_NAME_BYTES], struct weir_error *error)
{
    const uint64_t hours = owner->retention_hours ? owner->retention_hours : RETENTION_HOURS;
    char wanted[WEIR_RING_KEY_ID_BYTES], actual[WEIR_RING_KEY_ID_BYTES];
    format_name(owner, (struct stream_id){owner->application, owner->task, ref->generation}, name);
    if (ref->generation > 0 &&
        ref->filled_kib < (owner->generation_kib ? owner->generation_kib : GENERATION_KIB) &&
        find_input_key(owner, wanted, error) == WEIR_OK &&
        find_key(owner, name, actual, error) == WEIR_OK && strcmp(wanted, actual) == 0) {
        return WEIR_OK;
    }
    ref->filled_kib = 0;
    format_name(owner, (struct stream_id){owner->application, owner->task, ++ref->generation},
                name);
    enum weir_status status =
        call_create(owner->client, name, 1, (uint32_t)min_u64(hours, RETENTION_HOURS),
                    owner->timeout_ms, error);
    return status == WEIR_OK ? snapshots_encrypt_stream(owner, name, error) : status;
}

static enum weir_status delete_stream(const struct snapshot_owner *owner, const char *name,
                                      struct weir_error *error)
{
    enum weir_status status =
        weir_stream_delete(owner->client, name, false, owner->timeout_ms, error);
    return status == WEIR_NOT_FOUND || status == WEIR_IN_USE ? WEIR_OK : status;
}

enum weir_status snapshots_delete_generation(const struct snapshot_owner *owner,
                                             uint32_t generation, struct weir_error *error)
{
    char name[WEIR_STREAM_NAME_BYTES];
    format_name(owner, (struct stream_id){owner->application, owner->task, generation}, name);
    return delete_stream(owner, name, error);
}

static bool is_abandoned(const struct snapshot_owner *owner, const struct weir_stream *stream)
{
    uint64_t hours = (uint64_t)stream->retention_hours + owner->abandoned_hours;
    return owner->abandoned_hours > 0 && clock_unix_ms() > stream->created_ms + hours * MS_PER_HOUR;
}

/* Of the streams before `generation`. */
static enum weir_status delete_streams(const struct snapshot_owner *owner, uint32_t generation,
                                       snapshot_owner_fn *is_chosen, void *context,
                                       struct weir_error *error)
{
    struct weir_stream_list *list = NULL;
    enum weir_status status = weir_stream_list(owner->client, owner->timeout_ms, &list, error);
    for (size_t i = 0; status == WEIR_OK && i < list->count; i++) {
        const char *name = list->streams[i].name;
        struct stream_id id;
        if (parse_name(owner, name, &id) && id.generation < generation &&
            (is_abandoned(owner, &list->streams[i]) ||
             is_chosen(context, id.application, id.task))) {
            status = delete_stream(owner, name, error);
        }
    }
    weir_stream_list_free(list);
    return status;
}

static bool is_same_task(void *context, uint64_t application, uint32_t task)
{
    const struct stream_id *id = context;
    return id->application == application && id->task == task;
}

const struct weir_stream *snapshots_newest_stream(const struct snapshot_owner *owner,
                                                  const struct weir_stream_list *list,
                                                  uint32_t *out_generation)
{
    char start[WEIR_STREAM_NAME_BYTES];
    format_name(owner, (struct stream_id){owner->application, owner->task, 0}, start);
    size_t size = strlen(start) - 1; /* without the generation */
    const struct weir_stream *newest = NULL;
    *out_generation = 0;
    for (size_t i = 0; i < list->count; i++) {
        const struct weir_stream *stream = &list->streams[i];
        struct stream_id id;
        if (strncmp(stream->name, start, size) == 0 && stream->state != WEIR_STREAM_DELETING &&
            parse_name(owner, stream->name, &id) && id.generation > *out_generation) {
            newest = stream;
            *out_generation = id.generation;
        }
    }
    return newest;
}

void snapshots_prune(const struct snapshot_owner *owner, const struct snapshot_ref *stored)
{
    struct stream_id id = {owner->application, owner->task, stored->generation};
    struct weir_error error;
    (void)delete_streams(owner, id.generation, is_same_task, &id, &error);
}

enum weir_status snapshots_delete(const struct snapshot_owner *all, snapshot_owner_fn *is_gone,
                                  void *context, struct weir_error *error)
{
    return delete_streams(all, UINT32_MAX, is_gone, context, error);
}

/* ---- writing ---- */

struct snapshot_writer {
    struct weir_producer *producer;
    struct snapshot_ref ref; /* `stored_ms` is set on the client's thread */
    atomic_bool has_failed;
    struct weir_error failure; /* of whoever set has_failed; read when the producer is closed */
    size_t filled;
    uint8_t chunk[CHUNK_BYTES];
};

static void writer_fail(struct snapshot_writer *writer, enum weir_status status, const char *text)
{
    if (status != WEIR_OK && !atomic_exchange(&writer->has_failed, true)) {
        (void)call_fail(&writer->failure, status,
                        text ? text : "a chunk of the snapshot was rejected");
    }
}

static void on_ack(const struct weir_ack *ack, void *context)
{
    struct snapshot_writer *writer = context;
    writer_fail(writer, ack->status, ack->text);
    if (ack->status == WEIR_OK) {
        writer->ref.stored_ms = min_u64(writer->ref.stored_ms, ack->position.arrival_ms);
    }
}

enum weir_status snapshot_writer_open(const struct snapshot_owner *owner,
                                      const struct snapshot_ref *last, struct snapshot_writer **out,
                                      struct weir_error *error)
{
    const struct weir_producer_options options = {.delivery_timeout_ms = owner->timeout_ms,
                                                  .buffer_bytes = BUFFER_BYTES,
                                                  .compression = WEIR_COMPRESSION_LZ4};
    char name[WEIR_STREAM_NAME_BYTES];
    struct snapshot_ref ref = {last->generation, last->filled_kib, .stored_ms = UINT64_MAX};
    random_fill(&ref.id, sizeof(ref.id));
    struct snapshot_writer *writer = calloc(1, sizeof(*writer));
    if (!writer) {
        return call_lacks_memory(error);
    }
    enum weir_status status = choose_stream(owner, &ref, name, error);
    if (status == WEIR_OK) {
        status = weir_producer_open(owner->client, name, &options, owner->timeout_ms,
                                    &writer->producer, error);
    }
    if (status != WEIR_OK) {
        free(writer);
        return status;
    }
    writer->ref = ref;
    *out = writer;
    return WEIR_OK;
}

static void put_chunk(struct snapshot_writer *writer)
{
    char key[KEY_BYTES];
    const struct weir_record record = {.key = key,
                                       .key_size =
                                           chunk_key(writer->ref.id, writer->ref.size, key).size,
                                       .data = writer->chunk,
                                       .data_size = writer->filled,
                                       .context = writer};
    if (!atomic_load(&writer->has_failed)) {
        writer_fail(writer, weir_put(writer->producer, &record, on_ack), NULL);
    }
    writer->ref.size += writer->filled;
    writer->filled = 0;
}

bool snapshot_write(void *writer, struct bytes bytes)
{
    struct snapshot_writer *w = writer;
    for (size_t done = 0, part; done < bytes.size; done += part) {
        if (w->filled == CHUNK_BYTES) {
            put_chunk(w);
        }
        part = min_u64(bytes.size - done, CHUNK_BYTES - w->filled);
        memcpy(w->chunk + w->filled, bytes.data + done, part);
        w->filled += part;
    }
    return !atomic_load(&w->has_failed);
}

enum weir_status snapshot_writer_close(struct snapshot_writer *writer, struct snapshot_ref *out,
                                       struct weir_error *error)
{
    put_chunk(writer);
    writer_fail(writer, weir_producer_flush(writer->producer, error), error->text);
    weir_producer_close(writer->producer);
    *error = writer->failure;
    if (error->status == WEIR_OK) {
        *out = writer->ref;
        out->filled_kib +=
            (uint32_t)min_u64(max_u64(out->size / 1024, SNAPSHOT_KIB_MIN), INT32_MAX);
    }
    free(writer);
    return error->status;
}

/* ---- reading ---- */

struct snapshot_reader {
    struct weir_reader *reader;
    struct snapshot_ref ref;
    uint32_t timeout_ms;
    struct weir_records *records;
    size_t next; /* of those */
    struct reader chunk;
    uint64_t position; /* after the chunk */
    struct weir_error failure;
};

enum weir_status snapshot_reader_open(const struct snapshot_owner *owner,
                                      const struct snapshot_ref *ref, struct snapshot_reader **out,
                                      struct weir_error *error)
{
    const struct weir_reader_options options = {
        .from = WEIR_AT_TIMESTAMP, .timestamp_ms = ref->stored_ms, .confirm_tip = true};
    char name[WEIR_STREAM_NAME_BYTES];
    struct snapshot_reader *reader = malloc(sizeof(*reader));
    if (!reader) {
        return call_lacks_memory(error);
    }
    *reader = (struct snapshot_reader){.ref = *ref, .timeout_ms = owner->timeout_ms};
    format_name(owner, (struct stream_id){owner->application, owner->task, ref->generation}, name);
    enum weir_status status = weir_reader_open(owner->client, name, 0, &options, owner->timeout_ms,
                                               &reader->reader, error);
    if (status == WEIR_OK) {
        *out = reader;
    } else {
        free(reader);
    }
    return status;
}

/* At least one record. */
static enum weir_status fetch_records(struct snapshot_reader *r, struct weir_error *error)
{
    for (uint32_t waited_ms = 0; waited_ms <= r->timeout_ms; waited_ms += WAIT_MS) {
        weir_records_free(r->records);
        r->records = NULL;
        r->next = 0;
        enum weir_status status = weir_reader_get(r->reader, WAIT_MS, &r->records, error);
        if (status != WEIR_OK || r->records->count > 0) {
            return status;
        }
        if (r->records->at_tip || r->records->ended || r->records->damaged) {
            return call_fail(error, WEIR_CORRUPT,
                             "a part of the snapshot is missing from its stream");
        }
    }
    return call_fail(error, WEIR_TIMEOUT, "no broker responds with the snapshot");
}

/* Skips the records of other snapshots. */
static bool next_chunk(struct snapshot_reader *r)
{
    char room[KEY_BYTES];
    struct bytes key = chunk_key(r->ref.id, r->position, room);
    while (r->failure.status == WEIR_OK) {
        if (!r->records || r->next == r->records->count) {
            r->failure.status = fetch_records(r, &r->failure);
            continue;
        }
        const struct weir_read_record *record = &r->records->records[r->next++];
        if (record->data_size > 0 && bytes_equal(key, bytes_of(record->key, record->key_size))) {
            r->chunk = reader_of(bytes_of(record->data, record->data_size));
            r->position += record->data_size;
            return true;
        }
    }
    return false;
}

bool snapshot_read(void *reader, void *out, size_t size)
{
    struct snapshot_reader *r = reader;
    for (size_t done = 0, part; done < size; done += part) {
        if (r->chunk.rest.size == 0 && !next_chunk(r)) {
            return false;
        }
        part = min_u64(size - done, r->chunk.rest.size);
        memcpy((uint8_t *)out + done, reader_take(&r->chunk, part).data, part);
    }
    return true;
}

enum weir_status snapshot_reader_close(struct snapshot_reader *reader, struct weir_error *error)
{
    *error = reader->failure;
    weir_records_free(reader->records);
    weir_reader_close(reader->reader);
    free(reader);
    return error->status;
}
