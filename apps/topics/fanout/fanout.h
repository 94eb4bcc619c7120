/* Decides what each subscriber of a shard is sent next, who is left behind, which cursors must be
 * stored, and how far the checkpoint may move. The rules F1 to F7 are in docs/internals/topics.md.
 *
 * A pass reads the shard once and offers each message to the sources that it matches. A source is
 * one subscription's progress in the shard, and exists only while something is owed to it. One that
 * has no room is behind: the pass skips it, and it asks for the log by fanout_wanted().
 *
 * A message that fails is parked: it gives up its place and its payload, and is read again when it is
 * due. Such retries have places of their own, so no number of them holds up a new message.
 *
 * Pure; one thread. Times are milliseconds of any steady clock. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "apps/topics/fanout/spans.h"
#include "base/list.h"

#define FANOUT_NONE UINT64_MAX /* no offset, or no time */

enum {
    FANOUT_OPEN_MAX = 100,      /* offsets that a cursor lists */
    FANOUT_AWAY_FAILURES = 500, /* in a row, after which retries wait for a success */
    FANOUT_STALL_MS = 5000,     /* a source that holds the checkpoint for longer gets a cursor */
    FANOUT_REWRITE_MS = 10000   /* a cursor is updated at most so often */
};

/* Of one source. The caller may change them at any time. One message always fits. */
struct fanout_limits {
    uint32_t ordered_open, unordered_open; /* messages; the second besides its requests */
    uint32_t open_bytes;
    uint32_t batch, batch_bytes;  /* of an ordered source */
    uint32_t spans, stored_spans; /* of parked messages: in memory, and in a cursor */
};

/* The fields of all structs may be read; only this module writes them. */
struct fanout_pass {
    const struct fanout_limits *limits;
    struct list sources;
    uint64_t next;       /* everything below was offered to all that it matches */
    uint64_t checkpoint; /* the highest that the caller may have stored */
    uint64_t under_way;  /* one more than the offset of the last fanout_pass_note_progress() */
    bool is_closing;
};

struct fanout_message {
    uint64_t offset;
    void *payload; /* the caller's */
    uint32_t bytes;
    bool is_barrier; /* it is a batch of its own */
};

/* An open message. */
struct fanout_item {
    struct fanout_message message;
    uint64_t opened_ms;
    uint8_t retries, trials; /* these three: as in its span */
    bool is_kept;
    bool is_trial; /* it is kept, and the subscriber has accepted another since it was due */
    bool is_retry; /* it was parked */
    bool is_sending;
};

/* See parked.h. */
struct fanout_parked {
    struct spans spans;
    uint64_t wanted;   /* the offset to be read again next, or FANOUT_NONE */
    uint64_t clock_ms; /* the time as of which spans are due */
    struct fanout_scan {
        uint64_t offset, due_ms; /* where it goes on; it finds nothing earlier */
    } timed, held;
    uint64_t since_ms, accepted_ms, failing_ms, probe_ms;
    uint32_t away_failures; /* in a row */
    bool is_failing, may_probe;
};

enum fanout_change { FANOUT_UNCHANGED, FANOUT_PUT, FANOUT_DELETE };

struct fanout_source {
    struct list node; /* pass.sources */
    struct fanout_pass *pass;
    struct fanout_item *items; /* by offset */
    uint32_t count, capacity;
    struct fanout_lane {
        uint32_t count, sending, bytes;
    } lanes[2]; /* by item.is_retry */
    uint32_t requests;
    struct fanout_parked parked;
    uint64_t next, until;           /* it has missed what the log has for it in [next, until) */
    uint64_t behind_ms, written_ms; /* since when */
    uint8_t writing;                /* enum fanout_change */
    bool is_ordered;                /* a queue or stream: one batch at a time, which cannot fail */
    bool is_detached, has_cursor, has_progressed;
};

/* Everything from `offset` on is owed, and the `open` ones below it. `detail` narrows that
 * down and has the retries; workers up to bc0af23f neither write nor read it. */
struct fanout_cursor {
    uint64_t offset;
    const uint64_t *open; /* rising */
    size_t open_count;
    struct bytes detail;
};

/* Whether the version [since, until) of a subscription gets a message. until 0: it is current. */
bool fanout_version_covers(uint64_t since, uint64_t until, uint64_t revision);

/* ---- the pass ---- */

/* All stored cursors must be restored before the first offer. `limits` is borrowed. */
void fanout_pass_init(struct fanout_pass *pass, const struct fanout_limits *limits,
                      uint64_t checkpoint);
/* By rising offset. True: the source holds the payload now. */
bool fanout_offer(struct fanout_source *source, uint64_t now_ms, struct fanout_message message);
/* In place of an offer: the source reads the message from the log, and skips it unless it matches. */
void fanout_defer(struct fanout_source *source, uint64_t now_ms, uint64_t offset);
void fanout_pass_advance(struct fanout_pass *pass, uint64_t next);
/* The caller stores how far it is within this message (F7). So a source that has got it needs no cursor
 * until all others have it too. */
