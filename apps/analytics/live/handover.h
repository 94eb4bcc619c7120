/* What an application must do to go on with another text and lose no row. Pure.
 *
 * The new text is silent up to the old one's position, and an output takes no row below its mark. That
 * is wrong where the old text still held rows that the new one gives earlier, and where the new one's
 * times are behind. So whoever updates compares the two plans, and tells the workers through the
 * definition to go on from an earlier position, and which outputs start with new marks.
 *
 * That alone would repeat results. So the worker finds in the old version's last state which results
 * it had closed, and leaves these out. Where that is not exact, it drains the old version
 * (docs/decisions/0089). */
#pragma once

#include "apps/analytics/definition/definition.h"
#include "apps/analytics/live/course.h"
#include "apps/analytics/live/mismatch.h"

struct handover_update {
    struct plan *before, *after; /* neither has run */
    int64_t now_ms;              /* the cluster's time */
    uint32_t version;            /* that the definition will have */
    /* The definitions of the two plans, for the contents of reference tables. NULL: not compared. */
    const struct definition_body *body_before, *body_after;
    uint32_t restated;   /* as in plan/diff.h: these outputs start with new marks */
    uint32_t mismatched; /* by mismatch_find(): these outputs are drained */
    uint32_t lose_marks; /* as in common_outputs, also through versions in between */
    uint32_t returning;  /* added outputs whose streams may have rows of an earlier version */
    bool follows_drain;  /* windows that an earlier update drained may still be open */
    bool has_history;    /* the same with checkpoint.is_undrained; only handover_plan() needs it */
    uint32_t spared;     /* bits of the old outputs that neither concerns; likewise */
    bool has_snapshots;  /* the worker can drain `before` or call handover_close(); 1.0 cannot */
    bool has_errors;     /* as row_errors.before_update, for transition.foreseen */
    bool lacks_starts;   /* some session in the snapshot has not stored its start */
};

/* How a worker avoids repeated records. */
struct transition {
    struct pairing pairing;
    struct handover needs; /* of these two texts alone, and only for handover_position() */
    /* Bits of the outputs that may repeat records without the old version's snapshot at the update. */
    uint32_t needs_snapshot;
    bool rewinds;       /* an output that is not drained needs the time of handover_position() */
    bool reroutes;      /* rows move between windows or outputs, even if all state is kept */
    bool changes_marks; /* an output gains or loses state: by shard, it changes its identity */
    uint32_t repeating; /* bits of the outputs that may have a record in both versions */
    uint32_t reopening; /* bits of the outputs that are added again: see retired_is_behind() */
    /* Bits of the outputs whose closed results would be open in a later rebuild without the snapshot: */
    uint32_t delayed;   /* event time stands still */
    uint32_t extended;  /* rows may now stay longer in sessions, joins or windows that rows close */
    uint32_t rejecting; /* bits of the outputs whose buffered rows may be late without a drain */
    uint32_t unwindowed;   /* bits of the outputs that get the records of their former windows */
    struct error_outputs { /* bits of the outputs that read the error stream */
        uint32_t all;
        uint32_t existing; /* they did so in the old version too */
        uint32_t plain;    /* their rows pass no state in either version */
        bool reach_kept_state;
    } errors;
    struct drain drain;
    uint32_t checked; /* bits of the outputs for which only mismatch_find() can rule out a drain */
    uint32_t checkable; /* the same, with those that are drained anyway */
    uint32_t foreseen;  /* those of `checked` that will mismatch */
    struct output_check checks[PLAN_INPUTS_MAX];
};

/* False: out of memory. */
bool handover_transition(const struct handover_update *update, struct transition *out);

/* For a worker that has the old text. The stored rewind may stem from other pairs of versions, so the
 * transition's replaces it. */
void handover_adopt(struct handover *handover, const struct transition *transition);

/* For a worker that cannot or need not drain. Outputs that could lose rows then rewind. */
void handover_cancel_drain(struct transition *transition);

/* Changes `handover` from that of `before` to that of `after`, in whose arena its text then lies.
 * What is drained or may come twice is added to `warnings`. Sets `transition` as above.
 * False: out of memory. */
bool handover_plan(const struct handover_update *update, struct handover *handover,
                   struct transition *transition, struct sql_errors *warnings);

/* Where to go on, for a position that was stored by this text or an earlier one. */
struct position handover_position(const struct handover *handover, struct position stored);

/* Records from before this time may have met a version for which others were unreadable or late; 0: none. */
int64_t handover_mixed_until(const struct handover *handover);
/* Up to this time, an update may have drained windows or taken them over; 0: none has. */
int64_t handover_rewound_until(const struct handover *handover);

/* For `before` with its state at the position `now_ms`: gives operators of `after` their predecessors,
 * so `before` must last until a course with `out` has reached that position. `last_ms`: the time of the
 * last row of each old stream, or INT64_MIN. False: out of memory. */
bool handover_close(const struct handover_update *update, const struct drain *drain,
                    const int64_t *last_ms, struct closed_results *out);

/* Part of the identity of the plan's output with this number; 0: it has its first one. */
uint32_t handover_generation(struct bytes generations, size_t output);
