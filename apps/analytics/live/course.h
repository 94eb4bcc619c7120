/* The course of an application through its streams: which record is next, which rows it gives, what
 * they are known by, and where it can go on. Pure: the simulation of tests/unit runs the same code.
 *
 * Nothing decides the rows but the records and their times. So whoever goes on at a position gives
 * the rows, and the marks, that the one before would have given.
 *
 * By shard, that holds for each shard alone: rows of streams without state have that shard's marks.
 * When the whole plan has none, only a shard's first record waits for the others, among which its
 * parents are. */
#pragma once

#include <weir/producer.h>

#include "apps/analytics/exchange/exchange.h"
#include "apps/analytics/live/drain.h"
#include "apps/analytics/live/merge.h"
#include "apps/analytics/live/shifts.h"
#include "apps/analytics/live/trail.h"
#include "lib/sql/plan/partition.h"
#include "lib/sql/task/task.h"

/* For a rebuild that may close other windows than the state that it replaces. These outputs get its rows even
 * before the position, under another identity, so no mark hides one (docs/decisions/0170). */
struct rewrite {
    uint32_t outputs; /* bits; 0: there is no rewrite */
    int64_t from_ms;  /* at least 1, and at most resume_ms */
    int64_t until_ms; /* at least resume_ms; there is no earlier position */
};
bool rewrite_has_stream(const struct rewrite *rewrite, const struct plan *plan, size_t stream);

enum rewrite_state { REWRITE_NONE, REWRITE_DUE, REWRITE_RUNNING };

struct course_options {
    struct plan *plan;
    struct task_limits limits;
    bool by_shard;
    struct sender *sender; /* gets the records in one order, instead of the plan; may be NULL */
    /* A position: everything before it was handled and put. What is read of that is only to fill
     * windows that were open then. 0: it begins. */
    int64_t resume_ms;
    int64_t from_ms;          /* course_from() of that position; 0: not known, so all is read */
    int64_t floor_ms;         /* no input is read before this time */
    int64_t epoch_ms;         /* in one order: see `is_before_epoch`; 0: none */
    struct start_times start; /* only in one order */
    unsigned attempts;        /* from this position, that ended with `is_short` */
    struct rewrite rewrite;   /* only in one order */
    /* Rows of a stream that the plan exports, with their marks; borrowed for the call. `shard`: the
     * number of the one whose marks they are; SIZE_MAX: of all together. The first rows
     * may have zeroed marks: they are closed results, and must not be put. */
    void (*rows)(void *context, size_t shard, size_t stream, const struct batch *rows,
                 const struct weir_mark *marks);
    void *context;
};

/* What the version before an update has written, for a course that rebuilds state up to the update. */
struct closed_results {
    int64_t time_ms; /* the position of the update */
    bool is_passed;  /* the course has reached it */
    size_t count;
    struct closed_output {
        size_t stream;
        int64_t until_ms; /* its rows up to this time, unless they are flow.is_overdue */
        struct op *clock; /* is advanced to `clock_ms` at the update; NULL: none is */
        int64_t clock_ms;
        bool regroups;         /* its windows change, and then: */
        int64_t held_after_ms; /* only later rows have records that the old version still holds */
        bool is_drained;       /* all its rows before the update are left out */
        bool writes_all;       /* none is, since `until_ms` is not exact */
        bool keeps_marks;      /* its next rows follow the last mark of `old_stream` */
        size_t old_stream;
    } outputs[PLAN_INPUTS_MAX];
};

/* How a course without state reads by shard. */
enum shard_order {
    SHARDS_APART,      /* no shard waits for another, except for its first record */
    SHARDS_BY_ARRIVAL, /* an input is a topic that has grown, so a key may be in several shards */
    SHARDS_HELD,       /* the same, but other tasks have some of them: nothing is read */
};

struct known_errors;
struct strand;

/* How many records had the time of the last one. */
struct origins {
    int64_t time_ms;
    uint32_t count;
};

struct course {
    struct course_options options;
    struct task *task;
    struct merge merge;
    int64_t last;        /* up to which all is there */
    int64_t newest;      /* time of the latest record that was put */
    int64_t settled;     /* `last` at the last course_settle() */
    int64_t snapshot_ms; /* of the state that was restored; 0: none was */
    uint64_t bytes;      /* of the records that were put */
    /* The owner raises these two; they begin at INT64_MAX, and may be lowered before any record. */
    int64_t limit_ms; /* in one order: time stops here, or at resume_ms if that is later */
    int64_t peers_ms; /* by shard: all tasks of the application have stored the rows before this */
    uint64_t peer_records; /* the owner's: changes when any task has had records */
    /* The owner may set it before any record, and must then settle the course at its time. */
    struct closed_results closed;
    struct known_errors *known; /* see known_errors_new(); may be NULL */
    bool is_silent;             /* until resume_ms */
    /* At resume_ms its windows proved to need older records than were read: it gives nothing, and
     * a new course must try again. So it is when a window that was read in part set the time. */
    bool is_short;
    /* The owner may start this watch. It ends at closed.time_ms, or else at resume_ms. In that case the outputs
     * that it finds need a rewrite, and make the course short. */
    struct shifts shifts;
    uint32_t shifted_outputs;
    bool is_before_epoch; /* the rows that it gives now were due at epoch_ms or earlier */
    /* The times of options.start that it has yet to pass; 0: it has. */
    int64_t totals_ms, results_ms;
    int64_t *cuts; /* of each stream, as start_find_cuts(); NULL: none */
    bool is_halting;
    bool is_in_order;          /* each shard waits for the others */
    struct trail *trail;       /* NULL: the lengths of its windows say all */
    struct trail *drain_trail; /* beside it, until course_follows_drain() is false */
    bool follows_drain;
    enum rewrite_state rewrite_state;
    /* The owner sets them before any record: the highest of each rewritten output's usual identity. */
    struct weir_mark stored_marks[PLAN_INPUTS_MAX];
    bool has_news; /* for the trail: a record was put since its last sample */
    struct origins origins;
    struct weir_mark *last_marks; /* of each stream */
    struct weir_mark marks[BATCH_ROWS];
    /* By shard: */
    enum shard_order shard_order; /* the owner may change it at any time */
    struct strand **strands;      /* of each one */
    size_t strand_capacity;
    struct origins others; /* records of other shards that had the time of this turn's first one */
    size_t current;        /* whose records are put; SIZE_MAX: nobody's */
    size_t cursor;         /* who is asked first for a record */
};

