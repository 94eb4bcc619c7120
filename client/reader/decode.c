#include "client/reader/decode.h"

#include <stdlib.h>

#include "base/check.h"

#include "proto/wire/batch.h"
#include "proto/wire/details.h"
#include "proto/wire/erased_keys.h"
#include "proto/wire/kpl.h"

void decoded_release(struct decoded *decoded)
{
    free(decoded->records);
    free(decoded->details);
    free(decoded->plain);
    *decoded = (struct decoded){0};
}

static bool is_wanted(const struct batch_header *h, const struct decode_source *source)
{
    return (h->flags & BATCH_CONTROL) == 0 && batch_end(h) > source->offset;
}

static bool exceeds(const struct decode_source *source, size_t plain, size_t records)
{
    const size_t each = sizeof(struct weir_read_record) +
                        (source->details.are_sent ? sizeof(struct weir_record_details) : 0);
    return source->decoded_max != 0 && plain + records * each > source->decoded_max;
}

static bool is_compressed(const struct batch_header *h)
{
    return h->codec == CODEC_ZSTD || h->codec == CODEC_LZ4;
}

/* What all batches will take. *bytes is cut behind the last one that may come. */
struct survey {
    size_t records, plain;
};

NODISCARD static enum status check_batch(const struct batch_header *h, struct bytes payload,
                                         const struct decode_source *source)
{
    if (h->shard != source->shard) {
        return STATUS_CORRUPT;
    }
    if ((h->flags & ~(unsigned)BATCH_CONTROL) != 0) {
        return STATUS_UNSUPPORTED;
    }
    if (h->codec != CODEC_NONE && !is_compressed(h) &&
        !(h->codec == BATCH_CODEC_DETAILED && source->details.are_sent)) {
        return STATUS_UNSUPPORTED;
    }
    return codec_plain_bytes(h, payload) > 0 ? STATUS_OK : STATUS_CORRUPT;
}

/* Checks all batches and counts the records that are wanted. */
NODISCARD static enum status look_over(struct bytes *bytes, const struct decode_source *source,
                                       struct decoded *out, struct survey *out_survey)
{
    struct survey survey = {0};
    struct bytes rest = *bytes;
    uint64_t next = source->offset;
    bool first = true;
    out->data_key = 0;
    out->lost = false;
    while (rest.size > 0) {
        struct batch_header h;
        if (batch_decode(rest, &h) != STATUS_OK || (!first && h.base_offset != next)) {
            return STATUS_CORRUPT;
        }
        struct bytes payload = bytes_of(rest.data + BATCH_HEADER_BYTES, h.payload_bytes);
        enum status status = check_batch(&h, payload, source);
        if (status != STATUS_OK) {
            return status;
        }
        if (is_wanted(&h, source)) {
            size_t plain = is_compressed(&h) ? codec_plain_bytes(&h, payload) : 0;
            if (survey.records > 0 &&
                exceeds(source, survey.plain + plain, survey.records + h.count)) {
                break;
            }
            survey.plain += plain;
            survey.records += h.count; /* a few more when the first begins below */
            out->data_key = h.key_id > out->data_key ? h.key_id : out->data_key;
        }
        if (first) {
            out->skipped = h.base_offset > source->offset;
        }
        out->lost = out->lost || h.control_type == BATCH_LINEAGE;
        out->newest_ms = h.append_ms;
        first = false;
        next = batch_end(&h);
        rest = bytes_of(rest.data + batch_bytes(&h), rest.size - batch_bytes(&h));
    }
    *bytes = bytes_of(bytes->data, bytes->size - rest.size);
    out->next_offset = next > source->offset ? next : source->offset;
    *out_survey = survey;
    return STATUS_OK;
}

/* Room for one more row. */
NODISCARD static enum status grow(struct decoded *out)
{
    if (out->count < out->capacity) {
        return STATUS_OK;
    }
    size_t capacity = out->capacity < 64 ? 64 : out->capacity * 2;
    struct weir_read_record *records = realloc(out->records, capacity * sizeof(*records));
    if (records == NULL) {
        return STATUS_NO_MEMORY;
    }
    out->records = records;
    if (out->details != NULL) {
        struct weir_record_details *details = realloc(out->details, capacity * sizeof(*details));
        if (details == NULL) {
            return STATUS_NO_MEMORY;
        }
        out->details = details;
    }
    out->capacity = capacity;
    return STATUS_OK;
}

/* An erased user record keeps its place in its aggregate. Its row has this key, by address, until the
 * rows behind it have their offsets. */
static const uint8_t erased_row_key[] = ERASED_KEY;