void fanout_pass_note_progress(struct fanout_pass *pass, uint64_t offset);
/* Nothing more will be offered, so cursors are stored without waiting for a stall. */
void fanout_pass_close(struct fanout_pass *pass);
/* The offset at which the next owner may begin. Looks at every source. */
uint64_t fanout_checkpoint(struct fanout_pass *pass);

/* ---- sources ---- */

void fanout_source_init(struct fanout_source *source, struct fanout_pass *pass, bool is_ordered);
/* Right after fanout_source_init(). */
void fanout_restore(struct fanout_source *source, uint64_t now_ms, struct fanout_cursor cursor);
/* For a restored source that gets no offers: a replay, or one in a closed shard. It reads on until a
 * skip to FANOUT_NONE. */
void fanout_detach(struct fanout_source *source);
/* Nothing is owed or stored, so it can be released. */
bool fanout_is_idle(const struct fanout_source *source);
/* The payloads of its items are the caller's to drop first. */
void fanout_source_release(struct fanout_source *source);
/* The lowest offset that is owed, or FANOUT_NONE. */
uint64_t fanout_oldest(const struct fanout_source *source);
/* Whether it may owe the message at this offset, and has no cursor once its write is stored. */
bool fanout_is_exposed(const struct fanout_source *source, uint64_t offset);
/* How many messages are owed, at most. 0 unless some are parked and it keeps up with the others. */
uint64_t fanout_retried(const struct fanout_source *source);

/* ---- sending ---- */

/* How many new messages an unordered source may have under way; at first one. */
void fanout_set_requests(struct fanout_source *source, uint32_t requests);
/* Returns how many items from *out on are to be sent now, as one batch; call it until that is 0.
 * *out is valid until the next call about this source. */
uint32_t fanout_send(struct fanout_source *source, uint64_t now_ms, const struct fanout_item **out);
/* When fanout_send() makes a parked message wanted, or FANOUT_NONE. */
uint64_t fanout_due_ms(const struct fanout_source *source);
/* The batch that begins at `offset` is delivered or given up. Its payloads are the caller's. */
void fanout_done(struct fanout_source *source, uint64_t now_ms, uint64_t offset, uint32_t count,
                 bool is_delivered);

struct fanout_failure {
    uint64_t retry_ms;      /* when the policy wants the next attempt; FANOUT_NONE: no more */
    uint64_t keep_until_ms; /* 0: it is not kept after the last retry */
    uint64_t rest_ms;       /* the shortest pause while it is kept */
    bool is_away;           /* the failure says nothing about this message */
};
/* Whether this open message is kept, and the subscriber has accepted another since it was due. */
bool fanout_is_trial(const struct fanout_source *source, uint64_t offset);
/* An attempt of an unordered source has failed. True: the message is parked, and its payload is the
 * caller's. False: it is given up; the caller disposes of it and calls fanout_done(). */
bool fanout_failed(struct fanout_source *source, uint64_t now_ms, uint64_t offset,
                   struct fanout_failure failure);

/* ---- catching up ---- */

/* From where it needs the log and has room for it, or FANOUT_NONE. */
uint64_t fanout_wanted(const struct fanout_source *source);
/* It wants the log, and has so little left to send that a read is worth it. */
bool fanout_needs_read(const struct fanout_source *source);
/* The message at the wanted offset matches. True: the source holds the payload now. */
bool fanout_load(struct fanout_source *source, uint64_t now_ms, struct fanout_message message);
/* The log has nothing for it in [from, to). */
void fanout_skip(struct fanout_source *source, uint64_t from, uint64_t to);

/* ---- cursors ---- */

/* What to write now. The caller repeats the write until it succeeds or the lease is lost. */
enum fanout_change fanout_cursor_change(struct fanout_source *source, uint64_t now_ms);
/* What a put stores. The result points into `open`, and to what is appended to `detail`. */
struct fanout_cursor fanout_cursor(const struct fanout_source *source, uint64_t now_ms,
                                   uint64_t open[FANOUT_OPEN_MAX], struct buf *detail);
void fanout_cursor_written(struct fanout_source *source, uint64_t now_ms);

/* ---- rollbacks (docs/decisions/0124-cursors-beyond-the-end.md) ---- */

/* Appends the cursor's detail with a time: everything below `read_end` had arrived by `newest_ms`,
 * in Unix time. A cursor beyond `read_end` gets none. NO_MEMORY. */
NODISCARD enum status fanout_timed_detail(struct fanout_cursor cursor, uint64_t read_end,
                                          uint64_t newest_ms, struct buf *out);
uint64_t fanout_detail_time(struct bytes detail); /* 0: it has none */
/* Where a source begins again if the log differs from `end` on. Its pass began at `start`. */
uint64_t fanout_rollback_offset(const struct fanout_source *source, uint64_t start, uint64_t end);
