/* The schedule: the workers of a cluster, the tasks of its SQL applications, who has the lease of
 * each, and how far it is (docs/internals/sql-tasks.md). Pure; one thread at a time.
 *
 * It is a replicated state machine. Workers append entries to one log, and each applies all of
 * them, so all have the same schedule. An entry that is no longer valid where it lands is ignored.
 * The rules that keep rows exact are here; policy is in coordinator.h. Both the encoding and the
 * effect of entries are a stored format.
 *
 * Times are Unix milliseconds of arrival, unless they are said to be on the schedule's clock. */
#pragma once

#include "apps/analytics/definition/definition.h"
#include "lib/sql/operator/codec.h"

enum {
    SCHEDULE_LEASE_MS = 10000, /* a worker that is silent for longer loses its tasks */
    SCHEDULE_HEARTBEAT_MS = 1000,
    SCHEDULE_STREAMS_MAX = 16, /* inputs of an application, and outputs */
    SCHEDULE_ALL_SLOTS = (1 << DEFINITION_SLOTS) - 1,
    CHECKPOINT_SNAPSHOT_BYTES = 32,
    PAST_DRAINS_MAX = 4,
};

/* How an application can be divided. */
enum division {
    DIVISION_UNKNOWN, /* no task has planned this version yet */
    DIVISION_NONE,
    DIVISION_BY_SHARD, /* no state: each task does everything for some shards */
    DIVISION_READING,  /* several tasks read, and one computes */
    DIVISION_BY_KEY,   /* several read, and several compute, each for some keys */
};

/* What the first task finds out from the definition and the input streams. */
struct profile {
    uint32_t division; /* enum division */
    uint32_t begin;    /* of the definition's body */
    uint32_t text_sum; /* checksum of its SQL and tables; never 0 */
    struct parallelism parallelism;
    uint32_t open_shards;
    int64_t reach_ms; /* as definition_find_keys(); INT64_MAX: keys move with a fallback */
    uint32_t shards[SCHEDULE_STREAMS_MAX]; /* of each input, closed ones included */
    uint64_t keys[SCHEDULE_STREAMS_MAX];   /* of each input, as in plan/partition.h */
};

/* The tasks of an application. The first `writers` put rows into the outputs. They read the inputs
 * themselves, or else `readers` further tasks do it for them. */
struct layout {
    uint32_t number;  /* unique in the schedule; names the exchange */
    uint32_t version; /* of the definition */
    uint32_t writers, readers;
    uint32_t shards[SCHEDULE_STREAMS_MAX]; /* of the profile, when the layout was made */
    uint64_t keys[SCHEDULE_STREAMS_MAX];
};

static inline uint32_t layout_tasks(const struct layout *layout)
{
    return layout->writers + layout->readers;
}

static inline bool layout_is_by_key(const struct layout *layout)
{
    return layout->readers > 0 && layout->writers > 1;
}

static inline enum task_stage layout_stage(const struct layout *layout, uint32_t task)
{
    return layout->readers == 0 ? STAGE_WHOLE : task < layout->writers ? STAGE_COMPUTE : STAGE_READ;
}

/* A drain that has ended, in terms of the checkpoint's text (docs/decisions/0133). One without operators
 * stands for a later update. */
struct past_drain {
    int64_t time_ms; /* 0: unused */
    /* As in struct drain, with a bit for each of the first 64 operators that can be drained. */
    uint64_t empties, skips;
    uint64_t clocks;   /* a CRC-32C of the event times that were reached */
    int64_t watermark; /* 0: there is none, or a later update has rebuilt it */
    int64_t extra_ms;  /* how much longer its delay was than the text's; may be negative */
};

/* The oldest first. Zeroed: unknown. No entry's effect depends on them, since release 1.0 lacks them. */
struct past_drains {
    struct past_drain items[PAST_DRAINS_MAX];
};

/* Where a task continues. Zeroed: at the application's start. */
struct checkpoint {
    int64_t time_ms, from_ms; /* as in struct position */
    uint32_t text_sum;        /* of the text that stored it; 0: unknown */
    uint32_t attempts;        /* as in course_options */
    int64_t snapshot_ms;      /* 0: `snapshot` cannot be restored */
    uint8_t snapshot[CHECKPOINT_SNAPSHOT_BYTES];
    struct past_drains drains;
    /* No entry's effect depends on these, since release 1.0 lacks them: */
    uint16_t mismatched; /* as in handover_update, so that every worker drains the same outputs */
    uint16_t spared;     /* bits of the outputs that FROM_MS_DRAINED does not concern */
    bool is_checked;     /* the drain of this version has begun, so `mismatched` is final */
    bool
        is_undrained; /* FROM_MS_DRAINED only says that a rebuild would differ; no window was emptied */
    bool lacks_rows;     /* some state was rebuilt without rows that fail */
    bool keeps_mismatch; /* the update must yet report a possible one that it does not drain */
    bool is_postponed;   /* the old version runs on, so only a further update ends the wait */
    bool has_backlog;    /* it needs snapshots, and the last one lacks records */
    bool has_new_keys;   /* it has yet to rebuild the state of keys that have moved to it */
};

