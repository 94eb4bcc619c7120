/* Functions: their invocations, the transformation of records, and the deliveries that read a queue. */
#pragma once

#include "apps/delivery/context/worker.h"

/* invoke.c and transform.c */

#define LISTED_AS_FAILED "the function has listed it in batchItemFailures"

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
/* *out is empty before. Errors as those of destination.send. */
NODISCARD enum status sink_ask(struct sink *sink, const struct target *target,
                               const struct parcel *parcel, struct verdicts *out,
                               struct error *error);

/* invoking.c */

/* Whether it passes the plan's filters. */
bool plan_wants_record(const struct plan *plan, const struct weir_read_record *record);
bool plan_wants_message(const struct plan *plan, const struct weir_queue_message *message);

/* One try of a batch. The caller sets the first three members. Times are steady. */
struct attempt {
    struct delivery *delivery;
    uint64_t uncertain_since_ms; /* the first uncertain result of these records; 0: none */
    uint32_t declines;           /* as in lib/function/attempt.h; 0 if they hold up no others */
    uint64_t started_ms;
    bool is_up;
};
/* Just before the invocation. It may block, to try the function with an empty event. */
void attempt_begin(struct attempt *attempt, struct sink *sink, const struct target *target,
                   const struct spec *spec);
/* Returns whether it counts for the records that have failed, and updates what the caller has set. */
bool attempt_end(struct attempt *attempt, enum invocation_result result);
/* For invocation_is_held(). `id` is that of the first record, and `line` says what waits behind it. */
void attempt_explain_hold(const struct delivery *delivery, const char *id, const char *line,
                          struct error *error);
/* Whether `weirctl delivery reject` has named it. Takes the delivery's lock. */
bool delivery_is_bad_record(struct delivery *delivery, const char *id);
/* Lets a stream's function finish its batches before a pause. True: some are still running. */
bool delivery_set_pausing(struct delivery *delivery, bool is_pausing);
/* Whether it is a mapping whose stream consumer is deregistered, and so must not read. That becomes its
 * trouble. Blocks. */
bool delivery_lacks_stream_consumer(struct delivery *delivery);

/* poller.c */

/* Runs the delivery's newest plan, whose queue must stay the same. NULL: out of memory or threads. */
struct poller *poller_start(struct delivery *delivery);
/* Blocks while invocations finish. If the worker stops, they are aborted after 20 s. NULL is fine. */
void poller_close(struct poller *poller);
