/* From batches to the records of an answer. */
#include "base/minmax.h"
#include "broker/gateway/kinesis/internal.h"
#include "proto/net/pace.h"

_Static_assert(RECORD_PAGE_SEQUENCE_DIGITS == SEQNUM_DECIMAL_BYTES - 1, "a page copies them whole");

/* `sequence` is empty, or the number of the record before in the same batch. */
static void next_sequence(const struct records *records, const struct batch_header *h,
                          uint64_t offset, char sequence[SEQNUM_DECIMAL_BYTES])
{
    if (sequence[0] != '\0') {
        seqnum_decimal_advance(sequence);
        return;
    }
    const struct seqnum seqnum = {.created_s = records->created_s,
                                  .shard_number = (uint32_t)records->shard,
                                  .generation = h->generation,
                                  .offset = offset,
                                  .record_s = h->append_ms / 1000};
    seqnum_to_decimal(&seqnum, sequence);
}

static void add_record(struct records *records, const struct batch_header *h,
                       const struct record *record, const char *sequence)
{
    const struct page_record added = {.sequence = sequence,
                                      .arrival_ms = (int64_t)h->append_ms,
                                      .data = record->data,
                                      .key =
                                          record_has_key(record) ? record->key : (struct bytes){0},
                                      .is_encrypted = h->key_id != 0};
    record_page_add(records->page, &added);
}

/* One batch, from records->offset on. */
NODISCARD static enum status take_batch(struct records *records, const struct batch_header *h,
                                        struct bytes payload)
{
    if ((h->flags & BATCH_CONTROL) != 0 || h->append_ms < records->oldest_ms) {
        records->offset = batch_end(h);
        return STATUS_OK;
    }
    struct bytes rest;
    enum status status = codec_open(records->coder, h, payload, &rest);
    if (status != STATUS_OK) {
        return status;
    }
    char sequence[SEQNUM_DECIMAL_BYTES] = "";
    for (uint64_t at = h->base_offset; rest.size > 0; at++) {
        struct record record;
        status = record_next(&rest, &record);
        if (status != STATUS_OK) {
            return status;
        }
        if (at < records->offset) {
            continue;
        }
        size_t size = record.data.size + record.key.size;
        if (records->count >= records->count_max ||
            (records->count > 0 && records->bytes + size > records->bytes_max)) {
            records->full = true;
            records->next_ms = h->append_ms;
            return STATUS_OK;
        }
        next_sequence(records, h, at, sequence);
        add_record(records, h, &record, sequence);
        records->offset = at + 1;
        records->count++;
        records->bytes += size;
    }
    return STATUS_OK;
}

NODISCARD static enum status take_pieces(struct records *records, const struct bytes *pieces,
                                         uint32_t piece_count, uint64_t *out_last_ms)
{
    uint64_t last_ms = 0;
    for (uint32_t i = 0; i < piece_count; i++) {
        struct bytes data = pieces[i];
        while (data.size > 0) {
            struct batch_header h;
            enum status status = batch_decode(data, &h);
            if (status != STATUS_OK) {
                return STATUS_CORRUPT;
            }
            last_ms = h.append_ms;
            size_t size = batch_bytes(&h);
            if (!records->full && batch_end(&h) > records->offset) {
                records->newest_s = max_u64(records->newest_s, h.append_ms / 1000);
                status = take_batch(records, &h,
                                    bytes_of(data.data + BATCH_HEADER_BYTES, h.payload_bytes));
                if (status != STATUS_OK) {
                    return status;
                }
            }
            data = bytes_of(data.data + size, data.size - size);
        }
    }
    *out_last_ms = last_ms;
    return STATUS_OK;
}

/* For the share of the read that is wanted. Its first batch stands for how well all are compressed. */
static void reserve_page(struct records *records, const struct leader_reply *read, uint64_t bytes,
                         uint64_t end)
{
    if (bytes > 0 && end > records->offset) {
        struct batch_header h;
        if (batch_header_decode(read->pieces[0], &h) == STATUS_OK && h.codec != CODEC_NONE &&
            batch_bytes(&h) <= read->pieces[0].size) {
            bytes = min_u64(bytes * codec_batch_plain_bytes(&h, read->pieces[0]) / batch_bytes(&h),
                            records->bytes_max);
        }
        uint64_t offered = end - records->offset;
        uint64_t wanted = min_u64(offered, records->count_max - records->count);
        record_page_reserve(records->page, wanted, bytes * wanted / offered);
    }
}

enum status records_take(struct gateway_request *r, struct records *records,
                         const struct leader_reply *read, uint64_t end, uint64_t *out_last_ms,
                         struct error *error)
{
    const struct access_batches batches = {
        .pieces = read->pieces, .piece_count = read->piece_count, .since_ms = records->oldest_ms};
    enum status status =
        gateway_decide_batches(r, (uint32_t)(records->shard >> 32), batches, error);
    if (status != STATUS_OK) {
        return status;
    }
    size_t stored = 0, before = records->bytes;
    for (uint32_t i = 0; i < read->piece_count; i++) {
        stored += read->pieces[i].size;
    }
    reserve_page(records, read, stored, end);
    status = take_pieces(records, read->pieces, read->piece_count, out_last_ms);
    if (records->bytes - before > stored) { /* the turn was charged for the compressed bytes only */
        pace_spend(r->options->loop, records->bytes - before - stored);
    }
    return status == STATUS_OK ? status : error_set(error, status, "%s", status_text(status));
}

uint64_t records_waited_ms(const struct records *records, uint64_t last_ms, uint64_t now_ms)
{
    uint64_t since_ms = records->full ? records->next_ms : last_ms;
    return since_ms == 0 || since_ms >= now_ms ? 1 : now_ms - since_ms;
}
