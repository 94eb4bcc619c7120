/* The inside of a weir_producer.
 *
 * Any thread puts: under the producer's lock it finds the shard's lane and adds the record to the
 * lane's batcher. The loop's thread takes batches from there and delivers them; all else of a lane
 * is its alone. */
#pragma once

#include <pthread.h>

#include <weir/producer.h>

#include "client/handle/handle.h"
#include "client/producer/batcher.h"
#include "client/producer/delivery.h"
#include "client/producer/encode.h"
#include "proto/route/window.h"
#include "proto/schema/data.pb-c.h"

enum {
    ATTEMPT_MS = 10000, /* a leader that is silent for so long is asked again */
    STALL_MS = 500,     /* ... and after this we look whether somebody else leads */
    PACE_MS_MAX = 5000, /* no broker makes us wait longer at once */
};

/* A batch from its first record to its last acknowledgement. */
struct producer_batch {
    struct batcher_batch gathered;
    struct encoded encoded; /* since the loop took it */
    struct delivery_batch delivery;
    struct session_request request;
    struct put_flight flight;
    struct list outstanding; /* on producer.outstanding; under the lock */
    struct list done;        /* on producer.done */
    uint64_t number;         /* rises with the order of creation */
    uint64_t bytes;          /* counted against the buffer */
    uint32_t moved;          /* so many of its records have gone to children of its shard ... */
    size_t moved_bytes;      /* ... which are so many bytes of its payload */
    uint64_t early_ms; /* when the first of its records that were never sent runs out of time, or
                        * earlier; UINT64_MAX: none does before the others */
    struct lane *lane;
    struct weir_attempt history[WEIR_ATTEMPTS_KEPT]; /* the newest, oldest first */
    uint32_t attempts;
    enum status status; /* once done */
    uint8_t token[BATCH_TOKEN_BYTES];
    const char *text; /* a static sentence, or `detail` */
    char detail[340];
    uint64_t base_offset, append_ms;
    uint32_t generation;
    bool duplicate;
};

/* One shard. */
struct lane {
    struct weir_producer *producer;
    uint32_t shard;
    struct hash_range range;
    uint64_t created_s;

    /* Under the producer's lock. */
    struct batcher batcher;
    size_t last_bytes; /* of its newest batch */
    struct list dirty; /* on producer.dirty: the loop should look */

    /* The loop's. */
    struct delivery delivery;
    uint64_t id;       /* the brokers' name for us here ... */
    uint32_t identity; /* ... while the delivery's is this */
    struct net_timer timer;
    uint32_t leader, epoch;         /* where batches go */
    uint32_t serial;                /* of the session with it */
    struct put_window *window;      /* of that leader; or NULL */
    struct list turn;               /* on window->waiting */
    char refusal[ERROR_TEXT_BYTES]; /* of the last batch; "" if it was taken */
    bool moved;                     /* its shard is closed, its records are its children's */
    uint64_t awaited_ms;       /* since when other closed lanes wait for this one; 0: they do not */
    struct lane *next_moving;  /* within producer_move() */
    uint32_t hint, hint_epoch; /* NOT_LEADER told us: this broker, while that epoch is the newest
                                * we know */
};

/* Which lane takes a range of hash keys: first that of the shard, then those of its children. */
struct lane_route {
    struct hash_range range;
    struct lane *lane;
};

/* What shards, closed ones too, have of our identity: the mark of its last record there. */
struct mark_row {
    struct hash_range range;
    struct weir_mark mark;
    uint64_t append_ms; /* of that record; 0: not known */
};

/* Records that have failed, for a flush to report. */
struct failures {
    uint64_t count;
    struct weir_error first;
};

struct weir_producer {
    struct weir_client *client;
    struct weir_producer_options options;
    uint32_t stream;
    uint64_t id; /* the brokers' name for us */
    bool has_identity;
    _Atomic bool is_strict; /* see strict.h */
    uint32_t mark_count;
    struct mark_row *marks;
    struct weir_mark highest; /* of those */
    uint32_t lane_count;
    struct lane **lanes; /* in the order that we met their shards; none goes before the end */

    pthread_mutex_t lock;
    /* Under the lock. */
    uint32_t route_count;
    struct lane_route *routes; /* by range; they cover all hash keys */
    pthread_cond_t room;
    struct list blocked; /* puts that wait for room, oldest first */
    struct list dirty, outstanding;
    bool wake_sent, closing, gone;
    bool drop_wanted;  /* the loop should drop what is too much ... */
    uint64_t drop_for; /* ... and leave room for so many bytes, which a put waits with */
    bool has_timeouts; /* a record came that has its own */
    uint64_t next_number;
    uint64_t flushed_number;               /* batches up to this one wait for no more records */
    uint64_t recent_bytes, recent_records; /* put since limit_gathering() last flushed */
    struct weir_producer_stats stats;

