/* A record batch: built once by its producer, then sent, stored, replicated and read as the same
 * bytes.
 *
 * Header, little-endian, 128 bytes; the payload follows without padding:
 *
 *   0  u32  magic          "WBAT"
 *   4  u32  header_crc     CRC-32C over bytes [8, 128)
 *   8  u32  payload_crc    CRC-32C over the payload
 *  12  u32  payload_bytes
 *  16  u64  shard          stream id << 32 | shard number           (leader)
 *  24  u32  epoch          of the leader that appended it           (leader)
 *  28  u32  count          records, at least 1; each takes an offset
 *  32  u64  base_offset    offset of the first record               (leader)
 *  40  u32  prev_crc       header_crc of the batch before, 0 if none (leader): the hash chain
 *  44  u16  flags          BATCH_CONTROL ...
 *  46  u8   format         1, or 2 with ordinals                    (leader)
 *  47  u8   codec          of the payload: 0 = none, 1 = zstd, 2 = lz4 (proto/codec/codec.h)
 *  48  u64  append_ms      arrival time of its records, Unix milliseconds (leader)
 *  56  u64  producer_id    0 = not idempotent
 *  64  u32  producer_seq   of the first record
 *  68  u16  producer_epoch
 *  70  u8   control_type   enum batch_control when BATCH_CONTROL is set, else 0
 *  71  u8   ordinals       bits 16 to 23                            (leader)
 *  72  u32  key_id         version of the stream's data key, 0 = none         (leader)
 *  76  u16  generation     recovery generation of the shard         (leader)
 *  78  u16  ordinals       bits 0 to 15: its user records           (leader)
 *  80  16 B dedup_token    what the batch is known by; with a producer id: which of two of one
 *                          number it is, or the mark of its last record. Zero when unused
 *  96  16 B key_salt       salt of the derived key, zero without key_id       (leader)
 * 112  u64  ordinal_end    the ordinal after its last user record   (leader)
 * 120  u64  created_max_ms the greatest create time in the log so far (leader)
 *
 * "(leader)": filled by the shard's leader when it appends; a producer leaves them zero. header_crc
 * covers payload_crc, so the chain of header_crc through prev_crc covers every byte of the log.
 *
 * Ordinals are the offsets that Kafka's clients see. They number a shard's user records densely:
 * control batches take none, and a KPL aggregate takes one for each record in it. A batch that
 * begins above the end of the one before it follows lost records. ordinal_end and created_max_ms
 * never decrease along a log. Format 1 has zero in all three fields.
 *
 * With BATCH_ENCRYPTED the payload is what broker/storage/crypt made of it, BATCH_SEAL_BYTES
 * longer, and the checksums are over that. Brokers decrypt for readers: then the flag is gone,
 * key_id still tells that the records are stored encrypted.
 *
 * Payload of a data batch, once it is decompressed: `count` records, one after another:
 *
 *   0  u32  data_bytes
 *   4  u16  key_bytes      1 to PARTITION_KEY_BYTES_MAX
 *   6  u8   flags          1 = an explicit hash key of 16 bytes (big-endian) follows
 *   7  u8   reserved, 0
 *   8  [16] explicit hash key, then the key, then the data
 *
 * Pure: no I/O, no clock. Decoders accept any bytes and return CORRUPT for what they refuse. */
#pragma once

#include <stdint.h>

#include "base/bytes.h"
#include "base/formats.h"
#include "base/hash_key.h"
#include "base/limits.h"

enum {
    BATCH_MAGIC = 0x54414257,
    BATCH_FORMAT = OLDEST_BATCH,
    BATCH_FORMAT_WITH_ORDINALS = 2,
    RECORD_HEADER_BYTES = 8,
    BATCH_SALT_BYTES = 16,
    BATCH_TOKEN_BYTES = 16,
    BATCH_SEAL_BYTES = 16, /* by which encryption makes a payload longer */
};

/* What fits a sequence number's index (proto/wire/seqnum.h): 48 bits of offset, 15 of generation.
 */
#define BATCH_OFFSET_MAX ((uint64_t)1 << 48)
enum { BATCH_GENERATION_MAX = 0x7fff };

