/* Which batches of clients without a producer id the log has, by the token in their headers: so
 * that a retry is answered with the original's offset (docs/internals/replication.md, "Retries"). Part of the
 * producer table, with its life: filled by every replica from the log, taken back when that is
 * truncated.
 *
 * Tokens say which call a batch is of, and which attempt (proto/wire/call_token.h). Several calls
 * may have one id: then only a request that is sent again as it was is known for certain, and what
 * else comes under that id is new, so that nothing is lost.
 *
 * Remembers TOKEN_EXPIRY_MS of log time (log_time.h), and TOKENS_MAX batches at most. Each takes
 * about 17 bytes in a busy shard, and 6 more in the index, which only leaders need. A broker moves
 * the older ones to a file (spill.h). Pure. */
#pragma once

#include <stdint.h>

#include "base/bytes.h"
#include "base/ring.h"
#include "broker/stream/shard/log_time.h"
#include "proto/wire/batch.h"
#include "proto/wire/call_token.h"

enum {
    TOKENS_MAX = 524288,
    TOKENS_ENCODED_MAX = 65536, /* in a snapshot that release 1.0 can read */
    TOKEN_EXPIRY_MS = CALL_TOKEN_LIFE_MS,
    /* How many calls of one id are looked at: a client that has one id for everything costs no
     * more. What is sent again as it was comes back within seconds. */
    TOKENS_ALIKE_MAX = 64,
};

/* An entry without its random bytes. The next one is stored as its differences from this. */
struct token_cursor {
    uint64_t base, append_ms, passed_ms;
    uint16_t count, signed_s;
    uint16_t next; /* where those differences begin in their block */
    uint8_t attempt;
};

/* A zeroed struct is an empty table. Entries are numbered in the order of the log, modulo 2^32. */
struct token_table {
    struct ring block_ring;
    uint32_t first, count; /* the number of the oldest entry, and how many there are */
    uint32_t room;         /* bytes for differences in the last block */
    struct token_block **blocks;
    struct token_index *index; /* or NULL */
    struct log_time time;
    struct token_cursor oldest, newest;
};

struct token_batch {
    uint64_t base, append_ms;
    uint32_t count;
};

/* Whether the batch is known by a token at all: it has one, and no producer id. */
bool token_is_set(const struct batch_header *h);

/* Call it before a search, which otherwise reads the whole table. The index is freed again when many
 * batches are added without this call. */
void token_table_index(struct token_table *table);

/* The original of such a batch; count 0: it is not in the log. It may have fewer records: the rest of
 * them was refused (broker/stream/api/put.c). */
struct token_batch token_table_find(const struct token_table *table, const struct batch_header *h);
/* The same, as if the entries of `older`, which may be NULL, came before the table's. */
struct token_batch token_table_find_with(const struct token_table *table,
                                         const struct token_table *older,
                                         const struct batch_header *h);

/* For prefetch.c: what an addition will touch, and a search for `token` unless that is NULL. `depth` is 0,
 * and then 1. */
void token_table_prefetch(const struct token_table *table, const uint8_t *token, unsigned depth);

/* The batch is in the log now. NO_MEMORY: the table is as before. */
NODISCARD enum status token_table_add(struct token_table *table, const struct batch_header *h);

/* Adds the batches of `from` that end at or below `end`. They must follow those of `table`. NO_MEMORY:
 * only some were added. */
NODISCARD enum status token_table_append(struct token_table *table, const struct token_table *from,
                                         uint64_t end);

/* How many batches end at or below `end`. */
uint32_t token_table_count_below(const struct token_table *table, uint64_t end);
/* `index` counts from the oldest, and must be below table->count. */
struct token_batch token_table_at(const struct token_table *table, uint32_t index);
struct log_time token_table_time_at(const struct token_table *table, uint32_t index);

/* Forgets the oldest `count` entries. */
void token_table_drop(struct token_table *table, uint32_t count);
/* The log ends at `end` now. */
void token_table_truncate(struct token_table *table, uint64_t end);
void token_table_clear(struct token_table *table);

enum { TOKEN_ENCODED_BYTES = 16 + 8 + 8 + 4 };

/* Writes one to `at`; returns what lies behind it. */
uint8_t *token_encode(const uint8_t token[CALL_TOKEN_BYTES], uint64_t base, uint64_t append_ms,
                      uint32_t count, uint8_t *at);
/* Into the header's fields. */
NODISCARD enum status token_decode(struct reader *reader, struct batch_header *out);

/* The newest that end at or below `end`, `most` of them at most, appended to *out. NO_MEMORY: *out
 * is as before. */
NODISCARD enum status token_table_encode(const struct token_table *table, uint64_t end,
                                         uint32_t most, struct buf *out, uint32_t *out_count);
