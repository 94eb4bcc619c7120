/* What the files of apps/analytics/live share. */
#pragma once

#include <pthread.h>

#include "apps/analytics/definition/calls.h"
#include "apps/analytics/live/course.h"
#include "apps/analytics/live/live.h"
#include "apps/analytics/live/rejections.h"
#include "base/list.h"
#include "lib/sql/operator/needed.h"
#include "lib/sql/record/resolved.h"
#include "lib/sql/task/scanner.h"

enum {
    QUEUE_MAX = 2,
    READ_WAIT_MS = 1000,
    IDLE_PAUSE_MS = 50,
    REST_PAUSE_MS = 900, /* in its place at rest: see shards_pace() */
    REST_ROUND_MS = 250, /* between two rounds at rest */
    SCHEMA_PAUSE_MS = 5, /* while a schema is on its way */
    IDLE_MARGIN_MS = 150,
    PROMISE_MARGIN_MS = 50,  /* by which clocks of brokers may differ: the next leader's counts */
    POSITION_MS = 1000,      /* between two positions that are stored */
    HALT_MS = 1000,          /* for all shards to come to one time, at the end */
    BLOCK_MS = 50,           /* for which a reader gathers rows, unless they fill a piece */
    REST_AFTER_MS = 5000,    /* without a record in any task, until blocks go only with positions */
    CLOCK_MARGIN_MS = 10000, /* by which clocks may differ, where more only costs time */
    TOPIC_LOOK_MS = 5,       /* for a growth; less than its first split takes */
    STREAM_LOOK_MS = 250,    /* the same, while no input is a topic */
    ROUND_RECORDS = 20000,
    ROUND_MS = 100, /* a round of costly records ends sooner, so that its load is reported */
};

/* The records of one get. */
struct shard_read {
    struct weir_records *records;
    struct scanned *scanned; /* may be NULL */
};

static inline void shard_read_free(struct shard_read read)
{
    scanned_free(read.scanned);
    weir_records_free(read.records);
}

/* A shard that is read. What arrived is handed over under the lock. */
struct shard {
    struct list node; /* on live.arrived, or waiting for a scanner */
    struct shard *next;
    struct live *live;
    size_t input, number; /* of the plan; in the merge */
    uint32_t shard;
    char id[WEIR_SHARD_ID_BYTES];
    struct shard_range range;
    struct weir_reader *opened, *reader;
    struct weir_records *records;
    struct scanned *scanned;
    struct weir_error error;
    /* The main thread's: */
    struct shard_read queue[QUEUE_MAX];
    size_t queued, at; /* the next record of queue[0] */
    bool is_asked, has_ended;
    bool is_in_gap;   /* it was counted at the tip, and the next records report it again */
    int64_t time;     /* of its last record, or before which none will come */
    bool is_held;     /* it is too far ahead to be asked, so each round looks again */
    struct lane lane; /* if it is a shard of the exchange */
    /* With until_now: */
    uint64_t end_offset;    /* as its first read showed it; 0: there was none */
    uint64_t unreadable_ms; /* since when it cannot be read, by the steady clock; 0: it can */
};

static inline struct task_record shard_record(const struct shard *shard,
                                              const struct weir_read_record *record)
{
    return (struct task_record){.time_ms = (int64_t)record->position.arrival_ms,
                                .key = bytes_of(record->key, record->key_size),
                                .data = bytes_of(record->data, record->data_size),
                                .shard = bytes_of_string(shard->id)};
}

/* What the registry has said of the schema of the last key, or of the last value. */
struct known_schema {
    struct schema_id id;
    bool is_known;
    const struct serde_schema *schema; /* NULL: it cannot be used, because of `error` */
    struct error error;
};

struct live_schemas {
    struct registry *registry; /* NULL: the plan needs none */
    struct schema_finder finder;
    struct known_schema key, value;
    bool is_waiting;                                    /* the next record is */
    char trouble[DEFINITION_TROUBLE_BYTES];             /* as live_counts.waiting */
    struct record_resolver *resolvers[PLAN_INPUTS_MAX]; /* NULL under old rules */
    struct serde_history history;
    struct history_store store;
    /* The last column without a field. */
    char unmatched[DEFINITION_TROUBLE_BYTES]; /* as in live_counts */
    bool has_unmatched;                       /* in this round */
    uint64_t unmatched_until_ms;              /* steady */
    size_t awaited_input;   /* from 1: no version of its schema has the column yet; 0: it had */
    uint32_t awaited_after; /* history.newest at that time */
    struct schema_id awaited_by; /* the schema that lacked it */
};

/* Looks for misspelt columns in a share of the records. Zeroed, it does nothing. */
struct live_spellings {
    struct arena arena;
    struct input_spelling {
        struct spelling *check; /* NULL: there is nothing to find */
        size_t bytes_left;      /* until `due_ms` */
    } inputs[PLAN_INPUTS_MAX];
    uint64_t due_ms; /* by the steady clock */
};

struct outputs;
struct scanners;

