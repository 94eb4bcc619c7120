/* Keeps a batch in four steps: PREPARE, put the records, KEEP, and REPLACE their older copies.
 *
 * Until KEEP, the records are in the stream but not open, so a crash leaves nothing that is seen. After
 * it, a crash leaves open records that the flow will reject again. The next KEEP then returns their
 * extents, and they are replaced before any checkpoint passes their position. */
#include <stdlib.h>

#include <weir/producer.h>

#include "apps/rejected/internal.h"
#include "base/array.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/minmax.h"
#include "client/handle/handle.h"
#include "lib/flow/extents.h"
#include "proto/wire/erased_keys.h"

enum {
    PIECE_BYTES = 4 << 20, /* a source's largest record would not fit beside its reason */
    PREPARE_AGAIN_MS = 100,
    KEEP_RECORDS_MAX = 20000, /* in one command */
};

struct keeping {
    struct weir_client *client;
    struct rejected_batch batch;
    uint64_t until_ms; /* on the steady clock */
    struct arena arena;
    const Weir__RejectedStore *store;
    struct weir_producer *producer;
    struct extent_record *kept; /* one for each record */

    const Weir__RejectedRecord **sorted; /* the batch, by position */
    uint64_t *older;                     /* the ids of older copies */
    size_t older_count, older_capacity;
    bool is_out_of_memory;
};

static void keeping_release(struct keeping *k)
{
    weir_producer_close(k->producer);
    arena_release(&k->arena);
    free(k->older);
}

static uint32_t left_ms(const struct keeping *k)
{
    return (uint32_t)max_u64(k->until_ms - min_u64(k->until_ms, clock_steady_ms()), 1);
}

static enum weir_status prepare_store(struct keeping *k, struct weir_error *error)
{
    Weir__RejectedWork request = WEIR__REJECTED_WORK__INIT;
    Weir__RejectedReply *reply = NULL;
    request.owner = k->batch.owner;
    request.source = borrow_text(k->batch.source);
    request.is_queue = k->batch.is_queue;
    request.unread_since_ms = k->batch.unread_since_ms;
    enum weir_status status;
    while ((status = rejected_call(k->client, &request.base, left_ms(k), &k->arena, &reply,
                                   error)) == WEIR_IN_USE &&
           left_ms(k) > PREPARE_AGAIN_MS) {
        clock_sleep_ms(PREPARE_AGAIN_MS);
    }
    k->store = status == WEIR_OK ? reply->stores[0] : NULL;
    return status;
}

/* ---- the stream ---- */

static void note_offset(const struct weir_ack *ack, void *context)
{
    *(uint64_t *)context = ack->position.offset;
}

/* By its key an erasure finds the record and its pieces. *out_id is set by the next flush. */
static enum weir_status put_data(struct keeping *k, const Weir__RejectedRecord *of,
                                 struct bytes data, uint64_t *out_id, struct weir_error *error)
{
    char label[ERASED_LABEL_BYTES];
    const ProtobufCBinaryData key =
        of->details != NULL && of->details->has_key ? of->details->key : of->partition_key;
    erased_key_label(bytes_of(key.data, key.len), label);
    struct weir_record record = {
        .key = label, .key_size = sizeof(label) - 1, .data = data.data, .data_size = data.size};
    record.context = out_id;
    enum weir_status status = weir_put(k->producer, &record, note_offset);
    return status == WEIR_OK ? status
                             : handle_error(error, (enum status)status,
                                            "cannot put a rejected record into stream %s: %s",
                                            k->store->stream, weir_status_text(status));
}

static enum weir_status put_pieces(struct keeping *k, Weir__RejectedRecord *record,
                                   struct weir_error *error)
{
    const struct bytes data = bytes_of(record->data.data, record->data.len);
    record->data.len = 0;
    record->n_pieces = (data.size + PIECE_BYTES - 1) / PIECE_BYTES;
    record->pieces = arena_take(&k->arena, record->n_pieces * sizeof(*record->pieces));
    enum weir_status status =
        k->arena.failed ? handle_error(error, STATUS_NO_MEMORY, "out of memory") : WEIR_OK;
    for (size_t i = 0; status == WEIR_OK && i < record->n_pieces; i++) {
        size_t at = i * PIECE_BYTES;
        status = put_data(k, record, bytes_of(data.data + at, min_u64(PIECE_BYTES, data.size - at)),
                          &record->pieces[i], error);
    }
    return status != WEIR_OK ? status
                             : weir_producer_flush_within(k->producer, left_ms(k), NULL, error);
}

static enum weir_status put_record(struct keeping *k, size_t index, struct buf *packed,
                                   struct weir_error *error)
{
    Weir__RejectedRecord record = *k->batch.records[index];
    struct extent_record *kept = &k->kept[index];
    record.rejected_ms = clock_unix_ms();
    *kept = (struct extent_record){.floor = UINT64_MAX,
                                   .bytes = weir__rejected_record__get_packed_size(&record),
                                   .shard = record.shard,
                                   .place = k->batch.is_queue ? record.arrival_ms : record.offset};
    if (kept->bytes > PIECE_BYTES && record.data.len > 0) {
        enum weir_status status = put_pieces(k, &record, error);
        if (status != WEIR_OK) {
            return status;
        }
        kept->floor = record.pieces[0];
    }
    if (buf_reserve(packed, weir__rejected_record__get_packed_size(&record)) != STATUS_OK) {
        return handle_error(error, STATUS_NO_MEMORY, "out of memory");
    }
    return put_data(k, &record,
                    bytes_of(packed->data, weir__rejected_record__pack(&record, packed->data)),
                    &kept->id, error);
}

