/* The HTTP requests to functions. */
#pragma once

#include <curl/curl.h>

#include "apps/delivery/function/function.h"
#include "apps/delivery/parcel/parcel.h"
#include "lib/objects/connector.h"

/* Invokes a function with a stream's records. Those before its first failure are delivered. */
NODISCARD enum status invoke_send(struct sink *sink, const struct target *target,
                                  const struct parcel *parcel, struct receipt *receipt,
                                  struct error *error);
struct invocation;
struct invoke_batch {
    const char *function_arn;
    struct bytes event;
    const char *const *ids; /* these three: as for event_read_response() */
    size_t count;
    bool *failed;
};
/* Runs an invocation (lib/function) on this thread. The caller releases it. */
NODISCARD enum status invoke_run(CURL *curl, const struct target *target, struct invocation *call,
                                 const struct invoke_batch *batch, struct error *error);
/* After invoke_run() has failed with records, which the function's words may quote: record/reason.h. */
void invoke_hide_response(struct error *error);