struct live {
    const struct live_options *options;
    enum task_stage stage;
    uint32_t idle_ms;
    bool is_at_rest;       /* see shards_pace() */
    uint64_t last_news_ms; /* of a shard, other than that it is idle; by the steady clock */
    struct course course;
    struct sender *sender;               /* of STAGE_READ */
    uint64_t block_due_ms;               /* by the steady clock */
    uint64_t activity, rests_from_ms;    /* see is_resting() */
    uint32_t data_keys[PLAN_INPUTS_MAX]; /* the newest of each input, for on_data_key */
    bool has_gap;
    uint64_t input_gaps;
    struct shard *shards, **by_number;
    size_t by_number_count, by_number_capacity;
    struct shard_read *done; /* whose rows may still be in a batch */
    size_t done_count, done_capacity;
    struct arena texts; /* sequence numbers, ditto */
    struct outputs *outputs;
    struct live_schemas schemas;
    struct live_spellings spellings;
    struct rejections rejections; /* its plan is NULL if this task keeps none */
    uint64_t growth_due_ms;       /* when its inputs are next looked at, by the steady clock */
    int64_t reach_ms;             /* before options.resume_ms, of all windows together */
    int64_t clock_offset_ms;      /* the cluster's time minus the steady clock; 0: unknown */
    uint64_t position_due_ms;     /* the next call of options.position, by the steady clock */
    /* With until_now: */
    int64_t begun_ms;                       /* by the cluster's clock */
    struct period periods[PLAN_INPUTS_MAX]; /* that are read */
    struct scanners *scanners;              /* may be NULL */
    pthread_mutex_t lock;
    pthread_cond_t news;
    struct list arrived; /* under the lock */
    size_t pending;      /* shards that something will arrive for */
    struct weir_error error;
};

static inline bool live_fail(struct live *live, enum weir_status status, const char *text)
{
    (void)call_fail(&live->error, status, text);
    return false;
}

/* ---- shards ---- */

/* The time before which no input is ever read; 0: some input begins at its trim horizon. */
int64_t shards_floor(const struct live_options *options);
bool shards_begin(struct live *live);
void shards_compare_clocks(struct live *live); /* sets clock_offset_ms, if it can */
void shards_pass_time(struct live *live); /* for a task without input, by the cluster's clock */
/* Waits for news up to `wait_ms`, and takes what arrived. False: live.error says why. */
bool shards_take(struct live *live, uint32_t wait_ms);
/* Behind a round. While no record comes and no row waits for a time, the task is at rest: it asks idle
 * shards for their time only about once for each stored position. The first record ends that at once. */
void shards_pace(struct live *live);
/* Behind the last record of queue[0], and when a shard becomes idle. */
bool shard_update(struct shard *shard);
/* Behind the record of its lane. */
bool shard_advance_lane(struct shard *shard);
/* Hands what has come for it to the main thread. Any other thread. */
void shard_arrive(struct shard *shard);
void shards_close(struct live *live);

/* ---- with until_now ---- */

/* Sets live.periods. False: no record of the input is needed. */
bool ends_choose_period(struct live *live, size_t input);
/* Leaves out the records that were put after the run began, so that it ends although producers go on.
 * Returns whether the shard has no further record to give. */
bool ends_cut_read(struct shard *shard, struct weir_records *records);
/* False: the shard could not be read for too long, and live.error says why. */
bool ends_check_readable(struct shard *shard, const struct weir_records *records);

/* A thread for each core. NULL, which the other functions accept: there are none. */
struct scanners *scanners_open(const struct plan *plan, const struct task *task);
/* On the client's thread. True: one of them will set shard.scanned, and call shard_arrive(). */
bool scanners_take(struct scanners *all, struct shard *shard);
void scanners_close(struct scanners *all); /* after shards_close() */

/* ---- parts of records, and their schemas ---- */

static inline bool parts_are_resolved(const struct plan *plan)
{
    return plan->registry.place.line != 0 && plan->rules >= SQL_RULES_9;
}

/* False: live.error. */
bool parts_open(struct live *live);
void parts_close(struct live *live);
/* Before each round: asks the registry again, which so notices a change of its target. */
void parts_begin_round(struct live *live);
/* *out is `room`, or NULL if the input needs none. False: the record must wait for a schema, or else
 * live.error says why it cannot be read. */
bool parts_of_record(struct live *live, size_t input, const struct weir_read_record *record,
                     const struct weir_record_details *details, struct record_parts *room,
                     const struct record_parts **out);

/* ---- misspelt columns ---- */

/* For this input of the plan; NULL as for spelling_new(), or if its columns were discovered. */
struct spelling *misspelt_check_of(const struct plan *plan, size_t input, struct arena *arena);
void misspelt_open(struct live *live);
void misspelt_begin_round(struct live_spellings *all);
void misspelt_look(struct input_spelling *input, struct bytes record);
/* Leaves `out` as it is if no column is misspelt. */
void misspelt_report(const struct live *live, char out[DEFINITION_TROUBLE_BYTES]);

/* ---- outputs ---- */

struct outputs *outputs_open(const struct live_options *options, struct weir_error *error);
/* `from`: the shard whose own marks they have; NULL: they have those of all. */
void outputs_put(struct outputs *outputs, const struct shard *from, size_t stream,
                 const struct batch *rows, const struct weir_mark *marks);
/* In place of that, for the rows of live_options.rewrite. */
void outputs_rewrite(struct outputs *outputs, size_t stream, const struct batch *rows,
                     const struct weir_mark *marks);
/* For course.stored_marks. */
void outputs_stored_marks(const struct outputs *outputs, struct weir_mark *out);
/* live_part.ends apply to no further row. */
void outputs_drop_ends(struct outputs *outputs);
/* A reader's only output is the exchange. */
void outputs_send(struct outputs *outputs, uint32_t writer, struct bytes piece);
/* False: a record could not be put. */
bool outputs_are_good(struct outputs *outputs, struct weir_error *error);
/* Waits for what was put. */
/* From now on, a row is stored after the earlier rows with its partition key, even if those came from
 * another shard. Call outputs_flush() next. */
void outputs_order_keys(struct outputs *outputs);
bool outputs_flush(struct outputs *outputs, struct weir_error *error);
/* Behind a flush: no more rows come from this shard. */
void outputs_forget(struct outputs *outputs, const struct shard *shard);
uint64_t outputs_count(const struct outputs *outputs);
void outputs_close(struct outputs *outputs); /* NULL is fine */
