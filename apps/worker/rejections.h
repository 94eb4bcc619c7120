/* Decides when another worker should try work whose HTTP requests are rejected here, perhaps for their
 * source address (docs/decisions/0047-one-kind-of-worker.md). A probe would invoke the endpoint, so
 * the real requests are the evidence.
 *
 * A worker that gets only rejections yields while some other worker is not known to get them too. It
 * returns to try again after ever longer times. If all are rejected, the work stays where it is for
 * ever longer times.
 *
 * Pure; one thread at a time. Times are steady milliseconds, above 0. */
#pragma once

#include "base/json.h"
#include "lib/aws/value.h"

enum {
    REJECTIONS_MAX = 32,
    REJECTIONS_PER_WORK = 4,
    REJECTED_MS = 10000, /* without another response, before a worker yields */
};

struct rejection {
    uint64_t work;
    uint32_t endpoint;
    int64_t first_ms, last_ms;    /* of the rejections in a row; first_ms 0: the row has ended */
    int64_t yielded_ms, until_ms; /* the last yield; until_ms 0: it is over */
    int64_t general_ms;           /* since when all workers are rejected */
    int64_t rest_ms;              /* no yield before it */
    bool has_stand_in;            /* a worker to yield to */
    struct rejection_peers {
        uint32_t all, able, accepted;
        bool has_older; /* of a release that would not see the yield */
    } peers;            /* gathered for the next decision */
};

/* Zeroed, it is empty. */
struct rejections {
    struct rejection own[REJECTIONS_MAX];
    size_t count;
    bool has_peers;
};

/* Any response of an endpoint. True: it is a rejection, and another worker may yet try the work. */
bool rejections_note(struct rejections *all, int64_t now_ms, uint64_t work, uint32_t endpoint,
                     uint32_t http_status);

/* Writes the member "rejections" of a heartbeat. */
void rejections_write(const struct rejections *all, int64_t now_ms, struct json *json);
/* After each exchange of heartbeats: add each of the other workers, and decide. */
void rejections_add_peer(struct rejections *all, const struct value *heartbeat);
void rejections_decide(struct rejections *all, int64_t now_ms, bool has_peers);

bool rejections_yield(const struct rejections *all, uint64_t work);
