/* The core's records become batches of the shard.
 *
 * Nobody else appends during a leadership, so a record's offset is known before the shard has it.
 * What the shard cannot take for the moment waits here, in order, and new calls wait behind it. */
#include <stdlib.h>

#include "broker/queue/leader/internal.h"

enum {
    /* Unless one call or one record is larger. The cache holds two batches for each run that is
     * being received from: one of pages, one of bodies. */
    BATCH_BYTES = 32 * 1024,
    SPARE_BYTES = 256 * 1024,
};

struct outgoing_batch {
    struct list node;
    struct shard_put put;
    struct leadership *leadership;
    struct batch_builder builder;
    struct batch_header header; /* once it is sealed */
    uint64_t base, producer;
    uint8_t token[BATCH_TOKEN_BYTES];
    uint32_t missing; /* records that belong to its token and are still to come */
};

static void batch_free(struct outgoing_batch *batch)
{
    if (batch != NULL) {
        batch_builder_release(&batch->builder);
        free(batch);
    }
}

static void on_put_done(struct shard_put *put)
{
    struct outgoing_batch *batch = CONTAINER_OF(put, struct outgoing_batch, put);
    struct leadership *l = batch->leadership;
    l->outbox.pending_bytes -= batch_bytes(&batch->header);
    if (put->status != STATUS_OK) {
        l->shard = NULL;
    }
    if (put->status != STATUS_OK || l->conditions.congested) {
        host_wake(l->host);
    }
    batch_free(batch);
    leadership_unref(l);
}

/* The shard must not take it for a retry: the core has applied its records. */
static void name_batch(const struct shard *shard, struct outgoing_batch *batch)
{
    struct batch_header *h = &batch->header;
    struct producer_newest newest;
    struct token_batch original;
    memcpy(h->dedup_token, batch->token, sizeof(batch->token));
    if (h->producer_id == 0 && shard_find_original(shard, h, &original) != STATUS_OK) {
        memset(h->dedup_token, 0, sizeof(h->dedup_token));
    } else if (h->producer_id != 0 &&
               producer_table_newest(shard->producers, h->producer_id, &newest)) {
        h->producer_seq = newest.next_seq;
    }
    batch_header_encode(h, batch->builder.buf.data);
}

NODISCARD static enum status put(struct leadership *l, struct outgoing_batch *batch,
                                 struct error *error)
{
    if (l->shard->end != batch->base) {
        return error_set(error, STATUS_INTERNAL, "something else was appended to the ledger");
    }
    name_batch(l->shard, batch);
    batch->put = (struct shard_put){.is_own = true,
                                    .checked = true,
                                    .third_ms = l->set->options.third_copy_ms,
                                    .done = on_put_done};
    enum status status = shard_put(l->shard, buf_bytes(&batch->builder.buf), &batch->put, error);
    if (status != STATUS_OK) {
        return status;
    }
    CHECK(!batch->put.duplicate);
    l->references++;
    list_remove(&batch->node);
    if (l->outbox.spare.data == NULL && batch->builder.buf.capacity <= SPARE_BYTES) {
        l->outbox.spare = batch->builder.buf;
        batch->builder.buf = (struct buf){0};
    }
    batch_builder_release(&batch->builder);
    return STATUS_OK;
}

static void put_sealed(struct leadership *l)
{
    struct outbox *outbox = &l->outbox;
    struct error error;
    enum status status = STATUS_OK;
    while (status == STATUS_OK && l->shard != NULL && !list_empty(&outbox->sealed)) {
        status = put(l, CONTAINER_OF(outbox->sealed.next, struct outgoing_batch, node), &error);
    }
    outbox->blocked = status;
    l->set->is_blocked |= status == STATUS_BUSY;
    if (status != STATUS_OK && status != STATUS_BUSY && status != STATUS_NO_QUORUM &&
        status != STATUS_DISK_FULL) {
        leadership_fail(l, status, error.text);
    }
}

void outbox_flush(struct leadership *l)
{
    struct outbox *outbox = &l->outbox;
    struct outgoing_batch *batch = outbox->open;
    if (l->shard != NULL && batch != NULL && batch->missing == 0) {
        struct bytes bytes = batch_builder_finish(&batch->builder, batch->producer, 0, 0);
        enum status status = batch_header_decode(bytes, &batch->header);
        CHECK(status == STATUS_OK);
        outbox->open = NULL;
        outbox->pending_bytes += bytes.size;
        list_push(&outbox->sealed, &batch->node);
    }
    put_sealed(l);
}

/* NULL: the leadership ends. */
static struct outgoing_batch *open_batch(struct leadership *l)
{
    struct outbox *outbox = &l->outbox;
    outbox_flush(l);
    struct outgoing_batch *batch = l->shard == NULL ? NULL : calloc(1, sizeof(*batch));
    if (batch == NULL) {
        leadership_fail(l, STATUS_NO_MEMORY, status_text(STATUS_NO_MEMORY));
        return NULL;
    }
    CHECK(outbox->open == NULL);
    batch->leadership = l;
    batch->base = outbox->end;
    batch->builder.buf = outbox->spare;
    batch_builder_reset(&batch->builder);
    outbox->spare = (struct buf){0};
    outbox->open = batch;
    return batch;
}

static bool has_room(const struct outgoing_batch *batch, size_t bytes)
{
    return batch->missing > 0 || (batch->builder.count < BATCH_RECORDS_MAX &&
                                  batch_builder_size(&batch->builder) + bytes <= BATCH_BYTES);
}

void outbox_append(void *context, struct bytes record)
{
    struct leadership *l = context;
    struct outgoing_batch *batch = l->outbox.open;
    if (batch == NULL || !has_room(batch, record.size)) {
        batch = open_batch(l);
    }
    if (batch == NULL || l->shard == NULL) {
        return;
    }
    enum status status =
        batch_builder_add(&batch->builder, &(struct record){.key = record_no_key, .data = record});
    if (status != STATUS_OK) {
        leadership_fail(l, status, status_text(status));
        return;
    }
    l->outbox.end++;
    if (batch->missing > 0 && --batch->missing == 0) {
        outbox_flush(l); /* the shard knows the token before the next call comes */
    }
}

void outbox_begin_call(void *context, const uint8_t *token, uint32_t count)
{
    struct outgoing_batch *batch = count == 0 ? NULL : open_batch(context);
    if (batch != NULL) {
        memcpy(batch->token, token, sizeof(batch->token));
        batch->missing = count;
    }
}

void outbox_end_snapshot(void *context, uint64_t begin)
{
    struct outgoing_batch *batch = open_batch(context);
    if (batch != NULL) {
        batch->producer = SNAPSHOT_PRODUCER;
        put_u64(batch->token, begin);
        put_u64(batch->token + 8, SNAPSHOT_PRODUCER);
        batch->missing = 1;
    }
}

void outbox_release(struct outbox *outbox)
{
    LIST_FOR_EACH_SAFE (node, &outbox->sealed) {
        batch_free(CONTAINER_OF(node, struct outgoing_batch, node));
    }
    list_init(&outbox->sealed);
    batch_free(outbox->open);
    outbox->open = NULL;
    buf_release(&outbox->spare);
}
