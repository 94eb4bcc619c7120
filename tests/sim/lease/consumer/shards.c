/* The records of the shards, as real batches: plain, compressed or aggregated. */
#include <stdlib.h>

#include "base/crc32c.h"
#include "proto/wire/kpl.h"
#include "tests/sim/lease/consumer/sim.h"

static struct route_shard *row_of(size_t at)
{
    return &sim.row[(sim.w->shard[at] >> 32) - 1][(uint32_t)sim.w->shard[at]];
}

static struct batch_slot next_slot(size_t at)
{
    const struct shard_log *log = sim.log[at];
    uint64_t last_ms = log->batch_count > 0 ? log->batch[log->batch_count - 1].arrival_ms : 0;
    uint64_t clock_ms = sim.w->now_ms - sim.behind_ms[row_of(at)->leader_broker - 1];
    return (struct batch_slot){.shard = sim.w->shard[at],
                               .base_offset = sim.w->track[at].end,
                               .append_ms = max_u64(clock_ms, last_ms),
                               .epoch = 1};
}

static void append(size_t at, const struct batch_header *h, const uint8_t *bytes)
{
    struct stored_batch *batch = &sim.log[at]->batch[sim.log[at]->batch_count++];
    *batch = (struct stored_batch){
        .base = h->base_offset, .end = batch_end(h), .arrival_ms = h->append_ms};
    CHECK(buf_append(&batch->bytes, bytes, batch_bytes(h)) == STATUS_OK);
    sim.w->track[at].end = batch->end;
}

static void append_control(size_t at, bool is_seal)
{
    uint8_t bytes[BATCH_HEADER_BYTES + EPOCH_START_BYTES];
    const struct batch_slot slot = next_slot(at);
    struct batch_header h;
    if (is_seal) {
        batch_make_seal(&slot, bytes, &h);
    } else {
        batch_make_epoch_start(&(struct epoch_start){.epoch = 1}, &slot, bytes, &h);
    }
    append(at, &h, bytes);
    sim.log[at]->is_sealed = is_seal;
    row_of(at)->phase = is_seal ? WEIR__SHARD_PHASE__SHARD_SEALED : WEIR__SHARD_PHASE__SHARD_ACTIVE;
}

static void create(size_t at)
{
    uint64_t id = sim.w->shard[at];
    struct route_stream *stream = &sim.stream[(id >> 32) - 1];
    stream->shards = sim.row[(id >> 32) - 1];
    stream->shard_count++;
    *row_of(at) = (struct route_shard){.shard = id,
                                       .range = hash_range_of(0, 1),
                                       .created_s = 1,
                                       .leader_broker = between(1, BROKERS),
                                       .config = {.count = BROKERS, .broker = {1, 2, 3}}};
    sim.log[at] = calloc(1, sizeof(struct shard_log));
    CHECK(sim.log[at] != NULL);
    sim.log[at]->has_position =
        sim.opened_ms != 0 && sim.w->now_ms > max_u64(sim.opened_ms, sim.from_ms) + 1000;
    append_control(at, false);
}

void shards_update(void)
{
    for (size_t at = 0; at < sim.w->shard_count; at++) {
        if (sim.log[at] == NULL) {
            create(at);
        }
        if (sim.w->track[at].closed_ms != 0 && !sim.log[at]->is_sealed) {
            append_control(at, true);
        }
        if (sim.w->track[at].gone_ms != 0) {
            shard_expire(at, UINT64_MAX);
            row_of(at)->shard = 0;
        }
    }
    hosts_notify();
}

static void compress(struct batch_header *h, uint8_t *batch)
{
    struct coder coder = {0};
    struct buf packed = {0};
    uint8_t *payload = batch + BATCH_HEADER_BYTES;
    if (codec_compress(&coder, CODEC_LZ4, bytes_of(payload, h->payload_bytes), &packed) ==
        STATUS_OK) {
        memcpy(payload, packed.data, packed.size);
        h->codec = CODEC_LZ4;
        h->payload_bytes = (uint32_t)packed.size;
        h->payload_crc = crc32c(0, payload, packed.size);
        batch_header_encode(h, batch);
    }
    buf_release(&packed);
    coder_release(&coder);
}

void shard_put(size_t at)
{
    struct shard_log *log = sim.log[at];
    if (log->is_sealed || sim.w->track[at].gone_ms != 0 ||
        log->item_count + 2 * BATCH_ITEMS_MAX > ITEMS_MAX) {
        return;
    }
    const struct batch_slot slot = next_slot(at);
    struct batch_builder builder = {0};
    struct kpl_builder aggregate = {0};
    struct batch_header h;
    uint8_t data[ITEM_BYTES_MAX] = {0};
    struct record record = {.key = bytes_of("k", 1),
                            .data = bytes_of(data, between(4, sizeof(data)))};
    bool aggregates = once_in(8);
    for (uint32_t i = 0, count = between(1, BATCH_ITEMS_MAX); i < count; i++) {
        put_u32(data, log->item_count);
        log->item[log->item_count++] =
            (struct item){.offset = slot.base_offset + (aggregates ? 0 : i),
                          .sub = aggregates ? i : 0,
                          .arrival_ms = slot.append_ms,
                          .is_wanted = sim.from == WEIR_LATEST ? sim.opened_ms != 0
                                                               : slot.append_ms >= sim.from_ms};
        CHECK((aggregates ? kpl_builder_add(&aggregate, &record, SIZE_MAX)
                          : batch_builder_add(&builder, &record)) == STATUS_OK);
    }
    if (aggregates) {
        CHECK(kpl_builder_finish(&aggregate, &record.data) == STATUS_OK);
        CHECK(batch_builder_add(&builder, &record) == STATUS_OK);
    }
    (void)batch_builder_finish(&builder, 0, 0, 0);
    batch_assign(builder.buf.data, &slot, &h);
    if (once_in(sim.compresses_one_in)) {
        compress(&h, builder.buf.data);
    }
    append(at, &h, builder.buf.data);
    kpl_builder_release(&aggregate);
    batch_builder_release(&builder);
}

void shard_expire(size_t at, uint64_t before_ms)
{
    struct shard_log *log = sim.log[at];
    while (log->first_kept < log->batch_count &&
           log->batch[log->first_kept].arrival_ms < before_ms) {
        buf_release(&log->batch[log->first_kept++].bytes);
    }
    while (log->expired < log->item_count && log->item[log->expired].arrival_ms < before_ms) {
        log->item[log->expired++].is_wanted &= log->has_position;
    }
}

void shards_release(void)
{
    for (size_t at = 0; at < sim.w->shard_count; at++) {
        shard_expire(at, UINT64_MAX);
        free(sim.log[at]);
    }
}
