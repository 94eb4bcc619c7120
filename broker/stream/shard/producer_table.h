/* What a shard remembers of its idempotent producers (docs/internals/replication.md, "Retries"): for each
 * producer id its epoch and its newest batches, so that a retry is answered with the original's
 * offset and never stored twice.
 *
 * The table is a pure function of the log: every replica adds every batch it stores, in order, and
 * takes back what is truncated. So it is right on whichever replica leads next. Two windows make
 * the roll-back exact: a leader takes at most PRODUCER_UNCOMMITTED_MAX uncommitted batches of one
 * producer, and the table remembers that many more; what can still be truncated has therefore
 * never pushed out the batch that is the newest afterwards.
 *
 * A batch with Kafka's codec follows Kafka's rules. Its sequence wraps at 2^31. A retry is one of the
 * newest five batches with the same epoch, sequence and count, whatever it holds. An unknown producer
 * may begin at any sequence if it may have been forgotten, that is, if one with the same or a higher
 * id was. Otherwise its first batch is missing, and this one must not overtake it.
 *
 * The table also keeps the log's newest FLOOR (floor.h), so that the floor is rolled back, stored and
 * copied with it. A leader has at most one uncommitted FLOOR, so the table remembers two. The
 * same holds for its newest BASE (base.h).
 *
 * Pure: no I/O, no clock. One home thread. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/bytes.h"
#include "broker/stream/shard/log_time.h"
#include "proto/wire/batch.h"

enum {
    PRODUCER_UNCOMMITTED_MAX = 64, /* of one producer in one shard; the next one gets BUSY */
    PRODUCER_BATCHES = 128,        /* remembered of one producer: twice the above */
    PRODUCER_KAFKA_RETRIES = 5,
    PRODUCER_KAFKA_UNCOMMITTED_MAX = 11,
    PRODUCER_KAFKA_BATCHES = PRODUCER_KAFKA_RETRIES + PRODUCER_KAFKA_UNCOMMITTED_MAX,
    PRODUCERS_MAX = 10000, /* of one shard; the one silent for longest goes first */
    PRODUCER_SNAPSHOT_SENT_MAX = 8 * 1024 * 1024, /* bytes, to a replica that is installed */
};
/* Of log time (log_time.h): a producer that has been silent for longer is forgotten. */
static const uint64_t PRODUCER_EXPIRY_MS = UINT64_C(24) * 3600 * 1000;

/* Ids with this bit are names that a program gave itself (weir_producer_options.identity). */
#define PRODUCER_NAMED ((uint64_t)1 << 63)

/* Whether the batch's producer speaks Kafka's protocol. Its IDs are never negative, so a named one is
 * libweir, which copies Kafka's records from another cluster. */
static inline bool producer_is_kafkas(const struct batch_header *h)
{
    return h->codec == BATCH_CODEC_KAFKA && (h->producer_id & PRODUCER_NAMED) == 0;
}

struct producer_table;

/* NULL when out of memory. An empty table holds no memory but its own few words. */
struct producer_table *producer_table_new(void);
void producer_table_free(struct producer_table *table);

/* Whether a batch may be appended now. Batches without a producer id may, unless their token says
 * that they are retries (broker/stream/shard/token_table.h).
 *
 * OK                it is new and in order
 * EXISTS            it is in the log: *out_original is the offset of its first record
 * OUT_OF_ORDER      a sequence number was skipped, or it overlaps what is stored, or the batch of
 *                   this number is another one: a clone of the producer has written it
 * PRODUCER_FENCED   a newer epoch of this producer has written
 * UNKNOWN_PRODUCER  we remember nothing of it, and it does not begin at sequence 0
 * BUSY              PRODUCER_UNCOMMITTED_MAX of its batches lie at or above `commit` */
NODISCARD enum status producer_table_check(struct producer_table *table,
                                           const struct batch_header *h, uint64_t commit,
                                           uint64_t *out_original);