enum {
    BATCH_ORDINALS_MAX = (1 << 24) - 1, /* more than fit into a payload */
    BATCH_CODEC_KAFKA = 3,              /* Kafka's clients bound a batch only by its bytes */
    BATCH_KAFKA_RECORDS_MAX = 1 << 21,
    BATCH_CODEC_DETAILED = 4, /* only in replies: proto/wire/details.h */
    /* By so much its payload may exceed the limit: Kafka's largest record gains a partition key. */
    BATCH_DETAILED_EXTRA = 2 * PARTITION_KEY_BYTES_MAX,
};

enum batch_flags {
    BATCH_CONTROL = 1,   /* holds one control record, invisible to consumers */
    BATCH_ENCRYPTED = 2, /* the payload is ciphertext (broker/storage/crypt) */
};

enum batch_control {
    BATCH_CONTROL_NONE = 0,
    BATCH_EPOCH_START = 1, /* first batch of an epoch; payload: see epoch_start below */
    BATCH_SEAL = 2,        /* the shard is closed: only control batches follow; payload below */
    BATCH_LINEAGE = 3,     /* EPOCH_START of a forced recovery: payload as there */
    BATCH_FLOOR = 4,       /* earlier records of a Kafka topic are deleted: see batch_floor below */
    /* Of compaction (docs/internals/compaction.md). Readers get roll batches for the first three. */
    BATCH_CHUNK = 5,     /* records that a pass has kept; it may be compressed and encrypted */
    BATCH_DIRECTORY = 6, /* the index of a pass's chunks */
    BATCH_BASE = 7,      /* which directory counts: see batch_base below */
    BATCH_GAP = 8,       /* only in replies: offsets without a record, where nothing is lost */
};

/* A LINEAGE takes so many offsets: more than can have been lost. So no offset, and no sequence
 * number, is ever given twice, and whoever asks for a lost one is told. */
#define BATCH_LINEAGE_OFFSETS ((uint32_t)1 << 31)

/* It also skips so many ordinals for each generation that it passes, and at least once. So the result
 * lies above a recovery that this log has missed, too. */
#define BATCH_LINEAGE_ORDINALS ((uint64_t)1 << 40)

struct batch_header {
    uint32_t header_crc, payload_crc, payload_bytes;
    uint64_t shard;
    uint32_t epoch, count;
    uint64_t base_offset;
    uint32_t prev_crc;
    uint16_t flags;
    uint8_t codec;
    bool has_ordinals; /* format 2 */
    uint64_t append_ms, producer_id;
    uint32_t producer_seq;
    uint16_t producer_epoch, control_type;
    uint32_t key_id, generation;
    uint8_t dedup_token[BATCH_TOKEN_BYTES];
    uint8_t key_salt[BATCH_SALT_BYTES];
    uint32_t ordinals;
    uint64_t ordinal_end, created_max_ms;
};

static inline uint64_t batch_end(const struct batch_header *h)
{
    return h->base_offset + h->count;
}

static inline size_t batch_bytes(const struct batch_header *h)
{
    return BATCH_HEADER_BYTES + (size_t)h->payload_bytes;
}

static inline uint64_t batch_ordinal_begin(const struct batch_header *h)
{
    return h->ordinal_end - h->ordinals;
}

/* Makes it a header of format 1. An encrypted payload must be decrypted first. */
static inline void batch_drop_ordinals(struct batch_header *h)
{
    h->has_ordinals = false;
    h->ordinals = 0;
    h->ordinal_end = h->created_max_ms = 0;
}

/* Whether it has a part of a base, and so may be large although it is a control batch. */
static inline bool batch_is_base_part(const struct batch_header *h)
{
    return h->control_type == BATCH_CHUNK || h->control_type == BATCH_DIRECTORY;
}

/* What a log has counted up to the end of a batch. */
struct batch_tally {
    bool has_ordinals;
    uint32_t generation;
    uint64_t ordinal_end, created_max_ms;
};

static inline struct batch_tally batch_tally_of(const struct batch_header *h)
{
    return (struct batch_tally){h->has_ordinals, h->generation, h->ordinal_end, h->created_max_ms};
}

/* What the first batch of format 2 continues, after one of format 1 and of that generation. */
static inline struct batch_tally batch_tally_begin(uint32_t generation)
{
    return (struct batch_tally){true, generation, generation * BATCH_LINEAGE_ORDINALS, 0};
}

