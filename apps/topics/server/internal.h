/* The shell around apps/topics/fanout. Everything here belongs to one thread.
 *
 *     topics.c         the thread, its tick, memory, metrics
 *     feed.c           changes from the controllers, and troubles to them
 *     subscriptions.c  loaded topics and the versions of their subscriptions
 *     slice.c          an application of leases
 *     pass.c           a lease: reading, matching, checkpoints
 *     cursors.c        its cursors at the controllers
 *     progress.c       how far it is within a message for very many subscribers
 *     rollback.c       those that a rollback of the shard has overtaken
 *     catch_up.c       reading for those who are behind
 *     matcher.c        their filters; slow ones run on another thread
 *     message.c        decoded records, their envelopes and signatures
 *     source.c         a subscription in a shard, and what it has under way
 *     copies.c         the budget for large messages under way
 *     counts.c         what became of the messages of each subscription
 *     barrier.c        the order of a FIFO topic over two streams
 *     probe.c          subscribers that only this worker cannot reach
 *     to_*.c           the protocols */
#pragma once

#include <pthread.h>
#include <stdatomic.h>

#include <weir/consumer.h>

#include "apps/topics/enqueue/enqueue.h"
#include "apps/topics/fanout/fanout.h"
#include "apps/topics/push/push.h"
#include "apps/topics/server/topics.h"
#include "apps/worker/counts.h"
#include "base/hex.h"
#include "base/idmap.h"
#include "client/consumer/memo.h"
#include "client/handle/handle.h"
#include "lib/topics/index.h"
#include "proto/schema/history.pb-c.h"
#include "proto/schema/topic.pb-c.h"

enum {
    TOPICS_CALL_MS = 5000,
    TOPICS_RETRY_MS = 500,
    SUBSCRIPTION_ID_BYTES = UUID_BYTES,
    TOPIC_ARN_BYTES = 400,
    TROUBLES_MAX = 1000, /* in one report */
    CHUNKS_MAX = 8,
    SMALL_BATCH_BYTES = 2048,
    LONG_MESSAGE_MATCHES = 256, /* from here on they are offered by rank, and progress is stored */
};

struct topics_stats {
    uint64_t messages, candidates, matches, delivered, failures, dead_letters, dropped, expired;
    uint64_t cursor_writes, catch_up_records, gaps;
    uint64_t leases, stopped_leases, cursors, subscriptions, bytes, pass_behind_ms, behind_ms;
    struct push_stats push;
    bool rests; /* topics_rest() */
};

struct topics {
    struct topics_options options;
    pthread_t thread;
    struct waiter started;
    pthread_mutex_t lock;
    struct topics_stats published; /* under the lock */

    uv_loop_t uv;
    struct weir_client *client;
    struct net_loop *loop;
    struct push *push;
    struct enqueuer *enqueuer;
    struct net_timer tick;
    struct list slices;
    /* For a planned switch it sends no more, awaits the responses, and then leaves its slices. */
    enum { TOPICS_RUNNING, TOPICS_FINISHING, TOPICS_LEAVING } pause;
    uint64_t leave_ms; /* FINISHING ends by then */
    struct fanout_limits limits;
    struct topics_stats stats;
    uint64_t sources, loads;
    uint64_t copied;           /* bytes of all copy lines */
    uint64_t logged_s, logged; /* lines about subscribers in that second */

    struct {
        struct idmap topics; /* with counts that are not sent yet */
        struct session_request request;
        bool is_sending;
        uint64_t due_ms;
    } tally;

    struct {
        struct cluster_call call;
        Weir__GetTopicChanges request;
        bool is_busy, is_awaited;
        enum status status;
        uint32_t futile_polls;
        uint64_t retry_ms, orphans_before_ms;
    } feed;
    uint64_t revision;                /* all changes up to it are applied */
    Weir__TopicChanges__Setup *setup; /* never NULL while there are slices */
    struct push_key *key;             /* NULL: none yet */

    uint64_t pruned_ms;       /* a slice of a topic's own stream was last pruned */
    uint64_t matching_us;     /* that matcher.c has taken of the loop in this tick */
    struct list slow_tests;   /* that are running */
    struct list slow_waiting; /* source.slow.node */
    struct list filterings;   /* counts.c */

    struct trouble_report *report; /* being gathered; may be NULL */
    bool is_reporting;
};

