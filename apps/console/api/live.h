/* Tails, searches and queries. The handler that starts one replies at once, and its thread goes on to send
 * events over the tab's event stream. */
#pragma once

#include "apps/console/api/shared.h"

/* Starts zeroed. Declare it with AUTO(watch_end) before whatever counts against a limit, so that the
 * client can start the next one as soon as it sees the end. */
struct watch {
    struct call *call;
    struct live *live;
    struct list node;
    const char *name;
    const char *cursor; /* not NULL or "": it has stopped at a limit */
    atomic_bool is_stopped;
    struct json event;
};

/* Attaches it to the event stream that the path names. False: the call has failed. */
bool watch_attach(struct watch *watch, struct call *call);
/* If the call has replied, sends the event `end`, with the call's failure. */
void watch_end(struct watch *watch);

bool watch_is_over(const struct watch *watch);
/* The client does not keep up: what can be skipped should be. */
bool watch_is_congested(const struct watch *watch);

/* The caller adds the members of an event between these two. */
struct json *watch_event_begin(struct watch *watch, const char *name);
void watch_event_send(struct watch *watch);

struct watch_progress {
    uint64_t records, found;
    double bytes;              /* or UNKNOWN */
    uint64_t window_closes_ms; /* or 0 */
    struct bytes notes;        /* one per line */
};
void watch_send_progress(struct watch *watch, const struct watch_progress *progress);
