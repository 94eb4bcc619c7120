/* Runs an application: records in, rows out, in an order that nothing but the records decides.
 *
 * The core is pure and belongs to one thread. `replay` and live queries run the same code. */
#pragma once

#include "lib/sql/plan/diff.h"
#include "lib/sql/task/errors.h"

enum { TASK_MEMORY_DEFAULT = 256 * 1024 * 1024 };
#define TASK_SCRATCH_DEFAULT (UINT64_C(16) << 30)

/* Where its shard has a record. The task only passes it on. */
struct record_position {
    bool is_known;
    uint32_t sub_sequence;
    uint32_t size; /* of its data */
    uint64_t offset;
};

/* A record of a stream. All is borrowed until task_settle(). */
struct task_record {
    int64_t time_ms; /* when it arrived; must not go back, but behind task_turn() */
    uint32_t origin; /* its place among the records of that time, from 1; 0: nobody asks */
    struct bytes key, data;
    struct bytes sequence_number, shard;
    struct shard_range range; /* of that shard, if task_needs_ranges() */
    /* Only during task_put(). NULL: it has none, so its key is `key`, and it was created at `time_ms`. */
    const struct record_parts *parts;
    /* Makes the rows of `data`, in place of the input's format; NULL: that is used. */
    void (*read)(const void *context, struct bytes data, const struct record_sink *sink);
    const void *read_context;
    /* It stands for a row of another task, and only tells the watermark its event time. */
    bool is_foreign;
    unsigned event_side;
    int64_t event_ms;
    /* Its shard was counted up to this later time, so no observer is told of it; 0: it was not. */
    int64_t counted_ms;
    struct record_position position;
};

/* From a shard's first and last hash key, in decimal. False: they are no such range. */
bool shard_range_parse(const char *first, const char *last, struct shard_range *out);

/* What the input's reader gets as record_sink.parts: `room`, or NULL if it needs none. */
struct record_parts *task_record_parts(const struct task_record *record, const struct plan *plan,
                                       size_t input, struct record_parts *room);

/* Sets the time, the key and the hidden columns of the next row of an input's batch. */
void task_record_stamp(const struct task_record *record, struct batch *batch);

struct task_counts {
    uint64_t records, errors;
    uint64_t spilled_bytes; /* of state in the scratch file, now */
};

/* Is told of each record and error from `from_ms` on, with the time of arrival that it belongs to.
 * `error` is NULL for a record, else its name, which is static. Zeroed, it is told nothing. */
struct task_observer {
    int64_t from_ms;
    void (*on_event)(void *context, int64_t time_ms, const char *error);
    void *context;
};

static inline void task_observer_tell(const struct task_observer *observer, int64_t time_ms,
                                      const char *error)
{
    if (observer->on_event && time_ms >= observer->from_ms) {
        observer->on_event(observer->context, time_ms, error);
    }
}

/* Of a record, or of an error in its format. */
static inline void task_observer_tell_read(const struct task_observer *observer,
                                           const struct task_record *record, const char *error)
{
    if (record->counted_ms == 0) {
        task_observer_tell(observer, record->time_ms, error);
    }
}

/* A record or a row that cannot be used. Borrowed for the call. */
struct task_rejection {
    const char *name; /* static */
    int64_t time_ms;  /* these two: of its record, unless `origin` is 0 */
    uint32_t origin;
    const struct record_error *error; /* one of these is set */
    const struct flow_fault *fault;
};
/* The message that the error stream has, in the arena. Without `with_values`, it quotes no other record
 * than the rejected one. */
struct bytes task_rejection_reason(const struct task_rejection *rejection, bool with_values,
                                   struct arena *arena);
/* The row's values, with commas between them; empty for a record. */
struct bytes task_rejection_row(const struct task_rejection *rejection, struct arena *arena);

/* What an application's windows may take. */
struct task_limits {
    size_t memory;        /* bytes; 0: no limit */
    const char *scratch;  /* a folder for what does not fit; NULL: then it fails */
    uint64_t scratch_max; /* bytes there */
};

struct task;

/* `output`, unless it is NULL, gets the rows of the streams that the plan exports; they are borrowed for
 * the call. Rows of one stream come in the order of operator_clock(). NULL: out of memory. */
