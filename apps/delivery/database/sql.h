/* Databases that speak PostgreSQL's protocol. The rows of a window and the mark that it is there are
 * one transaction, so that no window is in the table twice. */
#pragma once

#include <stdatomic.h>

#include "apps/delivery/parcel/parcel.h"
#include "client/consumer/memo.h"
#include "lib/delivery/spec/target.h"
#include "lib/objects/objects.h"

struct sql; /* what a thread keeps from window to window; it borrows connections from pool.h */

/* For the whole process, from any thread. While an upgrade from 1.3 is not finished, a URL without
 * sslmode means `prefer`, as it did there. At first it is false. */
void sql_set_upgrading(bool is_so);

/* As sink_new(). */
struct sql *sql_new(const struct guard *guard, const atomic_bool *stop);
void sql_free(struct sql *sql); /* NULL is fine */

/* All of the group in one transaction, which stays open: sql_commit(). As destination.send. */
NODISCARD enum status sql_send(struct sql *sql, const struct target *target,
                               const struct parcel *parcel, struct receipt *receipt,
                               struct error *error);
/* In that transaction, for receipt.rejected_earlier. A failure rolls it back. */
NODISCARD enum status sql_store_rejected(struct sql *sql, const struct target *target,
                                         const struct parcel *parcel, uint64_t count,
                                         struct error *error);
NODISCARD enum status sql_commit(struct sql *sql, const struct target *target,
                                 bool *out_is_rolled_back, struct error *error);
void sql_rollback(struct sql *sql);
void sql_yield(struct sql *sql); /* as sink_yield() */
/* As sink_check_commit() and sink_take_loss(). */
bool sql_check_commit(struct sql *sql, const struct target *target);
bool sql_take_loss(struct sql *sql);
/* As sink_write_memo() and sink_read_memo(). */
bool sql_write_memo(const struct sql *sql, uint32_t run, struct lease_memo *out);
bool sql_read_memo(struct sql *sql, uint32_t run, struct lease_memo memo,
                   bool (*is_leased)(const void *lease), const void *lease);
/* As destination.try: a transaction without rows, which is rolled back. It makes the table of marks. */
NODISCARD enum status sql_try(struct sql *sql, const struct target *target, const struct spec *spec,
                              const struct columns *columns, struct error *error);