struct slice {
    struct list node;
    struct topics *topics;
    char name[STREAM_NAME_MAX + 1];
    uint32_t stream, index, count;
    uint64_t retention_ms;
    struct weir_consumer *consumer;
    bool is_shared, is_opening, has_stopped, is_removed;
    uint64_t retry_ms, pruned_ms;
    struct idmap loaded; /* struct topic */
    struct list passes;
    uint64_t charged; /* bytes of new sources whose first attempt has not ended */
    bool is_throttled;
};

/* A topic with its subscriptions in one slice. */
struct topic {
    struct idmap_node node;
    struct slice *slice;
    char *name, *delivery_policy; /* NULL: the controllers do not know it */
    uint64_t version, used_ms, retry_ms;
    uint64_t long_tests_ms; /* until then, matcher.c expects its tests to be long */
    uint32_t signature_version;
    uint32_t users, offers; /* messages and sources; passes that hold its matches */
    uint32_t closed_versions;
    uint32_t receivers; /* current versions that are not pending */
    bool is_loaded, is_fifo, is_deleted, signs_for_queues;
    struct topic_load *load;
    struct filtering *filtering; /* counts.c; may be NULL */
    struct {                     /* counts.c: all changes of subscriptions above `after` */
        struct recent_change {
            uint64_t key, revision;
        } * items;
        size_t count, capacity;
        uint64_t after;
    } recent;
    struct list undecided;   /* source.undecided.node */
    uint64_t buckets_ticket; /* counts.c: of its last increment for a bucket */
    struct filter_index *index;
    struct idmap subscriptions;
    struct copy_line {
        struct list waiting; /* send.waiting */
        uint64_t bytes;
    } lines[2][2]; /* by whether the source is ordered, and whether it has failed */
};

struct subscription {
    struct idmap_node node;
    uint8_t id[SUBSCRIPTION_ID_BYTES];
    struct topic *topic;
    struct version *versions; /* the newest first; at least one */
    struct source *sources;
    uint32_t owner;   /* a hash of the user or role that has subscribed */
    uint32_t matched; /* of the messages in its topic's `filtering` */
    uint8_t protocol; /* Weir__SubscriptionRow__Protocol */
    uint8_t health;   /* enum push_health */
};

enum version_text {
    TEXT_ENDPOINT,
    TEXT_REGION,
    TEXT_BASE_URL,
    TEXT_SECRET,
    TEXT_DEAD_LETTER_QUEUE,
    TEXT_DELIVERY_POLICY,
    TEXT_FILTER_POLICY,
    TEXT_COUNT
};

/* A SubscriptionRow, small enough to have millions. */
struct version {
    struct filter_member member;
    struct version *older;
    struct subscription *subscription;
    uint64_t since, until, replay;
    uint32_t expires_s; /* of a closed one: Unix time from which no message needs it */
    bool is_pending : 1, is_unsubscribed : 1, is_raw : 1, filters_body : 1, drops_undelivered : 1;
    bool may_send : 1, may_send_dead_letters : 1;
    char texts[]; /* TEXT_COUNT strings */
};

/* Records that a catch-up has read: all that the log has in [from, to). */
struct chunk_of_log {
    struct weir_records *records;
    uint64_t from, to;
};

/* The shard of a lease, or a closed ancestor in which it has inherited cursors. */
struct shard_log {
    struct list node;
    struct pass *pass;
    uint64_t shard;
    struct fanout_pass core;
    struct idmap messages; /* by offset */

    struct list waiting;  /* source.waiting: they need a read */
    struct source *asker; /* for whom the present one is made; may be NULL */
    struct weir_reader *reader;
    uint64_t read_from, read_ms, retry_ms;
    bool is_reading;
    struct chunk_of_log chunks[CHUNKS_MAX]; /* the most recently used first */
};

struct pass {
    struct list node;
    struct slice *slice;
    struct weir_lease *lease;
    uint64_t counter;
    void (*finish_job)(void *lease); /* not NULL: the consumer waits for us */
    struct net_turn turn;
    struct shard_log own;
    struct list logs; /* `own` among them */
    uint64_t swept_ms, leave_ms;
    uint64_t cursors, oldest_ms; /* as of the last sweep */
    bool has_ended, is_interrupted, is_over, is_stopped;

    struct { /* the next one, which waits for its counts */
        uint64_t offset, ticket, ticket_ms;
        bool is_due, is_end, has_ticket;
    } checkpoint;
    struct net_timer counts_timer;