/* The same of an encoded header that has passed batch_header_decode(), without its checks. */
struct batch_tally batch_peek_tally(const uint8_t *at);

/* Decodes and checks a header: magic, format, header_crc, limits, unused bytes zero.
 * MORE     `in` is shorter than a header
 * CORRUPT  anything else is wrong; *out is untouched */
NODISCARD enum status batch_header_decode(struct bytes in, struct batch_header *out);

/* batch_header_decode(), then the payload behind it: MORE when it is not all there, CORRUPT when
 * its CRC differs. On OK the batch is the first batch_bytes(out) bytes of `in`. */
NODISCARD enum status batch_decode(struct bytes in, struct batch_header *out);

/* Writes the header's 128 bytes to `at`, computing header_crc (also into h->header_crc).
 * payload_crc must be right already: the leader fills in its fields without touching the payload.
 */
void batch_header_encode(struct batch_header *h, uint8_t *at);

/* What a leader adds to a producer's batch. */
struct batch_slot {
    uint64_t shard, base_offset, append_ms;
    uint32_t epoch, prev_crc, generation;
    struct batch_tally before; /* without ordinals the batch is of format 1 */
    uint32_t ordinals;         /* its user records, at most BATCH_ORDINALS_MAX */
    uint64_t created_ms;       /* their greatest create time */
};

/* Puts the slot into the encoded header at `at` and encodes it again; *out is the result. The
 * header must have passed batch_header_decode(). */
void batch_assign(uint8_t *at, const struct batch_slot *slot, struct batch_header *out);

/* One record, borrowed from a payload. */
struct record {
    struct bytes key, data;
    struct hash_key hash_key; /* valid when has_hash_key */
    bool has_hash_key;
};

/* The key of a record without one, which the Kinesis interface takes for streams that go by no keys:
 * two bytes that are no text. */
extern const struct bytes record_no_key;
bool record_has_key(const struct record *record);

/* Takes the next record off `payload`. CORRUPT: the payload is malformed. */
NODISCARD enum status record_next(struct bytes *payload, struct record *out);

/* Checks that a producer's data batch decodes to exactly h->count records with legal sizes;
 * `payload` is what codec_open() gives.
 * INVALID with a sentence in *error (may be NULL) when not. */
NODISCARD enum status batch_check_records(const struct batch_header *h, struct bytes payload,
                                          struct error *error);

/* Collects records into one batch. A zeroed struct is an empty builder. */
struct batch_builder {
    struct buf buf; /* header space, then the payload so far */
    uint32_t count;
};

/* What a record takes in a batch. */
static inline size_t batch_record_bytes(const struct record *record)
{
    return RECORD_HEADER_BYTES + (record->has_hash_key ? (size_t)HASH_KEY_BYTES : 0) +
           record->key.size + record->data.size;
}

/* Room for records of so many bytes (batch_record_bytes()) beside those that are there: a help,
 * with which the builder does not grow step by step. NO_MEMORY: the builder is as before. */
NODISCARD enum status batch_builder_reserve(struct batch_builder *b, size_t bytes);

/* Writes so many bytes. Its key and data are within the limits. */
void record_encode(const struct record *record, uint8_t *at);

/* INVALID    the key is empty
 * TOO_LARGE  the key or the record alone breaks a limit
 * BUSY       it does not fit this batch any more: finish it and start another
 * NO_MEMORY  the builder is as before */
NODISCARD enum status batch_builder_add(struct batch_builder *b, const struct record *record);

/* Bytes the batch would have if finished now; BATCH_HEADER_BYTES when empty. */
size_t batch_builder_size(const struct batch_builder *b);

/* Encodes the header (payload_crc included; leader's fields zero) in front of the records.
 * `producer_id` 0 means not idempotent. The builder keeps the memory until batch_builder_reset().
 * count must be > 0. */
struct bytes batch_builder_finish(struct batch_builder *b, uint64_t producer_id,
                                  uint16_t producer_epoch, uint32_t producer_seq);

void batch_builder_reset(struct batch_builder *b); /* empties it, keeps the memory */
void batch_builder_release(struct batch_builder *b);

/* The payload of EPOCH_START, 64 bytes:
 *   0 u32 epoch  4 u32 cfg_ver  8 u32 leader broker  12 u32 leader disk generation
 *  16 u64 leader boot id  24 u64 time_ms  32 32 B salt */