static bool is_erased_user_record(const struct kpl_record *user, struct hash_range range)
{
    return user->data.size == 0 && user->has_hash_key &&
           memcmp(&user->hash_key, &range.first, sizeof(range.first)) == 0 &&
           bytes_equal(user->key, bytes_of_string(ERASED_KEY));
}

static void drop_erased_rows(size_t first, struct decoded *out)
{
    size_t kept = first;
    for (size_t i = first; i < out->count; i++) {
        if (out->records[i].key != erased_row_key) {
            if (out->details != NULL) {
                out->details[kept] = out->details[i];
            }
            out->records[kept++] = out->records[i];
        }
    }
    out->count = kept;
}

/* The user records of an aggregated one. INVALID: it is a plain one. */
NODISCARD static enum status take_apart(const struct weir_read_record *whole,
                                        const struct decode_source *source, struct decoded *out)
{
    struct kpl_view view;
    enum status status = kpl_open(bytes_of(whole->data, whole->data_size), &view);
    if (status != STATUS_OK) {
        return status;
    }
    struct kpl_record user;
    while (status == STATUS_OK && kpl_next(&view, &user)) {
        if (!kpl_in_range(&user, source->range)) {
            out->out_of_range++;
            out->out_of_range_ms = whole->position.arrival_ms;
            continue;
        }
        status = grow(out);
        if (status == STATUS_OK) {
            struct weir_read_record *row = &out->records[out->count++];
            *row = *whole;
            row->key = is_erased_user_record(&user, source->range) ? erased_row_key : user.key.data;
            row->key_size = user.key.size;
            row->data = user.data.data;
            row->data_size = user.data.size;
            row->aggregated = true;
            row->sub_sequence = user.sub_sequence;
        }
    }
    kpl_release(&view);
    return status;
}

NODISCARD static enum status take_record(const struct weir_read_record *row,
                                         const struct decode_source *source, struct decoded *out)
{
    if (source->deaggregate) {
        enum status status = take_apart(row, source, out);
        if (status != STATUS_INVALID) {
            return status;
        }
    }
    enum status status = grow(out);
    if (status == STATUS_OK) {
        out->records[out->count++] = *row;
    }
    return status;
}

/* Where the details of a batch's next record are. */
struct details_cursor {
    struct bytes rest;
    uint64_t ordinal;
};

/* How many offsets of a topic a record takes that no Kafka producer wrote. */
NODISCARD static enum status count_ordinals(struct bytes data, struct hash_range range,
                                            uint64_t *ordinal)
{
    struct kpl_view view;
    struct kpl_record user;
    enum status status = kpl_open(data, &view);
    if (status != STATUS_OK) {
        *ordinal += 1;
        return status == STATUS_INVALID ? STATUS_OK : status;
    }
    while (kpl_next(&view, &user)) {
        *ordinal += kpl_in_range(&user, range);
    }
    kpl_release(&view);
    return STATUS_OK;
}

/* Gives details to the rows from `first` on, which came from `record`. */
NODISCARD static enum status add_details(const struct batch_header *h, const struct record *record,
                                         const struct decode_source *source,
                                         struct details_cursor *cursor, size_t first,
                                         struct decoded *out)
{
    const bool is_of_kafka = h->codec == BATCH_CODEC_DETAILED;
    struct record_details sent = {.created_ms = (int64_t)h->append_ms};
    if (is_of_kafka && !details_next(&cursor->rest, record, h->append_ms, &sent)) {
        return STATUS_CORRUPT;
    }
    for (size_t i = first; i < out->count; i++) {
        const struct weir_read_record *row = &out->records[i];
        const struct bytes key = is_of_kafka && !row->aggregated ? sent.key
                                 : row->key_size > 0             ? bytes_of(row->key, row->key_size)
                                                                 : (struct bytes){0};
        struct weir_record_details *details = &out->details[i];
        *details = (struct weir_record_details){.key = key.data,
                                                .key_size = key.size,
                                                .created_ms = sent.created_ms,
                                                .offset = -1,
                                                .partition = -1,
                                                .header_count = sent.header_count,
                                                .headers = sent.headers.data,
                                                .headers_size = sent.headers.size,
                                                .is_tombstone = sent.is_tombstone};
        if (h->has_ordinals) {
            details->partition = (int32_t)source->details.partition;
            details->offset = (int64_t)(cursor->ordinal + (is_of_kafka ? 0 : i - first));
        } else if (!source->details.is_topic) {
            details->partition = (int32_t)row->position.shard;
            details->offset = (int64_t)row->position.offset;
        }
    }
    if (h->has_ordinals && !is_of_kafka && (out->count == first || !source->deaggregate)) {
        return count_ordinals(record->data, source->range, &cursor->ordinal);
    }
    cursor->ordinal += is_of_kafka ? 1 : out->count - first;
    return STATUS_OK;
}