    /* How far it is in the consumer's records. */
    size_t record;
    struct message *message;
    struct match {
        struct subscription *subscription;
        uint32_t rank;     /* subscription_rank() */
        bool is_undecided; /* its filter is slow, and is tested while it catches up */
    } * matches;
    size_t match_count, match_capacity, offered;
    bool lacks_memory;

    struct progress {
        bool is_kept;
        uint64_t offset, arrival_ms; /* of the message */
        uint64_t inherited;          /* earlier owners have dealt with the ranks below it */
        uint32_t stored;             /* a hash of what the last write had */
    } progress;

    struct cursor_call *call; /* one at a time */
    bool must_list, is_listing;

    struct {
        uint64_t start;               /* the checkpoint at which the lease began */
        uint64_t read_end, newest_ms; /* of the restored cursor that knew most of the shard */
        uint64_t end;                 /* of what the shard still has of that, if it is known */
        bool knows_end;
        bool is_due, is_asking;
    } rollback;
};

struct message {
    struct idmap_node node; /* its key is the offset */
    struct shard_log *log;
    struct topic *topic;
    Weir__TopicRecord *record;
    struct signature *signatures;
    uint64_t arrival_ms;
    uint32_t references, bytes;
    char id[UUID_TEXT_BYTES];
};

struct source {
    struct fanout_source core;
    struct subscription *subscription;
    struct source *sibling;
    struct shard_log *log;
    struct net_turn turn;
    struct net_timer timer;
    struct list waiting, sends;
    uint64_t replay, from_ms, until_ms; /* as in TopicCursor */
    uint64_t oldest_ms;                 /* arrival of what it has lacked longest, as far as known */
    uint64_t used_ms, reported_ms;
    uint64_t restored; /* its cursor's offset, if that had a time; else 0 */
    uint32_t charge;
    uint64_t dead_letters_ms; /* its dead-letter queue counts as blocked until then */
    struct http_link *http;
    struct stream_link *link;
    struct {              /* counts.c: its catch-up counts what it filters, in place of the pass */
        struct list node; /* topic.undecided, while that is so */
        uint64_t from;
        uint64_t
            unread;     /* filtered messages beyond core.until, which the catch-up may never read */
        bool is_stored; /* its stored cursor is known to have this `from`, or an earlier one */
    } undecided;
    struct { /* its last message with a slow filter */
        struct list node;
        uint64_t offset;
        enum { SLOW_NONE, SLOW_UNDECIDED, SLOW_MATCHES, SLOW_DIFFERS } state;
    } slow;
};

enum send_outcome { SEND_OPEN, SEND_DELIVERED, SEND_REJECTED, SEND_EXPIRED, SEND_OBSOLETE };

/* One request or batch, and then its dead letters. */
struct send {
    struct list node;    /* source.sends */
    struct list waiting; /* for a signature, or in a copy line */
    struct source *source;
    struct net_timer timer;
    void *attempt; /* the protocol's */
    void (*cancel)(struct send *send);
    char *reason; /* of the last rejection; may be NULL */
    struct copy_line *line;
    uint32_t copied; /* bytes that it has of that line */
    uint32_t count, retries;
    struct send_entry {
        struct message *message;
        enum send_outcome outcome;
    } entries[];
};

struct arns {
    char topic[TOPIC_ARN_BYTES], subscription[TOPIC_ARN_BYTES + UUID_TEXT_BYTES];
};

static inline struct topics *topics_of(const struct source *source)
{
    return source->log->pass->slice->topics;
}

/* In this order the controllers store their counts, so neighbours share pages there. */
static inline uint32_t subscription_rank(const struct subscription *subscription)
{
    const uint8_t *id = subscription->id;
    return (uint32_t)id[0] << 24 | (uint32_t)id[1] << 16 | (uint32_t)id[2] << 8 | id[3];
}

static inline bool message_is_barrier(const struct message *message)
{
    return message->record->kind == WEIR__TOPIC_RECORD__KIND__BEGIN;
}

/* topics.c */
void topics_account(struct topics *topics, int64_t bytes);
void topics_timer(struct topics *topics, struct net_timer *timer, uint64_t at_ms,
                  void (*fire)(struct net_timer *timer));
/* Bounds the lines that subscribers can cause. */
bool topics_may_log(struct topics *topics);

