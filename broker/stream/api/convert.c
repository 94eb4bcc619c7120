/* Batches of a Kafka topic for all other readers, who know only format 1 and ordinary records.
 *
 * A FLOOR, which libweir does not know, becomes a roll batch.
 * A batch loses its ordinals. One that Kafka's producer wrote becomes uncompressed batches with its
 * records from the reader's offset on. Their checksums are new, so `prev_crc` no longer forms a chain;
 * only replicas and archivists follow that, and they get the stored bytes.
 *
 * A reader that wants details gets them behind the records of Kafka's batches. For that reader, the
 * topic's batches keep their ordinals, which become Kafka's offsets. */
#include "base/crc32c.h"
#include "base/minmax.h"
#include "broker/stream/api/reply.h"
#include "proto/route/kafka.h"
#include "proto/wire/details.h"

enum { AT_PAYLOAD_BYTES = 12, AT_FORMAT = 46, AT_CODEC = 47 }; /* in a batch's header */
enum { PART_BYTES_MIN = 1024 * 1024 };

struct conversion {
    struct api *api;
    const struct wish *wish;
    uint64_t next_offset, last_ms; /* after what api->converted has */
    uint64_t records_left;
    bool is_full;
    bool has_link; /* details are wanted, and the shard is in a partition */
    struct kafka_link link;
};

/* Every read of every stream asks this, so it decodes no header. A stream that is no topic has Kafka's
 * batches, without ordinals, if another cluster has delivered them. */
static bool needs_conversion(const struct read_result *result)
{
    for (uint32_t i = 0; i < result->piece_count; i++) {
        const struct bytes piece = result->pieces[i];
        for (size_t at = 0; at + BATCH_HEADER_BYTES <= piece.size;
             at += BATCH_HEADER_BYTES + (size_t)get_u32(piece.data + at + AT_PAYLOAD_BYTES)) {
            if (piece.data[at + AT_FORMAT] != BATCH_FORMAT ||
                piece.data[at + AT_CODEC] == CODEC_KAFKA) {
                return true;
            }
        }
    }
    return false;
}

/* Completes the batch whose payload has been written behind the room for its header. */
static void finish_batch(struct conversion *c, struct batch_header h)
{
    struct buf *out = &c->api->converted;
    if (c->has_link && h.has_ordinals && h.epoch >= c->link.first_epoch) {
        h.ordinal_end = kafka_link_offset(&c->link, batch_ordinal_begin(&h)) + h.ordinals;
    } else {
        batch_drop_ordinals(&h);
    }
    batch_header_encode(&h, out->data + out->size);
    out->size += batch_bytes(&h);
    c->next_offset = batch_end(&h);
    c->last_ms = h.append_ms;
}

NODISCARD static enum status append(struct conversion *c, struct batch_header h,
                                    struct bytes payload)
{
    struct buf *out = &c->api->converted;
    enum status status = buf_reserve(out, BATCH_HEADER_BYTES + payload.size);
    if (status == STATUS_OK) {
        memcpy(out->data + out->size + BATCH_HEADER_BYTES, payload.data, payload.size);
        finish_batch(c, h);
    }
    return status;
}

