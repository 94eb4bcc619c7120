/* The rules by which the controllers' rows of counts and losses change. Commands apply them, so a
 * change takes a new version of commands. Pure; times are cluster time. */
#pragma once

#include "lib/flow/counts.h"
#include "proto/schema/flow.pb-c.h"

enum {
    FLOW_INCREMENTS_MAX = 500,             /* of one FlowCount */
    FLOW_REMEMBERED_MS = 24 * 3600 * 1000, /* for how long a loss or rejections are a finding */
};

/* The run of increments whose `delivered` and `errors` are totals since the time in `offset`. Only what
 * exceeds earlier reports is added, so they may be repeated or late. With offset 0 it has only a reason. */
enum { FLOW_RUN_TOTALS = INT32_MAX - 1 };

/* Of increments for a bucket of subscriptions (docs/decisions/0134-counts-of-queues-and-topics.md). */
enum { FLOW_BUCKETS = 256, FLOW_EXCEPTION_BYTES = 24, FLOW_EXCEPTIONS_MAX = 2048 };

/* About how many rows it changes. */
size_t flow_increment_rows(const Weir__FlowIncrement *increment);
bool flow_increment_is_empty(const Weir__FlowIncrement *increment);
/* `totals` borrows the increment's reason. */
void flow_totals_add(Weir__FlowCounts *totals, const Weir__FlowIncrement *increment,
                     uint64_t now_ms);
/* Whether it has rejected any record since the last acknowledgement, and within a day. */
bool flow_totals_are_rejecting(const Weir__FlowCounts *totals, uint64_t now_ms);
void flow_totals_acknowledge(Weir__FlowCounts *totals);
/* Unknown for NULL, or without an owner. */
struct flow_counts flow_totals_counts(const Weir__FlowCounts *totals);

/* Whether a sample shows a loss that the stored row lacks. `stored` may be NULL. */
bool flow_loss_is_new(const Weir__FlowLoss *stored, const Weir__FlowLoss *sample);
/* The `dropped` of the row that such a sample makes. */
uint64_t flow_loss_sum(const Weir__FlowLoss *stored, const Weir__FlowLoss *sample);