static inline bool checkpoint_is_unsaved(const struct checkpoint *checkpoint)
{
    return checkpoint->has_backlog && checkpoint->snapshot_ms < checkpoint->time_ms;
}

static inline bool checkpoint_follows_drain(const struct checkpoint *checkpoint)
{
    return checkpoint->from_ms == FROM_MS_DRAINED && !checkpoint->is_undrained;
}

/* The first drain that its snapshot lacks; NULL: none is known. */
static inline const struct past_drain *checkpoint_next_replay(const struct checkpoint *checkpoint)
{
    for (size_t i = 0; checkpoint->from_ms == FROM_MS_DRAINED && i < PAST_DRAINS_MAX; i++) {
        if (checkpoint->drains.items[i].time_ms > checkpoint->snapshot_ms) {
            return &checkpoint->drains.items[i];
        }
    }
    return NULL;
}

/* What a writer has counted in its layout, of the input before `until_ms`. That time never goes back,
 * although an update may rewind the checkpoint. Zeroed: unknown. */
struct task_tally {
    int64_t until_ms;
    uint64_t records, errors;
    /* The `turn` of shard_owners() at each input. It depends on earlier inputs, which may be deleted. */
    uint32_t turns[SCHEDULE_STREAMS_MAX];
};

/* A replaced layout by shard, some of whose writers had counted further than the present ones. */
struct former_layout {
    struct layout layout;
    int64_t until_ms[APPLICATION_TASKS_MAX]; /* of each writer's tally */
    uint32_t turns[SCHEDULE_STREAMS_MAX];
};

/* The sum of all tallies that an application has had (docs/decisions/0132). Nothing else in the
 * schedule depends on counts, since release 1.0 lacks them. */
struct app_counts {
    int64_t since_ms; /* of the first tally; 0: there was none */
    uint64_t records, errors;
    struct former_layout *formers;
    size_t former_count, former_capacity;
    uint64_t reported; /* records + errors that this worker has sent; not replicated */
};

/* Why a replaced version may have put rows that its checkpoints do not cover. It cannot recover any more. */
enum interruption {
    INTERRUPTED_WRITERS = 1,  /* writers for groups of keys had not reached the limit */
    INTERRUPTED_KEY_MOVE = 2, /* and their keys have moved to other producer identities */
    INTERRUPTED_DRAIN = 4,    /* it had not finished its migration after a drain */
};

/* What the holder of a lease reports. */
struct task_status {
    struct checkpoint checkpoint;
    int64_t time_ms;   /* up to which it has read; 0: unknown */
    int64_t wanted_ms; /* a writer asks for this `limit_ms` */
    int64_t start_ms;  /* a writer needs the exchange from this time on; 0: unknown */
    uint64_t records, errors, put, spilled_bytes;
    uint32_t millicores;
    bool has_gap;   /* the exchange lacks rows that it needs, or the fallback a snapshot */
    bool is_stuck;  /* its trouble will not pass by itself */
    bool is_advice; /* as in definition_report */
    /* An update may have repeated records or lost errors. It passes to later leases and layouts, until a
     * task has reported it. No entry's effect depends on it, since release 1.0 lacks it. */
    bool may_repeat;
    bool has_left_out;      /* likewise: an update has rebuilt state without rows that fail */
    bool defers_errors;     /* likewise: the last snapshot holds errors (docs/decisions/0169) */
    uint32_t interruptions; /* bits that pass on likewise, until the writer has judged them */
    /* Likewise the replaced version that may have put rows beyond the checkpoint; 0: none. Later versions
     * may have the same text, but other marks. */
    uint32_t ahead_version;
    struct task_tally tally;
    char trouble[DEFINITION_TROUBLE_BYTES];
};

struct scheduled_task {
    uint64_t worker;   /* 0: nobody has its lease */
    uint64_t lease;    /* unique for each tenure */
    bool is_revoked;   /* the worker is to stop it and release it */
    int64_t leased_ms; /* on the schedule's clock */
    struct task_status status;
};

