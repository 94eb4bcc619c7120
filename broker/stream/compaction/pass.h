/* One pass over a shard (docs/internals/compaction.md): it takes the batches below a cut, and makes the
 * chunks and the directory of a new base. Its caller reads and appends:
 *
 *     while (pass_phase(pass) != PASS_DONE) {
 *         read batches from pass_offset(pass) on, and call pass_take();
 *         while (pass_peek_chunk(pass, &chunk)) { append it, and call pass_note_stored(); }
 *     }
 *     pass_directory(pass, ...);
 *
 * Pure. One thread at a time. It needs the plan's `map_bytes`, and a few times the largest batch. */
#pragma once

#include "base/hash.h"
#include "broker/stream/compaction/base.h"

enum { PASS_MAP_BYTES = 128 * 1024 * 1024 }; /* for 4.9 million keys */

/* A stored record, so perhaps a KPL aggregate. Borrowed. */
struct pass_record {
    uint64_t offset;
    struct bytes key, value; /* the producer's bytes; a null one has no `data` */
    bool is_kafkas;          /* else `key` is a partition key */
};

enum pass_verdict { PASS_KEEP, PASS_REMOVE, PASS_REPLACE, PASS_FAIL };

/* What an erasure removes. It may be asked twice for a record. */
struct pass_filter {
    /* PASS_REPLACE, which is not for Kafka's records, stores *out_key and *out_value instead. They are
     * borrowed until the next call, are no larger than before, and have as many user records in the
     * shard's range. PASS_FAIL: out of memory. NULL: everything is kept. */
    enum pass_verdict (*judge)(void *context, const struct pass_record *record,
                               struct bytes *out_key, struct bytes *out_value);
    void *context;
};

struct pass_plan {
    struct batch_base old;       /* the base that counts; its `cut` is 0 if none does */
    struct base_summary summary; /* of that one, else zeros */
    uint64_t first, cut, cut_ms; /* it takes the records of these offsets; all arrived by then */
    /* The ordinal at `first`, if removed records may follow there. Else the first batch tells it. */
    bool has_first_ordinal;
    uint64_t first_ordinal;
    struct hash_range range; /* the shard's */
    bool is_dry;             /* it only counts, and makes no chunks */

    /* Compaction. */
    bool compacts;
    uint32_t topic_epoch;   /* earlier records are not in the topic, and stay */
    uint64_t ordinal_end;   /* of the partition's newest record, which stays */
    uint64_t dirty_records; /* at most so many keys have to be mapped */
    size_t map_bytes;
    struct hash_secret secrets[2]; /* random */
    bool has_later_links;          /* there is a phase PASS_MAP_LATER */
    bool keeps_tombstones;         /* a key's older values may be in another shard */
    bool drops_aged;               /* the summary's aging tombstones are old enough */

    /* Erasure. */
    uint64_t erasure;
    struct pass_filter filter;
};

enum pass_phase { PASS_MAP, PASS_MAP_LATER, PASS_COPY, PASS_DONE };

struct pass;

struct pass *pass_new(const struct pass_plan *plan); /* NULL when out of memory */
void pass_free(struct pass *pass);                   /* NULL is fine */

enum pass_phase pass_phase(const struct pass *pass);
/* In PASS_MAP and PASS_COPY: from where to read. */
uint64_t pass_offset(const struct pass *pass);

/* Takes whole, checked and decrypted batches, as Kafka's readers get them from pass_offset() up to
 * `next_offset`. After an error the pass can only be freed.
 *
 * STALE      they have a BASE that the plan does not know
 * TOO_LARGE  a record or the base is beyond the limits of base.h
 * CORRUPT, UNSUPPORTED, NO_MEMORY */
NODISCARD enum status pass_take(struct pass *pass, const struct bytes *pieces, uint32_t piece_count,
                                uint64_t next_offset);

/* In PASS_MAP_LATER: the same for batches of a later link of the partition, whose shard has this range.
 * Those of its records count that are below `ordinal_end`. *ordinal moves behind the batches, or to that
 * end if the map is full. */
NODISCARD enum status pass_take_later(struct pass *pass, const struct bytes *pieces,
                                      uint32_t piece_count, struct hash_range range,
                                      uint64_t ordinal_end, uint64_t *ordinal);
void pass_end_later(struct pass *pass);

/* Replaces the plan's by an equal one. */
void pass_set_filter(struct pass *pass, struct pass_filter filter);

struct pass_chunk {
    struct bytes payload; /* until pass_note_stored() */
    uint8_t codec;
    uint32_t key_id;
};
/* The next chunk to append. False: none is ready. */
bool pass_peek_chunk(const struct pass *pass, struct pass_chunk *out);
void pass_note_stored(struct pass *pass, uint64_t offset);

struct pass_counts {
    uint64_t mapped_records, mapped_bytes, keys; /* of PASS_MAP; bytes as they are stored */
    uint64_t kept, removed; /* records, of PASS_COPY; replaced ones are removed */
};
struct pass_counts pass_counts(const struct pass *pass);

/* When it is done and all chunks are stored: the directory's payload, and the BASE that lacks only its
 * offset. `now_ms` is cluster time. NO_MEMORY. */
NODISCARD enum status pass_directory(const struct pass *pass, uint64_t now_ms, struct buf *out,
                                     struct batch_base *out_base);
