#include "proto/wire/batch.h"

#include <string.h>

#include "base/check.h"
#include "base/crc32c.h"
#include "base/minmax.h"

/* Offsets of the fields, as the table in batch.h has them. */
enum {
    AT_MAGIC = 0,
    AT_HEADER_CRC = 4,
    AT_PAYLOAD_CRC = 8,
    AT_PAYLOAD_BYTES = 12,
    AT_SHARD = 16,
    AT_EPOCH = 24,
    AT_COUNT = 28,
    AT_BASE_OFFSET = 32,
    AT_PREV_CRC = 40,
    AT_FLAGS = 44,
    AT_FORMAT = 46,
    AT_CODEC = 47,
    AT_APPEND_MS = 48,
    AT_PRODUCER_ID = 56,
    AT_PRODUCER_SEQ = 64,
    AT_PRODUCER_EPOCH = 68,
    AT_CONTROL_TYPE = 70,
    AT_ORDINALS_HIGH = 71,
    AT_KEY_ID = 72,
    AT_GENERATION = 76,
    AT_ORDINALS_LOW = 78,
    AT_DEDUP_TOKEN = 80,
    AT_KEY_SALT = 96,
    AT_ORDINAL_END = 112,
    AT_CREATED_MAX_MS = 120,
};

static uint32_t header_crc_of(const uint8_t *at)
{
    return crc32c(0, at + AT_PAYLOAD_CRC, BATCH_HEADER_BYTES - AT_PAYLOAD_CRC);
}

static void read_fields(const uint8_t *at, struct batch_header *h)
{
    h->header_crc = get_u32(at + AT_HEADER_CRC);
    h->payload_crc = get_u32(at + AT_PAYLOAD_CRC);
    h->payload_bytes = get_u32(at + AT_PAYLOAD_BYTES);
    h->shard = get_u64(at + AT_SHARD);
    h->epoch = get_u32(at + AT_EPOCH);
    h->count = get_u32(at + AT_COUNT);
    h->base_offset = get_u64(at + AT_BASE_OFFSET);
    h->prev_crc = get_u32(at + AT_PREV_CRC);
    h->flags = get_u16(at + AT_FLAGS);
    h->codec = at[AT_CODEC];
    h->append_ms = get_u64(at + AT_APPEND_MS);
    h->producer_id = get_u64(at + AT_PRODUCER_ID);
    h->producer_seq = get_u32(at + AT_PRODUCER_SEQ);
    h->producer_epoch = get_u16(at + AT_PRODUCER_EPOCH);
    h->control_type = at[AT_CONTROL_TYPE];
    h->key_id = get_u32(at + AT_KEY_ID);
    h->generation = get_u16(at + AT_GENERATION);
    memcpy(h->dedup_token, at + AT_DEDUP_TOKEN, sizeof(h->dedup_token));
    memcpy(h->key_salt, at + AT_KEY_SALT, sizeof(h->key_salt));
    h->has_ordinals = at[AT_FORMAT] == BATCH_FORMAT_WITH_ORDINALS;
    h->ordinals = (uint32_t)at[AT_ORDINALS_HIGH] << 16 | get_u16(at + AT_ORDINALS_LOW);
    h->ordinal_end = get_u64(at + AT_ORDINAL_END);
    h->created_max_ms = get_u64(at + AT_CREATED_MAX_MS);
}

struct batch_tally batch_peek_tally(const uint8_t *at)
{
    struct batch_header h;
    read_fields(at, &h);
    return batch_tally_of(&h);
}

/* Kafka's offsets and times are signed. */
static bool ordinals_are_legal(const struct batch_header *h)
{
    if (!h->has_ordinals) {
        return h->ordinals == 0 && h->ordinal_end == 0 && h->created_max_ms == 0;
    }
    return h->ordinals <= h->ordinal_end && h->ordinal_end <= INT64_MAX &&
           h->created_max_ms <= INT64_MAX && (h->ordinals == 0 || (h->flags & BATCH_CONTROL) == 0);
}