NODISCARD static enum status take_records(const struct batch_header *h, struct bytes payload,
                                          const struct decode_source *source, struct decoded *out)
{
    struct details_cursor cursor = {.ordinal = batch_ordinal_begin(h)};
    if (h->codec == BATCH_CODEC_DETAILED && !details_split(payload, &payload, &cursor.rest)) {
        return STATUS_CORRUPT;
    }
    for (uint32_t i = 0; i < h->count; i++) {
        struct record record;
        if (record_next(&payload, &record) != STATUS_OK) {
            return STATUS_CORRUPT;
        }
        uint64_t offset = h->base_offset + i;
        const struct weir_read_record row = {
            .key = record.key.data,
            .key_size = record_has_key(&record) ? record.key.size : 0,
            .data = record.data.data,
            .data_size = record.data.size,
            .position = {.shard_created_s = source->created_s,
                         .shard = (uint32_t)source->shard,
                         .generation = h->generation,
                         .offset = offset,
                         .arrival_ms = h->append_ms},
        };
        const size_t first = out->count;
        enum status status = offset < source->offset ? STATUS_OK : take_record(&row, source, out);
        if (status == STATUS_OK && out->details != NULL) {
            status = add_details(h, &record, source, &cursor, first, out);
        }
        if (status != STATUS_OK) {
            return status;
        }
        if (out->count > first && out->records[first].aggregated) {
            drop_erased_rows(first, out);
        }
    }
    return payload.size == 0 ? STATUS_OK : STATUS_CORRUPT;
}

/* Decompresses the payload's records into out->plain, which has room. */
NODISCARD static enum status open_payload(const struct batch_header *h, struct bytes payload,
                                          const struct decode_source *source, struct decoded *out,
                                          struct bytes *out_records)
{
    struct bytes records;
    enum status status = codec_open(source->coder, h, payload, &records);
    if (status == STATUS_OK) {
        CHECK(out->plain != NULL);
        uint8_t *at = out->plain + out->plain_size;
        memcpy(at, records.data, records.size);
        out->plain_size += records.size;
        *out_records = bytes_of(at, records.size);
    }
    return status;
}

enum status decode_batches(struct bytes all, const struct decode_source *source,
                           struct decoded *out)
{
    struct decoded decoded = {0};
    struct survey survey;
    struct bytes bytes = all;
    enum status status = look_over(&bytes, source, &decoded, &survey);
    if (status != STATUS_OK) {
        return status;
    }
    decoded.records = survey.records > 0 ? malloc(survey.records * sizeof(*decoded.records)) : NULL;
    decoded.capacity = survey.records;
    decoded.plain = survey.plain > 0 ? malloc(survey.plain) : NULL;
    const bool has_details = survey.records > 0 && source->details.are_sent;
    decoded.details = has_details ? malloc(survey.records * sizeof(*decoded.details)) : NULL;
    if ((survey.records > 0 && decoded.records == NULL) ||
        (has_details && decoded.details == NULL) || (survey.plain > 0 && decoded.plain == NULL)) {
        status = STATUS_NO_MEMORY;
    }
    while (status == STATUS_OK && bytes.size > 0 &&
           !exceeds(source, decoded.plain_size, decoded.count)) {
        struct batch_header h;
        status = batch_header_decode(bytes, &h);
        CHECK(status == STATUS_OK); /* look_over() has seen it */
        struct bytes payload = bytes_of(bytes.data + BATCH_HEADER_BYTES, h.payload_bytes);
        if (is_wanted(&h, source)) {
            status = is_compressed(&h) ? open_payload(&h, payload, source, &decoded, &payload)
                                       : STATUS_OK;
            if (status == STATUS_OK) {
                status = take_records(&h, payload, source, &decoded);
            }
        }
        bytes = bytes_of(bytes.data + batch_bytes(&h), bytes.size - batch_bytes(&h));
    }
    struct bytes taken = bytes_of(all.data, (size_t)(bytes.data - all.data));
    decoded.rest_size = all.size - taken.size;
    if (status == STATUS_OK && bytes.size > 0) { /* aggregated records held more than was counted */
        status = look_over(&taken, source, &decoded, &survey);
    }
    if (status != STATUS_OK) {
        decoded_release(&decoded);
        return status;
    }
    *out = decoded;
    return STATUS_OK;
}
