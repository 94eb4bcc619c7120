/* One shard, as far as compaction sees it. Every batch is committed when it is appended. */
#pragma once

#include "base/rng.h"
#include "broker/stream/compaction/input.h"
#include "broker/stream/compaction/plan.h"

enum { KEYS = 24, OFFSETS_MAX = 8192, REPLICAS = 2, AGGREGATED = 2 };

/* What was written at an offset. Its value is the offset. */
struct written {
    bool is_record, is_tombstone, is_in_topic;
    uint32_t key_count, keys[AGGREGATED]; /* a record without a key has none */
    uint32_t key_id;
    uint64_t ordinal, append_ms;
};

/* The offsets that a replica, the archive or both together have. */
struct extent {
    uint64_t start, end;
};

/* A reader's table: 0 for a key without a value, else the offset of its value + 1. */
struct table {
    uint64_t value[KEYS];
};

struct world {
    struct rng rng;
    uint64_t now_ms;
    const char *fault; /* the first rule that was broken */
    struct kafka_compaction settings;
    bool is_archived, has_grown, has_aggregates;
    size_t map_bytes;

    struct written written[OFFSETS_MAX];
    struct bytes batch_at[OFFSETS_MAX]; /* the batch that has the offset, decrypted */
    bool begins_segment[OFFSETS_MAX];
    struct batch_tally tally;
    uint32_t epoch, topic_epoch, key_id;
    struct extent log, replicas[REPLICAS], archive;
    uint64_t
        forgotten_at; /* from this offset on, a BASE without a cut is a leader's mistake; 0: none is */

    struct pass *pass;
    struct pass_plan plan;
    uint64_t erasure;
    uint32_t erased_key;
    bool was_erased[KEYS];

    uint64_t delivered; /* the checkpoint of a delivery */
    struct {
        uint64_t offset, began_ms;
        struct table table;
    } reader;
    struct record_coders coders;
};

extern const struct hash_range whole_range;

static inline void expect(struct world *w, bool holds, const char *rule)
{
    w->fault = w->fault == NULL && !holds ? rule : w->fault;
}

/* ---- log.c ---- */

void log_produce(struct world *w);
void log_append_roll(struct world *w);
void log_append_base(struct world *w, struct batch_base base);
uint64_t log_append_part(struct world *w, enum batch_control type, struct pass_chunk part);
void log_release(struct world *w);

/* The newest BASE among these offsets; zeros: there is none. */
struct batch_base log_base(const struct world *w, struct extent extent, uint64_t *out_end);
/* What the leader can read, from its log or the archive. */
struct extent log_readable(const struct world *w);
/* False: the extent lacks it. */
bool log_directory(const struct world *w, struct extent extent, const struct batch_base *base,
                   struct base_directory *out);
/* Appends the batches that a reader gets at *offset, which moves on. False: the extent lacks them. */
bool log_read(struct world *w, struct extent extent, uint64_t *offset, struct buf *out);
uint32_t key_number(struct bytes key);

/* ---- checks.c ---- */

/* Whether the extent's newest BASE was written by a leader that had lost its table. */
bool is_forgotten(const struct world *w, struct extent extent);
/* Reads all of it, and compares the table with that of the history. */
void check_extent(struct world *w, struct extent extent, const char *rule);
void step_reader(struct world *w);
void step_delivery(struct world *w);
void check_new_base(struct world *w);
void check_all_compacted(struct world *w);