static bool encryption_is_legal(const struct batch_header *h)
{
    static const uint8_t none[BATCH_SALT_BYTES];
    if ((h->flags & BATCH_ENCRYPTED) != 0) {
        return h->key_id != 0 && h->payload_bytes > BATCH_SEAL_BYTES &&
               ((h->flags & BATCH_CONTROL) == 0 || h->control_type == BATCH_CHUNK);
    }
    if (h->control_type == BATCH_BASE) {
        return true;
    }
    const size_t used = h->control_type == BATCH_FLOOR ? sizeof(uint64_t) : 0;
    return memcmp(h->key_salt + used, none, sizeof(none) - used) == 0;
}

struct batch_floor batch_floor_of(const struct batch_header *h)
{
    CHECK(h->control_type == BATCH_FLOOR);
    return (struct batch_floor){.offset = get_u64(h->dedup_token),
                                .ordinal = get_u64(h->dedup_token + 8),
                                .newest_ms = get_u64(h->key_salt),
                                .control_before = h->producer_seq};
}

/* A FLOOR deletes only what lies before it. */
static bool floor_is_legal(const struct batch_header *h)
{
    if (h->control_type != BATCH_FLOOR) {
        return true;
    }
    const struct batch_floor floor = batch_floor_of(h);
    return h->producer_id == 0 && floor.offset <= h->base_offset && floor.ordinal > 0 &&
           floor.ordinal <= h->ordinal_end && floor.control_before <= h->base_offset;
}

/* Where the fields of a BASE are in its token and salt, taken as one. */
enum { AT_FIRST = 0, AT_CUT = 6, AT_DIRECTORY = 12, AT_NEXT_CUT = 18, AT_FIRST_ORDINAL = 24 };

struct batch_base batch_base_of(const struct batch_header *h)
{
    CHECK(h->control_type == BATCH_BASE);
    const uint64_t mask = BATCH_OFFSET_MAX - 1;
    uint8_t fields[BATCH_TOKEN_BYTES + BATCH_SALT_BYTES];
    memcpy(fields, h->dedup_token, BATCH_TOKEN_BYTES);
    memcpy(fields + BATCH_TOKEN_BYTES, h->key_salt, BATCH_SALT_BYTES);
    return (struct batch_base){.first = get_u64(fields + AT_FIRST) & mask,
                               .first_ordinal = get_u64(fields + AT_FIRST_ORDINAL),
                               .cut = get_u64(fields + AT_CUT) & mask,
                               .directory = get_u64(fields + AT_DIRECTORY) & mask,
                               .next_cut = get_u64(fields + AT_NEXT_CUT) & mask,
                               .next_cut_s = h->producer_seq,
                               .control_before = h->producer_epoch};
}

/* A BASE names only what lies before it. */
static bool base_is_legal(const struct batch_header *h)
{
    if (h->control_type != BATCH_BASE) {
        return true;
    }
    const struct batch_base base = batch_base_of(h);
    return h->producer_id == 0 && base.first <= base.cut && base.cut <= base.directory &&
           base.directory <= h->base_offset && base.next_cut <= batch_end(h) &&
           base.control_before <= h->base_offset;
}

