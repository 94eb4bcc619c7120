/* Private to this folder: consumer leases, shared by the files that serve them. */
#pragma once

#include "base/arena.h"
#include "controller/active/consumers/consumers.h"
#include "controller/active/duty.h"
#include "controller/core/lease/lease.h"

enum { LEASE_FAILURE_SLOTS = 256, LEASE_ERROR_BYTES = 160 };

/* A LeaseFailure with what it points to. The slot is free while message.records is 0. */
struct lease_failure {
    uint64_t application;
    Weir__LeaseFailure message;
    Weir__LeasePosition first, end;
    char error[LEASE_ERROR_BYTES];
};

struct lease_duty {
    struct leases *core;
    struct lease_effects effects;
    struct list joins;         /* struct join_call, under way */
    uint64_t waits_ms;         /* no tick since then, for the sake of joins; 0: none */
    uint32_t commands, begins; /* proposed and not answered: changes; new streams */
    struct lease_failure failures[LEASE_FAILURE_SLOTS];
};

static inline struct lease_duty *lease_duty(const struct controller *c)
{
    return duty_state(c, DUTY_LEASES);
}

/* Carries out the effects gathered so far. */
void leases_flush(struct controller *c);

/* Proposes it; *under_way counts it until it is answered. Nothing when there is no room: what has
 * not happened is proposed again. */
void lease_command(struct controller *c, Weir__Command *command, uint32_t weight,
                   uint32_t *under_way);

Weir__LeasePosition lease_position_message(const struct db_position *position);
/* How many. */
size_t lease_parents(const struct controller *c, uint64_t id, uint64_t out[DB_PARENTS_MAX]);

/* ---- lease_failures.c ---- */

void lease_failures_note(const struct controller *c, uint64_t application,
                         const Weir__LeaseSync *in);

/* ---- app_undo.c ---- */

/* What this UNDO would set, ascending by shard and in the arena. Events from before `created_ms` are
 * of an earlier application. False: the call is answered. */
bool app_undo_find(const struct controller *c, struct session_call *call,
                   const Weir__AppControl *in, uint64_t created_ms, struct arena *arena,
                   Weir__FormerPositions *out);
/* The same of a Kafka group. */
bool app_undo_find_offsets(const struct controller *c, struct session_call *call,
                           const Weir__KafkaGroupControl *in, uint64_t created_ms,
                           struct arena *arena, Weir__FormerPositions *out);
/* Answers DESCRIBE_UNDO. */
void app_undo_describe(const struct controller *c, struct session_call *call,
                       const Weir__FormerPositions *former, struct arena *arena);
