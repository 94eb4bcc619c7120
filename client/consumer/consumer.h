/* The inside of a weir_consumer: the shell around its core.
 *
 *     controllers <--- sync.c ---+
 *     brokers <------ lease.c ---+--- shell.c: the core's effects (loop thread)
 *     callbacks <----- pool.c ---+
 *
 * Everything but pool.c's queue and the public functions is the loop thread's. */
#pragma once

#include <pthread.h>

#include <weir/consumer.h>

#include "client/consumer/core.h"
#include "client/consumer/memo.h"
#include "client/handle/handle.h"
#include "client/reader/reader.h"
#include "proto/schema/lease.pb-c.h"

enum {
    CONSUMER_STREAMS_MAX = 64,
    APPLICATION_NAME_MAX = 128,
    WORKER_NAME_MAX = 128,
    INCARNATION_BYTES = 16,
    CHECKPOINT_ITEMS_MAX = 1000,
    FETCH_WAIT_MS = 10000,
    OPEN_READER_MS = 10000,
    SYNC_TIMEOUT_MS = 4000,
    CHECKPOINT_TIMEOUT_MS = 8000,
    STOP_MS = 30000,
    THREADS_DEFAULT = 4,
    THREADS_MAX = 4096,
    FAILURES_IN_SYNC = 32,
    PROGRAM_ERROR_BYTES = 160,
    DESTINATION_NAME_BYTES = 256,
};

/* What one get of a reader brought. */
struct fetched {
    struct core_batch core;
    struct weir_records *records;
    uint64_t left, given; /* keys and data of the records that were not processed; of the job's */
};

struct lease_lag {
    uint64_t records;
    uint64_t oldest_ms; /* their first arrival, or an earlier one; 0: not known */
    bool is_upper_bound;
};

/* Of a lease or of the syncs. Written on the loop, under consumer.lock. */
struct consumer_trouble {
    struct list node;        /* on consumer.troubles ... */
    struct weir_error error; /* ... unless this is OK */
};

/* Where records go that fail again and again. */
struct dead_letters {
    enum { DEAD_LETTERS_NOWHERE, DEAD_LETTERS_TO_QUEUE, DEAD_LETTERS_TO_STREAM } to;
    char name[DESTINATION_NAME_BYTES];
    uint32_t attempts;
};

/* A LeaseFailure with what it points to. */
struct failure_message {
    Weir__LeaseFailure message;
    Weir__LeasePosition first, end;
    char error[PROGRAM_ERROR_BYTES];
};

struct weir_lease {
    struct core_lease core;
    struct weir_consumer *consumer;
    char stream[STREAM_NAME_MAX + 1];
    char shard_id[WEIR_SHARD_ID_BYTES];
    uint32_t number;
    uint64_t created_s;
    struct weir_reader *reader;  /* also while it is being opened */
    struct read_history history; /* from the stored checkpoint and all its readers */
    uint64_t tip;                /* for weir_consumer_stop_at_tip(), ... */
    bool has_tip;                /* ... once the leader has told it */
    bool is_cut_off;             /* reads fail although the shard has a leader */
    /* How far the last thing read was behind the newest, then. */
    uint64_t tip_records, tip_bytes, tip_ms;
    bool tip_is_upper_bound;
    uint64_t newest_ms; /* arrival of the last record read */
    struct consumer_trouble trouble, job_trouble, failure;
    enum core_job failed_kind;              /* of `failure` */
    char failed_error[PROGRAM_ERROR_BYTES]; /* job_error of the last callback that failed */
    struct list checkpoint;                 /* on consumer.checkpoints */
    struct lease_memo sent_memo;

