/* Reads rejected records from their source again, for a flow that has only their positions. */
#include <stdlib.h>

#include <weir/admin.h>

#include "apps/rejected/cursor.h"
#include "apps/rejected/internal.h"
#include "base/cleanup.h"
#include "client/handle/handle.h"

static int by_place(const void *left, const void *right)
{
    const Weir__RejectedRecord *a = *(Weir__RejectedRecord *const *)left;
    const Weir__RejectedRecord *b = *(Weir__RejectedRecord *const *)right;
    return a->shard != b->shard ? (a->shard > b->shard) - (a->shard < b->shard)
           : a->offset != b->offset
               ? (a->offset > b->offset) - (a->offset < b->offset)
               : (a->sub_sequence > b->sub_sequence) - (a->sub_sequence < b->sub_sequence);
}

static enum weir_status fetch_record(struct cursor *cursor, const struct weir_stream *stream,
                                     Weir__RejectedRecord *record, struct arena *arena,
                                     struct weir_error *error)
{
    const struct weir_shard *shard = &stream->shards[record->shard];
    const struct weir_read_record *found = NULL;
    struct weir_position first;
    if (strcmp(shard->state, "DELETED") == 0 ||
        weir_sequence_number_parse(shard->first_sequence_number, &first) != WEIR_OK) {
        return WEIR_OK;
    }
    if (cursor->shard != record->shard) {
        cursor_release(cursor);
    }
    cursor->shard = record->shard;
    cursor->created_s = first.shard_created_s;
    enum weir_status status =
        cursor_find(cursor, record->offset, record->sub_sequence, &found, error);
    status = status == WEIR_NOT_FOUND ? WEIR_OK : status; /* the shard has just expired */
    if (found != NULL) {
        rejected_set_record(record, found, weir_records_details(cursor->page, cursor->at), arena);
        rejected_own_content(record, arena);
    }
    return arena->failed ? handle_error(error, STATUS_NO_MEMORY, "out of memory") : status;
}

enum weir_status rejected_fetch(struct weir_client *client, const char *source,
                                Weir__RejectedRecord **records, size_t count, uint32_t timeout_ms,
                                struct arena *arena, struct weir_error *error)
{
    AUTO(cursor_release)
    struct cursor cursor = {
        .client = client, .stream = source, .timeout_ms = timeout_ms, .deaggregates = true};
    struct weir_stream *stream = NULL;
    enum weir_status status =
        weir_stream_describe(client, source, false, timeout_ms, &stream, error);
    qsort(records, count, sizeof(*records), by_place);
    for (size_t i = 0; status == WEIR_OK && i < count; i++) {
        if (records[i]->shard < stream->shard_count && records[i]->shard_created_s == 0) {
            status = fetch_record(&cursor, stream, records[i], arena, error);
        }
    }
    weir_stream_free(stream);
    return status;
}