struct task *task_new(struct plan *plan, const struct task_limits *limits,
                      void (*output)(void *context, size_t stream, const struct batch *rows),
                      void *context);
void task_free(struct task *task); /* the plan stays; NULL is fine */

void task_put(struct task *task, size_t input, const struct task_record *record);

/* A record of a reference table, before all others. Errors go to the error stream. */
void task_put_table(struct task *task, size_t number, struct bytes record);

/* All records before `now_ms` are there: handles them, and ends the windows that end until then. */
void task_settle(struct task *task, int64_t now_ms);
/* The next time at which task_settle() has something to do without a record; INT64_MAX: none. */
int64_t task_next_time(const struct task *task);

/* Gives the rows of all records so far, since those of another shard follow. Without state, time may
 * then go back, and errors are counted in `tally`, which is that shard's own and borrowed. */
void task_turn(struct task *task, struct error_tally *tally);

/* There will be no more: ends every window. */
void task_finish(struct task *task);

/* Whether it has a watermark for each shard. */
bool task_needs_ranges(const struct task *task);

/* Whether the error stream is read, or has an output. */
bool task_wants_errors(const struct task *task);

/* NULL: it is well. Else it cannot go on, and this says why. */
const char *task_failure(const struct task *task);
struct task_counts task_counts(const struct task *task);
void task_observe(struct task *task, struct task_observer observer);
/* `watcher` gets the errors that the observer is told of, also beyond ERRORS_A_SECOND. */
void task_watch_rejections(struct task *task,
                           void (*watcher)(void *context, const struct task_rejection *rejection),
                           void *context);
struct errors *task_errors(struct task *task);
int64_t task_time(const struct task *task); /* of the last record; INT64_MIN: there was none */

/* ---- snapshots ---- */

/* Whether rebuilding the state would take more than `budget_ms` of input, or input of any age. */
bool task_needs_snapshots(const struct plan *plan, int64_t budget_ms);

/* Writes the state of all operators and of the error stream, in checksummed frames, and `extra`,
 * which is the caller's own state. Call it after task_settle(); the task can go on afterwards. False:
 * `write` returned false, or the task has failed. */
bool task_save(struct task *task, struct bytes extra,
               bool (*write)(void *context, struct bytes bytes), void *context);

/* An update. */
struct task_migration {
    const struct plan_diff *diff;
    struct task *old;   /* of the old plan, restored; NULL if no state is kept. It cannot go on */
    int64_t time_ms;    /* the position of both tasks */
    int64_t restate_ms; /* the position from which the new plan's rows are put */
};
/* As task_save(), for a task of the new plan that has rebuilt the state that is not kept. Only a task
 * that restores these bytes can go on. */
bool task_migrate(struct task *task, const struct task_migration *migration, struct bytes extra,
                  bool (*write)(void *context, struct bytes bytes), void *context);

/* Restores a new task of the same text, after its reference tables and before any record. Limits may
 * differ. `read` fills exactly `size` bytes, and is not asked for more than was saved. The caller's
 * state is appended to `extra`. After an error the task has failed, and task_failure() says why:
 *   IO           `read` returned false, or there is no room for the state
 *   CORRUPT      the bytes are damaged
 *   UNSUPPORTED  they are of a newer release
 *   INVALID      they are of a plan with other operators */
NODISCARD enum status task_restore(struct task *task, struct buf *extra,
                                   bool (*read)(void *context, void *out, size_t size),
                                   void *context);
/* After task_restore(), before it goes on: completes a migration. The rows of this call are not put. */
void task_refeed(struct task *task);

/* ---- replay ---- */

/* Runs the lines of a replay file and writes a line for each row of the exported streams. */
struct replay;
/* `write` gets whole lines, borrowed for the call; false ends the replay. */
struct replay *replay_new(struct plan *plan, const struct task_limits *limits,
                          bool (*write)(void *context, struct bytes lines), void *context);
void replay_free(struct replay *replay);

/* Whole lines. What they give is written, by its times. False: replay_error() says why; "": `write` did. */
bool replay_lines(struct replay *replay, struct bytes lines);
bool replay_end(struct replay *replay);
const char *replay_error(const struct replay *replay);
