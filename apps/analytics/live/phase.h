/* The phases of an update, and the choice of the next one (docs/internals/sql-updates.md). Pure.
 *
 * A task does the work of its phase, and gives update_step() the facts. For example, a changed window
 * that cannot continue exactly passes through PLAN, CONSENT, STORE, PLAN, CONSENT, DRAIN, PLAN, CONSENT,
 * PREPARE, REBUILD, PLAN, CONSENT and RUN. Nothing stores the phase: another worker begins with PLAN,
 * and finds it again from the checkpoint. */
#pragma once

#include "apps/analytics/live/handover.h"
#include "apps/analytics/schedule/schedule.h"

enum update_phase {
    /* These read no input: */
    PHASE_PLAN,    /* compares the checkpoint's text with the task's */
    PHASE_CONSENT, /* asks whether results could be repeated or state lost, and whether they may */
    PHASE_REWRITE, /* with consent, plans to rebuild shared windows that differ */
    PHASE_CANCEL,  /* gives up the drain, and asks again for the state that it would have emptied */
    PHASE_PREPARE, /* plans for the rows and errors of the rebuild */
    PHASE_STORE,   /* waits until the schedule has the checkpoint */
    PHASE_WAIT,    /* for consent, or for other SQL */
    /* These run the old version: */
    PHASE_RECOVER,    /* up to update.until_ms, where it stores a snapshot */
    PHASE_REPLAY_OLD, /* as PHASE_REPLAY, in place of that */
    PHASE_DRAIN,      /* it emits what its changed operators hold */
    /* These run the new version, and write nothing: */
    PHASE_CHECK,   /* compares a rebuild with the old state */
    PHASE_RECHECK, /* the same after PHASE_CANCEL, for shared windows only */
    PHASE_DRY_RUN, /* finds out whether the rebuild would repeat errors */
    /* These store a snapshot or a position of the new version: */
    PHASE_CHECKED_REBUILD, /* PHASE_CHECK and PHASE_REBUILD in one pass, since no row is due */
    PHASE_REBUILD,         /* of the state that is not kept */
    PHASE_REPLAY,          /* of a drain whose snapshot is lost */
    PHASE_SPLIT,           /* of the snapshots of former writers; it reads no input */
    PHASE_RUN,
};

static inline bool phase_runs_old(enum update_phase phase)
{
    return phase >= PHASE_RECOVER && phase <= PHASE_DRAIN;
}

static inline bool phase_runs_new(enum update_phase phase)
{
    return phase >= PHASE_CHECK;
}

static inline bool phase_is_dry(enum update_phase phase)
{
    return phase >= PHASE_CHECK && phase <= PHASE_DRY_RUN;
}

static inline bool phase_checks(enum update_phase phase)
{
    return phase == PHASE_CHECK || phase == PHASE_RECHECK || phase == PHASE_CHECKED_REBUILD;
}

static inline bool phase_replays(enum update_phase phase)
{
    return phase == PHASE_REPLAY || phase == PHASE_REPLAY_OLD;
}

/* How the work of a phase has ended. */
enum update_outcome {
    STEP_DONE,
    STEP_AGAIN,     /* early, and not by a fault of the old version */
    STEP_FAILED,    /* with an error that may pass */
    STEP_REJECTED,  /* with one that will not */
    STEP_HELD,      /* it lacks consent */
    STEP_POSTPONED, /* likewise, and unread input may expire */
};

/* What the earlier phases have found. Zeroed, a task begins. */
struct update {
    enum update_phase phase; /* only update_step() sets it */
    uint32_t old_version;    /* that runs if phase_runs_old() ... */
    int64_t until_ms;        /* ... up to this position */
    bool has_tried_recovery;
    bool stops_at_checkpoint; /* the old version has failed to recover beyond it */
    bool is_rolling_back;     /* that version has the task's own text */
    unsigned recovery_retries;
    enum { DRAIN_NONE, DRAIN_DONE, DRAIN_FAILED } drain;
    int64_t checked_ms;   /* the position at which a check has chosen no drain */
    int64_t rechecked_ms; /* that of the last PHASE_RECHECK */
};

/* All is borrowed. After a phase that runs a version, only the first group counts. */
struct update_facts {
    enum update_outcome outcome;
    struct task_status *status;      /* a step may set flags of its checkpoint */
    const struct checkpoint *stored; /* in the schedule */
    const struct scheduled_app *app; /* without its tasks */
    int64_t now_ms;
    uint32_t old_version; /* 0: there is none, or it is not needed */

    struct plan *plan;
    const struct plan_diff *diff;        /* zeroed without an old version */
    const struct transition *planned;    /* by PHASE_PLAN */
    const struct transition *transition; /* the same, until a drain is cancelled */
    int64_t snapshot_interval_ms;
    uint32_t rewritten; /* as rewrite.outputs */
    bool is_same_text;  /* as the checkpoint's */
    bool rewinds;       /* update_position() is before the checkpoint */
    bool has_had_records;
    bool loses_marks;     /* an output would not recognise the old version's rows */
    bool renews_marks;    /* an output has got new ones since the old version */
    bool has_later_marks; /* or at any update */
    bool rebuilds_shared; /* PHASE_CONSENT has found consent for that */
    bool needs_dry_run;   /* PHASE_PREPARE has found so */
    bool is_writer, is_stopping;
};

/* Moves on from update.phase, whose work has ended, and returns the next. */
enum update_phase update_step(struct update *update, const struct update_facts *facts);
/* Before that, for a check that has reached the checkpoint. `mismatched`: by mismatch_find(). */
void update_note_check(struct update *update, struct checkpoint *checkpoint, uint32_t mismatched);

/* From where the new version's rows are due, by the facts of PHASE_PLAN. */
struct position update_position(const struct update_facts *facts, const struct handover *handover);
/* Whether the check or rebuild needs the old version's snapshot. */
bool update_needs_snapshot(const struct update *update, const struct update_facts *facts);
/* Whether the old version is yet to pass rows that it may have put beyond its checkpoint. */
bool update_must_catch_up(const struct update *update, const struct scheduled_app *app,
                          const struct checkpoint *checkpoint);
