/* The records that a delivery, a function's mapping or an SQL application could not use
 * (docs/internals/rejected.md). A flow has one *store* for each of its sources. A record there is
 * *open* until it is retried or dismissed, and has an id, which rises in the order of keeping.
 *
 *     worker   rejected_keep(), then the flow's checkpoint
 *     tool     rejected_list(), rejected_read(), then rejected_dismiss() or rejected_order_retry()
 *     worker   rejected_list() with only_retries, rejected_retry_claim(), rejected_read() with only_ordered,
 *              rejected_retry_done() or rejected_keep() for each record, rejected_retry_end()
 *
 * All calls block, may be made from any thread but the client's own, and borrow their arguments.
 * Replies live in the arena. Beside its own errors, each call has these:
 *
 * UNSUPPORTED  the cluster's upgrade from 1.3 is not finished, so there are no stores
 * NOT_FOUND    the store, its source or (for a worker) its flow no longer exists
 * DENIED       reading needs the permission to read the source. To dismiss or retry also needs the
 *              permission to update the flow
 * others       the cluster did not answer in time; the call can be repeated */
#pragma once

#include <weir/details.h>
#include <weir/queue.h>

#include "base/arena.h"
#include "lib/flow/extents.h"

/* ---- records ---- */

/* A record with its position and content, to which it only points. The caller adds `code`, `reason`,
 * `version` and `run`. `details` may be NULL. NULL: the arena has failed. */
Weir__RejectedRecord *rejected_of_record(const struct weir_read_record *record,
                                         const struct weir_record_details *details,
                                         struct arena *arena);
/* The same for a message that the library has returned. */
Weir__RejectedRecord *rejected_of_message(const struct weir_queue_message *message,
                                          struct arena *arena);

/* As rejected_of_record(), for a record that exists already. */
void rejected_set_record(Weir__RejectedRecord *out, const struct weir_read_record *record,
                         const struct weir_record_details *details, struct arena *arena);
/* After either of them: copies what the record points to into the arena. */
void rejected_own_content(Weir__RejectedRecord *record, struct arena *arena);
/* All of it, as for a record of rejected_read(). NULL: the arena has failed. */
Weir__RejectedRecord *rejected_copy(const Weir__RejectedRecord *record, struct arena *arena);

/* For records that have only a shard, an offset and a sub_sequence, and so no shard_created_s: reads
 * the rest from their stream, into the arena. Those that have expired stay as they are. It sorts them. */
WEIR_NODISCARD enum weir_status rejected_fetch(struct weir_client *client, const char *source,
                                               Weir__RejectedRecord **records, size_t count,
                                               uint32_t timeout_ms, struct arena *arena,
                                               struct weir_error *error);

/* The shard of an SQL row whose record is not known, such as a window's result. Its offset is its time. */
#define REJECTED_NO_SHARD UINT32_MAX

/* The way back. The results point into `record`. */
struct weir_read_record rejected_as_record(const Weir__RejectedRecord *record);
/* Without stored details, those of a record that no Kafka producer wrote. */
struct weir_record_details rejected_details(const Weir__RejectedRecord *record);

/* ---- keeping, for workers ---- */

struct rejected_batch {
    uint64_t owner;     /* the id of the flow's definition */
    const char *source; /* the name of a stream or queue */
    bool is_queue;
    Weir__RejectedRecord *const *records; /* of any shards, in any order, at different positions */
    size_t count;
    /* When the oldest input arrived that waits for this call, in Unix milliseconds. 0: none is older
     * than these records. */
    uint64_t unread_since_ms;
    /* They come from a retry, so they never make room, but may fill the store to twice its limits. */
    bool is_retry;
};

/* Stores the records durably, and makes them open. Call it before the checkpoint passes them, and
 * repeat it until it succeeds. It creates the store, which takes a second or so; later calls take
 * about four round trips, whatever their size.
 *
 * A record replaces an open one at the same position. So nothing is doubled by a repetition, a crash,
 * a rewind or a retry that fails again.
 *
 * LIMIT  the store is full: wait, and repeat the call. Once half of the source's retention has passed
 *        for the unread input, the oldest records make room instead. Health reports both. */
WEIR_NODISCARD enum weir_status rejected_keep(struct weir_client *client,
                                              const struct rejected_batch *batch,
                                              uint32_t timeout_ms, struct weir_error *error);

/* ---- finding and reading ---- */

