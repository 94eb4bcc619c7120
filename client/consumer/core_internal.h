/* What the core's files share. Private. */
#pragma once

#include "client/consumer/core.h"
#include "client/reader/mutant.h"

enum {
    RETRY_MIN_MS = 200, /* doubling */
    RETRY_MAX_MS = 30000,
    OPEN_RETRY_MAX_MS = 5000,
    CHECKPOINT_RETRY_MS = 1000,
    SYNC_RETRY_MAX_MS = 2000,
    RATE_MS = 5000,
};

/* The lease's next EFFECT_RUN, or the next effect for its reader. False: none is due.
 * `is_full`: nothing more is read until records are processed. */
bool core_next_job(struct core *core, struct core_lease *lease, bool is_full, uint64_t now,
                   struct core_effect *out);
bool core_next_read(const struct core *core, struct core_lease *lease, uint64_t now,
                    struct core_effect *out);
/* This run begins at `mark`: what was read so far is dropped. */
void core_begin_at(struct core *core, struct core_lease *lease, struct mark mark);
void core_drop_batch(struct core *core, struct core_lease *lease, struct core_batch *batch);
void core_drop_batches(struct core *core, struct core_lease *lease);
/* A lease's share shrinks when others are assigned. What exceeds it is read again later. */
void core_drop_excess(struct core *core, struct core_lease *lease);
void core_end_loan(struct core *core, struct core_lease *lease);
/* No word of it to the processor but this; nothing of it is checkpointed any more. */
void core_lose(struct core *core, struct core_lease *lease);
void core_drain(struct core *core, struct core_lease *lease, uint64_t now);
/* Answers every request up to `mark`. */
void core_answer(struct core_lease *lease, struct mark mark, enum status status, const char *text);
/* The next checkpoint of the lease, when one is due. */
bool core_next_checkpoint(struct core_lease *lease, uint64_t now);
/* Wants `mark` checkpointed at `due`. */
void core_want(struct core_lease *lease, struct mark mark, uint64_t due);
/* How much it processes a second; to be called now and then, also while nothing comes. */
void core_measure(struct core_lease *lease, uint64_t now);
/* How long after the last sync another one may follow that something asks for. */
uint64_t core_sync_pause_ms(const struct core *core);

/* core_suspects.c. How many of the batch's next records the next job gets: 1 to `most`. */
uint32_t core_narrow(struct core_lease *lease, const struct core_batch *batch, uint32_t most);
/* These three are about the JOB_RECORDS that has just ended. */
bool core_job_has_suspects(const struct core_lease *lease);
void core_suspect_job(struct core_lease *lease); /* it has failed */
void core_acquit_job(struct core_lease *lease);  /* it has succeeded */

static inline struct mark mark_before(const struct weir_read_record *record)
{
    return mark_at(record->position.offset, record->aggregated ? record->sub_sequence : 0);
}

static inline struct mark mark_end(void)
{
    return (struct mark){.kind = MARK_END};
}

static inline struct mark mark_max(struct mark a, struct mark b)
{
    return mark_compare(a, b) > 0 ? a : b;
}

/* Above every other, for core_answer(). */
static inline struct mark mark_top(void)
{
    return (struct mark){.kind = MARK_END, .sub = 1};
}