/* Appends what the builder has, as the part of `stored` that begins at c->next_offset. */
NODISCARD static enum status flush(struct conversion *c, const struct batch_header *stored)
{
    struct batch_builder *builder = &c->api->converting;
    struct buf *out = &c->api->converted, *details = &c->api->converting_details;
    if (builder->count == 0) {
        return STATUS_OK;
    }
    const size_t records_size = builder->buf.size - BATCH_HEADER_BYTES;
    const size_t records_at = details->size > 0 ? sizeof(uint32_t) : 0;
    const size_t size = records_at + records_size + details->size;
    enum status status = buf_reserve(out, BATCH_HEADER_BYTES + size);
    if (status != STATUS_OK) {
        return status;
    }
    uint8_t *payload = out->data + out->size + BATCH_HEADER_BYTES;
    memcpy(payload + records_at, builder->buf.data + BATCH_HEADER_BYTES, records_size);
    if (details->size > 0) {
        put_u32(payload, (uint32_t)records_size);
        memcpy(payload + records_at + records_size, details->data, details->size);
    }
    const uint64_t end = c->next_offset - stored->base_offset + builder->count;
    finish_batch(c, (struct batch_header){.payload_crc = crc32c(0, payload, size),
                                          .payload_bytes = (uint32_t)size,
                                          .shard = stored->shard,
                                          .epoch = stored->epoch,
                                          .count = builder->count,
                                          .base_offset = c->next_offset,
                                          .codec = details->size > 0 ? BATCH_CODEC_DETAILED : 0,
                                          .append_ms = stored->append_ms,
                                          .key_id = stored->key_id,
                                          .generation = stored->generation,
                                          .has_ordinals = stored->ordinals > 0,
                                          .ordinals = builder->count,
                                          .ordinal_end = batch_ordinal_begin(stored) + end});
    batch_builder_reset(builder);
    details->size = 0;
    return STATUS_OK;
}

/* Each read of a part decompresses the whole batch. So libweir, which takes a first batch of any size,
 * gets all of it that a frame can carry, and a queue, which may ask for 8 KiB, gets a large part.
 * A gateway, which counts records, would pay for what it cannot send on. */
static bool has_room(const struct conversion *c, size_t more)
{
    const struct api *api = c->api;
    const size_t asked = c->wish->max_plain_bytes;
    const size_t most = asked == 0                  ? BATCH_PAYLOAD_MAX
                        : c->wish->max_records == 0 ? max_u64(asked, PART_BYTES_MIN)
                                                    : asked;
    const size_t size =
        api->converted.size + api->converting.buf.size + api->converting_details.size;
    return size == 0 || (c->records_left > 0 && size + more <= most);
}

NODISCARD static enum status append_kafka(struct conversion *c, const struct batch_header *h,
                                          struct bytes payload)
{
    struct batch_builder *builder = &c->api->converting;
    struct kafka_records records;
    enum status status = kafka_records_open(&c->api->kafka_coder, h, payload, &records);
    while (status == STATUS_OK && records.index < records.count) {
        struct kafka_record stored;
        struct kafka_key_text text;
        if (!kafka_records_next(&records, &stored)) {
            return STATUS_CORRUPT;
        }
        if (h->base_offset + records.index <= c->wish->offset) {
            continue;
        }
        const struct record record = kafka_record_convert(&stored, &text);
        const size_t detail_bytes =
            c->wish->wants_details ? DETAILS_OVERHEAD_MAX + stored.key.size + stored.headers.size
                                   : 0;
        if (!has_room(c, batch_record_bytes(&record) + detail_bytes)) {
            c->is_full = true;
            break;
        }
        status = batch_builder_add(builder, &record);
        if (status == STATUS_OK && c->wish->wants_details) {
            const struct record_details details = {.key = stored.key,
                                                   .headers = stored.headers,
                                                   .header_count = stored.header_count,
                                                   .created_ms = stored.time_ms,
                                                   .is_tombstone = stored.value.data == NULL};
            status = details_append(&details, &record, h->append_ms, &c->api->converting_details);
        }
        c->records_left -= c->records_left > 0;
        if (status == STATUS_OK && builder->count == BATCH_RECORDS_MAX) {
            status = flush(c, h);
        }
    }
    return status == STATUS_OK ? flush(c, h) : status;
}

NODISCARD static enum status append_roll(struct conversion *c, const struct batch_header *floor)
{
    uint8_t batch[BATCH_HEADER_BYTES + EPOCH_START_BYTES];
    struct batch_header h;
    batch_make_roll_for(floor, batch);
    if (batch_header_decode(bytes_of(batch, sizeof(batch)), &h) != STATUS_OK) {
        return STATUS_CORRUPT;
    }
    batch_drop_ordinals(&h);
    return append(c, h, bytes_of(batch + BATCH_HEADER_BYTES, EPOCH_START_BYTES));
}