/* A zero field matches every store. */
struct rejected_filter {
    Weir__Flow__Kind kind; /* DELIVERY, also for mappings, or SQL */
    const char *flow;      /* the name of the definition */
    const char *source;
    bool is_queue;     /* what `source` names */
    bool only_retries; /* those with a retry that has not ended */
};

/* The stores of which the caller may describe the flow or read the source, in (*out)->stores. A store
 * may have no open record, and outlives its flow. A filter by source needs the permission to read, and
 * one by flow that to describe. */
WEIR_NODISCARD enum weir_status rejected_list(struct weir_client *client,
                                              const struct rejected_filter *filter,
                                              uint32_t timeout_ms, struct arena *arena,
                                              Weir__RejectedReply **out, struct weir_error *error);

struct rejected_reading {
    uint32_t store;    /* its id */
    uint64_t from_id;  /* lower ids are skipped */
    bool only_ordered; /* the records that the present retry has left */
    /* The record is borrowed for the call. False ends the reading, which then returns OK. */
    bool (*visit)(void *context, uint64_t id, const Weir__RejectedRecord *record);
    void *context;
    /* Unless NULL, counts the open records that the store's stream lacks, as after a restore. */
    uint64_t *missing;
};

/* Visits the records that are open when it begins, by rising id. `timeout_ms` is for each step. */
WEIR_NODISCARD enum weir_status rejected_read(struct weir_client *client,
                                              const struct rejected_reading *reading,
                                              uint32_t timeout_ms, struct weir_error *error);

/* ---- dismissing, and ordering a retry ---- */

/* Ids that are not open are ignored. */
struct rejected_choice {
    uint32_t store;
    bool is_all;         /* all that are open */
    const uint64_t *ids; /* else these, in rising order */
    size_t count;
};

/* (*out)->changed is the number of records, and (*out)->stores[0] the store afterwards. Records
 * that are dismissed also leave a retry, and one that has none left ends. */
WEIR_NODISCARD enum weir_status rejected_dismiss(struct weir_client *client,
                                                 const struct rejected_choice *choice,
                                                 uint32_t timeout_ms, struct arena *arena,
                                                 Weir__RejectedReply **out,
                                                 struct weir_error *error);
/* Replies in the same way, at once. To learn the outcome, list the store until `retry` with that id
 * is ENDED. An order that no worker has claimed yet is replaced by the next one.
 *
 * IN_USE   another retry is running
 * INVALID  the flow was deleted */
WEIR_NODISCARD enum weir_status rejected_order_retry(struct weir_client *client,
                                                     const struct rejected_choice *choice,
                                                     uint32_t timeout_ms, struct arena *arena,
                                                     Weir__RejectedReply **out,
                                                     struct weir_error *error);

/* ---- running a retry, for workers ---- */

/* Each of the three calls takes the retry, or renews the claim, for REJECTED_CLAIM_MS.
 *
 * IN_USE  another worker's claim still holds
 * STALE   the retry has ended, or another one was ordered */
struct rejected_claim {
    uint32_t store;
    uint64_t retry;     /* store->retry->id */
    const char *worker; /* unique to this process; up to 128 bytes */
};

/* Unless `note` is NULL, it replaces the retry's note. A worker notes what it is about to write, so that
 * its successor can finish that instead of writing it twice. (*out)->stores[0]->retry has the note. */
WEIR_NODISCARD enum weir_status rejected_retry_claim(struct weir_client *client,
                                                     const struct rejected_claim *claim,
                                                     const struct bytes *note, uint32_t timeout_ms,
                                                     struct arena *arena, Weir__RejectedReply **out,
                                                     struct weir_error *error);
/* The flow has used these records, whose ids rise. Closes them and clears the note, in one step. */
WEIR_NODISCARD enum weir_status rejected_retry_done(struct weir_client *client,
                                                    const struct rejected_claim *claim,
                                                    const uint64_t *ids, size_t count,
                                                    uint32_t timeout_ms, struct weir_error *error);
/* Records that are left stay open, and `refusal` says why and what to do instead, in up to 1,000
 * bytes that quote no record. "": nothing was refused. */
WEIR_NODISCARD enum weir_status rejected_retry_end(struct weir_client *client,
                                                   const struct rejected_claim *claim,
                                                   const char *refusal, uint32_t timeout_ms,
                                                   struct weir_error *error);