enum { EPOCH_START_BYTES = 64 };
struct epoch_start {
    uint32_t epoch, cfg_ver, broker, disk_gen;
    uint64_t boot_id, time_ms;
    uint8_t salt[32];
    bool lineage; /* not in the payload: make it a LINEAGE */
};

/* A whole control batch of BATCH_HEADER_BYTES + EPOCH_START_BYTES at `at`, with `slot` filled in.
 */
void batch_make_epoch_start(const struct epoch_start *start, const struct batch_slot *slot,
                            uint8_t at[BATCH_HEADER_BYTES + EPOCH_START_BYTES],
                            struct batch_header *out);

/* The payload of SEAL, 8 bytes: 0 u64 time_ms, the append time again. A whole control batch at
 * `at`, with `slot` filled in. */
enum { SEAL_BYTES = 8 };
void batch_make_seal(const struct batch_slot *slot, uint8_t at[BATCH_HEADER_BYTES + SEAL_BYTES],
                     struct batch_header *out);

/* What a FLOOR says. All of it is in the header, which is all that the producer table and the
 * archive's heads keep: `offset` and `ordinal` in place of the token, `newest_ms` in place of the salt,
 * and `control_before` in place of the producer's sequence number. The payload is as of a SEAL. Only
 * logs with ordinals have one.
 *
 * If the last deleted record is in a KPL aggregate whose later user records stay, `offset` is that of
 * the aggregate. */
struct batch_floor {
    uint64_t offset;         /* right behind the last deleted record; 0 with `ordinal` 0: none is */
    uint64_t ordinal;        /* the records below it are deleted */
    uint64_t newest_ms;      /* the arrival time of the last deleted record */
    uint32_t control_before; /* so many offsets right before the FLOOR hold no record */
};
enum { FLOOR_BYTES = 8 };
void batch_make_floor(const struct batch_floor *floor, const struct batch_slot *slot,
                      uint8_t at[BATCH_HEADER_BYTES + FLOOR_BYTES], struct batch_header *out);
struct batch_floor batch_floor_of(const struct batch_header *h);

/* What a BASE says: the records of the offsets [first, cut) are those in the chunks of one directory.
 * As of a FLOOR, all of it is in the header: four offsets of 48 bits and the ordinal in place of token
 * and salt, `next_cut_s` in place of the producer's sequence number, and `control_before` in place of
 * its epoch. The payload is as of a SEAL. */
struct batch_base {
    uint64_t first, first_ordinal; /* earlier records had expired or were deleted */
    uint64_t cut;                  /* 0: no pass has finished yet */
    uint64_t directory;            /* its offset, which is above `cut` */
    uint64_t next_cut;             /* of the pass that has begun; 0: none has */
    uint32_t next_cut_s;           /* the records below that arrived before this Unix time */
    uint16_t control_before; /* at least so many offsets right before the BASE hold no record */
};
enum { BASE_BYTES = 8 };
void batch_make_base(const struct batch_base *base, const struct batch_slot *slot,
                     uint8_t at[BATCH_HEADER_BYTES + BASE_BYTES], struct batch_header *out);
struct batch_base batch_base_of(const struct batch_header *h);

/* CORRUPT: not EPOCH_START_BYTES long. The payload's CRC is the caller's (batch_decode()). */
NODISCARD enum status epoch_start_decode(struct bytes payload, struct epoch_start *out);

/* A LINEAGE that stands for the lost offsets [begin, end), or as many of them as one can. It is never
 * stored. Native readers report it as lost records, and all readers go on after it. */
void batch_make_gap(uint64_t shard, uint64_t begin, uint64_t end, uint64_t append_ms,
                    uint8_t out[BATCH_HEADER_BYTES + EPOCH_START_BYTES],
                    struct batch_header *out_header);

/* The same as a BATCH_GAP, which readers pass without a report. */
void batch_make_removed(uint64_t shard, uint64_t begin, uint64_t end, uint64_t append_ms,
                        uint8_t out[BATCH_HEADER_BYTES + EPOCH_START_BYTES],
                        struct batch_header *out_header);

/* A roll batch that readers get in place of this control batch, with its offset and ordinal. */
void batch_make_roll_for(const struct batch_header *h,
                         uint8_t out[BATCH_HEADER_BYTES + EPOCH_START_BYTES]);