/* What a correct CRC cannot promise: a writer of another version, or a hostile one. */
static bool fields_are_legal(const struct batch_header *h)
{
    bool is_control = (h->flags & BATCH_CONTROL) != 0;
    uint32_t payload_max = (uint32_t)BATCH_PAYLOAD_MAX +
                           ((h->flags & BATCH_ENCRYPTED) != 0 ? BATCH_SEAL_BYTES : 0) +
                           (h->codec == BATCH_CODEC_DETAILED ? BATCH_DETAILED_EXTRA : 0);
    if ((h->flags & ~(unsigned)(BATCH_CONTROL | BATCH_ENCRYPTED)) != 0 ||
        h->control_type > BATCH_GAP || is_control != (h->control_type != BATCH_CONTROL_NONE)) {
        return false;
    }
    const bool is_range = h->control_type == BATCH_LINEAGE || h->control_type == BATCH_GAP;
    uint32_t count_max = is_range                        ? BATCH_LINEAGE_OFFSETS
                         : is_control                    ? 1
                         : h->codec == BATCH_CODEC_KAFKA ? BATCH_KAFKA_RECORDS_MAX
                                                         : BATCH_RECORDS_MAX;
    if (h->count == 0 || h->count > count_max || h->payload_bytes > payload_max ||
        !encryption_is_legal(h) || !ordinals_are_legal(h) || !floor_is_legal(h) ||
        !base_is_legal(h)) {
        return false;
    }
    return h->base_offset <= BATCH_OFFSET_MAX - h->count && h->generation <= BATCH_GENERATION_MAX;
}

enum status batch_header_decode(struct bytes in, struct batch_header *out)
{
    if (in.size < BATCH_HEADER_BYTES) {
        return STATUS_MORE;
    }
    const uint8_t *at = in.data;
    if (get_u32(at + AT_MAGIC) != BATCH_MAGIC ||
        (at[AT_FORMAT] != BATCH_FORMAT && at[AT_FORMAT] != BATCH_FORMAT_WITH_ORDINALS) ||
        get_u32(at + AT_HEADER_CRC) != header_crc_of(at)) {
        return STATUS_CORRUPT;
    }
    struct batch_header h;
    read_fields(at, &h);
    if (!fields_are_legal(&h)) {
        return STATUS_CORRUPT;
    }
    *out = h;
    return STATUS_OK;
}

enum status batch_decode(struct bytes in, struct batch_header *out)
{
    struct batch_header h;
    enum status status = batch_header_decode(in, &h);
    if (status != STATUS_OK) {
        return status;
    }
    if (in.size < batch_bytes(&h)) {
        return STATUS_MORE;
    }
    if (crc32c(0, in.data + BATCH_HEADER_BYTES, h.payload_bytes) != h.payload_crc) {
        return STATUS_CORRUPT;
    }
    *out = h;
    return STATUS_OK;
}

void batch_header_encode(struct batch_header *h, uint8_t *at)
{
    put_u32(at + AT_MAGIC, BATCH_MAGIC);
    put_u32(at + AT_PAYLOAD_CRC, h->payload_crc);
    put_u32(at + AT_PAYLOAD_BYTES, h->payload_bytes);
    put_u64(at + AT_SHARD, h->shard);
    put_u32(at + AT_EPOCH, h->epoch);
    put_u32(at + AT_COUNT, h->count);
    put_u64(at + AT_BASE_OFFSET, h->base_offset);
    put_u32(at + AT_PREV_CRC, h->prev_crc);
    put_u16(at + AT_FLAGS, h->flags);
    at[AT_FORMAT] = h->has_ordinals ? BATCH_FORMAT_WITH_ORDINALS : BATCH_FORMAT;
    at[AT_CODEC] = h->codec;
    put_u64(at + AT_APPEND_MS, h->append_ms);
    put_u64(at + AT_PRODUCER_ID, h->producer_id);
    put_u32(at + AT_PRODUCER_SEQ, h->producer_seq);
    put_u16(at + AT_PRODUCER_EPOCH, h->producer_epoch);
    at[AT_CONTROL_TYPE] = (uint8_t)h->control_type;
    at[AT_ORDINALS_HIGH] = (uint8_t)(h->ordinals >> 16);
    put_u32(at + AT_KEY_ID, h->key_id);
    put_u16(at + AT_GENERATION, (uint16_t)h->generation);
    put_u16(at + AT_ORDINALS_LOW, (uint16_t)h->ordinals);
    memcpy(at + AT_DEDUP_TOKEN, h->dedup_token, sizeof(h->dedup_token));
    memcpy(at + AT_KEY_SALT, h->key_salt, sizeof(h->key_salt));
    put_u64(at + AT_ORDINAL_END, h->ordinal_end);
    put_u64(at + AT_CREATED_MAX_MS, h->created_max_ms);
    h->header_crc = header_crc_of(at);
    put_u32(at + AT_HEADER_CRC, h->header_crc);
}

