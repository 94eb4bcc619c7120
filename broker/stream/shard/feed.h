/* Whether a leader's next batches for one follower travel with the live appends of all shards, or on
 * the connection for copies, where they hold up nobody. Pure; zeroed at first.
 *
 * A follower refuses an append that overtakes another, so the way changes only when all that was
 * sent is acknowledged. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

enum feed_state {
    FEED_LIVE,
    FEED_COPYING,
    FEED_COPIED, /* the copies have reached the log's end */
};

struct feed {
    enum feed_state state;
    /* What came while the last copies were on their way. It goes live although it is committed: else
     * the follower of a busy shard would never return. */
    uint64_t gap_begin, gap_end;
};

struct feed_offer {
    uint64_t from, commit, end; /* the follower's next offset, and the leader's log */
    bool is_first;              /* it has not answered in this session and epoch */
    bool is_in_memory;          /* the batch at `from` */
    bool is_small;              /* all that it lacks */
    bool is_awaited;            /* earlier batches are not acknowledged */
};

enum feed_way { FEED_SEND_LIVE, FEED_SEND_COPY, FEED_WAIT };

/* After FEED_WAIT, the next answer or timeout brings a new offer. */
enum feed_way feed_choose(struct feed *feed, const struct feed_offer *offer);
/* A copy up to `upto` was sent, of a log that ends at `end`. */
void feed_copied(struct feed *feed, uint64_t upto, uint64_t end);
