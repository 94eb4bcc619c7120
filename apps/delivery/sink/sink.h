/* Writes records to the targets that are no object stores. One sink for each thread: it keeps its
 * HTTP connections open. Blocks. */
#pragma once

#include <stdatomic.h>

#include "apps/delivery/record/record.h"
#include "apps/delivery/sink/parcel.h"
#include "base/arena.h"
#include "client/consumer/memo.h"
#include "lib/delivery/spec/target.h"
#include "lib/objects/objects.h"

struct sink;

/* `stop`: a request under way ends when it becomes true. Both are borrowed. NULL: out of memory. */
struct sink *sink_new(const struct guard *guard, const atomic_bool *stop);
void sink_free(struct sink *sink);

/* Its client of object stores, which it owns. */
struct objects *sink_objects(const struct sink *sink);
/* What it knows of an Iceberg catalog, which it owns too. */
struct catalog_session *sink_catalog_session(struct sink *sink);

/* Sends pending records from parcel->first on, as many as the target takes at a time; the receipt
 * says which need not be sent again, whatever the status. OK: there is at least one such record.
 * TOO_LARGE: fewer at a time may do. VALIDATION: Redshift rejects some row, and does not say which.
 * Others as objects_put(); NOT_FOUND is an index or a table, too. */
NODISCARD enum status sink_send(struct sink *sink, const struct target *target,
                                const struct parcel *parcel, struct receipt *receipt,
                                struct error *error);
/* When a receipt is open, and what was refused is kept. Whoever repeats the parcel gets `rejected`
 * as receipt.rejected_earlier. *out_is_rolled_back: it has failed, and has certainly stored nothing. */
NODISCARD enum status sink_commit(struct sink *sink, const struct target *target,
                                  const struct parcel *parcel, uint64_t rejected,
                                  bool *out_is_rolled_back, struct error *error);
/* Instead of that: none of its rows is stored. */
void sink_rollback(struct sink *sink);
/* While the caller waits for something else: rolls back if others need the connection. sink_commit()
 * then fails. */
void sink_yield(const struct sink *sink);
/* Checks that PostgreSQL still has the last commit, as sink_send() does. False: it did not respond. */
bool sink_check_commit(struct sink *sink, const struct target *target);
/* Whether a check has found committed rows missing since the last call. */
bool sink_take_loss(struct sink *sink);
/* Names the last commit for the shard's next owner. False: there is none. */
bool sink_write_memo(const struct sink *sink, uint32_t run, struct lease_memo *out);
/* Takes that for its own last commit. False: it names none of this run, or out of memory. */
bool sink_read_memo(struct sink *sink, uint32_t run, struct lease_memo memo,
                    bool (*is_leased)(const void *lease), const void *lease);

/* Refuses the pending ones of `count` records from parcel->first on. The search service may have stored
 * some, so their errors have the documents' ids for a redrive. NO_MEMORY. */
NODISCARD enum status search_give_up(const struct parcel *parcel, size_t count, const char *why,
                                     struct receipt *receipt);

struct function_call {
    const struct spec *spec;
    struct lambda_event *event;
    const char *const *ids; /* these two: see event_read_response() */
    bool *failed;
    enum invocation_result result; /* zero before the call */
};
/* Finishes the event and invokes a function with it. Unless OK, the whole batch has failed. */
NODISCARD enum status sink_invoke(struct sink *sink, const struct target *target,
                                  struct function_call *call, struct error *error);

/* What a function says of each record that it was sent. */
enum verdict_kind { VERDICT_MISSING, VERDICT_OK, VERDICT_DROPPED, VERDICT_FAILED };
struct verdict {
    enum verdict_kind kind;
    const char *code, *why; /* of VERDICT_FAILED, when the response was malformed; else NULL */
    struct bytes data;
    struct record_keys keys;
};
struct verdicts {
    struct verdict *list; /* of records from parcel->first on */
    size_t count;
    struct arena arena;
};
void verdicts_release(struct verdicts *verdicts);
/* *out is empty before. As sink_send(). */
NODISCARD enum status sink_ask(struct sink *sink, const struct target *target,
                               const struct parcel *parcel, struct verdicts *out,
                               struct error *error);

/* Whether a target without objects answers, and could take records of this definition, as far as
 * that shows without storing one. As objects_put(). */
NODISCARD enum status sink_try(struct sink *sink, const struct target *target,
                               const struct spec *spec, const struct columns *columns,
                               struct error *error);

/* How long the last answer asks us to wait before we try again; 0: it does not say. */
uint64_t sink_retry_after_ms(const struct sink *sink);

/* Of the last HTTP request; 0: it had no response. */
uint32_t sink_http_status(const struct sink *sink);