/* Of the original of a batch that producer_table_check() said EXISTS of. */
struct producer_original {
    uint64_t append_ms; /* part of the sequence numbers that its records have */
    uint32_t count;     /* its records: fewer when the rest was refused */
    uint64_t ordinal;   /* of the first one, if the batch is Kafka's */
};
struct producer_original producer_table_original(const struct producer_table *table,
                                                 const struct batch_header *h);

/* The newest batch of a producer that is not Kafka's. */
struct producer_newest {
    uint64_t end; /* behind its last record */
    uint64_t append_ms;
    uint32_t next_seq;
    uint16_t epoch;
    uint8_t token[BATCH_TOKEN_BYTES]; /* zero: not known */
};
/* False: the producer is not known. */
bool producer_table_newest(const struct producer_table *table, uint64_t id,
                           struct producer_newest *out);

/* Where the newest batch of Kafka's producer ends; 0: it is not known. */
uint64_t producer_table_kafka_end(const struct producer_table *table, uint64_t id);

/* The batch is in the log now (base_offset and append_ms assigned). Never fails for a batch without
 * a producer id and a token. NO_MEMORY: the table is as before. */
NODISCARD enum status producer_table_add(struct producer_table *table,
                                         const struct batch_header *h);

/* The log ends at `end` now: batches above are taken back. */
void producer_table_truncate(struct producer_table *table, uint64_t end);

uint32_t producer_table_count(const struct producer_table *table);

struct producer_floor {
    uint64_t end; /* of the FLOOR batch; 0: there is none */
    struct batch_floor at;
};
/* The newest FLOOR that ends at or below `end`. Only the last two are known. */
struct producer_floor producer_table_floor(const struct producer_table *table, uint64_t end);
/* Adds a FLOOR after the newest one. One with end 0 changes nothing. */
void producer_table_add_floor(struct producer_table *table, struct producer_floor floor);

struct producer_base {
    uint64_t end; /* of the BASE batch; 0: there is none */
    struct batch_base at;
};
/* The same pair for BASE batches. */
struct producer_base producer_table_base(const struct producer_table *table, uint64_t end);
void producer_table_add_base(struct producer_table *table, struct producer_base base);

/* The table as bytes, without the batches that end above `end` (UINT64_MAX: all of it), appended to
 * *out. With the batches above `end` added in order, it is the same table again, except that it
 * has only the newest TOKENS_ENCODED_MAX tokens. */
NODISCARD enum status producer_table_encode(const struct producer_table *table, uint64_t end,
                                            struct buf *out);

/* The same, but with all tokens from `base` on, however many: the snapshots of consecutive segments
 * then leave no gap. Not so if the table has a named producer. */
NODISCARD enum status producer_table_encode_segment(const struct producer_table *table,
                                                    uint64_t base, uint64_t end, struct buf *out);
/* Makes of such a snapshot what producer_table_encode() gives, which every release can read
 * unless it has Kafka's producers or a floor. If
 * that exceeds PRODUCER_SNAPSHOT_SENT_MAX, only its tokens and its floor stay. */
NODISCARD enum status producer_snapshot_shorten(struct buf *snapshot);
/* The highest offset whose shortened snapshot has all earlier tokens that are valid at the append
 * time `now_ms`. A replica that begins there learns the others from the log. UINT64_MAX: any. */
uint64_t producer_table_copy_limit(const struct producer_table *table, uint64_t now_ms);

/* Replaces what is there. CORRUPT: not such bytes; the table is empty then. */
NODISCARD enum status producer_table_decode(struct producer_table *table, struct bytes in);

/* Replaces *out with the snapshot that has the tokens just before `offset`. False: there is none. */
typedef bool producer_snapshot_fn(void *context, uint64_t offset, struct buf *out);
/* After producer_table_decode(): adds the tokens that only earlier snapshots have, as far as those
 * can be read and have not expired by the append time `now_ms`. */
void producer_table_add_older(struct producer_table *table, uint64_t now_ms,
                              producer_snapshot_fn *read, void *context);
