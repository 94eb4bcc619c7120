/* Tells the controllers what became of records. Increments wait in memory, merged by flow and lane,
 * and a thread sends them until they are stored (docs/decisions/0087-counts-of-flows.md). Any thread. */
#pragma once

#include "apps/worker/worker.h"
#include "lib/flow/counts.h"
#include "proto/schema/flow.pb-c.h"

/* An empty increment for the flow of a definition, or for a topic whose subscription is set next. */
Weir__FlowIncrement increment_of(uint64_t owner);
/* The increment borrows `reason`, which may be NULL. */
void increment_add(Weir__FlowIncrement *increment, enum flow_outcome outcome, uint64_t count,
                   const char *reason);

/* Copies it, and does not block. One with a lane or a loss is sent at once, and the result is its
 * ticket. Others follow within a quarter of a second, at up to 2,000 flows a second. Those for
 * a bucket are never merged, so the caller limits how many wait. */
uint64_t worker_count(struct worker_process *process, const Weir__FlowIncrement *increment);
/* The same. An URGENT one always gets a ticket, unless it is empty. */
enum count_priority { COUNT_NORMAL, COUNT_URGENT };
uint64_t worker_count_as(struct worker_process *process, const Weir__FlowIncrement *increment,
                         enum count_priority priority);
/* A ticket for all increments so far. They are sent at once. Does not block. */
uint64_t worker_counts_flush(struct worker_process *process);
/* Waits up to `ms`. True: the ticket's increment is stored, or the controllers do not take counts,
 * as during their upgrade from 1.0. */
bool worker_count_wait(struct worker_process *process, uint64_t ticket, uint32_t ms);
bool worker_counts_are_refused(struct worker_process *process);
/* Increments that are not sent yet; 0 while they are refused. */
size_t worker_counts_waiting(struct worker_process *process);