/* feed.c */
void feed_tick(struct topics *topics);
void feed_release(struct topics *topics);
/* Whether the subscriptions are known as of the message. If not, passes are woken when they are. */
bool feed_covers(struct topics *topics, const struct message *message);
void feed_report(struct source *source, const char *trouble);
void feed_report_drop(struct source *source, const char *reason); /* of one message */

/* subscriptions.c */
/* NULL: it is being loaded, and the slice is woken afterwards. */
struct topic *topic_need(struct slice *slice, uint64_t id);
/* Applies what concerns the slice. */
void subscriptions_apply(struct slice *slice, const Weir__TopicChanges *changes);
void subscriptions_prune(struct slice *slice);
void subscriptions_release(struct slice *slice);
struct subscription *subscription_find(const struct topic *topic, ProtobufCBinaryData id);
const struct version *subscription_at(const struct subscription *subscription, uint64_t revision);
const char *subscription_region(const struct subscription *subscription);
void subscription_arns(const struct subscription *subscription, struct arns *out);
/* What follows the last colon or slash. */
const char *arn_name(const char *arn);
const char *version_text(const struct version *version, enum version_text which);

/* slice.c */
NODISCARD enum status slices_update(struct topics *topics); /* from topics.setup */
void slice_tick(struct slice *slice);                       /* may free it */
void slice_wake(struct slice *slice);

/* pass.c */
void pass_execute(void (*run)(void *job), void *job, void *context);
void pass_wake(struct pass *pass);
void pass_tick(struct pass *pass);
struct shard_log *pass_log(struct pass *pass, uint64_t shard); /* NULL: out of memory */

/* cursors.c */
/* Goes on with what is under way, or lists them if that is due. */
void cursors_run(struct pass *pass);
void cursors_write(struct pass *pass);
void cursors_cancel(struct pass *pass);

/* progress.c */
void progress_inherit(struct pass *pass); /* before its first checkpoint */
/* Whether an earlier owner has dealt with this match of the pass's message. */
bool progress_covers(const struct pass *pass, struct match found);
/* Before a write, with the checkpoint that is stored. */
void progress_update(struct pass *pass, uint64_t checkpoint);
void progress_note_deletion(struct source *source); /* of its cursor */
/* What holds together with the cursors that are being written; may be empty. */
struct lease_memo progress_text(const struct pass *pass);

/* rollback.c */
void rollback_note_cursor(struct source *source,
                          struct bytes detail); /* in the lease's own shard */
/* Appends the detail of a cursor that is to be written, with its time. NO_MEMORY. */
NODISCARD enum status rollback_write_detail(const struct source *source,
                                            struct fanout_cursor cursor, struct buf *out);
void rollback_check(struct pass *pass); /* may replace sources */

/* catch_up.c */
void catch_up(struct source *source);
void catch_up_tick(struct shard_log *log);
void catch_up_close(struct shard_log *log); /* log.is_reading may stay set for a while */

/* matcher.c */
/* The filter of the version that was needed last. Zeroed at first; its owner frees the filter. */
struct matcher {
    const struct version *version;
    struct filter *filter;
};
/* BUSY: the source is woken to ask again. NO_MEMORY. */
NODISCARD enum status matcher_test(struct matcher *matcher, struct source *source,
                                   const struct version *version, const struct message *message,
                                   bool *out_matches);
void matcher_forget(struct source *source);

/* message.c */
uint64_t message_topic_id(const struct weir_read_record *record); /* 0: an unknown format */
/* With a reference for the caller. NULL: it cannot be decoded. */
struct message *message_get(struct shard_log *log, struct topic *topic,
                            const struct weir_read_record *record);
void message_drop(struct message *message); /* NULL is fine */
struct fanout_message message_for_core(struct message *message);
const char *message_id(struct message *message);
uint64_t message_remaining_ms(const struct message *message); /* of its retention */
enum { MESSAGE_ATTRIBUTES_MAX = 100 };
struct filter_message message_for_filter(
    const struct message *message, struct filter_attribute attributes[MESSAGE_ATTRIBUTES_MAX]);
bool message_is_raw(const struct message *message, const struct source *source);
/* OK: it has the signature that the send needs, if any. BUSY: send_resume() follows. */
NODISCARD enum status message_sign(struct message *message, struct send *send);
/* The text itself if it is raw, else the envelope, which replaces what `buffer` has. NO_MEMORY. */
NODISCARD enum status message_body(struct message *message, const struct source *source,
                                   const struct arns *arns, struct buf *buffer, struct bytes *out);
