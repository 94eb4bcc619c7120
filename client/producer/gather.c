/* From a put to a batch. */
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/minmax.h"
#include "client/producer/producer.h"

struct producer_batch *producer_batch_new(struct lane *lane)
{
    struct producer_batch *batch = calloc(1, sizeof(*batch));
    if (batch != NULL) {
        batcher_batch_init(&batch->gathered);
        batch->lane = lane;
        batch->early_ms = UINT64_MAX;
        list_init(&batch->outstanding);
        list_init(&batch->done);
    }
    return batch;
}

void producer_batch_free(struct producer_batch *batch)
{
    encoded_release(&batch->encoded);
    batcher_batch_release(&batch->gathered);
    free(batch);
}

uint64_t producer_until(const struct batcher_token *token)
{
    uint64_t now_us = clock_steady_us();
    uint64_t age_ms = (put_clock(now_us) - token->put_at) / 10;
    uint64_t left_ms = age_ms < token->timeout_ms ? token->timeout_ms - age_ms : 0;
    return now_us / 1000 + left_ms;
}

uint64_t producer_cost(const struct record *record)
{
    return record->key.size + record->data.size + RECORD_HEADER_BYTES +
           sizeof(struct batcher_token);
}

/* A batch is usually as large as the one before. Growing it step by step would copy every record once
 * more, into twice the memory. */
static void reserve_like_last(const struct lane *lane, struct producer_batch *fresh)
{
    struct buf *buf = &fresh->gathered.builder.buf;
    size_t bytes = min_u64(lane->last_bytes, lane->batcher.limits.batch_bytes) / 8 * 9;
    buf->data = bytes > 0 ? malloc(bytes) : NULL;
    buf->capacity = buf->data != NULL ? bytes : 0;
}

enum status producer_gather(struct lane *lane, const struct record *record,
                            struct batcher_token token, uint64_t now, struct producer_batch *before,
                            bool *out_news)
{
    struct weir_producer *producer = lane->producer;
    struct producer_batch *fresh = NULL;
    if (batcher_needs_batch(&lane->batcher, record, now)) {
        fresh = producer_batch_new(lane);
        if (fresh == NULL) {
            return STATUS_NO_MEMORY;
        }
        reserve_like_last(lane, fresh);
    }
    enum status status = batcher_add(&lane->batcher, record, token, now,
                                     fresh != NULL ? &fresh->gathered : NULL, out_news);
    if (status != STATUS_OK) {
        if (fresh != NULL) {
            producer_batch_free(fresh);
        }
        return status;
    }
    if (fresh != NULL && before != NULL) {
        fresh->number = before->number; /* a flush that waits for that one waits for this */
        list_push(&before->outstanding, &fresh->outstanding);
        memcpy(fresh->history, before->history, sizeof(fresh->history));
        fresh->attempts = before->attempts;
    } else if (fresh != NULL) {
        fresh->number = ++producer->next_number;
        list_push(&producer->outstanding, &fresh->outstanding);
    }
    /* The record is in the open batch now, which is `fresh` if there was need for one. */
    struct producer_batch *batch =
        CONTAINER_OF(lane->batcher.open, struct producer_batch, gathered);
    lane->last_bytes = batch_builder_size(&batch->gathered.builder);
    batch->bytes += producer_cost(record);
    uint64_t until_ms = token.timeout_ms == 0 ? UINT64_MAX : producer_until(&token);
    *out_news |= until_ms < batch->early_ms;
    batch->early_ms = until_ms < batch->early_ms ? until_ms : batch->early_ms;
    return STATUS_OK;
}
