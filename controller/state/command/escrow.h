/* Private to controller/state/command: the brokers' copy (proto/schema/escrow.proto) replaces a
 * restored backup's rows on queues, topics, keys, permissions and reshards. */
#pragma once

#include "controller/state/command/queues.h"
#include "proto/schema/escrow.pb-c.h"

/* ---- escrow.c ---- */

/* In the first entry after a restore, before any version has jumped. */
void escrow_await(struct db *db);
void escrow_restore(struct queue_change *c);

/* ---- escrow_streams.c ---- */

/* In the order of their IDs, and before their stream. */
void escrow_restore_shard(struct queue_change *c, const Weir__EscrowShard *in);
void escrow_restore_stream(struct queue_change *c, const Weir__EscrowStream *in);
/* Creates a stream that the backup lacks. Its other rows follow. */
void escrow_create_stream(struct queue_change *c, const Weir__EscrowStream *in);
/* After all rows: removes the hidden streams that were deleted since the backup. */
void escrow_finish_streams(struct queue_change *c);

/* ---- renew.c ---- */

/* Stores the row with these replicas, as made or as presumed. False: they are malformed, or not
 * newer than its own. */
bool command_take_replicas(struct db *db, struct db_shard row, const Weir__HeldConfig *held,
                           bool presumes);
/* It is DELETED, and no broker is told to delete it: a replica that exists goes to quarantine. */
void command_forget_shard(struct db *db, struct db_shard row);
