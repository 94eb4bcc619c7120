/* The inside of a weir_reader: one question to one broker at a time, and one answer kept ahead.
 *
 *                      RESOLVE (where to begin)
 *                         |
 *                         v            an answer for the next get
 *     get ---> look ---> READ --------------------------------> ready
 *               ^         |  nothing there: again, waiting at the broker
 *               |         v
 *               +---- back-off, another replica
 *
 * Everything but the public functions is the loop thread's. */
#pragma once

#include <weir/reader.h>

#include "client/reader/fetch.h"
#include "client/reader/mutant.h"
#include "proto/codec/codec.h"
#include "proto/schema/data.pb-c.h"

enum {
    READ_BYTES = 1024 * 1024,
    DECODED_TIMES = 8,      /* a get may bring so much more than a read */
    UNREACHABLE_MS = 5000,  /* longer than a failover */
    NO_WAIT_CHECK_MS = 500, /* how often a get without a wait checks for that */
    LONG_POLL_MS = 5000,
    ANSWER_MS = 2000, /* a broker that is silent for longer is asked again, or another is */
    READ_BACKOFF_MIN_MS = 10,
    READ_BACKOFF_MAX_MS = 500,
    BACKLOG_READ_BYTES = 32 * 1024,  /* a smaller read is not worth a change of threads */
    BACKLOG_BYTES = 8 * 1024 * 1024, /* nor is less than this worth threads and connections */
    CORRUPT_MAX = 10,                /* in a row, from any replica */
};

enum reader_question { ASK_NOTHING, ASK_START, ASK_READ, ASK_TIP, ASK_PUSH, ASK_VERIFY };

/* Everything below `end` had arrived by `newest_ms`. Only a rollback makes that false. */
struct read_history {
    uint64_t end, newest_ms; /* 0: not known */
};

enum verify_step { VERIFY_READ, VERIFY_RESOLVE, VERIFY_READ_AGAIN };

struct reader_verify {
    enum verify_step step;
    uint32_t serial;      /* sessions up to this one agree with the history */
    bool has_diverged;    /* the reader has failed, because the shard was rolled back ... */
    uint64_t diverged_at; /* ... to this offset */
};

/* A get that waits for its answer. */
struct reader_get {
    bool waiting;
    bool confirm; /* the next empty answer must be compared with the leader's tip first */
    uint32_t wait_ms;
    weir_records_fn *got;
    void *context;
};

/* An opening under way: the same struct becomes the reader. */
struct reader_opening {
    struct net_mail mail;
    char name[STREAM_NAME_MAX + 1];
    uint32_t timeout_ms;
    weir_reader_opened_fn *opened; /* NULL once it has been called */
    void *context;
    struct stream_find find;
    enum weir_from from;
    bool awaits_reply;   /* a question that is under way outlasts timeout_ms */
    bool learns_history; /* reads the batch before its start, as it always does at LATEST */
    uint64_t from_ms;
    bool has_position; /* of a sequence number: */
    uint64_t position_created_s, position_offset;
};

/* Where it ends, if anywhere. */
struct reader_until {
    uint64_t ms, offset; /* the first moment, and the last offset; UINT64_MAX: no end */
    uint64_t created_s;  /* of the sequence number's shard; 0: none was given */
    bool reached;
};

/* A subscription (push.c). */
struct reader_push {
    bool wanted;                  /* instead of reads */
    bool over;                    /* what comes until its last reply does not count */
    bool moves_at_tip;            /* to the shard's new leader */
    enum status fault;            /* why we ended it; OK: because there is a better broker */
    uint64_t id, owed;            /* credit that was used and is free again, not granted yet */
    uint32_t credit;              /* granted and owed together */
    struct rpc_deadline deadline; /* of `silence` */
    bool granting;                /* `grant` is under way */
    struct session_request grant;
    struct net_timer silence;
};

struct weir_reader {
    struct weir_client *client;
    struct reader_opening opening;
    uint32_t read_bytes;
    size_t decoded_max;     /* of one get */
    uint64_t fitting_bytes; /* a read of this size would fill that; 0: not known */
    bool uncounted;         /* weir_reader_options.uncounted */
    bool is_leased; /* if the shard expires, the controllers end the lease and report the gap */
    bool confirm_tip, deaggregate, wants_details;
    uint64_t out_of_range, out_of_range_logged; /* user records that were left out */
    uint64_t misrouted;                         /* of those, for the next records_misrouted() */
    uint32_t confirm_after_ms;
    struct net_mail confirm_mail;     /* of reader_set_confirm_after() */
    uint32_t wanted_confirm_after_ms; /* under the lock */
    bool has_confirm_mail;            /* ditto: it is on its way */
    struct coder own_coder, *coder;
    uint32_t stream, shard;
    uint64_t created_s;

    uint64_t since_ms; /* records that arrived earlier are left out */
    struct reader_until until;
    uint64_t offset;            /* the next record wanted */
    bool caught_up;             /* the last read from there found nothing */
    bool polling;               /* gets wait for records: so the next read may wait at the broker */
    bool is_gapless;            /* it began above its position, and missed no record by that */
    bool skipped, lost;         /* to be told with the next records */
    bool gap_was_told;          /* at a confirmed tip */
    bool at_end;                /* of a closed shard: nothing follows */
    bool resolve_again;         /* retention has overtaken `offset` */
    struct weir_records *ready; /* for the next get */
    struct list undecoded;      /* records_block.node: what follows `ready` */
    uint64_t records_behind, bytes_behind; /* by the last reply */
    bool behind_is_upper_bound;
    bool knows_lag;       /* a read has been answered */
    uint64_t promised_ms; /* while the tip is told */
    struct reader_push push;
    struct read_history history; /* may be set right after reader_open() */
    struct reader_verify verify;

