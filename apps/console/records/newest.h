/* The newest records of a stream, as rows for a list. */
#pragma once

#include "apps/console/records/reading.h"
#include "apps/console/request/fields.h"

enum { PREVIEW_BYTES = 256, ROW_KEY_BYTES = 1024 };

struct record_row {
    struct weir_read_record record; /* without its pointers */
    bool is_gzip, is_tombstone;
    int64_t partition, partition_offset; /* negative: it has none */
    size_t preview_size;
    uint8_t key[ROW_KEY_BYTES], preview[PREVIEW_BYTES];
    /* The beginnings of the key as people read it, if that is not the partition key, and of the data
     * that a schema has decoded; a size of 0: nothing. */
    bool is_key_decoded;
    size_t shown_key_size, decoded_size;
    uint8_t shown_key[PREVIEW_BYTES], decoded[PREVIEW_BYTES];
    const struct record_fields *fields;
    struct field_value values[FIELDS_MAX];
};

/* Rows with the columns of the call's parameter `fields`. NULL: the call has failed. */
struct record_row *record_rows_take(struct call *call, size_t count);
/* `row` is one of those, or zeroed: then it has no columns. */
void record_row_fill(struct record_row *row, const struct shown_record *shown);
/* The members of a RecordHead; and a whole RecordRow. */
void record_row_write_head(const struct record_row *row, struct json *json);
void record_row_write(const struct record_row *row, struct json *json);

/* Keeps the newest `wanted` (at least 1) of the records that it is offered. */
struct newest {
    struct record_row *rows; /* room for `wanted` */
    size_t wanted, count;
    uint64_t total; /* those offered, and those that newest_read() passed over */
};

void newest_offer(struct newest *newest, const struct shown_record *shown);
void newest_sort(struct newest *newest); /* oldest first */

/* Reads the ranges backwards, those that were written last first, and only as far as their records
 * could be among the newest. `stream` has its leaders' offsets. Reorders the ranges. Returns the number
 * of those that were not read by the call's deadline; the others are done. */
size_t newest_read(struct newest *newest, struct call *call, const struct weir_stream *stream,
                   struct range *ranges, size_t count);
/* The same for whole shards: all, or those of the parameters `shard` and `partition`. */
size_t newest_read_stream(struct newest *newest, struct call *call,
                          const struct weir_stream *stream);