/* The latest row that tasks divided by key have put into an output (live/live.h). */
struct output_end {
    uint32_t output; /* checksum of its name; 0: unused */
    int64_t end;
};

/* What the coordinator has observed. It is not replicated. */
struct load_trend {
    uint32_t layout;           /* number of the one that was observed */
    int direction;             /* 1: overloaded, -1: idle, 0: neither */
    int64_t since_ms, lag_ms;  /* on the schedule's clock; the lag then */
    uint32_t writers, readers; /* before an update, to return to; 0: none */
};

/* The coordinator's latest return to a fallback that was not for an update. It is not replicated. */
struct failed_split {
    int64_t retry_ms; /* on the schedule's clock; 0: there is none */
    uint32_t epoch;   /* of that fallback */
    char cause[DEFINITION_TROUBLE_BYTES];
};

/* The writers from which keys have moved, until all new ones have split their snapshots and stored their
 * own. Those ask for no later limit meanwhile, so these can resume as if nothing had happened. */
struct fallback {
    struct layout layout; /* number 0: none */
    uint32_t epoch;
    int64_t epoch_ms;
    struct checkpoint checkpoints[COMPUTE_TASKS_MAX];
};

/* Whether all its writers have a snapshot of this position and text. After a crash, one may not. */
static inline bool fallback_is_current(const struct fallback *fallback, const struct checkpoint *at)
{
    bool is_current = true;
    for (uint32_t i = 0; i < fallback->layout.writers; i++) {
        is_current &= fallback->checkpoints[i].snapshot_ms == at->time_ms &&
                      fallback->checkpoints[i].text_sum == at->text_sum;
    }
    return is_current;
}

struct scheduled_app {
    uint64_t id; /* of the definition */
    struct profile profile;
    struct layout layout;
    struct layout next; /* to change to; number 0: none */
    bool is_prepared;   /* the exchange of `next` exists, or it needs none */
    bool is_forced;     /* the change does not wait for writers to reach the limit */
    /* No writer that reads in one order, former ones included, has handled a record of this time
     * or later. So keys can move to other producer identities once all writers are here. */
    int64_t limit_ms;
    uint32_t epoch;   /* changes when keys move; names identities and snapshots */
    int64_t epoch_ms; /* where they last moved */
    struct output_end ends[SCHEDULE_STREAMS_MAX];
    struct scheduled_task *tasks; /* layout_tasks() of them */
    struct fallback fallback;
    struct app_counts counts;
    /* A single writer that has crashed or failed, or tasks that read by shard, may have put rows up to
     * this time, beyond the checkpoint; 0: none has. No entry's effect depends on it, since release 1.0
     * lacks it. */
    int64_t crashed_ms;
    int64_t prepared_ms; /* when the last layout was; 0: unknown. No entry's effect depends on it */
    struct load_trend trend;
    struct failed_split failed_split;
    struct input_gaps {
        uint64_t count, at_ms; /* steady */
    } gaps;                    /* that this worker's tasks have met; not replicated */
    int64_t update_due_ms;     /* the coordinator's, on the schedule's clock; 0: no update waits */
    bool awaits_migration;     /* an update waits for the rebuild after a drain */
    int64_t rebuilt_ms;        /* how far that rebuild was when the deadline was set */
    bool has_reread;           /* it has started over once, as after a check for repeated errors */
    uint32_t
        lossy_layout; /* the coordinator's: the number of one that it does not prepare for now */
    struct {
        uint32_t layout;
        char cause[200];
    } refused; /* the coordinator's: a limit allows this layout no exchange */
};

/* Whether an update waits because its one task could not rebuild the open windows. */
static inline bool app_keeps_keys(const struct scheduled_app *app)
{
    return app->next.number != 0 && app->next.number == app->lossy_layout && !app->is_prepared;
}

static inline bool app_has_fallback(const struct scheduled_app *app)
{
    return app->fallback.layout.number != 0;
}

/* False: other writers of this version would not get the snapshots of the present ones. */
static inline bool app_may_move_keys(const struct scheduled_app *app)
{
    return app->limit_ms == 0 || app->profile.reach_ms == INT64_MAX || app_has_fallback(app);
}

struct scheduled_worker {
    uint64_t id; /* random for each process; never 0 */
    char name[ANALYST_NAME_BYTES];
    uint32_t cores;
    bool is_leaving;
    int64_t seen_ms; /* on the schedule's clock */
};