    enum reader_question asked; /* what `request` is about; ASK_NOTHING: none under way */
    bool is_long_poll;
    uint32_t target; /* the broker asked last */
    uint32_t serial; /* of the session with it */
    uint32_t turns;  /* which replica comes next when there is no leader */
    uint32_t failures, corrupt;
    bool avoids_leader;             /* it did not answer, and a follower has records */
    uint64_t failing_ms, failed_ms; /* the first and last failure since a success; 0: none */
    struct error refusal;           /* the newest since then that a broker has sent; or OK */
    char archive_error[WEIR_ERROR_TEXT_BYTES]; /* the newest since the last success, or empty */
    struct session_request request;
    struct fetch *fetch; /* in place of `request`; or NULL */
    uint32_t seat;       /* for fetch_start() */
    bool is_behind;      /* the last read was large, and the next will be */
    struct net_timer retry, patience;
    struct cluster_watcher watcher;
    struct weir_error fault; /* status not OK: every get fails with it */

    struct reader_get wanted; /* written by whoever calls, before its mail */
    struct reader_get get;
    struct net_mail get_mail, close_mail;
    pthread_mutex_t lock;
    bool busy; /* under the lock: a get is on its way to the loop, or waits there */
    bool closing;
    struct waiter *closer;
};

/* read.c */
struct session *reader_choose(struct weir_reader *reader); /* whom to ask; NULL: nobody yet */
void reader_back_off(struct weir_reader *reader);
void reader_on_reply(struct session_request *request, const struct session_reply *reply);
void reader_look(struct weir_reader *reader);  /* asks what should be asked now */
void reader_start(struct weir_reader *reader); /* RESOLVE; then reader_opened() */
void reader_changed(struct cluster_watcher *watcher);
void reader_stop(struct weir_reader *reader);
void reader_drop_undecoded(struct weir_reader *reader);

/* verify.c */
/* After reader_choose(). True: the session is checked first, and nothing else may be asked now. */
bool reader_verify_first(struct weir_reader *reader, struct session *session);
/* Takes the reply to ASK_VERIFY. It may ask again, or fail the reader. */
NODISCARD enum status reader_verify_reply(struct weir_reader *reader,
                                          const struct session_reply *reply);

/* expiry.c. `row` is that of the reader's shard, or NULL. */
bool reader_shard_has_expired(const struct weir_reader *reader, const struct route_shard *row);
/* If so, the reader is open and at the shard's end. */
void reader_check_expiry(struct weir_reader *reader, const struct route_shard *row);

/* health.c */
void reader_note_reply(struct weir_reader *reader, enum status status,
                       const struct session_reply *reply);
bool reader_is_unreachable(const struct weir_reader *reader); /* as in weir_records */
bool reader_is_unanswered(const struct weir_reader *reader);  /* ... and no broker has said why */
void reader_why_failing(const struct weir_reader *reader, struct weir_error *out);

/* push.c */
void reader_ask_push(struct weir_reader *reader);
/* Before a reply is read. *status: what to make of it. False: it does not count. */
bool reader_push_reply(struct weir_reader *reader, bool more, enum status *status);
/* Ends the subscription; its last reply is on its way. */
void reader_push_end(struct weir_reader *reader, enum status fault);
/* The next get has taken so many bytes. */
void reader_push_taken(struct weir_reader *reader, size_t bytes);
void reader_push_stop(struct weir_reader *reader);

/* reader.c */
/* weir_reader_open_async(). On the loop's thread, *out is valid until `opened` returns from a failure. */
NODISCARD enum status reader_open(struct weir_client *client, const char *stream, uint32_t shard,
                                  const struct weir_reader_options *options, bool wants_details,
                                  uint32_t timeout_ms, weir_reader_opened_fn *opened, void *context,
                                  struct weir_reader **out, struct error *error);
/* `opened` comes soon, from the loop. */
void reader_cancel_opening(struct weir_reader *reader);
/* From now on it reads so much at once, and decodes into as much. */
void reader_limit(struct weir_reader *reader, uint32_t bytes);
/* Where it begins is known: tells whoever opens it. */
void reader_opened(struct weir_reader *reader);
/* Answers the waiting get with what is ready, or with nothing. */
void reader_answer(struct weir_reader *reader, bool at_tip, uint64_t behind_ms);
/* Answers the waiting get with the shard's end; false while the metadata do not tell its children.
 */
bool reader_answer_end(struct weir_reader *reader);
/* This and every later get (or the opening) fails. */
void reader_fail(struct weir_reader *reader, enum status status, const char *text);
/* Frees it when it was closed and no question is under way: the last thing that any callback of the
 * loop does. */
void reader_end_if_over(struct weir_reader *reader);
/* Takes the block, and makes it `ready` if it has records. */
void reader_keep(struct weir_reader *reader, struct records_block *block);
