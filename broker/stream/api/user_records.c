#include "broker/stream/api/user_records.h"

#include "base/check.h"
#include "base/minmax.h"

/* A converted batch can be far larger than the stored one, because an aggregate has each key once.
 * So the first is whole only up to this size. Smaller parts would each cost a decompression of it. */
enum { FIRST_BATCH_BYTES = 1024 * 1024 };

struct user_records user_records_open(struct user_coders coders, const struct batch_header *h,
                                      struct bytes payload, struct hash_range range)
{
    struct user_records records = {
        .header = h, .range = range, .ordinal = batch_ordinal_begin(h), .offset = h->base_offset};
    if (h->ordinals > 0) {
        records.status = h->codec == CODEC_KAFKA
                             ? kafka_records_open(coders.kafka, h, payload, &records.kafka)
                             : codec_open(coders.native, h, payload, &records.rest);
    }
    return records;
}

void user_records_release(struct user_records *records)
{
    if (records->aggregate.count != 0) {
        kpl_release(&records->aggregate);
        records->aggregate.count = 0;
    }
}

static bool next_of_kafka(struct user_records *records, struct user_record *out)
{
    struct kafka_record record;
    if (!kafka_records_next(&records->kafka, &record)) {
        records->status = STATUS_CORRUPT;
        return false;
    }
    *out = (struct user_record){.key = record.key,
                                .value = record.value,
                                .offset = records->offset++,
                                .created_ms = record.time_ms};
    return true;
}

/* Empty data are not a tombstone. */
static struct bytes not_null(struct bytes data)
{
    return data.data != NULL ? data : bytes_of("", 0);
}

static bool next_of_aggregate(struct user_records *records, struct user_record *out)
{
    struct kpl_record record;
    while (records->aggregate.count != 0 && kpl_next(&records->aggregate, &record)) {
        if (kpl_in_range(&record, records->range)) {
            *out = (struct user_record){.key = not_null(record.key),
                                        .value = not_null(record.data),
                                        .offset = records->offset - 1,
                                        .sub_sequence = record.sub_sequence};
            return true;
        }
    }
    user_records_release(records);
    return false;
}

static bool next_of_native(struct user_records *records, struct user_record *out)
{
    while (!next_of_aggregate(records, out)) {
        struct record record;
        struct kpl_view view;
        enum status status = record_next(&records->rest, &record);
        status = status == STATUS_OK ? kpl_open(record.data, &view) : STATUS_CORRUPT;
        records->offset++;
        if (status == STATUS_INVALID) {
            *out = (struct user_record){.key = record_has_key(&record) ? record.key
                                                                       : (struct bytes){0},
                                        .value = not_null(record.data),
                                        .offset = records->offset - 1};
            break;
        }
        if (status != STATUS_OK) {
            records->status = status;
            return false;
        }
        records->aggregate = view;
    }
    out->created_ms = (int64_t)records->header->append_ms;
    return true;
}

bool user_records_next(struct user_records *records, struct user_record *out)
{
    const struct batch_header *h = records->header;
    if (records->status != STATUS_OK || records->ordinal >= h->ordinal_end ||
        !(h->codec == CODEC_KAFKA ? next_of_kafka : next_of_native)(records, out)) {
        return false;
    }
    out->ordinal = records->ordinal++;
    return true;
}

/* ---- copies ---- */

static bool fits(const struct user_copy *copy, size_t more)
{
    return copy->out->size + more <= copy->max_bytes || (copy->may_exceed && copy->out->size == 0);
}

NODISCARD static enum status convert(struct user_coders coders, const struct batch_header *h,
                                     struct bytes payload, struct user_copy *copy)
{
    struct user_copy limits = *copy;
    if (copy->may_exceed && copy->out->size == 0) {
        limits.max_bytes = max_u64(copy->max_bytes, FIRST_BATCH_BYTES);
    }
    struct kafka_builder builder = {.out = copy->out,
                                    .base_offset = max_u64(copy->ordinal, batch_ordinal_begin(h)),
                                    .leader_epoch = h->epoch,
                                    .time_ms = h->append_ms,
                                    .uses_append_time = copy->uses_append_time};
    struct user_records records = user_records_open(coders, h, payload, copy->range);
    struct user_record record;
    enum status status = STATUS_OK;
    while (status == STATUS_OK && user_records_next(&records, &record)) {
        if (record.ordinal < copy->ordinal) {
            continue;
        }
        size_t bytes = record.key.size + record.value.size;
        size_t header = builder.count == 0 ? KAFKA_BATCH_HEADER_BYTES : 0;
        status = fits(&limits, header + KAFKA_RECORD_OVERHEAD_MAX + bytes)
                     ? kafka_builder_add(&builder, record.key, record.value)
                     : STATUS_BUSY;
        if (status == STATUS_OK) {
            copy->ordinal = record.ordinal + 1;
            copy->data_bytes += bytes;
            copy->count++;
        }
    }
    kafka_builder_finish(&builder);
    user_records_release(&records);
    return status == STATUS_OK ? records.status : status;
}

enum status user_records_copy(struct user_coders coders, const struct batch_header *h,
                              struct bytes payload, struct user_copy *copy)
{
    CHECK(h->ordinal_end > copy->ordinal);
    if (h->ordinals > 0 && h->codec != CODEC_KAFKA) {
        return convert(coders, h, payload, copy);
    }
    if (!fits(copy, h->ordinals > 0 ? payload.size : KAFKA_BATCH_HEADER_BYTES)) {
        return STATUS_BUSY;
    }
    enum status status =
        h->ordinals > 0
            ? kafka_payload_copy(h, payload, batch_ordinal_begin(h), copy->out)
            : kafka_batch_append_empty(copy->ordinal, h->ordinal_end, h->epoch, copy->out);
    if (status == STATUS_OK) {
        copy->data_bytes += h->ordinals > 0 ? kafka_payload_data_bytes(payload) : 0;
        copy->count += h->ordinals;
        copy->ordinal = h->ordinal_end;
    }
    return status;
}
