/* What the duties of the escrow (proto/schema/escrow.proto) share. Private.
 *
 *     escrow_page.c    rows become pages
 *     escrow_access.c  finds the access keys that have changed
 *     escrow_feed.c    brokers get them
 *     escrow_return.c  after a restore, one broker gives them back */
#pragma once

#include "controller/active/duty.h"
#include "proto/schema/command_version.h"

enum { ESCROW_PAGE_ROWS = 1000, ESCROW_PAGE_BYTES = 256 * 1024 /* and one more row */ };

/* A controller of release 1.3 would continue a copy without their changes. */
static inline bool escrow_has_permissions(const struct controller *c)
{
    return watch_settings(c->watch)->command_version >= COMMAND_VERSION_9;
}

/* ---- escrow_page.c ---- */

/* Zeroed at first. Without memory its arena has failed. */
struct escrow_rows {
    struct arena arena;
    ProtobufCBinaryData packed[ESCROW_PAGE_ROWS];
    size_t count, bytes;
};

static inline bool escrow_has_room(const struct escrow_rows *rows)
{
    return rows->count < ESCROW_PAGE_ROWS && rows->bytes < ESCROW_PAGE_BYTES;
}

void escrow_add_key(struct escrow_rows *rows, struct db *db, const char *id);
void escrow_add_permissions_begin(struct escrow_rows *rows);
/* These two add a deletion if there is no such row. */
void escrow_add_rights(struct escrow_rows *rows, struct db *db, Weir__RightsRow__Kind kind,
                       const char *name);
void escrow_add_access_key(struct escrow_rows *rows, struct db *db, const char *id);
void escrow_add_shard(struct escrow_rows *rows, const struct controller *c, uint64_t id);
void escrow_add_stream(struct escrow_rows *rows, const struct controller *c, uint32_t id);
/* Adds queues, topics and subscriptions above a revision. Returns the one that it has reached. */
uint64_t escrow_add_since(struct escrow_rows *rows, struct db *db, uint64_t revision);

void escrow_sign(const struct controller *c, Weir__EscrowPage *page, struct arena *arena);
/* Whether it is signed with any of the cluster keys. */
bool escrow_is_authentic(const struct controller *c, const Weir__EscrowPage *page);

/* ---- escrow_access.c ---- */

/* Zeroed at first. The owner frees `key`. */
struct escrow_access_keys {
    struct escrow_access_key {
        char id[DB_KEY_ID_BYTES];
        bool enabled; /* nothing else ever changes, except by resealing */
    } * key;          /* ascending by ID */
    size_t count, capacity;
};

/* Visits the keys that were created, switched or deleted since `known`, and updates that.
 * False: out of memory, so it may have missed some. */
bool escrow_compare_access_keys(struct escrow_access_keys *known, struct db *db,
                                void (*visit)(const char *id, void *context), void *context);

/* ---- escrow_return.c ---- */

/* Replies to a poll while controller_awaits_escrow(). */
void escrow_return_poll(struct controller *c, struct session_call *call,
                        const Weir__EscrowPoll *in);