/* A zeroed struct is empty. */
struct schedule {
    int64_t time_ms;  /* of the latest record */
    int64_t clock_ms; /* stands still while nobody can write, so that no lease ends then */
    uint32_t last_number;
    uint64_t last_lease;
    uint32_t slots;   /* bits of those that are adopted: their applications may run */
    uint32_t yielded; /* bits of those that workers of 557dabd were seen to hold */
    bool has_ended;   /* the log continues in the next stream */
    struct scheduled_worker *workers; /* by seniority: the first is the coordinator */
    size_t worker_count, worker_capacity;
    struct scheduled_app *apps; /* by id */
    size_t app_count, app_capacity;
};
void schedule_release(struct schedule *schedule);

/* NULL: there is none. Valid until the next record is applied. */
struct scheduled_app *schedule_app(const struct schedule *schedule, uint64_t id);
struct scheduled_worker *schedule_worker(const struct schedule *schedule, uint64_t id);
uint64_t schedule_coordinator(const struct schedule *schedule); /* 0: there is no worker */

/* The checkpoint of the writer that is furthest behind, without its snapshot, and with the oldest
 * `from_ms` of all. */
struct checkpoint app_checkpoint(const struct scheduled_app *app);
/* False while the layout is about to change, and for readers that do not know where to start. */
bool app_task_can_run(const struct scheduled_app *app, uint32_t task);

/* Whether the writers' checkpoints at the limit will become the fallback. It needs no `tasks`. */
bool app_is_splitting(const struct scheduled_app *app);

/* Whether the tasks of a stopped application run on. Writers for groups of keys stop together at the
 * limit if they can, or else an update that moves keys would have to resume the old version. Writers
 * that have just taken keys over first store a snapshot, since the records could expire. */
bool app_is_finishing(const struct scheduled_app *app);
/* Whether a writer's state may depend on input that no snapshot covers. */
bool app_is_unsaved(const struct scheduled_app *app);
/* Whether all writers rest at the limit, with current snapshots if they need any. Their checkpoints
 * then cover every row that was put, whoever has crashed. */
bool app_is_settled(const struct scheduled_app *app);

/* ---- the log ---- */

enum entry_type {
    /* From any worker: */
    ENTRY_JOIN = 1,  /* `worker`; replaces a process of the same name */
    ENTRY_HEARTBEAT, /* `worker` */
    ENTRY_LEAVE,
    ENTRY_IMPORT, /* `position`, from the lease of a slot that is not adopted */
    ENTRY_ADOPT,  /* `number`: bits of slots whose positions were imported */
    ENTRY_END,
    /* From the holder of the lease `number` of `app` and `task`: */
    ENTRY_STATUS,
    ENTRY_RELEASE,
    ENTRY_PROFILE,
    ENTRY_OUTPUT_END,
    /* From the coordinator: */
    ENTRY_RESIZE,   /* `app` gets `layout`, if its present one has `number`; 0 adds it */
    ENTRY_PREPARED, /* the next layout of `app`, which has `number` */
    ENTRY_FORCE,    /* the same */
    ENTRY_CANCEL,   /* the same */
    ENTRY_LEASE,    /* `task` of `app` goes to the worker `number` */
    ENTRY_REVOKE,   /* the lease `number` of `app` and `task` */
    ENTRY_DELETE,   /* `app` */
    ENTRY_YIELD,    /* `number`: bits of slots that workers of 557dabd hold */
};

struct entry {
    uint32_t type; /* enum entry_type */
    uint32_t task;
    uint64_t app, number;
    union {
        struct task_status status;
        struct scheduled_worker worker;
        struct position position;
        struct profile profile;
        struct output_end end;
        struct layout layout;
    };
};

/* A record that is being written. Zeroed but for the author, it is empty. */
struct entries {
    uint64_t author;
    struct encoder record;
};
void entries_add(struct entries *entries, const struct entry *entry);

/* Applies a record that arrived at `time_ms`. Anything but entries is skipped.
 *   UNSUPPORTED  it is of a newer release
 *   NO_MEMORY    the schedule is no longer that of the others, and must be read again */
NODISCARD enum status schedule_apply(struct schedule *schedule, struct bytes record,
                                     int64_t time_ms);

/* The whole schedule as a record, with which a stream of the log begins. */
void schedule_save(const struct schedule *schedule, struct encoder *out);
/* Into an empty schedule. Errors as above, and CORRUPT: it is no such record. */
NODISCARD enum status schedule_load(struct schedule *schedule, struct bytes record);
