/* Finds records of one shard at rising positions. One thread; all calls block. */
#pragma once

#include <weir/details.h>

/* The caller sets the first fields, and zeroes the others. */
struct cursor {
    struct weir_client *client;
    const char *stream;
    uint32_t shard;
    uint64_t created_s; /* of the shard */
    uint32_t timeout_ms;
    bool deaggregates;

    struct weir_reader *reader;
    struct weir_records *page;
    size_t at; /* in the page */
};
void cursor_release(struct cursor *cursor);

/* *out is page->records[at], until the next call; NULL: the shard no longer has that record. */
WEIR_NODISCARD enum weir_status cursor_find(struct cursor *cursor, uint64_t offset,
                                            uint32_t sub_sequence,
                                            const struct weir_read_record **out,
                                            struct weir_error *error);
