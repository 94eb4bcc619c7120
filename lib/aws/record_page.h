/* The body of a GetRecords response or a SubscribeToShard event, written record by record. It has the
 * bytes that api_encode() gives for the same values, but needs no tree and no copy of the data. Pure.
 * A lack of memory is reported by record_page_end(). */
#pragma once

#include "lib/aws/api.h"

enum { RECORD_PAGE_SEQUENCE_DIGITS = 56, RECORD_PAGE_TIME_BYTES = 24 };

struct page_record {
    const char *sequence; /* RECORD_PAGE_SEQUENCE_DIGITS digits */
    int64_t arrival_ms;
    struct bytes data, key; /* an empty key is left out */
    bool is_encrypted;
};

/* Zeroed before its use. */
struct record_page {
    struct buf out; /* the caller's, who may have put something into it before */

    /* Private. */
    enum api_encoding encoding;
    size_t begin;
    uint32_t count;
    bool failed;
    int64_t time_ms; /* the last record's arrival, and its encoding */
    uint8_t time[RECORD_PAGE_TIME_BYTES];
    size_t time_size;
};

void record_page_begin(struct record_page *page, enum api_encoding encoding);
/* Optional: makes room at once for `count` more records with about `bytes` of data and keys. A large
 * page takes its memory from base/buf_pool.h. */
void record_page_reserve(struct record_page *page, size_t count, size_t bytes);
/* At most 65,535 times. Nothing of the record is borrowed. */
void record_page_add(struct record_page *page, const struct page_record *record);
/* `rest` is a structure of the 1 to 22 members that follow Records; NULL: an arena has failed. */
NODISCARD enum status record_page_end(struct record_page *page, const struct value *rest);

/* The same two for a page that is a whole message of an event stream. It is moved or appended to
 * *events. Errors as in event_stream.h. */
void record_page_begin_event(struct record_page *page);
NODISCARD enum status record_page_end_event(struct record_page *page, const struct value *rest,
                                            struct buf *events);
