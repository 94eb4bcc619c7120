/* Which record of a grown topic must wait for which. After a growth, one key can be in several open
 * shards. The records of all shards are noted here in the order of their arrival, and one whose key was
 * last in another shard may enter a window only when that shard's checkpoint has passed that change.
 *
 *     shard 0:  a=1 b=1            a=2 waits until shard 0 has checkpointed a=1
 *     shard 1:          a=2 c=1    c=1 waits behind it, as in any shard
 *
 * The earliest record without a checkpoint never waits, so there is no deadlock. Only hashes of keys are
 * kept: two keys with one hash wait for each other in vain, which does no harm.
 *
 * Pure: no I/O, no clock, no threads. A zeroed struct knows no shard. */
#pragma once

#include "apps/delivery/window/window.h"
#include "base/idmap.h"

#define PRECEDENCE_END ((struct window_mark){UINT64_MAX, 0}) /* behind all records of a shard */

struct key_change {
    uint32_t shard;        /* its number */
    struct window_mark at; /* behind the record */
    uint64_t arrival_ms;
};

struct precedence {
    struct precedence_shard *shards; /* by number */
    size_t shard_count, shard_capacity;
    struct idmap newest; /* each key's last change that was noted */
    size_t wait_count;
};
void precedence_release(struct precedence *p); /* it is zeroed afterwards */

/* The next record in the order of arrival; of two in one millisecond, that of the lower shard comes
 * first. An empty key is none. NO_MEMORY: `p` can only be released. */
NODISCARD enum status precedence_note(struct precedence *p, struct bytes key,
                                      struct key_change change);
/* The shard has no record up to `mark` that is still to be noted. NO_MEMORY. */
NODISCARD enum status precedence_pass(struct precedence *p, uint32_t shard,
                                      struct window_mark mark);
/* EXISTS: the shard's checkpoint was there already. NO_MEMORY. */
NODISCARD enum status precedence_checkpoint(struct precedence *p, uint32_t shard,
                                            struct window_mark mark);

/* Forgets the changes and waits that checkpoints have passed. Takes a pass over all keys. */
void precedence_prune(struct precedence *p);
static inline size_t precedence_size(const struct precedence *p)
{
    return p->newest.count + p->wait_count;
}

enum precedence_verdict {
    PRECEDENCE_FREE,
    PRECEDENCE_UNKNOWN, /* the record is not noted yet */
    PRECEDENCE_WAITS,   /* for a checkpoint of *out_shard */
};
/* Of the record before `at`. */
enum precedence_verdict precedence_judge(const struct precedence *p, uint32_t shard,
                                         struct window_mark at, uint32_t *out_shard);
/* Whether another shard waits for a record of this one that lies behind `from`. */
bool precedence_is_awaited(const struct precedence *p, uint32_t shard, struct window_mark from);
