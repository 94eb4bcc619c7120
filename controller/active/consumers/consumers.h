/* Who reads streams, and how far behind: applications with leases, KCL's tables and Kafka's groups.
 *
 * Thread: the loop's. */
#pragma once

#include "base/arena.h"
#include "controller/context/calls.h"
#include "controller/core/coordinator/coordinator.h"
#include "controller/core/lease/lease.h"
#include "lib/dynamodb/attribute.h"
#include "proto/schema/kafka_groups.h"

struct metrics;

/* ---- kcl_control.c ---- */

/* KCL 3.0 to 3.4 has two more tables, which mean nothing without its lease table. */
enum { KCL_COMPANIONS = 2, KCL_COMPANION_BYTES = 300 };
/* `index` is below KCL_COMPANIONS. */
void kcl_companion_name(const char *lease_table, size_t index, char out[KCL_COMPANION_BYTES]);

/* ---- lags.c ---- */

/* The lag of each native and KCL application in each of its streams. It is borrowed for the visit. */
void lags_each(const struct controller *c,
               void (*visit)(const Weir__Sizes__Lag *lag, void *context), void *context);

/* ---- kafka_groups.c: only while we are active ---- */

/* The coordinator, which holds the group by now if that has members. NULL: the call has been
 * rejected. */
struct coordinator *kafka_groups_for(struct controller *c, struct session_call *call,
                                     const char *group);
/* After a change of the coordinator: stores what has changed, and sets the timer. */
void kafka_groups_wake(struct controller *c);

/* With the message as the attachment. */
void kafka_groups_reply(struct session_call *call, const ProtobufCMessage *message);
void kafka_groups_reply_error(struct session_call *call, kafka_group_error error);

/* Also of a controller that is not active. */
void kafka_groups_metrics(const struct controller *c, struct metrics *m);
/* What the members of all groups count for against kafka-members-bytes. */
uint64_t kafka_members_bytes(const struct controller *c);

/* ---- kafka_commits.c ---- */

/* SET_OFFSETS and REMOVE_OFFSETS; replies when they are durable. */
void kafka_commits_take(struct controller *c, struct session_call *call,
                        const Weir__KafkaGroupControl *in);
void kafka_commits_metrics(const struct controller *c, struct metrics *m);

/* ---- kafka_positions.c ---- */

/* LIST_POSITIONS and the actions after it; within a read of the rows. */
void kafka_positions_reply(struct controller *c, struct session_call *call,
                           const Weir__KafkaGroupControl *in);

/* Console consumers and tests leave many groups behind. These cost nothing after an hour. */
enum kafka_selection {
    KAFKA_WATCHED, /* with members, or in use for kafka-watch-groups-after */
    KAFKA_RECENT,  /* also the latest of the others, up to an hour after their last use */
};

/* The message is borrowed for the visit, which returns whether to go on. False: it has ended early,
 * or memory ran out. */
bool kafka_positions_each(const struct controller *c, enum kafka_selection selection,
                          bool (*visit)(Weir__KafkaPositions *positions, void *context),
                          void *context);

/* ---- kcl.c: applications whose checkpoints are in a table ---- */

/* All of them, each as kcl_describe() gives it. Everything lives in the arena; after its failure
 * there are none. */
Weir__AppReply *kcl_describe_all(const struct controller *c, struct arena *arena,
                                 size_t *out_count);

/* The table has no time for AT_TIMESTAMP, so that is as unknown a position as LATEST. */
static inline struct db_position kcl_checkpoint(const Weir__LeaseInfo *lease)
{
    enum db_position_type type = (enum db_position_type)lease->checkpoint->type;
    return (struct db_position){.type = type == DB_AT_TIMESTAMP ? DB_LATEST : type,
                                .offset = lease->checkpoint->offset};
}

/* KCL leaves the name of a dead worker in its leases. */
static inline bool kcl_is_unattended(const Weir__LeaseInfo *lease)
{
    return lease->confirmed && (lease->worker[0] == '\0' || lease->stuck[0] != '\0');
}

/* Whether the application has workers, but none in this stream. */
bool kcl_has_abandoned(const Weir__AppReply *app, const char *stream);

/* ---- leases.c ---- */

struct leases *leases_core(const struct controller *c);

/* ---- applications.c ---- */

/* SQL workers up to 1.3 hold its leases only as locks, so it has no lag. */
static inline bool application_is_of_sql(const char *name)
{
    return strcmp(name, "weir-sql") == 0;
}

/* Replaces LATEST by the present time, so that what arrives before a worker starts is not skipped.
 * NULL is fine. */
void lease_position_pin(const struct controller *c, Weir__LeasePosition *position);

/* ---- lease_failures.c ---- */

enum { LEASE_FAILURE_TEXT_BYTES = 272 };

/* NULL: none is known that the checkpoint has not passed. Borrowed until the next LEASE_SYNC. */
Weir__LeaseFailure *lease_failure_of(const struct controller *c, const struct db_lease *lease);
/* The rest of a sentence, such as " at offset 7: no such customer". Empty for NULL. */
void lease_failure_text(const Weir__LeaseFailure *failure, char out[LEASE_FAILURE_TEXT_BYTES]);
