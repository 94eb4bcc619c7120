/* The counts and losses of flows (proto/schema/flow.proto). Rows are returned in the arena; NULL:
 * there is none. Times are cluster time. Errors are sticky, as in db.h. */
#pragma once

#include "base/arena.h"
#include "proto/schema/flow.pb-c.h"

struct db;

enum { DB_FLOW_ROWS_MAX = 1000, DB_FLOW_KIND_BYTES = 33, DB_FLOW_NAME_BYTES = 129 };

struct db_flow_rows {
    void *row[DB_FLOW_ROWS_MAX];
    size_t count;
};

/* The kind of the definition with this id. False: there is none. */
bool db_flow_owner_kind(struct db *db, uint64_t owner, char out[DB_FLOW_KIND_BYTES]);
bool db_flow_owner_name(struct db *db, uint64_t owner, char out[DB_FLOW_NAME_BYTES]);
void db_flow_forget_definition(struct db *db, uint64_t id);
/* Does nothing while the subscription has another version. */
void db_flow_forget_subscription(struct db *db, uint64_t topic, struct bytes id);

/* Zeros if nothing was counted yet; they borrow `subscription`. NULL only if the arena fails. */
Weir__FlowCounts *db_flow_counts(struct db *db, uint64_t owner, ProtobufCBinaryData subscription,
                                 struct arena *arena);
/* The filtered messages of a subscription's bucket, whose row has the first byte of the id as its key.
 * While a subscription is active, its own row has the difference from that, modulo 2^64. */
uint64_t db_flow_bucket_filtered(struct db *db, uint64_t topic, ProtobufCBinaryData subscription);
/* Turns a subscription's row into what it has counted, which must not be stored. NULL is fine. */
Weir__FlowCounts *db_flow_add_bucket(struct db *db, Weir__FlowCounts *row);
/* `trouble_ms`: when it last gave cause for a finding; 0: never. */
void db_flow_counts_put(struct db *db, const Weir__FlowCounts *row, uint64_t trouble_ms);
/* FlowCounts of the subscriptions with trouble after that time. */
void db_flow_troubled_subscriptions(struct db *db, uint64_t after_ms, struct arena *arena,
                                    struct db_flow_rows *out);
/* FlowCounts of the active subscriptions of topics that have counts, from the smallest topic on. */
void db_flow_subscriptions(struct db *db, struct arena *arena, struct db_flow_rows *out);

/* Moves the increment's lane to its position. False: the lane is that far already. */
bool db_flow_lane_advance(struct db *db, const Weir__FlowIncrement *increment);
/* What this definition reads again is counted again. */
void db_flow_lanes_forget(struct db *db, const char *kind, const char *name);

/* Adds it to the present minute of its owner's history, which covers a day. */
void db_flow_minute_add(struct db *db, const Weir__FlowIncrement *increment);
struct db_flow_minute {
    uint32_t minute, destination;
    uint64_t delivered, filtered, rejected, given_up, unconverted;
};
/* Those in [first, end), in order. */
void db_flow_minutes_each(struct db *db, uint64_t owner, uint32_t first, uint32_t end,
                          void (*visit)(const struct db_flow_minute *row, void *context),
                          void *context);

Weir__FlowLoss *db_flow_loss(struct db *db, const char *id, struct arena *arena);
void db_flow_loss_put(struct db *db, const char *id, const Weir__FlowLoss *row);
/* The newest FlowLoss rows after that time that are not acknowledged. */
void db_flow_open_losses(struct db *db, uint64_t after_ms, struct arena *arena,
                         struct db_flow_rows *out);
