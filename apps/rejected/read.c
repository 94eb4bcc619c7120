/* Reads the records of a store by their ids. */
#include <stdlib.h>

#include "apps/rejected/cursor.h"
#include "apps/rejected/internal.h"
#include "base/cleanup.h"
#include "client/handle/handle.h"
#include "lib/flow/extents.h"
#include "proto/schema/in_arena.h"

/* NOT_FOUND: the record has made room while it was read. */
static enum weir_status join_pieces(const struct cursor *of_record, Weir__RejectedRecord *record,
                                    struct buf *data, struct weir_error *error)
{
    AUTO(cursor_release)
    struct cursor cursor = {.client = of_record->client,
                            .stream = of_record->stream,
                            .created_s = of_record->created_s,
                            .timeout_ms = of_record->timeout_ms};
    for (size_t i = 0; i < record->n_pieces; i++) {
        const struct weir_read_record *piece = NULL;
        enum weir_status status = cursor_find(&cursor, record->pieces[i], 0, &piece, error);
        if (status != WEIR_OK) {
            return status;
        }
        if (piece == NULL) {
            return handle_error(error, STATUS_NOT_FOUND,
                                "a rejected record has expired while it was read");
        }
        if (buf_append(data, piece->data, piece->data_size) != STATUS_OK) {
            return handle_error(error, STATUS_NO_MEMORY, "out of memory");
        }
    }
    record->data = (ProtobufCBinaryData){data->size, data->data};
    record->n_pieces = 0;
    return WEIR_OK;
}

/* *goes_on is what the visitor has said. */
static enum weir_status visit_id(struct cursor *cursor, const struct rejected_reading *reading,
                                 uint64_t id, bool *goes_on, struct weir_error *error)
{
    AUTO(arena_release) struct arena arena = {0};
    AUTO(buf_release) struct buf data = {0};
    const struct weir_read_record *stored = NULL;
    enum weir_status status = cursor_find(cursor, id, 0, &stored, error);
    if (stored == NULL) {
        if (status == WEIR_OK && reading->missing != NULL) {
            ++*reading->missing;
        }
        return status;
    }
    Weir__RejectedRecord *record =
        weir__rejected_record__unpack(IN_ARENA(&arena), stored->data_size, stored->data);
    if (record == NULL) {
        return handle_error(error, arena.failed ? STATUS_NO_MEMORY : STATUS_CORRUPT,
                            "record %llu of stream %s cannot be decoded", (unsigned long long)id,
                            cursor->stream);
    }
    status = record->n_pieces > 0 ? join_pieces(cursor, record, &data, error) : WEIR_OK;
    *goes_on = status == WEIR_OK && reading->visit(reading->context, id, record);
    return status;
}

static int by_id(const void *a, const void *b)
{
    uint64_t left = *(const uint64_t *)a, right = *(const uint64_t *)b;
    return (left > right) - (left < right);
}

enum weir_status rejected_read_extents(struct weir_client *client, const Weir__RejectedReply *reply,
                                       const struct rejected_reading *reading, uint32_t timeout_ms,
                                       struct weir_error *error)
{
    size_t most = 1, count = 0;
    bool is_valid = reply->n_stores == 1;
    for (size_t i = 0; is_valid && i < reply->n_extents; i++) {
        const Weir__RejectedExtent *extent = reply->extents[i];
        is_valid = ids_are_valid(extent->open) && extent->ordered.len == EXTENT_BITS_BYTES;
        most += is_valid ? ids_count(extent->open->bits.data) + ids_count(extent->ordered.data) : 0;
    }
    AUTO(free_pointer) uint64_t *ids = is_valid ? malloc(most * sizeof(*ids)) : NULL;
    if (ids == NULL) {
        return handle_error(error, STATUS_INTERNAL,
                            "the controller's answer is malformed, or memory ran out");
    }
    for (size_t i = 0; i < reply->n_extents; i++) {
        const Weir__RejectedExtent *extent = reply->extents[i];
        count += ids_list(extent->open->first,
                          reading->only_ordered ? extent->ordered.data : extent->open->bits.data,
                          ids + count);
    }
    qsort(ids, count, sizeof(*ids), by_id); /* the extents of two workers can interleave */
    AUTO(cursor_release)
    struct cursor cursor = {.client = client,
                            .stream = reply->stores[0]->stream,
                            .created_s = reply->stores[0]->created_s,
                            .timeout_ms = timeout_ms};
    enum weir_status status = WEIR_OK;
    bool goes_on = true;
    for (size_t i = 0; status == WEIR_OK && goes_on && i < count; i++) {
        if (ids[i] >= reading->from_id) {
            status = visit_id(&cursor, reading, ids[i], &goes_on, error);
        }
    }
    return status;
}

enum weir_status rejected_read(struct weir_client *client, const struct rejected_reading *reading,
                               uint32_t timeout_ms, struct weir_error *error)
{
    AUTO(arena_release) struct arena arena = {0};
    Weir__RejectedReply *reply = NULL;
    Weir__RejectedControl request = WEIR__REJECTED_CONTROL__INIT;
    request.action = WEIR__REJECTED_CONTROL__ACTION__GET;
    request.store = reading->store;
    enum weir_status status =
        rejected_call(client, &request.base, timeout_ms, &arena, &reply, error);
    return status != WEIR_OK ? status
                             : rejected_read_extents(client, reply, reading, timeout_ms, error);
}
