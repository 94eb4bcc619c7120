/* The rows of a producer table, for the files that know them: producer_table.c; producer_snapshot.c,
 * which makes bytes of them; and spill.c, which moves tokens out. */
#pragma once

#include <string.h>

#include "base/list.h"
#include "base/ring.h"
#include "broker/stream/shard/producer_table.h"
#include "broker/stream/shard/token_table.h"

enum {
    STAMPS_ENCODED_MAX = 16384, /* at least one for each producer */
    TOKENS_ENCODED_MIN = TOKENS_ENCODED_MAX - STAMPS_ENCODED_MAX, /* fit into every snapshot */
};

/* What a batch is known by, beside its number: its token, or without one the checksum of what it
 * holds. Zero: unknown, as of encrypted batches without a token. */
struct stamp {
    uint8_t bytes[BATCH_TOKEN_BYTES];
};

struct entry {
    uint64_t base, append_ms;
    uint32_t seq, count;
    uint16_t epoch;
    union {
        struct stamp stamp;
        uint64_t ordinal; /* of a Kafka producer: that of the batch's first record */
    };
};

struct producer {
    struct list lru; /* on producer_table.lru, the longest silent first */
    uint64_t id;
    bool is_kafka;      /* Kafka's clients can name any id, so theirs are kept apart */
    uint64_t last_ms;   /* append time of its newest batch */
    uint64_t passed_ms; /* log time then */
    struct ring ring;
    struct entry *entries; /* its, in the order of the log */
};

struct producer_table {
    struct producer **slots; /* open addressing, linear probing */
    uint32_t slot_count;     /* a power of two, or 0 */
    uint32_t count;
    struct list lru;
    uint64_t forgotten_id; /* the highest of Kafka's producers that have expired; 0: none has */
    struct log_time time;
    struct token_table tokens; /* of batches without a producer id */
    struct producer_floor floor, floor_before;
    struct producer_base base, base_before;
};

static inline struct entry *producer_entry(const struct producer *p, uint32_t index)
{
    return &p->entries[ring_at(&p->ring, index)];
}

static inline uint32_t producer_entries_max(bool is_kafka)
{
    return is_kafka ? PRODUCER_KAFKA_BATCHES : PRODUCER_BATCHES;
}

static inline bool token_is_zero(const uint8_t token[BATCH_TOKEN_BYTES])
{
    static const uint8_t none[BATCH_TOKEN_BYTES];
    return memcmp(token, none, sizeof(none)) == 0;
}

bool producers_have_named(const struct producer_table *table);
void producers_clear(struct producer_table *table);
/* NULL: none. */
struct producer *producers_find(const struct producer_table *table, uint64_t id, bool is_kafka);
NODISCARD enum status producers_new(struct producer_table *table, uint64_t id, bool is_kafka,
                                    struct producer **out);
/* Room for one more entry, if need be the oldest one's. */
NODISCARD enum status producer_ring_room(struct producer *p);
/* It has written, at this time. */
void producers_heard(struct producer_table *table, struct producer *p, uint64_t append_ms);

/* Makes of `snapshot` what producer_table_encode_segment() would have given if the table had also
 * held the `older` tokens, and empties those. After an error the snapshot is as before. */
NODISCARD enum status producer_snapshot_extend(struct buf *snapshot, struct token_table *older,
                                               uint64_t base, uint64_t end);