/* False: out of memory; then, too, it is to be released. */
bool course_init(struct course *course, const struct course_options *options);
void course_release(struct course *course);

/* How long before `resume_ms` records matter for what comes later. */
int64_t course_reach(const struct course *course);

/* The time from which it needs records; at least 1. */
int64_t course_start(const struct course *course);

/* Time has come so far: it passes those times of options.start that are not later. */
void course_pass_start(struct course *course, int64_t time_ms);

/* Whether the rows that this stream gets now belong to the rewrite. */
bool course_rewrites(const struct course *course, size_t stream);
/* Makes the marks of all further rows higher than `stored_marks`. */
void course_pass_stored_marks(struct course *course);

/* At a position, as task_save(). */
bool course_save(struct course *course, bool (*write)(void *context, struct bytes bytes),
                 void *context);
/* Before any shard is added, as task_restore(). `time_ms`: the position at which it was saved, at
 * most resume_ms. */
NODISCARD enum status course_restore(struct course *course, int64_t time_ms,
                                     bool (*read)(void *context, void *out, size_t size),
                                     void *context);
/* Before any shard is added: as plan_split(), for a course that was restored at this one's position. */
void course_split(struct course *course, const struct course *from, const uint64_t *keys,
                  struct task_place from_place, struct task_place place);
/* At a position, as task_migrate(). `old_marks`: the extra state of the old task's snapshot. */
bool course_migrate(struct course *course, const struct task_migration *migration,
                    struct bytes old_marks, bool (*write)(void *context, struct bytes bytes),
                    void *context);

/* Of the old version, restored at the update: emits the drained rows. It cannot continue afterwards. */
void course_drain(struct course *course, const struct drain *drain);
/* Of the new version, just before course_migrate() with `diff`: the drained operators pass their rows on
 * to other state without output. All but joins and the watermark get the state of `unused`, a plan of the same text whose task has had no record. */
void course_empty(struct course *course, const struct drain *drain, struct plan_diff *diff,
                  const struct plan *unused);

/* The time of the last row of each of `count` streams, by such extra state; INT64_MIN: it had none. */
void course_last_times(struct bytes marks, size_t count, int64_t *out);

/* The number of a further shard; `order` decides between records of one time. SIZE_MAX: out of
 * memory. What it has is told with merge_set() and merge_end(). */
size_t course_add(struct course *course, uint64_t order);

/* By shard: other tasks may read the parents of this one, which have no record of `closed_ms` or
 * later (INT64_MAX: unknown). Its first record waits for `peers_ms`. */
void course_wait_for_parents(struct course *course, size_t shard, int64_t closed_ms);

/* In place of merge_set(), for a lane of an exchange that was added as a shard. */
void course_set_lane(struct course *course, size_t shard, const struct lane *lane);

/* The time to which it could come without a limit. */
int64_t course_available(const struct course *course);
/* Whether it waits for `limit_ms` to rise. */
bool course_is_at_limit(const struct course *course);

/* The shard whose record is to be put next; SIZE_MAX: some shard has to say more first, or, where
 * `may_pause`, an application could go on here. */
size_t course_next(const struct course *course, bool may_pause);
void course_put(struct course *course, size_t shard, size_t input, struct task_record *record);

/* Gives what is due until now. Records that were put need not be kept any longer. */
void course_settle(struct course *course);

/* All its shards have ended, and their children belong to other tasks: any time is now true. */
void course_idle(struct course *course, int64_t now_ms);

static inline bool mark_is_after(struct weir_mark a, struct weir_mark b)
{
    return a.high > b.high || (a.high == b.high && a.low > b.low);
}

static inline int64_t mark_time(struct weir_mark mark)
{
    return (int64_t)(mark.high ^ (uint64_t)1 << 63);
}

/* Orders the rows of an output whichever task gave them: by time, and the results of windows before
 * the rows of records. */
int64_t mark_rank(struct weir_mark mark);

/* It has no position meanwhile. */
static inline bool course_is_rebuilding(const struct course *course)
{
    return course->is_silent || course->rewrite_state != REWRITE_NONE;
}

/* Whether everything before *out was given; and nothing of then or later was read, if in order. */
bool course_position(const struct course *course, int64_t *out);

/* Of a course that was restored with FROM_MS_DRAINED: whether a rebuild at this position could still give a
 * window records from before the snapshot. Positions rise. */
bool course_follows_drain(struct course *course, int64_t position_ms);
/* What is stored with a position, for course_options.from_ms; at least 1. */
int64_t course_from(struct course *course, int64_t position_ms);

/* From now on no record is next that is later than the latest one so far. When it has halted there is
 * a position from which another text can go on: it meets no row of this one. */
void course_halt(struct course *course);
bool course_has_halted(const struct course *course);
