/* A congestion window: how many bytes of puts one sender has in flight to one journal.
 *
 * It grows by a quarter in each round trip, and halves in one whose replies are slow or ask for less.
 * So what a cluster cannot take waits at its senders, where it is neither rejected nor timed out
 * (docs/decisions/0068-overload-and-backlogs.md).
 *
 * A shard that commits nothing must not block the others. An acknowledgement therefore frees all that
 * was sent before it, and a full window lets one more put pass after a silence. A rejection overtakes
 * the puts that wait, so it frees only its own bytes.
 *
 * Pure, one thread at a time. Times are monotonic milliseconds. */
#pragma once

#include "base/idmap.h"
#include "base/list.h"
#include "proto/route/route.h"

enum {
    PUT_WINDOW_MIN_BYTES = 128 * 1024,
    PUT_WINDOW_FIRST_BYTES = 256 * 1024,
    PUT_WINDOW_MAX_BYTES = 16 * 1024 * 1024,
    PUT_WINDOW_SLOW_MS = 1000,
    PUT_WINDOW_SILENCE_MS = 250, /* besides two round trips; it doubles while it lasts */
};

struct put_window {
    struct idmap_node node;
    struct list waiting; /* the owner's: who sends next, in order */
    uint64_t limit;
    uint64_t sent, answered; /* bytes since the beginning */
    uint64_t flying;         /* bytes without a reply, also those that count as answered */
    uint64_t probes;         /* puts that have passed the full window in this silence */
    uint64_t sent_ms, round_trip_ms;
};

/* A put in flight. */
struct put_flight {
    struct put_window *window; /* NULL: there is none */
    uint64_t end, bytes, sent_ms;
};

/* For the shard's replica at that broker; `shard` may be NULL. It is created if necessary, and lives
 * until idmap_free_nodes(). NULL: out of memory. */
struct put_window *put_window_of(struct idmap *windows, const struct route_shard *shard,
                                 uint32_t broker);

/* Whether a put of any size may be sent now. */
bool put_window_is_open(const struct put_window *window, uint64_t now_ms);

struct put_flight put_window_send(struct put_window *window, uint64_t bytes, uint64_t now_ms);

/* Ends the flight, with the status and PutReply.pace_ms of its reply. */
void put_window_reply(struct put_flight *flight, enum status status, uint32_t pace_ms,
                      uint64_t now_ms);