    /* The callback under way; the processing thread's from consumer_run() to `processed`. */
    struct list job; /* on consumer.jobs */
    enum core_job kind;
    bool hand_over, good, is_declined;
    int64_t earlier_attempts;            /* core_earlier_attempts() */
    bool is_dead_letter;                 /* it has failed, and its record was sent away */
    char job_error[PROGRAM_ERROR_BYTES]; /* weir_lease_set_error() */
    uint64_t queued_ms, took_ms;
    uint64_t delivery_bytes; /* keys and data */
    struct mark job_end;     /* behind its records */
    struct weir_delivery delivery;
    struct weir_read_record *gathered;          /* its records, if they are of several batches */
    const struct weir_record_details **details; /* of each of them, if the consumer wants those */
    struct weir_lease_start start;
    struct net_mail processed;

    /* Under consumer.lock. */
    uint64_t begun_ms;   /* of the callback; 0: it has not begun */
    struct mark seen;    /* job_end of the last one that began, unless it failed */
    struct list resumed; /* on consumer.resumed */
    struct lease_memo memo;
    bool is_initialising; /* that callback is running, ... */
    struct mark sought;   /* ... and has chosen the start, if this is MARK_AT */
    struct lease_lag lag;
    struct list lagging; /* on consumer.lagging, unless the lag is 0 */

    void *data; /* the program's */
};

struct consumer_opening {
    struct net_mail mail;
    weir_consumer_opened_fn *opened; /* NULL once it was called */
    void *context;
    struct net_timer patience;
    uint32_t timeout_ms;
    bool is_early; /* LeaseSyncReply.latest_in_ms */
};

struct weir_consumer {
    bool wants_details;
    struct weir_client *client;
    struct weir_processor processor;
    char application[APPLICATION_NAME_MAX + 1], worker[WORKER_NAME_MAX + 1];
    uint8_t incarnation[INCARNATION_BYTES];
    char streams[CONSUMER_STREAMS_MAX][STREAM_NAME_MAX + 1];
    size_t stream_count;
    enum weir_from from;
    bool push;
    bool pumping;         /* the core's effects are being done */
    bool checkpoint_busy; /* `checkpointing` is under way */
    uint64_t timestamp_ms;

    struct consumer_opening opening;
    struct core core;
    struct coder coder; /* for all its readers */
    struct net_timer timer;
    struct net_mail stop_mail;
    uint64_t stop_within_ms;
    char failed_text[WEIR_ERROR_TEXT_BYTES];
    struct consumer_trouble sync_trouble;
    struct list troubles; /* that last, the oldest first; under the lock */

    struct list lagging; /* under the lock */
    struct {
        _Atomic bool is_wanted;
        uint64_t asked_ms; /* when the loop saw that; 0: it has not */
        struct net_timer timer;
    } stop_at_tip;

    /* sync.c */
    uint32_t restarts; /* cluster_restarts() when it last looked */
    struct cluster_call sync;
    Weir__LeaseSync sync_body;
    uint64_t *lists; /* of sync_body */
    Weir__LeaseStream *sync_streams, **sync_stream_list;
    Weir__LeasePosition initial;
    struct failure_message failures[FAILURES_IN_SYNC];
    Weir__LeaseFailure *failure_list[FAILURES_IN_SYNC];
    struct cluster_call checkpointing;
    Weir__LeaseCheckpoint checkpoint_body;
    Weir__LeaseCheckpointItem *items, **item_list;
    Weir__LeasePosition *positions;
    struct weir_lease **item_leases;
    struct list checkpoints; /* leases that want one */

    /* pool.c */
    pthread_mutex_t lock;
    pthread_cond_t news, over;
    struct list jobs; /* weir_lease.job */
    uint32_t threads_max, threads, idle, jobs_waiting;
    pthread_t *thread_ids;
    bool poll, quit;     /* no job comes any more */
    bool stopped;        /* under the lock: the core has ended */
    uint64_t begun_ms;   /* of the newest callback */
    struct list resumed; /* leases that resume_mail has to look at, ... */
    bool is_all_resumed; /* ... or all */
    bool
        is_starved; /* shards were given away for lack of threads, and no callback has begun since */
    bool is_resume_sent;
    struct net_mail resume_mail;
    struct weir_error why; /* once stopped */
    struct weir_consumer_counters counters;
    struct dead_letters dead_letters; /* these two under the lock */
    uint64_t dead_letter_count;
    _Atomic uint64_t misrouted; /* consumer_take_misrouted() */
    void (*execute)(void (*run)(void *job), void *job, void *context);
    void *execute_context;
};