static void fill_ordinals(struct batch_header *h, const struct batch_slot *slot)
{
    const struct batch_tally *before = &slot->before;
    if (!before->has_ordinals) {
        batch_drop_ordinals(h);
        return;
    }
    CHECK(slot->ordinals <= BATCH_ORDINALS_MAX && slot->created_ms <= INT64_MAX);
    h->has_ordinals = true;
    h->ordinals = slot->ordinals;
    h->ordinal_end = before->ordinal_end + slot->ordinals;
    h->created_max_ms = max_u64(before->created_max_ms, slot->created_ms);
    bool is_recovery = h->control_type == BATCH_LINEAGE && h->count == BATCH_LINEAGE_OFFSETS;
    uint64_t generation = max_u64(slot->generation, (uint64_t)before->generation + is_recovery);
    h->ordinal_end += (generation - before->generation) * BATCH_LINEAGE_ORDINALS;
}

static void fill_slot(struct batch_header *h, const struct batch_slot *slot)
{
    h->shard = slot->shard;
    h->base_offset = slot->base_offset;
    h->append_ms = slot->append_ms;
    h->epoch = slot->epoch;
    h->prev_crc = slot->prev_crc;
    h->generation = slot->generation;
    fill_ordinals(h, slot);
}

void batch_assign(uint8_t *at, const struct batch_slot *slot, struct batch_header *out)
{
    struct batch_header h;
    read_fields(at, &h);
    fill_slot(&h, slot);
    batch_header_encode(&h, at);
    *out = h;
}

void batch_make_gap(uint64_t shard, uint64_t begin, uint64_t end, uint64_t append_ms,
                    uint8_t out[BATCH_HEADER_BYTES + EPOCH_START_BYTES],
                    struct batch_header *out_header)
{
    const struct batch_slot slot = {.shard = shard, .epoch = 1, .append_ms = append_ms};
    batch_make_epoch_start(&(struct epoch_start){.epoch = 1, .lineage = true}, &slot, out,
                           out_header);
    out_header->base_offset = begin;
    out_header->count =
        end - begin < BATCH_LINEAGE_OFFSETS ? (uint32_t)(end - begin) : BATCH_LINEAGE_OFFSETS;
    batch_header_encode(out_header, out);
}

void batch_make_removed(uint64_t shard, uint64_t begin, uint64_t end, uint64_t append_ms,
                        uint8_t out[BATCH_HEADER_BYTES + EPOCH_START_BYTES],
                        struct batch_header *out_header)
{
    batch_make_gap(shard, begin, end, append_ms, out, out_header);
    out_header->control_type = BATCH_GAP;
    batch_header_encode(out_header, out);
}

void batch_make_epoch_start(const struct epoch_start *start, const struct batch_slot *slot,
                            uint8_t at[BATCH_HEADER_BYTES + EPOCH_START_BYTES],
                            struct batch_header *out)
{
    uint8_t *payload = at + BATCH_HEADER_BYTES;
    put_u32(payload, start->epoch);
    put_u32(payload + 4, start->cfg_ver);
    put_u32(payload + 8, start->broker);
    put_u32(payload + 12, start->disk_gen);
    put_u64(payload + 16, start->boot_id);
    put_u64(payload + 24, start->time_ms);
    memcpy(payload + 32, start->salt, sizeof(start->salt));
    struct batch_header h = {
        .payload_crc = crc32c(0, payload, EPOCH_START_BYTES),
        .payload_bytes = EPOCH_START_BYTES,
        .count = start->lineage ? BATCH_LINEAGE_OFFSETS : 1,
        .flags = BATCH_CONTROL,
        .control_type = start->lineage ? BATCH_LINEAGE : BATCH_EPOCH_START,
    };
    fill_slot(&h, slot);
    batch_header_encode(&h, at);
    *out = h;
}

