/* What one thread keeps open to targets from window to window: its HTTP connections, its database
 * session, and the states of destinations. Blocks. */
#pragma once

#include <stdatomic.h>

#include "apps/delivery/parcel/parcel.h"
#include "apps/delivery/record/record.h"
#include "base/arena.h"
#include "client/consumer/memo.h"
#include "lib/delivery/spec/target.h"
#include "lib/objects/connector.h"
#include "lib/objects/objects.h"

struct sink;

/* `stop`: a request under way ends when it becomes true. Both are borrowed. NULL: out of memory. */
struct sink *sink_new(const struct guard *guard, const atomic_bool *stop);
void sink_free(struct sink *sink);

/* Its client of object stores, which it owns. */
struct objects *sink_objects(const struct sink *sink);
/* That client's handle for HTTP requests. */
struct connector *sink_connector(const struct sink *sink);
/* Its database session, which it owns. NULL: out of memory. */
struct sql *sink_sql(struct sink *sink);

/* What a destination keeps in each sink. The address of this struct identifies it. */
struct sink_state_type {
    size_t size;
    void (*release)(void *state); /* from sink_free(); may be NULL */
};
/* Zeroed at the first call. Never NULL. */
void *sink_state(struct sink *sink, const struct sink_state_type *type);

/* Ends a database's open transaction: none of its rows is stored. */
void sink_rollback(struct sink *sink);
/* While the caller waits for something else: rolls back if others need the connection. The commit
 * then fails. */
void sink_yield(const struct sink *sink);
/* Checks that PostgreSQL still has the last commit, as sql_send() does. False: it did not respond. */
bool sink_check_commit(struct sink *sink, const struct target *target);
/* Whether a check has found committed rows missing since the last call. */
bool sink_take_loss(struct sink *sink);
/* Names the last commit for the shard's next owner. False: there is none. */
bool sink_write_memo(const struct sink *sink, uint32_t run, struct lease_memo *out);
/* Takes that for its own last commit. False: it names none of this run, or out of memory. */
bool sink_read_memo(struct sink *sink, uint32_t run, struct lease_memo memo,
                    bool (*is_leased)(const void *lease), const void *lease);

/* How long the last answer asks us to wait before we try again; 0: it does not say. */
uint64_t sink_retry_after_ms(const struct sink *sink);

/* Of the last HTTP request; 0: it had no response. */
uint32_t sink_http_status(const struct sink *sink);