enum envelope_type message_type(const struct message *message);

/* source.c */
struct source *source_find(const struct subscription *subscription, const struct shard_log *log,
                           uint64_t replay);
struct source *source_new(struct subscription *subscription, struct shard_log *log);
void source_wake(struct source *source);
void source_discharge(struct source *source);
void source_sweep(struct source *source); /* may free it */
void source_free(struct source *source);
/* Whether nobody wants the message any more; NULL: any notification. */
bool source_is_obsolete(const struct source *source, const struct message *message);
void send_resume(struct send *send);
void send_resume_after(struct send *send, uint64_t pause_ms);
/* Resumes it after a pause, which uses up no retry. `trouble` may be NULL. */
void send_later(struct send *send, const char *trouble);
void send_reject(struct send *send, uint32_t index, const char *reason);
/* No entry is open any more. */
void send_settle(struct send *send);
/* A request has failed. */
void send_failed(struct send *send, struct fanout_failure failure, const char *reason);
void send_finish(struct send *send);
void send_give_up(struct send *send, uint32_t index, const char *reason);

/* copies.c */
/* False: it has to wait, and send_resume() follows. */
bool copies_take(struct send *send);
void copies_return(struct send *send); /* harmless if it has taken nothing */

/* counts.c */
/* `reason` may be NULL. */
void counts_add(const struct send *send, uint32_t index, enum flow_outcome outcome,
                const char *reason);
void counts_add_gap(struct subscription *subscription, const char *reason); /* as one given up */
/* The pass has offered its message: all subscriptions but its matches have filtered it out. */
void counts_add_filtered(const struct pass *pass);
/* A version has begun or ended at this revision. */
void counts_note_change(struct subscription *subscription, uint64_t revision);
void counts_flush(struct topic *topic); /* before it is freed */
void counts_tick(struct topics *topics);
/* Until the source has caught up, its catch-up counts the filtered messages from this offset on. */
void counts_defer(struct source *source, uint64_t from);
/* Ends that if it has caught up. Returns the first offset that is not counted yet, or FANOUT_NONE. */
uint64_t counts_settle_undecided(struct source *source);
void counts_add_mismatch(struct source *source,
                         const struct message *message); /* before the skip */
/* The time from which a ticket covers all that the pass has filtered out until now. The ticket of a
 * closing pass always does. */
uint64_t counts_due_ms(const struct pass *pass);
/* Nobody reads a message again once a checkpoint or cursor has passed it. So whoever has chosen such a
 * position takes a ticket, and stores the position only after that ticket's counts. */
uint64_t counts_ticket(const struct pass *pass);
bool counts_are_stored(struct pass *pass,
                       uint64_t ticket); /* if not, the pass is woken to ask again */

/* probe.c */
/* A request to the source's HTTP subscriber or function has had no response. */
void source_suspect(const struct source *source);
/* As worker_note_response(). */
bool source_note_response(const struct source *source, uint32_t http_status);
bool slice_is_yielded(const struct slice *slice);

/* barrier.c */
void barrier_wait(struct send *send);

/* to_*.c: they send the open entries. */
void to_http(struct send *send);
/* Applies changed settings to an open endpoint, and tells the core how many requests that takes. */
void to_http_prepare(struct source *source);
bool to_http_is_throttled(const struct source *source); /* it counts requests per second */
/* The name of the target in the ARN of a function. */
void function_name(const char *arn, char out[STREAM_NAME_MAX + 1]);
void to_http_close(struct source *source);
void to_queue(struct send *send);
void to_dead_letter_queue(struct send *send); /* those that are rejected or expired */
void to_queue_sweep(struct send *send);
void to_stream(struct send *send);
void to_stream_close(struct source *source);

/* ---- tally.c ---- */

/* For CloudWatch: DELIVERED, FAILED, FILTERED or DEAD_LETTERS notifications of a message. */
#define TALLY(message, what, count) \
    tally_add((message), WEIR__MESSAGE_METRIC__TOPIC_##what, (count))
void tally_add(const struct message *message, Weir__MessageMetric metric, uint64_t count);
void tally_add_to(const struct topic *topic, Weir__MessageMetric metric, uint64_t count);
void tally_tick(struct topics *topics);
