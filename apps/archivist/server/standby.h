/* The parts of the lane in standby.c. All of them block, and are called without the worker's lock. They
 * reach the store directly, since a standby has no line and no claim. Private to this folder. */
#pragma once

#include "apps/archivist/server/worker.h"
#include "lib/archive/site_name.h"

enum { STANDBY_REPORTS_MAX = 32, STANDBY_RELEASE_BYTES = 32, STANDBY_TARGET_BYTES = 129 };
enum { STANDBY_REPORT_BYTES_MAX = 4096 };

/* ---- standby_store.c ---- */

/* What a line's newest state says of its cluster. */
struct standby_line {
    uint64_t line;
    struct archive_name state, cut; /* the newest that were listed */
    uint64_t whole_ms;              /* the newest time of those that left no shard out; 0: none */
    bool is_read;                   /* the rest is of that state, or of an earlier one */
    bool is_primary;                /* it is or was one: no drill, and no unconfirmed restore */
    struct claim rank;
    uint64_t lag_ms;
    uint64_t first_ms, life_ms; /* of the oldest state that was listed; archive_state_life_ms() */
    uint32_t commands;
    uint64_t keep_ms;
    bool has_services;
    Weir__SiteServices services;
    char release[STANDBY_RELEASE_BYTES], target[STANDBY_TARGET_BYTES];
};

struct standby_lines {
    struct standby_line *all;
    size_t count, capacity;
    struct standby_line *primary; /* one of them, or NULL */
    bool is_locked; /* there is none because the cluster key does not open its states */
};

/* Lists all lines, and chooses the primary's. NOT_FOUND: there is none. KEY_DENIED: `is_locked`. */
NODISCARD enum status standby_find_primary(struct lane *lane, struct standby_lines *lines,
                                           struct error *error);
/* Lists the line's new cuts, and its new states unless a new cut needs none of them. */
NODISCARD enum status standby_follow_line(struct lane *lane, struct standby_line *line,
                                          struct error *error);
/* As fetch_state_of_line(), and notes in `line` what the state says. */
NODISCARD enum status standby_fetch(struct lane *lane, struct standby_line *line, const char *name,
                                    struct fetched_state *out, struct error *error);

/* fetch_state_at() of the line that was the primary's at that time. */
NODISCARD enum status standby_fetch_at(struct lane *lane, const struct standby_lines *lines,
                                       uint64_t at_ms, struct fetched_state *out,
                                       struct error *error);
/* The earliest time for which that can succeed, when the newest is `safe_ms`. */
uint64_t standby_oldest_ms(const struct standby_lines *lines, uint64_t safe_ms);

/* Fills in the survey's highest_number and claim: the highest final one, of `only_line` unless that is 0. */
NODISCARD enum status standby_read_claims(struct lane *lane, uint64_t only_line,
                                          struct arena *arena, Weir__SiteSurvey *out,
                                          struct error *error);
struct standby_names {
    char name[STANDBY_REPORTS_MAX][SITE_NAME_BYTES];
    size_t count;
};

/* Fills in the survey's reports, without those that cannot be understood. With `lists` it first renews
 * the names. */
NODISCARD enum status standby_read_reports(struct lane *lane, struct standby_names *names,
                                           bool lists, struct arena *arena, Weir__SiteSurvey *out,
                                           struct error *error);

/* NULL in *out: that site has no report, or none that can be understood. */
NODISCARD enum status standby_read_report(struct lane *lane, const char *site, struct arena *arena,
                                          Weir__SiteReport **out, struct error *error);

/* Of all but the figures that change with each look. Room counts only by whether it is enough. */
uint64_t standby_gist(Weir__SiteReport report);

/* A78: names the last switch that a primary has begun. It only makes standbys look more often. */
struct standby_hint {
    uint64_t line, handover;
};

NODISCARD enum status standby_put_hint(struct lane *lane, struct standby_hint hint,
                                       struct error *error);
/* Zeros: there is none, or it cannot be read. */
struct standby_hint standby_read_hint(struct lane *lane);

NODISCARD enum status standby_put(struct lane *lane, const char *name, struct bytes body,
                                  struct error *error);
NODISCARD enum status standby_delete(struct lane *lane, const char *name, struct error *error);
/* Deletes the objects of a line for a few seconds. MORE: some may be left. */
NODISCARD enum status standby_delete_line(struct lane *lane, uint64_t line, struct error *error);

/* ---- standby_stage.c ---- */

/* Gives a state to one controller, for the start with that ID or with 0 as a proof. The error names the
 * controller. */
NODISCARD enum status standby_stage(struct worker *worker, uint32_t controller, uint64_t start_id,
                                    struct bytes state, char out_release[STANDBY_RELEASE_BYTES],
                                    struct error *error);
