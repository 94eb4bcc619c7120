/* Where applications and their shards begin, and what they have missed before that. These functions
 * only read the database. `now_ms` is cluster time. */
#pragma once

#include "controller/state/db/db.h"
#include "proto/schema/command.pb-c.h"

/* The command that begins the streams of a LEASE_SYNC, without its worker. It borrows from `in`, where
 * LATEST is replaced by a time: what arrives before a shard's first owner reads is not skipped. */
Weir__CmdLeaseJoin lease_start_join(struct db *db, Weir__LeaseSync *in, uint64_t now_ms);

/* LeaseSyncReply.latest_in_ms. */
uint64_t lease_start_latest_in_ms(struct db *db, uint64_t application, const Weir__LeaseSync *in,
                                  uint64_t now_ms);

/* The LeaseGap bits before a lease's first record; 0 once it has a checkpoint. */
uint32_t lease_start_gaps(struct db *db, const struct db_lease *lease);

/* Sets the fields that describe a lease without a checkpoint. `out->checkpoint` must be set. */
void lease_start_describe(struct db *db, const struct db_lease *lease, uint64_t now_ms,
                          Weir__LeaseAssigned *out);
