#include "lib/kafka_batch/whole.h"

#include "base/check.h"
#include "lib/kafka_batch/kafka_batch.h"
#include "proto/wire/details.h"

enum status whole_wrap(const struct weir_record_details *details, struct bytes key,
                       struct bytes data, struct buf *out)
{
    const struct record_details wrapped = {
        .key = {.data = details->key, .size = details->key_size},
        .headers = bytes_of(details->headers, details->headers_size),
        .header_count = details->header_count,
        .created_ms = details->created_ms < 0 ? -1 : details->created_ms,
        .is_tombstone = details->is_tombstone};
    enum status status = details_append(&wrapped, &(struct record){.key = key}, 0, out);
    return status == STATUS_OK && data.size > 0 ? buf_append(out, data.data, data.size) : status;
}

void whole_transcode(struct bytes records, bool compresses, struct buf *out)
{
    struct kafka_builder builder = {.out = out};
    while (records.size > 0) {
        struct record record;
        struct record_details details;
        CHECK(record_next(&records, &record) == STATUS_OK);
        struct bytes value = record.data;
        CHECK(details_next(&value, &record, 0, &details));
        const struct kafka_record whole = {.key = details.key,
                                           .value = details.is_tombstone ? (struct bytes){0}
                                                    : value.size > 0     ? value
                                                                         : bytes_of_string(""),
                                           .time_ms = details.created_ms,
                                           .headers = details.headers,
                                           .header_count = details.header_count};
        if (builder.count == 0) {
            builder.time_ms = whole.time_ms < 0 ? 0 : (uint64_t)whole.time_ms;
        }
        /* Without memory, a worker's next life begins at the checkpoint again. */
        CHECK(kafka_builder_add_record(&builder, &whole) == STATUS_OK);
    }
    if (compresses) {
        kafka_builder_compress(&builder);
    }
    kafka_builder_finish(&builder);
}
