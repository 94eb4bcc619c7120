/* Two or three sites that share a store take over, switch, drill and return, while their processes crash
 * (docs/internals/archive.md, A70 to A75).
 *
 * Real: controller/core/site, the site's commands in controller/state, and the rules of claims, switches
 * and readiness in lib/archive. Models: Raft, the store, and the shells in controller/active,
 * controller/rpc, the archivist and the broker. Times are in ms. */
#pragma once

#include "base/rng.h"
#include "controller/core/site/site.h"
#include "lib/archive/claim.h"
#include "lib/archive/handover.h"
#include "proto/schema/site_rules.h"
#include "tests/support/site_rig.h"

#define ACTION(name) WEIR__CMD_SITE__ACTION__##name

enum {
    SITES_MAX = 3,
    MACHINES = 3, /* controllers of a site, and brokers */
    CLAIMS_MAX = 256,
    LINES_MAX = 256,
    PROPOSALS_MAX = 32,
    RECORD_WORDS = 16,
    STEP_MS = 250,
    LAG_MS = 1000,
    SILENT_MS = 10000,
};

/* A bit for each record that a cluster has. */
struct records {
    uint64_t word[RECORD_WORDS];
};

/* The metadata and the records of a cluster. Owns the settings; NULL: there is no state. */
struct state {
    Weir__ClusterSettings *settings;
    struct records records;
};

struct site {
    char name[2];
    struct state now; /* as its Raft log has it */
    Weir__CmdSite *proposals[PROPOSALS_MAX];
    size_t proposal_count;
    bool lacks_key, is_drill, has_restarted;
    uint64_t away_until_ms; /* from the store */

    struct sim_controller {
        uint64_t down_until_ms;
        uint64_t origin;    /* of its log */
        uint64_t staged_id; /* on its disk, with the state */
        struct state staged;
    } controllers[MACHINES];
    struct sim_broker {
        uint64_t down_until_ms, origin;
        bool has_acknowledged; /* under that origin */
    } brokers[MACHINES];

    /* The active controller's memory. */
    struct {
        bool has_begun;
        struct site_sight sight;
        uint64_t inherited_switch, stage_ms, fenced_ms;
        Weir__SiteHandover__Stage stage;
        bool has_final_state;
    } active;
    /* The archivist's. */
    struct {
        uint64_t down_until_ms, look_ms, proof_ms, saved_ms, offered_ms, claimed_line, claimed_ms;
        enum { PROOF_NONE, PROOF_PASSED, PROOF_FAILED } proof;
        uint64_t offer; /* the ID of the start that it has fetched the state for */
        struct state fetched;
    } archivist;

    Weir__SiteReport report; /* in the store, if it has a time */
};

struct stored_claim {
    struct claim claim;
    const struct site *successor; /* of a switch */
    struct records handed;        /* all that the primary had then */
    bool lacks_ends;
    size_t after; /* of a takeover's first claim: it was numbered with so many known */
};

struct stored_line {
    uint64_t line;
    bool is_drill;
    struct state newest;
};

/* clang-format off */
#define SITUATIONS(X) \
    X(TAKEOVER) X(SWITCH) X(SWITCH_FAILED) \
    X(DRILL) X(DRILL_DELETED) X(TAKEOVER_FROM_DRILL) \
    X(WAY_BACK) X(START_CANCELLED) X(CHOSEN_AGAIN) \
    X(CONTROLLER_MISSED_START) X(BROKER_MISSED_TWO_STARTS) X(TAKEOVERS_OVERLAP) \
    X(RESTART_IN_DRILL) X(BEHIND) X(ENDS_TOLD)
/* clang-format on */
#define AS_ENUM(name) SEEN_##name,
enum situation { SITUATIONS(AS_ENUM) SITUATION_COUNT };

extern struct world {
    struct rng rng;
    uint64_t now_ms, record_count;
    uint64_t max_behind_ms; /* of every archive; 0: auto */
    bool has_trace;
    const char *failure; /* the first. It begins with the rule */
    struct site sites[SITES_MAX];
    size_t site_count, claim_count, line_count;
    struct stored_claim claims[CLAIMS_MAX];
    struct stored_line lines[LINES_MAX];
} world;
extern uint64_t seen[SITUATION_COUNT];

/* ---- main.c ---- */

void note(const struct site *site, const char *text);
void require(bool holds, const struct site *site, const char *text);
bool once_in(uint64_t odds);
uint64_t new_id(void);

/* ---- machines.c ---- */

/* `from` may be NULL. */
void state_set(struct state *state, const struct state *from);
void propose(struct site *site, const Weir__CmdSite *command);
void propose_start(struct site *site, Weir__CmdSite__Action action, const Weir__SiteStart *start);
/* Its memory and its proposals are lost. */
void lose_active_controller(struct site *site);
void lose_archivist(struct site *site, uint64_t down_ms);
/* It runs, and has the site's present log. */
bool controller_is_connected(const struct site *site, const struct sim_controller *controller);
uint32_t live_brokers(const struct site *site);
/* One step of its controllers and brokers. False: no controller is active. */
bool run_machines(struct site *site);

/* ---- work.c ---- */

/* The line that a standby follows, or NULL. */
const struct stored_line *primary_line(void);
/* What a site with an archive makes of another one's report. */
bool standby_is_ready(const struct site *site, const struct site *standby);
/* One step of its active controller and its archivist. */
void run_work(struct site *site);
