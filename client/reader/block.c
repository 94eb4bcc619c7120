#include "client/reader/block.h"

#include <stdlib.h>

#include "proto/net/keep.h"
#include "proto/schema/data.pb-c.h"

void weir_records_free(struct weir_records *records)
{
    if (records != NULL) {
        struct records_block *block = CONTAINER_OF(records, struct records_block, records);
        decoded_release(&block->decoded);
        free(block->batches);
        free(block->children);
        free(block);
    }
}

enum status records_block_new(struct session *session, const struct session_reply *reply,
                              const struct decode_source *source, struct records_block **out)
{
    Weir__ReadReply *body = weir__read_reply__unpack(NULL, reply->body.size, reply->body.data);
    if (body == NULL) {
        return STATUS_CORRUPT;
    }
    struct bytes batches = reply->attachment;
    struct records_block *block = malloc(sizeof(*block));
    if (block != NULL) {
        *block = (struct records_block){.size = batches.size,
                                        .commit = body->commit,
                                        .behind_ms = body->behind_ms,
                                        .behind_bytes = body->behind_bytes,
                                        .behind_gaps = body->behind_gaps,
                                        .ended = body->ended};
    }
    weir__read_reply__free_unpacked(body, NULL);
    if (block == NULL) {
        return STATUS_NO_MEMORY;
    }
    block->batches = session_keep(session, &batches);
    enum status status = block->batches == NULL ? STATUS_NO_MEMORY
                                                : decode_batches(batches, source, &block->decoded);
    if (status != STATUS_OK) {
        weir_records_free(&block->records);
        return status;
    }
    *out = block;
    return STATUS_OK;
}