static enum weir_status put_records(struct keeping *k, struct weir_error *error)
{
    AUTO(buf_release) struct buf packed = {0};
    const struct weir_producer_options options = {.delivery_timeout_ms = left_ms(k)};
    k->kept = arena_take(&k->arena, k->batch.count * sizeof(*k->kept));
    enum weir_status status = k->kept == NULL
                                  ? handle_error(error, STATUS_NO_MEMORY, "out of memory")
                                  : weir_producer_open(k->client, k->store->stream, &options,
                                                       left_ms(k), &k->producer, error);
    for (size_t i = 0; status == WEIR_OK && i < k->batch.count; i++) {
        status = put_record(k, i, &packed, error);
    }
    return status != WEIR_OK ? status
                             : weir_producer_flush_within(k->producer, left_ms(k), NULL, error);
}

/* ---- older copies ---- */

static int by_position(const void *left, const void *right)
{
    const Weir__RejectedRecord *a = *(const Weir__RejectedRecord *const *)left;
    const Weir__RejectedRecord *b = *(const Weir__RejectedRecord *const *)right;
    const uint64_t of_a[] = {a->shard, a->generation, a->offset, a->sub_sequence, a->part};
    const uint64_t of_b[] = {b->shard, b->generation, b->offset, b->sub_sequence, b->part};
    for (size_t i = 0; i < sizeof(of_a) / sizeof(*of_a); i++) {
        if (of_a[i] != of_b[i]) {
            return of_a[i] < of_b[i] ? -1 : 1;
        }
    }
    return strcmp(a->message != NULL ? a->message->id : "",
                  b->message != NULL ? b->message->id : "");
}

static bool note_if_older(void *context, uint64_t id, const Weir__RejectedRecord *record)
{
    struct keeping *k = context;
    if (bsearch(&record, k->sorted, k->batch.count, sizeof(*k->sorted), by_position) != NULL) {
        k->is_out_of_memory = !ARRAY_ROOM(k->older, k->older_count, k->older_capacity);
        if (!k->is_out_of_memory) {
            k->older[k->older_count++] = id;
        }
    }
    return !k->is_out_of_memory;
}

/* `suspects` has the records that were open before this batch, and may have its positions. */
static enum weir_status replace_older(struct keeping *k, const Weir__RejectedReply *suspects,
                                      struct weir_error *error)
{
    k->sorted = arena_take(&k->arena, k->batch.count * sizeof(*k->sorted));
    if (k->sorted == NULL) {
        return handle_error(error, STATUS_NO_MEMORY, "out of memory");
    }
    memcpy(k->sorted, k->batch.records, k->batch.count * sizeof(*k->sorted));
    qsort(k->sorted, k->batch.count, sizeof(*k->sorted), by_position);
    const struct rejected_reading reading = {.visit = note_if_older, .context = k};
    enum weir_status status =
        rejected_read_extents(k->client, suspects, &reading, left_ms(k), error);
    if (k->is_out_of_memory) {
        return handle_error(error, STATUS_NO_MEMORY, "out of memory");
    }
    if (status != WEIR_OK || k->older_count == 0) {
        return status;
    }
    Weir__RejectedReply *reply = NULL;
    Weir__RejectedWork request = WEIR__REJECTED_WORK__INIT;
    request.action = WEIR__REJECTED_WORK__ACTION__REPLACE;
    request.store = k->store->id;
    request.ids = ids_pack(k->older, k->older_count, &k->arena, &request.n_ids);
    return rejected_call(k->client, &request.base, left_ms(k), &k->arena, &reply, error);
}

/* ---- all steps ---- */

static enum weir_status keep_batch(struct keeping *k, struct weir_error *error)
{
    enum weir_status status = prepare_store(k, error);
    status = status != WEIR_OK ? status : put_records(k, error);
    if (status != WEIR_OK) {
        return status;
    }
    Weir__RejectedReply *reply = NULL;
    Weir__RejectedWork request = WEIR__REJECTED_WORK__INIT;
    request.action = WEIR__REJECTED_WORK__ACTION__KEEP;
    request.store = k->store->id;
    request.kept = extents_pack(k->kept, k->batch.count, &k->arena, &request.n_kept);
    status = rejected_call(k->client, &request.base, left_ms(k), &k->arena, &reply, error);
    return status != WEIR_OK || reply->n_extents == 0 ? status : replace_older(k, reply, error);
}

enum weir_status rejected_keep(struct weir_client *client, const struct rejected_batch *batch,
                               uint32_t timeout_ms, struct weir_error *error)
{
    struct rejected_batch part = *batch;
    part.unread_since_ms = batch->unread_since_ms != 0 ? batch->unread_since_ms : UINT64_MAX;
    part.unread_since_ms = batch->is_retry ? UINT64_MAX : part.unread_since_ms;
    for (size_t i = 0; !batch->is_retry && i < batch->count; i++) {
        part.unread_since_ms = min_u64(part.unread_since_ms, batch->records[i]->arrival_ms);
    }
    enum weir_status status = WEIR_OK;
    for (size_t at = 0; status == WEIR_OK && at < batch->count; at += part.count) {
        part.records = batch->records + at;
        part.count = min_u64(batch->count - at, KEEP_RECORDS_MAX);
        AUTO(keeping_release)
        struct keeping k = {.client = client,
                            .batch = part,
                            .until_ms = clock_steady_ms() + handle_timeout(timeout_ms)};
        status = keep_batch(&k, error);
        if (status == WEIR_NOT_FOUND && k.store != NULL) { /* the next PREPARE tells why */
            status = error->status = WEIR_UNAVAILABLE;
        }
    }
    return status;
}
