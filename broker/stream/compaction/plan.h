/* What a shard's leader does next about compaction (docs/internals/compaction.md). Pure; any thread.
 * Times are cluster time, Unix milliseconds. */
#pragma once

#include "broker/stream/compaction/base.h"
#include "lib/kafka_topic/settings.h"

/* So many new bytes start a pass that is worthwhile, whatever segment.ms and segment.bytes say. */
enum { COMPACTION_DIRTY_BYTES = 64 * 1024 * 1024 };

struct compaction_facts {
    uint64_t now_ms;
    struct kafka_compaction settings;
    bool keeps_tombstones;
    struct batch_base base;      /* as far as it counts */
    struct base_summary summary; /* of its directory; without one, zeros but for `clean_ms` */
    uint64_t dirty_records;      /* of the topic from `clean_end` on */
    uint64_t log_bytes;          /* from the cut on, so with the chunks */
    bool is_closed;
    bool has_gain; /* a dry pass has found that later links replace enough of its records */

    uint64_t first, log_start;  /* the oldest offset that readers can have, and that the log has */
    uint64_t segment_below_cut; /* the log's highest segment base that is at most base.cut ... */
    uint64_t segment_below_archived; /* ... and that the archive, if any, also reaches */
    bool is_replicated;              /* every voter has the newest BASE */
    uint64_t readers_end;            /* no delivery or other such reader needs the records below */
};

enum compaction_step {
    COMPACTION_IDLE,
    COMPACTION_AWAIT_REPLICAS,
    COMPACTION_AWAIT_ARCHIVE,
    COMPACTION_BEGIN, /* append a BASE with a next cut */
    COMPACTION_AWAIT_AGE,
    COMPACTION_AWAIT_READERS,
    COMPACTION_RUN, /* start the pass, go on with it, or make its result readable */
};

enum compaction_step compaction_next_step(const struct compaction_facts *facts);

/* Whether what the base replaces may leave the log and the archive (C2). */
bool compaction_is_settled(const struct compaction_facts *facts);
/* Where the log may begin now (C3, C4). */
uint64_t compaction_log_start(const struct compaction_facts *facts);

/* Whether a pass drops the tombstones below the summary's `aging_end`. */
bool compaction_drops_aged(const struct compaction_facts *facts);
/* By how much max.compaction.lag.ms may be exceeded. */
uint64_t compaction_overdue_ms(const struct compaction_facts *facts);
/* Whether removing so many records of a closed link pays for copying the others. */
bool compaction_has_gain(const struct kafka_compaction *settings, uint64_t kept, uint64_t removed);
