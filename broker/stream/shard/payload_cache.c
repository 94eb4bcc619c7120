#include "broker/stream/shard/payload_cache.h"

#include <stdlib.h>
#include <string.h>

void kept_init(struct kept *kept)
{
    *kept = (struct kept){0};
    list_init(&kept->batches);
}

void kept_let_go(struct kept_batch *batch)
{
    if (batch != NULL && --batch->holders == 0) {
        buf_release(&batch->buf);
        free(batch);
    }
}

void kept_forget(struct kept_batch *batch)
{
    struct kept *kept = batch->kept;
    if (kept != NULL) {
        idmap_remove(&kept->by_token, &batch->by_token);
        kept->bytes -= batch->buf.size;
        list_remove(&batch->node);
        batch->kept = NULL;
        kept_let_go(batch);
    }
}

static struct kept_batch *oldest(const struct kept *kept)
{
    return CONTAINER_OF(kept->batches.next, struct kept_batch, node);
}

void kept_release(struct kept *kept)
{
    while (kept->by_token.count > 0) {
        kept_forget(oldest(kept));
    }
    idmap_clear(&kept->by_token);
}

static uint64_t key_of(const struct batch_header *h)
{
    return get_u64(h->dedup_token) ^ h->payload_crc;
}

struct kept_batch *kept_new(struct buf *batch)
{
    if (batch->size < BATCH_HEADER_BYTES + (size_t)KEPT_PAYLOAD_MIN ||
        batch->size > KEPT_BYTES_MAX) {
        return NULL;
    }
    struct kept_batch *b = calloc(1, sizeof(*b));
    if (b == NULL) {
        return NULL;
    }
    *b = (struct kept_batch){.buf = *batch, .holders = 1};
    *batch = (struct buf){0};
    memcpy(b->header, b->buf.data, sizeof(b->header));
    return b;
}

bool kept_claim(struct kept_batch *batch, const struct kept *kept)
{
    if (batch->claimed == NULL) {
        batch->claimed = kept;
    }
    return batch->claimed == kept;
}

void kept_copy(const struct kept_batch *batch, uint8_t *out)
{
    memcpy(out, batch->header, BATCH_HEADER_BYTES);
    memcpy(out + BATCH_HEADER_BYTES, batch->buf.data + BATCH_HEADER_BYTES,
           batch->buf.size - BATCH_HEADER_BYTES);
}

void kept_abandon(struct kept_batch *batch)
{
    batch->is_abandoned = true;
}

void kept_insert(struct kept *kept, struct kept_batch *batch)
{
    struct batch_header h;
    if (batch->kept != NULL || batch->is_abandoned ||
        batch_header_decode(bytes_of(batch->header, sizeof(batch->header)), &h) != STATUS_OK) {
        return;
    }
    LIST_FOR_EACH_SAFE (node, &kept->batches) {
        struct kept_batch *old = CONTAINER_OF(node, struct kept_batch, node);
        if (!old->is_abandoned && kept->bytes + batch->buf.size <= KEPT_BYTES_MAX) {
            break;
        }
        kept_forget(old);
    }
    batch->holders++;
    batch->kept = kept;
    list_push(&kept->batches, &batch->node);
    batch->by_token.key = key_of(&h);
    idmap_insert(&kept->by_token, &batch->by_token);
    kept->bytes += batch->buf.size;
}

struct kept_batch *kept_find(const struct kept *kept, const struct batch_header *h)
{
    IDMAP_FOR_KEY (node, &kept->by_token, key_of(h)) {
        struct kept_batch *b = CONTAINER_OF(node, struct kept_batch, by_token);
        struct batch_header own;
        if (b->buf.size == batch_bytes(h) &&
            batch_header_decode(buf_bytes(&b->buf), &own) == STATUS_OK &&
            memcmp(own.dedup_token, h->dedup_token, sizeof(own.dedup_token)) == 0 &&
            own.payload_crc == h->payload_crc) {
            return b;
        }
    }
    return NULL;
}
