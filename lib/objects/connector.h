/* One thread's libcurl handle for requests to targets. It connects only where the guard allows
 * or to the operator's proxy, follows no redirect, and keeps its connections open. */
#pragma once

#include <stdatomic.h>

#include <curl/curl.h>

#include "lib/delivery/spec/target.h"
#include "lib/objects/guard.h"

enum { CONNECTOR_HOST_BYTES = 256 };

/* Ready when `guard` and `stop`, both borrowed, are set and the rest is zero. */
struct connector {
    const struct guard *guard;
    const atomic_bool *stop; /* a request under way ends when it becomes true */
    const char *ca_file;     /* for targets without CAs of their own; NULL or "": the system's */
    CURL *curl;              /* made by connector_prepare() */
    char named[CONNECTOR_HOST_BYTES];
    bool in_clear; /* without encryption, where no administrator has said so: only to listed ones */
    bool is_proxied;   /* this request's socket leads to the proxy */
    bool refused;      /* the guard did, in this request */
    unsigned requests; /* that have reached a target; the owner may reset it */
};

void connector_release(struct connector *connector);

/* Resets the handle for a request to the target, and sets the CAs that verify it. NO_MEMORY. */
NODISCARD enum status connector_prepare(struct connector *connector, const struct target *target,
                                        struct error *error);
/* Returns a request's `status`, or DENIED if it failed because of the guard. Removes the secrets of
 * the target's URL from the message of a failure. */
enum status connector_explain(const struct connector *connector, const struct target *target,
                              enum status status, struct error *error);
/* The Retry-After of the last response; 0: it had none. */
uint64_t connector_retry_after_ms(const struct connector *connector);