void batch_make_roll_for(const struct batch_header *h,
                         uint8_t out[BATCH_HEADER_BYTES + EPOCH_START_BYTES])
{
    const struct epoch_start start = {.epoch = h->epoch, .time_ms = h->append_ms};
    const struct batch_slot slot = {.shard = h->shard,
                                    .base_offset = h->base_offset,
                                    .append_ms = h->append_ms,
                                    .epoch = h->epoch,
                                    .generation = h->generation,
                                    .before = batch_tally_of(h)};
    struct batch_header roll;
    batch_make_epoch_start(&start, &slot, out, &roll);
}

/* Completes a control batch whose payload is its append time. */
static void make_timed(struct batch_header *h, const struct batch_slot *slot, uint8_t *at)
{
    static_assert((int)FLOOR_BYTES == (int)SEAL_BYTES && (int)BASE_BYTES == (int)SEAL_BYTES,
                  "all have this payload");
    uint8_t *payload = at + BATCH_HEADER_BYTES;
    put_u64(payload, slot->append_ms);
    h->payload_crc = crc32c(0, payload, SEAL_BYTES);
    h->payload_bytes = SEAL_BYTES;
    h->count = 1;
    h->flags = BATCH_CONTROL;
    fill_slot(h, slot);
    batch_header_encode(h, at);
}

void batch_make_seal(const struct batch_slot *slot, uint8_t at[BATCH_HEADER_BYTES + SEAL_BYTES],
                     struct batch_header *out)
{
    *out = (struct batch_header){.control_type = BATCH_SEAL};
    make_timed(out, slot, at);
}

void batch_make_floor(const struct batch_floor *floor, const struct batch_slot *slot,
                      uint8_t at[BATCH_HEADER_BYTES + FLOOR_BYTES], struct batch_header *out)
{
    *out =
        (struct batch_header){.control_type = BATCH_FLOOR, .producer_seq = floor->control_before};
    put_u64(out->dedup_token, floor->offset);
    put_u64(out->dedup_token + 8, floor->ordinal);
    put_u64(out->key_salt, floor->newest_ms);
    make_timed(out, slot, at);
    CHECK(floor_is_legal(out));
}

void batch_make_base(const struct batch_base *base, const struct batch_slot *slot,
                     uint8_t at[BATCH_HEADER_BYTES + BASE_BYTES], struct batch_header *out)
{
    *out = (struct batch_header){.control_type = BATCH_BASE,
                                 .producer_seq = base->next_cut_s,
                                 .producer_epoch = base->control_before};
    uint8_t fields[BATCH_TOKEN_BYTES + BATCH_SALT_BYTES];
    put_u64(fields + AT_FIRST, base->first); /* each takes the two high bytes of the one before */
    put_u64(fields + AT_CUT, base->cut);
    put_u64(fields + AT_DIRECTORY, base->directory);
    put_u64(fields + AT_NEXT_CUT, base->next_cut);
    put_u64(fields + AT_FIRST_ORDINAL, base->first_ordinal);
    memcpy(out->dedup_token, fields, BATCH_TOKEN_BYTES);
    memcpy(out->key_salt, fields + BATCH_TOKEN_BYTES, BATCH_SALT_BYTES);
    make_timed(out, slot, at);
    CHECK(base_is_legal(out));
}

enum status epoch_start_decode(struct bytes payload, struct epoch_start *out)
{
    if (payload.size != EPOCH_START_BYTES) {
        return STATUS_CORRUPT;
    }
    out->epoch = get_u32(payload.data);
    out->cfg_ver = get_u32(payload.data + 4);
    out->broker = get_u32(payload.data + 8);
    out->disk_gen = get_u32(payload.data + 12);
    out->boot_id = get_u64(payload.data + 16);
    out->time_ms = get_u64(payload.data + 24);
    memcpy(out->salt, payload.data + 32, sizeof(out->salt));
    return STATUS_OK;
}
