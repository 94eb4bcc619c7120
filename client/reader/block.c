#include "client/reader/block.h"

#include <stdlib.h>

#include "proto/net/keep.h"
#include "proto/schema/data.pb-c.h"
#include "proto/wire/batch.h"

struct reply_memory {
    _Atomic uint32_t blocks;
    void *batches;
};

bool weir_records_are_unreachable(const struct weir_records *records)
{
    return ((const struct records_block *)records)->is_unreachable;
}

bool weir_records_behind_is_upper_bound(const struct weir_records *records)
{
    return ((const struct records_block *)records)->lacks_gaps;
}

void weir_records_free(struct weir_records *records)
{
    while (records != NULL) {
        struct records_block *block = CONTAINER_OF(records, struct records_block, records);
        records = block->rest != NULL ? &block->rest->records : NULL;
        decoded_release(&block->decoded);
        if (block->memory != NULL && --block->memory->blocks == 0) {
            free(block->memory->batches);
            free(block->memory);
        }
        free(block->children);
        free(block);
    }
}

enum status records_block_new(struct session *session, const struct session_reply *reply,
                              struct records_block **out)
{
    Weir__ReadReply *body = weir__read_reply__unpack(NULL, reply->body.size, reply->body.data);
    if (body == NULL) {
        return STATUS_CORRUPT;
    }
    struct bytes batches = reply->attachment;
    struct records_block *block = malloc(sizeof(*block));
    if (block != NULL) {
        *block = (struct records_block){
            .size = batches.size,
            .commit = body->commit,
            .behind_ms = body->behind_ms,
            .behind_bytes = body->behind_bytes,
            .behind_gaps = body->behind_gaps,
            .lacks_gaps =
                !body->has_all_gaps && body->next_offset + body->behind_gaps < body->commit,
            .ended = body->ended,
            .details = {body->has_details, body->is_topic, body->partition}};
    }
    weir__read_reply__free_unpacked(body, NULL);
    struct reply_memory *memory = block != NULL ? malloc(sizeof(*memory)) : NULL;
    void *kept = memory != NULL ? session_keep(session, &batches) : NULL;
    if (kept == NULL) {
        free(memory);
        free(block);
        return STATUS_NO_MEMORY;
    }
    *memory = (struct reply_memory){.blocks = 1, .batches = kept};
    block->memory = memory;
    block->batches = batches;
    *out = block;
    return STATUS_OK;
}

/* The offsets that control batches take. Decoding reports any damage later. */
static uint64_t count_gaps(struct bytes batches)
{
    uint64_t gaps = 0;
    struct batch_header h;
    while (batch_header_decode(batches, &h) == STATUS_OK && batch_bytes(&h) <= batches.size) {
        gaps += (h.flags & BATCH_CONTROL) != 0 ? h.count : 0;
        batches = bytes_of(batches.data + batch_bytes(&h), batches.size - batch_bytes(&h));
    }
    return gaps;
}

NODISCARD static enum status split(struct records_block *block, size_t rest_size)
{
    struct records_block *rest = malloc(sizeof(*rest));
    if (rest == NULL) {
        return STATUS_NO_MEMORY;
    }
    block->batches.size -= rest_size;
    *rest = *block;
    rest->decoded = (struct decoded){0};
    rest->batches = bytes_of(block->batches.data + block->batches.size, rest_size);
    block->memory->blocks++;
    block->rest = rest;
    block->size = 0;
    block->behind_bytes += rest_size;
    block->behind_gaps += count_gaps(rest->batches);
    block->behind_ms += block->behind_ms == 0;
    block->ended = false;
    return STATUS_OK;
}

enum status records_block_decode(struct records_block *block, const struct decode_source *source)
{
    struct decode_source of_reply = *source;
    of_reply.details = block->details;
    enum status status = decode_batches(block->batches, &of_reply, &block->decoded);
    if (status == STATUS_OK && block->decoded.rest_size > 0) {
        status = split(block, block->decoded.rest_size);
    }
    if (status != STATUS_OK) {
        weir_records_free(&block->records);
    }
    return status;
}