/* shell.c */
void consumer_pump(struct weir_consumer *consumer); /* after every input to the core */
void consumer_on_stop(struct net_mail *mail);

/* trouble.c; `lease` is NULL for the syncs */
void consumer_trouble(struct weir_consumer *consumer, struct weir_lease *lease, enum status status,
                      const char *text);
void consumer_end_trouble(struct weir_consumer *consumer, struct weir_lease *lease);
/* Adds the shard to the lists `stalled`, `queued`, `failing` and `behind` that apply. Reports a
 * callback that takes long. */
void lease_list_progress(struct weir_lease *lease, uint64_t now, Weir__LeaseSync *body);
void lease_end_job_trouble(struct weir_lease *lease);
/* After core_processed(): a failure is a trouble until the callback has got past it. */
void lease_note_result(struct weir_lease *lease);
/* A read has found nothing new. If nothing waits either, the records that failed are not due again:
 * they were checkpointed or sought past, or have expired. */
void lease_note_tip(struct weir_lease *lease);
void lease_end_failure(struct weir_lease *lease);

/* dead_letters.c. On the processing thread, after a callback has failed. Sends the job's record away
 * if that was its last attempt, and blocks meanwhile. True: the destination has stored it. */
bool lease_send_dead_letter(struct weir_lease *lease);

/* sync.c */
NODISCARD enum status consumer_sync_init(struct weir_consumer *consumer);
void consumer_sync_release(struct weir_consumer *consumer);
void consumer_sync(struct weir_consumer *consumer);
void consumer_checkpoint(struct weir_consumer *consumer); /* what waits in consumer.checkpoints */
/* After a restart of the whole cluster, drops the leases. They come back with their checkpoints. */
void consumer_check_restart(struct weir_consumer *consumer);

/* tip.c */
void consumer_begin_stop_at_tip(struct weir_consumer *consumer); /* if that is newly wanted */
bool lease_needs_tip(const struct weir_lease *lease);
uint64_t consumer_stops_at_tip_ms(struct weir_consumer *consumer, uint64_t now); /* of LeaseSync */
/* Stops if the reply allows it. */
void consumer_take_stop(struct weir_consumer *consumer, const Weir__LeaseSyncReply *reply);

/* position.c */
void lease_note_lag(struct weir_lease *lease); /* after a read or a callback */

/* delivery.c */
uint64_t bytes_of_records(const struct weir_read_record *records, size_t count); /* keys and data */
/* False: out of memory. */
bool lease_fill_delivery(struct weir_lease *lease, const struct core_effect *effect);
void lease_end_delivery(struct weir_lease *lease); /* before the core hears of the job's end */

/* lease.c */
/* Its row in the metadata; NULL while it has not come. */
const struct route_shard *lease_row(const struct weir_lease *lease);
struct weir_lease *lease_new(struct weir_consumer *consumer, const char *stream, uint64_t shard);
void lease_open(struct weir_lease *lease);
void lease_fetch(struct weir_lease *lease);
void lease_close(struct weir_lease *lease);
void lease_deliver(struct weir_lease *lease, const struct core_effect *effect);
void lease_withdraw(struct weir_lease *lease);
void lease_processed(struct weir_lease *lease); /* its job has come back */
void lease_answer(struct core_request *request);
void lease_drop(struct core_batch *batch);

/* pool.c */
NODISCARD enum status consumer_pool_init(struct weir_consumer *consumer);
void consumer_run(struct weir_lease *lease); /* its callback, on another thread */
/* Decides, once, whether the job's callback is called. An executor that does the work itself asks
 * first, and runs the job in either case. */
bool consumer_begin_job(struct weir_lease *lease);
bool consumer_unqueue_job(struct weir_lease *lease); /* false: it is not in the queue */
void consumer_pool_release(struct weir_consumer *consumer);