NODISCARD static enum status convert_batch(struct conversion *c, const struct batch_header *h,
                                           struct bytes payload)
{
    const bool is_kafka = h->codec == CODEC_KAFKA;
    const size_t size = c->api->converted.size;
    const size_t more =
        BATCH_HEADER_BYTES + (is_kafka ? codec_plain_bytes(h, payload) : payload.size);
    c->is_full |= size > 0 && (size + more > c->wish->max_sent_bytes || c->records_left == 0);
    if (c->is_full) {
        return STATUS_OK;
    }
    const uint64_t begin = max_u64(h->base_offset, c->wish->offset);
    if (is_kafka) {
        c->next_offset = begin;
        return append_kafka(c, h, payload);
    }
    if ((h->flags & BATCH_CONTROL) == 0) {
        c->records_left -= min_u64(c->records_left, batch_end(h) - begin);
    }
    return h->control_type == BATCH_FLOOR ? append_roll(c, h) : append(c, *h, payload);
}

/* False: the metadata here are older than the split that made the shard. */
static bool find_link(struct conversion *c, uint64_t shard, struct read_result *result)
{
    const struct route *route = c->api->options.route;
    const struct route_stream *stream = route_stream(route, (uint32_t)(shard >> 32));
    const struct route_shard *row = route_shard(route, shard);
    result->has_details = true;
    result->is_topic = route_topic(stream) != NULL;
    c->has_link = result->is_topic && route_link_of(stream, shard, &c->link);
    result->partition = c->has_link ? c->link.partition : 0;
    return !result->is_topic || c->has_link || (row != NULL && !row->waiting);
}

enum status api_convert(struct api *api, struct shard *shard, const struct wish *wish,
                        struct read_result *result)
{
    struct conversion c = {.api = api,
                           .wish = wish,
                           .records_left = wish->max_records != 0 ? wish->max_records : UINT64_MAX};
    if (wish->wants_details && !find_link(&c, shard->id, result)) {
        return STATUS_BUSY;
    }
    if (wish->is_stored || !needs_conversion(result)) {
        return STATUS_OK;
    }
    uint64_t stored_bytes = 0;
    api->converted.size = api->converting_details.size = 0;
    batch_builder_reset(&api->converting);
    for (uint32_t i = 0; i < result->piece_count; i++) {
        for (struct bytes rest = result->pieces[i]; rest.size > 0;) {
            struct batch_header h;
            if (batch_header_decode(rest, &h) != STATUS_OK || batch_bytes(&h) > rest.size) {
                return STATUS_CORRUPT;
            }
            enum status status =
                convert_batch(&c, &h, bytes_of(rest.data + BATCH_HEADER_BYTES, h.payload_bytes));
            if (status != STATUS_OK) {
                return status;
            }
            stored_bytes += c.next_offset > h.base_offset ? batch_bytes(&h) : 0;
            if (c.is_full && result->archived.end != 0) {
                result->archived.bytes += batch_bytes(&h);
                result->archived.gaps += (h.flags & BATCH_CONTROL) != 0 ? h.count : 0;
            }
            rest = bytes_of(rest.data + batch_bytes(&h), rest.size - batch_bytes(&h));
        }
    }
    const uint64_t size = api->converted.size;
    if (c.next_offset < shard->commit) {
        shard->kafka_saved_permille =
            (uint32_t)((size - min_u64(stored_bytes, size)) * 1000 / size);
    }
    api->pieces[0] = buf_bytes(&api->converted);
    result->pieces = api->pieces;
    result->piece_count = 1;
    result->next_offset = c.next_offset;
    result->last_ms = c.last_ms;
    return STATUS_OK;
}