    /* The loop's. */
    struct net_mail wake;
    struct net_mail close;
    struct cluster_watcher watcher;
    struct idmap windows; /* of put_window */
    struct encoding encoding;
    struct encoder encoder;
    struct list flushes; /* oldest first */
    struct failures unreported;
    struct list done;      /* batches whose records are to be told, in order */
    bool telling;          /* producer_tell() is at work below us */
    bool ending;           /* everything was abandoned: free it when it is quiet */
    struct waiter *closer; /* who waits for that; NULL: nobody */
};

/* lane.c: loop thread only. */
void lane_init(struct lane *lane, struct weir_producer *producer, uint32_t shard,
               const struct route_shard *row);
void lane_route(struct lane *lane);   /* looks where batches should go */
void lane_pump(struct lane *lane);    /* does what there is to do; then producer_tell() */
void lane_soon(struct lane *lane);    /* routes it, and pumps it in the loop's next turn */
void lane_abandon(struct lane *lane); /* everything fails */
bool lane_is_quiet(const struct lane *lane);
/* Its records are to be told: it is on no list of the lane any more. `text` is static or the
 * batch's. */
void batch_done(struct producer_batch *batch, enum status status, const char *text);
void batch_encode(struct producer_batch *batch);

/* stats.c: of a latency in tenths of milliseconds. */
uint32_t latency_bucket(uint32_t tenths);

/* move.c: loop thread only. */
/* NULL: out of memory. */
struct lane *producer_lane_add(struct weir_producer *producer, uint32_t shard,
                               const struct route_shard *row);
/* When the lane's shard is closed, everything of it is known not to be there, and its children are
 * known: hands some records of it and their other parents to them, in the order of their puts; once none
 * is left, their keys are routed there. Returns when to go on; UINT64_MAX: when something changes. */
uint64_t producer_move(struct lane *lane, uint64_t now_ms);

/* flush.c: loop thread only. */
void flushes_note_failure(struct weir_producer *producer, const struct producer_batch *batch);
void flushes_finish(struct weir_producer *producer); /* those that wait for nothing more */

/* marks.c */
enum { PRODUCER_NAMED_BIT = 63 }; /* ids with it are made of identities */
/* Asks all shards, and sets the lanes to what they have: loop thread only. `done` comes once. */
struct marks_reading {
    struct weir_producer *producer;
    uint32_t shard; /* that is asked */
    uint64_t deadline_ms;
    struct session_request request;
    struct net_timer retry;
    struct cluster_watcher watcher;
    bool is_asking, is_over;
    void (*done)(struct marks_reading *reading, enum status status, const char *text);
};
void marks_read(struct marks_reading *reading);
/* Under the lock. */
bool marks_have(const struct weir_producer *producer, struct hash_key key, struct weir_mark mark);

/* gather.c */
/* Under the lock. What a record costs while it waits: itself and its token. */
uint64_t producer_cost(const struct record *record);
/* Under the lock: gathers a record in the lane. `before`: the batch that it was in; NULL: it is
 * new.
 */
NODISCARD enum status producer_gather(struct lane *lane, const struct record *record,
                                      struct batcher_token token, uint64_t now_ms,
                                      struct producer_batch *before, bool *out_news);
struct producer_batch *producer_batch_new(struct lane *lane); /* NULL: out of memory */
void producer_batch_free(struct producer_batch *batch);
/* When a record with a time of its own runs out of it, on clock_steady_ms(). */
uint64_t producer_until(const struct batcher_token *token);

/* giveup.c: loop thread only. */
/* Drops the oldest records that were never sent until `more` bytes fit into the buffer, too. */
void producer_make_room(struct weir_producer *producer, uint64_t more);
/* Fails the lane's records whose own time is over before they were sent. Returns when the next one
 * is; UINT64_MAX: none. */
uint64_t lane_expire(struct lane *lane, uint64_t now_ms);

/* The clock of tokens: tenths of milliseconds, wrapping. */
static inline uint32_t put_clock(uint64_t us)
{
    return (uint32_t)(us / 100);
}

/* producer.c */
/* Runs callbacks of finished batches, and frees those. May free the producer: the last thing done.
 */
void producer_tell(struct weir_producer *producer);
void producer_on_wake(struct net_mail *mail);
void producer_on_change(struct cluster_watcher *watcher);
void producer_abandon(struct weir_producer *producer);
void producer_free(struct weir_producer *producer);
