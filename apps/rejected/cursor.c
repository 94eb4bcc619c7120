#include "apps/rejected/cursor.h"

#include "base/clock.h"
#include "client/handle/handle.h"

enum { CURSOR_SKIPS_MAX = 4096 /* records; a new reader is faster than more */ };

void cursor_release(struct cursor *cursor)
{
    weir_records_free(cursor->page);
    weir_reader_close(cursor->reader);
    cursor->page = NULL;
    cursor->reader = NULL;
}

static enum weir_status cursor_open(struct cursor *cursor, uint64_t offset,
                                    struct weir_error *error)
{
    char number[WEIR_SEQUENCE_NUMBER_BYTES];
    cursor_release(cursor);
    weir_sequence_number(&(struct weir_position){.shard_created_s = cursor->created_s,
                                                 .shard = cursor->shard,
                                                 .offset = offset},
                         number);
    const struct weir_reader_options options = {.from = WEIR_AT_SEQUENCE_NUMBER,
                                                .sequence_number = number,
                                                .confirm_tip = true,
                                                .deaggregate = cursor->deaggregates,
                                                .uncounted = true};
    return weir_reader_open_detailed(cursor->client, cursor->stream, cursor->shard, &options,
                                     cursor->timeout_ms, &cursor->reader, error);
}

enum weir_status cursor_find(struct cursor *cursor, uint64_t offset, uint32_t sub_sequence,
                             const struct weir_read_record **out, struct weir_error *error)
{
    const uint64_t until_ms = clock_steady_ms() + handle_timeout(cursor->timeout_ms);
    bool is_far = cursor->page == NULL || offset > cursor->page->next_offset + CURSOR_SKIPS_MAX;
    enum weir_status status = is_far ? cursor_open(cursor, offset, error) : WEIR_OK;
    *out = NULL;
    while (status == WEIR_OK) {
        const struct weir_records *page = cursor->page;
        for (; page != NULL && cursor->at < page->count; cursor->at++) {
            const struct weir_read_record *record = &page->records[cursor->at];
            if (record->position.offset > offset ||
                (record->position.offset == offset && record->sub_sequence >= sub_sequence)) {
                *out = record->position.offset == offset && record->sub_sequence == sub_sequence
                           ? record
                           : NULL;
                return WEIR_OK;
            }
        }
        if (page != NULL && (page->at_tip || page->ended)) {
            return WEIR_OK;
        }
        if (clock_steady_ms() >= until_ms) {
            return handle_error(error, STATUS_UNAVAILABLE,
                                "stream %s cannot be read now: see weirctl health", cursor->stream);
        }
        weir_records_free(cursor->page);
        cursor->page = NULL;
        cursor->at = 0;
        status = weir_reader_get(cursor->reader, 1000, &cursor->page, error);
    }
    return status;
}
